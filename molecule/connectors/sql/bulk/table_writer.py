"""The `TableWriter` base class, whose portable statements each database may replace."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from molecule.component.batches.contract import blame_row, refused_rows
from molecule.component.contract import Receipt
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk import tables, versions
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.write_counts import WriteCounts, always_inserts, written_table
from molecule.connectors.sql.dialects.base import ColumnType, Dialect, bound_row, is_identifier
from molecule.connectors.sql.dialects.first_rows import FirstRows, Result, column_names
from molecule.connectors.sql.dialects.interception import Interception
from molecule.connectors.sql.dialects.typed_parameters import fit_parameters
from molecule.connectors.sql.dialects.value_conversion import modifiers
from molecule.connectors.sql.rows import table_clause
from molecule.connectors.sql.schema import precision
from molecule.connectors.sql.schema.precision import Precision
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.typed_rows import described_row
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

Refusals = dict[int, StepError]
"""The error of each refused row, by its index."""
type StatementOutcome = tuple[int, Result | None]
"""The row count of a statement, and the rows that it has returned."""
_VALUES_MAX: Final = 1_000
"""The maximum number of values per INSERT statement. Databases accept some tens of thousands, but
building the statement blocks the event loop.
"""


class StepRows(NamedTuple):
    """The converted rows that one step inserts, upserts or deletes in a shared transaction."""

    writer: "TableWriter"
    rows: TableRows
    match: Sequence[str]
    deletes: bool


@dataclass(frozen=True)
class TableWriter:
    """Writes rows in an open transaction. For a process's own statement, `table` is empty.

    The `find_` methods try each row in order. An empty result means that all rows are now written.
    None means that the rows were not tried, so the engine must divide the batch.
    """

    dialect: Dialect
    connection: "AsyncConnection"
    table: str
    columns: Mapping[str, ColumnType]
    counts: WriteCounts = field(default_factory=WriteCounts)
    version: str = ""
    """The column of the source's version. A row with a newer one is neither written nor counted."""

    @property
    def has_text_versions(self) -> bool:
        """Whether the column of `version` would accept a value that is no version."""
        return False

    def check_version_column(self) -> None:
        """Raise `StepError` if the column of `version` cannot be compared."""
        versions.check_column(self.version, self.columns[self.version])

    def version_condition(self, stored: str, given: str) -> str:
        """Return the SQL for whether a row may be replaced, given the SQL of both versions."""
        return versions.condition(stored, given)

    def key_of(self, keys: TableRows) -> list[str]:
        """Return the columns by which a deletion finds its rows."""
        return [name for name in keys.columns if name != self.version]

    @property
    def interception(self) -> Interception:
        """The ways in which the table intercepts writes."""
        return Interception.of(self.connection, self.table)

    def receipt(self, sent: int, *, deletes: bool = False) -> Receipt | None:
        """Return the counts that the database has confirmed. Call this before the commit."""
        is_versioned = bool(self.version) and not deletes
        return self.counts.receipt(
            sent, self.interception, may_skip=deletes, is_versioned=is_versioned
        )

    async def statement_receipt(self, statement: Statement, sent: int) -> Receipt | None:
        """Like `receipt`, for a process's own statement."""
        table, may_skip = written_table(statement.text), False
        if table is None:
            return None
        if self.counts.uncounted:
            may_skip = not always_inserts(statement.text)
            if self.dialect.reports_interception and all(map(is_identifier, table.split("."))):
                await self.dialect.read_columns(self.connection, table)
        return self.counts.receipt(sent, Interception.of(self.connection, table), may_skip=may_skip)

    def precision_of(self, declared: ColumnType) -> Precision | None:
        """Return the limit of a column type that would round or truncate without an error."""
        return named_precision(declared)

    def converter(self, name: str, column: Column) -> Callable[[Any], Any] | None:  # noqa: ARG002
        """Return the function that converts a column's values for `write`, if they need one."""
        return partial(self.dialect.value, name, declared=self.columns[name])

    async def can_roll_back(self, statement: Statement | None = None) -> bool:  # noqa: ARG002
        """Return whether a rollback is certain to undo writes to the table, or a statement."""
        return True

    async def check_constraints_at_once(self) -> None:
        """Check deferred constraints after each later statement, if the database has any."""

    async def write(self, rows: TableRows, match: Sequence[str]) -> None:
        """Upsert converted rows in order, or insert them if `match` is empty."""
        listed = rows.mappings()
        if match:
            for row in listed:
                self.counts.updated += await self._upsert_row(row, match)
            return
        for run in rows.runs((), list(rows.present)):
            await self._insert(listed[run.start : run.stop])

    @staticmethod
    def has_uniform_values(rows: TableRows, match: Sequence[str]) -> bool:
        """Return whether each column's values have one type, and no key is null."""
        return all(None not in rows.columns[name].values for name in match) and all(
            len(set(map(type, column.values)) - {type(None)}) <= 1
            for column in rows.columns.values()
        )

    async def insert_returning(
        self, rows: TableRows, returned: Mapping[str, str]
    ) -> list[TypedResult]:
        """Insert converted rows, and return each one's columns of `returned`, by field name.

        Invariant: each row has its own statement. No database promises the order of the rows that
        one statement returns, or in which it generates their keys.
        """
        results, fields = [], list(returned)
        for row in rows.each():
            filled = await self._insert_and_fetch(dict(zip(*row, strict=True)), returned)
            results.append(await described_row(self.connection, filled, self.dialect, fields))
        return results

    async def _insert_and_fetch(
        self, row: Mapping[str, Any], returned: Mapping[str, str]
    ) -> FirstRows:
        target = table_clause(self.table, {*row, *returned.values()})
        wanted = [target.c[name] for name in returned.values()]
        return await self.dialect.insert_row(self.connection, target, row, wanted)

    async def _insert(self, rows: list[dict[str, Any]]) -> None:
        insert, size = table_clause(self.table, rows[0]).insert(), _VALUES_MAX // len(rows[0]) or 1
        for start in range(0, len(rows), size):
            some = rows[start : start + size]
            if self.connection.dialect.supports_multivalues_insert:
                bound = [bound_row(row, at * len(row)) for at, row in enumerate(some)]
                await self._counted(len(some), insert.values(bound))
            elif bound_row(some[0]) is not some[0]:
                for row in some:
                    await self._counted(1, insert.values(bound_row(row)))
            else:
                await self._counted(len(some), insert, some)

    async def _counted(self, sent: int, statement: Any, values: Any = None) -> None:
        options = {"preserve_rowcount": True}
        result = await self.connection.execute(statement, values, execution_options=options)
        self.counts.add(sent, result.rowcount)

    async def delete(self, keys: TableRows) -> None:
        """Delete the rows that equal one of the converted `keys` in all of its columns."""
        target = table_clause(self.table, keys.columns)
        for key in keys.each():
            bound = bound_row(dict(zip(*key, strict=True)))
            where = [target.c[name] == bound[name] for name in self.key_of(keys)]
            await self._counted(1, target.delete().where(*where, *self._not_newer(target, bound)))

    def _not_newer(self, target: Any, row: Mapping[str, Any]) -> list[Any]:
        if not self.version:
            return []
        stored = target.c[self.version]
        return [stored.is_(None) | (stored <= row[self.version])]

    async def interleave(
        self, steps: Sequence[StepRows], turns: Sequence[int], *, may_defer: bool
    ) -> list[int]:
        """Write the next row of the step that each turn names. Return the turns without effect.

        `may_defer` means that the rows belong together, so constraints may wait for the commit.
        """
        del may_defer
        missed, taken = [], [0] * len(steps)
        for turn, number in enumerate(turns):
            writer, rows, match, deletes = steps[number]
            row, before = rows.take([taken[number]]), writer.counts.uncounted
            taken[number] += 1
            try:
                await (writer.delete(row) if deletes else writer.write(row, match))
            except StepError as error:
                cause = refused_rows(error).get(0, error)
                blame_row(cause, turn)
                raise cause from None
            if writer.counts.uncounted > before:
                missed.append(turn)
        return missed

    async def execute(self, statement: Statement, rows: Rows) -> None:
        """Run a statement for each row of parameters."""
        # A document may output its row count, which only `run_statement` has for every statement.
        await (self._execute_each if len(rows) == 1 else self._execute_many)(statement, rows)

    async def execute_together(
        self, _statement: Statement, _rows: Rows, /
    ) -> list[StatementOutcome] | None:
        """Like `execute`, with each outcome. None means that each row needs its own round trip."""
        return None

    async def _execute_each(self, statement: Statement, rows: Rows) -> None:
        for values in map(self.dialect.marked_parameters, rows.values(), rows.row_types()):
            result = await self.dialect.run_statement(self.connection, statement, values)
            self.counts.add(1, result.rowcount)
            self.counts.returned, self.counts.result = column_names(result), result

    async def _execute_many(self, statement: Statement, rows: Rows) -> None:
        await self._execute_each(statement, rows)

    async def parameter_rows(self, statement: Statement, rows: Rows) -> Sequence[Mapping[str, Any]]:
        """Return the parameters of each row, for a writer that calls the driver itself."""
        values = await tables.computed(len(rows), rows.values)
        return await fit_parameters(self.dialect, self.connection, statement, values)

    async def find_refused_writes(
        self, _rows: TableRows, _match: Sequence[str], _cause: StepError, /
    ) -> Refusals | None:
        """Return the rows for which `write` fails."""
        return None

    async def find_refused_deletes(self, _keys: TableRows, /) -> Refusals | None:
        """Return the keys for which `delete` fails."""
        return None

    async def find_refused_executions(
        self, _statement: Statement, _rows: Rows, /
    ) -> Refusals | None:
        """Return the rows for which `execute` fails."""
        return None

    def value(self, name: str, value: Any, declared: ColumnType) -> Any:
        """Convert a value of a single row for `write`."""
        return self.dialect.value(name, value, declared)

    async def _upsert_row(self, row: Mapping[str, Any], match: Sequence[str]) -> int:
        """Update the matching rows and return their number, or insert the row and return 0."""
        from sqlalchemy import func, select

        target, row, execute = (
            table_clause(self.table, row),
            bound_row(row),
            self.connection.execute,
        )
        where = [target.c[name] == row[name] for name in match]
        rest = {name: value for name, value in row.items() if name not in match}
        # A key is never updated, because an identity column would refuse that.
        update = target.update().where(*where, *self._not_newer(target, row))
        count = (await execute(update.values(rest))).rowcount if rest else -1
        if count < 0 or (count == 0 and self.version):
            matching = select(func.count()).select_from(target).where(*where)
            is_outdated, count = count == 0, (await execute(matching)).scalar_one()
            if count and is_outdated:
                self.counts.add(1, 0)
                return 0
        if count == 0:
            await self._counted(1, target.insert().values(dict(row)))
        return count

    async def driver(self) -> Any:
        """Return the driver's own connection."""
        return (await self.connection.get_raw_connection()).driver_connection


def named_precision(declared: str) -> Precision | None:
    """Return the limit of a lower-case type whose name means the same in most databases."""
    kind, (size, scale) = declared.partition("(")[0].partition(" ")[0], modifiers(declared)
    match kind:
        case "decimal" | "numeric" | "number" | "money" | "smallmoney" if scale is not None:
            return precision.decimal(declared, scale, size)
        case "real" | "binary_float" | "float" | "double" | "binary_double":
            return precision.floating(declared, is_single=kind in ("real", "binary_float"))
        case "date":
            return precision.date(declared)
        case "char" | "nchar" | "varchar" | "nvarchar" if size is not None:
            return precision.text(declared, size, is_padded="var" not in kind)
    if "time" in kind and size is not None:
        return precision.time(declared, size, has_date=kind != "time")
    return None
