"""Keep JSON's `null` in a JSON column apart from SQL's NULL, although a document has one null.

A reader gets `JSON_NULL` from `load_cell`, and turns it into None with a type from `not_null`.

Invariant: `JSON_NULL` never reaches a document.
"""

from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from typing import Any, Final

from molecule.data.rows.columns import Column
from molecule.model.codec import lossless_json
from molecule.model.types.field_types import NOT_NULL, FieldTypes, not_null


class _Null(Enum):
    JSON = None


JSON_NULL: Final = _Null.JSON
"""It is serialized as `null`."""


def load_cell(text: bytes | str) -> Any:
    """Parse the content of a JSON column."""
    value = lossless_json.loads(text)
    return JSON_NULL if value is None else value


def converted(cell: Any, convert: Callable[[Any], Any]) -> Any:
    """Convert a cell unless it is `JSON_NULL`."""
    return cell if cell is JSON_NULL else convert(cell)


def column_of(cells: Sequence[Any], declared: str, values: list[Any] | None = None) -> Column:
    """Return a typed column. `values` are the cells as document values, if those differ."""
    if values is None:
        values = [None if cell is JSON_NULL else cell for cell in cells]
    if _Null not in set(map(type, cells)):
        return Column(values, declared=declared)
    marked = not_null(declared)
    return Column.of_typed(values, [marked if cell is JSON_NULL else declared for cell in cells])


def row_types(cells: Iterable[tuple[str, Any]], types: FieldTypes) -> FieldTypes:
    """Return the types of one row, given its cells by name. Most rows get `types` itself."""
    marked = {name: not_null(types.get(name, "")) for name, cell in cells if cell is JSON_NULL}
    return {**types, **marked} if marked else types


def may_be_in(column: Column) -> bool:
    """Return whether any null of a column may be JSON's."""
    return not NOT_NULL.isdisjoint(column.mixed or (column.declared,))


def cells_of(column: Column) -> list[Any]:
    """Reverse `column_of`."""
    if not may_be_in(column):
        return column.values
    pairs = zip(column.values, column.value_types(), strict=True)
    return [JSON_NULL if value is None and own in NOT_NULL else value for value, own in pairs]
