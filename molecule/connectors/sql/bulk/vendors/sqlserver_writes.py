"""Write many rows to SQL Server in few round trips."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.dialects.base import no_returned_row, statement_error
from molecule.connectors.sql.dialects.first_rows import FirstRows
from molecule.connectors.sql.dialects.sqlserver import routines
from molecule.connectors.sql.dialects.sqlserver.catalog import TableFacts
from molecule.connectors.sql.dialects.sqlserver.write_batches import Row, WriteBatch
from molecule.data.rows.row_batches import Rows

_PARAMETERS_MAX: Final = 2_000
"""The server accepts 2,100, including those that the driver adds."""
_ROWS_MAX: Final = 1_000
"""The server's limit for one VALUES clause."""


class SqlServerWriter(TableWriter):
    """The `TableWriter` for SQL Server."""

    async def write(self, rows: TableRows, match: Sequence[str]) -> None:
        """Upsert converted rows in order, or insert them if `match` is empty."""
        if self._facts.identity not in rows.columns and (
            not match or (rows.count <= 1 and not self.version)
        ):
            await super().write(rows, match)
            return
        width, is_set = len(rows.columns), self._can_upsert_as_set(rows, match)
        for part in _parts(rows.mappings(), width):
            if is_set and await self._upsert_set(part, match):
                continue
            for some in _parts(part, (3 if self.version else 2 if match else 1) * width):
                batch = self._batch()
                await self._count_each(batch, batch.write_each(some, match))

    async def delete(self, keys: TableRows) -> None:
        """Delete the rows that equal one of the converted `keys` in all of its columns."""
        if keys.count <= 1:
            await super().delete(keys)
            return
        for part in _parts(keys.mappings(), len(keys.columns)):
            batch = self._batch()
            await self._count_each(batch, batch.delete_each(part))

    async def execute(self, statement: Statement, rows: Rows) -> None:
        """Run a statement for each row of parameters. A procedure must return the status 0."""
        await super().execute(routines.with_status_check(statement), rows)

    async def _insert_and_fetch(self, row: Row, returned: Mapping[str, str]) -> FirstRows:
        facts = self._facts
        if facts.replaces_inserts:
            raise statement_error(
                f"returning: {self.table} has an INSTEAD OF INSERT trigger, so SQL Server would "
                "not return the stored values; read the row with `sql.query` instead"
            )
        if not (facts.is_table and facts.has_triggers) and facts.identity not in row:
            return await super()._insert_and_fetch(row, returned)
        batch = self._batch()
        result = await self._run(batch, batch.insert_returning(row, list(returned.values())))
        if not (filled := FirstRows.of(result, 2)).rows:
            raise no_returned_row(self.table)
        return filled

    def _can_upsert_as_set(self, rows: TableRows, match: Sequence[str]) -> bool:
        # Triggers fire once per statement, and many are written as if it had only one row.
        return (
            self._facts.is_table
            and not self._facts.has_triggers
            and rows.count > 1
            and bool(match)
            and not (rows.present or self.version)
            and all(self.columns[name] for name in rows.columns)
            and self.has_uniform_values(rows, match)
        )

    async def _upsert_set(self, rows: Sequence[Row], match: Sequence[str]) -> bool:
        """Write the rows, or return False without any effect if a key repeats."""
        batch = self._batch()
        count = (await self._run(batch, batch.upsert_set(rows, match))).scalar_one()
        if count < 0:
            return False
        self.counts.add(len(rows), count)
        return True

    async def _count_each(self, batch: WriteBatch, sql: str) -> None:
        counts, matched = (await self._run(batch, sql)).one()
        self.counts.updated += matched
        for count in counts.split():
            self.counts.add(1, int(count))

    async def _run(self, batch: WriteBatch, sql: str) -> Any:
        return await self.connection.exec_driver_sql(sql, tuple(batch.parameters))

    def _batch(self) -> WriteBatch:
        return WriteBatch(self.table, self.columns, self._facts, version=self.version)

    @property
    def _facts(self) -> TableFacts:
        return TableFacts.of(self.connection, self.table)


def _parts(rows: Sequence[Row], parameters_per_row: int) -> Iterator[Sequence[Row]]:
    size = min(_PARAMETERS_MAX // parameters_per_row or 1, _ROWS_MAX)
    return (rows[start : start + size] for start in range(0, len(rows), size))
