"""Read and write JSON without changing the digits or the type of any number.

`orjson` silently rounds long fractions and integers of more than 64 bits, and drops trailing zeros.
It also parses deeper nesting than it can serialize. All JSON that can contain documents therefore
goes through this module, which represents such numbers as `ExactNumber` or `SpelledFloat`.
"""

import base64
import json
import re
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final

import orjson

from molecule.model import error_text
from molecule.model.types.exact_number import (
    SAFE_INTEGER_MAX,
    ExactNumber,
    SpelledFloat,
    exact_fraction,
    exact_integer,
)

_DIGITS_AS_ZEROS: Final = bytes.maketrans(b"123456789.", b"0" * 10)
_LONG_RUN: Final = b"0" * 17
"""The shortest run of digits and a point that a float may fail to hold."""
_ONLY_DIGITS_AS_ZEROS: Final = bytes.maketrans(b"123456789E", b"0" * 9 + b"e")
_BEYOND_64_BITS: Final = (b"0" * 20, b"-" + b"0" * 19, b".00000000", b"00000000.", _LONG_RUN + b"e")
"""A long run has one of these, unless it is an integer of at most 64 bits."""
_NUMBER: Final = re.compile(rb"[0-9.]+(?:[eE][-+]?[0-9]+)?")
_BEFORE_NUMBER: Final = b":,[- \t\r\n"
_TINY: Final = re.compile(rb"\.0000(?<![0-9]0\.0000)(?<=0\.0000)")
"""`orjson` writes 0.00001 like this, but `repr` does not."""
_PADDED: Final = re.compile(
    rb"\.(?:0000(?<![0-9]0\.0000)(?<=0\.0000)|[0-9]{2,}+(?<=0)(?![^,\]}\s]))"
)
_SEPARATORS_AS_COMMAS: Final = bytes.maketrans(b"E:[]} \t\r\n", b"e" + b"," * 8)
_FRACTION_DECODER: Final = json.JSONDecoder(parse_float=exact_fraction)
_DEPTH_MAX: Final = 200
_WRAPPER_DEPTH: Final = 54
"""Nesting levels reserved for the structures that wrap a value. `orjson` writes 254 in total."""


def loads(content: bytes | str) -> Any:
    """Parse JSON from outside the cluster.

    Raises `orjson.JSONDecodeError`, a `ValueError` with the position, if the JSON is invalid or
    nested too deeply to be stored.
    """
    content = _as_bytes(content)
    value = orjson.loads(content)
    may_be_deep = content.count(b"[") + content.count(b"{") > _DEPTH_MAX
    written = _written_with_room(value) if may_be_deep else orjson.dumps(value)
    return _with_digits(value, content, written)


def loads_stored(content: bytes | str) -> Any:
    """Parse JSON that Molecule wrote, which needs no depth check."""
    content = _as_bytes(content)
    value = orjson.loads(content)
    try:
        written = orjson.dumps(value)
    except TypeError:  # It is nested too deeply.
        written = b""
    return _with_digits(value, content, written)


def dumps(value: Any, *, default: Callable[[Any], Any] | None = None, option: int = 0) -> bytes:
    """Serialize like `orjson.dumps`, but write each number with its own digits.

    Keys are sorted only to make equal values look alike, so that option also writes 1.10 as 1.1.
    """
    convert = comparable if option & orjson.OPT_SORT_KEYS else serializable
    return orjson.dumps(
        value,
        default=convert if default is None else partial(convert, default=default),
        option=option | orjson.OPT_PASSTHROUGH_SUBCLASS,
    )


def dumps_outgoing(value: Any, *, option: int = 0) -> bytes:
    """Serialize a document's value for another system, with bytes as base64 strings."""
    return dumps(value, default=as_base64, option=option)


def as_base64(value: Any) -> str:
    """Return the text form of bytes. Raises `TypeError` for any other value."""
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    raise TypeError(f"a document cannot contain {error_text.kind_of(value)}")


def normalize(value: Any) -> Any:
    """Return `value` normalized so that equal values serialize equally, such as 2.0 and 2."""
    if isinstance(value, float):
        is_whole = value.is_integer() and abs(value) <= SAFE_INTEGER_MAX + 1
        return int(value) if is_whole else float(value)
    if isinstance(value, Mapping):
        return {str(name): normalize(item) for name, item in value.items()}
    return [normalize(item) for item in value] if isinstance(value, list | tuple) else value


def canonical_json(value: Any) -> str:
    """Return the canonical JSON string for `value`, as stored in key table rows.

    Raises `orjson.JSONEncodeError`.
    """
    text = dumps(value, option=orjson.OPT_SORT_KEYS)
    if b".0" in text:  # Rare, and normalizing a large value is slow.
        text = dumps(normalize(value), option=orjson.OPT_SORT_KEYS)
    return text.decode()


def _as_bytes(content: bytes | str) -> bytes:
    return content.encode(errors="surrogatepass") if isinstance(content, str) else bytes(content)


def _with_digits(value: Any, content: bytes, written: bytes) -> Any:
    """Return the value that `orjson` made of `content`, or parse again if that has lost digits.

    The exact parser is several times slower. Compact JSON is cleared fastest by comparing it with
    the value as `orjson` has `written` it.
    """
    if written == content.rstrip() and not _has_tiny_number(content):
        return value
    if _has_long_number(content):
        return json.loads(content, parse_int=exact_integer, parse_float=exact_fraction)
    if _may_have_spelled_number(content):
        return _FRACTION_DECODER.decode(content.decode())
    return value


def _has_tiny_number(content: bytes) -> bool:
    return b"." in content and _TINY.search(content) is not None


def _may_have_spelled_number(content: bytes) -> bool:
    """Return False if no short number has trailing zeros, an exponent or many leading zeros."""
    if b"." in content and _PADDED.search(content):
        return True
    return b",e," in b",%b," % content.translate(_SEPARATORS_AS_COMMAS, b"0123456789.+-")


def _has_long_number(content: bytes) -> bool:
    """Return False if `orjson` certainly keeps the digits of every long number.

    A regular expression over the whole text is slow, so only long runs of digits are examined.
    """
    zeros = content.translate(_DIGITS_AS_ZEROS)
    start = zeros.find(_LONG_RUN)
    if start >= 0:
        digits_only = content.translate(_ONLY_DIGITS_AS_ZEROS)
        if not any(pattern in digits_only for pattern in _BEYOND_64_BITS):
            return False  # Lists of 64-bit IDs have very many long runs.
    while start >= 0 and (number := _NUMBER.match(content, start)):
        if start == 0 or content[start - 1] in _BEFORE_NUMBER:
            sign = "-" if content[start - 1 : start] == b"-" else ""
            digits = sign + number[0].decode()
            parse = exact_integer if number[0].isdigit() else exact_fraction
            try:
                if type(parse(digits)) not in (int, float):
                    return True
            except ValueError:
                pass  # The run is part of a string, such as a version or a padded code.
        start = zeros.find(_LONG_RUN, number.end())
    return False


def serializable(value: Any, default: Callable[[Any], Any] | None = None) -> Any:
    """Convert a number with its digits, or another subclass that `orjson` passes along."""
    if isinstance(value, SpelledFloat):
        return orjson.Fragment(value.digits)
    if isinstance(value, ExactNumber):
        return orjson.Fragment(value.encode())
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, int):
        return int(value)
    if isinstance(value, float):
        return float(value)
    if isinstance(value, dict):
        return dict(value)
    if isinstance(value, list):
        return list(value)
    if default is None:
        raise TypeError(f"a document cannot contain {error_text.kind_of(value)}")
    return default(value)


def comparable(value: Any, default: Callable[[Any], Any] | None = None) -> Any:
    """Convert like `serializable`, but give equal floats the same digits."""
    return float(value) if isinstance(value, float) else serializable(value, default)


def _written_with_room(value: Any) -> bytes:
    """Return a value's JSON, or raise `JSONDecodeError` if it leaves no room for wrappers."""
    for _ in range(_WRAPPER_DEPTH):
        value = [value]
    try:
        return orjson.dumps(value)[_WRAPPER_DEPTH:-_WRAPPER_DEPTH]
    except TypeError:
        message = f"nested more than {_DEPTH_MAX} levels deep"
        raise orjson.JSONDecodeError(message, "", 0) from None
