"""Handle commands for backups and for restoring from a backup or a single surviving node.

A restore starts a new generation. Work done after the copy was taken is lost from the state, but
its external effects remain. All active work is therefore held until an operator says, for each
process, what to assume about those effects.

Invariant: no `once` effect is repeated without that decision, and no command from the previous
generation is accepted.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster.handlers.administration import (
    access_commands,
    bulk_commands,
    override_commands,
)
from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.lifecycle import dedup_window, failover_hold, transitions
from molecule.cluster.node_handlers import location_commands, node_lifecycle_commands
from molecule.cluster.rules import replay_table, trigger_starts
from molecule.cluster.rules.data import once_per_record
from molecule.cluster.rules.executions import lost_keys, step_records
from molecule.cluster.rules.reporting import notification_outbox
from molecule.cluster.rules.reporting.failover_tracking import LossEvidence
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, Deployment, DeploymentName, Locations
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.records.access import AccessRecord
from molecule.cluster.state.records.restore import (
    NOT_ARCHIVED,
    ArchivedRange,
    Backup,
    Generation,
    RestoreHold,
    VerifyPeriod,
)
from molecule.cluster.state.replicated_limits import INSTANT_MS_MAX, clamp_duration, clamp_instant
from molecule.model.naming.ids import Epoch, Incarnation, ProcessName, Token
from molecule.model.runtime.execution_states import ACTIVE, ExecutionState
from molecule.model.runtime.versions.version_traits import KEEPS_WATERMARK
from molecule.wire.v1 import commands_pb2 as wire

REASON: Final = "restored"
ASSUMED: Final = ("done", "verify", "repeat")
_CAUSES: Final = ("restore", "recover")
_RESOLUTIONS: Final = {"done": "done", "repeat": "not_done"}


def begin_generation(
    state: ClusterState, command: wire.BeginGeneration, changes: Changes
) -> Outcome:
    """Start a new generation after a restore, parking all active executions as HELD.

    The previous generation's nodes, fencing tokens and timestamped idempotency keys become invalid.
    """
    if command.cause not in _CAUSES:
        return Rejected("invalid", {"field": "cause"})
    if command.generation > INSTANT_MS_MAX:
        return Rejected("invalid", {"field": "generation"})
    if command.generation <= state.generation.number:
        return Rejected("stale_generation", {"current": state.generation.number})

    generation = Generation(command.generation, command.cause, state.time_ms, state.index)
    start_generation(state, generation, changes)
    active = [
        candidate
        for candidate in state.executions.values()
        if candidate.state in ACTIVE or candidate.held_for
    ]
    for execution in sorted(active, key=lambda candidate: candidate.accepted_serial):
        _hold(state, execution, changes)
    _declare_all_nodes_lost(state, changes)
    location_commands.assign(state, Locations(), changes)
    cancel_operator_requests(state, changes)
    notification_outbox.clear(state, changes)
    for name, deployment in list(state.deployments.items()):
        changes.dirty.mark("deployments", "/".join(name))
        is_gone = deployment.is_deleted and not run_queues.open_executions(state, name)
        held = None if is_gone else RestoreHold(state.time_ms, state.serial_last)
        state.deployments[name] = replace(deployment, held=held, verify_period=None)
        # An idempotency key created before the restore may have been used in the data-loss window.
        changes.dirty.mark("forgotten", "/".join(name))
        state.keys_forgotten[name] = max(state.keys_forgotten.get(name, 0), command.generation)
    changes.deployments_changed = True
    return Applied(state.generation.number, {"held": len(active)})


def start_generation(state: ClusterState, generation: Generation, changes: Changes) -> None:
    """Move every counter past the values that the previous generation may have issued."""
    changes.dirty.mark("header", "")
    state.generation = generation
    # Start a new archive, because segments of the previous generation may have the same indexes.
    state.archived = NOT_ARCHIVED
    state.token_last = Token(max(state.token_last, generation.first_token))
    state.incarnation_last = Incarnation(state.incarnation_last + 1)
    # Worker nodes may have seen later epochs, and ciphertexts may exist for later credential
    # versions.
    state.epoch = Epoch(max(state.epoch, generation.number))
    state.credentials_version = max(state.credentials_version, generation.number)
    if (
        state.rules_version >= replay_table.REOPENED_EFFECTS
        and generation.restored_at_ms == generation.number
    ):
        _reopen_unsent_effects(state, changes)


def _reopen_unsent_effects(state: ClusterState, changes: Changes) -> None:
    """Withdraw each `not_done` answer, because the lost cluster may have sent the effect since."""
    for execution in state.executions.values():
        for key, intent in list(execution.intents.items()):
            if intent.resolution == "not_done":
                changes.touch(execution)
                ensure_progress(execution).intents[key] = replace(intent, resolution="")
                once_per_record.on_reopened(state, execution, intent)


def cancel_expiry(state: ClusterState, execution: Execution) -> None:
    """Keep an execution that was accepted in time from expiring because of the outage."""
    state.expiries.remove(execution.expires_at_ms, execution.id)
    execution.expires_at_ms = 0


def _hold(state: ClusterState, execution: Execution, changes: Changes) -> None:
    cancel_expiry(state, execution)
    # The awaited node is permanently lost, and a new node with the same name must not resume it.
    failover_hold.unpin(state, execution)
    facts = {"generation": state.generation.number}
    transitions.park(state, execution, ExecutionState.HELD, changes, reason=REASON, facts=facts)


def _declare_all_nodes_lost(state: ClusterState, changes: Changes) -> None:
    # Sort by name, because table order changes after a restart.
    for node in sorted(state.nodes.values(), key=lambda node: node.id):
        if node.is_up:
            node_lifecycle_commands.declare_lost(state, node, changes, LossEvidence(REASON))
        if node.voter:
            # A voter may only rejoin with an empty data directory, like a new node.
            changes.dirty.mark("nodes", node.id)
            del state.nodes[node.id]


def cancel_operator_requests(state: ClusterState, changes: Changes) -> None:
    """Cancel pending operator requests, which may have been carried out after the backup."""
    bulk_commands.stop_all(state, changes, stopped_by=REASON)
    override_commands.cancel_fire_orders(state, changes)
    for digest in list(state.join_tokens):
        changes.dirty.mark("join_tokens", digest)
        del state.join_tokens[digest]


def release_process(state: ClusterState, command: wire.ReleaseProcess, changes: Changes) -> Outcome:
    """Let a process run again after a restore, with the operator's assumption about effects.

    If the process was already released, only record whether its effects may be repeated, for how
    long input of unknown age is verified, and whether its record keys are trusted.
    """
    name = (command.environment, ProcessName(command.process))
    deployment = state.deployments.get(name)
    if deployment is None:
        return Rejected("unknown_process")
    if command.assume not in ASSUMED:
        return Rejected("invalid", {"field": "assume"})
    chooses_start = command.triggers and trigger_starts.is_undecided(state, name)
    if chooses_start and command.assume not in trigger_starts.POSITIONS:
        return Rejected("invalid", {"field": "assume"})
    held = deployment.held
    # Choosing `repeat` also applies to input that external systems deliver again.
    repeats = state.generation.restored_at_ms if command.assume == "repeat" else 0
    period = _verify_period(state, deployment, command)
    decided = replace(
        lost_keys.released(state, deployment, command), repeats=repeats, verify_period=period
    )
    if held is None or (held.trigger_only and not command.triggers):
        if decided == deployment:
            return Applied(0, {"repeated": True})
        changes.dirty.mark("deployments", "/".join(name))
        state.deployments[name] = decided
        return Applied(0)
    former = [] if held.trigger_only else _pre_restore_executions(state, deployment, held)
    for execution in former:
        not_before_ms = transitions.in_flight_until_ms(state, execution)
        if command.assume != "done" and state.time_ms < not_before_ms:
            return Rejected("too_early", {"effect": execution.id, "not_before_ms": not_before_ms})

    changes.dirty.mark("deployments", "/".join(name))
    since_ms = deployment.trigger_since_ms
    if chooses_start:
        position = trigger_starts.POSITIONS[command.assume].encode()
        record = AccessRecord(position, state.index, state.time_ms, actor_text(command.actor), 0)
        access_commands.store_record(
            state, trigger_starts.RECORD_KIND, "/".join(name), record, changes
        )
        if command.assume == "done":
            _forget_watermark(state, deployment, changes)
    if deployment.trigger_on and command.assume != "repeat":
        since_ms = state.time_ms  # do not catch up on schedule times that fell into the gap
    left = None if command.triggers else replace(held, trigger_only=True)
    state.deployments[name] = replace(decided, held=left, trigger_since_ms=since_ms)
    changes.deployments_changed = True
    facts = {
        "actor": actor_text(command.actor),
        "reason": step_records.truncate(state, command.reason),
        "assume": command.assume,
    }
    for execution in former:
        _release_execution(state, execution, changes, assume=command.assume)
        changes.add_event(state, execution, "released", facts)
    if repeats and not held.trigger_only and state.rules_version >= replay_table.DATA_LOSS_WINDOW:
        _lift_verification(state, name, changes)
    return Applied(len(former))


def _forget_watermark(state: ClusterState, deployment: Deployment, changes: Changes) -> None:
    """Let a trigger that returns to this cluster start from now, instead of where it once was."""
    traits = state.versions[deployment.process, deployment.version].traits
    if state.rules_version < replay_table.FORGOTTEN_WATERMARKS or KEEPS_WATERMARK not in traits:
        return
    for group in state.groups.values():
        is_own = (group.environment, group.process) == (deployment.environment, deployment.process)
        if is_own and group.name and not group.closed:
            changes.dirty.mark("groups", group.id)
            changes.groups[group.id] = None
            group.name = ""


def _verify_period(
    state: ClusterState, deployment: Deployment, command: wire.ReleaseProcess
) -> VerifyPeriod | None:
    """Return the period that applies after a release. The first release starts one by default."""
    if state.rules_version < replay_table.DATA_LOSS_WINDOW or not state.generation.restored_at_ms:
        return None
    if command.HasField("verify_for_ms"):
        duration_ms = clamp_duration(command.verify_for_ms)
    elif deployment.held is not None and deployment.verify_period is None:
        version = state.versions[deployment.process, deployment.version]
        duration_ms = dedup_window.window_ms(state, version)
    else:
        return deployment.verify_period
    return VerifyPeriod(duration_ms, clamp_instant(state.time_ms + duration_ms))


def _lift_verification(state: ClusterState, name: DeploymentName, changes: Changes) -> None:
    """Let the submissions that waited for the release run without verifying their effects."""
    for execution in state.executions.values():
        progress = execution.progress
        is_own = (execution.environment, execution.process) == name
        # A dispatched execution follows the assumption of its caller.
        if is_own and progress is not None and progress.assume and not execution.depth:
            changes.touch(execution)
            progress.assume = ""


def _pre_restore_executions(
    state: ClusterState, deployment: Deployment, held: RestoreHold
) -> list[Execution]:
    """Return the process's executions from the previous generation, in acceptance order."""
    deployment_name = (deployment.environment, deployment.process)
    executions = [
        execution
        for execution in state.executions.values()
        if (execution.environment, execution.process) == deployment_name
        and execution.accepted_serial <= held.serial
    ]
    return sorted(executions, key=lambda execution: execution.accepted_serial)


def _release_execution(
    state: ClusterState, execution: Execution, changes: Changes, *, assume: str
) -> None:
    changes.touch(execution)
    progress = ensure_progress(execution)
    progress.assume = "" if assume == "repeat" else assume
    # An execution that is already IN_DOUBT leaves that state only when an operator answers each
    # effect.
    awaits_operator = execution.state is ExecutionState.IN_DOUBT
    resolution = None if awaits_operator else _RESOLUTIONS.get(assume)
    for key, intent in list(progress.intents.items()):
        if resolution is not None and intent.is_in_doubt:
            progress.intents[key] = replace(intent, resolution=resolution)
            once_per_record.on_resolved(state, execution, progress.intents[key])
    if execution.state is ExecutionState.HELD and execution.reason == REASON:
        transitions.requeue(state, execution, changes, reason="released")


def record_backup(state: ClusterState, command: wire.RecordBackup, changes: Changes) -> Outcome:
    """Record the latest backup, a failed attempt, or whether the latest backup still exists."""
    if command.failure:
        changes.dirty.mark("header", "")
        state.backup = replace(state.backup, failure=command.failure, failed_at_ms=state.time_ms)
        return Applied()
    if command.presence.name and command.presence.name == state.backup.name:
        changes.dirty.mark("header", "")
        state.backup = replace(state.backup, is_missing=command.presence.is_missing)
        return Applied()
    if not command.name:
        return Rejected("invalid", {"field": "name"})
    changes.dirty.mark("header", "")
    state.backup = Backup(
        node=command.node,
        name=command.name,
        index=command.index,
        size_bytes=command.size_bytes,
        made_at_ms=state.time_ms,
        verified_at_ms=command.verified_at_ms or state.backup.verified_at_ms,
        key_id=command.key_id,
    )
    return Applied()


def record_archived(state: ClusterState, command: wire.RecordArchived, changes: Changes) -> Outcome:
    """Record how far the log has been archived; reject a range that would leave a gap."""
    archived = state.archived
    if command.index > state.index or command.above < 0:
        return Rejected("invalid", {"field": "index"})
    if not command.above:
        changes.dirty.mark("header", "")
        state.archived = ArchivedRange(state.index, state.index, state.time_ms)
        return Applied(state.index)
    if not archived.index or command.above > archived.index:
        return Rejected("gap", {"archived": archived.index})
    if command.index > archived.index:
        changes.dirty.mark("header", "")
        through_ms = max(archived.through_ms, min(command.through_ms, state.time_ms))
        state.archived = ArchivedRange(archived.since_index, command.index, through_ms)
    return Applied(state.archived.index)
