"""Build the error for a request that does not match what its listener declares."""

from typing import Final

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_FIELD_LENGTH_MAX: Final = 200


def refusal(location: str, field: str, reason: str, *, message: str = "") -> StepError:
    """Return the error for a field in the `path`, `query` or `body`. The whole body is `$`."""
    field = field[:_FIELD_LENGTH_MAX]
    subject = f"the {location} parameter {field}"
    if location == "body":
        subject = "the body" if field == "$" else f"the body field {field}"
    return StepError(
        message or f"{subject} is invalid: {reason}",
        error_class=ErrorClass.DATA,
        error_code="schema",
        **{"in": location, "field": field},
    )
