"""Run the tasks of the leader: heartbeat replies, scheduling and assignment delivery.

This is the I/O shell around the pure `LeaderCore`. Leadership starts when the claim commits, not
when the election is won: nothing is planned, renewed or delivered before that.

Invariant: a heartbeat is answered only after a quorum round that started after it arrived, so a
partitioned leader renews no lease.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Protocol

import structlog

from molecule.cluster import since
from molecule.cluster.changes import EntryResult
from molecule.cluster.execution import Execution
from molecule.cluster.outcome import Applied
from molecule.cluster.state import ClusterState
from molecule.config import Limits, Timing
from molecule.model.disk import DiskReport, Level
from molecule.model.errors import MoleculeError, NoLeader
from molecule.model.ids import Epoch, ExecutionId, NodeId, Token
from molecule.model.keeping import Headroom
from molecule.node import deliveries, leader_rounds, trigger_health
from molecule.node.clock import ClusterClock, boottime_us
from molecule.node.connection_tests import ConnectionTests
from molecule.node.deadline_looks import DeadlineLooks
from molecule.node.leader_rounds import Delivery, LeaderRounds
from molecule.node.proposer import Proposer
from molecule.node.purges import Purges
from molecule.node.replica import Replica
from molecule.rpc.message_queue import MessageQueue
from molecule.scheduler import headroom, plan
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_DELIVERED_AT_ONCE = 64
_ROUND_S = 0.1
"""The longest wait between planning passes, since expired leases and due waits create work without
any event.
"""

Write = Callable[[Sequence[p.ToAgent]], Awaitable[None]]
"""Sends a batch of messages to an agent."""


class Barrier(Protocol):
    """Confirms leadership with a quorum round that starts after the call."""

    def __call__(self, *, at_once: bool = True) -> Awaitable[int]:
        """Wait for the confirmation. If `at_once` is false, use the next regular round."""
        ...


class Session:
    """An agent's open session with the leader, and its queue of outgoing messages."""

    def __init__(self, node: NodeId, limits: Limits) -> None:
        self.node = node
        self._messages_max = limits.session_messages_max
        self._outgoing: MessageQueue[p.ToAgent] = MessageQueue(limits)

    def say(self, message: p.ToAgent) -> None:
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
class _Arrived:
    session: Session
    beat: p.Heartbeat
    at_us: int


class Leader:
    """The leader role.

    It exists on every voter and is active once the node's claim has committed.
    """

    def __init__(
        self,
        *,
        node: str,
        life: str,
        replica: Replica,
        rows: deliveries.PayloadRows,
        proposer: Proposer,
        clock: ClusterClock,
        barrier: Barrier,
        timing: Timing,
        limits: Limits,
        headroom: Headroom | None = None,
        purges: Purges | None = None,
        measured: Callable[[str, w.Measured], None] = lambda _node, _measured: None,
    ) -> None:
        self._measured = measured
        self.hears: Callable[[str, p.Heartbeat], None] = lambda _node, _beat: None
        """Called with each heartbeat that contains readings."""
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
        self._purges = purges
        self._deadlines = DeadlineLooks(
            state=lambda: replica.state,
            propose=proposer.propose,
            now_ms=clock.now_ms,
            limits=limits,
        )
        self._term: int | None = None
        self._role_changed = asyncio.Event()
        self._rounds: LeaderRounds | None = None
        self._sessions: dict[NodeId, Session] = {}
        self._tests = ConnectionTests(limits)
        self._arrived: dict[NodeId, _Arrived] = {}
        """The newest unanswered heartbeat of each node, which supersedes the older ones."""
        self._beats = asyncio.Event()
        self._plan_now = asyncio.Event()
        self._to_deliver: dict[ExecutionId, Token] = {}
        """The pending deliveries in order. There is at most one per assigned execution."""
        self._deliver_now = asyncio.Event()
        replica.listen(self._entry_applied)

    # ---- Gaining and losing leadership

    def role_changed(self, term: int | None) -> None:
        """Record a Raft role change. `term` is None unless this node is the Raft leader."""
        if term == self._term:
            return
        # Step down immediately, so that sessions opened from now on belong to the new term.
        self._lose()
        self._term = term
        self._role_changed.set()

    @property
    def epoch(self) -> Epoch | None:
        """The epoch of this node's leadership, or None if it is not the leader."""
        return self._rounds.epoch if self._rounds is not None else None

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
        rounds = self._rounds = LeaderRounds(epoch, self._timing, self._headroom)
        self._plan_now.set()
        _log.info("leadership_gained", epoch=epoch, term=term)
        async with asyncio.TaskGroup() as group:
            group.create_task(self._answer_beats(rounds))
            group.create_task(self._plan_rounds(rounds))
            group.create_task(self._deliver(rounds))
            group.create_task(self._deadlines.lead())
            if self._purges is not None:
                group.create_task(self._purges.lead(epoch, level=lambda: self._level(rounds)))

    def _level(self, rounds: LeaderRounds) -> Level:
        return headroom.admission(self._replica.state, rounds.disks, self._headroom).level

    @property
    def disks(self) -> Mapping[NodeId, DiskReport]:
        """The latest disk report of each node. Empty unless this node is the leader."""
        return self._rounds.disks if self._rounds is not None else {}

    def triggers(self) -> p.TriggersReply:
        """Return the trigger health that the nodes reported. Raises `NoLeader` on a follower."""
        if self._rounds is None:
            raise NoLeader(f"node {self._node} is not the leader")
        return trigger_health.told(self._rounds.triggers)

    async def test_connection(self, order: w.TestConnection) -> p.TestReply:
        """Run a connection test or deliver a notification through the connected nodes.

        Raises `NoLeader` on a follower.
        """
        if self._rounds is None:
            raise NoLeader(f"node {self._node} is not the leader")
        if order.HasField("delivery"):
            return await self._tests.deliver(self._sessions, order, first=self._node)
        return await self._tests.ask(self._sessions, order)

    def _lose(self) -> None:
        if self._rounds is not None:
            _log.info("leadership_lost", epoch=self._rounds.epoch)
        self._rounds = None
        self._clock.rest()
        self._arrived.clear()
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
            bounds=leader_rounds.bounds(self._timing, self._limits),
        )
        while self._term == term:
            # After the barrier, all entries of earlier leaders have been applied.
            with contextlib.suppress(MoleculeError):
                await self._barrier()
                claim.rules_version = since.claimed(self._replica.state)
                claim.leaderless_ms = self._clock.unheard_ms()
                self._clock.claim(state_ms=self._replica.state.time_ms)
                command = c.Command(version=1, claim_leadership=claim)
                result = await self._proposer.propose([command])
                (outcome,) = result.outcomes
                if isinstance(outcome, Applied) and self._term == term:
                    return Epoch(outcome.value)
            await asyncio.sleep(_ROUND_S / 10)
        return None

    # ---- Sessions

    async def serve(self, node: str, incoming: AsyncIterator[p.FromAgent], write: Write) -> None:
        """Serve an agent's session until either side ends it. Raises `NoLeader` on a follower."""
        if self._term is None:
            raise NoLeader(f"node {self._node} is not the leader")
        session = Session(NodeId(node), self._limits)
        former = self._sessions.get(session.node)
        if former is not None:
            former.end()
        self._sessions[session.node] = session
        if self._rounds is not None:
            self._rounds.session_opened(session.node)
        async with asyncio.TaskGroup() as group:
            reading = group.create_task(self._read(session, incoming))
            try:
                async for messages in session.outgoing():
                    await write(messages)
            finally:
                reading.cancel()
                if self._sessions.get(session.node) is session:
                    del self._sessions[session.node]

    async def _read(self, session: Session, incoming: AsyncIterator[p.FromAgent]) -> None:
        async for message in incoming:
            if message.HasField("tested"):
                self._tests.told(session.node, message.tested)
                continue
            if message.heartbeat.HasField("measured"):
                # Record metrics from every heartbeat here, because only the newest one is answered.
                self._measured(session.node, message.heartbeat.measured)
            if message.heartbeat.readings:
                self.hears(session.node, message.heartbeat)
            # Ignore heartbeats that still arrive on a replaced session.
            if self._sessions.get(session.node) is session:
                self._arrived[session.node] = _Arrived(session, message.heartbeat, boottime_us())
                self._beats.set()
        session.end()

    async def _answer_beats(self, rounds: LeaderRounds) -> None:
        while True:
            while not self._arrived:
                self._beats.clear()
                await self._beats.wait()
            batch = list(self._arrived.values())
            self._arrived.clear()
            # A lease lasts many keep-alive intervals, so a plain renewal can wait for the next
            # regular round.
            can_wait = all(rounds.only_renews(each.session.node, each.beat) for each in batch)
            try:
                await self._barrier(at_once=not can_wait)
            except MoleculeError:
                # No quorum confirmed this leader, so renew no lease. The role change will cancel
                # this task.
                await asyncio.sleep(_ROUND_S)
                continue
            for arrived in batch:
                self._answer(rounds, arrived)

    def _answer(self, rounds: LeaderRounds, arrived: _Arrived) -> None:
        session, beat = arrived.session, arrived.beat
        if self._rounds is not rounds or self._sessions.get(session.node) is not session:
            return
        self._clock.hear(session.node, wall_clock_ms=beat.wall_clock_ms, at_us=arrived.at_us)
        answer = rounds.hear(
            self._replica.state,
            beat,
            node=session.node,
            at_us=arrived.at_us,
            cluster_time_ms=self._clock.now_ms(),
            set_forward_ms=self._clock.set_forward_ms(),
        )
        for message in answer.messages:
            session.say(message)
        self._queue(answer.deliver)

    # ---- Planning

    def _entry_applied(self, result: EntryResult) -> None:
        if self._rounds is None:
            return
        told = self._rounds.applied(self._replica.state, result.changes)
        if told.plan_now:
            self._plan_now.set()
        self._queue(told.deliver)
        for node, stop in told.stops:
            if (session := self._sessions.get(node)) is not None:
                session.say(stop)

    async def _plan_rounds(self, rounds: LeaderRounds) -> None:
        while True:
            self._plan_now.clear()
            state = self._replica.state
            moment = plan.Moment(now_ms=boottime_us() // 1000, time_ms=self._clock.now_ms())
            rounds.liveness.notice(state, now_ms=moment.now_ms)
            planned = plan.plan(
                state,
                rounds.liveness,
                moment,
                timing=self._timing,
                limits=self._limits,
                slow_start=self._replica.slow_start,
            )
            if planned:
                with contextlib.suppress(MoleculeError), rounds.proposed(planned) as commands:
                    result = await self._proposer.propose(commands)
                    # Plan again immediately only after progress. Otherwise the same rejected plan
                    # would be written in a tight loop.
                    if any(isinstance(outcome, Applied) for outcome in result.outcomes):
                        continue
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_ROUND_S):
                    await self._plan_now.wait()

    # ---- Delivering assignments

    def _queue(self, asked: Iterable[Delivery]) -> None:
        for delivery in asked:
            self._to_deliver[delivery.execution] = delivery.token
            self._deliver_now.set()

    async def _deliver(self, rounds: LeaderRounds) -> None:
        while True:
            while not self._to_deliver:
                self._deliver_now.clear()
                await self._deliver_now.wait()
            state = self._replica.state
            batch = self._next_deliveries(state)
            names = [name for _, execution in batch for name in deliveries.needed(execution)]
            found, read = await self._rows.payloads(names), set(names)
            for delivery, _ in batch:
                # The execution may have been unassigned or moved while its rows were read.
                execution = leader_rounds.deliverable(state, delivery)
                session = self._sessions.get(execution.node) if execution is not None else None
                if execution is None or session is None or not rounds.reaches(state, session.node):
                    continue
                if not read.issuperset(deliveries.needed(execution)):
                    # A signal arrived in the meantime. Requeue the delivery so that its payload is
                    # read too.
                    self._queue([delivery])
                    continue
                run = deliveries.run_message(state, found, execution)
                rounds.delivered(session.node, delivery, now_us=boottime_us())
                session.say(p.ToAgent(run=run))

    def _next_deliveries(self, state: ClusterState) -> list[tuple[Delivery, Execution]]:
        """Dequeue the next batch of deliveries, dropping stale ones and those without a session."""
        batch = []
        for execution_id in list(islice(self._to_deliver, _DELIVERED_AT_ONCE)):
            delivery = Delivery(execution_id, self._to_deliver.pop(execution_id))
            execution = leader_rounds.deliverable(state, delivery)
            if execution is not None and execution.node in self._sessions:
                batch.append((delivery, execution))
        return batch
