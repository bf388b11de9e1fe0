"""Delete the rows of a table or of some parents, and insert their successors, in one transaction.

`TRUNCATE` and renaming are not used. They would commit early, block readers, show an empty table to
older snapshots, or detach views and foreign keys.

Invariant: replacements of one table run one at a time, so their rows never mix.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Final

from molecule.component.batches.contract import refused_rows
from molecule.component.contract import CallContext, Receipt
from molecule.component.writes import Writes
from molecule.connectors.sql.bulk import tables, writing
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import split_table_name, statement_error
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.postgresql.dialect import HAS_SNAPSHOT
from molecule.connectors.sql.removal import outcome, refills, strategies
from molecule.connectors.sql.removal.references import References, read_references
from molecule.connectors.sql.removal.strategies import KeyedRemoval, Removal
from molecule.connectors.sql.schema import column_names
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import MoleculeError, StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_EARLY_MAX: Final = 10_000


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

    def __init__(self, write: TableWrite, references: References) -> None:
        self.write, self._writer, self._references = write, write.writer, references
        self._removal = Removal(write.writer, references)
        self._early: list[Portion] = []
        """The documents whose rows may refer to later ones."""
        self.inserted = 0

    @property
    def receipt(self) -> Receipt | None:
        """The confirmed counts of the inserted rows."""
        return self._writer.receipt(self.inserted)

    async def remove_old_rows(
        self, read: Callable[[], AsyncIterator[Portion]], where: Sequence[str]
    ) -> None:
        """Make room for the portions that `read` yields, in the whole table or in their parents."""
        if not self._writer.columns:  # An empty list does not create the table.
            return
        # If `new_columns: ignore` left out a column of the key, other parents would match.
        scope = self.write.columns_of(where)
        removal = self._removal = await self._choose_removal(read, scope)
        if not removal.key:
            await refills.refuse_hidden_cascades(self._writer, self._references)
        if removal.key and self._references.undecided:
            await self._refuse_cascades(read, where)
        if removal.key and self._references.refilled:
            async for parents in self._parents(read, where):
                await refills.clear(self._writer, self._references, parents)
        if removal.key:
            await self._keep(read)
        async for parents in self._parents(read, where):
            await removal.delete(parents)

    async def _refuse_cascades(
        self, read: Callable[[], AsyncIterator[Portion]], where: Sequence[str]
    ) -> None:
        """Raise `StepError` if the old rows have children that need a choice of `table_rules`.

        A guess would either delete another application's rows or double those that it adds again.
        Unlike a query, a trial deletion also finds the children that PostgreSQL hides from a user.
        """
        remedy = f"would change its child rows; {outcome.CHOICE}"
        trial = Removal(self._writer, References(self._references.undecided, remedy=remedy))
        savepoint = await self._writer.connection.begin_nested()
        async for parents in self._parents(read, where):
            # If another foreign key forbids the deletion, no writer can depend on its cascade.
            await data_error_of(self._writer, partial(trial.delete, parents))
        await savepoint.rollback()

    async def _parents(
        self, read: Callable[[], AsyncIterator[Portion]], where: Sequence[str]
    ) -> AsyncIterator[TableRows | None]:
        if not where:
            yield None
            return
        async for portion in read():
            if portion.parents is not None:
                keys = await replace(self.write, nulls_empty_strings=False).fit(portion.parents)
                yield keys.without_repeats(list(keys.columns))

    async def _choose_removal(
        self, read: Callable[[], AsyncIterator[Portion]], scope: Sequence[str]
    ) -> Removal:
        references, columns = self._references, set(self._writer.columns)
        if isinstance(self._writer.dialect, Mysql):
            is_referenced = any(one.may_have_rows or one.is_own for one in references.foreign_keys)
        else:
            is_referenced = any(
                one.cascades and one.may_have_rows and (scope or not one.is_own)
                for one in references.foreign_keys
            )
        if is_referenced or references.may_be_hidden:
            if not await refills.can_clear(self._writer, references):
                return Removal(self._writer, references)
            async for portion in read():
                if len(portion.rows):
                    columns = await asyncio.to_thread(self._common_columns, portion.rows)
                    break
        return await strategies.choose(
            self._writer, references, columns, is_referenced=is_referenced, scope=scope
        )

    def _common_columns(self, rows: Rows) -> set[str]:
        columns = self._writer.columns
        given = (column_names.resolve(shape, columns).values() for shape in tables.shapes(rows))
        return set(columns).intersection(*given)

    async def _keep(self, read: Callable[[], AsyncIterator[Portion]]) -> None:
        removal, columns, omitted = self._removal, self._writer.columns, set[str]()
        of_key = replace(self._writer, columns={name: columns[name] for name in removal.key})
        fitter = TableWrite(of_key, ignores=True, rounding=self.write.rounding)
        await removal.start()
        async for portion in read():
            rows = portion.rows
            if removal.match:
                omitted |= columns.keys() - await asyncio.to_thread(self._common_columns, rows)
            while len(rows):
                try:
                    keep = partial(removal.keep, await fitter.fit(rows))
                    if not removal.match:
                        await keep()
                    elif invalid := await data_error_of(self._writer, keep):
                        raise invalid
                    break
                except StepError as error:  # The insert reports an invalid key with its document.
                    if not (refused := refused_rows(error)):
                        raise
                    rows = rows.take([at for at in range(len(rows)) if at not in refused])
        if isinstance(removal, KeyedRemoval):
            await removal.check_unique()
            await removal.reset(omitted)

    async def finish(self) -> AsyncIterator[tuple[int, StepError]]:
        """Write the documents that came too early, and yield the first that is still refused."""
        await self._retry_early()
        await self._removal.finish()
        if error := await self._retry_early():  # The removed rows may have held unique values.
            yield self._early[-1].positions[0], error

    async def _retry_early(self) -> StepError | None:
        while True:
            waiting, self._early, last = self._early, [], None
            for portion in reversed(waiting):
                if error := await self._attempt(portion, deletes_parents=False):
                    self._early.append(portion)
                    last = error
            if len(self._early) == len(waiting):
                return last

    async def check_stored(self, *, is_whole_table: bool) -> None:
        """Raise `StepError` if the table lacks new rows."""
        receipt, references = self.receipt, self._references
        expected = self.inserted - (receipt.skipped if receipt else 0)
        missing = expected - receipt.accepted if receipt else 0
        # A trigger that routes rows to partitions reports none, although they are stored.
        is_doubtful = references.may_intercept and (missing or receipt is None)
        if is_whole_table and (is_doubtful or self._refers_to_itself):
            missing = expected - await outcome.count_rows(self._writer, None)
        if missing > 0:
            raise outcome.discarded(self._writer, missing)

    @property
    def _refers_to_itself(self) -> bool:
        return isinstance(self._removal, KeyedRemoval) and self._removal.refers_to_itself

    async def insert(
        self, portion: Portion, *, deletes_parents: bool
    ) -> AsyncIterator[tuple[int, StepError]]:
        """Write the documents, and yield the position of each that is refused and left out."""
        error, count = (
            await self._attempt(portion, deletes_parents=deletes_parents),
            len(portion.positions),
        )
        may_wait = self._refers_to_itself and not deletes_parents and len(self._early) < _EARLY_MAX
        if error is not None and count == 1 and may_wait and error.error_code == "integrity":
            self._early.append(portion)
        elif error is not None and count == 1:
            row = portion.rows.values()[0] if len(portion.rows) == 1 else {}
            yield portion.positions[0], tables.with_column(error, row, self._writer.columns)
        elif error is not None:
            for half in (portion.between(0, count // 2), portion.between(count // 2, count)):
                async for refusal in self.insert(half, deletes_parents=deletes_parents):
                    yield refusal

    async def _attempt(self, portion: Portion, *, deletes_parents: bool) -> StepError | None:
        async def read() -> AsyncIterator[Portion]:
            yield portion

        async def write() -> None:
            if deletes_parents and portion.parents is not None:
                await self.remove_old_rows(read, list(portion.parents.slice(0, 1).values()[0]))
            await writing.write_list(self.write, portion.rows, self._removal.match)
            if deletes_parents:
                await self._removal.finish()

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
    client: Sql, table: TargetTable, call: CallContext, table_rules: str, later: Sequence[Writes]
) -> AsyncIterator[Replacement]:
    """Start a replacement, and commit it after the block."""
    async with table.transaction(client, call, Rows(0)) as write:
        await check_transactional(write.writer)
        await lock_table(client, write.writer.connection, table.name, call)
        references = References() if table_rules == "trust" else await read_references(write.writer)
        if table_rules == "strict":
            references = replace(references, is_strict=True)
        elif table_rules == "cascade":
            references = refills.allow_all(references, later)
        else:
            keeps = table_rules == "keep"
            references = await refills.allow(write.writer, references, later, keeps_others=keeps)
        yield Replacement(write, references)
        call.before_send()  # An owner that has lost its lease must not overwrite a newer list.
