"""The error for a value that does not fit its shape."""

from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

MISSING: Final = object()
_SHOWN_LENGTH_MAX: Final = 80


class Mismatch(NamedTuple):
    """One place at which a value does not fit. `value` is `MISSING` for an absent field."""

    location: tuple[str | int, ...]
    value: Any
    expected: str

    @property
    def path(self) -> str:
        """The location as in `lines[1].price`, or `$` for the whole value."""
        parts = (f"[{part}]" if isinstance(part, int) else f".{part}" for part in self.location)
        return "".join(parts).removeprefix(".") or "$"

    @property
    def reason(self) -> str:
        """The expectation and the value, without the path."""
        return f"expected {self.expected}, got {show(self.value)}"

    def __str__(self) -> str:
        return f"{self.path}: {self.reason}"


def show(value: Any) -> str:
    """Return a short description of a value for an error message."""
    if value is MISSING:
        return "nothing"
    if value is None or isinstance(value, bool):
        return {None: "null", True: "true", False: "false"}[value]
    if isinstance(value, list):
        return f"a list of {len(value)} item{'' if len(value) == 1 else 's'}"
    if isinstance(value, dict | bytes):
        return "an object" if isinstance(value, dict) else "binary data"
    text = str(value)
    if len(text) > _SHOWN_LENGTH_MAX:
        text = f"{text[:_SHOWN_LENGTH_MAX]}..."
    return f'"{text}"' if type(value) is str else text


def mismatch_error(mismatches: Sequence[Mismatch], schema: str = "") -> StepError:
    """Return the step error that reports the first mismatch and names some others."""
    first = mismatches[0]
    notes = [f"schema {schema}"] if schema else []
    if len(mismatches) > 1:
        notes.append(f"also wrong: {', '.join(other.path for other in mismatches[1:6])}")
    return StepError(
        f"{first} ({'; '.join(notes)})" if notes else str(first),
        error_class=ErrorClass.DATA,
        error_code="schema_mismatch",
        schema=schema,
        path=first.path,
        value=show(first.value),
        expected=first.expected,
    )
