"""Construct and run a worker node: an agent and workers, without log, state or API.

A worker node connects to the voters for everything. Heartbeats, assignments and commands go through
the leader; documents and packages come from any voter. It holds a lease like any other node.
"""

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path

import structlog

from molecule import __version__
from molecule.config import NodeConfig
from molecule.migrations import cluster_rules
from molecule.model.document import DocumentRef
from molecule.model.errors import NoLeader
from molecule.model.naming.ids import Digest
from molecule.node.agent.graceful_shutdown import GracefulShutdown
from molecule.node.agent.service import Agent, LeaderSession
from molecule.node.agent.supervisor_channel import SupervisorChannel
from molecule.node.agent.worker_processes import WorkerProcesses
from molecule.node.certificates import node_certificate
from molecule.node.certificates.manager import create_manager
from molecule.node.documents.package_cache import PackageCache
from molecule.node.documents.payload_store import PayloadStore, digest_of
from molecule.node.documents.peer_client import PeerDocumentClient
from molecule.node.leader import standby_barrier
from molecule.node.leader.connection_tests import worker_tester
from molecule.node.membership.leader_discovery import LeaderDiscovery
from molecule.node.monitoring.health_server import HealthServer
from molecule.node.monitoring.loop_watchdog import LoopWatchdog
from molecule.node.monitoring.worker_node_health import WorkerNodeHealth
from molecule.node.network.probe_messages import with_probe_switch
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.services.peer_service import PeerClients
from molecule.node.standby.document_pusher import DocumentPusher
from molecule.node.wiring.hybrid import build_worker_upgrader
from molecule.node.wiring.startup import LaunchParameters, build_agent_core, registration_command
from molecule.node.workers.gate_reports import RemoteGates
from molecule.node.workers.metrics_relay import MetricsRelay, MetricsRelaySession
from molecule.node.workers.request_handler import WorkerRequestHandler
from molecule.node.workers.socket_service import serve_worker
from molecule.node.workers.streams import WorkerStreams
from molecule.rpc.local.frames import WORKER_SERVICE
from molecule.rpc.local.server import LocalServer
from molecule.rpc.peer_channels import PeerChannels
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.sync_links_pb2 import LinkRows, ReadLinks

_log = structlog.get_logger()


class NullDocumentStore:
    """The document store of a worker node. It stores nothing; documents go to the voters."""

    async def put(self, content: bytes, _awaits: str | None = None) -> DocumentRef:
        """Return the document's reference without storing it."""
        return DocumentRef(digest_of(content), len(content))

    async def get(self, _digest: Digest) -> bytes | None:
        """Return None, since no document is stored locally."""
        return None

    async def collect_garbage(self, _is_referenced: Callable[[str], bool]) -> int:
        """Return 0, since there is nothing to delete."""
        return 0


class NoLeadership:
    """The leadership interface of a worker node, which never leads."""

    is_leader = False

    def __init__(self, leader: Callable[[], str | None]) -> None:
        """Create the object. `leader` returns the leader that the voters last reported."""
        self._leader = leader

    def transfer_leadership(self) -> None:
        """Do nothing, since there is no leadership to transfer."""

    def has_live_leader(self) -> bool:
        """Return whether a leader is known. If so, a shutdown retries its unanswered commands."""
        return self._leader() is not None


class WorkerRuntime:
    """The components of one incarnation of a worker node."""

    def __init__(
        self,
        config: NodeConfig,
        launch: LaunchParameters,
        *,
        on_fatal: Callable[[str], None],
        on_refused: Callable[[str], None],
    ) -> None:
        self._config = config
        self._launch = launch
        self._metrics_relay = MetricsRelay()
        limits = config.limits
        self._metrics = NodeMetrics(software=__version__, limits=limits)
        # The current voters' addresses are saved in this directory for the death report.
        Path(config.data).mkdir(parents=True, exist_ok=True)
        self._addresses = MemberAddresses(config)
        self._channels = PeerChannels(node_certificate.load(config), limits=limits)
        self._certificates = create_manager(config, self._channels, self._addresses, self._metrics)
        self._clients = PeerClients(self._addresses, self._channels, limits)
        self._loop_watchdog = LoopWatchdog(limit_ms=config.limits.watchdog_loop_ms)
        self._leader_watch = LeaderDiscovery(
            addresses=self._addresses, ask=self._clients.members, on_change=self._leader_changed
        )
        self._forwarder = Forwarder(
            me=config.id,
            leader=self._leader_id,
            proposer=None,
            send=self._clients.propose,
            limits=limits,
        )
        documents = PeerDocumentClient(
            address_of=self._addresses.address_of, channels=self._channels, limits=limits
        )
        self._pusher = DocumentPusher(
            me=config.id, standby=lambda: self._addresses.standby, put_at=documents.put_at
        )
        self._payloads = PayloadStore(
            me=config.id,
            voters=lambda: self._addresses.voters,
            # Just after a switchover, only a former voter may have a recent document.
            sources=lambda: (*self._addresses.voters, *self._addresses.standby),
            documents=NullDocumentStore(),
            on_attempt_upload=self._pusher.offer,
            put_at=documents.put_at,
            get_from=documents.get_from,
            limits=limits,
        )
        self._upgrader = build_worker_upgrader(
            config, self._addresses, self._channels, self._leader_id
        )
        self._build_agent(on_fatal, on_refused)
        self._metrics.processes.pids = self._agent.pids
        self.hand_over = GracefulShutdown(
            node=config.id,
            life=launch.life,
            forwarder=self._forwarder,
            wait_until_drained=self._agent.wait_until_drained,
            drain_triggers=lambda: self._workers.drain_triggers(
                self._agent.core.triggers.workers()
            ),
            leadership=NoLeadership(self._leader_id),
            lease_s=config.effective_timing.lease_ms / 1000,
            limits=limits,
        )
        services = {WORKER_SERVICE: partial(serve_worker, self._workers)}
        self._local = LocalServer(launch.socket_path, services, secret=launch.secret, limits=limits)

    def _build_agent(
        self, on_fatal: Callable[[str], None], on_refused: Callable[[str], None]
    ) -> None:
        config, launch, limits = self._config, self._launch, self._config.limits
        timing = config.effective_timing
        self._agent = Agent(
            rounds=build_agent_core(config, launch),
            registration=registration_command(config, launch),
            heartbeat_s=timing.heartbeat_ms / 1000,
            memory_sample_s=limits.worker_memory_sample_ms / 1000,
            report_s=limits.report_ms_max / 1000,
            supervisor=SupervisorChannel(launch.control_fd),
            processes=WorkerProcesses(launch.socket_path),
            forwarder=self._forwarder,
            leader=self._leader_id,
            open_session=self._open_session,
            send_worker=self._to_worker,
            test=with_probe_switch(config.network, worker_tester(self._ask_worker)),
            catch_up=partial(cluster_rules.refuse_old_cluster, self._forwarder),
            on_worker_death=self._metrics.worker_died,
            on_fatal=on_fatal,
            on_removed=on_refused,
        )
        packages = PackageCache(
            read=self._package,
            environment_digest=lambda _name: "",
            limits=limits,
            read_credentials=self._fetch,
        )
        request_handler = WorkerRequestHandler(
            agent=self._agent,
            versions=self._active_version,
            groups=self._group,
            links=self._links,
            forwarder=self._forwarder,
            payloads=self._payloads,
            limits=limits,
            gates=RemoteGates(self._gate, self._forwarder, limits),
            dispatch=self._dispatch,
            standby=standby_barrier.at_leader(self._leader_id, self._clients.await_standby),
        )
        self._workers = WorkerStreams(
            request_handler,
            packages.needed_by,
            limits,
            self._metrics_relay,
            is_stalled=self._agent.core.pool.is_stalled,
        )

    async def run(self) -> None:
        """Start the local server and run all components until cancelled."""
        health_server = None
        try:
            await self._local.start()
            if address := self._config.health_listen:
                health = WorkerNodeHealth(self._config, self._agent.core, self._metrics)
                health_server = await HealthServer(health.respond).listen(address)
            _log.info("worker_node_started", life=self._launch.life)
            async with asyncio.TaskGroup() as group:
                group.create_task(self._leader_watch.run())
                group.create_task(self._leader_watch.watch_standby())
                group.create_task(self._forwarder.run())
                group.create_task(self._clients.run())
                group.create_task(self._pusher.run())
                group.create_task(self._workers.run())
                group.create_task(self._agent.run())
                group.create_task(self._local.run())
                group.create_task(self._certificates.run())
                group.create_task(self._upgrader.run())
                group.create_task(self._loop_watchdog.run())
        finally:
            if health_server is not None:
                health_server.close()
            await self._local.stop()
            await self._channels.close()

    # ---- callbacks between the components

    def _leader_id(self) -> str | None:
        return self._leader_watch.leader

    def _leader_changed(self) -> None:
        self._forwarder.leader_changed()
        self._agent.leader_changed()

    async def _open_session(self, leader: str) -> LeaderSession:
        return MetricsRelaySession(self._clients.session(leader), self._metrics_relay)

    def _to_worker(self, worker: str, message: w.ToWorker) -> None:
        self._workers.send(worker, message)

    def _active_version(self, environment: str, process: str) -> str | None:
        # A trigger is assigned here for one version, and its fencing token rejects stale
        # submissions.
        order = self._agent.core.triggers.run_message(environment, process)
        return order.version if order is not None else None

    async def _ask_worker(self, request: w.WorkerRequest) -> w.WorkerReply:
        self._agent.request_worker()
        return await self._workers.request(request)

    async def _package(self, owner: str, slot: str) -> bytes:
        return await self._fetch(p.PackageRequest(owner=owner, slot=slot))

    async def _fetch(self, request: p.PackageRequest) -> bytes:
        # Ask the leader first: it has the package and is responsive. A frozen voter would use up
        # the whole timeout.
        voters = sorted(
            self._addresses.voters, key=lambda voter: voter != self._leader_watch.leader
        )
        return await self._clients.package_of_any(voters, request)

    async def _group(self, name: str, token: int) -> w.GroupState:
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        return await self._clients.group(leader, name, token)

    async def _links(self, request: ReadLinks) -> LinkRows:
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        return await self._clients.links(leader, request)

    async def _dispatch(self, request: w.DispatchAsk) -> w.WordOutcome:
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        return await self._clients.dispatch(leader, request)

    async def _gate(self, request: w.GateAsk) -> p.GateReply:
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        return await self._clients.gate(leader, request)
