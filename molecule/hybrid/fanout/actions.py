"""Carry out an action at every cluster that runs its environment or process."""

from collections.abc import Awaitable, Sequence
from contextlib import nullcontext

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.hybrid.fanout import states
from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.fanout.opt_ins import READ_OPT_INS, OptInQuery
from molecule.hybrid.fanout.replies import Json, Replies
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.orders.recording import OrderRecorder
from molecule.hybrid.routing import CallRouter
from molecule.model.errors import MoleculeError, NotFound
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.declaration.placement import Reach
from molecule.model.operations.request_fields import used_fields
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import combined_requests
from molecule.wire.v1 import door_pb2 as d


async def apply_everywhere(
    clusters: Clusters,
    call: ApiCall,
    resource: Resource,
    targets: Sequence[str],
    unconfirmed: Sequence[str],
    *,
    context: HybridContext,
    is_standing: bool,
) -> Json:
    """Return the response with each cluster's result. Raises if a required cluster has failed."""
    operation, calls = call.operation, context.calls
    orders = OrderRecorder(context, clusters.actor, call, resource)
    with orders.auditing():
        replies = await clusters.act(operation, call.name, dict.fromkeys(targets, call.arguments))
        # These sites were asked only in case they still had the process.
        absent = {name for name in unconfirmed if isinstance(replies.errors.get(name), NotFound)}
        if remaining := [name for name in targets if name not in absent]:
            targets = remaining
            replies.errors = {
                name: one for name, one in replies.errors.items() if name not in absent
            }
        await orders.record({**dict.fromkeys(replies.views), **replies.errors})
    own = replies.views.get(HUB)
    # A caller whose grants name sites does not decide for the sites that are attached later.
    may_record = policy.allows(clusters.actor, operation.permission, resource)
    if is_standing and HUB not in targets and (replies.views or orders.deferred) and may_record:
        # A record of success would contradict that of the waiting order.
        with combined_requests.already_recorded() if orders.deferred else nullcontext():
            recorded = await clusters.act(operation, call.name, {HUB: call.arguments})
        replies.errors |= recorded.found().errors
        own = recorded.views.get(HUB)
    exempt = await _exempt_sites(calls, call, resource, replies) if HUB in targets else ()
    if replies.errors.keys() - set(exempt):
        try:
            replies.require_applied()
        except MoleculeError as error:
            orders.explain(error)
            raise
    view, results = own or replies.views[targets[0]], replies.results()
    if layout := states.LAYOUTS.get(operation.response):
        view = states.overlay(
            layout, view, replies, lambda name, _: targets if name == resource.environment else ()
        )
    if view.get("removed") is not None:
        view = view | {"removed": sum(one.get("removed") or 0 for one in replies.views.values())}
    return view | {"site_results": results}


async def apply_at_site(
    orders: OrderRecorder, site: str, sending: Awaitable[d.ReadReply]
) -> d.ReadReply:
    """Return one site's reply to a pause or a resume, which is stored if the site is offline."""
    with orders.auditing():
        try:
            reply = await sending
        except MoleculeError as error:
            await orders.record({site: error})
            orders.explain(error)
            raise
    await orders.record({site: None})
    return reply


async def _exempt_sites(
    calls: CallRouter, call: ApiCall, resource: Resource, replies: Replies
) -> Sequence[str]:
    """Return the sites that do not fail an action which a hub has applied to its own work.

    For a site that has not opted in, the hub changes only its own queue, table, log level or
    breaker. A pause, freeze or stop is never exempt, because
    its success would suggest that the work has ended everywhere.
    """
    operation, relay = call.operation, call.operation.relay
    if not replies.errors or HUB not in replies.views or relay is None:
        return ()
    opt_in = relay.opt_in if relay.reach is Reach.EVERY else None
    fields = used_fields(operation, call.arguments)
    if not (opt_in := opt_in or next((one.opt_in for one in fields if one.opt_in), None)):
        return ()
    query = OptInQuery(opt_in=opt_in, environment=resource.environment, sites=tuple(replies.errors))
    try:
        return (await calls.call_leader(READ_OPT_INS, query)).lacking
    except MoleculeError:
        return ()  # Without the leader's answer, no site is exempt.
