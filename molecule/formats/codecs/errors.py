"""The errors of the codecs."""

from typing import Any, Self

from molecule.formats.schemas.mismatch import Mismatch
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.optional_extras import install_hint


class Undecodable(ValueError):
    """The bytes are not an encoding of the schema."""


class Misfit(ValueError):
    """A value does not fit its schema."""

    def __init__(self, value: Any, expected: str) -> None:
        self.mismatch = Mismatch((), value, expected)

    def within(self, *location: str | int) -> Self:
        """Put the enclosing field or index in front of the path."""
        self.mismatch = self.mismatch._replace(location=location + self.mismatch.location)
        return self

    def __str__(self) -> str:
        return str(self.mismatch)


def missing_extra(extra: str) -> StepError:
    """Return the error for a format whose libraries are not installed."""
    return StepError(
        f"format {extra} requires a library that is missing here: {install_hint(extra)}",
        error_class=ErrorClass.PERMANENT,
        error_code="missing_library",
    )
