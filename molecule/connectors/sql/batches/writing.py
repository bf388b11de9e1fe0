"""Write many rows in one transaction, and find all that the database refuses if that fails.

Invariant: a request that reports refused rows has written nothing.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from itertools import compress
from typing import Final

from molecule.component.contract import CallContext, Reply
from molecule.connectors.sql.batches import effect_ledger, tables
from molecule.connectors.sql.batches.fitting import TableWrite
from molecule.connectors.sql.batches.row_locks import LOCK_SLOTS, lock_names
from molecule.connectors.sql.batches.table_writer import Refusals
from molecule.connectors.sql.batches.target_table import TargetTable
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.prepared import table_writes
from molecule.connectors.sql.statement import Statement
from molecule.data.batches.contract import refuse_batches, refuse_rows, refused_rows
from molecule.data.lists.list_builder import BATCH_ROWS
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError

_ROW_CODES: Final = frozenset({"value", "integrity", "statement"})
"""The errors that a row can cause. A trigger's own error counts as a rejected statement."""


@dataclass(frozen=True, slots=True)
class BatchAction:
    """The action of a step on each row: its `statement`, or else a delete, upsert or insert."""

    table: TargetTable
    exactly_once: bool
    deletes: bool = False
    statement: Statement | None = None

    async def perform(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Write the rows of several documents in one transaction."""
        is_table_write = not (self.exactly_once or self.deletes or self.statement)
        if is_table_write and (
            done := await table_writes.write_rows(client, self.table, rows, call)
        ):
            return Reply(detail=done.write.detail(), receipt=done.receipt)
        try:
            async with batch_transaction(client, rows, call, self) as (write, new):
                if new:
                    await self._apply(write, new)
                return await self._reply(write, len(rows))
        except StepError as cause:
            if cause.error_code not in _ROW_CODES or refused_rows(cause):
                raise
            return await self._try_each(client, rows, call, cause)

    async def _reply(self, write: TableWrite, sent: int) -> Reply:
        if self.statement is not None:
            receipt = await write.writer.statement_receipt(self.statement, sent)
        else:
            receipt = write.writer.receipt(sent, deletes=self.deletes)
        return Reply(detail=write.detail(), receipt=receipt)

    async def _apply(self, write: TableWrite, rows: Rows) -> None:
        if self.statement is not None:
            await write.writer.execute(self.statement, rows)
        elif self.deletes:
            await write.writer.delete(await write.fit(rows))
        else:
            fitted = await write.fit(rows)
            await lock_rows(write, rows)
            await write.writer.write(fitted, write.match)

    async def _try_each(
        self, client: Sql, rows: Rows, call: CallContext, cause: StepError
    ) -> Reply:
        """Write the rows strictly in order, or raise an error with all that are refused."""
        async with batch_transaction(client, rows, call, self) as (write, new):
            refused = await self._find_refused(write, new, cause) if new else {}
            if refused is None:
                raise cause
            if refused:
                named = map(tables.with_column, refused.values(), new.take(list(refused)).values())
                raise refuse_rows(dict(zip(refused, named, strict=True)))
            return await self._reply(write, len(rows))

    async def _find_refused(
        self, write: TableWrite, rows: Rows, cause: StepError
    ) -> Refusals | None:
        if self.statement is not None:
            return await write.writer.find_refused_executions(self.statement, rows)
        fitted = await write.fit(rows)
        if self.deletes:
            return await write.writer.find_refused_deletes(fitted)
        await lock_rows(write, rows)
        return await write.writer.find_refused_writes(fitted, write.match, cause)


@asynccontextmanager
async def batch_transaction(
    client: Sql, rows: Rows, call: CallContext, action: BatchAction
) -> AsyncIterator[tuple[TableWrite, Rows]]:
    """Start the transaction of a batch, and provide the rows that have not been written before."""
    async with action.table.transaction(client, call, rows) as write:
        if not await write.writer.can_roll_back(action.statement):
            raise refuse_batches("the table may have no transactions")
        is_new = [True] * len(rows)
        if action.exactly_once:
            is_new = await effect_ledger.claim_rows(client, write.writer.connection, call)
            write.writer.counts.already_written = is_new.count(False)
            write.writer.counts.is_new = is_new
        try:
            yield write, rows.where(is_new)
        except StepError as error:
            indexes = list(compress(range(len(rows)), is_new))
            if refused := refused_rows(error):
                raise refuse_rows({indexes[at]: one for at, one in refused.items()}) from None
            raise


async def write_list(write: TableWrite, rows: Rows) -> None:
    """Upsert or insert the rows of one document in order."""
    await lock_rows(write, rows)
    for start in range(0, len(rows), BATCH_ROWS):
        fitted = await write.fit(rows.slice(start, start + BATCH_ROWS))
        await write.writer.write(fitted, write.match)


async def lock_rows(write: TableWrite, rows: Rows) -> None:
    """Lock the rows of an upsert, so that concurrent writers never insert duplicates."""
    if write.match_fields and rows:
        writer, match = write.writer, dict(zip(write.match_fields, write.match, strict=True))
        few = rows.values() if len(rows) < LOCK_SLOTS else ()
        await writer.dialect.lock_rows(writer.connection, lock_names(writer.table, match, few))
