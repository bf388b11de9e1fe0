"""Create and alter tables in PostgreSQL."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.connectors.sql.bulk.postgresql.loops import literal
from molecule.connectors.sql.dialects.base import statement_error
from molecule.connectors.sql.schema.column_types import Guess, exactly_declared
from molecule.connectors.sql.schema.table_editor import TableEditor
from molecule.connectors.sql.schema.widening import OwnType
from molecule.expression.expression import data_error

_NAME_BYTES_MAX: Final = 63
_USED_BY_VIEW: Final = "0A000"
"""For other statements, this state means an outdated plan, and is transient."""
_COMMENTS: Final = """
    SELECT attname, format_type(atttypid, atttypmod), description FROM pg_attribute
    JOIN pg_description ON objoid = attrelid AND objsubid = attnum
    WHERE attrelid = to_regclass($1) AND classoid = CAST('pg_class' AS regclass)
"""
_JSON_SCALAR: Final = (
    r"^\s*(true|false|null|-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]{1,2})?)\s*$"
)
_PARSE_STRINGS: Final = r"""
    DECLARE "its place" tid;
    BEGIN
        FOR "its place" IN SELECT ctid FROM {table} WHERE {column} #>> '{{}}' ~ '^\s*[[{{"]' LOOP
            BEGIN
                UPDATE {table} SET {column} = CAST({column} #>> '{{}}' AS jsonb)
                WHERE ctid = "its place";
            EXCEPTION WHEN data_exception THEN NULL;
            END;
        END LOOP;
    END
"""


class PostgresqlEditor(TableEditor):
    """The `TableEditor` for PostgreSQL."""

    is_case_sensitive = True

    async def own_types(self) -> dict[str, OwnType]:
        """Return the columns whose comment still describes their type."""
        rows: Any = await self.connection.exec_driver_sql(_COMMENTS, (self.target,))
        return {
            name: own
            for name, declared, comment in rows
            if (own := OwnType.parse(comment))
            and (actual := exactly_declared(declared))
            and actual.postgresql == own.spellings.postgresql
        }

    def definition(self, name: str, type_: OwnType, key: Sequence[str] = ()) -> str:  # noqa: ARG002
        """Return the SQL that defines a column. The server would truncate a long name."""
        if len(name.encode()) > _NAME_BYTES_MAX:
            raise data_error(
                f"{name}: a column name has at most {_NAME_BYTES_MAX} bytes in PostgreSQL; "
                "rename the field with `values` or a `map` step",
                field=name,
            )
        return f"{self.quoted(name)} {type_.spellings.postgresql}"

    async def create(self, types: Mapping[str, OwnType], key: Sequence[str]) -> None:
        """Create the table."""
        await super().create(types, key)
        for name, type_ in types.items():
            await self._comment(name, type_)

    async def add(self, name: str, type_: OwnType) -> None:
        """Add a column, which a transaction with an older snapshot may not see yet."""
        await self.connection.exec_driver_sql(
            f"ALTER TABLE {self.target} ADD COLUMN IF NOT EXISTS {self.definition(name, type_)}"
        )
        await self._comment(name, type_)

    async def widen(self, name: str, old: OwnType, new: OwnType) -> None:
        """Change a column's type. A string that holds JSON is parsed, as it is in a write."""
        from sqlalchemy import exc

        run, column = self.connection.exec_driver_sql, self.quoted(name)
        before, after = old.spellings.postgresql, new.spellings.postgresql
        value = f"CAST(CAST({column} AS text) AS {after})"
        if before.startswith("timestamp") and after == "text":
            value = f"to_jsonb({column}) #>> '{{}}'"  # ISO 8601
            await run("SET LOCAL TimeZone = 'UTC'")
        elif new.name is Guess.JSON and before != "text":
            value = f"to_jsonb({column})"
        parses = new.name is Guess.JSON and before == "text"
        if parses:
            is_scalar = f"{column} ~ {literal(_JSON_SCALAR)}"
            value = f"CASE WHEN {is_scalar} THEN {value} ELSE to_jsonb({column}) END"
        if before != after:
            try:
                await run(f"ALTER TABLE {self.target} ALTER {column} TYPE {after} USING {value}")
            except exc.DBAPIError as failure:
                if getattr(failure.orig, "sqlstate", None) == _USED_BY_VIEW:
                    raise statement_error(str(failure.orig)) from failure
                raise
        if parses:
            await run(f"DO {literal(_PARSE_STRINGS.format(table=self.target, column=column))}")
        await self._comment(name, new)

    async def _comment(self, name: str, type_: OwnType) -> None:
        await self.connection.exec_driver_sql(
            f"COMMENT ON COLUMN {self.target}.{self.quoted(name)} IS '{type_.comment}'"
        )
