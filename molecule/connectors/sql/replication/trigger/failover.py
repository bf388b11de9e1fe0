"""Continue each table without a load when another MySQL or MariaDB server takes over.

A table continues if the new server has all that its queries may have seen, and if the GTID of its
last submitted change is known. Any other table is loaded again.

Invariant: the tables' progress in the new log is committed with the new position, and stays there
until the tables have saved it. A crash in between therefore cannot mix the offsets of two logs.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, replace
from typing import TYPE_CHECKING, Any, cast

from molecule.connectors.sql.cdc._binlog.position import Mark, split_gtids
from molecule.connectors.sql.replication.catalog import SourceTable
from molecule.connectors.sql.replication.trigger.change_log import ChangeLog
from molecule.connectors.sql.replication.trigger.table import Table
from molecule.connectors.sql.replication.trigger.table_set import TableSet

if TYPE_CHECKING:
    from molecule.connectors.sql.cdc._binlog.source import BinlogSource

_Stored = dict[str, Any]


class Failover:
    """Keeps the facts that a failover needs, and uses them at the start of a run."""

    def __init__(self, log: ChangeLog, tables: TableSet, warn: Callable[[str], None]) -> None:
        self._log, self._tables, self._warn = log, tables, warn
        self._source = cast("BinlogSource", log.source)
        tables.on_catalog = self._keep_version

    async def relocate(self, stored: _Stored) -> _Stored:
        """Return a stored position in terms of the current server, which the caller must commit."""
        self._apply_moves(stored)
        position = self._source.restore(stored["source"] | stored.get("gtids", {}))
        if await self._source.has_log_of(position):
            return stored
        # The catalog is read first, so that the search finds every ALTER TABLE that it reflects.
        sources = {each.source: each for each in (await self._tables.read_catalog()).values()}
        marks: dict[str, dict[str, Mark]] = {}
        created, seen = {}, set()
        for table in self._tables:
            source = sources.get(table.state.source)
            if source and (mark := _progress(table, source, stored)):
                marks.setdefault(source.qualified_name, {})[table.name] = mark
                created[table.name] = source.created
                seen.add(table.state.load_gtids)
        relocation = await self._source.relocate(position, marks, seen)
        position = relocation.position
        moves = {name: [last, created[name]] for name, last in relocation.last_changes.items()}
        fields, gtids = split_gtids(asdict(position))
        counts = position.mark["counts"] if position.mark else {}
        return {
            "source": fields,
            "gtids": gtids,
            "lsn": position.lsn,
            "counts": counts,
            "moves": moves,
        }

    def resume(self, stored: _Stored) -> _Stored:
        """Update the tables from a committed position, and return it as the log opens it."""
        self._apply_moves(stored)
        opened = {name: value for name, value in stored.items() if name != "moves"}
        return opened | {"source": stored["source"] | stored.get("gtids", {})}

    def encode(self, oldest: _Stored) -> _Stored:
        """Return the position to store, with the progress of the tables that are beyond it."""
        waiting: dict[int, _Stored] = {}
        for table in self._tables:
            if checkpoint := table.checkpoint:
                point = waiting.setdefault(checkpoint.batches, _point(checkpoint.stored))
                point["tables"].append(table.name)
        fields, gtids = split_gtids(oldest["source"])
        points = [*waiting.values(), _point(self._log.checkpoint.stored)]
        return oldest | {"source": fields, "gtids": gtids, "points": points}

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Surround a read to the end of the log, which passes all that finished loads have seen."""
        finished = [
            (table, table.state.last_query)
            for table in self._tables
            if table.state.passed_load < table.state.last_query <= table.state.settled
        ]
        yield
        if self._log.is_caught_up and (mark := self._log.checkpoint.stored["source"].get("mark")):
            for table, load in finished:
                table.state = replace(table.state, passed_load=load, load_gtids=mark["executed"])

    def _apply_moves(self, stored: _Stored) -> None:
        for table in self._tables if "moves" in stored else ():
            if move := stored["moves"].get(table.name):
                table.state = replace(table.state, last_change=move[0], created=move[1])
            elif not table.state.is_load_due:
                self._warn(
                    f"table {table.name} is loaded again: it was being loaded or altered when the "
                    "database failed over, or its last change cannot be found on the new server"
                )
                table.require_load()

    def _keep_version(self, table: Table, source: SourceTable) -> None:
        """Give a table the creation time that it had on the server from which it was loaded."""
        self._source.check_server_id(source.server_id)
        if source.created != table.state.created:
            table.state = replace(table.state, created=source.created, first_created=source.created)
        source.version = table.state.first_created + source.version.removeprefix(source.created)


def _point(checkpoint: _Stored) -> _Stored:
    position = checkpoint["source"]
    return {"lsn": position["lsn"], "mark": position.get("mark"), "tables": []}


def _progress(table: Table, source: SourceTable, stored: Mapping[str, Any]) -> Mark | None:
    """Return the point before which exactly the table's submitted changes are, if it is known."""
    state, points = table.state, stored.get("points")
    if not points or state.is_load_due or state.passed_load < state.last_query:
        return None
    point = next((each for each in points if table.name in each["tables"]), points[-1])
    mark: Mark | None = point["mark"]
    if mark and state.last_change <= [point["lsn"], mark["counts"].get(source.qualified_name, 0)]:
        return mark
    return None
