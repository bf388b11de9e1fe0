"""Convert the cells of a DuckDB result to document values.

Invariant: no digit is lost. Values that a document cannot represent are rejected.
"""

import base64
import datetime as dt
import math
from collections.abc import Callable, Iterable
from decimal import Decimal
from typing import Any, Final

from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import exact_integer, shortest_single

_LOSSLESS_TYPES: Final = frozenset(
    {
        "boolean", "tinyint", "smallint", "integer", "bigint", "hugeint", "bignum",
        "utinyint", "usmallint", "uinteger", "ubigint", "uhugeint", "float", "double", "decimal",
        "varchar", "enum", "uuid", "bit", "blob", "null", "date", "time", "time with time zone",
        "timestamp", "timestamp_s", "timestamp_ms", "timestamp with time zone",
    }
)  # fmt: skip
"""Types that convert losslessly. Intervals would lose their months, and nanosecond timestamps their
last digits.
"""

CellReader = Callable[[Any], Any]


class UnsupportedValue(ValueError):
    """A cell or column type cannot be represented in a document."""


def cell_readers(columns: Iterable[tuple[str, Any]], *, stored: bool = False) -> list[CellReader]:
    """Return a cell converter for each `(column name, DuckDB type)` pair.

    A `stored` NaN or infinity is data, and becomes a string. A computed one is an error.
    """
    return [_or_null(_reader(name, kind, stored=stored)) for name, kind in columns]


def _or_null(read: CellReader) -> CellReader:
    return lambda cell: None if cell is None else read(cell)


def _reader(name: str, kind: Any, *, stored: bool) -> CellReader:
    if kind.id == "float":
        return lambda cell: (
            shortest_single(cell)
            if math.isfinite(cell)
            else _to_document_value(name, Decimal(cell) if stored else cell)
        )
    if stored and kind.id == "double":
        return lambda cell: _to_document_value(name, cell if math.isfinite(cell) else Decimal(cell))
    if str(kind) == "JSON":
        return lambda cell: _to_document_value(name, lossless_json.loads(cell))
    if kind.id in _LOSSLESS_TYPES:
        return lambda cell: _to_document_value(name, cell)
    if kind.id in {"list", "array"}:
        (item,) = cell_readers([(name, kind.children[0][1])], stored=stored)
        return lambda cell: [item(each) for each in cell]
    if kind.id == "struct":
        parts = dict(
            zip(
                (part for part, _ in kind.children),
                cell_readers(kind.children, stored=stored),
                strict=True,
            )
        )
        return lambda cell: {part: read(cell[part]) for part, read in parts.items()}
    if kind.id == "map" and str(kind.children[0][1]) == "VARCHAR":
        _, item = cell_readers(kind.children, stored=stored)
        return lambda cell: {key: item(each) for key, each in cell.items()}
    raise UnsupportedValue(
        f"column {name} has type {kind}, which a document cannot represent; cast it to VARCHAR"
    )


def _to_document_value(name: str, cell: Any) -> Any:
    match cell:
        case None | bool() | str():
            return cell
        case int():
            return exact_integer(cell)
        case float() if math.isfinite(cell):
            return cell
        case float():
            raise UnsupportedValue(
                f"column {name} contains {cell}, which a document cannot represent"
            )
        case Decimal():
            return format(cell, "f")
        case bytes():
            return base64.b64encode(cell).decode()
        case dt.date() | dt.time():
            return cell.isoformat()
        case dict():
            return {key: _to_document_value(name, each) for key, each in cell.items()}
        case list():
            return [_to_document_value(name, each) for each in cell]
        case _:
            return str(cell)
