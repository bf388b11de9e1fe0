"""Write many rows in SQLite with the statements of single writes, all in the driver's thread."""

import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from molecule.connectors.sql.batches import row_statements, tables
from molecule.connectors.sql.batches.row_statements import Attempts
from molecule.connectors.sql.batches.table_rows import TableRows
from molecule.connectors.sql.batches.table_writer import Refusals, TableWriter
from molecule.connectors.sql.dialects.sqlite.dialect import parameters
from molecule.connectors.sql.schema import precision
from molecule.connectors.sql.schema.precision import Precision
from molecule.connectors.sql.statement import Statement
from molecule.data.batches.contract import REFUSED_ROWS_MAX, refuse_rows
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass

_RunRow = Callable[[sqlite3.Cursor, Attempts], int]
_SHORT_NUMBER: Final = rb"-?[0-9]{1,11}+(?:\.[0-9]{1,4}+)?"
"""SQLite converts up to 15 digits exactly."""
_DATE: Final = rb"[0-9]{4}-[-0-9T :.+Z]++"


class SqliteWriter(TableWriter):
    """The `TableWriter` for SQLite. A write finds all of its refused rows by itself."""

    def precision_of(self, declared: str) -> Precision | None:
        """Return the limit of a float column. SQLite ignores the sizes of all other types."""
        is_float = declared.startswith(("REAL", "FLOA", "DOUB"))
        return precision.floating(declared, is_single=False) if is_float else None

    def converter(self, name: str, column: Column) -> Callable[[Any], Any] | None:
        """Return the function that converts a column's values, if they need one."""
        kind = self.columns[name].partition("(")[0]
        is_ready = (
            column.kind is Kind.INTEGER
            or (column.kind is Kind.TEXT and kind in ("TEXT", "VARCHAR", "CHAR", ""))
            or tables.all_match(
                column, _DATE if kind.startswith(("DATE", "TIME")) else _SHORT_NUMBER
            )
        )
        return None if is_ready else super().converter(name, column)

    async def write(self, rows: TableRows, match: Sequence[str]) -> None:
        """Upsert converted rows in order, or insert them if `match` is empty."""
        writes = row_statements.writes(self, rows, match, "?")
        if match and self.interception.may_skip_updates:
            pairs = zip(writes, row_statements.comparisons(self, rows, match), strict=True)
            guarded = ((update, comparison, insert) for (update, insert), comparison in pairs)
            await self._run_all(guarded, _upsert_unless_stored)
        else:
            await self._run_all(writes, _until_matched)

    async def upsert_row(self, row: Mapping[str, Any], match: Sequence[str]) -> int:
        """Update the matching rows and return their number, or insert the row and return 0."""
        comparison = None
        if self.interception.may_skip_updates:
            (comparison,) = row_statements.comparisons(self, TableRows.of_row(row), match)
        return await row_statements.upsert_one(self, row, match, "?", comparison)

    async def delete(self, keys: TableRows) -> None:
        """Delete the rows that equal one of the converted `keys` in all of its columns."""
        refused, counts = await self._run(row_statements.deletes(self, keys, "?"), _until_matched)
        if refused:
            raise refused[min(refused)]
        self.counts.add(keys.count, sum(counts))

    async def find_refused_deletes(self, keys: TableRows, /) -> Refusals:
        """Return the keys for which `delete` fails."""
        deletes = row_statements.deletes(self, keys, "?", 1)
        refused, counts = await self._run(deletes, _until_matched)
        self.counts.add_each(counts)
        return refused

    async def execute(self, statement: Statement, rows: Rows) -> None:
        """Run a statement for each row of parameters."""
        refused: Refusals = {}
        given = await self.parameter_rows(statement, rows)
        converted = await tables.computed(
            len(rows), lambda: tables.converted_values(given, parameters, refused)
        )
        if refused:
            raise refuse_rows(refused)
        await self._run_all((((statement.source, values),) for values in converted), _execute)

    async def _run_all(self, rows: Iterable[Attempts], run_row: _RunRow) -> None:
        refused, counts = await self._run(rows, run_row)
        if refused:
            raise refuse_rows(refused)
        self.counts.add_each(counts)

    async def _run(self, rows: Iterable[Attempts], run_row: _RunRow) -> tuple[Refusals, list[int]]:
        """Return the refused rows, and the row counts of the others."""
        from sqlalchemy import exc

        refused: Refusals = {}
        counts: list[int] = []

        def run(database: sqlite3.Connection) -> None:
            cursor = database.cursor(sqlite3.Cursor)
            for index, attempts in enumerate(rows):
                try:
                    counts.append(run_row(cursor, attempts))
                except (sqlite3.Error, ValueError) as failure:
                    wrapped = exc.DBAPIError.instance("", None, failure, sqlite3.Error)
                    error = refused[index] = self.dialect.classify_error(wrapped, committing=False)
                    if error.error_class is not ErrorClass.DATA:
                        raise error from failure
                    # After ON CONFLICT ROLLBACK, each further statement would commit by itself.
                    if not database.in_transaction or len(refused) >= REFUSED_ROWS_MAX:
                        break
            cursor.close()

        driver = await self.driver()
        # aiosqlite has no public way to run a function in its thread.
        await driver._execute(run, driver._conn)  # noqa: SLF001
        return refused, counts


def _until_matched(cursor: sqlite3.Cursor, attempts: Attempts) -> int:
    for sql, values in attempts:
        if count := cursor.execute(sql, values).rowcount:
            return count
    return 0


def _execute(cursor: sqlite3.Cursor, attempts: Attempts) -> int:
    cursor.execute(*attempts[0]).fetchall()  # With RETURNING, the count follows the last row.
    return cursor.rowcount


def _upsert_unless_stored(cursor: sqlite3.Cursor, attempts: Attempts) -> int:
    update, comparison, insert = attempts
    if count := cursor.execute(*update).rowcount:
        return count
    ((is_unchanged,),) = cursor.execute(*comparison).fetchall()
    return cursor.execute(*insert).rowcount if is_unchanged is None else int(is_unchanged)
