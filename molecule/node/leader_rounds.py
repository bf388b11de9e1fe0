"""Decide the leader's replies, stops and deliveries from heartbeats and applied entries.

This module is pure: it takes the state, messages and times, and returns values. `LeaderService`
acts on them, and the scheduler makes the plans.

Invariant: no message is essential. If one is lost, the comparison with the node's next heartbeat
repairs the difference.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NamedTuple

from molecule.cluster import bounds as cluster_bounds
from molecule.cluster import log_levels
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Execution
from molecule.cluster.state import ClusterState
from molecule.config import Limits, Timing
from molecule.model.disk import DiskReport
from molecule.model.errors import MoleculeError
from molecule.model.execution import ExecutionState
from molecule.model.ids import Epoch, ExecutionId, NodeId, ProcessName, Token
from molecule.model.keeping import Headroom
from molecule.node import deliveries
from molecule.scheduler import headroom
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.plan import Planned
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_ENDED_BY_HOLDER = frozenset(
    {ExecutionState.COMPLETED, ExecutionState.IN_DOUBT, ExecutionState.WAITING}
)

_REPEAT_HEARTBEATS = 2
"""The number of heartbeat intervals after which an unacknowledged delivery counts as lost."""

_DEAF_HEARTBEATS = 4
"""The number of heartbeat intervals for which a node may fail to acknowledge the leader's
replies.
"""


class Delivery(NamedTuple):
    """An assignment to announce to its node. It is stale once the fencing token changes."""

    execution: ExecutionId
    token: Token


@dataclass(frozen=True, slots=True)
class Answer:
    """The response to a heartbeat: ordered messages for its node, and assignments to deliver."""

    messages: list[p.ToAgent]
    deliver: list[Delivery]


@dataclass(frozen=True, slots=True)
class Consequences:
    """The actions that the leader takes after an entry is applied."""

    plan_now: bool
    deliver: list[Delivery]
    stops: list[tuple[NodeId, p.ToAgent]]


class LeaderRounds:
    """The decision state of one leadership, from its committed claim until it is lost.

    Liveness tracking starts empty, so after an election each node gets one full lease before it can
    be declared lost.
    """

    def __init__(
        self, epoch: Epoch, timing: Timing, headroom_settings: Headroom | None = None
    ) -> None:
        self.epoch = epoch
        self._headroom = headroom_settings or Headroom()
        self.disks: dict[NodeId, DiskReport] = {}
        """The latest disk report of each node in this leadership. A missing report counts as an
        invalid one.
        """
        self.triggers: dict[NodeId, Sequence[p.Heartbeat.HeldTrigger]] = {}
        """The triggers that each node listed in its latest heartbeat."""
        self.liveness = Liveness()
        self._lease_ms = timing.lease_ms
        self._repeat_us = timing.heartbeat_ms * _REPEAT_HEARTBEATS * 1000
        self._deaf_us = timing.heartbeat_ms * _DEAF_HEARTBEATS * 1000
        self._heard: dict[NodeId, tuple[int, int]] = {}
        """For each node, the last reply that it acknowledged and when it first did so."""
        self._leased: dict[NodeId, int] = {}
        """The incarnation of each node that this leader has given a lease on its current
        session.
        """
        self._called_lost: dict[NodeId, int] = {}
        """The incarnation of each node that this leader has proposed to declare lost."""
        self._delivered: dict[NodeId, dict[ExecutionId, tuple[Token, int]]] = {}
        """For each node, the fencing token and time of the last delivery of each execution."""

    def session_opened(self, node: NodeId) -> None:
        """Reset the node's session state, so that earlier messages do not count as delivered."""
        self._leased.pop(node, None)
        self._heard.pop(node, None)
        self._delivered.pop(node, None)

    @contextmanager
    def proposed(self, planned: Iterable[Planned]) -> Iterator[list[c.Command]]:
        """Yield the commands to propose, and stop renewing the leases of nodes that they expire.

        Such a node may send another heartbeat before the command commits, but its work moves
        regardless.
        """
        commands = [each.command for each in planned]
        verdicts = [each.expire_node for each in commands if each.HasField("expire_node")]
        self._called_lost |= {NodeId(lost.node): lost.incarnation for lost in verdicts}
        try:
            yield commands
        except MoleculeError as error:
            if error.definite:  # Nothing was written to the log.
                for lost in verdicts:
                    # The node may have been removed from the cluster in the meantime.
                    self._called_lost.pop(NodeId(lost.node), None)
            raise

    def only_renews(self, node: NodeId, beat: p.Heartbeat) -> bool:
        """Return whether the heartbeat only renews a lease, so that its reply is not urgent."""
        return beat.incarnation != 0 and self._leased.get(node) == beat.incarnation

    def hear(
        self,
        state: ClusterState,
        beat: p.Heartbeat,
        *,
        node: NodeId,
        at_us: int,
        cluster_time_ms: int,
        set_forward_ms: int = 0,
    ) -> Answer:
        """Answer a heartbeat that arrived at `at_us`, after a quorum has confirmed this leader.

        An incarnation that is not currently registered learns only that: it gets no lease, and its
        work is not compared with the state. `set_forward_ms` is the value written into log entries.
        """
        known = state.nodes.get(node)
        is_current = known is not None and known.life == beat.life and known.is_up
        incarnation = known.incarnation if known is not None and is_current else 0
        is_heard = is_current and self._is_heard_by(node, beat, at_us=at_us)
        is_renewed = is_heard and self._called_lost.get(node) != incarnation
        self.disks[node] = disk_report(beat)
        admission = headroom.admission(state, self.disks, self._headroom)
        reply = p.HeartbeatReply(
            headroom_level=admission.level,
            fullest_node=admission.node,
            number=beat.number,
            epoch=self.epoch,
            incarnation=incarnation,
            superseded=known is not None and beat.life in known.past_lives,
            cluster_time_ms=cluster_time_ms,
            set_forward_ms=max(0, set_forward_ms - state.set_forward_ms),
            lease_ms=self._lease_ms if is_renewed else 0,
            steered=[
                w.Steered(connection="/".join(one.key), held=one.is_held)
                for one in state.connections.values()
                if one.is_steered
            ],
            log_levels=[
                w.LogLevel(process=one.process, level=one.level)
                for one in log_levels.in_force(state, time_ms=cluster_time_ms)
            ],
        )
        if known is not None and is_current and known.is_draining:
            reply.draining = True
            reply.drain_left_ms = max(0, known.drain_until_ms - cluster_time_ms)
        answer = Answer([p.ToAgent(heartbeat=reply)], [])
        if known is None or not is_current:
            return answer
        self.triggers[node] = beat.triggers
        if is_renewed:
            self.liveness.hear(known.id, known.incarnation, now_ms=at_us // 1000)
        self._leased[known.id] = known.incarnation
        answer.messages.extend(deliveries.surplus(known, state, beat))
        answer.messages.extend(deliveries.triggers(known, state, beat))
        for execution in deliveries.missing(known, state, beat):
            if not self._is_on_its_way(execution, at_us=at_us):
                answer.deliver.append(Delivery(execution.id, execution.token))
        return answer

    def _is_heard_by(self, node: NodeId, beat: p.Heartbeat, *, at_us: int) -> bool:
        """Return False if the node keeps sending heartbeats but receives no replies.

        With such a one-way link, the node's lease expires while it still looks alive, so its work
        would never move. The node therefore gets no renewals and counts as silent until it receives
        replies again.
        """
        if not beat.HasField("heard"):
            return True
        heard, since_us = self._heard.get(node, (-1, at_us))
        if beat.heard != heard:
            since_us = at_us
            self._heard[node] = (beat.heard, at_us)
        return at_us - since_us <= self._deaf_us

    def _is_on_its_way(self, execution: Execution, *, at_us: int) -> bool:
        sent = self._delivered.get(execution.node, {}).get(execution.id)
        if sent is None:
            return False
        token, sent_us = sent
        return token == execution.token and at_us - sent_us <= self._repeat_us

    def applied(self, state: ClusterState, changes: Changes) -> Consequences:
        """Return the actions that follow from an entry. `state` is the state after that entry."""
        told = Consequences(
            plan_now=bool(
                changes.touched
                or changes.nodes
                or changes.deployments_changed
                or changes.triggers
                or changes.gate_opened
            ),
            deliver=[],
            stops=[],
        )
        for node in changes.nodes:
            if node not in state.nodes:
                # Forget removed nodes, because pods may come and go under new names during one
                # leadership.
                self.session_opened(node)
                self.disks.pop(node, None)
                self.triggers.pop(node, None)
                self._called_lost.pop(node, None)
        for name in changes.frozen:
            told.stops.extend(_frozen(state, name))
        for transition in changes.transitions:
            if transition.target is ExecutionState.ASSIGNED:
                execution = state.executions.get(transition.execution)
                if execution is not None:
                    told.deliver.append(Delivery(execution.id, execution.token))
            elif transition.source is ExecutionState.ASSIGNED:
                stops = list(self._taken(transition.execution, transition.target))
                late = state.stragglers.get(transition.execution)
                if late is not None and late.node:
                    # Send this even if the node never received the assignment, because only its
                    # acknowledgement releases the concurrency key.
                    stops = [(late.node, deliveries.last_word(late))]
                told.stops.extend(stops)
        return told

    def _taken(
        self, execution: ExecutionId, target: ExecutionState
    ) -> Iterator[tuple[NodeId, p.ToAgent]]:
        """Yield stops for the former owner of an execution, ahead of its next heartbeat."""
        for node, delivered in self._delivered.items():
            sent = delivered.pop(execution, None)
            if sent is None or target in _ENDED_BY_HOLDER:
                continue
            stop = w.StopExecution(
                execution=execution, token=sent[0], reason=f"is {target.value} now"
            )
            yield node, p.ToAgent(stop=stop)

    def reaches(self, state: ClusterState, node: NodeId) -> bool:
        """Return whether the node's session is known to belong to its registered incarnation.

        Otherwise the session may belong to the next incarnation, which must not receive the work of
        the previous one. Skipped deliveries are repeated in reply to a heartbeat.
        """
        return self._leased.get(node) == state.nodes[node].incarnation

    def delivered(self, node: NodeId, delivery: Delivery, *, now_us: int) -> None:
        """Record that a delivery was sent to `node`."""
        self._delivered.setdefault(node, {})[delivery.execution] = (delivery.token, now_us)


def _frozen(
    state: ClusterState, name: tuple[str, ProcessName]
) -> Iterator[tuple[NodeId, p.ToAgent]]:
    """Yield release requests for a frozen process's executions, ahead of the next heartbeats."""
    for node in state.nodes.values():
        for execution in map(state.executions.__getitem__, node.held):
            is_meant = (execution.environment, execution.process) == name
            if is_meant and (asks := deliveries.giving_back(state, execution)) is not None:
                yield node.id, asks


def disk_report(beat: p.Heartbeat) -> DiskReport:
    """Return the disk report contained in a heartbeat."""
    disk = beat.disk
    return DiskReport(
        total_bytes=disk.total_bytes,
        available_bytes=disk.available_bytes,
        reserve_bytes=disk.reserve_bytes,
        reserve_held_bytes=disk.reserve_held_bytes,
        sync_us=disk.sync_us,
    )


def deliverable(state: ClusterState, delivery: Delivery) -> Execution | None:
    """Return the execution if it is still assigned with the delivery's fencing token."""
    execution = state.executions.get(delivery.execution)
    if execution is None or execution.token != delivery.token:
        return None
    return execution if execution.state is ExecutionState.ASSIGNED else None


def bounds(timing: Timing, limits: Limits) -> c.Bounds:
    """Return the limits that all voters must share, which the claim writes into the state."""
    return cluster_bounds.to_wire(limits, timing)
