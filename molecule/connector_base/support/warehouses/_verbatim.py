"""Carry document values unconverted in Arrow strings, for a target that converts them itself.

A string stands for itself. Any other value is NUL, a letter for its type, and its JSON.

Invariant: `decode` returns the values that `encode` was given, except that base64 becomes bytes.
"""

import base64
from functools import lru_cache
from typing import Any, Final

from molecule.connector_base.support.warehouses.target import (
    HAS_DEFAULT,
    RESETTABLE,
    SQL_TYPE,
    VERBATIM,
    TypeTable,
)
from molecule.data.rows.arrow_arrays import Array, characters, joined, pa, pc, text
from molecule.data.rows.arrow_columns import ArrowColumn, array_of
from molecule.data.rows.columns import Column, Kind
from molecule.model.codec import payload
from molecule.model.types import field_types
from molecule.model.types.exact_number import FLOATS
from molecule.model.types.field_types import CALCULATED, Family

WIDEST_DECIMAL: Final = "numeric(65,30)"
"""The type for a plain `numeric` in a database that has none."""
_HOLDS_ZERO_DATES: Final = b"molecule.zero_dates"
_MARK: Final = "\0"
_PLAIN, _JSON, _JSON_NULL, _BYTES = "\0v", "\0j", "\0n", "\0b"
_CALCULATED: Final = "\0c"
_TYPES: Final = {
    _CALCULATED: CALCULATED,
    _PLAIN: "",
    _JSON: "jsonb",
    _JSON_NULL: "jsonb not null",
    _BYTES: "bytea",
    "\0J": "jsonb[]",
    "\0B": "bytea[]",
}
"""The types that change the meaning of a value, by their tag."""
_TAG_LENGTH: Final = len(_PLAIN)


def field(name: str, declared: str, types: TypeTable, *, is_integer: bool) -> Any:
    """Return the field for a column of an SQL type, which is empty if the values decide."""
    metadata = {VERBATIM: b"", HAS_DEFAULT: b"", RESETTABLE: b"", SQL_TYPE: declared.encode()}
    if types.has_zero_dates:
        metadata[_HOLDS_ZERO_DATES] = b""
    return pa.field(name, pa.int64() if is_integer else pa.string(), metadata=metadata)


def is_verbatim(column: Any) -> bool:
    """Return whether an Arrow field comes from `field`."""
    return VERBATIM in (column.metadata or {})


def value_type(column: Any, declared: str) -> Any:
    """Return the Arrow type by which `Conversions` apply to any field's values of a given type."""
    if not is_verbatim(column):
        return column.type
    stated = column.metadata[SQL_TYPE].decode()
    if stated == WIDEST_DECIMAL:
        return pa.decimal256(*field_types.parse(stated)[1:])
    family = field_types.parse(stated).family or field_types.parse(declared).family
    has_dates = family in (Family.DATE, Family.TIMESTAMP, Family.TIMESTAMP_WITH_ZONE)
    return (
        pa.timestamp("us")
        if has_dates and _HOLDS_ZERO_DATES not in column.metadata
        else column.type
    )


def without_booleans(column: Column) -> Column:
    """Return the values for an integer column, in which databases keep booleans as 1 and 0."""
    if column.kind is not Kind.ANY:
        return column
    return Column([int(value) if type(value) is bool else value for value in column.values])


def encode(column: Column, declared: str) -> tuple[Array, dict[int, str]]:
    """Work like `to_array`."""
    tags = {_tag(own or declared) for own in {*(column.mixed or [column.declared])}}
    is_uniform = tags in ({_PLAIN}, {_CALCULATED})
    if is_uniform and (array := _at_once(column, *tags)) is not None:
        return array, {}
    cells: list[bytes | None] = []
    reasons = {}
    for at, (value, own) in enumerate(zip(column.values, column.value_types(), strict=True)):
        try:
            cells.append(_cell(value, own or declared))
        except TypeError, ValueError:
            cells.append(None)
            reasons[at] = "the value is not valid Unicode, JSON or base64"
    return pa.array(cells, pa.string()), reasons


def _at_once(column: Column, tag: str) -> Array | None:
    if column.kind is Kind.TEXT and tag == _PLAIN:
        array = array_of(column)
        return None if array is None or b"\0" in characters(array) else array
    is_scalar = set(map(type, column.values)) <= {bool, int, *FLOATS, type(None)}
    if not is_scalar and (
        column.kind is not Kind.TEXT or any("," in one for one in column.values if one)
    ):
        return None
    try:
        cells = pc.split_pattern(pa.array([column.json[1:-1]], pa.string()), ",").flatten()
    except TypeError:  # An integer has more than 64 bits.
        return None
    tagged = pc.binary_join_element_wise(text(tag), cells, text(""))
    return pc.if_else(pc.equal(cells, text("null")), text(None), tagged)[: len(column.values)]


@lru_cache(maxsize=1_024)
def _tag(declared: str) -> str:
    if declared == CALCULATED:
        return _CALCULATED
    family = field_types.parse(declared.rstrip("[]")).family
    general = f"{family}[]" if declared.endswith("[]") else family
    return next((tag for tag, type_ in _TYPES.items() if type_ == general), _PLAIN)


def _cell(value: Any, declared: str) -> bytes | None:
    tag = _BYTES if type(value) is bytes else _tag(declared)
    if value is None:
        return f"{_JSON_NULL}null".encode() if declared in field_types.NOT_NULL else None
    if type(value) is str and tag == _PLAIN and not value.startswith(_MARK):
        return value.encode()
    if type(value) is str and tag == _BYTES:
        value = base64.b64decode(value, validate=True)
    return tag.encode() + payload.encode_value(value, in_order=True)


def decode(array: Array) -> Column:
    """Return the values of a verbatim field."""
    if pa.types.is_integer(array.type):
        bounds = Column(list(pc.min_max(array).as_py().values()))
        is_safe = bounds.kind is Kind.INTEGER
        return ArrowColumn(array, Kind.INTEGER) if is_safe else Column(array.to_pylist())
    if not pc.starts_with(array, _MARK).true_count:
        return ArrowColumn(array, Kind.TEXT)
    tags = pc.unique(pc.utf8_slice_codeunits(array.drop_null(), 0, _TAG_LENGTH)).to_pylist()
    if len(tags) == 1 and tags != [_JSON_NULL]:
        cells = pc.utf8_slice_codeunits(array, _TAG_LENGTH).fill_null(text("null"))
        return Column(payload.decode_value(b"[%b]" % joined(cells, ",")), None, _TYPES[tags[0]])
    values, types = array.to_pylist(), [""] * len(array)
    for at, cell in enumerate(values):
        if cell and cell.startswith(_MARK):
            types[at] = _TYPES[cell[:_TAG_LENGTH]]
            values[at] = payload.decode_value(cell[_TAG_LENGTH:].encode())
    return Column.of_typed(values, types)
