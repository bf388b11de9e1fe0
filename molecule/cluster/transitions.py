"""Move executions between states. This is the only code that changes `Execution.state`.

Each function keeps the indexes, counters, timeline and rows consistent. The command handler has
already checked that the call is allowed.

Invariant: every transition is listed in `model.execution.TRANSITIONS`.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.cluster import (
    audiences,
    callers,
    dedup,
    documents,
    gates,
    holding,
    letters,
    parts,
    punctuality,
    queues,
    retention,
    stragglers,
    views,
)
from molecule.cluster.bounds import instant
from molecule.cluster.changes import Changes, HistoryRow, Transition
from molecule.cluster.execution import (
    NO_PAYLOAD,
    Awaited,
    Execution,
    PayloadMark,
    progress_of,
)
from molecule.cluster.state import ClusterState, Node
from molecule.model.errors import invariant
from molecule.model.execution import PARKED, TERMINAL, ExecutionState, may_become
from molecule.model.ids import Token

_S: Final = ExecutionState
_PARTS_MS: Final = 10_000
"""How long a parent waits for further child executions after one has finished."""


def accept(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Add a new execution as PENDING, and make it ready unless its concurrency key is blocked."""
    changes.touch(execution)
    state.executions[execution.id] = execution
    state.keys[execution.idempotency_key] = execution.id
    state.totals["accepted"] += 1
    state.counts[_S.PENDING] += 1
    queues.share_of(state, execution).open += 1
    execution.changed_at_ms = state.time_ms
    if execution.deadline_at_ms:
        state.deadlines.add(execution.deadline_at_ms, execution.id)
    if execution.expires_at_ms:
        state.expiries.add(execution.expires_at_ms, execution.id)
    queues.join_key(state, execution)
    if queues.holds_key(state, execution):
        queues.make_ready(state, execution)
    changes.transitions.append(Transition(execution.id, None, _S.PENDING, {}))


def assign(
    state: ClusterState,
    execution: Execution,
    node: Node,
    changes: Changes,
    *,
    facts: Mapping[str, Any],
) -> Token:
    """Assign the execution to `node` and return the new fencing token."""
    changes.touch(execution)
    _leave(state, execution, changes)
    state.token_last = Token(state.token_last + 1)
    execution.node = node.id
    execution.incarnation = node.incarnation
    execution.token = state.token_last
    execution.attempts += 1
    execution.started_at_ms = execution.started_at_ms or state.time_ms
    holding.end(state, execution)
    node.held[execution.id] = None
    queues.take_share(state, execution)
    changes.nodes[node.id] = None
    told = {"node": node.id, "token": execution.token, "attempt": execution.attempts}
    _enter(state, execution, _S.ASSIGNED, changes, {**told, **facts})
    changes.tell(state, execution, "assigned", facts)
    return execution.token


def give_back(state: ClusterState, execution: Execution, changes: Changes, *, reason: str) -> None:
    """Return the execution to PENDING, and make it ready if it holds its concurrency key."""
    changes.touch(execution)
    stragglers.come_back(state, execution, changes)
    _leave(state, execution, changes)
    execution.reason = reason
    _enter(state, execution, _S.PENDING, changes, {"reason": reason})
    if queues.holds_key(state, execution):
        queues.make_ready(state, execution)
    changes.tell(state, execution, "pending", {"reason": reason})


def wait(
    state: ClusterState,
    execution: Execution,
    changes: Changes,
    *,
    until_ms: int,
    reason: str,
    awaited: tuple[Awaited, ...] = (),
    gate: str = "",
) -> None:
    """Move the execution to WAITING, without a slot, until `until_ms` or an awaited signal.

    If `until_ms` is 0, only one of `awaited` or a command from the leader ends the wait.
    """
    changes.touch(execution)
    _leave(state, execution, changes)
    progress = progress_of(execution)
    progress.wait_number += 1
    progress.wait_until_ms = instant(until_ms)
    progress.awaited = awaited
    if progress.wait_until_ms:
        state.waits.add(progress.wait_until_ms, execution.id)
    execution.reason = reason
    facts: dict[str, Any] = {"reason": reason}
    if progress.wait_until_ms:
        facts["until_ms"] = progress.wait_until_ms
    if awaited:
        facts["signals"] = list(dict.fromkeys(one.name for one in awaited))
    if gate:
        facts["connection"] = gate
    _enter(state, execution, _S.WAITING, changes, facts)
    gates.wait_before(state, execution, gate)
    changes.tell(state, execution, "waiting", facts)


def end_wait_for_signal(
    state: ClusterState, execution: Execution, changes: Changes, *, reason: str = "signal"
) -> None:
    """Resume a waiting execution if a signal that it awaits has arrived.

    If an effect is in doubt, the execution resumes only when no request of the old owner can be in
    flight.
    """
    if execution.state is not _S.WAITING:
        return
    if not has_awaited(execution):
        _go_on_soon(state, execution, changes)
        return
    not_before_ms = doubt_ends_ms(state, execution)
    if not_before_ms <= state.time_ms:
        give_back(state, execution, changes, reason=reason)
        return
    wait_no_longer_than(state, execution, changes, until_ms=not_before_ms)


def _go_on_soon(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Shorten the wait of a parent once some of its child executions have finished.

    The remaining children may run indefinitely. The parent must start further ones, and must read
    the finished results before they are purged.
    """
    if not _there(execution):
        return
    until_ms = max(state.time_ms + _PARTS_MS, doubt_ends_ms(state, execution))
    if not 0 < execution.wait_until_ms <= until_ms:
        wait_no_longer_than(state, execution, changes, until_ms=until_ms)


def wait_no_longer_than(
    state: ClusterState, execution: Execution, changes: Changes, *, until_ms: int
) -> None:
    """Change the time at which a wait ends to `until_ms`."""
    changes.touch(execution)
    state.waits.remove(execution.wait_until_ms, execution.id)
    progress_of(execution).wait_until_ms = instant(until_ms)
    state.waits.add(execution.wait_until_ms, execution.id)


def has_awaited(execution: Execution) -> bool:
    """Return whether an awaited signal has arrived and has not been consumed.

    Completions of child executions count only once half of them have arrived, because each resume
    reloads the parent's whole position.
    """
    there = _there(execution)
    if execution.progress is None or not there:
        return False
    if any(not parts.is_end_of_one(one.name) for one in there):
        return True
    awaited = sum(parts.is_end_of_one(one.name) for one in execution.progress.awaited)
    return 2 * len(there) >= awaited


def _there(execution: Execution) -> list[Awaited]:
    """Return the awaited signals that have arrived and have not been consumed."""
    kept = {one.awaited for one in execution.signals.values() if not one.consumed}
    awaited = execution.progress.awaited if execution.progress is not None else ()
    return [one for one in awaited if one in kept]


def park(
    state: ClusterState,
    execution: Execution,
    target: ExecutionState,
    changes: Changes,
    *,
    reason: str,
    facts: Mapping[str, Any],
) -> None:
    """Move the execution to a PARKED state, where it waits for an operator or a rule."""
    if target not in (_S.IN_DOUBT, _S.COMPENSATION_FAILED) and execution.state is not _S.PENDING:
        give_back(state, execution, changes, reason=reason)
    changes.touch(execution)
    _leave(state, execution, changes)
    execution.reason = reason
    state.parked[execution.id] = None
    if execution.deadline_at_ms:
        state.deadlines.remove(execution.deadline_at_ms, execution.id)
    _enter(state, execution, target, changes, {"reason": reason, **facts})
    changes.tell(state, execution, target.value.lower(), {"reason": reason, **facts})
    if not queues.wants_key(state, execution):
        in_doubt_until_ms = doubt_ends_ms(state, execution)
        stragglers.let_pass(state, execution, changes, in_doubt_until_ms=in_doubt_until_ms)
        queues.leave_key(state, execution, changes)


def doubt_ends_ms(state: ClusterState, execution: Execution) -> int:
    """Return when no request of an in-doubt effect can be in flight; 0 if none is in doubt."""
    deadlines = [
        intent.deadline_at_ms for intent in execution.intents.values() if intent.is_in_doubt
    ]
    return instant(max(deadlines) + state.lease_hold_ms) if deadlines else 0


def forget_position(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Drop the checkpoint so that the next owner starts over; keep the sequence and intents."""
    progress = execution.progress
    if progress is not None:
        documents.drop(state, changes, execution.id, slot="position", mark=progress.position)
        progress.position = NO_PAYLOAD
        for name, signal in list(progress.signals.items()):
            progress.signals[name] = replace(signal, consumed=False)


def end(
    state: ClusterState,
    execution: Execution,
    target: ExecutionState,
    changes: Changes,
    *,
    reason: str,
    error_code: str = "",
    error: str = "",
    step: str = "",
    result: PayloadMark = NO_PAYLOAD,
) -> None:
    """Move the execution to a final state and into history; its idempotency key is remembered."""
    invariant(target in TERMINAL, "the target of `end` must be a terminal state", target=target)
    changes.touch(execution)
    punctuality.judge_end(state, execution, changes)
    for part in parts.open_of(state, execution):
        part.callers = ()  # the waiting parent is finishing too
        end(state, part, _S.CANCELLED, changes, reason="whole_ended")
    if parts.whole(state, execution).concurrency_key:
        in_doubt_until_ms = doubt_ends_ms(state, execution)
        stragglers.begin(state, execution, changes, in_doubt_until_ms=in_doubt_until_ms)
    _leave(state, execution, changes)
    execution.reason = reason
    _enter(state, execution, target, changes, {"reason": reason} if reason else {})
    outcome = {"error_code": error_code, "error": error, "step": step}
    told = {name: text for name, text in outcome.items() if text}
    changes.tell(state, execution, "ended", {"state": target.value, "reason": reason, **told})
    view = {**views.execution(state, execution), **outcome}
    changes.history.append(
        HistoryRow(
            execution=execution.id,
            index=state.index,
            environment=execution.environment,
            process=execution.process,
            version=execution.version,
            group=execution.group,
            state=target,
            accepted_at_ms=execution.accepted_at_ms,
            ended_at_ms=state.time_ms,
            view=view,
        )
    )
    audiences.tell_end(state, execution, changes, outcome=outcome)
    _forget(state, execution, changes, result=result)
    has_result = bool(result.size_bytes)
    for caller in callers.tell_end(
        state, execution, changes, outcome=outcome, has_result=has_result
    ):
        end_wait_for_signal(state, caller, changes, reason="dispatched_ended")


def _forget(
    state: ClusterState, execution: Execution, changes: Changes, *, result: PayloadMark
) -> None:
    """Remove a finished execution; its input and result stay referenced until purged."""
    forget_position(state, execution, changes)
    holding.end(state, execution)
    for signal in execution.signals.values():
        slot = documents.signal_slot(signal.id)
        documents.drop(state, changes, execution.id, slot=slot, mark=signal.payload)
    for intent in execution.intents.values():
        if intent.request_digest:
            documents.release(state, changes, (intent.request_digest,))
    if execution.deadline_at_ms:
        state.deadlines.remove(execution.deadline_at_ms, execution.id)
    letters.hold_key(state, execution, changes)
    queues.leave_key(state, execution, changes)
    parts.forget(state, execution, changes)
    del state.executions[execution.id]
    queues.share_of(state, execution).open -= 1
    dedup.remember(state, execution, queues.version_of(state, execution), changes)
    retention.retain(state, execution, changes, result=result, serial=state.serial_last)
    group = state.groups.get(execution.group)
    if group is not None:
        changes.dirty.mark("groups", group.id)
        changes.groups[group.id] = None
        group.open -= 1
        group.completed += execution.state is _S.COMPLETED
        group.failed += execution.state is _S.FAILED
        group.cancelled += execution.state is _S.CANCELLED
        group.dead_letters += execution.progress.dead_letters if execution.progress else 0


def _leave(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Remove the execution from the indexes of its current state."""
    match execution.state:
        case _S.PENDING:
            queues.leave_lane(state, execution)
            # An execution that has started can no longer expire.
            state.expiries.remove(execution.expires_at_ms, execution.id)
        case _S.ASSIGNED:
            node = state.nodes[execution.node]
            del node.held[execution.id]
            queues.give_share(state, execution)
            changes.nodes[node.id] = None
        case _S.WAITING:
            state.waits.remove(execution.wait_until_ms, execution.id)
            progress_of(execution).awaited = ()
            gates.leave(state, execution, changes)
        case _S.IN_DOUBT | _S.QUARANTINED | _S.HELD | _S.COMPENSATION_FAILED:
            del state.parked[execution.id]
            _resume_deadline(state, execution, changes)
            if execution.concurrency_key and not queues.wants_key(state, execution):
                state.serial_last += 1
                progress_of(execution).key_serial = state.serial_last
                queues.join_key(state, execution)
        case _S.COMPLETED | _S.FAILED | _S.CANCELLED:
            invariant(False, "an execution cannot leave a terminal state", execution=execution.id)


def _resume_deadline(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Extend the deadline by the time spent parked, because an operator may be slow to act.

    The deadline of a child execution's parent is extended too.
    """
    if execution.deadline_at_ms:
        parked_ms = state.time_ms - execution.changed_at_ms
        execution.deadline_at_ms = instant(execution.deadline_at_ms + parked_ms)
        state.deadlines.add(execution.deadline_at_ms, execution.id)
        whole = parts.whole(state, execution)
        if whole.deadline_at_ms < execution.deadline_at_ms:
            changes.touch(whole)
            if whole.state not in PARKED:
                state.deadlines.remove(whole.deadline_at_ms, whole.id)
                state.deadlines.add(execution.deadline_at_ms, whole.id)
            whole.deadline_at_ms = execution.deadline_at_ms


def _enter(
    state: ClusterState,
    execution: Execution,
    target: ExecutionState,
    changes: Changes,
    facts: Mapping[str, Any],
) -> None:
    source = execution.state
    invariant(may_become(source, target), "invalid state transition", source=source, target=target)
    state.counts[source] -= 1
    state.counts[target] += 1
    execution.state = target
    gates.forget_pass(state, execution, changes)
    execution.changed_at_ms = state.time_ms
    changes.transitions.append(Transition(execution.id, source, target, facts))
