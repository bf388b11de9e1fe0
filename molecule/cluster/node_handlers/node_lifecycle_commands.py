"""Handle leadership claims, node registrations, and the loss of nodes and workers.

`failover.fail_over` takes executions from an owner that is gone. The `life` field identifies one
run of a node process, and registering it issues an incarnation number.

Invariant: epochs and incarnations only increase, and an incarnation that has ended never returns.
"""

from dataclasses import asdict
from typing import Final

from molecule.cluster.lifecycle import failover, transitions
from molecule.cluster.node_handlers import (
    drain_commands,
    location_commands,
    membership_commands,
    reachability_commands,
    upgrade_commands,
)
from molecule.cluster.rules import feature_gates, replay_table
from molecule.cluster.rules.executions import fencing, step_records, straggler_key_locks
from molecule.cluster.rules.reporting import failover_tracking
from molecule.cluster.rules.reporting.failover_tracking import LossEvidence
from molecule.cluster.rules.scheduling import shared_attempts
from molecule.cluster.state import replicated_limits
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, WorkerCrash
from molecule.cluster.state.records.upgrade import Upgrade
from molecule.model.naming.ids import Epoch, ExecutionId, Incarnation, NodeId
from molecule.model.naming.locations import location_name
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_PAST_RUNS_MAX: Final = 8
"""How many ended runs of each node process are remembered, so that a delayed registration from one
of them is rejected.
"""
_FORMER_LEASES_MAX: Final = 8
"""How many lease durations of earlier leaders are tracked. Beyond this number, the shortest is
merged into the next longer one.
"""
_CLOCK_FACTOR: Final = 2


def claim_leadership(
    state: ClusterState, command: wire.ClaimLeadership, changes: Changes
) -> Outcome:
    """Make `node` the leader of a new epoch."""
    limits = (
        replicated_limits.from_wire(command.bounds) if command.HasField("bounds") else state.bounds
    )
    former = _former_leases(state)

    changes.dirty.mark("header", "")
    state.claim_former = state.leader
    state.claim_at_ms = state.time_ms
    state.claim_leaderless_ms = replicated_limits.clamp_duration(command.leaderless_ms)
    state.set_forward_ms = 0
    upgrade_commands.activate_rules(state, command.rules_version, Upgrade(state.time_ms), changes)
    state.epoch = Epoch(state.epoch + 1)
    state.leader = NodeId(command.node)
    state.bounds = limits
    state.keyed.keys_max = limits.stored_keys_max
    # Earlier leaders may have just granted longer leases of their own.
    state.former_leases = former
    granted_ms = limits.lease_ms + limits.lease_margin_ms
    state.lease_hold_ms = max([granted_ms, *(hold_ms for hold_ms, _ in former)])
    return Applied(state.epoch)


def _former_leases(state: ClusterState) -> tuple[tuple[int, int], ...]:
    """Return the leases that earlier leaders granted and that may still be valid.

    The outgoing leader is included. Each pair holds a lease duration plus margin, and the cluster
    time until which such a lease may be valid.
    """
    alive = {hold_ms: until for hold_ms, until in state.former_leases if until > state.time_ms}
    if state.epoch:
        hold_ms = state.bounds.lease_ms + state.bounds.lease_margin_ms
        # Cluster time may run faster than the local clocks that measure leases.
        alive[hold_ms] = replicated_limits.clamp_instant(state.time_ms + _CLOCK_FACTOR * hold_ms)
    leases = sorted(alive.items())
    while len(leases) > _FORMER_LEASES_MAX:
        (_, first_until), (second, second_until), *rest = leases
        leases = [(second, max(first_until, second_until)), *rest]
    return tuple(leases)


def register_node(state: ClusterState, command: wire.RegisterNode, changes: Changes) -> Outcome:
    """Issue an incarnation for a new run of a node, and fail over the previous run's work."""
    if not command.node or not command.life:
        return Rejected("invalid", {"field": "node" if command.life else "life"})
    if membership_commands.is_removed(state, NodeId(command.node)):
        return Rejected("removed")
    if feature_gates.is_too_old(command.software, rules=state.rules_version):
        return Rejected(
            "software_too_old", {"software": command.software, "rules": state.rules_version}
        )
    location = location_name(command.location)
    previous = state.nodes.get(NodeId(command.node))
    if previous is not None:
        if not location_commands.may_move(state, previous, location):
            return Rejected("location_changed", {"registered": previous.location})
        if previous.life == command.life and previous.is_up:
            return Applied(previous.incarnation, {"repeated": True})
        if command.life in previous.past_lives:
            return Rejected("ended_life", {"incarnation": previous.incarnation})
        is_stale = command.HasField("follows") and command.follows != previous.incarnation
        if is_stale and previous.life != command.life:
            # This may be a delayed registration from a run that has ended. A live node will retry.
            return Rejected("stale_incarnation", {"current": previous.incarnation})

    if previous is not None and previous.is_up:
        declare_lost(
            state, previous, changes, LossEvidence("higher_incarnation", f"life {command.life}")
        )
    past = previous.past_lives if previous is not None else ()
    if previous is not None and previous.life != command.life:
        past = (*past, previous.life)[-_PAST_RUNS_MAX:]
    state.incarnation_last = Incarnation(state.incarnation_last + 1)
    changes.dirty.mark("nodes", command.node)
    node = Node(
        id=NodeId(command.node),
        life=command.life,
        incarnation=state.incarnation_last,
        labels=dict(sorted(command.labels.items())),
        zone=command.zone,
        slots=max(command.slots, 0),
        rpc_address=command.rpc_address,
        http_address=command.http_address,
        software=command.software,
        voter=command.voter,
        registered_at_ms=state.time_ms,
        signs=command.signs,
        witness=command.witness,
        location=location,
        standby=location == state.locations.standby,
        installed=tuple(command.installed),
        past_lives=past,
    )
    drain_commands.carry_over_drain(previous, node)
    state.nodes[node.id] = node
    changes.nodes[node.id] = None
    _release_held_for(state, node, changes)
    return Applied(node.incarnation)


def note_watchdog(state: ClusterState, command: wire.NoteWatchdog, _changes: Changes) -> Outcome:
    """Accept a node's watchdog report, so that it appears in `molecule cluster changes`.

    The command changes nothing else.
    """
    return Applied() if NodeId(command.node) in state.nodes else Rejected("unknown_node")


def note_duplicate_node(
    state: ClusterState, command: wire.NoteDuplicateNode, changes: Changes
) -> Outcome:
    """Record that a second process was refused a running node's ID, for `molecule doctor`."""
    node = state.nodes.get(NodeId(command.node))
    if node is None:
        return Rejected("unknown_node")

    changes.dirty.mark("nodes", node.id)
    node.duplicate_at_ms = state.time_ms
    node.duplicate_location = step_records.truncate(state, command.location)
    return Applied()


def report_node_death(
    state: ClusterState, command: wire.ReportNodeDeath, changes: Changes
) -> Outcome:
    """Fail over a node immediately, because its process died and its workers were reaped."""
    node = state.nodes.get(NodeId(command.node))
    if node is None:
        return Rejected("unknown_node")
    if command.life in node.past_lives:
        return Applied(node.incarnation, {"repeated": True})
    if node.life != command.life and state.rules_version < replay_table.UNREGISTERED_DEATHS:
        return Rejected("unknown_life", {"incarnation": node.incarnation})

    changes.dirty.mark("nodes", node.id)
    node.past_lives = (*node.past_lives, command.life)[-_PAST_RUNS_MAX:]
    # The run that finds the damage may not have registered yet.
    node.is_damaged = node.is_damaged or command.is_damaged
    if node.life != command.life:
        # The dead run's registration may still be in flight and would end the run that replaced it.
        return Applied(node.incarnation, {"repeated": True})
    if not node.is_up:
        return Applied(node.incarnation, {"moved": 0})
    evidence = LossEvidence("node_dead", step_records.truncate(state, command.evidence))
    moved = declare_lost(state, node, changes, evidence)
    return Applied(node.incarnation, {"moved": moved})


def expire_node(state: ClusterState, command: wire.ExpireNode, changes: Changes) -> Outcome:
    """Fail over a node that has been silent for its lease plus the margin."""
    node = reachability_commands.current_node(state, command)
    if isinstance(node, Rejected):
        return node
    evidence = LossEvidence("lease_expired", silent_for_ms=command.silent_for_ms)
    moved = declare_lost(state, node, changes, evidence)
    return Applied(node.incarnation, {"moved": moved})


def report_worker_death(
    state: ClusterState, command: wire.ReportWorkerDeath, changes: Changes
) -> Outcome:
    """Fail over the executions of a dead worker.

    The crash is attributed only to executions that were running a step at the time.
    """
    node = state.nodes.get(NodeId(command.node))
    if node is None:
        return Rejected("unknown_node")
    held = [
        (execution, assignment)
        for assignment in command.held
        if (
            execution := _assigned_execution(
                state, assignment.execution, node, token=assignment.token
            )
        )
        is not None
    ]

    moved = 0
    for execution, assignment in held:
        # The report may list an execution twice; the first entry has already moved it.
        if execution.state is ExecutionState.ASSIGNED:
            death = _new_crash(state, node, command, assignment)
            charged = bool(assignment.running_step)
            changes.add_event(
                state, execution, "worker_died", {"charged": charged, **asdict(death)}
            )
            charge = death if charged else None
            failover.fail_over(state, execution, changes, reason="worker_died", crash=charge)
            moved += 1
    straggler_key_locks.handle_worker_death(state, node, command, changes)
    return Applied(0, {"moved": moved})


def _new_crash(
    state: ClusterState,
    node: Node,
    command: wire.ReportWorkerDeath,
    assignment: wire.ReportWorkerDeath.Held,
) -> WorkerCrash:
    return WorkerCrash(
        node=node.id,
        worker=command.worker,
        step=step_records.truncate(state, assignment.running_step),
        evidence=step_records.truncate(state, command.evidence),
        cause=step_records.truncate(state, command.cause),
        memory_bytes=max(command.memory_bytes, 0),
        at_ms=state.time_ms,
        alone=assignment.alone,
    )


def _assigned_execution(
    state: ClusterState, execution_id: str, node: Node, *, token: int
) -> Execution | None:
    execution = state.executions.get(ExecutionId(execution_id))
    if execution is None or not fencing.may_record_crash(execution, token):
        return None
    return execution if execution.node == node.id else None


def declare_lost(state: ClusterState, node: Node, changes: Changes, evidence: LossEvidence) -> int:
    """Mark a node as lost and unassign its executions and triggers; return the number moved."""
    changes.dirty.mark("nodes", node.id)
    changes.nodes[node.id] = None
    node.is_up = False
    node.is_unreachable = False
    node.health_cause = node.health_detail = ""
    node.unreachable_connections = {}
    node.lost_at_ms = state.time_ms
    node.lost_reason = evidence.reason
    loss = failover_tracking.open_report(state, node, changes, evidence)
    held = [
        execution
        for carrier in map(state.executions.__getitem__, node.held)
        for execution in (*shared_attempts.requests_of(state, carrier), carrier)
    ]
    moved = 0
    for execution in held:
        if execution.state is not ExecutionState.ASSIGNED:
            continue  # a child execution that ended with its parent on the same node
        moved += 1
        doubts = sum(intent.is_in_doubt for intent in execution.intents.values())
        failover.fail_over(state, execution, changes, reason=evidence.reason)
        failover_tracking.record_moved(loss, execution, doubts=doubts)
    straggler_key_locks.handle_node_loss(state, node, changes)
    drain_commands.unassign_triggers(state, node, changes)
    return moved


def _release_held_for(state: ClusterState, node: Node, changes: Changes) -> None:
    """Resume the executions with failover `hold` that were waiting for this node."""
    waiting = [
        execution
        for execution_id in state.parked
        if (execution := state.executions[execution_id]).state is ExecutionState.HELD
        and execution.progress is not None
        and execution.progress.held_for == node.id
    ]
    for execution in sorted(waiting, key=lambda execution: execution.accepted_serial):
        transitions.requeue(state, execution, changes, reason="node_returned")
