"""Build T-SQL batches that write many rows in one round trip.

Each batch ends with a result whose first column is `OUTCOME`, because triggers may send results and
row counts of their own. The server undoes the SET statements of a parameterized batch at its end,
also after an error.
"""

# ruff: noqa: S608  # The statements contain only quoted names and types from the catalog.

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.connectors.sql.dialects.sqlserver.catalog import TableFacts, bracketed, quoted
from molecule.connectors.sql.dialects.sqlserver.values import variable_type

OUTCOME: Final = "molecule_outcome"
Row = Mapping[str, Any]


@dataclass(slots=True)
class WriteBatch:
    """Builds one batch, and collects its parameters in the order of their placeholders."""

    table: str
    columns: Mapping[str, str]
    facts: TableFacts
    parameters: list[Any] = field(default_factory=list)
    version: str = ""
    """As in `TableWriter`."""

    def upsert_set(self, rows: Sequence[Row], match: Sequence[str]) -> str:
        """Upsert rows that have the same columns, with one UPDATE and one INSERT.

        The outcome is the number of written rows. If the columns' types or collations make two keys
        equal, nothing is written and the outcome is -1. MERGE is not used, because several kinds of
        table refuse it.
        """
        target, staged = quoted(self.table), {name: f"c{at}" for at, name in enumerate(rows[0])}
        values = ", ".join(
            f"({at}, {', '.join(self._staged_value(name, row[name]) for name in staged)})"
            for at, row in enumerate(rows)
        )
        pairs = {name: f"t.{bracketed(name)} = s.{alias}" for name, alias in staged.items()}
        same = " AND ".join(pairs[name] for name in match)
        changes = ", ".join(pair for name, pair in pairs.items() if name not in match)
        update = f"UPDATE t SET {changes} FROM {target} t JOIN @rows s ON {same};"
        insert = self._insert(staged, f"SELECT {', '.join(staged.values())} FROM @rows ORDER BY n")
        keys = ", ".join(staged[name] for name in match)
        return _batch(
            f"DECLARE @rows TABLE (n int PRIMARY KEY, {self._definitions(staged)});",
            f"INSERT INTO @rows VALUES {values};",
            f"IF EXISTS (SELECT 1 FROM @rows GROUP BY {keys} HAVING COUNT(*) > 1) SET @count = -1;",
            "ELSE BEGIN",
            update if changes else "",
            f"DELETE s FROM @rows s WHERE EXISTS (SELECT 1 FROM {target} t WHERE {same});",
            "SET @matched = @@ROWCOUNT;",
            f"IF EXISTS (SELECT 1 FROM @rows) BEGIN {insert} END;",
            "END;",
            outcome=f"@matched + @count AS {OUTCOME}",
        )

    def write_each(self, rows: Sequence[Row], match: Sequence[str]) -> str:
        """Upsert or insert each row with its own statements."""
        return _counting(
            self._upsert(row, match) if match else self._insert(row, self._values(row))
            for row in rows
        )

    def delete_each(self, keys: Sequence[Row]) -> str:
        """Delete the rows of each key with its own statement."""
        return _counting(
            f"DELETE FROM {quoted(self.table)} {self._where(key, key)}{self._not_newer(key)}; "
            "SET @count = @@ROWCOUNT;"
            for key in keys
        )

    def insert_returning(self, row: Row, wanted: Sequence[str]) -> str:
        """Insert a row and select its columns. A table with triggers requires OUTPUT with INTO."""
        output = ", ".join(f"inserted.{bracketed(name)}" for name in wanted)
        later = "".join(f", c{at}" for at in range(1, len(wanted)))
        return _batch(
            f"DECLARE @rows TABLE ({self._definitions(wanted)});",
            self._insert(row, f"OUTPUT {output} INTO @rows {self._values(row)}"),
            outcome=f"c0 AS {OUTCOME}{later} FROM @rows",
        )

    def _upsert(self, row: Row, match: Sequence[str]) -> str:
        target = quoted(self.table)
        changes = ", ".join(
            f"{bracketed(name)} = {self._value(row[name])}" for name in row if name not in match
        )
        where = self._where(row, match) + self._not_newer(row)
        find = (
            f"UPDATE {target} SET {changes} {where}; SET @count = @@ROWCOUNT;"
            if changes
            else f"SELECT @count = COUNT(*) FROM {target} {where};"
        )
        is_new = "@count = 0"
        if self.version:
            is_new += f" AND NOT EXISTS (SELECT 1 FROM {target} {self._where(row, match)})"
        insert = self._insert(row, self._values(row))
        return f"{find} SET @matched += @count; IF {is_new} BEGIN {insert} END;"

    def _not_newer(self, row: Row) -> str:
        if not self.version:
            return ""
        stored = bracketed(self.version)
        return f" AND ({stored} IS NULL OR {stored} <= {self._value(row[self.version])})"

    def _insert(self, names: Row, source: str) -> str:
        target, listed = quoted(self.table), ", ".join(map(bracketed, names))
        insert = f"INSERT INTO {target} ({listed}) {source}; SET @count = @@ROWCOUNT;"
        if self.facts.identity is None or names.get(self.facts.identity) is None:
            return insert
        return f"SET IDENTITY_INSERT {target} ON; {insert} SET IDENTITY_INSERT {target} OFF;"

    def _where(self, row: Row, names: Iterable[str]) -> str:
        return "WHERE " + " AND ".join(
            f"{bracketed(name)} {'IS' if row[name] is None else '='} {self._value(row[name])}"
            for name in names
            if name != self.version
        )

    def _definitions(self, names: Iterable[str]) -> str:
        definitions = []
        for at, name in enumerate(names):
            collation = self.facts.collations.get(name)
            collate = f" COLLATE {collation}" if collation else ""
            definitions.append(f"c{at} {variable_type(self.columns[name])}{collate} NULL")
        return ", ".join(definitions)

    def _values(self, row: Row) -> str:
        return f"VALUES ({', '.join(map(self._value, row.values()))})"

    def _staged_value(self, name: str, value: Any) -> str:
        # VALUES gives all rows one common type, which can have fewer decimals than the column.
        declared, mark = self.columns[name], self._value(value)
        is_decimal = declared.startswith(("decimal", "numeric"))
        return f"CAST({mark} AS {declared})" if is_decimal else mark

    def _value(self, value: Any) -> str:
        if value is None:  # The driver would ask the server for the parameter's type.
            return "NULL"
        self.parameters.append(value)
        return "?"


def _counting(writes: Iterable[str]) -> str:
    """Return a batch that selects a list of each write's row count, and the matched rows."""
    return _batch(
        "DECLARE @counts varchar(max) = '';",
        *(f"{write} SET @counts += CONCAT(@count, ' ');" for write in writes),
        outcome=f"@counts AS {OUTCOME}, @matched AS matched_rows",
    )


def _batch(*statements: str, outcome: str) -> str:
    start = "SET NOCOUNT ON; DECLARE @count int = 0, @matched int = 0;"
    return "\n".join((start, *statements, f"SET NOCOUNT OFF; SELECT {outcome};"))
