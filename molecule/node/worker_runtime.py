"""Construct and run a worker node: an agent and workers, without log, state or inbound port.

A worker node connects to the voters for everything. Heartbeats, assignments and commands go through
the leader; documents and packages come from any voter. It holds a lease like any other node.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

import structlog

from molecule import __version__
from molecule.config import NodeConfig
from molecule.model.document import DocumentRef
from molecule.model.errors import NoLeader
from molecule.model.ids import Digest
from molecule.node import credentials
from molecule.node.addresses import Addresses
from molecule.node.agent import Agent, LeaderSession
from molecule.node.certificate_keeper import keeper
from molecule.node.connection_tests import by_worker
from molecule.node.control import Control
from molecule.node.desk import Desk
from molecule.node.document_peers import DocumentPeers
from molecule.node.forwarder import Forwarder
from molecule.node.gate_reports import RemoteGates
from molecule.node.hand_over import HandOver
from molecule.node.leader_watch import LeaderWatch
from molecule.node.loop_watch import LoopWatch
from molecule.node.measured_relay import MeasuredRelay, MeasuringSession
from molecule.node.opening import Told, agent_rounds, registration
from molecule.node.packages import Packages
from molecule.node.payloads import Payloads, digest_of
from molecule.node.peers import PeerClients
from molecule.node.worker_host import WorkerHost
from molecule.node.worker_links import WorkerLinks
from molecule.rpc.channel import PeerChannels
from molecule.rpc.server import LocalServer
from molecule.telemetry.node_metrics import NodeMetrics
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.worker_pb2_grpc import add_WorkerHostServicer_to_server

_log = structlog.get_logger()


class NoStore:
    """The document store of a worker node. It stores nothing; documents go to the voters."""

    async def put(self, content: bytes) -> DocumentRef:
        """Return the document's reference without storing it."""
        return DocumentRef(digest_of(content), len(content))

    async def get(self, _digest: Digest) -> bytes | None:
        """Return None, since no document is stored locally."""
        return None

    async def collect(self, _is_referenced: Callable[[str], bool]) -> int:
        """Return 0, since there is nothing to delete."""
        return 0


class NoVote:
    """The leadership interface of a worker node, which never leads."""

    is_leader = False

    def __init__(self, leader: Callable[[], str | None]) -> None:
        """Create the object. `leader` returns the leader that the voters last reported."""
        self._leader = leader

    def transfer(self) -> None:
        """Do nothing, since there is no leadership to transfer."""

    def hears_leader(self) -> bool:
        """Return whether a leader is known, so that handing work back to a busy one is retried."""
        return self._leader() is not None


class WorkerRuntime:
    """The components of one incarnation of a worker node."""

    def __init__(
        self,
        config: NodeConfig,
        told: Told,
        *,
        on_fatal: Callable[[str], None],
        on_refused: Callable[[str], None],
    ) -> None:
        self._config = config
        self._told = told
        self._measured = MeasuredRelay()
        limits = config.limits
        # The current voters' addresses are saved in this directory for the death report.
        Path(config.data).mkdir(parents=True, exist_ok=True)
        self._addresses = Addresses(config)
        self._channels = PeerChannels(credentials.load(config), limits=limits)
        self._certificates = keeper(config, self._channels, self._addresses)
        self._clients = PeerClients(self._addresses, self._channels, limits)
        self._loop_watch = LoopWatch(limit_ms=config.limits.watchdog_loop_ms)
        self._watch = LeaderWatch(
            addresses=self._addresses, ask=self._clients.members, changed=self._leader_changed
        )
        self._forwarder = Forwarder(
            me=config.id,
            leader=self._leader_id,
            proposer=None,
            send=self._clients.propose,
            limits=limits,
        )
        documents = DocumentPeers(
            address_of=self._addresses.of, channels=self._channels, limits=limits
        )
        self._payloads = Payloads(
            me=config.id,
            voters=lambda: self._addresses.voters,
            documents=NoStore(),
            put_at=documents.put_at,
            get_from=documents.get_from,
            limits=limits,
        )
        self._build_agent(on_fatal, on_refused)
        self.hand_over = HandOver(
            node=config.id,
            life=told.life,
            forwarder=self._forwarder,
            emptied=self._agent.emptied,
            leadership=NoVote(self._leader_id),
            limits=limits,
        )
        self._local = LocalServer(told.socket_path, secret=told.secret, limits=limits)
        self._local.register(add_WorkerHostServicer_to_server, WorkerHost(self._workers))

    def _build_agent(
        self, on_fatal: Callable[[str], None], on_refused: Callable[[str], None]
    ) -> None:
        config, told, limits = self._config, self._told, self._config.limits
        timing = config.effective_timing
        metrics = NodeMetrics(software=__version__, limits=limits)
        self._agent = Agent(
            rounds=agent_rounds(config, told),
            registration=registration(config, told),
            heartbeat_s=timing.heartbeat_ms / 1000,
            memory_sample_s=limits.worker_memory_sample_ms / 1000,
            report_s=limits.report_ms_max / 1000,
            control=Control(told.control_fd),
            forwarder=self._forwarder,
            leader=self._leader_id,
            open_session=self._open_session,
            send_worker=self._to_worker,
            test=by_worker(self._ask_worker),
            on_worker_death=metrics.worker_died,
            on_fatal=on_fatal,
            on_refused=on_refused,
        )
        packages = Packages(read=self._package, environment_digest=lambda _name: "", limits=limits)
        desk = Desk(
            agent=self._agent,
            versions=self._active_version,
            groups=self._group,
            forwarder=self._forwarder,
            payloads=self._payloads,
            limits=limits,
            gates=RemoteGates(self._gate, self._forwarder, limits),
            dispatch=self._dispatch,
        )
        self._workers = WorkerLinks(desk, packages.needed_by, limits, self._measured)

    async def run(self) -> None:
        """Start the local server and run all components until cancelled."""
        try:
            await self._local.start()
            _log.info("worker_node_started", life=self._told.life)
            async with asyncio.TaskGroup() as group:
                group.create_task(self._watch.run())
                group.create_task(self._forwarder.run())
                group.create_task(self._clients.run())
                group.create_task(self._workers.run())
                group.create_task(self._agent.run())
                group.create_task(self._certificates.run())
                group.create_task(self._loop_watch.run())
        finally:
            await self._local.stop()
            await self._channels.close()

    # ---- callbacks between the components

    def _leader_id(self) -> str | None:
        return self._watch.leader

    def _leader_changed(self) -> None:
        self._forwarder.leader_changed()
        self._agent.leader_changed()

    async def _open_session(self, leader: str) -> LeaderSession:
        return MeasuringSession(self._clients.session(leader), self._measured)

    def _to_worker(self, worker: str, message: w.ToWorker) -> None:
        self._workers.send(worker, message)

    def _active_version(self, environment: str, process: str) -> str | None:
        # A trigger is assigned here for one version, and its fencing token rejects stale
        # submissions.
        order = self._agent.rounds.triggers.order_of(environment, process)
        return order.version if order is not None else None

    async def _ask_worker(self, request: w.WorkerRequest) -> w.WorkerReply:
        self._agent.want_worker()
        return await self._workers.ask(request)

    async def _package(self, owner: str, slot: str) -> bytes:
        # Ask the leader first: it has the package and is responsive. A frozen voter would use up
        # the whole timeout.
        voters = sorted(self._addresses.voters, key=lambda voter: voter != self._watch.leader)
        return await self._clients.package_of_any(voters, owner, slot)

    async def _group(self, name: str, token: int) -> w.GroupState:
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        return await self._clients.group(leader, name, token)

    async def _dispatch(self, asked: w.DispatchAsk) -> w.WordOutcome:
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        return await self._clients.dispatch(leader, asked)

    async def _gate(self, asked: w.GateAsk) -> p.GateReply:
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        return await self._clients.gate(leader, asked)
