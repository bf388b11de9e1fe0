"""Handle the promotion of the standby after the loss of the primary location.

A promotion starts a generation like a restore, but holds no work. In protected mode, the log has
the intent of every `once` effect that the primary can have sent, so an ordinary failover is enough.
Otherwise all work continues as if it had been released with `verify`.
"""

from dataclasses import replace

from molecule.cluster.lifecycle import dedup_window, failover_hold, transitions
from molecule.cluster.node_handlers import (
    location_commands,
    node_lifecycle_commands,
    restore_commands,
)
from molecule.cluster.rules import standby_protection
from molecule.cluster.rules.executions import lost_keys
from molecule.cluster.rules.reporting.failover_tracking import LossEvidence
from molecule.cluster.state.cluster_state import ClusterState, Locations
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import ensure_progress
from molecule.cluster.state.records.node_admission import Admission
from molecule.cluster.state.records.restore import (
    FormerReplica,
    Generation,
    Promotion,
    VerifyPeriod,
)
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.naming.ids import NodeId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.scheduling_reasons import LOCATION_LOST
from molecule.wire.v1 import commands_pb2 as wire


def promote_standby(state: ClusterState, command: wire.PromoteStandby, changes: Changes) -> Outcome:
    """Make `location` the active one, and fail over the work of all nodes elsewhere."""
    locations, earlier = state.locations, state.generation
    if not command.location or command.location not in (locations.active, locations.standby):
        return Rejected("invalid", {"field": "location"})
    if command.location == locations.active and not locations.switchover_index:
        return Applied(earlier.number, {"repeated": True})

    promotion = Promotion(
        location=command.location,
        is_protected=standby_protection.is_protected(state) and not command.unprotected,
        last_contact_ms=max(state.time_ms, clamp_instant(command.last_contact_ms)),
        former=tuple(FormerReplica(each.node, each.address, each.birth) for each in command.former),
        earlier_restore_ms=earlier.restored_at_ms,
        earlier_restore_index=earlier.restored_index,
    )
    number = max(clamp_instant(command.at_ms), earlier.number + 1, promotion.last_contact_ms + 1)
    generation = Generation(number, "promote", state.time_ms, state.index, promotion)
    restore_commands.start_generation(state, generation, changes)
    if promotion.is_protected:
        lost_keys.on_protected_promotion(state, changes)
    else:
        _verify_all_work(state, changes)
    lost = locations.standby if command.location == locations.active else locations.active
    _fail_over(state, promotion, changes)
    location_commands.assign(state, Locations(command.location, lost), changes)
    restore_commands.cancel_operator_requests(state, changes)
    return Applied(number)


def _verify_all_work(state: ClusterState, changes: Changes) -> None:
    now_ms = state.generation.number
    for execution in state.executions.values():
        changes.touch(execution)
        progress = ensure_progress(execution)
        progress.assume = progress.assume or "verify"
    for name, deployment in list(state.deployments.items()):
        version = state.versions.get((deployment.process, deployment.version))
        window_ms = dedup_window.window_ms(state, version) if version is not None else 0
        period = VerifyPeriod(window_ms, clamp_instant(now_ms + window_ms))
        changes.dirty.mark("deployments", "/".join(name))
        state.deployments[name] = replace(
            lost_keys.marked(state, deployment, now_ms),
            verify_period=period if deployment.held is None else None,
            # The primary may have run the schedule times in the data-loss window.
            trigger_since_ms=now_ms if deployment.trigger_on else deployment.trigger_since_ms,
        )
    changes.deployments_changed = True


def _fail_over(state: ClusterState, promotion: Promotion, changes: Changes) -> None:
    former = sorted(NodeId(replica.node) for replica in promotion.former)
    for name, node in sorted(state.nodes.items()):
        if node.is_up and (node.location != promotion.location or name in former):
            node_lifecycle_commands.declare_lost(state, node, changes, LossEvidence(LOCATION_LOST))
    for execution in sorted(state.executions.values(), key=lambda each: each.accepted_serial):
        if execution.expires_at_ms or execution.held_for:
            changes.touch(execution)
            is_held = execution.held_for and execution.state is ExecutionState.HELD
            restore_commands.cancel_expiry(state, execution)
            failover_hold.unpin(state, execution)
            if is_held:
                transitions.requeue(state, execution, changes, reason=LOCATION_LOST)
    for name in former:
        changes.dirty.mark("nodes", name)
        changes.nodes[name] = None
        state.nodes.pop(name, None)
        # A founding voter has no admission yet, and needs one to rejoin without a join token.
        changes.dirty.mark("admissions", name)
        state.admissions.setdefault(name, Admission(name, "voter", gone=False, at_ms=state.time_ms))
