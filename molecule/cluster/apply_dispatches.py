"""Handle the command by which one execution starts another.

The new execution is accepted like any other submission.

Invariant: one effect key starts one execution, whichever owner sends the command and however late.
Dispatch chains are limited in depth, and no execution waits for one that can only start after it.
"""

from typing import Final

from molecule.cluster import (
    apply_submissions,
    apply_tables,
    callers,
    overlap,
    queues,
    tokens,
)
from molecule.cluster.changes import Changes
from molecule.cluster.concurrency import KeyName
from molecule.cluster.execution import Answer, Execution, progress_of
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model.execution import ExecutionState
from molecule.model.ids import ExecutionId, IdempotencyKey, ProcessName
from molecule.wire.v1 import commands_pb2 as wire

STARTED: Final = "started"
_ANEW_MAX: Final = 100
"""How often retries of the caller may restart a dispatched execution that did not complete."""


def dispatch_execution(
    state: ClusterState, command: wire.DispatchExecution, changes: Changes
) -> Outcome:
    """Start an execution for an effect, unless that effect has already started one."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_dispatch(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="dispatch")
    settled = apply_tables.settled(state, execution, command.effect_key, command.sequence)
    if settled is not None:
        return settled
    submission = wire.SubmitExecution()
    submission.CopyFrom(command.submission)
    if command.wait:
        submission.idempotency_key = _key_anew(state, submission.idempotency_key)
    refusal = _refusal(state, execution, submission, wait=command.wait)
    if refusal is not None:
        return refusal

    outcome = apply_submissions.submit_execution(state, submission, changes)
    if isinstance(outcome, Rejected):
        return outcome
    started = ExecutionId(str(outcome.facts["execution"]))
    if started == submission.execution:
        child = state.executions[started]
        child.depth = execution.depth + 1
        if execution.progress is not None and execution.progress.assume:
            # The child may have been started before a restore, under an id that was lost.
            progress_of(child).assume = execution.progress.assume
    if execution.id not in state.executions:
        # The new execution has replaced its caller (`overlap: replace`).
        return Applied(0, {"answer": STARTED, "value": started})
    if command.wait:
        callers.wait_for(state, execution, started, changes)
    return apply_tables.answered(execution, command.effect_key, Answer(STARTED, started), changes)


def _refusal(
    state: ClusterState, execution: Execution, said: wire.SubmitExecution, *, wait: bool
) -> Rejected | None:
    if said.environment != execution.environment:
        return Rejected("invalid", {"field": "environment"})
    if execution.depth >= state.bounds.dispatch_depth_max:
        return Rejected("limit", {"limit": "dispatch_depth_max"})
    if not wait:
        return None
    if len(execution.signals) >= state.bounds.signals_per_execution_max:
        return Rejected("limit", {"limit": "signals_per_execution_max"})
    process = ProcessName(said.process)
    deployment = state.deployments.get((said.environment, process))
    version = state.versions.get((process, deployment.version)) if deployment else None
    if version is None:
        return None  # the submission itself is rejected for the unknown process
    key = KeyName(said.environment, process, overlap.key_text(version, said))
    if key.key and callers.would_wait_for_itself(state, execution, key, queues.key_limit(version)):
        return Rejected("waits_for_itself", {"concurrency_key": key.key})
    return None


def _key_anew(state: ClusterState, key: str) -> str:
    """Return the idempotency key to submit with, skipping failed and cancelled executions.

    Only a retry of the caller encounters those, because it reuses the effect keys of the first run.
    """
    found = key
    for number in range(2, _ANEW_MAX):
        known = state.keys.get(IdempotencyKey(found))
        ended = state.ended.get(known) if known is not None else None
        if ended is None or ended.state is ExecutionState.COMPLETED:
            break
        found = f"{key}~{number}"
    return found
