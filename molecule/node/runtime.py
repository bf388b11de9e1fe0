"""Construct and run the components of a voter's node process. This module only does wiring.

Read it from top to bottom: the data directory, the replica and its Raft driver, command forwarding,
the leader, the agent with its workers, and finally the services and servers.
"""

import asyncio
import os
from collections.abc import Callable, Mapping
from typing import Any

import structlog

from molecule import __version__
from molecule.cluster import maintaining
from molecule.cluster.outcome import Outcome
from molecule.config import NodeConfig
from molecule.model.errors import NoLeader
from molecule.node import credentials
from molecule.node.addresses import Addresses
from molecule.node.agent import Agent, LeaderSession
from molecule.node.certificate_keeper import keeper
from molecule.node.checkup import Checkup
from molecule.node.clock import ClusterClock
from molecule.node.connection_tests import at_leader, by_worker
from molecule.node.consensus import consensus
from molecule.node.control import Control
from molecule.node.desk import AskedState, Desk
from molecule.node.dispatching import Dispatching
from molecule.node.document_parts import DocumentParts
from molecule.node.doors import Behind, gateway_door, local_server
from molecule.node.forwarder import Forwarder
from molecule.node.gates import Gates
from molecule.node.hand_over import HandOver
from molecule.node.health import health
from molecule.node.keeping import Keeping
from molecule.node.leader import Leader
from molecule.node.local_session import LocalSession
from molecule.node.member_parts import MemberParts
from molecule.node.opening import Opened, Told, agent_rounds, registration
from molecule.node.packages import Packages, StoredPackages
from molecule.node.peers import Answers, PeerClients, PeerService
from molecule.node.proposer import Proposer
from molecule.node.replica import Replica
from molecule.node.submit import SubmitDoor
from molecule.node.trigger_health import TriggerHealths
from molecule.node.volatile_parts import VolatileParts
from molecule.node.watching import Watching
from molecule.node.worker_links import WorkerLinks
from molecule.raft.outbox import Role, SnapshotMark
from molecule.rpc.channel import PeerChannels
from molecule.rpc.server import PeerServer
from molecule.telemetry import otlp
from molecule.telemetry.node_metrics import NodeMetrics
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.peer_pb2_grpc import add_PeerServicer_to_server

_log = structlog.get_logger()


class Runtime:
    """The components of one incarnation of a voter, built from its opened data directory."""

    def __init__(
        self,
        config: NodeConfig,
        told: Told,
        opened: Opened,
        *,
        on_fatal: Callable[[str], None],
        on_refused: Callable[[str], None],
        on_restart: Callable[[str], None],
    ) -> None:
        self._config, self._told, self._opened = config, told, opened
        self._on_fatal, self._on_refused = on_fatal, on_refused
        limits = config.limits
        self.metrics = NodeMetrics(software=__version__, limits=limits)
        self.metrics.trace_of = otlp.naming(config, os.environ)
        self._channels = PeerChannels(credentials.load(config), limits=limits)
        self._addresses = Addresses(config)
        self._replica = Replica(opened.machine, opened.store, limits)
        self._clock = ClusterClock(self._addresses.voters, wall=told.wall)
        replica = self._replica
        self._driver, self._links = consensus(
            config,
            opened,
            replica,
            self._channels,
            self.metrics.raft,
            on_fatal=on_fatal,
            on_refused=on_refused,
            on_restart=on_restart,
        )
        self._driver.on_role(self._role_changed)
        self._proposer = Proposer(
            self._commit, self._clock, replica.has_time, limits, replica.admit
        )
        self._clients = PeerClients(self._addresses, self._channels, limits)
        self._forwarder = Forwarder(
            me=config.id,
            leader=self._leader_id,
            proposer=self._proposer,
            send=self._clients.propose,
            limits=limits,
        )
        self._build_leader()
        self._build_documents()
        self._build_members()
        self._build_agent()
        self.hand_over = HandOver(
            node=config.id,
            life=told.life,
            forwarder=self._forwarder,
            emptied=self._volatile.emptied,
            leadership=self._driver,
            limits=limits,
        )
        self._build_servers()
        self._build_watching()

    def _build_members(self) -> None:
        config = self._config
        self._members = MemberParts(
            config,
            birth=self._opened.folder.identity.birth,
            group=self._driver,
            state=lambda: self._replica.state,
            addresses=self._addresses,
            clients=self._clients,
            leader=self._leader_id,
            missing_at=self._documents.peers.missing_at,
            clock=self._clock,
        )
        self._driver.on_configuration(self._members.changed)
        self._certificates = keeper(config, self._channels, self._addresses, self.metrics)

    def _build_leader(self) -> None:
        config, opened = self._config, self._opened
        self._keeping = Keeping(
            config=config,
            replica=self._replica,
            store=opened.store,
            metrics=self.metrics,
            forwarder=self._forwarder,
            now_ms=self._clock.now_ms,
            heard=lambda: self._agent.rounds.headroom_heard,
        )
        self._leader = Leader(
            node=config.id,
            life=self._told.life,
            replica=self._replica,
            rows=opened.store,
            proposer=self._proposer,
            clock=self._clock,
            barrier=self._driver.barrier,
            timing=config.effective_timing,
            limits=config.limits,
            headroom=config.headroom,
            purges=self._keeping.purges,
            measured=self.metrics.workers.add_of_node,
        )

    def _build_documents(self) -> None:
        self._documents = DocumentParts(
            self._config,
            store=self._opened.documents,
            replica=self._replica,
            driver=self._driver,
            addresses=self._addresses,
            channels=self._channels,
        )
        self._documents.make_backups(self._opened.store, self._forwarder, self.metrics)
        self._submit = SubmitDoor(
            node=self._config.id,
            state=lambda: self._replica.state,
            forwarder=self._forwarder,
            payloads=self._documents.payloads,
            ask_worker=self._ask_worker,
            limits=self._config.limits,
            room=self._keeping.room.check,
        )

    def _build_agent(self) -> None:
        config, told, measured = self._config, self._told, self.metrics.workers
        timing = config.effective_timing
        self._asked = AskedState(lambda: self._replica.state, self._read_behind)
        self._stored = StoredPackages(
            state=lambda: self._replica.state,
            store=self._opened.store,
            payloads=self._documents.payloads,
        )
        self._packages = Packages.of(self._stored, config.limits, self._package_elsewhere)
        self._agent = Agent(
            rounds=agent_rounds(config, told),
            registration=registration(config, told),
            heartbeat_s=timing.heartbeat_ms / 1000,
            memory_sample_s=config.limits.worker_memory_sample_ms / 1000,
            report_s=config.limits.report_ms_max / 1000,
            control=Control(told.control_fd),
            forwarder=self._forwarder,
            leader=self._leader_id,
            open_session=self._open_session,
            send_worker=self._to_worker,
            test=by_worker(self._ask_worker),
            disk=self._keeping.room.beat,
            wall=told.wall,
            on_worker_death=self.metrics.worker_died,
            on_fatal=self._on_fatal,
            on_refused=self._on_refused,
        )
        self.gates = Gates(self._replica, self._forwarder, config.limits)
        self._dispatching = Dispatching(
            submit=self._submit,
            forwarder=self._forwarder,
            read_behind=self._read_behind,
            limits=config.limits,
        )
        desk = Desk(
            gates=self.gates,
            dispatch=self._dispatching.start,
            agent=self._agent,
            versions=self._asked.active_version,
            groups=self._asked.group,
            rows=self._asked.row,
            check_queue=self._asked.check_queue,
            forwarder=self._forwarder,
            payloads=self._documents.payloads,
            limits=config.limits,
        )
        self._workers = WorkerLinks(desk, self._packages.needed_by, config.limits, measured)
        self._volatile = VolatileParts(
            config,
            replica=self._replica,
            agent=self._agent,
            workers=self._workers,
            forwarder=self._forwarder,
            clients=self._clients,
            addresses=self._addresses,
            metrics=self.metrics.volatile,
        )

    def _build_servers(self) -> None:
        config, opened, limits = self._config, self._opened, self._config.limits
        self._door = gateway_door(
            Behind(
                config=config,
                replica=self._replica,
                store=opened.store,
                forwarder=self._forwarder,
                submit=self._submit,
                payloads=self._documents.payloads,
                holders=self._documents.holders,
                backups=self._documents.backups,
                retention=self._keeping.door(lambda: self._leader.disks),
                membership=self._members.membership,
                change=self._members.calls.change,
                addresses=self._addresses,
                ask_worker=self._ask_worker,
                leader=self._leader_id,
                epoch=lambda: self._leader.epoch,
                health=self._health,
                certificates=self._certificates,
                checkup=Checkup(config, opened.folder.generation.state, self._driver.links).view,
                age_s=self._driver.age_s,
                metrics=self.metrics,
                read_behind=self._read_behind,
                until_applied=self._driver.until_applied,
                volatile=self._volatile,
                triggers=TriggerHealths(
                    me=config.id, here=self._leader.triggers, ask=self._clients.triggers
                ),
                test=at_leader(config.id, self._leader_id, self._leader, self._clients),
            )
        )
        self._local = local_server(self._told, self._door, workers=self._workers, limits=limits)
        listen = config.rpc_listen or config.rpc
        self._server = PeerServer(listen, self._channels.credentials, limits=limits)
        self._certificates.register(self._server, is_gone=self._members.is_gone)
        self._links.register(self._server)
        self._documents.register(self._server)
        self._server.register(
            add_PeerServicer_to_server,
            PeerService(
                proposer=self._proposer,
                leader=self._leader,
                membership=self._members.membership,
                is_gone=self._members.is_gone,
                barrier=self._driver.barrier,
                answers=Answers(
                    members=lambda: self._addresses.told(leader=self._leader_id()),
                    package=self._stored.read,
                    group=self._asked.group,
                    gate=self.gates.of_peer,
                    dispatch=self._dispatching.start,
                    volatile=self._volatile.of_peer,
                ),
                limits=limits,
            ),
        )

    def _build_watching(self) -> None:
        self._watching = Watching(
            config=self._config,
            replica=self._replica,
            metrics=self.metrics,
            parts=(self._leader, self._agent, self._documents.payloads, self._proposer),
            voter=(self._clock, self._driver, self._opened.store),
            throttled=lambda: self.gates.throttled_s,
            tell_worker=self._workers.tell,
            propose=self._proposer.propose,
        )
        if self._door.notifying is not None:
            self._watching.alerts.tell = self._door.notifying.tell

    async def run(self) -> None:
        """Start the servers and run all components until cancelled."""
        try:
            await self._driver.start()
            await self._server.start()
            await self._local.start()
            _log.info("node_started", life=self._told.life, applied=self._driver.applied_index)
            async with asyncio.TaskGroup() as group:
                for part in (self._links.run(), self._proposer.run(), self._forwarder.run()):
                    group.create_task(part)
                for part in (self._clients.run(), self._leader.run(), self._workers.run()):
                    group.create_task(part)
                for part in (self._agent.run(), self._watching.run(), self._volatile.run()):
                    group.create_task(part)
                for part in (self._documents.run(self._keeping), self._door.run(), self._save()):
                    group.create_task(part)
                for part in (self._members.run(), self._certificates.run(), self._keeping.run()):
                    group.create_task(part)
                group.create_task(self._opened.failed())
        finally:
            await self._local.stop()
            await self._server.stop()
            await self._driver.stop()
            await self._channels.close()

    async def _save(self) -> None:
        async for mark in self._replica.flushes():
            self._driver.saved(SnapshotMark(mark.index, mark.term))
            self._keeping.sweeper.flushed()

    # ---- callbacks between the components

    def _leader_id(self) -> str | None:
        return self._driver.leader_id

    def _role_changed(self, role: Role) -> None:
        self.metrics.raft.is_leader.set(1 if role.is_leader else 0)
        self.hand_over.role_changed(is_leader=role.is_leader)
        self._leader.role_changed(role.term if role.is_leader else None)
        self._forwarder.leader_changed()
        self._agent.leader_changed()

    async def _commit(self, entry: bytes) -> tuple[int, tuple[Outcome, ...]]:
        result: Any = await self._driver.propose(entry)
        return tuple(result)

    async def _open_session(self, leader: str) -> LeaderSession:
        if leader == self._config.id:
            return LocalSession(leader, self._leader.serve)
        return self._clients.session(leader)

    async def _read_behind(self) -> None:
        """Wait until this node's state includes everything committed before the call."""
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        if leader == self._config.id:
            await self._driver.barrier()
        else:
            await self._driver.until_applied(await self._clients.read_index(leader))

    async def _package_elsewhere(self, owner: str, slot: str) -> bytes:
        others = [voter for voter in self._addresses.voters if voter != self._config.id]
        # Ask the leader first: it is known to be responsive.
        others.sort(key=lambda voter: voter != self._leader_id())
        return await self._clients.package_of_any(others, owner, slot)

    def _to_worker(self, worker: str, message: w.ToWorker) -> None:
        # Looked up late: the worker links depend on the agent and are built after it.
        self._workers.send(worker, message)

    async def _ask_worker(self, request: w.WorkerRequest) -> w.WorkerReply:
        self._agent.want_worker()
        return await self._workers.ask(request)

    def _health(self) -> Mapping[str, Any]:
        return health(
            self._config.id,
            leader=self._leader_id() if self._driver.hears_leader() else None,
            is_formed=self._driver.is_formed,
            is_registered=self._agent.rounds.incarnation > 0,
            is_draining=self._agent.rounds.draining.is_on,
            role=self._members.role(),
            waits_because=self._members.joining.reason or self._driver.waits_because or "",
            is_empty=self._agent.rounds.is_empty,
            closed=maintaining.told(self._replica.state),
            certificates=self._certificates.fault(),
        )
