"""Write many rows in SQLite with the statements of single writes, all in the driver's thread."""

import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from molecule.component.batches.contract import REFUSED_ROWS_MAX, refuse_rows
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk import row_statements, tables, versions
from molecule.connectors.sql.bulk.row_statements import Attempts
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import Refusals, TableWriter
from molecule.connectors.sql.dialects.base import no_returned_row
from molecule.connectors.sql.dialects.sqlite import column_types
from molecule.connectors.sql.dialects.sqlite.dialect import parameters
from molecule.connectors.sql.schema import precision
from molecule.connectors.sql.schema.precision import Precision
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.typed_rows import typed_row
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_RunRow = Callable[[sqlite3.Cursor, Attempts], int]
_SHORT_NUMBER: Final = rb"-?[0-9]{1,11}+(?:\.[0-9]{1,4}+)?"
"""SQLite converts up to 15 digits exactly."""
_DATE: Final = rb"[0-9]{4}-[-0-9T :.+Z]++"


class SqliteWriter(TableWriter):
    """The `TableWriter` for SQLite. A write finds all of its refused rows by itself."""

    @property
    def has_text_versions(self) -> bool:
        """True, because any column accepts any value."""
        return True

    def check_version_column(self) -> None:
        """Accept any column, because `version_condition` parses its values."""

    def version_condition(self, stored: str, given: str) -> str:
        """Return a call of the function that `_run` defines."""
        return f"{versions.SQLITE_FUNCTION}({stored}, {given})"

    def precision_of(self, declared: str) -> Precision | None:
        """Return the limit of a column that holds floats. SQLite ignores the sizes of all types."""
        if declared.startswith(("REAL", "FLOA", "DOUB")):
            return precision.floating(declared, is_single=False)
        return precision.numeric_affinity(declared) if declared.startswith(("NUM", "DEC")) else None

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
        if self.version:
            writes = (attempts[:2] for attempts in writes)
        elif match and self.interception.may_skip_updates:
            pairs = zip(writes, row_statements.comparisons(self, rows, match), strict=True)
            writes = ((update, comparison, insert) for (update, insert), comparison in pairs)
        await self._run_all(writes, self._upsert if match else _execute)

    async def insert_returning(
        self, rows: TableRows, returned: Mapping[str, str]
    ) -> list[TypedResult]:
        """Insert converted rows, and return each one's columns of `returned`, by field name."""
        columns, fields = tables.quoted(self.connection, *returned.values()), list(returned)
        query = f"SELECT {columns} FROM {tables.quoted_table(self.connection, self.table)}"  # noqa: S608 - quoted names
        declared = await column_types.declared_types(self.connection, query)
        results: list[TypedResult] = []

        def insert(cursor: sqlite3.Cursor, attempts: Attempts) -> int:
            if not (filled := cursor.execute(*attempts[0]).fetchall()):
                raise no_returned_row(self.table)
            checked = map(column_types.checked, declared, zip(*filled, strict=True))
            types = {name: own for name, own in zip(fields, checked, strict=False) if own}
            results.append(typed_row(self.dialect, fields, filled[0], types))
            return 1

        await self._run_all(row_statements.returning(self, rows, returned.values(), "?"), insert)
        return results

    async def delete(self, keys: TableRows) -> None:
        """Delete the rows that equal one of the converted `keys` in all of its columns."""
        refused, counts = await self._run(row_statements.deletes(self, keys, "?"), _execute)
        if refused:
            raise refused[min(refused)]
        self.counts.add(keys.count, sum(counts))

    async def find_refused_deletes(self, keys: TableRows, /) -> Refusals:
        """Return the keys for which `delete` fails."""
        deletes = row_statements.deletes(self, keys, "?", 1)
        refused, counts = await self._run(deletes, _execute)
        self.counts.add_each(counts)
        return refused

    async def _execute_many(self, statement: Statement, rows: Rows) -> None:
        """Run a statement for each row of parameters."""
        refused: Refusals = {}
        given = await self.parameter_rows(statement, rows)
        converted = await tables.computed(
            len(rows), lambda: tables.converted_values(given, parameters, refused)
        )
        if refused:
            raise refuse_rows(refused)
        await self._run_all(
            (((statement.source, values),) for values in converted), self._execute_own
        )

    def _execute_own(self, cursor: sqlite3.Cursor, attempts: Attempts) -> int:
        count = _execute(cursor, attempts)
        if cursor.description and not self.counts.returned:
            self.counts.returned = tuple(column[0] for column in cursor.description)
        return count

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

        incomparable: list[StepError] = []

        def is_replaceable(stored: object, given: object) -> bool:
            try:
                return versions.is_replaceable(stored, given)
            except StepError as error:  # SQLite would replace its message.
                incomparable.append(error)
                raise

        def run(database: sqlite3.Connection) -> None:
            if self.version:
                database.create_function(versions.SQLITE_FUNCTION, 2, is_replaceable)
            cursor = database.cursor(sqlite3.Cursor)
            for index, attempts in enumerate(rows):
                try:
                    counts.append(run_row(cursor, attempts))
                except (sqlite3.Error, ValueError) as failure:
                    wrapped = exc.DBAPIError.instance("", None, failure, sqlite3.Error)
                    error = self.dialect.classify_error(wrapped, committing=False)
                    refused[index] = error = incomparable.pop() if incomparable else error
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

    def _upsert(self, cursor: sqlite3.Cursor, attempts: Attempts) -> int:
        if count := cursor.execute(*attempts[0]).rowcount:
            self.counts.updated += count
            return count
        for comparison in attempts[1:-1]:
            ((is_unchanged,),) = cursor.execute(*comparison).fetchall()
            if is_unchanged is not None:
                self.counts.updated += 1
                return int(is_unchanged)
        return cursor.execute(*attempts[-1]).rowcount


def _execute(cursor: sqlite3.Cursor, attempts: Attempts) -> int:
    cursor.execute(*attempts[0]).fetchall()  # With RETURNING, the count follows the last row.
    return cursor.rowcount
