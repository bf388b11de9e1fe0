"""Construct the gateway service with all its query and action handlers."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from molecule.access.policy import Actor
from molecule.cluster.state import ClusterState
from molecule.config import Limits, NodeConfig
from molecule.node.actions import Actions
from molecule.node.acts import Acts, CatchingUp
from molecule.node.addresses import Addresses
from molecule.node.alert_actions import AlertActions
from molecule.node.apply_plan import ApplyPlan
from molecule.node.approvals import Approvals
from molecule.node.backups import Backups
from molecule.node.bulk_actions import BulkActions
from molecule.node.bulk_work import BulkWork
from molecule.node.certificate_keeper import CertificateKeeper
from molecule.node.clock import wall_ms
from molecule.node.cluster_actions import Change, ClusterActions
from molecule.node.connection_actions import ConnectionActions
from molecule.node.connection_tests import TestEverywhere
from molecule.node.credential_actions import CredentialActions
from molecule.node.deploy import DeployDoor
from molecule.node.door import DoorService, Health
from molecule.node.forwarder import Forwarder
from molecule.node.generation_actions import GenerationActions
from molecule.node.holders import Holders
from molecule.node.identify import Identifier
from molecule.node.letter_actions import LetterActions
from molecule.node.lever_actions import LeverActions
from molecule.node.lever_acts import LeverActs
from molecule.node.membership import Membership
from molecule.node.node_actions import NodeActions
from molecule.node.notifying import Notifying
from molecule.node.opening import Told
from molecule.node.packages import StoredPackages
from molecule.node.payloads import Payloads
from molecule.node.process_actions import ProcessActions
from molecule.node.reads import Reads
from molecule.node.replica import Replica
from molecule.node.retention_door import RetentionDoor
from molecule.node.retries import Retries
from molecule.node.routes import Routes
from molecule.node.signals import Signals
from molecule.node.sources import Sources
from molecule.node.submissions import SubmissionsService
from molecule.node.submit import SubmitDoor
from molecule.node.table_actions import TableActions
from molecule.node.trigger_health import TriggerHealths
from molecule.node.upgrades import Upgrades
from molecule.node.version_actions import VersionActions
from molecule.node.volatile_parts import VolatileParts
from molecule.node.worker_host import WorkerHost
from molecule.node.worker_links import WorkerLinks
from molecule.rpc.server import LocalServer
from molecule.storage.state_store import StateStore
from molecule.telemetry.node_metrics import NodeMetrics
from molecule.vault.vault import Vault
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.door_pb2_grpc import add_DoorServicer_to_server
from molecule.wire.v1.submissions_pb2_grpc import add_SubmissionsServicer_to_server
from molecule.wire.v1.worker_pb2_grpc import add_WorkerHostServicer_to_server


@dataclass(frozen=True, slots=True)
class Behind:
    """The node components that the gateway service depends on."""

    config: NodeConfig
    replica: Replica
    store: StateStore
    forwarder: Forwarder
    submit: SubmitDoor
    payloads: Payloads
    holders: Holders
    backups: Backups
    retention: RetentionDoor
    membership: Membership
    change: Change
    addresses: Addresses
    ask_worker: Callable[[w.WorkerRequest], Awaitable[w.WorkerReply]]
    leader: Callable[[], str | None]
    epoch: Callable[[], int | None]
    health: Health
    certificates: CertificateKeeper
    checkup: Callable[[], Awaitable[Mapping[str, Any]]]
    metrics: NodeMetrics
    age_s: Callable[[], float | None]
    read_behind: Callable[[], Awaitable[None]]
    until_applied: Callable[[int], Awaitable[None]]
    volatile: VolatileParts
    triggers: TriggerHealths
    test: TestEverywhere

    def state(self) -> ClusterState:
        """Return this node's replica of the cluster state."""
        return self.replica.state


def gateway_door(behind: Behind) -> DoorService:
    """Construct this node's gateway service."""
    identifier = Identifier.from_file(Path(behind.config.admin_token_file))
    sources = _sources(behind)
    routes = Routes(state=behind.state, settings=sources.settings)
    return DoorService(
        identifier=identifier,
        submit=behind.submit,
        acts=_acts(behind, sources, routes),
        replica=behind.replica,
        store=behind.store,
        payloads=behind.payloads,
        health=behind.health,
        metrics=behind.metrics.render,
        notifying=_notifying(behind, routes),
        until_applied=behind.until_applied,
        limits=behind.config.limits,
        age_s=behind.age_s,
        volatile=behind.volatile.door(behind.submit, identifier).submit,
    )


def _acts(behind: Behind, sources: Sources, routes: Routes) -> Acts:
    config, forwarder, state = behind.config, behind.forwarder, behind.state
    limits = config.limits
    deploy = _deploy(behind, sources)
    reads = _reads(behind, sources, routes)
    letters = _letters(behind, reads)
    return Acts(
        fresh=CatchingUp(behind.read_behind, limits.door_wait_for_leader_ms / 1000),
        reads=reads,
        deploy=deploy,
        apply_plan=ApplyPlan(node=config.id, deploy=deploy, sources=sources, state=state),
        versions=VersionActions(
            node=config.id, forwarder=forwarder, sources=sources, state=state, limits=limits
        ),
        executions=Actions(forwarder=forwarder, state=state, limits=limits),
        tables=TableActions(forwarder=forwarder, state=state, limits=limits),
        credentials=_credentials(behind),
        processes=ProcessActions(
            forwarder=forwarder,
            state=state,
            limits=limits,
            dry_runs=behind.volatile.dry_runs(behind.submit),
            connections=ConnectionActions(
                forwarder=forwarder, limits=limits, state=state, test=behind.test, routes=routes
            ),
        ),
        nodes=NodeActions(forwarder=forwarder, state=state, holders=behind.holders, limits=limits),
        signals=Signals(forwarder=forwarder, payloads=behind.payloads, limits=limits),
        approvals=Approvals(forwarder=forwarder, reads=reads.approvals, limits=limits),
        members=_members(behind),
        upgrades=_upgrades(behind, deploy, sources),
        generations=GenerationActions(
            backups=behind.backups, forwarder=forwarder, state=state, limits=limits
        ),
        alerts=AlertActions(forwarder=forwarder, state=state),
        letters=letters,
        retention=behind.retention,
        levers=_levers(behind, reads, sources, letters),
    )


def _notifying(behind: Behind, routes: Routes) -> Notifying:
    return Notifying(
        cluster=behind.config.cluster,
        epoch=behind.epoch,
        state=behind.state,
        routes=routes,
        propose=behind.forwarder.propose,
        send=behind.test,
        confirm=behind.read_behind,
        now_ms=wall_ms,
        metrics=behind.metrics.notices,
    )


def _letters(behind: Behind, reads: Reads) -> LetterActions:
    return LetterActions(
        state=behind.state,
        reads=reads,
        payloads=behind.payloads,
        forwarder=behind.forwarder,
        submit=behind.submit,
        ask_worker=behind.ask_worker,
        limits=behind.config.limits,
    )


def _levers(behind: Behind, reads: Reads, sources: Sources, letters: LetterActions) -> LeverActs:
    forwarder, state, limits = behind.forwarder, behind.state, behind.config.limits
    return LeverActs(
        levers=LeverActions(
            forwarder=forwarder, state=state, sources=sources, limits=limits, now_ms=wall_ms
        ),
        bulks=BulkActions(
            forwarder=forwarder, state=state, read=reads.read, limits=limits, now_ms=wall_ms
        ),
        reads=reads,
        work=_work(behind, reads, letters),
    )


def _work(behind: Behind, reads: Reads, letters: LetterActions) -> BulkWork:
    return BulkWork(
        epoch=behind.epoch,
        state=behind.state,
        propose=behind.forwarder.propose,
        letters=letters,
        retries=Retries(reads=reads, store=behind.store, payloads=behind.payloads),
        submit=behind.submit,
    )


def _reads(behind: Behind, sources: Sources, routes: Routes) -> Reads:
    async def certificates(_name: str, _query: Mapping[str, str]) -> Mapping[str, Any]:
        return behind.certificates.view()

    async def checkup(_name: str, _query: Mapping[str, str]) -> Mapping[str, Any]:
        return await behind.checkup()

    return Reads(
        config=behind.config,
        state=behind.state,
        store=behind.store,
        payloads=behind.payloads,
        leader=behind.leader,
        triggers=behind.triggers,
        age_s=behind.age_s,
        members=behind.membership.view,
        slow_start=behind.replica.slow_start,
        more={
            "version": sources.version,
            "sources": sources.environment,
            "certificates": certificates,
            "checkup": checkup,
            **routes.resources,
        },
    )


def _sources(behind: Behind) -> Sources:
    kept = StoredPackages(state=behind.state, store=behind.store, payloads=behind.payloads)
    return Sources(state=behind.state, read=kept.read, ask_worker=behind.ask_worker)


def _credentials(behind: Behind) -> CredentialActions:
    config = behind.config
    return CredentialActions(
        vault=Vault(config.master_key, node=config.id),
        forwarder=behind.forwarder,
        state=behind.state,
        limits=config.limits,
    )


def _deploy(behind: Behind, sources: Sources) -> DeployDoor:
    return DeployDoor(
        forwarder=behind.forwarder,
        payloads=behind.payloads,
        ask_worker=behind.ask_worker,
        state=behind.state,
        sources=sources,
        limits=behind.config.limits,
    )


def _upgrades(behind: Behind, deploy: DeployDoor, sources: Sources) -> Upgrades:
    async def recheck(actor: Actor, environment: str) -> Sequence[str]:
        told = await sources.environment(environment, {})
        files = {path: text.encode() for path, text in told["files"].items()}
        return deploy.warnings(environment, await deploy.build(actor, environment, files))

    return Upgrades(
        config=behind.config,
        state=behind.state,
        forwarder=behind.forwarder,
        addresses=behind.addresses,
        holders=behind.holders,
        admission=behind.retention.admission,
        recheck=recheck,
        certificates=behind.certificates.ends,
    )


def _members(behind: Behind) -> ClusterActions:
    return ClusterActions(
        config=behind.config,
        forwarder=behind.forwarder,
        state=behind.state,
        addresses=behind.addresses,
        holders=behind.holders,
        change=behind.change,
        leader=behind.leader,
    )


def local_server(
    told: Told, door: DoorService, *, workers: WorkerLinks, limits: Limits
) -> LocalServer:
    """Construct the server on the node's unix socket, for its gateway and its workers."""
    local = LocalServer(told.socket_path, secret=told.secret, limits=limits)
    local.register(add_DoorServicer_to_server, door)
    carried = SubmissionsService(door.submit, limits)
    local.register(add_SubmissionsServicer_to_server, carried)
    local.register(add_WorkerHostServicer_to_server, WorkerHost(workers))
    return local
