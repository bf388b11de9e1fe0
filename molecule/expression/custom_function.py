"""The definition of a function that expressions can call.

A function is written in Python, or in JSONata (those in a repository's `functions/` folder). A
JavaScript function has a `script_function.ScriptCall` as its `call`.

Invariant: a function is pure and raises an error instead of returning an inexact result.
"""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final, NoReturn

from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.values import BOOLEAN, EMPTY, KINDS, TEXT, Procedure, untagged
from molecule.expression.nothing import NOTHING

REPLACEABLE_FUNCTIONS: Final = (
    *("format_decimal", "parse_decimal", "running_total", "zip", "escape_html"),
    *("add_days", "add_months", "days_between", "format_date", "parse_date"),
)
"""The built-in functions that yield to a repository's own function of the same name."""
_PREVIEW_LENGTH: Final = 60


@dataclass(frozen=True, slots=True)
class Function:
    """A function `$name(...)`, implemented by either `call` (Python) or `source` (JSONata).

    With a `signature`, `call` works with the evaluator's values; see `evaluator/signatures.py`.
    Without one, it takes JSON values and None for an empty one, and returns None for no result.
    """

    name: str
    arguments_min: int
    arguments_max: int
    """The minimum and maximum number of arguments."""
    call: Callable[..., Any] | None = None
    source: str = ""
    file: str = ""
    """The repository file that defines a user-written function."""
    check: Callable[[tuple[str | None, ...]], str] | None = None
    """Checks the string literals among the arguments when compiling, and returns an error or ""."""
    script: str = ""
    """The JavaScript that `call` runs, for a user-written function."""
    signature: str = ""
    copies: bool = False
    """Whether the result may contain an argument or a part of one, with its type."""
    gives_type: bool = False
    """Whether the result has a type of its own, such as date."""
    is_arithmetic: bool = False
    """Whether the result is a number, and the arguments may be unsettled ones."""
    operation: Callable[..., Any] | None = None
    """A faster `call` that returns a `Decimal`, for a result that only further arithmetic reads."""

    @property
    def arity_text(self) -> str:
        """The accepted number of arguments, as a phrase for error messages."""
        least, most = self.arguments_min, self.arguments_max
        numbers = str(most) if least == most else f"{least} to {most}"
        return f"takes {numbers} argument{'' if numbers == '1' else 's'}"


def function_error(message: str, *, limit: bool = False) -> ExpressionError:
    """Return the error that a function raises for invalid arguments."""
    return ExpressionError(message, code="function", limit=limit)


def reject_argument(name: str, position: int, expected: str, value: Any) -> NoReturn:
    """Raise an error for the invalid argument at the 1-based `position`."""
    raise function_error(f"${name}: argument {position} must be {expected}, got {preview(value)}")


def string_argument(name: str, position: int, value: Any, *, bytes_max: int) -> str:
    """Return an argument that must be a string of at most `bytes_max` bytes."""
    if not isinstance(value, str):
        reject_argument(name, position, "a string", value)
    try:
        if len(value) > bytes_max or len(value.encode()) > bytes_max:
            raise too_large(name, bytes_max)
    except UnicodeEncodeError:
        reject_argument(name, position, "valid Unicode", value)
    return value


def too_large(name: str, bytes_max: int) -> ExpressionError:
    """Return the error for a value so large that processing it would block the worker."""
    message = (
        f"${name}: the value exceeds the limit of {bytes_max} bytes (expression_function_bytes_max)"
    )
    return function_error(message, limit=True)


def preview(value: Any) -> str:
    """Return the start of a value as JSON, for an error message."""
    text = ""
    for part in _json_parts(value):
        if len(text := text + part) > _PREVIEW_LENGTH:
            return f"{text[:_PREVIEW_LENGTH]}..."
    return "nothing or null" if text == "null" else text


def _json_parts(value: Any) -> Iterator[str]:
    """Yield JSON lazily, because a value that repeats its parts can be far too long for it."""
    if isinstance(value, dict | list):
        is_object = isinstance(value, dict)
        yield "{" if is_object else "["
        for at, item in enumerate(value):
            yield "," if at else ""
            yield from _json_parts(item)
            if isinstance(value, dict):
                yield ":"
                yield from _json_parts(value[item])
        yield "}" if is_object else "]"
    elif KINDS[type(value)] in (TEXT, BOOLEAN, EMPTY):
        shown = value[: _PREVIEW_LENGTH + 1] if isinstance(value, str) else untagged(value)
        text = json.dumps(None if shown is NOTHING else shown, ensure_ascii=False)
        yield text.encode(errors="backslashreplace").decode()
    elif type(value) is int:
        yield str(Decimal(value))  # Python refuses to write a very long `int`.
    else:
        yield "a function" if isinstance(value, Procedure) else str(untagged(value))
