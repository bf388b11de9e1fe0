"""The error with which the gateway and the node process shed a submission."""

from typing import Final

from molecule.model.errors import Overloaded

LIMIT: Final = "submissions_in_flight_max"


def error(allowed: int) -> Overloaded:
    """Return the error for a submission beyond `submissions_in_flight_max`."""
    return Overloaded(
        "submissions arrive faster than this node can answer them (submissions_in_flight_max): "
        "retry later",
        limit=LIMIT,
        allowed=allowed,
    )
