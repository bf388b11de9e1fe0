"""Read PostgreSQL's types from its catalog."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, NamedTuple

from molecule.connectors.sql.dialects.postgresql import money
from molecule.connectors.sql.dialects.postgresql.money import MoneyFormat
from molecule.connectors.sql.dialects.postgresql.number_parameters import Choices
from molecule.connectors.sql.dialects.postgresql.pipeline import Pipeline, Query, pipeline_of

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

NO_MODIFIER: Final = -1
_FIRST_USER_OID: Final = 16_384
_TIME_TYPES: Final = frozenset({"time", "timetz", "timestamp", "timestamptz"})
_WITHOUT_EMPTY_VALUE: Final = _TIME_TYPES | {
    "int2", "int4", "int8", "oid", "numeric", "float4", "float8", "money", "bool", "date",
    "interval", "uuid", "inet", "cidr", "macaddr", "macaddr8", "pg_lsn", "bit", "point", "line",
    "lseg", "box", "path", "polygon", "circle", "vector",
}  # fmt: skip
_TYPE: Final = """
    SELECT t.oid, typname AS name, format_type(t.oid, NULL) AS label, CAST(typtype AS text) AS kind,
        format('%I.%I', nspname, typname) AS cast_target, CAST(typdelim AS text) AS delimiter,
        typbasetype AS base, typtypmod AS base_modifier,
        CASE WHEN typinput = CAST('array_in' AS regproc) THEN typelem END AS element,
        attname AS field, atttypid AS field_type, atttypmod AS field_modifier,
        typtype IN ('c', 'e', 'm', 'r') AND NOT EXISTS (
            SELECT FROM pg_enum WHERE enumtypid = t.oid AND enumlabel = ''
        ) AS refuses_empty
    FROM pg_type t
    JOIN pg_namespace n ON n.oid = typnamespace
    LEFT JOIN pg_attribute ON attrelid = typrelid AND attnum > 0 AND NOT attisdropped
    WHERE {}
    ORDER BY attnum
"""
_ONE_TYPE: Final = _TYPE.format("t.oid = $1")
_COMMON_TYPES: Final = _TYPE.format("t.oid < 5000 AND typtype = 'b'")


class _CatalogRow(NamedTuple):
    oid: int
    name: str
    label: str
    kind: str
    cast_target: str
    delimiter: str
    base: int
    base_modifier: int
    element: int | None
    field: str | None
    field_type: int
    field_modifier: int
    refuses_empty: bool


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
    refuses_empty: bool = False
    """Whether this is a range, a composite type, or an enum without an empty label."""
    money_format: MoneyFormat | None = None

    @property
    def has_no_empty_value(self) -> bool:
        """Return whether an empty string is certainly no value of this type."""
        return self.refuses_empty or self.element is not None or self.name in _WITHOUT_EMPTY_VALUE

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
        self._built_in: dict[int, Sequence[_CatalogRow]] = {}
        self._names: dict[tuple[int, int], str] = {}
        self.choices = Choices()

    @contextmanager
    def loading_common_types(self, pipeline: Pipeline) -> Iterator[None]:
        """Read the common types once, together with the request that the block sends."""
        rows = [] if self._built_in else pipeline.defer(Query(_COMMON_TYPES)).rows
        yield
        self._built_in.update((row[0], [_CatalogRow(*row)]) for row in rows)

    async def names(
        self, connection: "AsyncConnection", types: Sequence[tuple[int, int]]
    ) -> list[str]:
        """Return each OID and modifier as a column declares it, such as `numeric(9,2)`."""
        pipeline = pipeline_of(connection)
        results = {
            one: pipeline.defer(Query("SELECT format_type($1, $2)", one))
            for one in set(types).difference(self._names)
        }
        await pipeline.flush()
        names = {one: str(result.rows[0][0]) for one, result in results.items()}
        self._names.update((one, name) for one, name in names.items() if one[0] < _FIRST_USER_OID)
        return [names.get(one) or self._names[one] for one in types]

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
            refuses_empty=row.refuses_empty,
        )
        if row.element is not None:
            element = await self.describe(connection, row.element, modifier)
            return replace(described, element=element)
        if row.cast_target == "pg_catalog.money":
            (samples,) = await pipeline_of(connection).read(Query(money.SAMPLES))
            return replace(described, money_format=money.format_of(*samples))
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

    async def _catalog_rows(self, connection: "AsyncConnection", oid: int) -> Sequence[_CatalogRow]:
        rows = self._built_in.get(oid)
        if rows is None:
            query = Query(_ONE_TYPE, (oid,), is_kept=True)
            rows = list(map(_CatalogRow._make, await pipeline_of(connection).read(query)))
            if oid < _FIRST_USER_OID:
                self._built_in[oid] = rows
        return rows
