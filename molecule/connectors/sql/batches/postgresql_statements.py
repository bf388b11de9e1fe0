"""Build the PostgreSQL statements that insert, upsert or delete many rows.

Each column is sent as one parameter, and each value is cast as if it had been sent alone. Unlike
`COPY`, this needs no staging table, and works on views and under row-level security. The sent
columns are named by position, so their names cannot collide with any other.
"""

# ruff: noqa: S608  # The statements contain only quoted names.

from collections.abc import Collection, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

from molecule.connectors.sql.batches import postgresql_loops
from molecule.connectors.sql.batches.postgresql_encoding import string_array
from molecule.connectors.sql.batches.postgresql_loops import ROW
from molecule.connectors.sql.batches.table_rows import TableRows
from molecule.connectors.sql.dialects.postgresql.catalog_types import PostgresqlType
from molecule.connectors.sql.dialects.postgresql.parameters import quoted_name
from molecule.model.encoding.columns import Column, Kind

INSERT_ONE: Final = "INSERT INTO {table} ({columns}) VALUES ({given});"
UPDATE_ONE: Final = 'UPDATE {table} AS "the kept" SET {changes} WHERE {same};'
DELETE_ONE: Final = 'DELETE FROM {table} AS "the kept" WHERE {same};'
INSERT: Final = """
    INSERT INTO {table} ({columns}) SELECT {given}
    FROM (SELECT {casts} FROM ({sent}) AS "as sent") AS "the given"
"""
DELETE: Final = """
    DELETE FROM {table} AS "the kept"
    USING (SELECT {casts} FROM ({sent}) AS "as sent") AS "the given" WHERE {same}
"""
MERGE: Final = """
    MERGE INTO {table} AS "the kept"
    USING (SELECT {casts} FROM ({sent}) AS "as sent") AS "the given" ON {same}
    WHEN MATCHED THEN UPDATE SET {changes}
    WHEN NOT MATCHED THEN INSERT ({columns}) VALUES ({given})
"""
# Sets of rows are JSON objects, because `NOT IN` takes quadratic time if the planner expects many.
UPDATE_OR_INSERT: Final = """
    WITH "the given" AS MATERIALIZED (
        SELECT {casts}, row_number() OVER () AS "its place" FROM ({sent}) AS "as sent"
    ), "the replaced" AS MATERIALIZED (
        SELECT "its place" FROM (
            SELECT "its place", lead(1) OVER (PARTITION BY {match} ORDER BY "its place") AS "a twin"
            FROM "the given"
        ) AS "the ranked" WHERE "a twin" IS NOT NULL
    ), "the changed" AS (
        UPDATE {table} AS "the kept" SET {changes} FROM "the given"
        WHERE {same} AND (
            (SELECT jsonb_object_agg("its place", true) FROM "the replaced") ? "its place"::text
        ) IS NOT TRUE
        RETURNING "its place"
    )
    INSERT INTO {table} ({columns})
    SELECT {given} FROM "the given" WHERE ((
        SELECT jsonb_object_agg("its place", true)
        FROM (TABLE "the changed" UNION ALL TABLE "the replaced") AS "the done"
    ) ? "its place"::text) IS NOT TRUE
"""


class Statements:
    """The statements for converted rows. Building them takes time in proportion to the rows."""

    def __init__(
        self,
        table: str,
        types: Mapping[str, PostgresqlType],
        rows: TableRows,
        match: Sequence[str] = (),
    ) -> None:
        self._table, self._rows, self._match = quoted_name(table), rows, match
        self._aliases = {name: f"c{number}" for number, name in enumerate(rows.columns)}
        self._sent = {self._aliases[name]: column for name, column in rows.columns.items()}
        self._flags = {name: f"has_{self._aliases[name]}" for name in rows.present if match}
        for name, flag in self._flags.items():
            self._sent[flag] = Column(list(map(int, rows.present[name])), Kind.INTEGER)
        self.casts = {
            name: f"CAST({ROW}.{alias} AS {types[name].cast_target})"
            for name, alias in self._aliases.items()
        }

    def for_all(self, template: str) -> tuple[str, list[Any]]:
        """Return one statement for all rows, which inserts null for an omitted column."""
        sent, parameters = self.query()
        casts = [f"{self.casts[name]} {alias}" for name, alias in self._aliases.items()]
        given = {name: f'"the given".{alias}' for name, alias in self._aliases.items()}
        sql = template.format(
            sent=sent,
            casts=", ".join([*casts, *self._flags.values()]),
            match=", ".join(self._aliases[name] for name in self._match),
            **self.clauses(given, '"the given"'),
        )
        return sql, parameters

    def write_loop(self, uniform: Sequence[str]) -> tuple[str, list[Any], str]:
        """Return a loop that writes each row, without the columns of `uniform` that it omits."""
        numbers: dict[tuple[bool, ...], int] = {}
        shapes = [numbers.setdefault(one, len(numbers)) for one in self._rows.shapes(uniform)]
        bodies = [
            self._write_one([name for name, has in zip(uniform, shape, strict=True) if not has])
            for shape in numbers
        ]
        body = postgresql_loops.branch(f"CAST({ROW}.shape AS integer)", bodies)
        return *self.query(shape=Column(shapes, Kind.INTEGER)), body

    def delete_loop(self) -> tuple[str, list[Any], str]:
        """Return a loop that deletes the rows of each key."""
        return *self.query(), DELETE_ONE.format(**self.clauses(self.casts, ROW))

    def indexes_where(self, condition: str) -> tuple[str, list[Any]]:
        """Return a query for the index of each row that satisfies a condition on its columns."""
        sent, parameters = self.query()
        casts = ", ".join(f"{cast} {_quoted(name)}" for name, cast in self.casts.items())
        rows = f'SELECT {casts}, row_number() OVER () - 1 "molecule row" FROM ({sent}) AS {ROW}'
        sql = f'SELECT "molecule row" FROM ({rows}) AS "the given" WHERE {condition} ORDER BY 1'
        return sql, parameters

    def query(self, **further: Column) -> tuple[str, list[Any]]:
        """Return the query for the rows as strings, and its parameters."""
        arrays = {alias: string_array(column) for alias, column in (self._sent | further).items()}
        selected = (
            f"unnest({array.format(f'${number}')}) {alias}"
            for number, (alias, (array, _)) in enumerate(arrays.items(), 1)
        )
        return f"SELECT {', '.join(selected)}", [parameter for _, parameter in arrays.values()]

    def _write_one(self, omitted: Collection[str]) -> str:
        sql = f"{UPDATE_ONE} IF NOT FOUND THEN {INSERT_ONE} END IF;" if self._match else INSERT_ONE
        given = {name: cast for name, cast in self.casts.items() if name not in omitted}
        return sql.format(**self.clauses(given, ROW))

    def clauses(self, given: Mapping[str, str], source: str) -> dict[str, str]:
        """Return the parts of a template, given the SQL for the value of each column."""

        def change(name: str) -> str:
            if name not in self._flags:
                return f"{_quoted(name)} = {given[name]}"
            return (
                f"{_quoted(name)} = CASE WHEN {source}.{self._flags[name]} = '1' "
                f'THEN {given[name]} ELSE "the kept".{_quoted(name)} END'
            )

        rest = [name for name in given if name not in self._match] or given
        return {
            "table": self._table,
            "columns": ", ".join(map(_quoted, given)),
            "given": ", ".join(given.values()),
            "changes": ", ".join(map(change, rest)),
            "same": " AND ".join(f'"the kept".{_quoted(at)} = {given[at]}' for at in self._match),
        }


@lru_cache(maxsize=256)
def for_one(
    template: str, table: str, types: tuple[tuple[str, str], ...], match: tuple[str, ...]
) -> str:
    """Return a statement for one row, with a string parameter for each column and its type."""
    given = {
        name: f"CAST(CAST(${number} AS text) AS {type_})"
        for number, (name, type_) in enumerate(types, 1)
    }
    return template.format(**Statements(table, {}, TableRows(0, {}), match).clauses(given, ROW))


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
