"""Decide the leader's replies, stops and deliveries from heartbeats and applied entries.

This module is pure: it takes the state, messages and times, and returns values. `LeaderService`
acts on them, and the scheduler makes the plans.

Invariant: no message is essential. If one is lost, the comparison with the node's next heartbeat
repairs the difference.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NamedTuple

from molecule.cluster.handlers.administration import log_level_commands
from molecule.cluster.rules import feature_gates
from molecule.cluster.state import replicated_limits as cluster_bounds
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.views import outbound_views
from molecule.config import Limits, Timing
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import Epoch, ExecutionId, NodeId, ProcessName, Token
from molecule.model.runtime.disk_usage import DiskReport
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.storage_cipher import RECORD_KIND
from molecule.model.settings.storage_settings import Headroom
from molecule.node.leader import assignment_messages
from molecule.node.leader.cluster_activity import ClusterActivity
from molecule.node.leader.reported_triggers import ReportedTriggers
from molecule.scheduler import disk_pressure, node_health
from molecule.scheduler.connection_health import ConnectionHealth
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.planner import PlannedCommand
from molecule.scheduler.reachability import Reachability
from molecule.scheduler.session_shares import SessionShares
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_ENDED_BY_OWNER = frozenset(
    {ExecutionState.COMPLETED, ExecutionState.IN_DOUBT, ExecutionState.WAITING}
)

_REDELIVERY_HEARTBEATS = 2
"""The number of heartbeat intervals after which an unacknowledged delivery counts as lost."""

_UNACKNOWLEDGED_HEARTBEATS = 4
"""The number of heartbeat intervals for which a node may fail to acknowledge the leader's
replies.
"""


class Delivery(NamedTuple):
    """An assignment to announce to its node. It is stale once the fencing token changes."""

    execution: ExecutionId
    token: Token


@dataclass(frozen=True, slots=True)
class HeartbeatResponse:
    """The response to a heartbeat: ordered messages for its node, and assignments to deliver."""

    messages: list[p.ToAgent]
    deliver: list[Delivery]


@dataclass(slots=True)
class EntryEffects:
    """The actions that the leader takes after an entry is applied."""

    plan_now: bool
    deliver: list[Delivery]
    stops: list[tuple[NodeId, p.ToAgent]]


class LeaderCore:
    """The decision state of one leadership, from its committed claim until it is lost.

    Liveness tracking starts empty, so after an election each node gets one full lease before it can
    be declared lost.
    """

    def __init__(
        self,
        epoch: Epoch,
        timing: Timing,
        headroom_settings: Headroom | None = None,
        *,
        limits: Limits | None = None,
        voters: Callable[[], Collection[str]] = tuple,
        reroutes: bool = True,
    ) -> None:
        self.epoch = epoch
        self._headroom = headroom_settings or Headroom()
        self.disks: dict[NodeId, DiskReport] = {}
        """The latest disk report of each node in this leadership. A missing report counts as an
        invalid one.
        """
        self.triggers: dict[NodeId, ReportedTriggers] = {}
        """The triggers that each node has reported in its heartbeats."""
        self._voters = voters
        self.health = node_health.NodeHealth(
            self._headroom, clock_offset_ms_max=(limits or Limits()).clock_offset_ms_max
        )
        self.connections = ConnectionHealth(is_enabled=reroutes)
        self.sessions = SessionShares(
            epoch, server_sessions_max=(limits or Limits()).server_sessions_max
        )
        self.activity = ClusterActivity()
        self.liveness = Liveness()
        self.reachability = Reachability(timing)
        self._lease_ms = timing.lease_ms
        self._redelivery_us = timing.heartbeat_ms * _REDELIVERY_HEARTBEATS * 1000
        self._unacknowledged_us = timing.heartbeat_ms * _UNACKNOWLEDGED_HEARTBEATS * 1000
        self._acknowledged: dict[NodeId, tuple[int, int]] = {}
        """For each node, the last reply that it acknowledged and when it first did so."""
        self._leased: dict[NodeId, int] = {}
        """The incarnation of each node that this leader has given a lease on its current
        session.
        """
        self._declared_lost: dict[NodeId, int] = {}
        """The incarnation of each node that this leader has proposed to declare lost."""
        self._delivered: dict[NodeId, dict[ExecutionId, tuple[Token, int]]] = {}
        """For each node, the fencing token and time of the last delivery of each execution."""

    def session_opened(self, node: NodeId) -> None:
        """Reset the node's session state, so that earlier messages do not count as delivered."""
        self._leased.pop(node, None)
        self._acknowledged.pop(node, None)
        self._delivered.pop(node, None)

    @contextmanager
    def proposing(self, planned: Iterable[PlannedCommand]) -> Iterator[list[c.Command]]:
        """Yield the commands to propose, and stop renewing the leases of nodes that they expire.

        Such a node may send another heartbeat before the command commits, but its work moves
        regardless.
        """
        commands = [item.command for item in planned]
        expirations = [item.expire_node for item in commands if item.HasField("expire_node")]
        self._declared_lost |= {NodeId(lost.node): lost.incarnation for lost in expirations}
        try:
            yield commands
        except MoleculeError as error:
            if error.definite:  # Nothing was written to the log.
                for lost in expirations:
                    # The node may have been removed from the cluster in the meantime.
                    self._declared_lost.pop(NodeId(lost.node), None)
            raise

    def only_renews(self, node: NodeId, heartbeat: p.Heartbeat) -> bool:
        """Return whether the heartbeat only renews a lease, so that its reply is not urgent."""
        return heartbeat.incarnation != 0 and self._leased.get(node) == heartbeat.incarnation

    def handle_heartbeat(
        self,
        state: ClusterState,
        heartbeat: p.Heartbeat,
        *,
        node: NodeId,
        at_us: int,
        cluster_time_ms: int,
        set_forward_ms: int = 0,
        clock_offset_ms: int | None = None,
    ) -> HeartbeatResponse:
        """Answer a heartbeat that arrived at `at_us`, after a quorum has confirmed this leader.

        If the sender's incarnation is not the registered one, the reply only says so: the sender
        gets no lease, and its work is not compared with the state. `set_forward_ms` is how far
        cluster time has jumped forward in this leadership.
        """
        record = state.nodes.get(node)
        is_current = (
            record is not None
            and record.life == heartbeat.life
            and record.is_up
            # A node that kept running through an upgrade must register again, which is rejected.
            and not feature_gates.is_too_old(record.software, rules=state.rules_version)
        )
        incarnation = record.incarnation if record is not None and is_current else 0
        receives_replies = is_current and self._receives_replies(node, heartbeat, at_us=at_us)
        is_renewed = receives_replies and self._declared_lost.get(node) != incarnation
        self.disks[node] = disk_report(heartbeat)
        self.activity.add(node, heartbeat.activity)
        routes = sessions = None
        if record is not None and is_current:
            disk = self.disks[node] if record.voter and not record.standby else None
            report = node_health.Report(
                heartbeat.worker_start_error, disk, clock_offset_ms, heartbeat.slow_sync_ms
            )
            self.health.record(record, report, now_ms=at_us // 1000)
            for connection in heartbeat.suspected_connections:
                self.connections.record_suspicion(record, connection, now_ms=at_us // 1000)
            up = {each.id for each in state.nodes.values() if each.is_up}
            sessions = self.sessions.grant(node, heartbeat.sessions, up, now_ms=at_us // 1000)
            routes = self.connections.routes(state, record, now_ms=at_us // 1000)
        admission = self.admission(state)
        reply = p.HeartbeatReply(
            headroom_level=admission.level,
            fullest_node=admission.node,
            number=heartbeat.number,
            epoch=self.epoch,
            incarnation=incarnation,
            superseded=record is not None and heartbeat.life in record.past_lives,
            cluster_time_ms=cluster_time_ms,
            set_forward_ms=max(0, set_forward_ms - state.set_forward_ms),
            lease_ms=self._lease_ms if is_renewed else 0,
            steered=[
                w.Steered(connection="/".join(entry.key), held=entry.is_blocked)
                for entry in state.connections.values()
                if entry.is_overridden_or_open
            ],
            outbound=outbound_views.for_running_executions(state, record),
            standby=record is not None and record.standby and bool(record.held),
            is_encrypted_at_rest=bool(state.access.kinds.get(RECORD_KIND)),
            unhealthy=record.health_detail if record is not None and is_current else "",
            stalled_voters=[
                p.HeartbeatReply.StalledVoter(node=name, cause=stall.cause, detail=stall.detail)
                for name, stall in (self.health.stalls.verdict or {}).items()
            ],
            keeps_stalled_voters=self.health.stalls.verdict is None,
            routes=routes,
            sessions=sessions,
            log_levels=[
                w.LogLevel(process=entry.process, level=entry.level)
                for entry in log_level_commands.active_levels(state, time_ms=cluster_time_ms)
            ],
        )
        if record is not None and is_current and record.is_draining:
            reply.draining = True
            reply.drain_left_ms = max(0, record.drain_until_ms - cluster_time_ms)
        answer = HeartbeatResponse([p.ToAgent(heartbeat=reply)], [])
        if record is None or not is_current:
            return answer
        if is_renewed:
            self.liveness.record_heartbeat(record.id, record.incarnation, now_ms=at_us // 1000)
        self._leased[record.id] = record.incarnation
        answer.messages.extend(assignment_messages.stop_messages(record, state, heartbeat))
        triggers = self.triggers.setdefault(node, ReportedTriggers())
        if triggers.record(state, record, heartbeat):
            answer.messages[0].heartbeat.knows_triggers = True
            answer.messages.extend(triggers.messages(state, record))
        for execution in assignment_messages.missing_executions(record, state, heartbeat):
            if not self._is_in_flight(execution, at_us=at_us):
                answer.deliver.append(Delivery(execution.id, execution.token))
        return answer

    def admission(self, state: ClusterState) -> disk_pressure.Admission:
        """Return the disk pressure level of the fullest voter that the cluster depends on."""
        disregarded = self.health.disregarded_disks(state, self._voters())
        return disk_pressure.admission(state, self.disks, self._headroom, disregarded)

    def _receives_replies(self, node: NodeId, heartbeat: p.Heartbeat, *, at_us: int) -> bool:
        """Return False if the node keeps sending heartbeats but receives no replies.

        With such a one-way link, the node's lease expires while it still looks alive, so its work
        would never move. The node therefore gets no renewals and counts as silent until it receives
        replies again.
        """
        if not heartbeat.HasField("heard"):
            return True
        acknowledged, since_us = self._acknowledged.get(node, (-1, at_us))
        if heartbeat.heard != acknowledged:
            since_us = at_us
            self._acknowledged[node] = (heartbeat.heard, at_us)
        return at_us - since_us <= self._unacknowledged_us

    def _is_in_flight(self, execution: Execution, *, at_us: int) -> bool:
        sent = self._delivered.get(execution.node, {}).get(execution.id)
        if sent is None:
            return False
        token, sent_us = sent
        return token == execution.token and at_us - sent_us <= self._redelivery_us

    def handle_entry(self, state: ClusterState, changes: Changes) -> EntryEffects:
        """Return the actions that follow from an entry. `state` is the state after that entry."""
        effects = EntryEffects(plan_now=_needs_plan(state, changes), deliver=[], stops=[])
        for node in changes.nodes:
            if node not in state.nodes:
                # Forget removed nodes, because pods may come and go under new names during one
                # leadership.
                self.session_opened(node)
                self.disks.pop(node, None)
                self.triggers.pop(node, None)
                self._declared_lost.pop(node, None)
                self.reachability.forget(node)
                self.health.forget(node)
        for reported in self.triggers.values() if changes.triggers else ():
            reported.mark_changed(changes.triggers)
        for name in changes.frozen:
            effects.stops.extend(_release_frozen(state, name))
        for transition in changes.transitions:
            if transition.target is ExecutionState.ASSIGNED:
                execution = state.executions.get(transition.execution)
                if execution is not None and not execution.carrier:
                    effects.deliver.append(Delivery(execution.id, execution.token))
            elif transition.source is ExecutionState.ASSIGNED:
                stops = list(self._stops_for_unassigned(transition.execution, transition.target))
                straggler = state.stragglers.get(transition.execution)
                if straggler is not None and straggler.node:
                    # Send this even if the node never received the assignment, because only its
                    # acknowledgement releases the concurrency key.
                    stops = [
                        (straggler.node, assignment_messages.straggler_stop_message(straggler))
                    ]
                effects.stops.extend(stops)
        return effects

    def _stops_for_unassigned(
        self, execution: ExecutionId, target: ExecutionState
    ) -> Iterator[tuple[NodeId, p.ToAgent]]:
        """Yield stops for the former owner of an execution, ahead of its next heartbeat."""
        for node, delivered in self._delivered.items():
            sent = delivered.pop(execution, None)
            if sent is None or target in _ENDED_BY_OWNER:
                continue
            stop = w.StopExecution(
                execution=execution, token=sent[0], reason=f"is {target.value} now"
            )
            yield node, p.ToAgent(stop=stop)

    def has_current_session(self, state: ClusterState, node: NodeId) -> bool:
        """Return whether the node's session is known to belong to its registered incarnation.

        Otherwise the session may belong to the next incarnation, which must not receive the work of
        the previous one. Skipped deliveries are repeated in reply to a heartbeat.
        """
        return self._leased.get(node) == state.nodes[node].incarnation

    def record_delivery(self, node: NodeId, delivery: Delivery, *, now_us: int) -> None:
        """Record that a delivery was sent to `node`."""
        self._delivered.setdefault(node, {})[delivery.execution] = (delivery.token, now_us)


def _needs_plan(state: ClusterState, changes: Changes) -> bool:
    """Return whether an entry may have created work that should not wait for the planner's tick.

    Most entries only start, checkpoint or finish executions. That matters to the planner only if
    other executions are waiting for a slot or at a connection gate.
    """
    if changes.deployments_changed or changes.triggers or changes.gate_opened:
        return True
    if not changes.touched:
        return bool(changes.nodes)
    if state.lanes or any(connection.waiting for connection in state.connections.values()):
        return True
    live = filter(None, map(state.executions.get, changes.touched))
    return any(execution.state is not ExecutionState.ASSIGNED for execution in live)


def _release_frozen(
    state: ClusterState, name: tuple[str, ProcessName]
) -> Iterator[tuple[NodeId, p.ToAgent]]:
    """Yield release requests for a frozen process's executions, ahead of the next heartbeats."""
    for node in state.nodes.values():
        for execution in map(state.executions.__getitem__, node.held):
            matches = (execution.environment, execution.process) == name
            if (
                matches
                and (release := assignment_messages.release_message(state, execution)) is not None
            ):
                yield node.id, release


def disk_report(heartbeat: p.Heartbeat) -> DiskReport:
    """Return the disk report contained in a heartbeat."""
    disk = heartbeat.disk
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


def shared_bounds(timing: Timing, limits: Limits) -> c.Bounds:
    """Return the limits that all voters must share, for the leadership claim to replicate."""
    return cluster_bounds.to_wire(limits, timing)
