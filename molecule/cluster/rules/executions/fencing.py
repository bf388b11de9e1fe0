"""Check the fencing token of worker commands, with one named check per kind of command.

Most checks are currently identical. They are separate because each protects its own guarantee: a
mutation test removes each one and expects a scenario to fail.

Invariant: a command with a stale fencing token changes nothing.
"""

from molecule.cluster.rules.reporting import failover_tracking
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.model.runtime.execution_states import ExecutionState


def is_current(execution: Execution, token: int) -> bool:
    """Return whether `token` belongs to the execution's current assignment."""
    return execution.state is ExecutionState.ASSIGNED and execution.token == token


def may_checkpoint(execution: Execution, token: int) -> bool:
    """Return whether this token may record a checkpoint."""
    return is_current(execution, token)


def may_intend(execution: Execution, token: int) -> bool:
    """Return whether this token may start an effect."""
    return is_current(execution, token)


def may_confirm(execution: Execution, token: int) -> bool:
    """Return whether this token may confirm the result of an effect."""
    return is_current(execution, token)


def may_use_tables(execution: Execution, token: int) -> bool:
    """Return whether this token may read and change key tables and claim keys."""
    return is_current(execution, token)


def may_use_queues(execution: Execution, token: int) -> bool:
    """Return whether this token may add and take queue items."""
    return is_current(execution, token)


def may_collect(execution: Execution, token: int) -> bool:
    """Return whether this token may add documents to collections."""
    return is_current(execution, token)


def may_compare(execution: Execution, token: int) -> bool:
    """Return whether this token may compare a set of documents with its baseline."""
    return is_current(execution, token)


def may_dispatch(execution: Execution, token: int) -> bool:
    """Return whether this token may start other executions."""
    return is_current(execution, token)


def may_begin_parts(execution: Execution, token: int) -> bool:
    """Return whether this token may start child executions."""
    return is_current(execution, token)


def may_take_slot(execution: Execution, token: int) -> bool:
    """Return whether this token may take a concurrency slot of a connection."""
    return is_current(execution, token)


def may_end(execution: Execution, token: int) -> bool:
    """Return whether this token may end the attempt."""
    return is_current(execution, token)


def may_write(execution: Execution, token: int) -> bool:
    """Return whether this token may store a document, according to this replica.

    The replica may lag, so a newer token is accepted. A document alone changes nothing, and the
    command that references it is checked again.
    """
    return token >= execution.token


def may_record_crash(execution: Execution, token: int) -> bool:
    """Return whether the crash of a worker with this token affects the execution."""
    return is_current(execution, token)


def may_fire(state: ClusterState, deployment: DeploymentName, token: int) -> bool:
    """Return whether a trigger with this token may submit executions and record progress."""
    trigger = state.triggers.get((deployment[0], ProcessName(deployment[1])))
    return trigger is not None and trigger.token == token


def may_act(state: ClusterState, token: int) -> bool:
    """Return whether `token` is the fencing token of any trigger's current assignment.

    A trigger with a stale token must not change its source, for example by moving files.
    """
    return token in state.trigger_index.by_token


def reject_stale(
    state: ClusterState, execution_id: str, token: int, changes: Changes, *, command_name: str
) -> Outcome:
    """Reject a stale command, count it and record it in the execution's timeline.

    For a finished execution only the first few are recorded, so that its timeline cannot grow
    forever.
    """
    execution = state.executions.get(ExecutionId(execution_id))
    if execution is not None:
        state.totals["late_words"] += 1
        failover_tracking.record_stale_command(state, execution.id, token, changes)
        changes.touch(execution)
        facts = {"word": command_name, "said_token": token, "reason": "stale_token"}
        changes.add_event(state, execution, "refused", facts)
        return Rejected("stale_token", {"current": execution.token, "state": execution.state.value})
    ended = state.ended.get(ExecutionId(execution_id))
    if ended is None:
        return Rejected("unknown_execution")
    state.totals["late_words"] += 1
    failover_tracking.record_stale_command(state, ended.id, token, changes)
    if ended.stale_commands < state.bounds.late_words_told_max:
        changes.dirty.mark("ended", ended.id)
        state.ended[ended.id] = ended._replace(stale_commands=ended.stale_commands + 1)
        facts = {"word": command_name, "said_token": token, "reason": "stale_token"}
        changes.add_event_to_ended(state, ended, "refused", facts)
    return Rejected("stale_token", {"current": ended.token, "state": ended.state.value})


def repeated_outcome(token: int) -> Outcome:
    """Return the outcome for a command that was already applied with the same token."""
    return Applied(token, {"repeated": True})
