"""Parse and format decimal strings in files without floating-point rounding."""

import re
from decimal import Decimal
from typing import Any, Final

_DECIMAL: Final = re.compile(r"([+-]?)([0-9]+)(?:\.([0-9]+))?")
_POSITIVE_PUNCHES: Final = "{ABCDEFGHI"
_NEGATIVE_PUNCHES: Final = "}JKLMNOPQR"
_ASCII_NEGATIVE_PUNCHES: Final = "pqrstuvwxy"
_FLOAT_DIGITS_MAX: Final = 15
"""Digits that a float represents reliably. Any further digits are rounding noise."""


def normalize(text: str) -> str:
    """Remove leading zeros, a plus sign and the sign of zero: `+007.50` becomes `7.50`.

    Raises `ValueError` if `text` is not a number.
    """
    match = _DECIMAL.fullmatch(text)
    if match is None:
        raise ValueError(f"expected a number, got {text[:40]!r}")
    sign, whole, fraction = match[1], match[2].lstrip("0") or "0", match[3] or ""
    number = f"{whole}.{fraction}" if fraction else whole
    return f"-{number}" if sign == "-" and number.strip("0.") else number


def insert_implied_point(text: str, decimals: int) -> str:
    """Insert the implied decimal point before the last `decimals` digits.

    Raises `ValueError` if `text` is not a number or already has a decimal point.
    """
    if text.isdigit() and text.isascii():
        digits = text.lstrip("0").zfill(decimals + 1)
        return f"{digits[:-decimals]}.{digits[-decimals:]}" if decimals else digits
    number = normalize(text)
    if not decimals:
        return number
    if "." in number:
        raise ValueError(
            f"expected digits without a decimal point because `decimals` is set, got {text[:40]!r}"
        )
    sign, digits = ("-", number[1:]) if number.startswith("-") else ("", number)
    digits = digits.rjust(decimals + 1, "0")
    return f"{sign}{digits[:-decimals]}.{digits[-decimals:]}"


def remove_implied_point(number: str, decimals: int) -> str:
    """Remove the decimal point, leaving exactly `decimals` implied decimal places.

    Raises `ValueError` if the number has more decimal places.
    """
    if not decimals:
        return number
    whole, _, fraction = number.partition(".")
    if len(fraction.rstrip("0")) > decimals:
        raise ValueError(f"{number[:40]} has more than {decimals} decimal places; round it first")
    return whole + fraction[:decimals].ljust(decimals, "0")


def with_leading_sign(text: str, notation: str) -> str:
    """Move a `trailing` or `overpunch` sign to the front of a non-empty string."""
    start, last = text[:-1], text[-1]
    if notation == "trailing":
        return last + start if last in "+-" else text
    for digits in (_POSITIVE_PUNCHES, _NEGATIVE_PUNCHES, _ASCII_NEGATIVE_PUNCHES):
        if last in digits:
            return f"{'+' if digits == _POSITIVE_PUNCHES else '-'}{start}{digits.index(last)}"
    return text


def with_final_sign(number: str, notation: str) -> str:
    """Return a decimal string with a `trailing` or `overpunch` sign."""
    digits, is_negative = number.removeprefix("-"), number.startswith("-")
    if notation == "trailing":
        return digits + ("-" if is_negative else "+")
    return digits[:-1] + (_NEGATIVE_PUNCHES if is_negative else _POSITIVE_PUNCHES)[int(digits[-1])]


def format_decimal(value: Any) -> str:
    """Format a number or numeric string with its own digits. Raises `ValueError` if inexact."""
    if isinstance(value, str):
        return normalize(value)
    if isinstance(value, bool) or not isinstance(value, int | float):
        # invalid data, not a programming error
        raise ValueError(f"expected a number, got {str(value)[:40]!r}")  # noqa: TRY004
    if isinstance(value, int):
        return str(value)
    number = Decimal(repr(value))
    if not number.is_finite() or len(number.normalize().as_tuple().digits) > _FLOAT_DIGITS_MAX:
        raise ValueError(
            f"{value} has more than {_FLOAT_DIGITS_MAX} significant digits; round it first"
        )
    return normalize(f"{number:f}")


def shortest_decimal(value: Any) -> str:
    """Work like `format_decimal`, but drop a number's trailing zeros, for a field of few digits."""
    text = format_decimal(value)
    return text.rstrip("0").rstrip(".") if isinstance(value, float) and "." in text else text


def number_text(number: Any, places: int | None = None, point: str = ".") -> str:
    """Return all digits of a number without an exponent, with its own zeros or so many places."""
    text = str(number)
    whole, _, fraction = (format(Decimal(text), "f") if "e" in text else text).partition(".")
    if places is not None:
        fraction = fraction.rstrip("0").ljust(places, "0")
    return f"{whole}{point}{fraction}" if fraction else whole
