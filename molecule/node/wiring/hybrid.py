"""Construct the features of hubs and sites, and connect them to the other voters."""

import hashlib
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.config import NodeConfig
from molecule.hybrid import background_loops
from molecule.hybrid.administration.handlers import NodeAdministration
from molecule.hybrid.administration.own_node import OwnNode
from molecule.hybrid.deployment.actions import DeploymentActions
from molecule.hybrid.deployment.plan_checks import PlanChecks
from molecule.hybrid.deployment.reconciler import Reconciler
from molecule.hybrid.deployment.rollout_views import RolloutViews
from molecule.hybrid.deployment.site_credentials import SiteCredentialActions
from molecule.hybrid.deployment.site_receiver import SiteReceiver
from molecule.hybrid.events.delivery import Delivery
from molecule.hybrid.events.hub_router import HubRouter
from molecule.hybrid.events.outbox_api import OutboxQueries
from molecule.hybrid.events.receiver import EventReceiver
from molecule.hybrid.events.recipient_api import RecipientApi
from molecule.hybrid.events.sender import EventSender
from molecule.hybrid.fanout import opt_ins, report_hints
from molecule.hybrid.fanout.router import SiteRouter
from molecule.hybrid.feature_interface import Feature, HybridContext
from molecule.hybrid.link import hub_ca_and_addresses
from molecule.hybrid.link.ca_rotation import CaRotation
from molecule.hybrid.link.hub_actions import HubActions
from molecule.hybrid.link.hub_server import HubServer
from molecule.hybrid.link.listener import Listener
from molecule.hybrid.link.site_actions import SiteActions
from molecule.hybrid.link.status import READ_LINK_STATES, LinkStatuses
from molecule.hybrid.link.uplink import UplinkKeeper
from molecule.hybrid.listeners.link_capacity import LinkShare
from molecule.hybrid.listeners.site_listeners import SiteListeners
from molecule.hybrid.local_api import ApiService
from molecule.hybrid.monitoring import metrics
from molecule.hybrid.monitoring.leader_queries import READ_SITES, LeaderQueries
from molecule.hybrid.monitoring.queries import SiteQueries
from molecule.hybrid.monitoring.report_store import SITE_REPORTS, ReportStore
from molecule.hybrid.monitoring.reporter import Reporter
from molecule.hybrid.orders import receiver as order_receiver
from molecule.hybrid.orders.delivery import OrderDelivery
from molecule.hybrid.orders.withdrawal import OrderWithdrawal
from molecule.hybrid.policy.actions import PolicyActions
from molecule.hybrid.recovery.actions import RecoveryActions
from molecule.hybrid.relay.hub_relay import HubRelay
from molecule.hybrid.relay.site_executions import SiteExecutions
from molecule.hybrid.relay.site_operations import SiteOperations
from molecule.hybrid.relay.site_policy import SitePolicy
from molecule.hybrid.residency import Residency
from molecule.hybrid.routing import CallRouter
from molecule.hybrid.upgrades.hub_actions import SiteUpgradeActions
from molecule.hybrid.upgrades.hub_rollout import HubRollout
from molecule.hybrid.upgrades.link_proof import LinkProof
from molecule.hybrid.upgrades.node_upgrader import NodeUpgrader
from molecule.hybrid.upgrades.site_coordinator import SiteCoordinator
from molecule.model.errors import NoLeader
from molecule.model.hybrid import listeners, orders, relay
from molecule.model.hybrid.events import (
    DELIVER_ENCRYPTED,
    DELIVER_EVENTS,
    GET_OUTBOX_ERRORS,
    GET_RECIPIENT,
)
from molecule.model.hybrid.link_call_types import BinaryMessage, LinkMessage
from molecule.model.hybrid.report import SEND_REPORT
from molecule.model.hybrid.upgrades import WORKER_NODE_METHODS
from molecule.node.access.peer_access import PeerAccess
from molecule.node.access.request_guard import RequestGuard
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication.freshness import ReplicaFreshness
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.rpc.link_methods import LeaderCallService, call_leader
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.server import PeerServer
from molecule.support.release_folder import ReleaseFolder
from molecule.wire.v1.site_link_pb2 import LinkFrame


def build_call_router(
    config: NodeConfig,
    addresses: MemberAddresses,
    channels: PeerChannels,
    *,
    leader: Callable[[], str | None],
    epoch: Callable[[], int | None],
    residency: Residency,
) -> CallRouter:
    """Construct the router for calls to the leader, to sites and to the hub."""

    async def send_to_node(node: str, call: LinkFrame) -> LinkFrame:
        address = addresses.address_of(node)
        if address is None:
            raise NoLeader(f"the address of node {node} is unknown")
        return await call_leader(channels.channel_to(node, address), call)

    return CallRouter(
        node=config.id,
        leader=leader,
        is_leading=lambda: epoch() is not None,
        send_to_node=send_to_node,
        filter_site_error=residency.filter_error,
    )


def serve_leader_calls(server: PeerServer, calls: CallRouter, access: PeerAccess) -> None:
    """Accept calls from the other voters. A worker node must not reach a site."""

    async def handle(node: str, call: LinkFrame) -> LinkFrame:
        if call.site or call.method not in WORKER_NODE_METHODS:
            await access.require_member(node, "use the links to sites")
        return await calls.handle_from_voter(node, call)

    LeaderCallService(handle).register(server)


class HybridComponents:
    """The features of hubs and sites on this node."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._features = [build(context) for build in _FEATURE_BUILDERS]
        self.handlers = [owner for feature in self._features for owner in feature.handlers]

    def build_relay(self, guard: RequestGuard) -> HubRelay:
        """Construct the handler of the API requests that name a site."""
        return HubRelay(self._context, guard)

    def build_entry(
        self, guard: RequestGuard, service: ApiService, freshness: ReplicaFreshness
    ) -> ApiService:
        """Return the service for the gateway, which on a hub first finds each request's sites."""
        if self._context.config.hub is None:
            return service
        return SiteRouter(self._context, guard, service, freshness)

    async def run(self) -> None:
        """Run the features' background loops until cancelled."""
        await background_loops.run(self._context, self._features)


def build_link(context: HybridContext) -> Feature:
    """Construct the handlers and loops of enrolment and the link."""

    async def read_states(_voter: str, _request: LinkMessage) -> LinkStatuses:
        return LinkStatuses(links=context.link_states.all())

    context.calls.from_voters.serve(READ_LINK_STATES, read_states)
    handlers = (
        HubActions(context),
        SiteActions(context),
        CaRotation(context),
        PolicyActions(context),
    )
    uplink = UplinkKeeper(context)
    settings = context.config.hub
    if settings is None:
        return Feature(handlers=handlers, on_site_leader=(uplink.run,))
    server = HubServer(context, settings)
    return Feature(
        handlers=handlers,
        on_hub_voter=(
            Listener(context, settings, server.serve).run,
            partial(hub_ca_and_addresses.publish_address, context, settings),
        ),
        on_hub_leader=(server.lead, server.announce_changes),
        on_site_leader=(uplink.run,),
    )


def _build_deployment(context: HybridContext) -> Feature:
    """Construct the handlers and the reconciler of central deployment."""
    reconciler = Reconciler(context)
    RolloutViews(context, reconciler).register()
    SiteReceiver(context).register()
    PlanChecks(context).register()
    return Feature(
        handlers=(
            DeploymentActions(context),
            RecoveryActions(context),
            SiteCredentialActions(context),
        ),
        on_hub_leader=(reconciler.run,),
    )


def _build_relay(context: HybridContext) -> Feature:
    """Register the handlers with which a site serves the API requests that its hub relays.

    The hub's side, `HubRelay`, belongs to the gateway service.
    """
    # Every voter has this file and the hub does not, so aliases survive a failover.
    secret = Path(context.config.admin_token_file).read_bytes().strip().lower()
    policy = SitePolicy(context, hashlib.sha256(b"alias " + secret).digest())
    operations, executions = SiteOperations(context, policy), SiteExecutions(context, policy)
    table = context.calls.from_hub
    table.serve(relay.CALL_OPERATION, operations.call, filters_own_errors=True)
    apply_order = partial(order_receiver.apply, context, operations)
    table.serve(orders.APPLY_ORDER, apply_order, filters_own_errors=True)
    table.serve(relay.SUBMIT_EXECUTIONS, executions.submit, filters_own_errors=True)
    table.serve(relay.AWAIT_EXECUTIONS, executions.wait, filters_own_errors=True)
    return Feature()


def _build_orders(context: HybridContext) -> Feature:
    """Construct a hub's delivery of the pauses and resumes that its sites have missed."""
    delivery = OrderDelivery(context)
    context.calls.from_sites.serve(orders.REQUEST_ORDERS, delivery.serve)
    withdrawal = OrderWithdrawal(context, delivery)
    context.calls.from_voters.serve(orders.DELETE_ORDER, withdrawal.delete)
    return Feature(handlers=[withdrawal], on_hub_leader=[delivery.run])


def _build_administration(context: HybridContext) -> Feature:
    """Construct the handlers that reach one voter's log, diagnostics and backups."""
    OwnNode(context).register()
    return Feature(handlers=[NodeAdministration(context)])


def _build_events(context: HybridContext) -> Feature:
    """Construct the sender and the receiver of events, and the API of the outbox."""
    receiver = EventReceiver(context)
    router = HubRouter(context, receiver.accept)
    context.calls.from_sites.serve(GET_RECIPIENT, router.describe)
    context.calls.from_sites.serve(DELIVER_EVENTS, router.route)
    context.calls.from_sites.serve(DELIVER_ENCRYPTED, router.route_encrypted)
    context.calls.from_hub.serve(DELIVER_ENCRYPTED, receiver.encrypted_at_site)
    context.calls.from_hub.serve(DELIVER_EVENTS, receiver.at_site)
    sender = EventSender(context, Delivery(context, router))
    context.calls.from_voters.serve(GET_OUTBOX_ERRORS, sender.report_errors)
    handlers = [OutboxQueries(context), RecipientApi(context)]
    if context.config.hub is not None:
        return Feature(handlers=handlers, on_hub_leader=[sender.run])
    return Feature(handlers=handlers, on_site_leader=[sender.run])


def _build_listeners(context: HybridContext) -> Feature:
    """Register the link handlers that carry requests from a hub to a site's listeners.

    The hub's entry, `HubListeners`, belongs to the gateway service.
    """
    calls = context.calls
    share = LinkShare(calls.links)

    async def send_to_site(_voter: str, call: listeners.ListenerCall) -> BinaryMessage:
        # Only the leader can limit the requests of all voters together.
        with share.slot(
            call.site, is_authenticated=call.caller is not None, size_bytes=len(call.body)
        ):
            within_s = call.within_ms / 1000
            return await calls.call(call.site, listeners.CALL_LISTENER, call, within_s=within_s)

    if context.config.hub is not None:
        calls.from_voters.serve(listeners.CALL_LISTENER, send_to_site)
    site = SiteListeners(context, share)
    calls.from_hub.serve(listeners.LIST_ROUTES, site.routes)
    calls.from_hub.serve(listeners.CALL_LISTENER, site.call, filters_own_errors=True)
    return Feature()


def _build_monitoring(context: HybridContext) -> Feature:
    """Construct the reporting of a site, and the hub's store, queries and metrics."""
    reports = ReportStore(
        context.records,
        stored_names=lambda: list(context.state().access.kinds.get(SITE_REPORTS.name, ())),
        connected=context.calls.links,
        certificate_expiry=lambda site: (
            context.link_states.get(site).certificate_expires_at_ms or 0
        ),
        actor=Actor(ActorKind.NODE, context.config.id),
        now_ms=wall_ms,
    )
    queries = LeaderQueries(context, reports)
    context.calls.from_sites.serve(SEND_REPORT, reports.receive, is_paced=True)
    context.calls.from_voters.serve(READ_SITES, queries.serve)
    hints = partial(report_hints.serve, context, reports)
    context.calls.from_voters.serve(report_hints.READ_HINTS, hints)
    context.calls.from_voters.serve(opt_ins.READ_OPT_INS, partial(opt_ins.serve, reports))
    return Feature(
        handlers=[SiteQueries(context, queries)],
        on_hub_leader=[reports.run, partial(metrics.export_sites, context, queries)],
        on_site_leader=[Reporter(context).run, partial(metrics.export_hub_link, context)],
    )


def _build_upgrades(context: HybridContext) -> Feature:
    """Construct the hub's and the site's parts of an upgrade from the hub."""
    rollout, releases = HubRollout(context), ReleaseFolder.of_this_program()
    rollout.register()
    SiteCoordinator(context, releases).register()
    return Feature(
        handlers=[SiteUpgradeActions(context)],
        on_voter=[
            NodeUpgrader(Path(context.config.data), context.calls, releases).run,
            LinkProof(context, releases).run,
        ],
        on_hub_voter=[rollout.mirror],
        on_hub_leader=[rollout.lead],
    )


def build_worker_upgrader(
    config: NodeConfig,
    addresses: MemberAddresses,
    channels: PeerChannels,
    leader: Callable[[], str | None],
) -> NodeUpgrader:
    """Construct the only part of a site that a worker node runs."""
    calls = build_call_router(
        config,
        addresses,
        channels,
        leader=leader,
        epoch=lambda: None,
        residency=Residency(config.site),
    )
    return NodeUpgrader(Path(config.data), calls, ReleaseFolder.of_this_program())


_FEATURE_BUILDERS: Final = (
    build_link,
    _build_deployment,
    _build_relay,
    _build_orders,
    _build_events,
    _build_listeners,
    _build_monitoring,
    _build_upgrades,
    _build_administration,
)
