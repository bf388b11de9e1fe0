"""Handle the command that starts a part: a child execution of a distributed `foreach`.

Invariant: one effect key starts one part, whichever owner sends the command. A parent without
unfinished parts may always start one, however full the cluster is.
"""

from typing import Final

from molecule.cluster.handlers.executions import submission_commands
from molecule.cluster.lifecycle import transitions, unrecorded_requests, waiting_dispatchers
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.executions import child_executions, fencing, state_effect_results
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import (
    NO_GROUP,
    AwaitedSignal,
    CachedResult,
    Execution,
    ensure_progress,
)
from molecule.model.naming import completion_signals, part_ids
from molecule.model.naming.ids import ExecutionId, IdempotencyKey
from molecule.model.runtime.execution_states import WaitReason
from molecule.wire.v1 import commands_pb2 as wire

STARTED: Final = "begun"


def begin_part(state: ClusterState, command: wire.BeginPart, changes: Changes) -> Outcome:
    """Start a child execution for one iteration of a distributed `foreach`.

    If the parent repeats the command with the same effect key, no second child is started.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_begin_parts(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="part"
        )
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if early_outcome is not None:
        return early_outcome
    if not command.step:
        return Rejected("invalid", {"field": "step"})
    if execution.is_cancel_pending:
        # The parent was cancelled and its parts have ended. A new part would do unwanted work
        # concurrently with compensation.
        return Rejected("cancelled")
    if part_ids.parent_of(execution.id) is not None:
        return Rejected("invalid", {"field": "execution"})
    name = (execution.environment, execution.process)
    limit = (
        submission_commands.limit_reached(state, name)
        if child_executions.any_unfinished(execution)
        else ""
    )
    if limit:
        return Rejected("overloaded", {"limit": limit})

    progress = ensure_progress(execution)
    part = _new_part(state, execution, command, changes, number=progress.parts_started + 1)
    progress.parts_started += 1
    progress.parts_open += (progress.parts_started,)
    # Prevent a restart, after which the parent would not know its parts or what they did.
    progress.once_started = True
    if progress.assume:
        # Before a restore, parts that are now unknown may have done this work.
        ensure_progress(part).assume = progress.assume
    transitions.accept(state, part, changes)
    changes.add_event(state, part, "accepted", {"actor": part.actor, "hint": "no_hint"})
    waiting_dispatchers.wait_for(state, execution, part.id, changes)
    return state_effect_results.cache_result(
        execution, command.effect_key, CachedResult(STARTED, part.id), changes
    )


def wait_for_children(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Make a parent wait for its unfinished child executions when its owner tries to end it.

    The owner is unaware of these children, because an earlier owner started them or the current
    attempt failed. Once they finish, a new attempt continues from the last checkpoint.
    """
    execution.token_ended = execution.token
    ends = (
        completion_signals.completion_signal(part.id)
        for part in child_executions.unfinished(state, execution)
    )
    awaited = tuple(AwaitedSignal(name) for name in ends)
    reason = WaitReason.DISPATCHED.value
    transitions.wait(state, execution, changes, until_ms=0, reason=reason, awaited=awaited)
    unrecorded_requests.mark_possibly_unrecorded(state, execution)


def _new_part(
    state: ClusterState,
    execution: Execution,
    command: wire.BeginPart,
    changes: Changes,
    *,
    number: int,
) -> Execution:
    name = part_ids.make_part_id(execution.id, number)
    state.serial_last += 1
    return Execution(
        id=name,
        environment=execution.environment,
        process=execution.process,
        version=execution.version,
        idempotency_key=_unused_key(state, name),
        body_digest=b"",
        concurrency_key="",
        group=NO_GROUP,
        # Effects get the same keys as they would in the parent, including in a retry of the parent.
        origin=execution.origin or execution.id,
        actor=f"execution:{execution.id}",
        track=(),
        input=document_refs.store_payload(
            state, changes, name, slot="input", payload=command.input
        ),
        priority=execution.priority,
        accepted_at_ms=state.time_ms,
        deadline_at_ms=child_executions.deadline_ms(state, execution),
        begins_at=command.step,
        accepted_serial=state.serial_last,
        depth=execution.depth,
        trace=execution.trace,
    )


def _unused_key(state: ClusterState, part: ExecutionId) -> IdempotencyKey:
    """Return an unused idempotency key for a child execution.

    API callers can choose any key, so the default may be taken. Expiring old keys relies on no two
    executions sharing one.
    """
    key = IdempotencyKey(f"part:{part}")
    while state.rules_version >= replay_table.UNIQUE_PART_KEYS and key in state.keys:
        key = IdempotencyKey(f"{key}~")
    return key
