"""Raise an error when `$number` or an expression's result would lose digits.

A program that calls `$number` is compiled a second time with `CHECKED_NUMBER_PRELUDE` prepended.
That version runs only for documents that contain a long run of digits. All other documents cost
just one scan of their text.
"""

import re
from collections.abc import Iterable
from typing import Final

import orjson

from molecule.expression.custom_function import Function, function_error
from molecule.expression.tokenizer import Token
from molecule.model.types.exact_number import SAFE_INTEGER_MAX

_LONG: Final = re.compile(r"[0-9][0-9.]{15}")
"""Matches a number of 16 or more characters, which may have too many digits for a float."""
_SAMPLED: Final = re.compile(r"[0-9.]{4}")
_NUMERIC_FUNCTIONS: Final = frozenset({"$number", "$parseInteger", "$power", "$sum"})
_ARITHMETIC_OPERATORS: Final = frozenset("+-*/%")
_EXPONENT_NOTATION_FROM: Final = 1e21
"""The magnitude from which engines write a number with an exponent, so that it is visibly
approximate.
"""
_DECIMAL: Final = re.compile(r"-?[0-9]+(?:\.[0-9]+)?(?:[eE][-+]?[0-9]{1,3})?")
CHECKED_NUMBER_PRELUDE: Final = (
    "$_number := $number; $number := function($value)<(nsb)-:n>"
    '{ $type($value) = "string" ? $_number($_digits($value)) : $_number($value) };\n'
)


def _require_lossless(value: str) -> str:
    """Return `value` unchanged. Raises `ExpressionError` if `$number` would lose digits of it."""
    if not _DECIMAL.fullmatch(value):
        return value  # `$number` reports the error itself.
    if _normalize(repr(float(value))) != _normalize(value):
        advice = "would lose digits; keep it as a string and use exact functions such as $add"
        raise function_error(f"$number: {value[:60]} {advice}")
    return value


def _normalize(text: str) -> tuple[str, int]:
    """Return a number's significant digits and the position of its decimal point."""
    digits, _, exponent = text.lower().partition("e")
    whole, _, fraction = digits.lstrip("+-").partition(".")
    both = whole + fraction
    significant = both.lstrip("0")
    point = len(significant) - len(fraction) + int(exponent or 0)
    return significant.rstrip("0"), point if significant else 0


DIGITS_CHECK: Final = Function("_digits", 1, 1, _require_lossless)


def has_long_number(text: str) -> bool:
    """Return True if `text` contains a number that may be too long for a float."""
    # Fast path: any 16 consecutive digits leave four in a sample of every fourth character.
    return _SAMPLED.search(text[3::4]) is not None and _LONG.search(text) is not None


def may_lose_digits(tokens: Iterable[Token]) -> bool:
    """Return True if the expression computes numbers instead of only passing them through."""
    return any(
        token.text
        in (
            _ARITHMETIC_OPERATORS
            if token.kind == "mark"
            else _NUMERIC_FUNCTIONS
            if token.kind == "name"
            else ()
        )
        for token in tokens
    )


def check_result(text: str) -> None:
    """Raise `ExpressionError` if the result has an integer that the engine may have rounded."""
    rest = [orjson.loads(text)]
    while rest:
        item = rest.pop()
        if isinstance(item, dict):
            rest.extend(item.values())
        elif isinstance(item, list):
            rest.extend(item)
        elif (
            isinstance(item, int | float) and SAFE_INTEGER_MAX < abs(item) < _EXPONENT_NOTATION_FROM
        ):
            raise function_error(
                "an integer beyond 2^53 lost digits; compute it with exact functions such as $add"
            )
