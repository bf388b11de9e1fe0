"""Handle the command that starts a part: a child execution of a distributed `foreach`.

Invariant: one effect key starts one part, whichever owner sends the command. A parent without
unfinished parts may always start one, however full the cluster is.
"""

from typing import Final

from molecule.cluster import (
    apply_submissions,
    apply_tables,
    callers,
    documents,
    parts,
    tokens,
    transitions,
    unheard,
)
from molecule.cluster.changes import Changes
from molecule.cluster.execution import NO_GROUP, Answer, Awaited, Execution, progress_of
from molecule.cluster.outcome import Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model import dispatches, part_ids
from molecule.model.execution import WaitReason
from molecule.model.ids import ExecutionId, IdempotencyKey
from molecule.wire.v1 import commands_pb2 as wire

BEGUN: Final = "begun"
_KEY_RULES: Final = 6
"""First rules version in which a part never shares an idempotency key with another execution."""


def begin_part(state: ClusterState, command: wire.BeginPart, changes: Changes) -> Outcome:
    """Accept a part for an effect of its parent, unless that effect has already started one."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_begin_parts(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="part")
    known = apply_tables.settled(state, execution, command.effect_key, command.sequence)
    if known is not None:
        return known
    if not command.step:
        return Rejected("invalid", {"field": "step"})
    if execution.is_to_be_given_back:
        # The parent was cancelled and its parts have ended. A new part would do unwanted work
        # concurrently with compensation.
        return Rejected("cancelled")
    if part_ids.whole_of(execution.id) is not None:
        return Rejected("invalid", {"field": "execution"})
    name = (execution.environment, execution.process)
    limit = apply_submissions.limit_reached(state, name) if parts.are_open(execution) else ""
    if limit:
        return Rejected("overloaded", {"limit": limit})

    progress = progress_of(execution)
    part = _part(state, execution, command, changes, number=progress.parts_begun + 1)
    progress.parts_begun += 1
    progress.parts_open += (progress.parts_begun,)
    # Prevent a restart, after which the parent would not know its parts or what they did.
    progress.once_begun = True
    if progress.assume:
        # Before a restore, parts that are now unknown may have done this work.
        progress_of(part).assume = progress.assume
    transitions.accept(state, part, changes)
    changes.tell(state, part, "accepted", {"actor": part.actor, "hint": "no_hint"})
    callers.wait_for(state, execution, part.id, changes)
    return apply_tables.answered(execution, command.effect_key, Answer(BEGUN, part.id), changes)


def wait_for_rest(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Make a parent wait for its unfinished parts when its owner tries to end it.

    The owner does not know about these parts, because an earlier owner started them or this one
    failed. Once they finish, a new attempt continues from the last checkpoint.
    """
    execution.token_ended = execution.token
    ends = (dispatches.signal_of(part.id) for part in parts.open_of(state, execution))
    awaited = tuple(Awaited(name) for name in ends)
    reason = WaitReason.DISPATCHED.value
    transitions.wait(state, execution, changes, until_ms=0, reason=reason, awaited=awaited)
    unheard.note(state, execution)


def _part(
    state: ClusterState,
    execution: Execution,
    command: wire.BeginPart,
    changes: Changes,
    *,
    number: int,
) -> Execution:
    name = part_ids.part_of(execution.id, number)
    state.serial_last += 1
    return Execution(
        id=name,
        environment=execution.environment,
        process=execution.process,
        version=execution.version,
        idempotency_key=_free_key(state, name),
        body_digest=b"",
        concurrency_key="",
        group=NO_GROUP,
        # Effects get the same keys as they would in the parent, including in a retry of the parent.
        origin=execution.origin or execution.id,
        actor=f"execution:{execution.id}",
        track=(),
        input=documents.keep(state, changes, name, slot="input", payload=command.input),
        priority=execution.priority,
        accepted_at_ms=state.time_ms,
        deadline_at_ms=parts.deadline_ms(state, execution),
        begins_at=command.step,
        accepted_serial=state.serial_last,
        depth=execution.depth,
        trace=execution.trace,
    )


def _free_key(state: ClusterState, part: ExecutionId) -> IdempotencyKey:
    """Return an unused idempotency key for a part.

    Callers can choose any key, and expiry would break if two executions shared one.
    """
    key = IdempotencyKey(f"part:{part}")
    while state.rules_version >= _KEY_RULES and key in state.keys:
        key = IdempotencyKey(f"{key}~")
    return key
