"""Read PostgreSQL's types from its catalog."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

NO_MODIFIER: Final = -1
_FIRST_USER_OID: Final = 16_384
_TIME_TYPES: Final = frozenset({"time", "timetz", "timestamp", "timestamptz"})
_TYPE: Final = """
    SELECT typname AS name, format_type(t.oid, NULL) AS label, CAST(typtype AS text) AS kind,
        format('%I.%I', nspname, typname) AS cast_target, CAST(typdelim AS text) AS delimiter,
        typbasetype AS base, typtypmod AS base_modifier,
        CASE WHEN typinput = CAST('array_in' AS regproc) THEN typelem END AS element,
        attname AS field, atttypid AS field_type, atttypmod AS field_modifier
    FROM pg_type t
    JOIN pg_namespace n ON n.oid = typnamespace
    LEFT JOIN pg_attribute ON attrelid = typrelid AND attnum > 0 AND NOT attisdropped
    WHERE t.oid = :oid
    ORDER BY attnum
"""


@dataclass(frozen=True, slots=True)
class PostgresqlType:
    """The type of a column or parameter. A domain is described by its base type."""

    name: str
    """The catalog's name, such as `int4`."""
    label: str
    """The name for messages, such as `integer`."""
    cast_target: str
    """The type to cast strings to.

    It has no length or scale, because an explicit cast to `varchar(3)` truncates silently. The
    assignment to the column checks the length instead.
    """
    delimiter: str = ","
    """The character that separates values of this type in an array."""
    element: "PostgresqlType | None" = None
    fields: "tuple[tuple[str, PostgresqlType], ...]" = ()
    """The fields of a composite type, in order."""
    is_multirange: bool = False
    modifier: int = NO_MODIFIER
    """The length, scale or precision, as the catalog encodes it."""

    @property
    def is_json(self) -> bool:
        """Return whether this is `json` or `jsonb`."""
        return self.name in ("json", "jsonb")

    @property
    def has_fields(self) -> bool:
        """Return whether this is a composite type or an array of one, whose fields can change."""
        return bool(self.fields) or (self.element is not None and self.element.has_fields)

    def cast(self, placeholder: str) -> str:
        """Return the SQL, for `sqlalchemy.text`, that converts a string parameter to this type."""
        target = self.cast_target.replace(":", r"\:")
        return f"CAST(CAST(:{placeholder} AS text) AS {target})"


TEXT: Final = PostgresqlType("text", "text", "pg_catalog.text")


class TypeCatalog:
    """Looks up types. Only built-in types are cached, because users can alter their own."""

    def __init__(self) -> None:
        self._built_in: dict[int, Sequence[Any]] = {}
        self._names: dict[tuple[int, int], str] = {}

    async def name(self, connection: "AsyncConnection", oid: int, modifier: int) -> str:
        """Return a type as a column declares it, such as `numeric(9,2)`."""
        name = self._names.get((oid, modifier))
        if name is None:
            result = await connection.exec_driver_sql("SELECT format_type($1, $2)", (oid, modifier))
            name = str(result.scalar())
            if oid < _FIRST_USER_OID:
                self._names[oid, modifier] = name
        return name

    async def describe(
        self, connection: "AsyncConnection", oid: int, modifier: int = NO_MODIFIER
    ) -> PostgresqlType:
        """Return the type with this OID and type modifier, which encodes a length or scale."""
        rows = await self._catalog_rows(connection, oid)
        row = rows[0]
        if row.kind == "d":
            return await self.describe(connection, row.base, row.base_modifier)
        described = PostgresqlType(
            row.name,
            row.label,
            row.cast_target,
            row.delimiter,
            is_multirange=row.kind == "m",
            modifier=modifier,
        )
        if row.element is not None:
            element = await self.describe(connection, row.element, modifier)
            return replace(described, element=element)
        if row.kind == "c":
            fields = [
                (each.field, await self.describe(connection, each.field_type, each.field_modifier))
                for each in rows
                if each.field is not None
            ]
            return replace(described, fields=tuple(fields))
        if modifier != NO_MODIFIER and row.name in _TIME_TYPES:
            # A `match` value must be as precise as the stored one, or it would never find its row.
            return replace(described, cast_target=f"{row.cast_target}({modifier})")
        return described

    async def _catalog_rows(self, connection: "AsyncConnection", oid: int) -> Sequence[Any]:
        from sqlalchemy import text

        rows = self._built_in.get(oid)
        if rows is None:
            rows = (await connection.execute(text(_TYPE), {"oid": oid})).all()
            if oid < _FIRST_USER_OID:
                self._built_in[oid] = rows
        return rows
