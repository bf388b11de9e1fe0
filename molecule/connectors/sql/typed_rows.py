"""Read a short result together with the declared types of its columns."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from molecule.connectors.sql.dialects.base import Dialect
from molecule.connectors.sql.dialects.first_rows import FirstRows, Result
from molecule.connectors.sql.rows import read_rows
from molecule.data.rows import json_nulls
from molecule.model.types.field_types import NO_TYPES, FieldTypes, shared_fields

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


class TypedRows(list[dict[str, Any]]):
    """Rows as document values."""

    names: Sequence[str] = ()
    types: FieldTypes = NO_TYPES
    fetched: Sequence[Any] = ()
    """The driver's rows, which tell JSON's `null` from SQL's NULL."""

    def row_types(self) -> list[FieldTypes]:
        """Return the field types of each row."""
        if {"json", "jsonb"}.isdisjoint(self.types.values()):
            return [self.types] * len(self)
        cells = (dict(zip(self.names, row, strict=True)).items() for row in self.fetched)
        return [json_nulls.row_types(each, self.types) for each in cells]

    def shared_types(self) -> FieldTypes:
        """Return the field types that hold for all rows."""
        return shared_fields(self.row_types(), self) or self.types


async def read_typed_rows(
    connection: "AsyncConnection", result: Result, dialect: Dialect, *, rows_max: int
) -> TypedRows | None:
    """Return the result's rows, or None if there are more than `rows_max`."""
    if not result.returns_rows:
        return TypedRows()
    first = result if isinstance(result, FirstRows) else FirstRows.of(result, rows_max + 1)
    fetched = first.rows
    values = await read_rows(first, dialect, rows_max=rows_max)
    if values is None:
        return None
    rows = TypedRows(values)
    rows.names, rows.fetched = list(map(str, first.names)), fetched
    rows.types = await _declared_types(connection, first, rows.names, fetched)
    return rows


async def described_row(
    connection: "AsyncConnection", result: FirstRows, dialect: Dialect, names: Sequence[str]
) -> tuple[dict[str, Any], FieldTypes]:
    """Return the only row of a result with these field names, and its types."""
    (row,) = result.rows
    return typed_row(dialect, names, row, await _declared_types(connection, result, names, [row]))


def typed_row(
    dialect: Dialect, names: Sequence[str], row: Sequence[Any], types: FieldTypes
) -> tuple[dict[str, Any], FieldTypes]:
    """Return a driver's row as a document value, and its types, given those of the columns."""
    value = dict(zip(names, map(dialect.document_value, row), strict=True))
    if None in value.values():
        types = json_nulls.row_types(zip(names, row, strict=True), types)
    return value, types


async def _declared_types(
    connection: "AsyncConnection", result: FirstRows, names: Sequence[str], fetched: Sequence[Any]
) -> FieldTypes:
    if result.description is None:
        return NO_TYPES
    by_name = dict(zip(names, await result.description.types(connection, fetched), strict=True))
    return {name: declared for name, declared in by_name.items() if declared}
