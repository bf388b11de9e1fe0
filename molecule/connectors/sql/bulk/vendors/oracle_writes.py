"""Upsert many rows in Oracle by binding arrays to one PL/SQL block.

MERGE is not used, because views with INSTEAD OF triggers refuse it.
"""

# ruff: noqa: S608  # The statements contain only quoted names.

from collections.abc import Sequence
from typing import Final

from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import TableWriter, named_precision
from molecule.connectors.sql.dialects.oracle.dialect import CHAR_BYTES_MAX, CHAR_PARAMETERS_OPTION
from molecule.connectors.sql.schema import precision
from molecule.connectors.sql.schema.precision import Precision

_VALUE_BYTES_MAX: Final = 4_000
"""PL/SQL passes longer values to SQL differently than a client does."""


class OracleWriter(TableWriter):
    """The `TableWriter` for Oracle."""

    def precision_of(self, declared: str) -> Precision | None:
        """Return the limit of a type. A DATE includes the time in whole seconds."""
        return precision.time(declared, 0) if declared == "date" else named_precision(declared)

    async def write(self, rows: TableRows, match: Sequence[str]) -> None:
        """Upsert converted rows in order, or insert them if `match` is empty."""
        for run in rows.runs((), list(rows.present)):
            part = rows.take(run)
            # The block cannot count the rows that a source version leaves out.
            is_list = part.count > 1 and not self.version
            if is_list and self.has_uniform_values(part, match) and _are_short(part, match):
                await self._write_arrays(part, match)
            else:
                await super().write(part, match)

    async def _write_arrays(self, rows: TableRows, match: Sequence[str]) -> None:
        values = {f"v{at}": name for at, name in enumerate(rows.columns)}
        keys = {f"k{at}": name for at, name in enumerate(match)}
        target = tables.quoted_table(self.connection, self.table)
        names, marks = tables.quoted(self.connection, *rows.columns), map(":{}".format, values)
        sql = f"INSERT INTO {target} ({names}) VALUES ({', '.join(marks)})"
        bound = values | keys
        if match:
            equal = {at: f"{tables.quoted(self.connection, bound[at])} = :{at}" for at in bound}
            same = " AND ".join(equal[at] for at in keys)
            changes = ", ".join(equal[at] for at, name in values.items() if name not in match)
            find = (
                f"UPDATE {target} SET {changes} WHERE {same}; molecule_count := SQL%ROWCOUNT"
                if changes
                else f"SELECT COUNT(*) INTO molecule_count FROM {target} WHERE {same}"
            )
            sql = (
                f"DECLARE molecule_count NUMBER; BEGIN {find}; "
                f"IF molecule_count = 0 THEN {sql}; END IF; END;"
            )
        listed = [{at: row[name] for at, name in bound.items()} for row in rows.mappings()]
        strings = [at for at in keys if isinstance(listed[0][at], str)]
        await self.connection.exec_driver_sql(sql, listed, {CHAR_PARAMETERS_OPTION: strings})
        # An INSERT with VALUES either counts its row or fails.
        self.counts.add(rows.count, rows.count)


def _are_short(rows: TableRows, match: Sequence[str]) -> bool:
    return all(
        len(value if isinstance(value, bytes) else value.encode(errors="replace"))
        <= (CHAR_BYTES_MAX if name in match else _VALUE_BYTES_MAX)
        for name, column in rows.columns.items()
        for value in column.values
        if isinstance(value, str | bytes)
    )
