"""Build the PostgreSQL statements that insert, upsert or delete many rows.

Each column is sent as one parameter, and each value is cast as if it had been sent alone. Unlike
`COPY`, this needs no staging table, and works on views and under row-level security. The sent
columns are named by position, so their names cannot collide with any other.
"""

# ruff: noqa: S608  # The statements contain only quoted names.

from collections.abc import Collection, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

from molecule.connectors.sql.bulk import versions
from molecule.connectors.sql.bulk.postgresql import loops as postgresql_loops
from molecule.connectors.sql.bulk.postgresql.encoding import string_array
from molecule.connectors.sql.bulk.postgresql.loops import COUNT, ROW
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.dialects.interception import Interception
from molecule.connectors.sql.dialects.postgresql.catalog_types import PostgresqlType
from molecule.connectors.sql.dialects.postgresql.parameters import quoted_name
from molecule.data.rows.columns import Column, Kind

INSERT_ONE: Final = "INSERT INTO {table} ({columns}){overriding} VALUES ({given});"
INSERT_RETURNING: Final = INSERT_ONE.removesuffix(";") + " RETURNING {returned}"
UPDATE_ONE: Final = 'UPDATE {table} AS "the kept" SET {changes} WHERE {same}{not_newer};'
DELETE_ONE: Final = 'DELETE FROM {table} AS "the kept" WHERE {same}{not_newer};'
INSERT_NEW: Final = """
    INSERT INTO {table} ({columns}){overriding} SELECT {given}
    WHERE NOT EXISTS (SELECT FROM {table} AS "the kept" WHERE {same});
"""
COMPARE_ONE: Final = 'SELECT bool_and({unchanged}) FROM {table} AS "the kept" WHERE {same}'
_UPSERT_ONE: Final = f"{UPDATE_ONE} IF NOT FOUND THEN {INSERT_ONE} END IF;"
_UPSERT_UNLESS_NEWER: Final = f"{UPDATE_ONE} IF NOT FOUND THEN {INSERT_NEW} END IF;"
_UPSERT_UNLESS_STORED: Final = f"""
    {UPDATE_ONE}
    IF NOT FOUND THEN
        "is unchanged" := ({COMPARE_ONE});
        IF "is unchanged" IS NULL THEN {INSERT_ONE} ELSE PERFORM WHERE "is unchanged"; END IF;
    END IF;
"""
_EQUAL: Final = (
    "({0}::text IS NOT DISTINCT FROM ({1})::text OR to_jsonb({0}) = to_jsonb({1})) IS TRUE"
)
"""Some types have no equality. Strings ignore padding, and JSON ignores the scale of a number."""
_NOT_INTERCEPTED: Final = Interception()
INSERT: Final = """
    INSERT INTO {table} ({columns}){overriding} SELECT {given}
    FROM (SELECT {casts} FROM ({sent}) AS "as sent") AS "the given"
"""
DELETE: Final = """
    DELETE FROM {table} AS "the kept"
    USING (SELECT {casts} FROM ({sent}) AS "as sent") AS "the given" WHERE {same}{not_newer}
"""
DELETE_AND_LIST: Final = """
    WITH "the done" AS (
        DELETE FROM {table} AS "the kept" USING (
            SELECT {casts}, row_number() OVER () - 1 "its index" FROM ({sent}) AS "as sent"
        ) AS "the given" WHERE {same}{not_newer} RETURNING "the given"."its index"
    )
    SELECT json_agg(DISTINCT "its index") FROM "the done"
"""
MERGE: Final = """
    MERGE INTO {table} AS "the kept"
    USING (SELECT {casts} FROM ({sent}) AS "as sent") AS "the given" ON {same}
    WHEN MATCHED{not_newer} THEN UPDATE SET {changes}
    WHEN NOT MATCHED THEN INSERT ({columns}){overriding} VALUES ({given})
"""
# Sets of rows are JSON objects, because `NOT IN` takes quadratic time if the planner expects many.
UPDATE_OR_INSERT: Final = """
    WITH "the given" AS MATERIALIZED (
        SELECT {casts}, row_number() OVER () AS "its place" FROM ({sent}) AS "as sent"
    ), "the replaced" AS MATERIALIZED (
        SELECT "its place" FROM (
            SELECT "its place",
                lead(1) OVER (PARTITION BY {match} ORDER BY {by_version}"its place") AS "a twin"
            FROM "the given"
        ) AS "the ranked" WHERE "a twin" IS NOT NULL
    ), "the changed" AS (
        UPDATE {table} AS "the kept" SET {changes} FROM "the given"
        WHERE {same}{not_newer} AND (
            (SELECT jsonb_object_agg("its place", true) FROM "the replaced") ? "its place"::text
        ) IS NOT TRUE
        RETURNING "its place"
    ), "the done" AS MATERIALIZED (
        TABLE "the changed" UNION TABLE "the replaced"
    ), "the skipped" AS MATERIALIZED (
        SELECT "the given"."its place", bool_and({unchanged}) AS "is unchanged"
        FROM "the given" JOIN {table} AS "the kept" ON {same}
        WHERE {may_skip}
        AND (SELECT count(*) FROM "the done") < (SELECT count(*) FROM "the given") AND (
            (SELECT jsonb_object_agg("its place", true) FROM "the done") ? "its place"::text
        ) IS NOT TRUE GROUP BY 1
    ), "the added" AS (
        INSERT INTO {table} ({columns}){overriding}
        SELECT {given} FROM "the given" WHERE ((
            SELECT jsonb_object_agg("its place", true)
            FROM (TABLE "the done" UNION ALL SELECT "its place" FROM "the skipped") AS "the old"
        ) ? "its place"::text) IS NOT TRUE
        RETURNING 1
    )
    SELECT (SELECT count(*) FROM "the done") + (SELECT count(*) FROM "the added")
        + (SELECT count(*) FROM "the skipped" WHERE "is unchanged")
"""


class VersionColumn(NamedTuple):
    """The column of the source's version, as in `TableWriter.version`."""

    name: str
    is_text: bool


class Statements:
    """The statements for converted rows. Building them takes time in proportion to the rows."""

    def __init__(
        self,
        table: str,
        types: Mapping[str, PostgresqlType],
        rows: TableRows,
        match: Sequence[str] = (),
        interception: Interception = _NOT_INTERCEPTED,
        *,
        version: VersionColumn | None = None,
    ) -> None:
        self._interception, self._version = interception, version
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
        by_version = ""
        if version := self._version:
            rank = versions.postgresql_rank(self._aliases[version.name], is_text=version.is_text)
            by_version = f"{rank}, "
        sql = template.format(
            sent=sent,
            may_skip=self._interception.may_skip_updates or bool(version),
            by_version=by_version,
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
        return *self.query(shape=Column(shapes, Kind.INTEGER)), body + COUNT

    def delete_loop(self) -> tuple[str, list[Any], str]:
        """Return a loop that deletes the rows of each key."""
        return *self.query(), DELETE_ONE.format(**self.clauses(self.casts, ROW)) + COUNT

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
        upsert = _UPSERT_UNLESS_STORED if self._interception.may_skip_updates else _UPSERT_ONE
        sql = _UPSERT_UNLESS_NEWER if self._version else upsert if self._match else INSERT_ONE
        given = {name: cast for name, cast in self.casts.items() if name not in omitted}
        return sql.format(**self.clauses(given, ROW))

    def clauses(self, given: Mapping[str, str], source: str) -> dict[str, str]:
        """Return the parts of a template, given the SQL for the value of each column."""

        def new_value(name: str) -> str:
            if name not in self._flags:
                return given[name]
            return (
                f"CASE WHEN {source}.{self._flags[name]} = '1' "
                f'THEN {given[name]} ELSE "the kept".{_quoted(name)} END'
            )

        rest = [name for name in given if name not in self._match] or given
        can_compare = self._interception.may_skip_updates and self._interception.is_readable
        stored = '"the kept".{}' if can_compare else "NULL::text"
        unchanged = (_EQUAL.format(stored.format(_quoted(name)), new_value(name)) for name in rest)
        not_newer = ""
        if version := self._version:
            kept, new = (
                versions.postgresql_rank(one, is_text=version.is_text)
                for one in (f'"the kept".{_quoted(version.name)}', given[version.name])
            )
            not_newer = f" AND ({kept} > {new}) IS NOT TRUE"
        return {
            "not_newer": not_newer,
            "table": self._table,
            "columns": ", ".join(map(_quoted, given)),
            "overriding": " OVERRIDING SYSTEM VALUE" * self._interception.overrides_identity,
            "given": ", ".join(given.values()),
            "changes": ", ".join(f"{_quoted(name)} = {new_value(name)}" for name in rest),
            "unchanged": " AND ".join(unchanged),
            "same": " AND ".join(f'"the kept".{_quoted(at)} = {given[at]}' for at in self._match),
        }


@lru_cache(maxsize=4_096)
def for_one(
    template: str,
    table: str,
    types: tuple[tuple[str, str], ...],
    match: tuple[str, ...],
    interception: Interception,
    *,
    version: VersionColumn | None = None,
    **parts: str,
) -> str:
    """Return a statement for one row, with a string parameter for each column and its type."""
    given = {
        name: f"CAST(CAST(${number} AS text) AS {type_})"
        for number, (name, type_) in enumerate(types, 1)
    }
    empty = Statements(table, {}, TableRows(0, {}), match, interception, version=version)
    return template.format(
        **empty.clauses(given, ROW), match=", ".join(map(_quoted, match)), **parts
    )


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
