"""Parse JSON without losing integer precision, and serialize it canonically.

`orjson` silently rounds integers of more than 64 bits to floats. It also parses deeper nesting than
it can serialize. External input is therefore parsed with this module.
"""

import json
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

import orjson

_MAYBE_LONG: Final = re.compile(rb"[0-9]{19}")
_INTEGER_MIN: Final = -(2**63)
_INTEGER_MAX: Final = 2**64 - 1
_SHOWN_DIGITS_MAX: Final = 40
_DEPTH_MAX: Final = 200
_EXACT_MAX: Final = 2**53
_WRAPPER_DEPTH: Final = 54
"""Nesting levels reserved for the structures that wrap a value. `orjson` writes 254 in total."""


def loads(content: bytes, on_big_integer: Callable[[str], Any]) -> Any:
    """Parse JSON, passing the digits of each integer beyond 64 bits to `on_big_integer`.

    Raises `orjson.JSONDecodeError`, a `ValueError` with the position, for invalid JSON.
    """
    value = orjson.loads(content)
    if content.count(b"[") + content.count(b"{") > _DEPTH_MAX:
        _check_depth(value)
    if _MAYBE_LONG.search(content) is None:
        return value

    def parse_integer(digits: str) -> Any:
        if len(digits) > len(str(_INTEGER_MIN)):
            return on_big_integer(digits)
        number = int(digits)
        return number if _INTEGER_MIN <= number <= _INTEGER_MAX else on_big_integer(digits)

    return json.loads(content, parse_int=parse_integer)


def normalize(value: Any) -> Any:
    """Return `value` normalized so that equal values serialize equally, such as 2.0 and 2."""
    if isinstance(value, float) and value.is_integer() and abs(value) <= _EXACT_MAX:
        return int(value)
    if isinstance(value, Mapping):
        return {str(name): normalize(item) for name, item in value.items()}
    return [normalize(item) for item in value] if isinstance(value, list | tuple) else value


def canonical_json(value: Any) -> str:
    """Return the canonical JSON string for `value`, as stored in key table rows.

    Raises `orjson.JSONEncodeError`.
    """
    text = orjson.dumps(value, option=orjson.OPT_SORT_KEYS)
    if b".0" in text:  # Rare, and normalizing a large value is slow.
        text = orjson.dumps(normalize(value), option=orjson.OPT_SORT_KEYS)
    return text.decode()


def _check_depth(value: Any) -> None:
    for _ in range(_WRAPPER_DEPTH):
        value = [value]
    try:
        orjson.dumps(value)
    except TypeError:
        message = f"nested more than {_DEPTH_MAX} levels deep"
        raise orjson.JSONDecodeError(message, "", 0) from None


class IntegerTooLarge(ValueError):
    """An integer of more than 64 bits was found where it is not supported."""

    def __init__(self, digits: str) -> None:
        excerpt = digits if len(digits) <= _SHOWN_DIGITS_MAX else f"{digits[:_SHOWN_DIGITS_MAX]}..."
        super().__init__(
            f"{excerpt} does not fit in 64 bits and would lose precision: send it as a string"
        )
        self.digits = digits


def reject_big_integer(digits: str) -> Any:
    """Raise `IntegerTooLarge`. Pass this function to `loads` to reject large integers."""
    raise IntegerTooLarge(digits)
