"""Tell the outage of a target from the failure of one record.

A record that always fails must not hold back all other work. An error that could have either cause
is therefore compared with requests that do not contain the record, and with other records.
"""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.http_statuses import GATEWAY_CODES, code_of
from molecule.engine.protocol.outage_waits import WaitLimits
from molecule.model.effect import Blame, ErrorClass

TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
UNAUTHORIZED: Final = "http_401"
_THROTTLING_CODES: Final = frozenset({"http_403", "http_429", "http_503", "http_507", "http_529"})
"""A 403 is transient only if it has `Retry-After`, and a GraphQL error only for throttling."""
_PROBES_PER_TRIP: Final = 4


class Verdict(Enum):
    """How a request continues after an error that may be an outage."""

    OPEN_BREAKER = auto()
    """It waits, and so do the other requests of the connection."""
    WAIT_ALONE = auto()
    """It waits, and the next request tries the target."""
    BLAME_RECORD = auto()
    """It uses up a try."""


@dataclass(frozen=True, slots=True)
class Evidence:
    """The facts about an error that the connection's test has not confirmed as an outage."""

    blame: Blame
    probes: int = 0
    is_overdue: bool = False
    """The request has held back other records for as long as it may."""
    fails_without_record: bool = False
    others_succeed: bool = False
    others_wait: bool = False


def blame_of(failure: Failure) -> Blame | None:
    """Return the cause that the connector has declared, or that an HTTP status implies."""
    if failure.is_login_rejected:
        return Blame.CREDENTIAL
    if failure.blame is not None:
        return failure.blame
    code = code_of(failure)
    if failure.error_class not in TRANSIENT:
        return Blame.EITHER if code == UNAUTHORIZED else None
    if code in _THROTTLING_CODES or failure.code == "graphql_error":
        return Blame.OVERLOAD
    return Blame.EITHER if code in GATEWAY_CODES else None


def is_overdue(failure: Failure, limits: WaitLimits, *, waited_ms: int) -> bool:
    """Return whether a request has waited as long as an unconfirmed outage justifies."""
    limit_ms = None
    if blame_of(failure) is Blame.EITHER:
        limit_ms = limits.ambiguous_ms
    elif failure.blame is None or failure.code == "storage":
        # Some APIs answer 429 or 503 for one locked record, and one file can exceed a disk.
        limit_ms = limits.throttled_ms
    return limit_ms is not None and waited_ms >= limit_ms


def decide(evidence: Evidence) -> Verdict:
    """Decide about an error whose blame is `EITHER` or `OVERLOAD`."""
    is_singled_out = evidence.blame is Blame.EITHER and evidence.others_succeed
    if (is_singled_out or evidence.is_overdue) and not evidence.fails_without_record:
        return Verdict.BLAME_RECORD
    # The oldest request is always the first probe, so it has to give the others a turn. It still
    # opens the breaker at times, or each round would try the whole backlog.
    has_others = evidence.others_wait or evidence.others_succeed
    if has_others and evidence.probes % _PROBES_PER_TRIP:
        return Verdict.WAIT_ALONE
    return Verdict.OPEN_BREAKER
