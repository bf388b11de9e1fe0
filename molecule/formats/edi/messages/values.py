"""Convert between the text of an element and the typed value of its field, without loss."""

import datetime as dt
import re
from decimal import Decimal
from typing import Any, Final

from molecule.component.conversions.exact_numbers import decimal_of, document_value
from molecule.formats import decimal_strings
from molecule.formats.edi.messages.model import ElementRule, Problem
from molecule.model.types.exact_number import exact_fraction

_MOMENT_DIGITS: Final = {
    "101": (6, 0), "102": (8, 0), "201": (6, 4), "202": (6, 6), "203": (8, 4), "204": (8, 6),
    "205": (8, 4), "301": (6, 4), "302": (6, 6), "303": (8, 4), "304": (8, 6),
    "D6": (6, 0), "D8": (8, 0), "DT": (8, 4),
}  # fmt: skip
"""The digits of the date and of the time, for the format codes of a single date or instant."""
_ZONED: Final = frozenset({"205", "301", "302", "303", "304"})
MOMENT_FORMATS: Final = frozenset({"", *_MOMENT_DIGITS})
_SHORT_DATE, _LONG_DATE = 6, 8
_DECIMAL: Final = re.compile(r"-?([0-9]{1,35}([.,][0-9]{0,35})?|[.,][0-9]{1,35})(E-?[0-9]{1,2})?")
_SHORT_NUMBER: Final = re.compile(r"[0-9]{1,10}(\.[0-9]{1,5})?")
"""At most 15 digits, which a float keeps."""
_INTEGER: Final = re.compile("-?[0-9]{1,35}")
_TIME: Final = re.compile("([01][0-9]|2[0-3])([0-5][0-9])(?:([0-5][0-9])([0-9]{0,2}))?")
_ISO_TIME: Final = r"(\d\d):(\d\d)(?::(\d\d)(?:\.(\d*?)0*)?)?"
_ISO_MOMENT: Final = re.compile(rf"(\d{{4}})-(\d\d)-(\d\d)(?:[T ]{_ISO_TIME})?", re.ASCII)
_CODES_SHOWN: Final = 12


class InvalidValue(ValueError):
    """A value does not fit its element. The message is what was expected."""

    def __init__(self, problem: Problem, expected: str) -> None:
        super().__init__(expected)
        self.problem = problem


def read_value(rule: ElementRule, text: str, format_: str, *, is_x12: bool) -> Any:
    """Return the value of an element. Raises `InvalidValue`."""
    if rule.codes and text not in rule.codes:
        more = ", ..." if len(rule.codes) > _CODES_SHOWN else ""
        expected = f"one of {', '.join(rule.codes[:_CODES_SHOWN])}{more}"
        raise InvalidValue(Problem.INVALID_CODE, expected)
    value: Any = text
    length, unit = len(text), "characters"
    if rule.type in ("integer", "decimal"):
        value = _read_number(rule, text, is_x12=is_x12)
        length, unit = sum(map(str.isdigit, text)), "digits"
    elif rule.type == "time":
        value = _read_time(text)
    elif rule.type != "text":
        value = _read_moment(rule, text, format_)
    if length > rule.max_length:
        raise InvalidValue(Problem.TOO_LONG, f"at most {rule.max_length} {unit}")
    if length < rule.min_length:
        raise InvalidValue(Problem.TOO_SHORT, f"at least {rule.min_length} {unit}")
    return value


def has_more_than_value(rule: ElementRule, text: str, format_: str) -> bool:
    """Return whether an element has a time or a zone that its field's type cannot hold."""
    return format_ in _ZONED or (rule.type == "date" and len(text) > _LONG_DATE)


def _read_number(rule: ElementRule, text: str, *, is_x12: bool) -> Any:
    if not rule.decimals and (match := _SHORT_NUMBER.fullmatch(text)):
        if not match[1]:
            return int(text)
        if rule.type == "decimal":
            return exact_fraction(f"{Decimal(text):f}")
    if rule.decimals or rule.type == "integer":
        if not _INTEGER.fullmatch(text):
            implied = f"digits with {rule.decimals} implied decimal places"
            raise InvalidValue(Problem.INVALID_NUMBER, implied if rule.decimals else "an integer")
        text = f"{text}E-{rule.decimals}"
    elif not _DECIMAL.fullmatch(text) or ("," if is_x12 else "E") in text:
        raise InvalidValue(Problem.INVALID_NUMBER, "a number")
    number = Decimal(text.replace(",", "."))
    if not rule.decimals and "." in (digits := f"{number:f}"):
        return exact_fraction(digits)
    return document_value(number, as_text=False)


def _read_time(text: str) -> str:
    if (match := _TIME.fullmatch(text)) is None:
        raise InvalidValue(Problem.INVALID_TIME, "a time as HHMM or HHMMSS")
    return f"{match[1]}:{match[2]}:{match[3] or '00'}" + (f".{match[4]}" if match[4] else "")


def _read_moment(rule: ElementRule, text: str, format_: str) -> str:
    days = _SHORT_DATE if len(text) == _SHORT_DATE else _LONG_DATE
    may_have_time = rule.format_at or rule.type == "timestamp"
    clock = min(max(len(text) - days, 0), 6) if may_have_time else 0
    days, clock = _MOMENT_DIGITS.get(format_, (days, clock))
    zone = ".{1,5}" if format_ in _ZONED else ""
    expected = f"a date as {'CCYYMMDD'[-days:]}{'HHMMSS'[:clock]}"
    if (match := re.fullmatch(f"([0-9]{{{days}}})([0-9]{{{clock}}}){zone}", text)) is None:
        raise InvalidValue(Problem.INVALID_DATE, expected)
    try:
        date = dt.date.fromisoformat(_with_century(match[1])).isoformat()
    except ValueError:
        raise InvalidValue(Problem.INVALID_DATE, expected) from None
    time = _read_time(match[2] or "0000")
    return date if rule.type == "date" else f"{date}T{time}"


def _with_century(digits: str) -> str:
    return ("20" if digits < "69" else "19") + digits if len(digits) == _SHORT_DATE else digits


def write_value(rule: ElementRule, value: Any, decimal_mark: str) -> str:
    """Return the text of an element, which `read_value` then checks. Raises `InvalidValue`."""
    if rule.type in ("integer", "decimal"):
        return _write_number(rule, value).replace(".", decimal_mark)
    if rule.type == "time":
        if (match := re.fullmatch(_ISO_TIME, str(value))) is None:
            raise InvalidValue(Problem.INVALID_TIME, "a time such as 14:30:00")
        return _write_time(*match.groups("")).ljust(rule.min_length, "0")
    if rule.type != "text":
        return _write_moment(rule, value)
    if isinstance(value, str):
        return value
    if (number := decimal_of(value)) is None:
        raise InvalidValue(Problem.INVALID_CODE, "a string")
    return f"{number:f}"


def format_code(text: str, *, is_x12: bool) -> str:
    """Return the code for the format of a date or timestamp that `write_value` returned."""
    codes = {6: "D6", 8: "D8"} if is_x12 else {6: "101", 8: "102", 12: "203"}
    return codes.get(len(text), "DT" if is_x12 else "204")


def _write_number(rule: ElementRule, value: Any) -> str:
    if (number := decimal_of(value)) is None or not number.is_finite():
        raise InvalidValue(Problem.INVALID_NUMBER, "a number")
    try:
        text = decimal_strings.shortest_decimal(
            value if isinstance(value, float) else f"{number:f}"
        )
    except ValueError:
        raise InvalidValue(Problem.TOO_LONG, "a rounded number (use $round)") from None
    whole, _, fraction = text.partition(".")
    fraction = fraction.rstrip("0")
    if rule.decimals or rule.type == "integer":
        if len(fraction) > rule.decimals:
            raise InvalidValue(Problem.TOO_LONG, f"at most {rule.decimals} decimal places")
        text = str(int(whole + fraction.ljust(rule.decimals, "0")))
    else:
        text = f"{whole}.{fraction}".rstrip(".")
    return text.zfill(rule.min_length + text.count("-") + text.count("."))


def _write_time(hours: str, minutes: str, seconds: str, fraction: str) -> str:
    return hours + minutes + (seconds + fraction if fraction or seconds != "00" else "")


def _write_moment(rule: ElementRule, value: Any) -> str:
    match, is_date = _ISO_MOMENT.fullmatch(str(value)), rule.type == "date"
    time = _write_time(*match.groups("")[3:]) if match else ""
    if match is None or (is_date and time.strip("0")):
        example = "2026-03-01" if is_date else "2026-03-01T14:30:00"
        raise InvalidValue(Problem.INVALID_DATE, f"a {rule.type} such as {example}")
    date = "".join(match.groups()[:3])
    if not is_date:
        return date + (time or "0000")
    return date[2:] if rule.max_length < _LONG_DATE and _with_century(date[2:]) == date else date
