"""Functions on whole values: `$list`, `$require`, `$parse`, `$serialize` and `$sha256`.

They are written in JSONata where possible, because passing a large value to Python blocks the
worker.
"""

import hashlib
from functools import partial
from typing import Any, Final, NoReturn

import orjson

from molecule.expression.engine import Fault
from molecule.expression.function import Function, fault, text, too_large
from molecule.expression.json_text import to_text
from molecule.model import json_numbers

_LIST: Final = """
function($value) { $exists($value) ? ($type($value) = "array" ? $value : [$value]) : [] }
"""
_REQUIRE: Final = """
function($value, $message) {
  $exists($value) and $type($value) != "null" ? $value : $_missing($message)
}
"""
_PARSE: Final = """
function($text) { $lookup($_parsed($text), "value") }
"""
"""`_parsed` wraps its result in an object, because a bare null would mean "no result"."""


_ENCODE: Final = "function($text)<s-:s> { $_base64($_latin($text)) }"


def checked() -> tuple[Function, ...]:
    """Return overrides for JSONata functions that would silently lose characters."""
    return (
        # Defined first, while `$base64encode` still refers to the JSONata function.
        Function("_base64", 1, 1, source="$base64encode"),
        Function("_latin", 1, 1, _latin),
        Function("base64encode", 0, 1, source=_ENCODE),
    )


def _latin(value: Any) -> Any:
    if isinstance(value, str) and any(letter > "\xff" for letter in value):
        odd = next(letter for letter in value if letter > "\xff")
        told = (
            f"the character {odd!r} is not in ISO-8859-1; use the data.encode step, which "
            "encodes UTF-8"
        )
        raise fault(f"$base64encode: {told}")
    return value


def functions(bytes_max: int) -> tuple[Function, ...]:
    """Return the value functions, limited to strings of `bytes_max` bytes."""
    return (
        Function("list", 1, 1, source=_LIST),
        Function("require", 2, 2, source=_REQUIRE),
        Function("_missing", 1, 1, _missing),
        Function("parse", 1, 1, source=_PARSE),
        Function("_parsed", 1, 1, partial(_parsed, bytes_max)),
        Function("serialize", 1, 1, partial(_serialize, bytes_max)),
        Function("sha256", 1, 1, partial(_sha256, bytes_max)),
    )


def _missing(message: Any) -> NoReturn:
    raise fault(f"$require: {message if isinstance(message, str) else 'a value is missing'}")


def _parsed(bytes_max: int, value: Any) -> dict[str, Any]:
    written = text("parse", 1, value, bytes_max=bytes_max)
    try:
        found = json_numbers.loads(written.encode(), json_numbers.refuse)
        to_text(found)
    except (ValueError, RecursionError) as error:
        raise fault(f"$parse: {error}") from None
    except Fault as refused:
        raise fault(f"$parse: {refused.message}") from None
    return {"value": found}


def _serialize(bytes_max: int, value: Any) -> str:
    if value is None or callable(value):
        raise fault("$serialize: the argument is missing, null or a function")
    try:
        written = orjson.dumps(value)
    except TypeError as error:
        raise fault(f"$serialize: {error}") from None
    if len(written) > bytes_max:
        raise too_large("serialize", bytes_max)
    return written.decode()


def _sha256(bytes_max: int, value: Any) -> str:
    return hashlib.sha256(text("sha256", 1, value, bytes_max=bytes_max).encode()).hexdigest()
