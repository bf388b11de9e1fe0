"""Delete the rows of a table or of some parents, and insert their successors, in one transaction.

`TRUNCATE` and renaming are not used. They would commit early, block readers, show an empty table to
older snapshots, or detach views and foreign keys.

Invariant: replacements of one table run one at a time, so their rows never mix.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from molecule.component.contract import CallContext, Receipt
from molecule.connectors.sql.bulk import tables, writing
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import split_table_name, statement_error
from molecule.connectors.sql.dialects.postgresql.dialect import HAS_SNAPSHOT
from molecule.connectors.sql.rows import table_clause
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import MoleculeError, StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


@dataclass(frozen=True, slots=True)
class Portion:
    """The rows of some documents."""

    positions: Sequence[int]
    rows: Rows
    starts: Sequence[int]
    """The index of each document's first row, followed by the number of rows."""
    parents: Rows | None = None
    """The key of each document's parent."""

    def between(self, start: int, stop: int) -> "Portion":
        """Return a range of the documents."""
        first = self.starts[start]
        return Portion(
            self.positions[start:stop],
            self.rows.slice(first, self.starts[stop]),
            [index - first for index in self.starts[start : stop + 1]],
            None if self.parents is None else self.parents.slice(start, stop),
        )


class Replacement:
    """The open transaction of a replacement."""

    def __init__(self, write: TableWrite) -> None:
        self.write, self._writer = write, write.writer
        self.inserted = 0

    @property
    def receipt(self) -> Receipt | None:
        """The confirmed counts of the inserted rows."""
        return self._writer.receipt(self.inserted)

    async def clear(self) -> None:
        """Delete all rows."""
        if self._writer.columns:  # An empty list does not create the table.
            await self._writer.connection.execute(table_clause(self._writer.table, ()).delete())

    async def delete(self, parents: Rows) -> None:
        """Delete the rows of these parents."""
        if not self._writer.columns:
            return
        # If `new_columns: ignore` left out a column of the key, other parents would match.
        self.write.columns_of(list(parents.slice(0, 1).values()[0]))
        keys, uncounted = await self.write.fit(parents), self._writer.counts.uncounted
        await self._writer.delete(keys.without_repeats(list(keys.columns)))
        self._writer.counts.uncounted = uncounted  # A new parent has no rows to delete.

    async def insert(
        self, portion: Portion, *, deletes_parents: bool
    ) -> AsyncIterator[tuple[int, StepError]]:
        """Write the documents, and yield the position of each that is refused and left out."""
        error, count = (
            await self._attempt(portion, deletes_parents=deletes_parents),
            len(portion.positions),
        )
        if error is not None and count == 1:
            is_row = len(portion.rows) == 1
            yield (
                portion.positions[0],
                tables.with_column(error, portion.rows.values()[0]) if is_row else error,
            )
        elif error is not None:
            for half in (portion.between(0, count // 2), portion.between(count // 2, count)):
                async for refusal in self.insert(half, deletes_parents=deletes_parents):
                    yield refusal

    async def _attempt(self, portion: Portion, *, deletes_parents: bool) -> StepError | None:
        async def write() -> None:
            if deletes_parents and portion.parents is not None:
                await self.delete(portion.parents)
            await writing.write_list(self.write, portion.rows)

        error = await data_error_of(self._writer, write)
        if error is None:
            self.inserted += len(portion.rows)
        return error


async def data_error_of(
    writer: TableWriter, write: Callable[[], Awaitable[None]]
) -> StepError | None:
    """Run a write. If it fails on its data, undo only that write and return the error."""
    uncounted, savepoint = writer.counts.uncounted, await writer.connection.begin_nested()
    try:
        await write()
    except Exception as failure:
        error = (
            failure
            if isinstance(failure, MoleculeError)
            else writer.dialect.classify_error(failure, committing=False)
        )
        if not isinstance(error, StepError) or error.error_class is not ErrorClass.DATA:
            raise
        await savepoint.rollback()
        writer.counts.uncounted = uncounted
        return error
    await savepoint.commit()
    return None


async def check_transactional(writer: TableWriter) -> None:
    """Raise `StepError` if a rollback would not undo the writes to an existing table."""
    if writer.columns and not await writer.can_roll_back():
        raise statement_error(
            f"{writer.table} has no transactions, so a failure would leave it half replaced; "
            "name a table instead of a view, or run `ALTER TABLE ... ENGINE = InnoDB`"
        )


async def lock_table(
    client: Sql, connection: "AsyncConnection", table: str, call: CallContext
) -> None:
    """Exclude other replacements until the commit. Call this before any write."""
    if connection.info.get(HAS_SNAPSHOT):
        # A snapshot would hide the rows of the replacement that this one has waited for.
        await connection.rollback()
        await connection.execution_options(isolation_level="READ COMMITTED")
        remaining_s = call.deadline - asyncio.get_running_loop().time()
        await client.dialect.begin_writing(connection, min(call.timeout_s, remaining_s))
    await client.dialect.lock_row(connection, f"replace {split_table_name(table)[1]}")


@asynccontextmanager
async def replacing(
    client: Sql, table: TargetTable, call: CallContext
) -> AsyncIterator[Replacement]:
    """Start a replacement, and commit it after the block."""
    async with table.transaction(client, call, Rows(0)) as write:
        await check_transactional(write.writer)
        await lock_table(client, write.writer.connection, table.name, call)
        yield Replacement(write)
        call.before_send()  # An owner that has lost its lease must not overwrite a newer list.
