"""Read the reason that an operator gives for a change."""

from collections.abc import Mapping

from molecule.config import Limits
from molecule.model.errors import LimitExceeded


def read(fields: Mapping[str, object], limits: Limits) -> str:
    """Return the `reason` field, or an empty string if there is none.

    Raises `LimitExceeded` if it is longer than `reason_length_max`.
    """
    reason = str(fields.get("reason", ""))
    limit = limits.reason_length_max
    if len(reason) > limit:
        raise LimitExceeded(limit="reason_length_max", allowed=limit, asked=len(reason))
    return reason
