"""Convert between a column's cells and the values of a sync, which are JSON without type tags."""

import base64
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from enum import Enum, auto
from typing import Any, Final

from molecule.component.sync.field_rules import FieldTraits
from molecule.connectors.sql.dialects.base import ColumnType, Dialect
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.mysql.values import is_printed_rounded
from molecule.connectors.sql.dialects.oracle.dialect import Oracle
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.dialects.sqlserver.dialect import SqlServer
from molecule.connectors.sql.dialects.value_conversion import excerpt
from molecule.expression.expression import data_error
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import (
    exact_fraction,
    exact_integer,
    shortest_single,
    unspelled,
)


class CellKind(Enum):
    """The group of types to which a column belongs."""

    TEXT = auto()
    PADDED_TEXT = auto()
    NUMBER = auto()
    WIDENED_FLOAT = auto()
    """A 32-bit float that is selected with 64 bits, because the server would print it rounded."""
    BOOLEAN = auto()
    TIME = auto()
    UUID = auto()
    BINARY = auto()
    JSON = auto()
    JSON_TEXT = auto()
    """JSON that the driver does not parse."""
    OTHER = auto()


TEXTS: Final = (CellKind.TEXT, CellKind.PADDED_TEXT)
_BY_TYPE_NAME: Final = {
    r"bool(ean)?\b|tinyint\(1\)": CellKind.BOOLEAN,
    r"(n?(var)?char(acter|2)?|(tiny|medium|long|n|ci)?text|n?clob)\b": CellKind.TEXT,
    r"((tiny|small|medium|big)?int(eger|\d)?|numeric|number|decimal)\b": CellKind.NUMBER,
    r"(float\d?|real|double)\b": CellKind.NUMBER,
    r"(date|(small)?datetime(2|offset)?|timestamp(tz)?)\b": CellKind.TIME,
    r"(uuid|uniqueidentifier)\b": CellKind.UUID,
    r"bytea\b": CellKind.BINARY,
    r"jsonb?\b": CellKind.JSON,
}
_DECIMAL: Final = re.compile(r"(numeric|number|decimal)\b")
_SIZE: Final = re.compile(r"(?:numeric|number|decimal) ?\([\d*]+(?:, ?(-?\d+))?\)")
_WITH_ZONE: Final[Mapping[type[Dialect], str]] = {
    Postgresql: "timestamptz",
    Mysql: "timestamp",
    SqlServer: "datetimeoffset",
}
_MODIFIER_OFFSET: Final = 4
_READ_AS_IS: Final = frozenset({str, int, bool, type(None)})
_ALWAYS_CONVERTED: Final = (CellKind.BOOLEAN, CellKind.JSON_TEXT, CellKind.PADDED_TEXT)


def kind_of(dialect: Dialect, declared: ColumnType) -> CellKind:
    """Classify a type that `Dialect.read_columns` has returned."""
    name = declared.name if isinstance(dialect, Postgresql) else declared.lower()
    if isinstance(declared, str) and dialect.is_binary_type(declared):
        return CellKind.BINARY
    if isinstance(dialect, SqlServer) and name.startswith("timestamp"):  # This is a rowversion.
        return CellKind.BINARY
    pads_char = isinstance(dialect, SqlServer | Oracle)
    if name == "bpchar" or (pads_char and name.startswith(("char", "nchar"))):
        return CellKind.PADDED_TEXT
    if isinstance(dialect, Mysql) and is_printed_rounded(name):
        return CellKind.WIDENED_FLOAT
    if isinstance(dialect, Sqlite) and "json" in name:
        return CellKind.JSON_TEXT
    kinds = (kind for pattern, kind in _BY_TYPE_NAME.items() if re.match(pattern, name))
    return next(kinds, CellKind.OTHER)


def traits_of(
    dialect: Dialect, kind: CellKind, declared: ColumnType, *, has_null: bool
) -> FieldTraits:
    """Describe a column to the rules of a sync."""
    if isinstance(dialect, Postgresql):
        name, scale = declared.name, None
        if name == "numeric" and declared.modifier >= _MODIFIER_OFFSET:
            # The low eleven bits hold the scale, with its sign.
            scale = (((declared.modifier - _MODIFIER_OFFSET) & 0x7FF) ^ 0x400) - 0x400
    else:
        name = declared.lower()
        size = None if isinstance(dialect, Sqlite) else _SIZE.match(name)
        scale = int(size[1] or 0) if size else None
    return FieldTraits(
        is_text=kind in TEXTS,
        has_two_blanks=kind in TEXTS and has_null,
        is_boolean=kind is CellKind.BOOLEAN,
        is_decimal=_DECIMAL.match(name) is not None,
        scale=scale,
        has_zone=name.startswith(_WITH_ZONE.get(type(dialect), ())),
    )


def to_values(
    dialect: Dialect, kind: CellKind, cells: Sequence[Any], *, keeps_zeros: bool = False
) -> Sequence[Any]:
    """Convert the cells that the driver has returned for one column.

    Without `keeps_zeros`, a decimal has one spelling, as a key needs.
    """
    if kind not in _ALWAYS_CONVERTED and _READ_AS_IS.issuperset(map(type, cells)):
        return cells
    values = [None if cell is None else _to_value(dialect, kind, cell) for cell in cells]
    return values if keeps_zeros else unspelled(values)


def _to_value(dialect: Dialect, kind: CellKind, cell: Any) -> Any:
    if isinstance(cell, Decimal) and cell.is_finite():
        # As strings, 1.50 and the other side's 1.5 would be different values.
        digits = format(cell, "f") if "E" in (short := str(cell)) else short
        return exact_fraction(digits) if "." in digits else exact_integer(digits)
    match kind:
        case CellKind.BOOLEAN if cell in (0, 1):
            return bool(cell)
        case CellKind.PADDED_TEXT:
            return cell.rstrip(" ")
        case CellKind.WIDENED_FLOAT:
            return shortest_single(cell)
        case CellKind.JSON_TEXT if isinstance(cell, str):
            with suppress(ValueError):  # SQLite accepts any string.
                return lossless_json.loads(cell)
    value = dialect.document_value(cell)
    return base64.b64encode(value).decode() if isinstance(value, bytes) else value


def are_cells(kind: CellKind, values: Sequence[Any]) -> bool:
    """Return True if `to_cell` is certain to leave all these values as they are."""
    if kind in (CellKind.NUMBER, CellKind.TIME):
        return "" not in values and bool not in set(map(type, values))
    return kind in TEXTS


def to_cell(name: str, kind: CellKind, value: Any) -> Any:
    """Return a value in the form that a `TableWriter` converts. Raises a data error."""
    if value is None or kind in TEXTS:
        return value
    match kind:
        case CellKind.NUMBER if type(value) is bool:
            return int(value)
        case CellKind.JSON | CellKind.JSON_TEXT:
            return lossless_json.dumps_outgoing(value).decode()
        case CellKind.BINARY if isinstance(value, str):
            try:
                return base64.b64decode(value, validate=True)
            except ValueError:
                problem = f"{excerpt(value)!r} is not base64, which a binary column needs"
                raise data_error(f"{name}: {problem}; use $base64encode", field=name) from None
    # Many applications show a missing number or date as an empty string.
    return None if value == "" and kind is not CellKind.OTHER else value
