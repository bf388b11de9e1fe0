"""Raise an error when `$number` or an expression's result would lose digits.

A program that calls `$number` is compiled a second time with `CHECKED_NUMBER_PRELUDE` prepended.
That version runs only for documents that contain a long run of digits. All other documents cost
just one scan of their text.
"""

import re
from collections.abc import Iterable
from typing import Final

import orjson

from molecule.expression.function import Function, fault
from molecule.expression.tokens import Token

_LONG: Final = re.compile(r"[0-9][0-9.]{15}")
"""If a string does not match this, every number in it fits exactly in a float."""
_SAMPLED: Final = re.compile(r"[0-9.]{4}")
_MAKING: Final = frozenset({"$number", "$parseInteger", "$power", "$sum"})
_MARKS: Final = frozenset("+-*/%")
_WHOLE_MAX: Final = 2**53 - 1
_FRACTIONS_FROM: Final = 1e21
"""Engines write numbers from here on with an exponent, so they are visibly approximate."""
_DECIMAL: Final = re.compile(r"-?[0-9]+(?:\.[0-9]+)?(?:[eE][-+]?[0-9]{1,3})?")
CAREFUL: Final = (
    "$_number := $number; $number := function($value)<(nsb)-:n>"
    '{ $type($value) = "string" ? $_number($_digits($value)) : $_number($value) };\n'
)


def _digits(value: str) -> str:
    """Return `value` unchanged. Raises `ExpressionError` if `$number` would lose digits of it."""
    if not _DECIMAL.fullmatch(value):
        return value  # `$number` reports the error itself.
    if _plain(repr(float(value))) != _plain(value):
        told = "would lose digits; keep it as a string and use exact functions such as $add"
        raise fault(f"$number: {value[:60]} {told}")
    return value


def _plain(written: str) -> tuple[str, int]:
    """Return a number's significant digits and the position of its decimal point."""
    digits, _, exponent = written.lower().partition("e")
    whole, _, part = digits.lstrip("+-").partition(".")
    both = whole + part
    kept = both.lstrip("0")
    point = len(kept) - len(part) + int(exponent or 0)
    return kept.rstrip("0"), point if kept else 0


KEPT: Final = Function("_digits", 1, 1, _digits)


def has_long(text: str) -> bool:
    """Return True if `text` contains a number that may be too long for a float."""
    # Fast path: any 16 consecutive digits leave four in a sample of every fourth character.
    return _SAMPLED.search(text[3::4]) is not None and _LONG.search(text) is not None


def may_get_lost(words: Iterable[Token]) -> bool:
    """Return True if the expression computes numbers instead of only passing them through."""
    return any(
        word.text in (_MARKS if word.kind == "mark" else _MAKING if word.kind == "name" else ())
        for word in words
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
        elif isinstance(item, int | float) and _WHOLE_MAX < abs(item) < _FRACTIONS_FROM:
            raise fault(
                "an integer beyond 2^53 lost digits; compute it with exact functions such as $add"
            )
