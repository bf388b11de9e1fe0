"""On a site, apply a delayed order from the hub unless the site has decided otherwise."""

from collections.abc import Iterator
from typing import Final

import structlog

from molecule.cluster.handlers.administration import pause_records
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import AccessRecord
from molecule.hybrid.deployment import site_policy
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.orders.records import INTERRUPTIONS, Subject, intent_of, pause_of
from molecule.hybrid.relay.site_operations import SiteOperations
from molecule.model.codec import lossless_json
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.hybrid.link_call_types import HUB, LinkMessage
from molecule.model.hybrid.orders import PAUSES_MAX, DelayedOperation, OrdersRequest
from molecule.node.access.records.record_store import RecordKind
from molecule.node.access.records.site_attachment_records import is_from_hub
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_RECORDING: Final = RecordKind("last_pause_since", bool)
"""Its time is the start of the site's `pause_records`. An earlier resume has left no trace."""


def reason_to_ignore(
    *,
    is_pause: bool,
    interrupts: bool,
    given_at_ms: int,
    last: AccessRecord | None,
    paused_by: str | None,
) -> str:
    """Return why a site ignores an order; empty if it applies the order.

    `last` is the subject's last pause or resume, and `paused_by` the author of its current pause.
    """
    is_superseded = last is not None and last.changed_at_ms > given_at_ms
    value = last.value if last else b""
    if paused_by is None:
        # Without a resume, the pause has vanished with a process that was deleted and added again.
        return "it was resumed later" if is_superseded and value == pause_records.RESUMED else ""
    if is_superseded:
        return "it was paused later"
    is_local = value == pause_records.PAUSED_LOCALLY or not is_from_hub(paused_by)
    # A plain pause would weaken the site's own freeze or stop.
    return "it was paused at this site" if is_local and not (is_pause and interrupts) else ""


async def apply(
    context: HybridContext, operations: SiteOperations, hub: str, request: DelayedOperation
) -> LinkMessage:
    """Carry out an order as a relayed request, so that the site's policy applies."""
    state = context.state()
    arguments = lossless_json.loads_stored(request.body or b"{}")
    if (intent := intent_of(request.operation, request.name, arguments)) is None:
        raise InvalidInput("an order must be a pause or a resume")
    name = pause_records.record_name(*intent.subject)
    given_at_ms = max(wall_ms(), state.time_ms) - request.age_ms
    if request.is_repeat and not _needs_repeat(context, intent.subject, given_at_ms):
        return LinkMessage()
    pause = pause_of(state, intent.subject)
    reason = reason_to_ignore(
        is_pause=intent.is_pause,
        interrupts=request.operation in INTERRUPTIONS,
        given_at_ms=given_at_ms,
        last=state.access.get(pause_records.KIND, name),
        paused_by=pause.actor if pause else None,
    )
    if reason:
        _log.info("hub_order_ignored", action=request.operation, name=name, reason=reason)
    else:
        await operations.call(hub, request)
    return LinkMessage()


def _needs_repeat(context: HybridContext, subject: Subject, given_at_ms: int) -> bool:
    """Return whether the site may have lost or missed a pause. Raises if it cannot tell."""
    state = context.state()
    is_foreign = site_policy.ownership_refusal(state, context.residency, subject.environment)
    if is_foreign or pause_of(state, subject):
        return False
    has_record = state.access.get(pause_records.KIND, pause_records.record_name(*subject))
    since = state.access.get(_RECORDING.name, HUB)
    is_recorded = has_record or (since and since.changed_at_ms <= given_at_ms)
    if not is_recorded and subject in _subjects(state):
        raise Conflict(
            "the site cannot tell whether it was resumed there, because the pause is older than "
            "its records; pause it again, or resume it with --site"
        )
    return True


def recording_changes(state: ClusterState) -> list[c.AccessChange]:
    """Return the change that notes from when the site has recorded every resume."""
    if state.access.get(_RECORDING.name, HUB):
        return []
    return [_RECORDING.put(HUB, value=True)]


def orders_request(context: HybridContext) -> OrdersRequest:
    """Return the request that names the pauses which hubs have given to this site."""
    state = context.state()
    paused = [
        each
        for each in _subjects(state)
        if (pause := pause_of(state, each)) and is_from_hub(pause.actor)
        if not site_policy.ownership_refusal(state, context.residency, each.environment)
    ]
    return OrdersRequest.model_validate({"pauses": [*map(tuple, paused[:PAUSES_MAX])]})


def _subjects(state: ClusterState) -> Iterator[Subject]:
    for each in state.deployments.values():
        if not each.is_deleted:
            yield Subject(each.environment, "process", each.process)
            yield Subject(each.environment, "trigger", each.process)
    yield from (Subject(environment, "connection", name) for environment, name in state.connections)
