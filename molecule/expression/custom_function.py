"""The definition of functions that expressions can call in addition to JSONata's own.

A function is written in Python (most of those that this package adds) or in JSONata (those in a
repository's `functions/` folder, and a few built-in ones). A JavaScript function has a
`script_function.ScriptCall` as its `call`.

Invariant: a function is pure and raises an error instead of returning an inexact result.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final, NoReturn

import orjson

from molecule.expression.backend import ExpressionError

REPLACEABLE_FUNCTIONS: Final = (
    *("format_decimal", "parse_decimal", "running_total"),
    *("add_days", "add_months", "days_between", "format_date", "parse_date"),
)
"""The built-in functions that yield to a repository's own function of the same name."""
_PREVIEW_LENGTH: Final = 60


@dataclass(frozen=True, slots=True)
class Function:
    """A function `$name(...)`, implemented by either `call` (Python) or `source` (JSONata).

    A null or missing argument reaches `call` as None, and returning None means no result. A
    function whose name starts with `_` can be called only by other functions.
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
    """Checks `Call.literals` at compile time, and returns an error message or an empty string."""
    script: str = ""
    """The JavaScript that `call` runs, for a user-written function."""

    def invoke(self, *arguments: Any) -> Any:
        """Check the argument count and call the implementation. Raises `ExpressionError`."""
        if self.call is None or not self.arguments_min <= len(arguments) <= self.arguments_max:
            raise function_error(f"${self.name}: {self.arity_text}, got {len(arguments)}")
        return self.call(*arguments)

    @property
    def arity_text(self) -> str:
        """The accepted number of arguments, as a phrase for error messages."""
        return describe_arity(self.arguments_min, self.arguments_max)


def describe_arity(least: int, most: int) -> str:
    """Return a phrase such as "takes 1 to 2 arguments"."""
    numbers = str(most) if least == most else f"{least} to {most}"
    return f"takes {numbers} argument{'' if numbers == '1' else 's'}"


def function_error(message: str, *, limit: bool = False) -> ExpressionError:
    """Return the error that a function raises for invalid arguments."""
    return ExpressionError(message, code="function", position=None, limit=limit)


def reject_argument(name: str, position: int, expected: str, value: Any) -> NoReturn:
    """Raise an error for the invalid argument at the 1-based `position`."""
    raise function_error(f"${name}: argument {position} must be {expected}, got {preview(value)}")


def string_argument(name: str, position: int, value: Any, *, bytes_max: int) -> str:
    """Return an argument that must be a string of at most `bytes_max` bytes."""
    if not isinstance(value, str):
        reject_argument(name, position, "a string", value)
    if len(value) > bytes_max or len(value.encode(errors="replace")) > bytes_max:
        raise too_large(name, bytes_max)
    return value


def too_large(name: str, bytes_max: int) -> ExpressionError:
    """Return the error for a value so large that processing it would block the worker."""
    message = (
        f"${name}: the value exceeds the limit of {bytes_max} bytes (expression_function_bytes_max)"
    )
    return function_error(message, limit=True)


def preview(value: Any) -> str:
    """Return the start of an argument as JSON, for an error message."""
    if value is None:
        return "nothing or null"
    if callable(value):
        return "a function"
    serialized = orjson.dumps(value, default=str).decode()
    return (
        serialized if len(serialized) <= _PREVIEW_LENGTH else f"{serialized[:_PREVIEW_LENGTH]}..."
    )
