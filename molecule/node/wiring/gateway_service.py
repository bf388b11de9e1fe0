"""Construct the gateway service with all its query and action handlers."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits, NodeConfig
from molecule.hybrid.deployment.actions import attached_sites
from molecule.hybrid.deployment.plan_checks import PlanChecks
from molecule.hybrid.deployment.site_placement import SitePlacement
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.key_store import KeyStore
from molecule.hybrid.link.outbound_addresses import hub_hops
from molecule.hybrid.local_api import LocalApi
from molecule.hybrid.moves.hub_planner import HubPlanner
from molecule.hybrid.residency import Residency
from molecule.hybrid.routing import CallRouter
from molecule.hybrid.site_table.actions import SiteTableActions
from molecule.hybrid.site_table.connection_tests import SiteConnectionTests
from molecule.hybrid.site_table.queries import SiteTable
from molecule.node.access.authorizer import Authorizer
from molecule.node.access.encryption import EncryptionHandlers
from molecule.node.access.identity.second_factors import SecondFactors
from molecule.node.access.master_key_check import VoterKeys
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import RequestGuard
from molecule.node.access.rights_directory import RightsDirectory
from molecule.node.access.work_credentials import WorkCredentials
from molecule.node.actions.administration.alerts import AlertActions
from molecule.node.actions.administration.backup_restore import BackupRestoreActions
from molecule.node.actions.administration.backup_setup import BackupSetup
from molecule.node.actions.administration.drain import DrainActions
from molecule.node.actions.administration.key_reconciliation import KeyReconciliation
from molecule.node.actions.administration.membership import Change, MembershipActions
from molecule.node.actions.administration.upgrades import UpgradeActions
from molecule.node.actions.deployments.apply_plan import ApplyPlanner
from molecule.node.actions.deployments.deploy import Deployer, SiteChecks
from molecule.node.actions.deployments.promote_rollback import VersionActions
from molecule.node.actions.deployments.undeploy import ProcessDeleter
from molecule.node.actions.executions.approvals import ApprovalActions
from molecule.node.actions.executions.bulk import BulkActions
from molecule.node.actions.executions.bulk_runner import BulkRunner
from molecule.node.actions.executions.dead_letters import DeadLetterActions
from molecule.node.actions.executions.executions import ExecutionActions
from molecule.node.actions.executions.recovery import RecoveryActions
from molecule.node.actions.executions.signals import SignalActions
from molecule.node.actions.repair.planning import Repairs
from molecule.node.actions.repair.sources import RepairSources
from molecule.node.actions.resources.connections import ConnectionActions
from molecule.node.actions.resources.credential_bindings import BindingHandlers
from molecule.node.actions.resources.credentials import CredentialActions
from molecule.node.actions.resources.operator_controls import OperatorControls
from molecule.node.actions.resources.outbound_lists import OutboundLists
from molecule.node.actions.resources.processes import ProcessActions
from molecule.node.actions.resources.replications import ReplicationActions
from molecule.node.actions.resources.sync_links import SyncLinkActions
from molecule.node.actions.resources.syncs import SyncActions
from molecule.node.actions.resources.tables import TableActions
from molecule.node.actions.router import ActionRouter
from molecule.node.agent.activity_reports import NodeActivity
from molecule.node.backup.runner import BackupRunner
from molecule.node.certificates.manager import CertificateManager
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.package_cache import StoredPackages
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.documents.replica_locator import ReplicaLocator
from molecule.node.erasure.sources import Sources
from molecule.node.leader.connection_tests import ClusterConnectionTest
from molecule.node.leader.standby_barrier import AskStandby
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.node.membership.manager import MembershipManager
from molecule.node.monitoring.diagnostics import LocalNodeQueries
from molecule.node.notifications.failure_messages import FailureMessages
from molecule.node.notifications.notifier import Notifier
from molecule.node.notifications.routes import NotificationRoutes
from molecule.node.queries.approvals import ApprovalQueries
from molecule.node.queries.connection_sessions import SessionsClient
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.freshness import ReplicaFreshness
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.replication.replica import Replica
from molecule.node.retention.operator_api import RetentionApi
from molecule.node.retention.scrub_api import ScrubApi
from molecule.node.services import gateway_calls
from molecule.node.services.gateway_service import GatewayService, Health
from molecule.node.services.submission_pipeline import SubmissionPipeline
from molecule.node.standby.operator_api import StandbyApi
from molecule.node.standby.promotion import StandbyPromoter
from molecule.node.standby.protection_api import ProtectionApi
from molecule.node.submission.listener_health import ListenerHealth
from molecule.node.submission.submitter import Submitter
from molecule.node.tenants.binding_store import BindingStore
from molecule.node.tenants.deployment_reviews import DeploymentReviews
from molecule.node.tenants.grant_store import GrantStore
from molecule.node.tenants.promotion_gate import PromotionGate
from molecule.node.wiring.audit import AuditComponents
from molecule.node.wiring.connections import build_connection_handlers
from molecule.node.wiring.design import build_design_handlers, build_replays
from molecule.node.wiring.erasure import ErasureComponents
from molecule.node.wiring.hybrid import HybridComponents
from molecule.node.wiring.identity import build_identity
from molecule.node.wiring.network import NetworkComponents
from molecule.node.wiring.quotas_and_promotions import build_tenants
from molecule.node.wiring.roles import build_role_handlers
from molecule.node.wiring.startup import LaunchParameters
from molecule.node.wiring.volatile import VolatileComponents
from molecule.node.workers.socket_service import serve_worker
from molecule.node.workers.streams import WorkerStreams
from molecule.rpc.local.frames import GATEWAY_SERVICE, WORKER_SERVICE
from molecule.rpc.local.server import LocalServer, Service
from molecule.scheduler.stalled_voters import StalledVoters
from molecule.storage.documents.store import DocumentStore
from molecule.storage.row_types import DeadLetterQuery, HistoryQuery
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.vault.vault import Vault
from molecule.wire.v1 import worker_pb2 as w


@dataclass(frozen=True, slots=True)
class GatewayDependencies:
    """The node components that the gateway service depends on."""

    config: NodeConfig
    replica: Replica
    store: StateStore
    forwarder: Forwarder
    submit: Submitter
    payloads: PayloadStore
    documents: DocumentStore
    replica_locator: ReplicaLocator
    backups: BackupRunner
    retention: RetentionApi
    protection: ProtectionApi
    scrubs: ScrubApi
    standby: StandbyApi
    ask_standby: AskStandby
    promoter: StandbyPromoter
    membership: MembershipManager
    change: Change
    addresses: MemberAddresses
    ask_worker: Callable[[w.WorkerRequest], Awaitable[w.WorkerReply]]
    leader: Callable[[], str | None]
    epoch: Callable[[], int | None]
    health: Health
    certificates: CertificateManager
    diagnostics: Callable[[], Awaitable[Mapping[str, Any]]]
    metrics: NodeMetrics
    freshness: ReplicaFreshness
    stalled_voters: Callable[[], StalledVoters]
    catch_up: Callable[[], Awaitable[None]]
    until_applied: Callable[[int], Awaitable[None]]
    volatile: VolatileComponents
    triggers: TriggerHealthClient
    connection_sessions: SessionsClient
    activity: NodeActivity
    test: ClusterConnectionTest
    network: NetworkComponents
    records: RecordStore
    rights: RightsDirectory
    voter_keys: VoterKeys
    calls: CallRouter
    residency: Residency
    on_token_used: Callable[[str], None]

    def state(self) -> ClusterState:
        """Return this node's replica of the cluster state."""
        return self.replica.state


def build_gateway_service(deps: GatewayDependencies) -> GatewayService:
    """Construct this node's gateway service."""
    barrier = _build_barrier(deps)
    identity = build_identity(
        admin_token_file=Path(deps.config.admin_token_file),
        state=deps.state,
        records=deps.records,
        rights=deps.rights,
        barrier=barrier,
        on_token_used=deps.on_token_used,
        freshness=deps.freshness,
        age_s=deps.freshness.current_age_s,
        security=deps.config.security,
        vault=Vault.of_node(deps.config),
        ldap=deps.config.ldap,
        on_ldap_probe=lambda url, is_up: deps.metrics.ldap_up.labels(url).set(is_up),
        oidc=deps.config.oidc,
    )
    audit = AuditComponents(
        deps.config,
        state=deps.state,
        store=deps.store,
        forwarder=deps.forwarder,
        barrier=barrier,
        epoch=deps.epoch,
        metrics=deps.metrics,
    )
    sources = _build_sources(deps)
    deployed = DeployedFiles(deps.state, sources)
    local_api = LocalApi()
    identity.authenticator.validators.insert(0, local_api.authenticate)
    hybrid_context = _build_hybrid_context(deps, sources, local_api)
    tenants = build_tenants(
        trusts_hub=deps.config.security.trust_hub,
        moves=HubPlanner(hybrid_context),
        ask_worker=deps.ask_worker,
        replays=build_replays(
            deps.state,
            deps.ask_worker,
            sources,
            deployed,
            records=deps.records,
            store=deps.store,
            limits=deps.config.limits,
        ),
        state=deps.state,
        records=deps.records,
        forwarder=deps.forwarder,
        payloads=deps.payloads,
        sources=sources,
        limits=deps.config.limits,
    )
    hybrid = HybridComponents(hybrid_context)
    deps.network.handlers.hub_hops = lambda: hub_hops(hybrid_context)
    site_placement = SitePlacement(hybrid_context, deps.network.advisor)
    site_placement.register()
    site_table = SiteTable(hybrid_context, deployed)
    erasure = _build_erasure(deps)
    access_handlers = (
        *erasure.handlers,
        *hybrid.handlers,
        site_table,
        *tenants.handlers,
        BackupSetup(
            config=deps.config, state=deps.state, records=deps.records, backups=deps.backups
        ),
        BindingHandlers(_build_bindings(deps)),
        *build_design_handlers(
            trusts_hub=deps.config.security.trust_hub,
            limits=deps.config.limits,
            state=deps.state,
            ask_worker=deps.ask_worker,
            sources=sources,
            deployed=deployed,
            records=deps.records,
            store=deps.store,
            payloads=deps.payloads,
            forwarder=deps.forwarder,
        ),
        *build_connection_handlers(
            trusts_hub=deps.config.security.trust_hub,
            state=deps.state,
            ask_worker=deps.ask_worker,
            sources=sources,
            deployed=deployed,
            deployer=_build_deployer(deps, sources, tenants.gate, deployed),
            credentials=_build_credential_actions(deps),
        ),
        ReplicationActions(
            forwarder=deps.forwarder, state=deps.state, test=deps.test, limits=deps.config.limits
        ),
        SyncLinkActions(deps.state, deps.forwarder),
        SyncActions(deps.replica, deps.submit, deps.store, deps.payloads),
        audit.queries,
        audit.streamer,
        deps.protection,
        deps.network.handlers,
        deps.standby,
        deps.promoter,
        *identity.handlers,
        *build_role_handlers(deps.records, deps.rights, identity.directory),
    )
    routes = NotificationRoutes(state=deps.state, settings=sources.settings)
    queries = _build_queries(deps, sources, routes, access_handlers)
    repairs = _build_repairs(deps, queries)
    authorizer = Authorizer(queries.locator, barrier.catch_up)
    guard = RequestGuard(identity.authenticator, authorizer, audit.auditor)
    local_api.service = service = GatewayService(
        guard=guard,
        relay=hybrid.build_relay(guard),
        background=(audit.run, hybrid.run, erasure.replay.run, *identity.background),
        pipeline=_build_pipeline(deps, guard, queries, repairs),
        actions=_build_actions(
            deps,
            sources,
            routes,
            queries,
            repairs,
            access_handlers=access_handlers,
            gate=tenants.gate,
            deployed=deployed,
            site_placement=site_placement,
            plan_checks=PlanChecks(hybrid_context),
            site_table=site_table,
        ),
        queries=queries,
        bulk_runner=_build_bulk_runner(deps, repairs),
        replica=deps.replica,
        health=deps.health,
        metrics=deps.metrics.render,
        notifier=_build_notifier(deps, routes, queries.approvals),
        listener_health=_build_listener_health(deps),
        freshness=deps.freshness,
    )
    service.entry = hybrid.build_entry(guard, service, deps.freshness)
    return service


def _build_pipeline(
    deps: GatewayDependencies, guard: RequestGuard, queries: QueryRouter, repairs: Repairs
) -> SubmissionPipeline:
    volatile = deps.volatile.build_dispatcher(deps.submit)
    return SubmissionPipeline(
        ask_standby=deps.ask_standby,
        guard=guard,
        repairs=repairs,
        submitter=deps.submit,
        queries=queries,
        replica=deps.replica,
        store=deps.store,
        payloads=deps.payloads,
        barrier=_build_barrier(deps),
        until_applied=deps.until_applied,
        limits=deps.config.limits,
        volatile=volatile.submit,
        volatile_group=volatile.submit_group,
        freshness=deps.freshness,
    )


def _build_hybrid_context(
    deps: GatewayDependencies, sources: SourceQueries, api: LocalApi
) -> HybridContext:
    return HybridContext(
        ask_standby=deps.ask_standby,
        config=deps.config,
        replica=deps.replica,
        store=deps.store,
        records=deps.records,
        forwarder=deps.forwarder,
        payloads=deps.payloads,
        sources=sources,
        ask_worker=deps.ask_worker,
        vault=Vault.of_node(deps.config),
        metrics=deps.metrics,
        leader=deps.leader,
        epoch=deps.epoch,
        voters=lambda: deps.addresses.voters,
        disks=deps.retention.disks,
        stalled_voters=deps.stalled_voters,
        catch_up=deps.catch_up,
        calls=deps.calls,
        api=api,
        residency=deps.residency,
    )


def _build_actions(
    deps: GatewayDependencies,
    sources: SourceQueries,
    routes: NotificationRoutes,
    queries: QueryRouter,
    repairs: Repairs,
    *,
    access_handlers: Sequence[object],
    gate: PromotionGate,
    deployed: DeployedFiles,
    site_placement: SitePlacement,
    plan_checks: PlanChecks,
    site_table: SiteTable,
) -> ActionRouter:
    config, forwarder, state = deps.config, deps.forwarder, deps.state
    limits = config.limits
    deploy = _build_deployer(deps, sources, gate, deployed, plan_checks.apply_warnings)
    planner = ApplyPlanner(
        node=config.id,
        deployer=deploy,
        gate=gate,
        sources=sources,
        state=state,
        advisor=deps.network.advisor,
        sites_of=lambda environment: attached_sites(deps.records, environment),
        site_warnings=site_placement.warnings,
        site_checks=plan_checks.warnings,
    )
    owners = (
        *access_handlers,
        deploy,
        planner,
        SiteTableActions(site_table, deploy, planner),
        SiteConnectionTests(site_table),
        VersionActions(
            deployer=deploy,
            site=deps.residency,
            node=config.id,
            forwarder=forwarder,
            sources=sources,
            state=state,
            gate=gate,
            limits=limits,
        ),
        ExecutionActions(forwarder=forwarder, state=state, limits=limits),
        TableActions(forwarder=forwarder, state=state, limits=limits, sources=sources),
        _build_credential_actions(deps),
        _build_encryption(deps),
        ProcessDeleter(forwarder=forwarder, sources=sources, state=state, gate=gate, limits=limits),
        ProcessActions(forwarder=forwarder, state=state, limits=limits),
        deps.volatile.build_dry_runs(deps.submit),
        ConnectionActions(
            forwarder=forwarder, limits=limits, state=state, test=deps.test, routes=routes
        ),
        DrainActions(
            forwarder=forwarder,
            state=state,
            replica_locator=deps.replica_locator,
            limits=limits,
            stalled=deps.stalled_voters,
        ),
        SignalActions(forwarder=forwarder, payloads=deps.payloads, limits=limits),
        ApprovalActions(forwarder=forwarder, reads=queries.approvals, limits=limits),
        _build_membership_actions(deps),
        _build_upgrade_actions(deps, deploy, sources),
        BackupRestoreActions(backups=deps.backups, forwarder=forwarder, state=state, limits=limits),
        KeyReconciliation(repairs.sources, forwarder),
        AlertActions(forwarder=forwarder, state=state),
        _build_dead_letter_actions(deps, repairs),
        RecoveryActions(repairs),
        deps.retention,
        deps.scrubs,
        OutboundLists(GrantStore(deps.records, state, sources)),
        OperatorControls(
            forwarder=forwarder, state=state, sources=sources, limits=limits, now_ms=wall_ms
        ),
        BulkActions(
            forwarder=forwarder, state=state, repairs=repairs, limits=limits, now_ms=wall_ms
        ),
    )
    return ActionRouter(owners, barrier=_build_barrier(deps), read=queries.read)


def _build_erasure(deps: GatewayDependencies) -> ErasureComponents:
    return ErasureComponents(
        deps.config,
        Sources(
            deps.state,
            deps.store,
            deps.payloads,
            deps.replica.until_flushed,
            deps.records,
            deps.documents,
        ),
        records=deps.records,
        forwarder=deps.forwarder,
        barrier=_build_barrier(deps),
        epoch=deps.epoch,
    )


def _build_barrier(deps: GatewayDependencies) -> ReadBarrier:
    return ReadBarrier(deps.catch_up, deps.config.limits.gateway_wait_for_leader_ms / 1000)


def _build_notifier(
    deps: GatewayDependencies, routes: NotificationRoutes, approvals: ApprovalQueries
) -> Notifier:
    async def first_dead_letter(execution: str) -> tuple[str, str] | None:
        query = DeadLetterQuery(execution=execution, oldest_first=True)
        page = await deps.store.dead_letters(query, limit=1)
        return next(((row.error_code, row.error) for row in page.rows), None)

    async def last_error(connection: str) -> tuple[str, str] | None:
        reply = await deps.connection_sessions.fetch(connection, deps.leader())
        reported = reply.activity if reply is not None else ()
        return next(((one.error_code, one.error) for one in reported if one.error_at_ms), None)

    return Notifier(
        cluster=deps.config.cluster,
        epoch=deps.epoch,
        state=deps.state,
        routes=routes,
        propose=deps.forwarder.propose,
        send=deps.test,
        confirm=deps.catch_up,
        now_ms=wall_ms,
        metrics=deps.metrics.notifications,
        failures=FailureMessages(deps.config.link_url, deps.residency),
        first_dead_letter=first_dead_letter,
        last_error=last_error,
        approvals=approvals,
    )


def _build_listener_health(deps: GatewayDependencies) -> ListenerHealth:
    async def has_run(environment: str, process: str) -> bool:
        query = HistoryQuery(environment=environment, process=process)
        return bool((await deps.store.history(query, limit=1)).rows)

    return ListenerHealth(
        state=deps.state,
        reports=deps.activity,
        has_run=has_run,
        propose=deps.forwarder.propose,
        now_ms=wall_ms,
    )


def _build_repairs(deps: GatewayDependencies, reads: QueryRouter) -> Repairs:
    sources = RepairSources(
        state=deps.state,
        reads=reads,
        store=deps.store,
        payloads=deps.payloads,
        ask_worker=deps.ask_worker,
        page_size=deps.config.limits.page_size_max,
    )
    return Repairs(sources, deps.submit)


def _build_dead_letter_actions(deps: GatewayDependencies, repairs: Repairs) -> DeadLetterActions:
    return DeadLetterActions(repairs=repairs, forwarder=deps.forwarder, limits=deps.config.limits)


def _build_bulk_runner(deps: GatewayDependencies, repairs: Repairs) -> BulkRunner:
    return BulkRunner(
        epoch=deps.epoch,
        state=deps.state,
        propose=deps.forwarder.propose,
        dead_letters=_build_dead_letter_actions(deps, repairs),
        repairs=repairs,
    )


def _build_queries(
    deps: GatewayDependencies,
    sources: SourceQueries,
    routes: NotificationRoutes,
    access_handlers: Sequence[object],
) -> QueryRouter:
    local_node = LocalNodeQueries(certificates=deps.certificates.view, diagnostics=deps.diagnostics)
    return QueryRouter(
        config=deps.config,
        state=deps.state,
        store=deps.store,
        payloads=deps.payloads,
        leader=deps.leader,
        triggers=deps.triggers,
        sessions=deps.connection_sessions,
        age_s=deps.freshness.current_age_s,
        members=deps.membership.view,
        slow_start=deps.replica.slow_start,
        stalled=deps.stalled_voters,
        sources=sources,
        extra_owners=(
            *access_handlers,
            sources,
            DeploymentReviews(state=deps.state, sources=sources),
            routes,
            local_node,
            deps.retention,
            deps.scrubs,
            _build_encryption(deps),
            OutboundLists(GrantStore(deps.records, deps.state, sources)),
        ),
    )


def _build_sources(deps: GatewayDependencies) -> SourceQueries:
    packages = StoredPackages(state=deps.state, store=deps.store, payloads=deps.payloads)
    return SourceQueries(state=deps.state, read=packages.read, ask_worker=deps.ask_worker)


def _build_bindings(deps: GatewayDependencies) -> BindingStore:
    is_regulated = deps.config.security.is_regulated
    return BindingStore(deps.records, deps.state, _build_sources(deps), deps.catch_up, is_regulated)


def _build_credential_actions(deps: GatewayDependencies) -> CredentialActions:
    config = deps.config
    packages = StoredPackages(state=deps.state, store=deps.store, payloads=deps.payloads)
    return CredentialActions(
        bindings=_build_bindings(deps),
        backups=deps.backups,
        work_credentials=WorkCredentials(
            state=deps.state, read=packages.read, limits=config.limits
        ),
        vault=Vault.of_node(config),
        forwarder=deps.forwarder,
        state=deps.state,
        limits=config.limits,
        rewrap_records=(
            KeyStore(deps.records, Vault.of_node(config)).rewrap,
            SecondFactors(deps.records, Vault.of_node(config), deps.state, wall_ms).rewrap,
        ),
    )


def _build_encryption(deps: GatewayDependencies) -> EncryptionHandlers:
    async def lagging_voters() -> Sequence[str]:
        return (await deps.replica_locator.query(always=True)).unresponsive

    return EncryptionHandlers(
        deps.state, deps.records, deps.voter_keys, deps.catch_up, lagging_voters
    )


def _build_deployer(
    deps: GatewayDependencies,
    sources: SourceQueries,
    gate: PromotionGate,
    deployed: DeployedFiles,
    site_checks: SiteChecks | None = None,
) -> Deployer:
    return Deployer(
        site_checks=site_checks,
        bindings=_build_bindings(deps),
        site=deps.residency,
        deployed=deployed,
        records=deps.records,
        gate=gate,
        forwarder=deps.forwarder,
        payloads=deps.payloads,
        ask_worker=deps.ask_worker,
        state=deps.state,
        sources=sources,
        limits=deps.config.limits,
    )


def _build_upgrade_actions(
    deps: GatewayDependencies, deploy: Deployer, sources: SourceQueries
) -> UpgradeActions:
    async def recheck(_actor: Actor, environment: str) -> Sequence[str]:
        exported = await sources.environment(environment, {})
        files = {path: text.encode() for path, text in exported["files"].items()}
        return deploy.warnings(environment, await deploy.build(environment, files))

    return UpgradeActions(
        config=deps.config,
        state=deps.state,
        forwarder=deps.forwarder,
        addresses=deps.addresses,
        replica_locator=deps.replica_locator,
        admission=deps.retention.admission,
        recheck=recheck,
        store=deps.store,
        grants=GrantStore(deps.records, deps.state, sources),
        sources=sources,
        certificates=deps.certificates.expiries,
        stalled=deps.stalled_voters,
    )


def _build_membership_actions(deps: GatewayDependencies) -> MembershipActions:
    return MembershipActions(
        config=deps.config,
        forwarder=deps.forwarder,
        state=deps.state,
        addresses=deps.addresses,
        replica_locator=deps.replica_locator,
        change=deps.change,
        leader=deps.leader,
    )


def build_local_server(
    launch: LaunchParameters,
    gateway_service: GatewayService,
    *,
    workers: WorkerStreams,
    limits: Limits,
) -> LocalServer:
    """Construct the server on the node's unix socket, for its gateway and its workers."""
    services: dict[str, Service] = {
        GATEWAY_SERVICE: gateway_calls.socket_service(gateway_service.entry, limits),
        WORKER_SERVICE: partial(serve_worker, workers),
    }
    return LocalServer(launch.socket_path, services, secret=launch.secret, limits=limits)
