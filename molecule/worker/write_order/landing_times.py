"""Compute for how long an interrupted write can still reach its target.

A database ends the transaction of a lost client, and a `once` effect keeps its turn through its
intent. Only an HTTP server goes on with a request whose sender has left.
"""

from molecule.definition.process.model import OrderedWrite, WriteOrder
from molecule.engine.operations import retries
from molecule.engine.protocol.events import Event, RequestFailed
from molecule.engine.protocol.http_statuses import GATEWAY_CODES, code_of
from molecule.model.effect import Effect


def of_request(plans: WriteOrder, plan: OrderedWrite, timeout_ms: int) -> int:
    """Return the time for a request of this step, or 0 if its record needs no lock."""
    is_ordered = plan.step.effect is not Effect.ONCE and not plans.allows_overlap
    return timeout_ms if plan.step.is_over_http and (plan.stores_versions or is_ordered) else 0


def of_process(plans: WriteOrder, default_timeout_ms: int) -> int:
    """Return the longest time of any step."""
    each = (
        of_request(plans, one, one.step.timeout_ms or default_timeout_ms)
        for one in plans.writes.values()
    )
    return max(each, default=0)


def remaining(within_ms: int, event: Event) -> int:
    """Return what is left of that time after a request has ended with this event."""
    if not (within_ms and isinstance(event, RequestFailed)):
        return 0
    failure = event.failure
    if retries.is_certainly_not_done(failure, sent=event.sent):
        return 0
    # A gateway's error says nothing about the server behind it. Any other answer ends a request.
    if failure.response and code_of(failure) not in GATEWAY_CODES:
        return 0
    return max(within_ms - event.duration_us // 1_000, 0)
