"""The definition of functions that expressions can call in addition to JSONata's own.

A function is written in Python (most of those that this package adds) or in JSONata (those in a
repository's `functions/` folder, and a few built-in ones).

Invariant: a function is pure and raises an error instead of returning an inexact result.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final, NoReturn

import orjson

from molecule.expression.engine import Fault

_SHOWN_LENGTH: Final = 60


@dataclass(frozen=True, slots=True)
class Function:
    """A function `$name(...)`, implemented by either `call` (Python) or `source` (JSONata).

    A null or missing argument reaches `call` as None, and returning None means no result. A
    function whose name starts with `_` can be called only by other functions.
    """

    name: str
    least: int
    most: int
    """The minimum and maximum number of arguments."""
    call: Callable[..., Any] | None = None
    source: str = ""
    file: str = ""
    """The repository file that defines a user-written function."""

    def called(self, *given: Any) -> Any:
        """Check the argument count and call the implementation. Raises `ExpressionError`."""
        if self.call is None or not self.least <= len(given) <= self.most:
            raise fault(f"${self.name}: {self.takes}, got {len(given)}")
        return self.call(*given)

    @property
    def takes(self) -> str:
        """The accepted number of arguments, as a phrase for error messages."""
        return takes(self.least, self.most)


def takes(least: int, most: int) -> str:
    """Return a phrase such as "takes 1 to 2 arguments"."""
    numbers = str(most) if least == most else f"{least} to {most}"
    return f"takes {numbers} argument{'' if numbers == '1' else 's'}"


def fault(message: str, *, limit: bool = False) -> Fault:
    """Return the error that a function raises for invalid arguments."""
    return Fault(message, code="function", position=None, limit=limit)


def refuse(name: str, place: int, wanted: str, value: Any) -> NoReturn:
    """Raise an error for the invalid argument at the 1-based `position`."""
    raise fault(f"${name}: argument {place} must be {wanted}, got {_shown(value)}")


def text(name: str, place: int, value: Any, *, bytes_max: int) -> str:
    """Return an argument that must be a string of at most `bytes_max` bytes."""
    if not isinstance(value, str):
        refuse(name, place, "a string", value)
    if len(value) > bytes_max or len(value.encode(errors="replace")) > bytes_max:
        raise too_large(name, bytes_max)
    return value


def too_large(name: str, bytes_max: int) -> Fault:
    """Return the error for a value so large that processing it would block the worker."""
    told = (
        f"${name}: the value exceeds the limit of {bytes_max} bytes (expression_function_bytes_max)"
    )
    return fault(told, limit=True)


def _shown(value: Any) -> str:
    if value is None:
        return "nothing or null"
    if callable(value):
        return "a function"
    told = orjson.dumps(value, default=str).decode()
    return told if len(told) <= _SHOWN_LENGTH else f"{told[:_SHOWN_LENGTH]}..."
