"""Convert the cells of a sheet to document values."""

import datetime as dt
import re
from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final

from molecule.component.conversions.exact_numbers import decimal_of, document_value
from molecule.formats.column_kinds import (
    CELL_KINDS,
    converted,
    recorded_type,
)
from molecule.formats.excel.number_formats import masked, with_places
from molecule.model.types.field_types import Family, parse

DIGITS: Final = 15
"""The significant digits that Excel keeps. Any further digits are rounding noise."""
EAST_ASIAN_DATE_FORMATS: Final = frozenset((*range(27, 37), *range(50, 59)))
"""The ids of the built-in date and time formats of Chinese, Japanese and Korean Excel."""
_EXACT_MAX: Final = 2**53 - 1
_ESCAPE: Final = re.compile(r"_x([0-9A-Fa-f]{4})_")
_FORMAT_LITERALS: Final = re.compile(r'"[^"]*"|\[[^\]]*\]|[\\_*].')


class InvalidCell(ValueError):
    """A cell cannot be converted to a document value."""


def is_blank(cell: Any) -> bool:
    """Return whether a cell is empty or holds only whitespace."""
    return cell.value is None or (isinstance(cell.value, str) and not cell.value.strip())


def typed_value(cell: Any, kind: str) -> Any:
    """Convert a cell to a value of the column's kind, if it has one. Raises `InvalidCell`."""
    if kind == "text":
        return padded_digits(cell) or _shown_text(cell)
    if not kind:
        return cell_value(cell)
    if kind in CELL_KINDS:
        return None if is_blank(cell) else _CONVERTERS[kind](cell_value(cell))
    try:
        return converted(value_for(cell, parse(kind).family), kind)
    except ValueError as error:
        raise InvalidCell(str(error)) from None


def value_for(cell: Any, family: Family) -> Any:
    """Convert a cell for a schema's field of this type. Raises `InvalidCell`."""
    if family is Family.TEXT:
        return typed_value(cell, "text")
    value = None if is_blank(cell) else cell_value(cell)
    is_exact = family in (Family.DECIMAL, Family.INTEGER)
    return _text(value) if is_exact and type(value) is float else value


def declared_type(cell: Any, kind: str, value: Any) -> str:
    """Return the SQL type of a cell whose document value does not show it, or else ""."""
    if kind and kind not in CELL_KINDS:
        return recorded_type(kind)
    if not isinstance(value, str) or kind == "text":
        return ""
    if kind in ("date", "date_time") or isinstance(cell.value, dt.date):
        return "timestamp" if "T" in value else "date"
    if isinstance(cell.value, dt.time):
        return "time"
    return "numeric" if kind == "number" else ""


def padded_digits(cell: Any) -> str:
    """Return a whole number as a format such as `00000` or `000-000` shows it, or else ""."""
    value = cell.value
    if not cell.style or cell.data_type != "n" or value is None or value < 0 or value % 1:
        return ""
    return masked(int(value), cell.number_format)


def _shown_text(cell: Any) -> str:
    text = _text(cell_value(cell))
    is_formatted = cell.style and type(cell.value) in (int, float)
    return with_places(text, cell.number_format) if is_formatted else text


def shown_code(cell: Any) -> str:
    """Return the `padded_digits` of a code, which unlike an amount has no unit after it."""
    digits = padded_digits(cell)
    return digits if digits[-1:].isdigit() else ""


def cell_value(cell: Any) -> Any:
    """Convert a cell to a document value. Raises `InvalidCell`."""
    value = cell.value
    if cell.data_type == "e":
        raise InvalidCell(f"the cell contains the Excel error {value}")
    if cell.data_type == "f":
        raise InvalidCell(
            "the cell's formula has no saved result, and formulas are not evaluated; "
            "recalculate and save the file in Excel"
        )
    match value:
        case None | bool():
            return value
        case str():
            return _unescape(value) if "_x" in value else value
        case int():
            is_safe = abs(value) <= _EXACT_MAX
            return value if is_safe else document_value(Decimal(value), as_text=False)
        case float():
            return int(value) if value.is_integer() and abs(value) <= _EXACT_MAX else value
        case dt.datetime():
            has_time = _shows_time(cell.number_format) or value.time() != dt.time()
            return value.isoformat() if has_time else value.date().isoformat()
        case dt.time() | dt.date():
            return value.isoformat()
        case dt.timedelta():
            return _duration(value)
        case _:
            raise InvalidCell(f"the cell has an unsupported value type: {type(value).__name__}")


def _unescape(text: str) -> str:
    """Decode the `_xHHHH_` escapes, with which Excel stores characters that XML cannot hold."""
    units = _ESCAPE.sub(lambda match: chr(int(match[1], 16)), text)
    try:
        return units.encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise InvalidCell("the cell contains an unpaired surrogate") from None


@lru_cache(maxsize=64)
def _shows_time(number_format: str) -> bool:
    return not {"h", "s"}.isdisjoint(_FORMAT_LITERALS.sub("", number_format).lower())


@lru_cache(maxsize=64)
def shows_only_time(number_format: str) -> bool:
    """Return whether a format such as `hh:mm` shows a time without a date."""
    has_date = not {"d", "y"}.isdisjoint(_FORMAT_LITERALS.sub("", number_format).lower())
    return _shows_time(number_format) and not has_date


def _duration(value: dt.timedelta) -> str:
    """Format a duration as ISO 8601, in hours, minutes and seconds."""
    sign = "-" if value < dt.timedelta() else ""
    seconds, rest = divmod(abs(value), dt.timedelta(seconds=1))
    minutes, seconds = divmod(seconds, 60)
    hours, minutes = divmod(minutes, 60)
    fraction = f".{rest.microseconds:06}".rstrip("0") if rest else ""
    return f"{sign}PT{hours}H{minutes}M{seconds}{fraction}S"


def _text(value: Any) -> str:
    """Convert a value to the string that Excel shows. IDs are often stored as numbers."""
    match value:
        case None:
            return ""
        case bool():
            return "true" if value else "false"
        case float():
            return format(Decimal(f"{value:.{DIGITS}g}"), "f")
        case _:
            return str(value)


def _number(value: Any) -> Any:
    number = None if isinstance(value, bool) else decimal_of(value)
    if number is None:
        raise InvalidCell(f"expected a number, got {_preview(value)}")
    return document_value(number, as_text=False)


def _boolean(value: Any) -> bool:
    if not isinstance(value, bool):
        raise InvalidCell(f"expected true or false, got {_preview(value)}")
    return value


def _date(value: Any) -> str:
    try:
        return dt.date.fromisoformat(value).isoformat()
    except TypeError, ValueError:
        raise InvalidCell(f"expected a date, got {_preview(value)}") from None


def _date_time(value: Any) -> str:
    try:
        return dt.datetime.fromisoformat(value).isoformat()
    except TypeError, ValueError:
        raise InvalidCell(f"expected a date and time, got {_preview(value)}") from None


def _preview(value: Any) -> str:
    return repr(value)[:40]


_CONVERTERS: Final[dict[str, Callable[[Any], Any]]] = {
    "number": _number,
    "boolean": _boolean,
    "date": _date,
    "date_time": _date_time,
}
