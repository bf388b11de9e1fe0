"""Apply a `WritePlan` to a table, and record its effect key in the same transaction.

Invariant: the writer holds the table's lock from before its last fencing check until the commit,
so an attempt that has lost its lease cannot commit after its successor.
"""

# ruff: noqa: S608  # The statements contain only quoted names.

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from molecule.component.contract import CallContext
from molecule.connector_base.support.warehouses import _verbatim
from molecule.connector_base.support.warehouses.target import (
    DELETED,
    SQL_TYPE,
    WriteMode,
    WritePlan,
)
from molecule.connectors.sql import effect_expiry, stored_results, time_rules
from molecule.connectors.sql.bulk import effect_ledger, replacement, target_table
from molecule.connectors.sql.bulk.databases import EDITORS, WRITERS
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.removal import outcome, strategies
from molecule.connectors.sql.removal.references import read_references
from molecule.connectors.sql.removal.strategies import Removal
from molecule.connectors.sql.schema.column_types import Guess
from molecule.connectors.sql.schema.table_editor import TableEditor
from molecule.connectors.sql.schema.widening import OwnType
from molecule.connectors.sql.target import reshaping
from molecule.connectors.sql.target._rows import RowSender
from molecule.connectors.sql.target.reshaping import MysqlShadow, Reshaping
from molecule.connectors.sql.target.structure import Structure, read_structure
from molecule.data.rows.arrow_arrays import pc

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_STATEMENT_ROWS: Final = 20_000


@dataclass(slots=True)
class PlanTransaction:
    """One attempt to apply a plan. The caller starts and commits the transaction."""

    client: Sql
    connection: "AsyncConnection"
    call: CallContext
    name: str
    plan: WritePlan
    rounding: str
    uses_ledger: bool
    stored_checksum: int | None = None

    async def apply(self, *, defers_constraints: bool) -> bool:
        """Write the rows, or return False if the table has the effect key already."""
        client, connection, plan = self.client, self.connection, self.plan
        await replacement.lock_table(client, connection, self.name, self.call)
        plan.before_commit()
        if self.uses_ledger and await self._is_repeat():
            return False
        if not defers_constraints:
            await connection.exec_driver_sql("SET CONSTRAINTS ALL IMMEDIATE")
        plan.rejections.problems = {}
        await self._write()
        if self.uses_ledger:
            await self._record()
        if plan.rejections.problems:
            if isinstance(client.dialect, Postgresql):
                # A deferred constraint would start another attempt, which may reject other rows.
                await connection.exec_driver_sql("SET CONSTRAINTS ALL IMMEDIATE")
            await asyncio.to_thread(plan.report_rejections)
        plan.before_commit()
        return True

    async def _is_repeat(self) -> bool:
        client, connection, plan = self.client, self.connection, self.plan
        if await effect_ledger.is_claimed(client, connection, plan.effect_key):
            stored = await stored_results.find_result(client.dialect, connection, plan.effect_key)
            self.stored_checksum, plan.rejections.problems = stored or (None, {})
            return True
        await effect_expiry.check_not_expired(client.dialect, connection, plan.effect_key)
        return False

    async def _record(self) -> None:
        client, connection, plan = self.client, self.connection, self.plan
        await client.claim_effect_key(connection, plan.effect_key)
        if plan.rejections.problems or plan.mode is WriteMode.APPEND:
            result = [plan.checksum, plan.rejections.problems]
            await stored_results.store_result(client.dialect, connection, plan.effect_key, result)

    @property
    def _editor(self) -> TableEditor:
        return EDITORS[type(self.client.dialect)](self.connection, self.name)

    async def _structure(self, name: str) -> Structure:
        return await read_structure(self.client.dialect, self.connection, name)

    async def _write(self) -> None:
        plan, table = self.plan, await self._structure(self.name)
        if self.uses_ledger:
            await replacement.check_transactional(self._sender(self.name, table, ()).write.writer)
        types, is_new = await self._types(table), not table.columns
        if await self._extend(table, types):
            table = await self._structure(self.name)
        if plan.mode is WriteMode.REPLACE and not is_new:
            unchanged = Reshaping(table, (), {}, table.key)
            await self._replace(
                Reshaping.of(table, types, plan.key) if plan.resets_schema else unchanged
            )
        else:
            key = plan.key if plan.mode is WriteMode.MERGE else ()
            await self._send(self._sender(self.name, table, key))

    async def _types(self, table: Structure) -> dict[str, OwnType]:
        """Return the type that each new or own column of the plan needs."""
        load, types = target_table.load_of(self.call), dict[str, OwnType]()
        unknown = OwnType(Guess.NULL, Guess.NULL.spellings, load)
        for column in self.plan.schema:
            own = table.own.get(column.name)
            if own is not None and not self.plan.resets_schema:
                types[column.name] = own
            elif own is not None or column.name not in table.declared:
                guess = own if own is not None and isinstance(own.name, Guess) else unknown
                declared = column.metadata[SQL_TYPE].decode()
                types[column.name] = OwnType.copied(declared, load) or guess
        guessed = [name for name, type_ in types.items() if isinstance(type_.name, Guess)]

        def observe(batch: Any) -> None:
            for name in guessed:
                types[name] = types[name].widened(_verbatim.decode(batch[name]), load)

        if guessed:
            async for batch in self._batches():
                await asyncio.to_thread(observe, batch)
                await self.connection.exec_driver_sql("SELECT 1")  # An idle transaction is ended.
        return types

    async def _extend(self, table: Structure, types: Mapping[str, OwnType]) -> bool:
        """Create the table, or add and widen columns. Return whether that was necessary."""
        editor = self._editor
        if not table.columns:
            await editor.create(types, self.plan.key)
            return True
        added = [name for name in types if name not in table.own]
        widened = [name for name, own in table.own.items() if types.get(name, own) != own]
        if self.plan.resets_schema:
            widened = []
        if widened and isinstance(self.client.dialect, Postgresql):
            dependents = await reshaping.postgresql_dependents(editor)
            widened = [name for name in widened if name not in dependents]
        for name in added:
            await editor.add(name, types[name])
        for name in widened:
            await target_table.widen(editor, name, table.own[name], types[name])
        return bool(added or widened)

    async def _replace(self, change: Reshaping) -> None:
        dialect, editor, table = self.client.dialect, self._editor, change.table
        if self.plan.resets_schema and isinstance(dialect, Mysql):
            shadow = MysqlShadow(editor)
            await shadow.drop_leftovers(dialect)
            if change and await shadow.create(change):
                name = shadow.editor.table
                await self._send(self._sender(name, await self._structure(name), ()))
                self.plan.before_commit()
                await shadow.swap()
                return
        removal = await self._removal(table)
        if not removal.key:
            await removal.delete(None)
        if change and isinstance(dialect, Postgresql):
            await reshaping.alter_postgresql(editor, change)
        elif change and isinstance(dialect, Sqlite):
            await reshaping.rebuild_sqlite(editor, change)
        if change:
            table = await self._structure(self.name)
        if change and removal.key:  # The key's columns may have other types now.
            removal = await self._removal(table)
            if not removal.key:
                await removal.delete(None)
        if removal.key:
            await self._keep_only_planned(table, removal)
        sender = self._sender(self.name, table, removal.match)
        count = await self._send(sender, removal) - len(sender.rejected)
        writer = sender.write.writer
        if writer.interception.hides_counts and removal.references.may_intercept:
            missing = count - await outcome.count_rows(writer, None)
            if missing > 0:
                raise outcome.discarded(writer, missing)

    async def _removal(self, table: Structure) -> Removal:
        writer = self._sender(self.name, table, ()).write.writer
        references = await read_references(writer)
        # PostgreSQL checks a table's references to itself after the whole statement.
        is_mysql = isinstance(self.client.dialect, Mysql)
        return await strategies.choose(
            writer,
            references,
            self.plan.schema.names,
            is_referenced=any(is_mysql or not one.is_own for one in references.foreign_keys),
            key=self.plan.key or table.key,
        )

    async def _keep_only_planned(self, table: Structure, removal: Removal) -> None:
        """Delete the rows whose keys the plan lacks, and the values of dropped columns."""
        run, editor = self.connection.exec_driver_sql, self._editor
        sender = self._sender(self.name, table, ())
        await removal.start()
        async for batch in self._batches():
            await sender.send(partial(sender.keep, removal), batch)
        await removal.delete(None)
        for column in map(editor.quoted, table.own.keys() - set(self.plan.schema.names)):
            await run(f"UPDATE {editor.target} SET {column} = NULL WHERE {column} IS NOT NULL")

    def _sender(self, name: str, table: Structure, key: Sequence[str]) -> RowSender:
        dialect = self.client.dialect
        writer = WRITERS[type(dialect)](dialect, self.connection, name, table.columns)
        writer.interception._replace(overrides_identity=True).remember(self.connection, name)
        as_json = [column for column, own in table.own.items() if own.name is Guess.JSON]
        return RowSender(
            TableWrite(
                writer, key, rounding=self.rounding, json_columns=as_json, nulls_empty_strings=True
            ),
            [one for one in self.plan.schema.names if one in key or one not in table.generated],
            key,
            [column for column in key if column in table.collated],
            self.plan.before_commit,
            table.renumbered,
            self.plan.resets,
        )

    async def _send(self, sender: RowSender, removal: Removal | None = None) -> int:
        plan, count = self.plan, 0
        merges = plan.mode is WriteMode.MERGE
        if merges:  # A deleted row may hold a unique value that another row takes over.
            async for batch in self._batches():
                await sender.send(sender.delete, batch.filter(batch[DELETED]))
        async for batch in self._batches():
            count += len(batch)
            rows = batch.filter(pc.invert(batch[DELETED])) if merges else batch
            await sender.send(sender.upsert, rows)
        await sender.retry()
        if removal is not None:
            await removal.finish()
            await sender.retry()  # The removed rows may have held unique values.
        is_replacement = plan.mode is WriteMode.REPLACE and not plan.rejections.key
        if is_replacement and count and len(sender.rejected) == count:
            raise sender.failure("all rows")
        for rejected in sender.rejected:
            plan.rejections.add(rejected.row, *rejected.problem)
        if warnings := sender.write.detail():
            time_rules.warn(warnings)
        return count

    async def _batches(self) -> AsyncIterator[Any]:
        # Even discarding the iterator may wait for the event loop, so only the thread refers to it.
        held, thread = [self.plan.batches()], ThreadPoolExecutor(1, "table-batches")
        try:
            while (
                batch := await asyncio.wrap_future(thread.submit(lambda: next(held[0], None)))
            ) is not None:
                for start in range(0, len(batch), _STATEMENT_ROWS):
                    yield batch.slice(start, _STATEMENT_ROWS)
        finally:
            thread.submit(held.clear)
            thread.shutdown(wait=False)
