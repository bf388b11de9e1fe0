"""Turn committed events into the changes of captured tables, and report what they do not show."""

import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from molecule.connectors.sql.cdc._binlog import catalog, events, server, statements
from molecule.connectors.sql.cdc._binlog.catalog import Cascade, Table
from molecule.connectors.sql.cdc._binlog.events import Event
from molecule.connectors.sql.cdc._binlog.rows import Layout, Row, RowReader, Sessions, Unreadable
from molecule.connectors.sql.cdc._binlog.statements import Effect
from molecule.connectors.sql.cdc.source_protocol import CascadedRows, SourceSettings
from molecule.model.types.field_types import NO_TYPES, FieldTypes

VERSIONED: Final = (
    "it is system-versioned, so the log mixes its rows with their history; leave it out, or run "
    "`ALTER TABLE ... DROP SYSTEM VERSIONING`"
)
_AS_STATEMENT: Final = (
    "a write was logged as a statement; set binlog_format to ROW in every session"
)
_AMBIGUOUS_TRUNCATE: Final = (
    "the log does not tell whether it, or a temporary table of that name, was truncated; use "
    "DELETE in procedures that have temporary tables"
)
_CHANGES_CATALOG: Final = re.compile(r"\b(?:CREATE|ALTER|RENAME|DROP)\b", re.IGNORECASE)
_SEQUENCE_COLUMNS: Final = ["next_not_cached_value", "minimum_value"]
"""MariaDB logs a sequence as a table that starts with these columns."""
_DROPPED_MAX: Final = 100
_USES_TEMPORARY_TABLE: Final = 0x4


class ChangeReader:
    """Makes the documents of events, except for the fields that describe their transaction."""

    def __init__(
        self, sessions: Sessions, settings: SourceSettings, warn: Callable[[str], None]
    ) -> None:
        self._sessions = sessions
        self._settings = settings
        self._warn = warn
        self._rows = RowReader(sessions)
        self._tables: dict[Table, bool] = {}
        self._cascades: dict[Table, list[Cascade]] = {}
        self._is_catalog_stale = True
        self._folds_names = False
        self._warned: set[str] = set()
        self.reported_gaps: set[tuple[Table, str]] = set()
        """The gaps that are not reported again until the caller clears them."""
        self.dropped: list[str] = []

    async def check_server(self) -> None:
        """Raise `StepError` unless the server logs the tables. Read the catalog if it changed."""
        async with self._sessions() as session:
            variables = await server.check_settings(session)
            self._folds_names = variables["lower_case_table_names"] == "1"
            if self._is_catalog_stale:
                tables = await catalog.list_tables(session, self._settings.includes)
                # The log may still have statements about the tables that are gone.
                gone = [each for each in self._tables if each not in tables][-_DROPPED_MAX:]
                self._tables = dict.fromkeys(gone, False) | tables
                # MySQL 9.6 and later log the changes of foreign keys, unless InnoDB makes them.
                if variables.get("innodb_native_foreign_keys") != "OFF":
                    self._cascades = await catalog.read_cascades(session, tables)
            await server.check_logged(session, {table.database for table in self._tables})
        self._is_catalog_stale = False
        for cascades in self._cascades.values():
            for each in cascades:
                if self._is_captured(each.child) and self._settings.on_cascade is None:
                    self._warn_once(f"table {each.child}: {_cascade_reason(each)}")

    async def of_rows(self, table_map: Event, event: Event) -> tuple[list[Row], FieldTypes]:
        """Return the changes in a row event, and their field types."""
        if self._is_catalog_stale:
            await self.check_server()
        table, operation = Table(*events.table_name(table_map)), events.OPERATIONS[event.kind]
        if operation != "insert" and table in self._cascades:
            await self._report_cascades(table, table_map, event)
        if not self._is_captured(table):
            return [], NO_TYPES
        if self._tables.get(table):
            self.report_gap(VERSIONED, [table])
            return [], NO_TYPES
        try:
            layout, rows = await self._rows.read(table_map, event)
        except Unreadable as reason:
            self.report_gap(str(reason), [table])
            return [], NO_TYPES
        if layout.names[:2] == _SEQUENCE_COLUMNS:
            return [], NO_TYPES
        name = str(table)
        if operation == "update":
            pairs = zip(rows[::2], rows[1::2], strict=True)
            changes = [document(operation, name, layout.key, old | new, old) for old, new in pairs]
        elif operation == "insert":
            changes = [document(operation, name, layout.key, row) for row in rows]
        else:
            changes = [document(operation, name, layout.key, None, row) for row in rows]
        if operation != "delete" and changes and len(changes[0]["row"]) < len(layout.names):
            self._mark_omitted(table, layout, changes)
        return changes, layout.event_types

    async def of_statement(self, event: Event) -> list[Row]:
        """Return the truncations that a statement amounts to."""
        database, text = events.statement(event)
        changes, mentioned = [], set()
        for effect, names in statements.effects(text, database):
            table = Table(*(map(str.lower, names) if self._folds_names else names))
            if effect is Effect.MENTIONED:
                mentioned.add(table)
            elif effect is Effect.DATABASE_DROPPED:
                tables = [each for each in self._tables if each.database == table.database]
                self.report_gap("its database was dropped", tables)
            elif effect is Effect.TRUNCATED and event.flags & _USES_TEMPORARY_TABLE:
                self.report_gap(_AMBIGUOUS_TRUNCATE, [table])
            elif self._is_captured(table) and self._apply(effect, table):
                changes.append(document("truncate", str(table), (), None))
        if mentioned:
            await self._report_statement(mentioned)
        elif _CHANGES_CATALOG.search(text):
            self._is_catalog_stale = True
        return changes

    def report_gap(self, reason: str, tables: Iterable[Table] | None = None) -> None:
        """Report that the log does not show what happened to some tables, by default to all."""
        for table in self._tables if tables is None else tables:
            if self._is_captured(table) and (table, reason) not in self.reported_gaps:
                self.reported_gaps.add((table, reason))
                if self._settings.on_gap is None:
                    self._warn(f"changes of table {table} may be missing: {reason}")
                else:
                    self._settings.on_gap(str(table), reason)

    def _apply(self, effect: Effect, table: Table) -> bool:
        """Note what happened to a table, and return whether it has lost all its rows."""
        was_dropped = str(table) in self.dropped
        self.dropped = [name for name in self.dropped if name != str(table)]
        self._is_catalog_stale |= effect is Effect.CREATED
        if effect is Effect.DROPPED:
            self.dropped = [*self.dropped, str(table)][-_DROPPED_MAX:]
            self._warn(f"table {table} was dropped or renamed, so its changes have ended")
        elif effect is Effect.REPLACED:
            self.report_gap("another table, with its own rows, was renamed to it", [table])
        elif effect is Effect.ROWS_MOVED:
            self.report_gap("ALTER TABLE added or removed rows, which is not logged", [table])
        return effect is Effect.TRUNCATED or (effect is Effect.CREATED and was_dropped)

    async def _report_statement(self, mentioned: set[Table]) -> None:
        if self._is_catalog_stale:
            await self.check_server()
        if tables := sorted(mentioned & self._tables.keys()):
            self.report_gap(_AS_STATEMENT, tables)
        elif not any(table.is_internal for table in mentioned):
            self._warn_once(
                f"changes through a view, trigger or function may be missing: {_AS_STATEMENT}"
            )

    async def _report_cascades(self, table: Table, table_map: Event, event: Event) -> None:
        on_cascade, updated = self._settings.on_cascade, None
        if events.OPERATIONS[event.kind] == "update":
            updated = frozenset(name for key in self._cascades[table] for name in key.referenced)
        if not catalog.fired_cascades(self._cascades, table, updated):
            return
        rows: list[Row] = []
        with suppress(Unreadable):
            if updated is not None or on_cascade is not None:
                _, rows = await self._rows.read(table_map, event)
        if rows and updated is not None:
            updated = frozenset(
                name.lower()
                for old, new in zip(rows[::2], rows[1::2], strict=True)
                for name in new
                if name not in old or old[name] != new[name]
            )
        fired = catalog.fired_cascades(self._cascades, table, updated)
        is_cyclic = any(each.child == table for each in fired)
        for each in fired:
            if on_cascade is None:
                self.report_gap(_cascade_reason(each), [each.child])
            elif each in self._cascades[table] and not is_cyclic:
                on_cascade(_cascaded_rows(each, rows, "DELETE" if updated is None else "UPDATE"))
            else:
                on_cascade(CascadedRows(str(each.child)))

    def _mark_omitted(self, table: Table, layout: Layout, changes: list[Row]) -> None:
        """List the columns that a session left out. Under a new key, their values are unknown."""
        for change in changes:
            change["unchanged"] = [name for name in layout.names if name not in change["row"]]
            old = change["old"]
            if old is None or any(old.get(name) != new for name, new in change["key"].items()):
                self.report_gap(
                    "a row was logged without some of its columns; set binlog_row_image to FULL "
                    "in every session",
                    [table],
                )

    def _is_captured(self, table: Table) -> bool:
        return not table.is_internal and self._settings.includes(str(table))

    def _warn_once(self, message: str) -> None:
        if message not in self._warned:
            self._warned.add(message)
            self._warn(message)


def document(
    operation: str, table: str, key: Iterable[str], row: Row | None, old: Row | None = None
) -> Row:
    """Return the document of a change that belongs to no transaction yet."""
    keyed = row or old
    return {
        "op": operation,
        "table": table,
        "key": keyed and {name: keyed[name] for name in key if name in keyed},
        "row": row,
        "old": old,
        "unchanged": [],
        "lsn": None,
        "committed_at": None,
    }


def _cascaded_rows(cascade: Cascade, parents: list[Row], cause: str) -> CascadedRows:
    """Return the children of some rows. Only integers compare alike in every target."""
    values = [
        next((value for name, value in row.items() if name.lower() in cascade.referenced), None)
        for row in parents
    ]
    if len(cascade.columns) > 1 or set(map(type, values)) != {int}:
        return CascadedRows(str(cascade.child))
    nulls = [None] if f"ON {cause} SET NULL" in cascade.actions else []
    return CascadedRows(str(cascade.child), min(cascade.columns), [*values, *nulls])


def _cascade_reason(cascade: Cascade) -> str:
    return (
        f"the server does not log the rows that foreign key {cascade.name} deletes or updates; "
        "remove its CASCADE or SET NULL action, and change those rows explicitly"
    )
