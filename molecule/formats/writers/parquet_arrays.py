"""Convert the columns of a batch to Arrow arrays. Import this module only when it is needed.

Invariant: a conversion is exact, or it returns None.
"""

from decimal import Decimal
from typing import Any, Final

from molecule.component.conversions.sql_columns import json_text
from molecule.data.rows import json_nulls
from molecule.data.rows.arrow_arrays import characters, pa, pc
from molecule.data.rows.columns import Column, Kind
from molecule.model.types.exact_number import FLOATS, ExactNumber
from molecule.model.types.field_types import Family, parse
from molecule.model.types.long_fractions import as_float, is_long_fraction, shortened

DECIMAL_DIGITS_USUAL: Final = 38
"""Most programs read no wider decimals."""
DECIMAL_DIGITS_MAX: Final = 76
_MICROSECOND_DIGITS: Final = 6
_DECIMAL: Final = r"^-?[0-9]+(\.[0-9]+)?$"
_NOT_FINITE: Final = ("NaN", "Infinity", "-Infinity")
_SMALL_INTEGERS: Final = {
    **dict.fromkeys(("smallint", "int2"), pa.int16()),
    **dict.fromkeys(("integer", "int", "int4"), pa.int32()),
}
_TYPES: Final = {
    Family.BOOLEAN: pa.bool_(),
    Family.FLOAT: pa.float64(),
    Family.BINARY: pa.binary(),
    Family.DATE: pa.date32(),
    Family.UUID: pa.uuid(),
    Family.JSON: pa.json_(),
}


def arrow_type(declared: str) -> Any:
    """Return the Arrow type for a declared type, which is a string if Parquet has no better one."""
    family, size, scale = parse(declared)
    unit = "ns" if (size or 0) > _MICROSECOND_DIGITS else "us"
    match family:
        case Family.INTEGER:
            return _SMALL_INTEGERS.get(declared.lower(), pa.int64())
        case Family.DECIMAL if size and size <= DECIMAL_DIGITS_MAX:
            return (pa.decimal128 if size <= DECIMAL_DIGITS_USUAL else pa.decimal256)(size, scale)
        case Family.TIME:
            return pa.time64(unit)
        case Family.TIMESTAMP:
            return pa.timestamp(unit)
        case Family.TIMESTAMP_WITH_ZONE:
            return pa.timestamp(unit, "UTC")
    return _TYPES.get(family, pa.string())


def exact_array(column: Column, type_: Any) -> Any | None:
    """Return the column as an array of this type, or None if a value does not fit exactly."""
    try:
        return _converted(column, type_)
    except ValueError, TypeError, OverflowError:
        return None


def with_shorter_fractions(column: Column, type_: Any) -> Column:
    """Drop the last digits that long fractions may always lose in a column of this type."""
    if column.kind is not Kind.ANY or not any(map(is_long_fraction, column.values)):
        return column
    if pa.types.is_decimal(type_):
        typed = zip(column.values, column.value_types(), strict=True)
        return Column([shortened(value, type_.scale, own) for value, own in typed])
    return Column(list(map(as_float, column.values))) if type_ == pa.float64() else column


def decimal_digits(column: Column) -> tuple[int, int] | None:
    """Return the most digits before and after the point, or None if a value is no decimal."""
    texts = _texts(_as_decimals(column))
    if pc.all(pc.match_substring_regex(texts, _DECIMAL)).as_py() is False:
        return None
    digits = pc.ascii_ltrim(texts, "-0")
    fraction = pc.binary_length(pc.ascii_ltrim(digits, "0123456789"))
    whole = pc.subtract(pc.binary_length(digits), fraction)
    return pc.max(whole).as_py() or 0, (pc.max(fraction).as_py() or 1) - len(".")


def _as_decimals(column: Column) -> Column:
    if column.kind is Kind.TEXT:
        return column
    cells = (_plain(one) if isinstance(one, float | ExactNumber) else one for one in column.values)
    return Column([None if cell is None else str(cell) for cell in cells], Kind.TEXT)


def _plain(number: float | ExactNumber) -> str:
    return format(Decimal(number if isinstance(number, str) else repr(float(number))), "f")


def _converted(column: Column, type_: Any) -> Any | None:
    if pa.types.is_decimal(type_):
        texts = _texts(_as_decimals(column))
        # The cast checks the precision and scale, but takes exponents and can overflow unnoticed.
        longest = pc.max(pc.binary_length(texts)).as_py() or 0
        if longest + type_.scale > DECIMAL_DIGITS_USUAL or characters(texts).translate(
            None, b"-.0123456789"
        ):
            whole, fraction = decimal_digits(column) or (DECIMAL_DIGITS_MAX + 1, 0)
            if whole > type_.precision - type_.scale or fraction > type_.scale:
                return None
        return texts.cast(type_)
    if column.is_arrow and column.kind is Kind.INTEGER and pa.types.is_integer(type_):
        return column.array.cast(type_)
    if type_ == pa.json_():
        cells = json_nulls.cells_of(column)
        return pa.array([None if one is None else json_text(one) for one in cells], type_)
    if type_ in (pa.string(), pa.uuid()) or pa.types.is_temporal(type_):
        return _from_texts(column, type_) if column.kind is Kind.TEXT else None
    values, classes = column.values, set[type]({int})
    if type_ == pa.float64():
        values = [float(one) if one in _NOT_FINITE else one for one in values]
        classes = {int, *FLOATS}
    elif type_ == pa.binary():
        values, classes = column.with_bytes().values, {bytes}
    elif type_ == pa.bool_():
        classes = {bool}
    found = {int} if column.kind is Kind.INTEGER else set(map(type, values)) - {type(None)}
    return pa.array(values, type_) if found <= classes else None


def _from_texts(column: Column, type_: Any) -> Any:
    if type_ == pa.uuid():
        return pa.array(
            [one and bytes.fromhex(one.replace("-", "")) for one in column.values], type_
        )
    if pa.types.is_time(type_):
        instants = pa.array([one and f"1970-01-01T{one}" for one in column.values], pa.string())
        return instants.cast(pa.timestamp(type_.unit)).cast(type_)
    return _texts(column).cast(type_)


def _texts(column: Column) -> Any:
    return column.array if column.is_arrow else pa.array(column.values, pa.string())
