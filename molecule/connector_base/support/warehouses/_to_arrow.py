"""Convert a column of document values to an Arrow array.

Invariant: a whole column is converted at once only if `_cells` would give the same values.
"""

from typing import Any, Final

from molecule.connector_base.support.warehouses import _cells, _verbatim
from molecule.connector_base.support.warehouses._column_types import UNIT_DIGITS, sql_type
from molecule.connector_base.support.warehouses.target import TypeTable
from molecule.data.rows import json_nulls
from molecule.data.rows.arrow_arrays import Array, characters, pa, pc
from molecule.data.rows.arrow_columns import array_of
from molecule.data.rows.columns import Column, Kind
from molecule.model.types import field_types
from molecule.model.types.field_types import Family

_DAY_S: Final = 86_400
_DAYS: Final = range(-719_162, 2_932_897)
"""The years 1 to 9999, in days since 1970."""
_DECIMAL_DIGITS: Final = 38
_UNBOUNDED: Final = field_types.FieldType(Family.DECIMAL)
_UNBOUNDED_FIX: Final = (
    "; to keep any number, set `unbounded_decimals: text` and reload or recreate the table"
)
_ZONE_FIX: Final = (
    "; name a zone in which this time exists, as in `time_zone: UTC` or `time_zone: Europe/Berlin`"
)
_CLASSES: Final = {pa.bool_(): bool, pa.float64(): float, pa.int64(): int}


def to_array(
    column: Column, field: Any, declared: str, types: TypeTable
) -> tuple[Array, dict[int, str]]:
    """Return the values for `field`, with a null and a reason for each that it cannot hold.

    `declared` is the type of the values that have none of their own.
    """
    if _verbatim.is_verbatim(field):
        if pa.types.is_string(field.type):
            return _verbatim.encode(column, declared)
        column = _verbatim.without_booleans(column)
    try:
        array = _at_once(column, field, column.declared or declared, types)
    except pa.ArrowException, OverflowError:
        array = None
    if array is not None and (field.nullable or not array.null_count):
        return array, {}
    value_types = column.value_types()
    converters = {one: _cells.converter(field, one or declared, types) for one in set(value_types)}
    cells, reasons = [], {}
    name = field.type if pa.types.is_nested(field.type) else sql_type(field) or field.type
    for index, (value, own) in enumerate(zip(column.values, value_types, strict=True)):
        try:
            cells.append(converters[own](value))
        except _cells.Unfit as unfit:
            cells.append(None)
            reasons[index] = f"the value {unfit}, and the column's type is {name}"
            if str(unfit) == _cells.NO_ZONE:
                reasons[index] += _ZONE_FIX
            elif (
                pa.types.is_decimal(field.type) and field_types.parse(own or declared) == _UNBOUNDED
            ):
                reasons[index] += _UNBOUNDED_FIX
    return pa.array(cells, field.type), reasons


def _at_once(column: Column, field: Any, declared: str, types: TypeTable) -> Array | None:
    type_ = field.type
    if json_nulls.may_be_in(column):
        return None
    if column.kind is Kind.ANY:
        is_plain = set(map(type, column.values)) <= {_CLASSES.get(type_), type(None)}
        return pa.array(column.values, type_) if is_plain else None
    array, source = array_of(column), field_types.parse(declared).family
    if array is None or source is Family.JSON:
        return None
    if array.null_count == len(array):
        return pa.nulls(len(array), type_)
    if column.kind is Kind.INTEGER:
        is_exact = pa.types.is_integer(type_) or pa.types.is_decimal(type_)
        return array.cast(type_) if is_exact or pa.types.is_float64(type_) else None
    if pa.types.is_temporal(type_):
        return _times(array, field)
    return array.cast(type_) if _casts_exactly(array, field, types) else None


def _casts_exactly(strings: Array, field: Any, types: TypeTable) -> bool:
    family, size, scale = field_types.parse(sql_type(field))
    if family is Family.TEXT:
        limits = list(filter(None, (size, types.text_bytes_max)))
        return not limits or _longest(strings) <= min(limits)
    if family not in (Family.INTEGER, Family.DECIMAL):
        return False
    if pa.types.is_string(field.type):
        return bool(pc.all(pc.match_substring_regex(strings, r"^-?\d+(\.\d+)?$")).as_py())
    # Arrow also reads hexadecimal numbers, and does not notice when a decimal overflows.
    is_plain = not characters(strings).translate(None, b"0123456789.-")
    if not is_plain or _longest(strings) + scale <= _DECIMAL_DIGITS:
        return is_plain
    fitting = rf"^-?\d{{0,{max(_DECIMAL_DIGITS - scale, 0)}}}(\.\d{{0,{scale}}})?$"
    return not pc.match_substring_regex(strings, fitting).false_count


def _longest(strings: Array) -> int:
    return int(pc.max(pc.binary_length(strings)).as_py())


def _times(strings: Array, field: Any) -> Array | None:
    type_ = field.type
    if pa.types.is_date32(type_):
        per_day = 1
    elif pa.types.is_timestamp(type_) and type_.unit == "us":
        digits = field_types.parse(sql_type(field)).size
        if digits is not None and digits < UNIT_DIGITS["us"]:
            return None
        per_day = _DAY_S * 1_000_000
    else:
        return None
    times = strings.cast(type_)
    bounds = pc.min_max(times).values()
    return times if all(bound.value // per_day in _DAYS for bound in bounds) else None
