"""Functions on whole values: `$list`, `$require`, `$parse`, `$serialize` and `$sha256`.

They are written in JSONata where possible, because passing a large value to Python blocks the
worker.
"""

import hashlib
from functools import partial
from typing import Any, Final, NoReturn

from molecule.expression.custom_function import Function, function_error, string_argument, too_large
from molecule.expression.precision import long_numbers
from molecule.model.codec import lossless_json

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


def lossless_overrides() -> tuple[Function, ...]:
    """Return overrides for JSONata functions that would silently lose characters."""
    return (
        # Defined first, while `$base64encode` still refers to the JSONata function.
        Function("_base64", 1, 1, source="$base64encode"),
        Function("_latin", 1, 1, _require_latin1),
        Function("base64encode", 0, 1, source=_ENCODE),
    )


def _require_latin1(value: Any) -> Any:
    if isinstance(value, str) and any(character > "\xff" for character in value):
        unsupported = next(character for character in value if character > "\xff")
        message = (
            f"the character {unsupported!r} is not in ISO-8859-1; use the data.encode step, which "
            "encodes UTF-8"
        )
        raise function_error(f"$base64encode: {message}")
    return value


def functions(bytes_max: int) -> tuple[Function, ...]:
    """Return the value functions, limited to strings of `bytes_max` bytes."""
    return (
        Function("list", 1, 1, source=_LIST),
        Function("require", 2, 2, source=_REQUIRE),
        Function("_missing", 1, 1, _raise_missing),
        Function("parse", 1, 1, source=_PARSE),
        Function("_parsed", 1, 1, partial(_parse, bytes_max)),
        Function("serialize", 1, 1, partial(_serialize, bytes_max)),
        Function("sha256", 1, 1, partial(_sha256, bytes_max)),
    )


def _raise_missing(message: Any) -> NoReturn:
    raise function_error(
        f"$require: {message if isinstance(message, str) else 'a value is missing'}"
    )


def _parse(bytes_max: int, value: Any) -> dict[str, Any]:
    json_text = string_argument("parse", 1, value, bytes_max=bytes_max)
    try:
        parsed = lossless_json.loads(json_text)
    except (ValueError, RecursionError) as error:
        raise function_error(f"$parse: {error}") from None
    return {"value": long_numbers.for_engine(parsed)}


def _serialize(bytes_max: int, value: Any) -> str:
    if value is None or callable(value):
        raise function_error("$serialize: the argument is missing, null or a function")
    try:
        encoded = lossless_json.dumps(long_numbers.original(value))
    except TypeError as error:
        raise function_error(f"$serialize: {error}") from None
    if len(encoded) > bytes_max:
        raise too_large("serialize", bytes_max)
    return encoded.decode()


def _sha256(bytes_max: int, value: Any) -> str:
    return hashlib.sha256(
        string_argument("sha256", 1, value, bytes_max=bytes_max).encode()
    ).hexdigest()
