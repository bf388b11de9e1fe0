"""Run a failed trigger event again when it is delivered again, such as a file that is put back.

A rerun is a retry: it names the first execution as its origin, and so has the same effect keys. The
dedup record of that first execution tracks what its successors (reruns, retries and redrives) did.

Invariant: an event is rerun only if no execution completed it, and none of its executions may have
performed a `once` effect or ran a compensation. A cancelled request is never rerun.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import child_executions, repairs, stored_keys
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import RERUN_RUNNING, EndedExecution, Execution
from molecule.cluster.state.hashing import fingerprint
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, IdempotencyKey
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire

ALLOWED: Final = "allowed"
RUNNING: Final = RERUN_RUNNING
BLOCKED: Final = "blocked"
COMPLETED: Final = "completed"
RESUMED: Final = "resumed"
"""The values of `EndedExecution.rerun`. It is empty unless the submission set
`rerun_failed_before_ms`. `RESUMED` is `BLOCKED` after a resume
has completed, which is then the successor.
"""
ONLY_TRACKED: Final = 1
"""A `rerun_failed_before_ms` that no failure precedes. A repeat still gets a repair's result."""
REDRIVE_KEY_PREFIX: Final = "deadletter/"
_FINAL_CANCEL_RULES: Final = 13
_PLANNED_REDRIVES_RULES: Final = 13


def as_rerun(state: ClusterState, command: wire.SubmitExecution) -> wire.SubmitExecution:
    """Return the submission as a retry of its key's failed execution if allowed, else unchanged."""
    if not command.rerun_failed_before_ms:
        return command
    known = state.keys.get(IdempotencyKey(command.idempotency_key))
    original = stored_keys.find(state, known)
    before_ms = command.rerun_failed_before_ms
    if command.reruns_at_once and known != command.execution:
        before_ms = state.time_ms + 1
    elif command.key_kept_ms:  # Within the window, a caller gets the first result, even a failure.
        before_ms = state.time_ms - state.bounds.dedup_window_ms
    if (
        original is None
        or original.rerun != ALLOWED
        # A later failure belongs to this same delivery, whose command was sent twice.
        or original.ended_at_ms >= before_ms
        or original.body_digest != fingerprint(command.body_digest)
    ):
        return command
    rerun = wire.SubmitExecution()
    rerun.CopyFrom(command)
    rerun.origin, rerun.key_kept_ms = original.id, 0
    rerun.idempotency_key = f"{command.idempotency_key}/rerun/{command.execution}"
    return rerun


def successor_outcome(
    state: ClusterState, original: ExecutionId, command: wire.SubmitExecution
) -> Applied | None:
    """Return the outcome of a repeated submission that a successor of `original` takes care of."""
    ended = stored_keys.find(state, original) if command.rerun_failed_before_ms else None
    if ended is None:
        return None
    running = state.executions.get(ExecutionId(ended.successor))
    # A resume leaves the dead letters of a file open, so its trigger must not count it as done.
    if ended.rerun == COMPLETED or (ended.rerun == RESUMED and not command.trigger_token):
        successor_state = ExecutionState.COMPLETED
    elif running is not None and running.group == command.group:
        successor_state = running.state
    else:
        return None
    facts = {"execution": ended.successor, "state": successor_state.value, "repeated": True}
    return Applied(0, facts)


def superseded_by(state: ClusterState, origin: str, execution: str) -> str:
    """Return the rerun or retry that took over the event after `execution`, or an empty string."""
    ended = stored_keys.find(state, origin)
    successor = ended.successor if ended is not None and ended.rerun != RESUMED else ""
    # Execution ids sort by their time of creation.
    return successor if successor > (part_ids.parent_of(execution) or execution) else ""


def check_redrive(state: ClusterState, command: wire.SubmitExecution) -> Rejected | None:
    """Reject a redrive after any rerun of its event, under the rules before version 13.

    Saved progress can keep a dead letter's row out of a rerun, which only the repair planner sees.
    `repairs.check` rejects a redrive whose plan has missed a rerun.
    """
    if state.rules_version >= _PLANNED_REDRIVES_RULES or not command.redrive.unless_superseded:
        return None
    successor = superseded_by(state, command.origin, command.redrive.letter.execution)
    return Rejected("letter_superseded", {"execution": successor}) if successor else None


def on_accepted(
    state: ClusterState, execution: Execution, command: wire.SubmitExecution, changes: Changes
) -> None:
    """Start tracking a new execution if its event may be rerun."""
    if not execution.origin:
        execution.is_rerunnable = command.rerun_failed_before_ms > 0
        if execution.is_rerunnable and state.rules_version >= replay_table.REPAIRS:
            traits = run_queues.version_of(state, execution).traits
            execution.lasting_effects += version_traits.MAY_REMOVE_OWN_ROWS in traits
        return
    original = stored_keys.find(state, execution.origin)
    if original is None or (original.rerun == RESUMED and _is_part(execution)):
        return
    if original.rerun in (ALLOWED, RUNNING, BLOCKED, RESUMED):
        if command.rerun_failed_before_ms:
            repairs.on_redelivered(state, original.successor or original.id, execution, changes)
        # Only one successor is tracked at a time, so a concurrent one rules out further reruns.
        execution.is_rerunnable = original.rerun == ALLOWED
        status = RUNNING if execution.is_rerunnable else BLOCKED
        successor = original.successor if _is_part(execution) else execution.id
        _update(state, original, status, successor, changes)


def count_lasting_effects(
    state: ClusterState, execution: Execution, count: int, changes: Changes
) -> None:
    """Add to the effects that rule out a rerun. Those of a child count for its parent."""
    whole = child_executions.parent_or_self(state, execution)
    if whole.is_rerunnable:
        changes.touch(whole)
        whole.lasting_effects += count


def on_dispatched(state: ClusterState, caller: Execution, changes: Changes) -> None:
    """Rule out the rerun of a request whose key outlives that of an execution it has started."""
    whole = child_executions.parent_or_self(state, caller)
    if whole.is_rerunnable and state.rules_version >= replay_table.REQUEST_RERUNS:
        first = stored_keys.find(state, whole.origin) or whole
        count_lasting_effects(state, caller, int(first.key_kept_ms > 0), changes)


def on_awaited_ended(
    state: ClusterState, caller: Execution, started: Execution, changes: Changes
) -> None:
    """Rule out a rerun that would repeat a completed execution. A failed one may start again."""
    if started.state is not ExecutionState.COMPLETED or part_ids.parent_of(started.id):
        return
    version = run_queues.version_of(state, started)
    # A process with a window of its own has declared how late a repeat can arrive.
    if version_traits.REPEATS_IN_NEW_RUN in version.traits and not version.dedup_window_ms:
        on_dispatched(state, caller, changes)


def first_status(state: ClusterState, execution: Execution) -> str:
    """Return `EndedExecution.rerun` for an execution that has just finished."""
    if not execution.is_rerunnable or execution.origin:
        return ""
    if execution.state is ExecutionState.COMPLETED:
        return ""
    return ALLOWED if _may_run_again(state, execution) else BLOCKED


def on_finished(
    state: ClusterState, execution: Execution, changes: Changes
) -> EndedExecution | None:
    """Record a successor's result with its origin. Return the origin's record if it changed."""
    original = stored_keys.find(state, execution.origin)
    if original is None or original.rerun in ("", COMPLETED) or part_ids.parent_of(execution.id):
        return None
    is_completed = execution.state is ExecutionState.COMPLETED
    if is_completed and not _is_part(execution):
        return _update(state, original, COMPLETED, execution.id, changes)
    if original.rerun == RESUMED:
        return None
    is_whole = not (execution.begins_at or is_redrive(execution))
    if is_completed and is_whole and state.rules_version >= replay_table.REQUEST_RERUNS:
        return _update(state, original, RESUMED, execution.id, changes)
    is_tracked = original.rerun == RUNNING and execution.is_rerunnable
    is_allowed = is_tracked and not is_completed and _may_run_again(state, execution)
    status = ALLOWED if is_allowed else BLOCKED
    return _update(state, original, status, original.successor, changes)


def _is_part(execution: Execution) -> bool:
    # A redrive processes one document, which may be only a part of the event. A resumed execution
    # leaves out the documents that had become dead letters.
    is_resumed = execution.progress is not None and bool(execution.progress.resumed_at)
    return bool(execution.begins_at) or is_redrive(execution) or is_resumed


def is_redrive(execution: Execution) -> bool:
    """Return whether the execution was started for a dead letter."""
    return execution.idempotency_key.startswith(REDRIVE_KEY_PREFIX)


def _may_run_again(state: ClusterState, execution: Execution) -> bool:
    # A sender resends by itself, whereas a file, which has a group, is put back on purpose.
    is_withdrawn = execution.state is ExecutionState.CANCELLED and not execution.group
    if is_withdrawn and state.rules_version >= _FINAL_CANCEL_RULES:
        return False
    # After a restore, effects may have happened of which the cluster has no record.
    is_restored = execution.progress is not None and bool(execution.progress.assume)
    return not execution.lasting_effects and not is_restored


def _update(
    state: ClusterState,
    original: EndedExecution,
    status: str,
    successor: str,
    changes: Changes,
) -> EndedExecution:
    updated = original._replace(rerun=status, successor=successor)
    stored_keys.update(state, updated, changes.dirty)
    return updated
