"""Construct and run the components of a voter's node process. This module only does wiring.

Read it from top to bottom: the data directory, the replica and its Raft driver, command forwarding,
the leader, the agent with its workers, and finally the services and servers.
"""

import asyncio
import os
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import structlog

from molecule import __version__
from molecule.cluster.rules.scheduling import maintenance_mode
from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES, ClusterState
from molecule.cluster.state.command_outcome import Outcome
from molecule.config import NodeConfig
from molecule.hybrid.residency import Residency
from molecule.model.errors import NoLeader
from molecule.node.access.encryption import follow_master_key
from molecule.node.access.identity.records import TOKENS
from molecule.node.access.master_key_check import VoterKeys, report_keys
from molecule.node.access.peer_access import PeerAccess
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import RightsDirectory
from molecule.node.access.work_credentials import WorkCredentials
from molecule.node.actions.deployments.version_holds import VersionHolds
from molecule.node.agent.graceful_shutdown import GracefulShutdown
from molecule.node.agent.in_process_leader_session import LocalSession
from molecule.node.agent.registration import wait_for_replica
from molecule.node.agent.service import Agent, LeaderSession
from molecule.node.agent.supervisor_channel import SupervisorChannel
from molecule.node.agent.worker_processes import WorkerProcesses
from molecule.node.certificates import node_certificate
from molecule.node.certificates.manager import create_manager
from molecule.node.clocks.cluster_clock import ClusterClock, wall_ms
from molecule.node.documents.package_cache import PackageCache, StoredPackages
from molecule.node.leader import standby_barrier
from molecule.node.leader.connection_tests import cluster_tester, worker_tester
from molecule.node.leader.copied_hub import DirectoryStamp
from molecule.node.leader.service import LeaderService
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.node.membership.auto_admission import AutoAdmission
from molecule.node.membership.witness import WitnessPolicy
from molecule.node.monitoring.diagnostics import NodeDiagnostics
from molecule.node.monitoring.monitors import Monitors
from molecule.node.monitoring.readiness import readiness_report
from molecule.node.monitoring.token_expiry import TokenExpiryMonitor
from molecule.node.network.probe_messages import with_probe_switch
from molecule.node.queries.connection_sessions import SessionsClient
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.freshness import ReplicaFreshness
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.proposer import Proposer
from molecule.node.replication.read_barrier import ReadBarrier, SharedCatchUp
from molecule.node.replication.replica import Replica
from molecule.node.retention.keyed_scanner import KeyedScanner
from molecule.node.retention.scrub_api import ScrubApi
from molecule.node.retention.scrubber import Scrubber
from molecule.node.services.peer_service import PeerClients, PeerHandlers, PeerService
from molecule.node.standby.lag import LagMonitor
from molecule.node.standby.operator_api import StandbyApi
from molecule.node.standby.protection_api import ProtectionApi
from molecule.node.submission.dispatch_step_handler import Dispatcher
from molecule.node.submission.submitter import Submitter
from molecule.node.wiring.consensus import build_consensus
from molecule.node.wiring.documents import DocumentComponents
from molecule.node.wiring.gateway_service import (
    GatewayDependencies,
    build_gateway_service,
    build_local_server,
)
from molecule.node.wiring.hybrid import build_call_router, serve_leader_calls
from molecule.node.wiring.membership import MembershipComponents
from molecule.node.wiring.network import NetworkComponents
from molecule.node.wiring.retention import RetentionComponents
from molecule.node.wiring.standby_recovery import RecoveryComponents
from molecule.node.wiring.startup import (
    LaunchParameters,
    OpenedData,
    build_agent_core,
    registration_command,
)
from molecule.node.wiring.volatile import VolatileComponents
from molecule.node.workers.connection_gates import ConnectionGates
from molecule.node.workers.request_handler import WorkerRequestHandler, WorkerStateReader
from molecule.node.workers.streams import WorkerStreams
from molecule.raft.model.outbox import Role, SnapshotMark
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.server import PeerServer
from molecule.scheduler import stalled_voters
from molecule.support.shared_cluster_time import CLUSTER_TIME
from molecule.telemetry import otlp
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.vault.vault import Vault
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.peer_pb2_grpc import add_PeerServicer_to_server

_log = structlog.get_logger()


class Runtime:
    """The components of one incarnation of a voter, built from its opened data directory."""

    def __init__(
        self,
        config: NodeConfig,
        launch: LaunchParameters,
        opened: OpenedData,
        *,
        on_fatal: Callable[[str], None],
        on_refused: Callable[[str], None],
        on_restart: Callable[[str], None],
    ) -> None:
        self._config, self._launch, self._opened = config, launch, opened
        self._on_fatal, self._on_refused, self._on_restart = on_fatal, on_refused, on_restart
        limits = config.limits
        self.metrics = NodeMetrics(
            software=__version__, limits=limits, is_compact=config.telemetry.metrics == "compact"
        )
        self.metrics.trace_of = otlp.trace_id_resolver(config, os.environ)
        self._channels = PeerChannels(node_certificate.load(config), limits=limits)
        self._addresses = MemberAddresses(config)
        self._replica = Replica(opened.machine, opened.store, limits)
        self._clock = ClusterClock(self._addresses.voters, wall=launch.wall)
        replica = self._replica
        self._driver, self._links = build_consensus(
            config,
            opened,
            replica,
            self._channels,
            self.metrics.raft,
            on_fatal=on_fatal,
            on_refused=self._raft_refused,
            on_restart=on_restart,
        )
        self._driver.on_role(self._role_changed)
        lease_s = config.effective_timing.lease_ms / 1000
        self._freshness = ReplicaFreshness(
            config.id, self._driver, lambda: self._addresses.voters, lease_s=lease_s
        )
        self._proposer = Proposer(
            self._commit, self._clock, replica.has_time, limits, replica.admit
        )
        self._vault = Vault.of_node(config)
        self._own_keys = partial(report_keys, self._vault)
        self._clients = PeerClients(
            self._addresses, self._channels, limits, self._own_keys, config.location
        )
        self._forwarder = Forwarder(
            me=config.id,
            leader=self._leader_id,
            proposer=self._proposer,
            send=self._clients.propose,
            limits=limits,
        )
        self._build_leader()
        self._build_documents()
        self._build_standby_barrier()
        self._recovery = RecoveryComponents(
            config,
            driver=self._driver,
            state=lambda: self._replica.state,
            channels=self._channels,
            documents=self._documents.replica_locator,
            on_refused=on_refused,
            on_restart=on_restart,
        )
        self._build_members()
        self._build_agent()
        self._build_network()
        self._build_scrubber()
        self._build_keyed_scanner()
        self._build_version_holds()
        self._build_servers()
        self.hand_over = GracefulShutdown(
            node=config.id,
            life=launch.life,
            forwarder=self._forwarder,
            wait_until_drained=self._volatile.wait_until_drained,
            drain_triggers=lambda: self._workers.drain_triggers(
                self._agent.core.triggers.workers()
            ),
            leadership=self._driver,
            limits=limits,
            lease_s=lease_s,
            nodes=lambda: list(self._replica.state.nodes.values()),
            flush_audit_log=self._gateway_service.flush_audit_log,
            flush_state=self._replica.until_flushed,
        )
        self._build_monitors()

    def _build_members(self) -> None:
        config = self._config
        self._members = MembershipComponents(
            config,
            birth=self._opened.folder.identity.birth,
            group=self._driver,
            state=lambda: self._replica.state,
            addresses=self._addresses,
            clients=self._clients,
            leader=self._leader_id,
            missing_at=self._documents.missing_at,
            propose=self._proposer.propose,
            clock=self._clock,
        )
        self._driver.on_configuration(self._members.on_configuration)
        self._standby_lag = LagMonitor(
            me=config.id,
            state=lambda: self._replica.state,
            configuration=lambda: self._driver.configuration,
            is_leader=lambda: self._driver.is_leader,
            age_s=self._driver.age_s,
            now_ms=wall_ms,
            documents=self._documents.follower,
            ask=self._clients.standby_lag,
            metrics=self.metrics.standby,
        )
        self._witness = WitnessPolicy(
            config=config,
            life=self._launch.life,
            group=self._driver,
            state=lambda: self._replica.state,
            voters=lambda: self._addresses.voters,
            leads=lambda: self._leader.epoch is not None,
            clock_offsets_ms=self._clock.offsets_ms,
            on_refused=self._on_refused,
        )
        self._driver.preferred_successor = self._witness.preferred_successor
        self._certificates = create_manager(config, self._channels, self._addresses, self.metrics)

    def _build_leader(self) -> None:
        config, opened = self._config, self._opened
        self._retention = RetentionComponents(
            config=config,
            replica=self._replica,
            store=opened.store,
            metrics=self.metrics,
            forwarder=self._forwarder,
            now_ms=self._clock.now_ms,
            leader_report=lambda: self._agent.core.cluster_disk_level,
            is_out_of_service=lambda: bool(self._agent.core.draining.unhealthy),
        )
        self._stamp = DirectoryStamp.of(opened.folder) if config.hub is not None else None
        self._leader = LeaderService(
            node=config.id,
            life=self._launch.life,
            replica=self._replica,
            rows=opened.store,
            proposer=self._proposer,
            clock=self._clock,
            barrier=self._driver.barrier,
            timing=config.effective_timing,
            limits=config.limits,
            headroom=config.headroom,
            purger=self._retention.purges,
            on_metrics=self.metrics.workers.add_from_node,
            reroutes=config.network.rerouting,
            stamp=self._stamp,
            voters=lambda: self._addresses.voters,
        )

    def _build_standby_barrier(self) -> None:
        config = self._config
        self._standby_barrier = standby_barrier.StandbyBarrier(
            state=lambda: self._replica.state,
            until_stored=self._driver.until_on_standby,
            until_documents_stored=self._documents.on_standby.until_stored,
            epoch=lambda: self._leader.epoch,
            now_ms=self._clock.now_ms,
            proposer=self._proposer,
            limits=config.limits,
        )
        self._ask_standby = standby_barrier.at_leader(
            self._leader_id, self._clients.await_standby, (config.id, self._standby_barrier)
        )

    def _build_documents(self) -> None:
        self._documents = DocumentComponents(
            self._config,
            store=self._opened.documents,
            replica=self._replica,
            driver=self._driver,
            addresses=self._addresses,
            channels=self._channels,
        )
        self._documents.build_backups(self._opened.store, self._forwarder, self.metrics)
        self.metrics.storage.damaged_documents.total = lambda: self._opened.documents.damaged_total
        self._submitter = Submitter(
            node=self._config.id,
            state=lambda: self._replica.state,
            forwarder=self._forwarder,
            payloads=self._documents.payloads,
            ask_worker=self._ask_worker,
            limits=self._config.limits,
            check_disk=self._retention.disk_monitor.check_submission,
            # The speculator is built later, with the workers.
            speculate=lambda *given: self._volatile.speculator.run(*given),  # noqa: PLW0108
            speculate_group=lambda *given: self._volatile.speculator.run_group(*given),  # noqa: PLW0108
        )
        self._replica.add_listener(self._submitter.entry_applied)

    def _build_agent(self) -> None:
        config, launch, worker_metrics = self._config, self._launch, self.metrics.workers
        timing = config.effective_timing
        self._state_queries = WorkerStateReader(
            lambda: self._replica.state, SharedCatchUp(self._catch_up)
        )
        self._stored_packages = StoredPackages(
            state=lambda: self._replica.state,
            store=self._opened.store,
            payloads=self._documents.payloads,
        )
        self._packages = PackageCache.for_voter(
            self._stored_packages, config.limits, self._fetch_remote_package
        )
        CLUSTER_TIME.open(launch.socket_path)
        self._agent = Agent(
            rounds=build_agent_core(config, launch),
            registration=registration_command(config, launch),
            heartbeat_s=timing.heartbeat_ms / 1000,
            memory_sample_s=config.limits.worker_memory_sample_ms / 1000,
            report_s=config.limits.report_ms_max / 1000,
            supervisor=SupervisorChannel(launch.control_fd),
            processes=WorkerProcesses(launch.socket_path),
            forwarder=self._forwarder,
            leader=self._leader_id,
            open_session=self._open_session,
            send_worker=self._to_worker,
            test=with_probe_switch(config.network, worker_tester(self._ask_worker)),
            disk=self._retention.disk_monitor.heartbeat_report,
            wall=launch.wall,
            catch_up=self._wait_until_live,
            on_cluster_time=CLUSTER_TIME.publish,
            on_worker_death=self.metrics.worker_died,
            on_fatal=self._on_fatal,
            on_removed=self._on_refused,
        )
        self._links.on_change = lambda peer, is_up: self._agent.link_changed(peer, is_up=is_up)
        self.gates = ConnectionGates(self._replica, self._forwarder, config.limits)
        self._dispatcher = Dispatcher(
            submit=self._submitter,
            forwarder=self._forwarder,
            read_barrier=self._catch_up,
            limits=config.limits,
        )
        request_handler = WorkerRequestHandler(
            gates=self.gates,
            standby=self._ask_standby,
            dispatch=self._dispatcher.start,
            agent=self._agent,
            versions=self._state_queries.active_version,
            groups=self._state_queries.group,
            rows=self._state_queries.row,
            links=self._state_queries.links,
            check_queue=self._state_queries.check_queue,
            forwarder=self._forwarder,
            payloads=self._documents.payloads,
            limits=config.limits,
        )
        self._workers = WorkerStreams(
            request_handler,
            self._packages.needed_by,
            config.limits,
            worker_metrics,
            is_stalled=self._agent.core.pool.is_stalled,
        )
        self._volatile = VolatileComponents(
            config,
            replica=self._replica,
            agent=self._agent,
            workers=self._workers,
            forwarder=self._forwarder,
            clients=self._clients,
            addresses=self._addresses,
            metrics=self.metrics.volatile,
        )

    def _build_scrubber(self) -> None:
        config, opened = self._config, self._opened
        records = RecordStore(lambda: self._replica.state, self._forwarder, wall_ms)
        self._scrubs = ScrubApi(
            config,
            state=lambda: self._replica.state,
            records=records,
            members=lambda: (*self._addresses.voters, *self._addresses.learners),
        )
        self._scrubber = Scrubber(
            config=config,
            replica=self._replica,
            driver=self._driver,
            store=opened.store,
            documents=opened.documents,
            key=opened.storage_key,
            records=records,
            barrier=ReadBarrier(self._catch_up, config.limits.report_ms_max / 1000),
            now_ms=wall_ms,
            sweep=self._retention.sweeper.sweep,
            archive_through=self._documents.backups.archive.expedite,
        )
        self._replica.add_listener(self._scrubber.entry_applied)

    def _build_keyed_scanner(self) -> None:
        self._keyed_scanner = KeyedScanner(
            node=self._config.id,
            replica=self._replica,
            reader=self._opened.store.keyed,
            records=RecordStore(lambda: self._replica.state, self._forwarder, wall_ms),
            every_ms=self._config.limits.keyed_scan_every_ms,
            voters=lambda: self._addresses.voters,
            is_leader=lambda: self._driver.is_leader,
            now_ms=wall_ms,
        )
        self._replica.add_listener(self._keyed_scanner.entry_applied)

    def _build_version_holds(self) -> None:
        def state() -> ClusterState:
            return self._replica.state

        self._version_holds = VersionHolds(
            state=state,
            sources=SourceQueries(
                state=state, read=self._stored_packages.read, ask_worker=self._ask_worker
            ),
            forwarder=self._forwarder,
            is_leader=lambda: self._driver.is_leader,
        )

    def _build_network(self) -> None:
        self._test = cluster_tester(self._config.id, self._leader_id, self._leader, self._clients)
        self._network = NetworkComponents(
            self._config,
            state=lambda: self._replica.state,
            read_package=self._stored_packages.read,
            ask_worker=self._ask_worker,
            leader=self._leader,
            test=self._test,
            metrics=self.metrics.network,
        )

    def _build_servers(self) -> None:
        config, opened, limits = self._config, self._opened, self._config.limits
        records = RecordStore(lambda: self._replica.state, self._forwarder, wall_ms)
        self._token_expiry = TokenExpiryMonitor(
            lambda: records.all(TOKENS), self.metrics.token_expiries
        )
        voter_keys = VoterKeys(
            me=config.id,
            vault=self._vault,
            state=lambda: self._replica.state,
            members=lambda: (*self._addresses.voters, *self._addresses.learners),
            keys_at=self._clients.master_keys,
        )
        residency = Residency(config.site, lambda: self._replica.state)
        calls = build_call_router(
            config,
            self._addresses,
            self._channels,
            leader=self._leader_id,
            epoch=lambda: self._leader.epoch,
            residency=residency,
        )
        self._gateway_service = build_gateway_service(
            GatewayDependencies(
                calls=calls,
                residency=residency,
                ask_standby=self._ask_standby,
                promoter=self._recovery.promoter,
                on_token_used=self._token_expiry.record_use,
                records=records,
                voter_keys=voter_keys,
                rights=RightsDirectory(records),
                config=config,
                replica=self._replica,
                store=opened.store,
                forwarder=self._forwarder,
                submit=self._submitter,
                payloads=self._documents.payloads,
                documents=opened.documents,
                replica_locator=self._documents.replica_locator,
                backups=self._documents.backups,
                retention=self._retention.build_service(
                    lambda: self._leader.disks, self._documents.usage, self._scrubs
                ),
                protection=ProtectionApi(
                    state=lambda: self._replica.state,
                    has_standby=lambda: bool(self._addresses.standby),
                    ask_standby=self._ask_standby,
                    forwarder=self._forwarder,
                ),
                scrubs=self._scrubs,
                standby=StandbyApi(
                    state=lambda: self._replica.state,
                    configuration=lambda: self._driver.configuration,
                    has_leader=self._driver.has_live_leader,
                    lag=self._standby_lag,
                    keys=voter_keys,
                    forwarder=self._forwarder,
                ),
                membership=self._members.membership,
                change=self._members.calls.change,
                addresses=self._addresses,
                ask_worker=self._ask_worker,
                leader=self._leader_id,
                epoch=lambda: self._leader.epoch,
                health=self._health,
                certificates=self._certificates,
                diagnostics=NodeDiagnostics(
                    config,
                    opened.folder.generation.state,
                    self._driver.links,
                    opened.storage_key,
                    lambda: self._documents.backups.settings,
                ).view,
                freshness=self._freshness,
                stalled_voters=lambda: self._agent.core.stalled_voters,
                metrics=self.metrics,
                catch_up=self._catch_up,
                until_applied=self._driver.until_applied,
                volatile=self._volatile,
                activity=self._agent.core.activity,
                connection_sessions=SessionsClient(
                    config.id, self._leader.sessions, self._clients.sessions
                ),
                triggers=TriggerHealthClient(
                    me=config.id, read_local=self._leader.triggers, ask=self._clients.triggers
                ),
                test=self._test,
                network=self._network,
            )
        )
        self._local = build_local_server(
            self._launch, self._gateway_service, workers=self._workers, limits=limits
        )
        listen = config.rpc_listen or config.rpc
        access = PeerAccess(
            state=lambda: self._replica.state,
            addresses=self._addresses,
            catch_up=self._catch_up,
            tests_on=self._leader.tests_on,
            credentials=WorkCredentials(
                state=lambda: self._replica.state, read=self._stored_packages.read, limits=limits
            ),
        )
        self._server = PeerServer(
            listen, self._channels.credentials, limits=limits, admit=access.certificate_refusal
        )
        self._certificates.register(self._server, is_gone=self._members.is_gone)
        # A replica without a leader may be too far behind to know that a node has rejoined.
        self._links.is_refused = lambda peer: (
            access.is_outsider(peer)
            and self._driver.has_live_leader()
            and peer != self._leader_id()
        )
        self._links.register(self._server)
        self._documents.register(self._server, access)
        self._recovery.register(
            self._server, access, opened.store, self._submitter, self._forwarder
        )
        serve_leader_calls(self._server, calls, access)
        self._server.register(
            add_PeerServicer_to_server,
            PeerService(
                proposer=self._proposer,
                leader=self._leader,
                membership=self._members.membership,
                is_gone=self._members.is_gone,
                barrier=self._driver.barrier,
                access=access,
                answers=PeerHandlers(
                    members=self._members_reply,
                    package=self._stored_packages.read,
                    group=self._state_queries.group,
                    links=self._state_queries.links,
                    gate=self.gates.acquire_for_peer,
                    dispatch=self._dispatcher.start,
                    volatile=self._volatile.run_for_peer,
                    master_keys=self._own_keys,
                    auto_admit=AutoAdmission(
                        config.auto_admit,
                        self._driver,
                        lambda: self._replica.state,
                        partial(
                            self._documents.replica_locator.count_at_risk_without,
                            within_s=limits.change_members_ms_max / 1000,
                            is_gone=True,
                        ),
                    ).admit,
                    standby_lag=self._standby_lag.own_lag,
                    standby=self._standby_barrier.ask,
                    check_joining_keys=voter_keys.require_on_joining,
                ),
                limits=limits,
            ),
        )

    def _build_monitors(self) -> None:
        self._monitors = Monitors(
            config=self._config,
            replica=self._replica,
            metrics=self.metrics,
            parts=(self._leader, self._agent, self._documents.payloads, self._proposer),
            voter=(self._clock, self._driver, self._opened.store),
            throttled=lambda: self.gates.throttled_s,
            send_to_worker=self._workers.send_to_any,
            propose=self._proposer.propose,
        )
        if self._gateway_service.notifier is not None:
            self._monitors.alerts.notify = self._gateway_service.notifier.notify

    async def run(self) -> None:
        """Start the servers and run all components until cancelled."""
        try:
            await self._driver.start()
            await self._server.start()
            await self._local.start()
            _log.info("node_started", life=self._launch.life, applied=self._driver.applied_index)
            async with asyncio.TaskGroup() as group:
                for part in (self._links.run(), self._proposer.run(), self._forwarder.run()):
                    group.create_task(part)
                for part in (self._clients.run(), self._leader.run(), self._workers.run()):
                    group.create_task(part)
                for part in (self._agent.run(), self._monitors.run(), self._volatile.run()):
                    group.create_task(part)
                for part in (
                    self._documents.run(self._retention),
                    self._gateway_service.run(),
                    self._track_snapshots(),
                ):
                    group.create_task(part)
                for part in (self._members.run(), self._certificates.run(), self._retention.run()):
                    group.create_task(part)
                group.create_task(self._local.run())
                group.create_task(self._recovery.fencing.run())
                group.create_task(self._witness.run())
                group.create_task(self._standby_lag.run())
                group.create_task(self._standby_barrier.run())
                group.create_task(self._scrubber.run())
                group.create_task(self._keyed_scanner.run())
                group.create_task(self._token_expiry.run())
                group.create_task(self._version_holds.run())
                group.create_task(self._store_stamp())
                group.create_task(self._network.monitor.run())
                group.create_task(self._opened.failed())
                group.create_task(follow_master_key(self._vault, self._opened.storage_key))
        finally:
            await self._local.stop()
            await self._server.stop()
            await self._driver.stop()
            await self._channels.close()

    async def _store_stamp(self) -> None:
        if self._stamp is not None:
            await self._stamp.store(
                lambda: self._replica.state,
                # Only a leader whose claim has committed answers heartbeats.
                lambda: self._agent.core.epoch > 0,
                self._forwarder.propose,
            )

    async def _track_snapshots(self) -> None:
        async for mark in self._replica.flush_loop():
            self._driver.snapshot_saved(SnapshotMark(mark.index, mark.term))
            self._retention.sweeper.on_flushed()

    # ---- callbacks between the components

    def leads_others(self) -> bool:
        """Return whether this node is the leader of several voters."""
        return self._driver.is_leader and len(self._driver.configuration.voters) > 1

    def _leader_id(self) -> str | None:
        return self._driver.leader_id

    def _raft_refused(self, message: str) -> None:
        self._recovery.fencing.raft_refused(message)

    def _members_reply(self) -> p.MembersReply:
        return self._addresses.to_members_reply(self._replica.state, leader=self._leader_id())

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

    async def _catch_up(self) -> None:
        """Wait until this node's state includes everything committed before the call."""
        leader = self._leader_id()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        if leader == self._config.id:
            await self._driver.barrier()
        else:
            await self._driver.until_applied(await self._clients.read_index(leader))

    async def _wait_until_live(self) -> None:
        """Wait for the replica, and restart if it has received rules that it may only replay."""
        await wait_for_replica(self._catch_up, self._is_receiving_state)
        state = self._replica.state
        if state.epoch and state.rules_version < OLDEST_LIVE_RULES:
            self._on_restart(f"the cluster uses rules version {state.rules_version}")
            await asyncio.Event().wait()

    def _is_receiving_state(self) -> bool:
        return self._freshness.is_catching_up() and not self._retention.disk_monitor.is_full()

    async def _fetch_remote_package(self, owner: str, slot: str) -> bytes:
        others = [voter for voter in self._addresses.voters if voter != self._config.id]
        # Ask the leader first: it is known to be responsive.
        others.sort(key=lambda voter: voter != self._leader_id())
        return await self._clients.package_of_any(others, p.PackageRequest(owner=owner, slot=slot))

    def _to_worker(self, worker: str, message: w.ToWorker) -> None:
        # Looked up late: the worker links depend on the agent and are built after it.
        self._workers.send(worker, message)

    async def _ask_worker(self, request: w.WorkerRequest) -> w.WorkerReply:
        self._agent.request_worker()
        return await self._workers.request(request)

    def _slow_disk_reason(self) -> str:
        stalled, voters = self._agent.core.stalled_voters, self._addresses.voters
        live = [node.id for node in self._replica.state.nodes.values() if node.is_up]
        return stalled_voters.unready_reason(self._config.id, stalled, voters=voters, live=live)

    def _health(self) -> Mapping[str, Any]:
        return readiness_report(
            self._config.id,
            leader=self._leader_id() if self._freshness.has_leader() else None,
            is_formed=self._driver.is_formed,
            is_current=self._freshness.is_current(),
            is_registered=self._agent.core.incarnation > 0,
            is_draining=self._agent.core.draining.is_requested or self.hand_over.is_draining,
            unhealthy=self._agent.core.draining.unhealthy or self._slow_disk_reason(),
            role=self._members.role(),
            waits_because=self._members.joining.reason or self._driver.join_wait_reason or "",
            is_empty=self._agent.core.is_empty,
            is_handed_over=self.hand_over.is_handed_over,
            closed=maintenance_mode.rejection_message(self._replica.state),
            certificates=self._certificates.expiry_message(),
        )
