"""Run the tasks of the leader: heartbeat replies, scheduling and assignment delivery.

This is the I/O shell around the pure `LeaderCore`. Leadership starts when the claim commits, not
when the election is won: nothing is planned, renewed or delivered before that.

Invariant: a heartbeat is answered only after a quorum round that started after it arrived, so a
partitioned leader renews no lease.
"""

import asyncio
import contextlib
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Iterable,
    Mapping,
    Sequence,
)
from dataclasses import dataclass
from itertools import islice
from typing import Protocol

import structlog

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.execution import Execution
from molecule.config import Limits, Timing
from molecule.model.errors import MoleculeError, NoLeader
from molecule.model.naming.ids import Epoch, ExecutionId, NodeId, Token
from molecule.model.runtime.disk_usage import DiskPressure, DiskReport
from molecule.model.settings.storage_settings import Headroom
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.cluster_clock import ClusterClock, boottime_us
from molecule.node.leader import (
    assignment_messages,
    decisions,
    duplicate_nodes,
    hub_wait,
    trigger_health,
)
from molecule.node.leader.connection_router import ConnectionRouter
from molecule.node.leader.connection_tests import ConnectionTestCoordinator
from molecule.node.leader.copied_hub import DirectoryStamp
from molecule.node.leader.deadline_checker import DeadlineChecker
from molecule.node.leader.decisions import Delivery, LeaderCore
from molecule.node.replication.proposer import Proposer
from molecule.node.replication.replica import Replica
from molecule.node.retention.purger import Purger
from molecule.rpc.message_queue import MessageQueue
from molecule.scheduler import planner, succession
from molecule.scheduler.node_health import NodeHealth
from molecule.scheduler.node_selection import NodeSelector
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_DELIVERY_BATCH_SIZE = 64
_IDLE_PLANS_PER_LEASE = 5
_TICK_S = 0.1
"""The longest wait between planning passes, since expired leases and due waits create work without
any event.
"""

Write = Callable[[Sequence[p.ToAgent]], Awaitable[None]]
"""Sends a batch of messages to an agent."""


class Barrier(Protocol):
    """Confirms leadership with a quorum round that starts after the call."""

    def __call__(self, *, at_once: bool = True) -> Awaitable[int]:
        """Wait until a majority has confirmed that this node is still the leader.

        If `at_once` is false, the confirmation waits for the next regular exchange with the
        followers.
        """
        ...


class AgentSession:
    """An agent's open session with the leader, and its queue of outgoing messages."""

    def __init__(self, node: NodeId, limits: Limits) -> None:
        self.node = node
        self.exchange = duplicate_nodes.Exchange()
        self._messages_max = limits.session_messages_max
        self._outgoing: MessageQueue[p.ToAgent] = MessageQueue(limits)

    def send(self, message: p.ToAgent) -> None:
        """Queue a message, or end the session if the agent has stopped reading.

        The agent then opens a new session, and the reply to its first heartbeat supplies what it
        missed.
        """
        if len(self._outgoing) >= self._messages_max:
            self._outgoing.clear()
            self.end()
            return
        self._outgoing.put(message)

    def end(self) -> None:
        """End the session after the queued messages have been sent."""
        self._outgoing.end()

    async def outgoing(self) -> AsyncIterator[Sequence[p.ToAgent]]:
        """Yield batches of queued messages in order until the session ends."""
        while messages := await self._outgoing.take():
            yield messages


@dataclass(frozen=True, slots=True)
class _ReceivedHeartbeat:
    session: AgentSession
    heartbeat: p.Heartbeat
    at_us: int


class LeaderService:
    """The leader role.

    It exists on every voter and is active once the node's claim has committed.
    """

    def __init__(
        self,
        *,
        node: str,
        life: str,
        replica: Replica,
        rows: assignment_messages.PayloadRows,
        proposer: Proposer,
        clock: ClusterClock,
        barrier: Barrier,
        timing: Timing,
        limits: Limits,
        headroom: Headroom | None = None,
        purger: Purger | None = None,
        on_metrics: Callable[[str, w.Measured], None] = lambda _node, _measured: None,
        voters: Callable[[], Collection[str]] = tuple,
        reroutes: bool = True,
        stamp: DirectoryStamp | None = None,
    ) -> None:
        self._stamp = stamp
        self._on_metrics = on_metrics
        self._voters = voters
        self._reroutes = reroutes
        self._router = ConnectionRouter(lambda: replica.state, self.run_probe, proposer.propose)
        self.on_readings: Callable[[str, p.Heartbeat], None] = lambda _node, _beat: None
        """Called with each heartbeat that carries metric values for alert evaluation."""
        self.on_probe: Callable[[w.TestConnection], Awaitable[p.TestReply]] | None = None
        """Handles the orders that ask for a network probe instead of a connection test."""
        self._node = node
        self._life = life
        self._replica = replica
        self._rows = rows
        self._proposer = proposer
        self._clock = clock
        self._barrier = barrier
        self._timing = timing
        self._limits = limits
        self._headroom = headroom or Headroom()
        self._purger = purger
        self._deadlines = DeadlineChecker(
            state=lambda: replica.state,
            propose=proposer.propose,
            now_ms=clock.now_ms,
            limits=limits,
        )
        self._term: int | None = None
        self._role_changed = asyncio.Event()
        self._core: LeaderCore | None = None
        self._stepped_down_at_us: int | None = None
        self._sessions: dict[NodeId, AgentSession] = {}
        self._tests = ConnectionTestCoordinator(limits)
        self.tests_on = self._tests.running_on
        self._unanswered: dict[NodeId, _ReceivedHeartbeat] = {}
        """The newest unanswered heartbeat of each node, which supersedes the older ones."""
        self._heartbeat_received = asyncio.Event()
        self._plan_now = asyncio.Event()
        self._is_planner_idle = False
        self._to_deliver: dict[ExecutionId, Token] = {}
        """The pending deliveries in order. There is at most one per assigned execution."""
        self._deliver_now = asyncio.Event()
        replica.add_listener(self._entry_applied)
        proposer.follow_ups = self._assign_successors

    # ---- Gaining and losing leadership

    def role_changed(self, term: int | None) -> None:
        """Record a Raft role change. `term` is None unless this node is the Raft leader."""
        if term == self._term:
            return
        # Step down immediately, so that sessions opened from now on belong to the new term.
        self._step_down()
        self._term = term
        self._role_changed.set()

    @property
    def epoch(self) -> Epoch | None:
        """The epoch of this node's leadership, or None if it is not the leader."""
        return self._core.epoch if self._core is not None else None

    async def run(self) -> None:
        """Run the leader tasks whenever this node is elected, until cancelled."""
        while True:
            self._role_changed.clear()
            term = self._term
            if term is None:
                await self._role_changed.wait()
                continue
            async with asyncio.TaskGroup() as group:
                leading = group.create_task(self._lead(term))
                await self._role_changed.wait()
                leading.cancel()

    async def _lead(self, term: int) -> None:
        epoch = await self._claim(term)
        if epoch is None:
            return
        core = self._core = LeaderCore(
            epoch,
            self._timing,
            self._headroom,
            limits=self._limits,
            voters=self._voters,
            reroutes=self._reroutes,
        )
        for received in self._unanswered.values():
            if self._sessions.get(received.session.node) is received.session:
                self._record_links(received)
        self._plan_now.set()
        _log.info("leadership_gained", epoch=epoch, term=term)
        async with asyncio.TaskGroup() as group:
            group.create_task(self._answer_heartbeats(core))
            group.create_task(self._plan_loop(core))
            group.create_task(self._delivery_loop(core))
            group.create_task(self._router.run(core, lambda: boottime_us() // 1000))
            group.create_task(self._deadlines.run_as_leader())
            group.create_task(
                hub_wait.end_after(
                    self._limits.site_wait_for_hub_ms,
                    lambda: self._replica.state,
                    self._proposer.propose,
                )
            )
            if self._purger is not None:
                group.create_task(
                    self._purger.run_as_leader(epoch, level=lambda: self._disk_level(core))
                )

    def _disk_level(self, core: LeaderCore) -> DiskPressure:
        return core.admission(self._replica.state).level

    @property
    def health(self) -> NodeHealth | None:
        """The health of all nodes. None unless this node is the leader."""
        return self._core.health if self._core is not None else None

    @property
    def disks(self) -> Mapping[NodeId, DiskReport]:
        """The latest disk report of each node. Empty unless this node is the leader."""
        return self._core.disks if self._core is not None else {}

    def triggers(self) -> p.TriggersReply:
        """Return the trigger health that the nodes reported. Raises `NoLeader` on a follower."""
        if self._core is None:
            raise NoLeader(f"node {self._node} is not the leader")
        reply = trigger_health.health_reply(self._core.triggers)
        reply.listeners.extend(self._core.activity.select(w.Activity.INPUT))
        return reply

    def awaited_connections(self, *, now_ms: int) -> set[tuple[str, str]]:
        """Return the connections for which a request waits. Empty unless this is the leader."""
        return self._core.activity.awaited_connections(now_ms=now_ms) if self._core else set()

    def sessions(self, connection: str) -> p.SessionsReply:
        """Return the sessions and activity of a connection, or for "" the activity of all.

        Raises `NoLeader` on a follower.
        """
        if self._core is None:
            raise NoLeader(f"node {self._node} is not the leader")
        reply = self._core.sessions.usage(connection)
        reply.activity.extend(self._core.activity.select(w.Activity.CONNECTION, connection))
        return reply

    async def check_duplicate(self, node: str, location: str) -> bool:
        """Return whether `node`, which is about to start at `location`, is already running."""

        def exchange() -> duplicate_nodes.Exchange | None:
            session = self._sessions.get(NodeId(node))
            record = self._replica.state.nodes.get(NodeId(node))
            return session.exchange if session and record and record.is_up else None

        if not await duplicate_nodes.is_alive(exchange, within_s=2 * self._timing.lease_ms / 1000):
            return False
        await duplicate_nodes.record(self._proposer.propose, node, location)
        return True

    async def test_connection(self, order: w.TestConnection) -> p.TestReply:
        """Run a connection test or deliver a notification through the connected nodes.

        Raises `NoLeader` on a follower.
        """
        if self._core is None:
            raise NoLeader(f"node {self._node} is not the leader")
        if order.probe and self.on_probe is not None:
            return await self.on_probe(order)
        if order.HasField("comparison"):
            return await self.run_probe([order.comparison.node], order)
        sessions = {
            node: session
            for node, session in self._sessions.items()
            if not succession.is_witness(self._replica.state, node)
        }
        if order.HasField("delivery"):
            return await self._tests.deliver(sessions, order, first=self._node)
        return await self._tests.run_test(sessions, order)

    async def run_probe(self, nodes: Collection[str], order: w.TestConnection) -> p.TestReply:
        """Run a probe or test on those of the nodes that are connected to this leader."""
        sessions = {node: session for node, session in self._sessions.items() if node in nodes}
        return await self._tests.run_test(sessions, order)

    def _step_down(self) -> None:
        if self._core is not None:
            _log.info("leadership_lost", epoch=self._core.epoch)
            self._stepped_down_at_us = boottime_us()
        self._core = None
        self._clock.reset()
        self._unanswered.clear()
        self._close_sessions()
        self._to_deliver.clear()

    def _close_sessions(self) -> None:
        for session in self._sessions.values():
            session.end()
        self._sessions.clear()

    async def _claim(self, term: int) -> Epoch | None:
        claim = c.ClaimLeadership(
            node=self._node,
            life=self._life,
            term=term,
            bounds=decisions.shared_bounds(self._timing, self._limits),
        )
        while self._term == term:
            # After the barrier, all entries of earlier leaders have been applied.
            with contextlib.suppress(MoleculeError):
                await self._barrier()
                claim.rules_version = feature_gates.rules_to_claim(self._replica.state)
                claim.leaderless_ms = self._clock.since_leader_time_ms()
                self._clock.claim(state_ms=self._replica.state.time_ms)
                command = c.Command(version=1, claim_leadership=claim)
                waits = hub_wait.start_commands(self._replica.state, self._leaderless_ms(claim))
                if self._stamp is not None:
                    waits += self._stamp.hold_commands(self._replica.state)
                outcome = (await self._proposer.propose([command, *waits])).outcomes[0]
                if isinstance(outcome, Applied) and self._term == term:
                    return Epoch(outcome.value)
            await asyncio.sleep(_TICK_S / 10)
        return None

    def _leaderless_ms(self, claim: c.ClaimLeadership) -> int | None:
        """Return the time since any node, including this one, was known to lead."""
        times_ms = [claim.leaderless_ms] if claim.leaderless_ms else []
        if self._stepped_down_at_us is not None:
            times_ms.append((boottime_us() - self._stepped_down_at_us) // 1000)
        return min(times_ms, default=None)

    # ---- Sessions

    async def serve(self, node: str, incoming: AsyncIterator[p.FromAgent], write: Write) -> None:
        """Serve an agent's session until either side ends it. Raises `NoLeader` on a follower."""
        if self._term is None:
            raise NoLeader(f"node {self._node} is not the leader")
        session = AgentSession(NodeId(node), self._limits)
        former = self._sessions.get(session.node)
        if former is not None:
            former.end()
        self._sessions[session.node] = session
        if self._core is not None:
            self._core.session_opened(session.node)
        async with asyncio.TaskGroup() as group:
            reading = group.create_task(self._read(session, incoming))
            try:
                async for messages in session.outgoing():
                    await write(messages)
            finally:
                reading.cancel()
                if self._sessions.get(session.node) is session:
                    del self._sessions[session.node]
                    if self._core is not None:
                        now_ms = boottime_us() // 1000
                        self._core.reachability.session_broke(session.node, now_ms=now_ms)

    async def _read(self, session: AgentSession, incoming: AsyncIterator[p.FromAgent]) -> None:
        async for message in incoming:
            if message.HasField("tested"):
                self._tests.record_result(session.node, message.tested)
                continue
            session.exchange.acknowledged = message.heartbeat.heard
            if message.heartbeat.HasField("measured"):
                # Record metrics from every heartbeat here, because only the newest one is answered.
                self._on_metrics(session.node, message.heartbeat.measured)
            if message.heartbeat.readings:
                self.on_readings(session.node, message.heartbeat)
            # Ignore heartbeats that still arrive on a replaced session.
            if self._sessions.get(session.node) is session:
                received = _ReceivedHeartbeat(session, message.heartbeat, boottime_us())
                self._unanswered[session.node] = received
                self._heartbeat_received.set()
                self._record_links(received)
        session.end()

    def _record_links(self, received: _ReceivedHeartbeat) -> None:
        if self._core is None:
            return
        lost_for_ms = dict(received.heartbeat.links_lost_ms)
        self._core.reachability.record_links(
            received.session.node, lost_for_ms, now_ms=received.at_us // 1000
        )
        if lost_for_ms:
            self._plan_now.set()

    async def _answer_heartbeats(self, core: LeaderCore) -> None:
        while True:
            while not self._unanswered:
                self._heartbeat_received.clear()
                await self._heartbeat_received.wait()
            batch = list(self._unanswered.values())
            self._unanswered.clear()
            # A lease lasts many keep-alive intervals, so a plain renewal can wait for the next
            # regular round.
            can_wait = all(
                core.only_renews(received.session.node, received.heartbeat) for received in batch
            )
            try:
                await self._barrier(at_once=not can_wait)
            except MoleculeError:
                # No quorum confirmed this leader, so renew no lease. The role change will cancel
                # this task.
                await asyncio.sleep(_TICK_S)
                continue
            for arrived in batch:
                self._answer(core, arrived)

    def _answer(self, core: LeaderCore, arrived: _ReceivedHeartbeat) -> None:
        session, beat = arrived.session, arrived.heartbeat
        if self._core is not core or self._sessions.get(session.node) is not session:
            return
        self._clock.observe_wall_clock(
            session.node, wall_clock_ms=beat.wall_clock_ms, at_us=arrived.at_us
        )
        answer = core.handle_heartbeat(
            self._replica.state,
            beat,
            node=session.node,
            at_us=arrived.at_us,
            cluster_time_ms=self._clock.now_ms(),
            set_forward_ms=self._clock.set_forward_ms(),
            clock_offset_ms=self._clock.offset_ms(
                wall_clock_ms=beat.wall_clock_ms, at_us=arrived.at_us
            ),
        )
        session.exchange.replied = beat.number
        for message in answer.messages:
            session.send(message)
        self._queue_deliveries(answer.deliver)
        if core.connections.has_work(self._replica.state):
            self._router.wake()

    # ---- Planning

    def _entry_applied(self, result: EntryResult) -> None:
        if self._core is None:
            return
        effects = self._core.handle_entry(self._replica.state, result.changes)
        if effects.plan_now or self._is_planner_idle:
            self._plan_now.set()
        self._queue_deliveries(effects.deliver)
        for node, stop in effects.stops:
            if (session := self._sessions.get(node)) is not None:
                session.send(stop)

    def _assign_successors(self, commands: Sequence[c.Command]) -> Iterable[c.Command]:
        state, core = self._replica.state, self._core
        if core is None or not (pairs := planner.key_successors(state, commands)):
            return ()
        moment = planner.Moment(now_ms=boottime_us() // 1000, time_ms=self._clock.now_ms())
        selector = NodeSelector(
            state,
            core.liveness,
            now_ms=moment.now_ms,
            timing=self._timing,
            slow_start=self._replica.slow_start,
            time_ms=moment.time_ms,
        )
        return planner.plan_successors(state, pairs, selector, moment, limits=self._limits)

    async def _plan_loop(self, core: LeaderCore) -> None:
        planned_index = -1
        while True:
            self._plan_now.clear()
            self._is_planner_idle = False
            state = self._replica.state
            moment = planner.Moment(now_ms=boottime_us() // 1000, time_ms=self._clock.now_ms())
            core.liveness.track_nodes(state, now_ms=moment.now_ms)
            # Verdicts on nodes go first and alone, because they change where work may be placed.
            voters = self._voters()
            verdicts = core.reachability.plan(state, core.liveness, voters, now_ms=moment.now_ms)
            verdicts += core.health.plan(state, voters)
            planned = verdicts or planner.plan(
                state,
                core.liveness,
                moment,
                timing=self._timing,
                limits=self._limits,
                slow_start=self._replica.slow_start,
            )
            if planned:
                with contextlib.suppress(MoleculeError), core.proposing(planned) as commands:
                    result = await self._proposer.propose(commands)
                    # Plan again immediately only after progress. Otherwise the same rejected plan
                    # would be written in a tight loop.
                    if any(isinstance(outcome, Applied) for outcome in result.outcomes):
                        continue
            self._is_planner_idle = (
                not planned
                and state.index == planned_index
                and planner.can_idle(state, core.liveness, moment, timing=self._timing)
            )
            planned_index, tick_s = state.index, _TICK_S
            if self._is_planner_idle:
                tick_s = aligned_timers.delay_s(
                    self._timing.lease_ms / 1000 / _IDLE_PLANS_PER_LEASE
                )
            due_ms = core.reachability.next_due_ms(now_ms=moment.now_ms)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(min(tick_s, due_ms / 1000) if due_ms else tick_s):
                    await self._plan_now.wait()

    # ---- Delivering assignments

    def _queue_deliveries(self, pending: Iterable[Delivery]) -> None:
        for delivery in pending:
            self._to_deliver[delivery.execution] = delivery.token
            self._deliver_now.set()

    async def _delivery_loop(self, core: LeaderCore) -> None:
        while True:
            while not self._to_deliver:
                self._deliver_now.clear()
                await self._deliver_now.wait()
            state = self._replica.state
            batch = self._next_deliveries(state)
            names = [
                name
                for _, execution in batch
                for name in assignment_messages.required_payloads(state, execution)
            ]
            upcoming = assignment_messages.upcoming_inputs(state, batch[0][1]) if batch else ()
            payloads, read = await self._rows.payloads(names, upcoming=upcoming), set(names)
            counted = {
                one.id: await assignment_messages.counted_before(self._rows, one)
                for _, one in batch
            }
            for delivery, _ in batch:
                # The execution may have been unassigned or moved while its rows were read.
                execution = decisions.deliverable(state, delivery)
                session = self._sessions.get(execution.node) if execution is not None else None
                if (
                    execution is None
                    or session is None
                    or not core.has_current_session(state, session.node)
                ):
                    continue
                if not read.issuperset(assignment_messages.required_payloads(state, execution)):
                    # A signal arrived in the meantime. Requeue the delivery so that its payload is
                    # read too.
                    self._queue_deliveries([delivery])
                    continue
                run = assignment_messages.run_message(
                    state, payloads, execution, counted.get(execution.id)
                )
                core.record_delivery(session.node, delivery, now_us=boottime_us())
                session.send(p.ToAgent(run=run))

    def _next_deliveries(self, state: ClusterState) -> list[tuple[Delivery, Execution]]:
        """Dequeue the next batch of deliveries, dropping stale ones and those without a session."""
        batch = []
        for execution_id in list(islice(self._to_deliver, _DELIVERY_BATCH_SIZE)):
            delivery = Delivery(execution_id, self._to_deliver.pop(execution_id))
            execution = decisions.deliverable(state, delivery)
            if execution is not None and execution.node in self._sessions:
                batch.append((delivery, execution))
        return batch
