"""Handle the command by which one execution starts another.

The new execution is accepted like any other submission.

Invariant: one effect key starts one execution, whichever owner sends the command and however late.
Dispatch chains are limited in depth, and no execution waits for one that can only start after it.
"""

from typing import Final

from molecule.cluster.handlers.executions import submission_commands
from molecule.cluster.lifecycle import waiting_dispatchers
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import (
    awaited_restarts,
    child_executions,
    dispatched_records,
    event_reruns,
    fencing,
    repairs,
    state_effect_results,
    stored_keys,
)
from molecule.cluster.rules.scheduling import overlap_policy, run_queues
from molecule.cluster.rules.write_order import writers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import CachedResult, Execution, ensure_progress
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.model.naming.ids import ExecutionId, IdempotencyKey, ProcessName
from molecule.model.records.record_keys import Verdict
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

STARTED: Final = "started"
_RESTARTS_MAX: Final = 100
"""How often retries of the caller may restart a dispatched execution that did not complete."""


def dispatch_execution(
    state: ClusterState, command: wire.DispatchExecution, changes: Changes
) -> Outcome:
    """Start a new execution on behalf of a running one, at most once per effect key."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_dispatch(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="dispatch"
        )
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if early_outcome is not None:
        return early_outcome
    submission = wire.SubmitExecution()
    submission.CopyFrom(command.submission)
    previous = ""
    if command.wait:
        submission.idempotency_key, previous = _retry_key(state, submission.idempotency_key)
    refusal = _validate(state, execution, submission, wait=command.wait)
    if refusal is not None:
        return refusal
    environment = execution.environment
    if state.runs_here(environment) and not state.runs_here(environment, submission.process):
        return Rejected("unknown_process")  # A hub stores the process only for its sites.
    has_key = command.HasField("record")
    earlier = dispatched_records.judge(state, execution, command) if has_key else None
    if earlier is not None and earlier.verdict is Verdict.FULL:
        return Rejected("limit", {"limit": "stored_keys_max"})
    previous = earlier.execution if earlier else previous
    if previous and not (command.wait and _may_restart(state, previous)):
        return _answer(state, execution, command, ExecutionId(previous), changes, is_earlier=True)
    if previous and (origin := awaited_restarts.origin_for(state, previous, submission)):
        submission.origin = origin
    return _start(state, execution, command, submission, changes, failed=previous)


def _may_restart(state: ClusterState, started: str) -> bool:
    has_failed = dispatched_records.has_failed(state, started)
    return has_failed and not awaited_restarts.is_blocked(state, started)


def _start(
    state: ClusterState,
    execution: Execution,
    command: wire.DispatchExecution,
    submission: wire.SubmitExecution,
    changes: Changes,
    *,
    failed: str,
) -> Outcome:
    outcome = submission_commands.submit_execution(state, submission, changes)
    if isinstance(outcome, Rejected):
        return outcome
    started = ExecutionId(str(outcome.facts["execution"]))
    if command.HasField("record"):
        dispatched_records.on_started(state, execution, command, started)
    if started == submission.execution:
        child = state.executions[started]
        child.depth = execution.depth + 1
        if command.wait and state.rules_version >= replay_table.AWAITED_RECORDS:
            dispatched_records.on_awaited(state, child, submission)
        if failed:  # A repair of the failed one would deliver the record again.
            repairs.on_redelivered(state, failed, child, changes)
        if not (command.wait or command.HasField("record")):
            event_reruns.on_dispatched(state, execution, changes)
        writers.on_dispatched(state, execution, child, changes)
        if execution.progress is not None and execution.progress.assume:
            # The child may have been started before a restore, under an id that was lost.
            ensure_progress(child).assume = execution.progress.assume
        elif command.HasField("record") and dispatched_records.may_have_lost_key(
            state, execution, command.record
        ):
            ensure_progress(child).assume = "verify"
    if execution.id not in state.executions:
        # The new execution has replaced its caller (`overlap: replace`).
        return Applied(0, {"answer": STARTED, "value": started})
    return _answer(state, execution, command, started, changes)


def _answer(
    state: ClusterState,
    execution: Execution,
    command: wire.DispatchExecution,
    started: ExecutionId,
    changes: Changes,
    *,
    is_earlier: bool = False,
) -> Outcome:
    has_ended = command.wait and started not in state.executions
    is_open = has_ended and is_earlier and not repairs.is_closed(state, started)
    if is_open and dispatched_records.has_failed(state, started):
        waiting_dispatchers.report_unrepaired(state, execution, started, changes)
    elif has_ended and (is_earlier or command.HasField("record")):
        needs_result = command.record.needs_result or not command.HasField("record")
        waiting_dispatchers.recall(state, execution, started, changes, needs_result=needs_result)
    elif command.wait:
        waiting_dispatchers.wait_for(state, execution, started, changes)
    return state_effect_results.cache_result(
        execution, command.effect_key, CachedResult(STARTED, started), changes
    )


def _validate(
    state: ClusterState, execution: Execution, submission: wire.SubmitExecution, *, wait: bool
) -> Rejected | None:
    if submission.environment != execution.environment:
        return Rejected("invalid", {"field": "environment"})
    if execution.depth >= state.bounds.dispatch_depth_max:
        return Rejected("limit", {"limit": "dispatch_depth_max"})
    if _is_deleted_for(state, execution, submission):
        return Rejected("unknown_process")
    if not wait:
        return None
    if len(execution.signals) >= state.bounds.signals_per_execution_max:
        return Rejected("limit", {"limit": "signals_per_execution_max"})
    process = ProcessName(submission.process)
    deployment = state.deployments.get((submission.environment, process))
    version = state.versions.get((process, deployment.version)) if deployment else None
    if version is None:
        return None  # the submission itself is rejected for the unknown process
    key = KeyName(
        submission.environment, process, overlap_policy.effective_key(state, version, submission)
    )
    if key.key and waiting_dispatchers.would_deadlock(
        state, execution, key, run_queues.key_limit(state, version)
    ):
        return Rejected("waits_for_itself", {"concurrency_key": key.key})
    return None


def _is_deleted_for(
    state: ClusterState, caller: Execution, submission: wire.SubmitExecution
) -> bool:
    """Return whether the target process was deleted before the caller could depend on it.

    A caller that was accepted before the deletion, or whose own process is deleted too, may still
    dispatch, so that accepted work finishes.
    """
    target = state.deployments.get((submission.environment, ProcessName(submission.process)))
    if target is None or not target.is_deleted or submission.idempotency_key in state.keys:
        return False
    own = state.deployments.get((caller.environment, caller.process))
    accepted_at_ms = child_executions.parent_or_self(state, caller).accepted_at_ms
    return accepted_at_ms > target.deleted_at_ms and not (own is not None and own.is_deleted)


def _retry_key(state: ClusterState, key: str) -> tuple[str, str]:
    """Return the idempotency key with which a calling execution starts another execution.

    A retry of the caller reuses the effect keys of the first run. If `key` therefore belongs to a
    failed or cancelled execution, a numbered suffix is added so that a new execution starts. The
    second result is then that failed execution, or its latest repair.
    """
    candidate, failed = key, ""
    for number in range(2, _RESTARTS_MAX):
        execution_id = state.keys.get(IdempotencyKey(candidate))
        ended = stored_keys.find(state, execution_id)
        if ended is None or ended.state is ExecutionState.COMPLETED:
            break
        candidate, failed = f"{key}~{number}", ended.id
    if execution_id is not None or not (failed and dispatched_records.has_failed(state, failed)):
        return candidate, ""
    return candidate, dispatched_records.latest_repair(state, failed)
