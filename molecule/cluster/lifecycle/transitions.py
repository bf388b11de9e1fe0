"""Move executions between states. This is the only code that changes `Execution.state`.

Each function keeps the indexes, counters, timeline and rows consistent. The command handler has
already checked that the call is allowed.

Invariant: every transition of a live execution is listed in `execution_states.TRANSITIONS`.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.cluster.lifecycle import (
    completion_events,
    deadline_breaches,
    dedup_window,
    execution_json,
    failover_hold,
    unrecorded_requests,
    waiting_dispatchers,
)
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs, once_per_question, retention
from molecule.cluster.rules.executions import (
    child_executions,
    concurrent_retries,
    dead_letter_resolution,
    held_resources,
    lost_keys,
    straggler_key_locks,
)
from molecule.cluster.rules.reporting import balance_postings, failure_notifications
from molecule.cluster.rules.scheduling import (
    connection_gates,
    passed_turns,
    run_queues,
    shared_attempts,
)
from molecule.cluster.rules.write_order import record_queues, writers
from molecule.cluster.state.cluster_state import ClusterState, Node, Version
from molecule.cluster.state.entry_changes import Changes, HistoryRow, Transition
from molecule.cluster.state.execution import (
    NO_PAYLOAD,
    AwaitedSignal,
    Execution,
    PayloadSummary,
    ensure_progress,
)
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.errors import invariant
from molecule.model.naming.ids import Token
from molecule.model.runtime import scheduling_reasons
from molecule.model.runtime.execution_states import PARKED, TERMINAL, ExecutionState, can_transition

_S: Final = ExecutionState
_CHILD_BATCH_WAIT_MS: Final = 10_000
"""How long a parent waits for further child executions after one has finished."""

_BY_HINT: Final[Mapping[str, str]] = {"reason": "hint"}
_NO_ERROR: Final[Mapping[str, str]] = {"error_code": "", "error": "", "step": ""}


def accept(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Add a new execution as PENDING, and make it ready unless its concurrency key is blocked."""
    changes.touch(execution)
    state.executions[execution.id] = execution
    concurrent_retries.add(state, execution)
    state.keys[execution.idempotency_key] = execution.id
    state.totals["accepted"] += 1
    deadline_breaches.record_acceptance(state, execution, changes)
    state.counts[_S.PENDING] += 1
    run_queues.count_open(state, execution, 1)
    writers.on_accepted(state, execution, changes)
    execution.changed_at_ms = state.time_ms
    if execution.deadline_at_ms:
        state.deadlines.add(execution.deadline_at_ms, execution.id)
    if execution.expires_at_ms:
        state.expiries.add(execution.expires_at_ms, execution.id)
    run_queues.join_key(state, execution)
    if run_queues.holds_key(state, execution):
        run_queues.make_ready(state, execution)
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
    _leave_with_questions(state, execution, changes)
    state.token_last = Token(state.token_last + 1)
    execution.node = node.id
    execution.incarnation = node.incarnation
    execution.token = state.token_last
    # A request that has left its group continues the same attempt.
    execution.attempts += execution.reason not in scheduling_reasons.LEFT_GROUP
    execution.started_at_ms = execution.started_at_ms or state.time_ms
    failover_hold.unpin(state, execution)
    node.held[execution.id] = None
    writers.on_assigned(state, execution, changes)
    run_queues.charge_share(state, execution)
    changes.nodes[node.id] = None
    assignment_facts = {"node": node.id, "token": execution.token, "attempt": execution.attempts}
    _enter_state(state, execution, _S.ASSIGNED, changes, {**assignment_facts, **facts})
    changes.add_event(state, execution, "assigned", facts)
    return execution.token


def share_attempt(
    state: ClusterState, request: Execution, carrier: Execution, changes: Changes
) -> None:
    """Make a new request a row in the attempt of `carrier`."""
    _leave_state(state, request, changes)
    request.node, request.incarnation = carrier.node, carrier.incarnation
    request.token, request.attempts, request.started_at_ms = carrier.token, 1, state.time_ms
    request.carrier = carrier.id
    shared_attempts.add(state, request)
    _enter_state(state, request, _S.ASSIGNED, changes, _BY_HINT)
    changes.add_event(state, request, "assigned", _BY_HINT)


def _release_requests(state: ClusterState, carrier: Execution, changes: Changes) -> None:
    """Give each unfinished request an attempt of its own, because its carrier's has ended."""
    for request in shared_attempts.requests_of(state, carrier):
        unrecorded_requests.mark_possibly_unrecorded(state, request)
        if carrier.token_ended == carrier.token:
            requeue(state, request, changes, reason=scheduling_reasons.RUNS_ALONE)
        else:
            # The owner of a cancelled carrier can still write while its lease lasts.
            until_ms = state.time_ms + state.lease_hold_ms
            wait(state, request, changes, until_ms=until_ms, reason=scheduling_reasons.RUNS_ALONE)


def requeue(state: ClusterState, execution: Execution, changes: Changes, *, reason: str) -> None:
    """Return the execution to PENDING, and make it ready if it holds its concurrency key."""
    changes.touch(execution)
    straggler_key_locks.unregister_parked(state, execution, changes)
    _leave_with_questions(state, execution, changes)
    execution.reason = reason
    _enter_state(state, execution, _S.PENDING, changes, {"reason": reason})
    if run_queues.holds_key(state, execution):
        run_queues.make_ready(state, execution)
    changes.add_event(state, execution, "pending", {"reason": reason})


def wait(
    state: ClusterState,
    execution: Execution,
    changes: Changes,
    *,
    until_ms: int,
    reason: str,
    awaited: tuple[AwaitedSignal, ...] = (),
    gate: str = "",
    step: str = "",
) -> None:
    """Move the execution to WAITING, without a slot, until `until_ms` or an awaited signal.

    If `until_ms` is 0, only one of `awaited` or a command from the leader ends the wait.
    """
    changes.touch(execution)
    _leave_state(state, execution, changes)
    progress = ensure_progress(execution)
    progress.wait_number += 1
    progress.wait_until_ms = clamp_instant(until_ms)
    progress.awaited = awaited
    if progress.wait_until_ms:
        state.waits_of(reason).add(progress.wait_until_ms, execution.id)
    execution.reason = reason
    facts: dict[str, Any] = {"reason": reason}
    if progress.wait_until_ms:
        facts["until_ms"] = progress.wait_until_ms
    if awaited:
        facts["signals"] = list(dict.fromkeys(signal.name for signal in awaited))
    if gate:
        facts["connection"] = gate
    _enter_state(state, execution, _S.WAITING, changes, facts)
    connection_gates.enqueue(state, execution, gate)
    if awaited or reason in record_queues.OWN_WAITS:
        record_queues.on_waiting(state, execution, changes)
    if not has_awaited_signal(execution):
        passed_turns.on_stopped(state, execution, changes)
    if step and state.rules_version >= replay_table.WAITING_STEP:
        facts = {**facts, "step": step}
    changes.add_event(state, execution, "waiting", facts)


def resume_if_signalled(
    state: ClusterState, execution: Execution, changes: Changes, *, reason: str = "signal"
) -> None:
    """Resume a waiting execution if a signal that it awaits has arrived.

    If an effect is in doubt, the execution resumes only when no request of the old owner can be in
    flight.
    """
    if execution.state is not _S.WAITING:
        return
    if not has_awaited_signal(execution):
        _shorten_wait_for_children(state, execution, changes)
        return
    not_before_ms = in_flight_until_ms(state, execution)
    if not_before_ms <= state.time_ms:
        requeue(state, execution, changes, reason=reason)
        return
    reschedule_wait(state, execution, changes, until_ms=not_before_ms)


def _shorten_wait_for_children(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Shorten the wait of a parent once some of its child executions have finished.

    The remaining children may run indefinitely. The parent must start further ones, and must read
    the finished results before they are purged.
    """
    if not _arrived_signals(execution):
        return
    until_ms = max(state.time_ms + _CHILD_BATCH_WAIT_MS, in_flight_until_ms(state, execution))
    if not 0 < execution.wait_until_ms <= until_ms:
        reschedule_wait(state, execution, changes, until_ms=until_ms)


def reschedule_wait(
    state: ClusterState, execution: Execution, changes: Changes, *, until_ms: int
) -> None:
    """Change the time at which a wait ends to `until_ms`."""
    changes.touch(execution)
    state.waits_of(execution.reason).remove(execution.wait_until_ms, execution.id)
    ensure_progress(execution).wait_until_ms = clamp_instant(until_ms)
    state.waits_of(execution.reason).add(execution.wait_until_ms, execution.id)


def has_awaited_signal(execution: Execution) -> bool:
    """Return whether an awaited signal has arrived and has not been consumed.

    A parent that awaits child executions qualifies only once half of those have finished, because
    each resume reloads the parent's whole checkpoint.
    """
    arrived = _arrived_signals(execution)
    if execution.progress is None or not arrived:
        return False
    if any(not child_executions.is_completion_signal(signal.name) for signal in arrived):
        return True
    awaited = sum(
        child_executions.is_completion_signal(signal.name) for signal in execution.progress.awaited
    )
    return 2 * len(arrived) >= awaited


def _arrived_signals(execution: Execution) -> list[AwaitedSignal]:
    """Return the awaited signals that have arrived and have not been consumed."""
    unconsumed = {signal.awaited for signal in execution.signals.values() if not signal.consumed}
    awaited = execution.progress.awaited if execution.progress is not None else ()
    return [signal for signal in awaited if signal in unconsumed]


def park(
    state: ClusterState,
    execution: Execution,
    target: ExecutionState,
    changes: Changes,
    *,
    reason: str,
    facts: Mapping[str, Any],
) -> None:
    """Move the execution to the parked state `target`, such as IN_DOUBT or QUARANTINED.

    The execution's timeout does not run while it is parked.
    """
    if target not in (_S.IN_DOUBT, _S.COMPENSATION_FAILED) and execution.state is not _S.PENDING:
        requeue(state, execution, changes, reason=reason)
    changes.touch(execution)
    _leave_state(state, execution, changes)
    execution.reason = reason
    state.parked[execution.id] = None
    if execution.deadline_at_ms:
        state.deadlines.remove(execution.deadline_at_ms, execution.id)
    _enter_state(state, execution, target, changes, {"reason": reason, **facts})
    changes.add_event(state, execution, target.value.lower(), {"reason": reason, **facts})
    failure_notifications.notify_outcome(state, execution, changes, facts)
    record_queues.on_blocked(state, execution, changes)
    if not run_queues.is_queued_for_key(state, execution):
        in_doubt_until_ms = in_flight_until_ms(state, execution)
        straggler_key_locks.register_parked(
            state, execution, changes, in_doubt_until_ms=in_doubt_until_ms
        )
        run_queues.leave_key(state, execution, changes)
    passed_turns.on_stopped(state, execution, changes)


def in_flight_until_ms(state: ClusterState, execution: Execution) -> int:
    """Return the cluster time after which no in-doubt request can still be in flight.

    Return 0 if the execution has no effect in doubt.
    """
    deadlines = [
        intent.deadline_at_ms for intent in execution.intents.values() if intent.is_in_doubt
    ]
    return clamp_instant(max(deadlines) + state.lease_hold_ms) if deadlines else 0


def drop_checkpoint(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Delete the execution's checkpoint, so that the next owner starts from the beginning.

    The checkpoint counter and the recorded intents are kept.
    """
    progress = execution.progress
    if progress is not None:
        document_refs.delete_payload(
            state, changes, execution.id, slot="position", summary=progress.position
        )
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
    display_error: str = "",
    step: str = "",
    result: PayloadSummary = NO_PAYLOAD,
) -> None:
    """Move the execution to a final state and into history; its idempotency key is remembered.

    `error` reaches subscribers and waiting callers, which makes it replicated state. The timeline
    and history rows are not hashed, so they show `display_error` instead if it is given.
    """
    invariant(target in TERMINAL, "the target of `end` must be a terminal state", target=target)
    changes.touch(execution)
    deadline_breaches.check_finish_time(state, execution, changes)
    for part in child_executions.unfinished(state, execution):
        part.callers = ()  # the waiting parent is finishing too
        end(state, part, _S.CANCELLED, changes, reason="whole_ended")
    whole = child_executions.parent_or_self(state, execution)
    if whole.concurrency_key or held_resources.has_any(state, whole):
        in_doubt_until_ms = in_flight_until_ms(state, execution)
        straggler_key_locks.register(state, execution, changes, in_doubt_until_ms=in_doubt_until_ms)
    _leave_state(state, execution, changes)
    execution.reason = reason
    _enter_state(state, execution, target, changes, {"reason": reason} if reason else {})
    outcome = {"error_code": error_code, "error": error, "step": step}
    displayed = {**outcome, "error": display_error} if display_error else outcome
    _record_end(state, execution, changes, displayed=displayed)
    completion_events.publish_completion(state, execution, changes, outcome=outcome)
    failure_notifications.notify_outcome(state, execution, changes, outcome)
    _remove_finished(state, execution, changes, result=result)
    has_result = bool(result.size_bytes)
    lost_keys.on_finished(state, execution, changes)
    for caller in waiting_dispatchers.signal_completion(
        state, execution, changes, outcome=outcome, has_result=has_result
    ):
        resume_if_signalled(state, caller, changes, reason="dispatched_ended")


def _record_end(
    state: ClusterState, execution: Execution, changes: Changes, *, displayed: Mapping[str, str]
) -> None:
    """Write the last timeline event and the history row of an execution in its final state."""
    facts = {"state": str(execution.state), "reason": execution.reason}
    view = execution_json.execution_view(state, execution)
    for name, text in displayed.items():
        if text:
            facts[name] = view[name] = text
    changes.add_event(state, execution, "ended", facts)
    changes.history.append(
        HistoryRow(
            execution.id,
            state.index,
            execution.environment,
            execution.process,
            execution.version,
            execution.group,
            execution.state,
            execution.accepted_at_ms,
            state.time_ms,
            view,
            balance_postings.post_end(state, execution, changes),
        )
    )


def start_without_slot(
    state: ClusterState, execution: Execution, node: Node, changes: Changes
) -> None:
    """Record the only attempt of a new execution that `node` has already run.

    The execution never enters the live state, so the same command must call
    `complete_without_slot`.
    """
    state.token_last = Token(state.token_last + 1)
    execution.node, execution.incarnation = node.id, node.incarnation
    execution.token = execution.token_ended = state.token_last
    execution.attempts = 1
    execution.started_at_ms = execution.accepted_at_ms
    run_queues.charge_share(state, execution)
    run_queues.release_share(state, execution)
    changes.add_event(state, execution, "assigned", {"reason": "hint"})


def complete_without_slot(
    state: ClusterState,
    execution: Execution,
    version: Version,
    changes: Changes,
    *,
    result: PayloadSummary,
) -> None:
    """Count an execution from `start_without_slot` as accepted, and end it as COMPLETED."""
    state.keys[execution.idempotency_key] = execution.id
    state.totals["accepted"] += 1
    deadline_breaches.record_acceptance(state, execution, changes)
    state.counts[_S.COMPLETED] += 1
    execution.state = _S.COMPLETED
    execution.changed_at_ms = state.time_ms
    changes.transitions.append(Transition(execution.id, None, _S.COMPLETED, {}))
    _record_end(state, execution, changes, displayed=_NO_ERROR)
    completion_events.publish_completion(state, execution, changes, outcome=_NO_ERROR)
    dedup_window.remember(state, execution, version, changes)
    retention.retain(state, execution, changes, result=result, serial=state.serial_last)


def record_imported(
    state: ClusterState,
    execution: Execution,
    version: Version,
    changes: Changes,
    *,
    target: ExecutionState,
    error: Mapping[str, str],
    result: PayloadSummary,
) -> None:
    """Put an execution from a replaced primary into the history. No subscriber is notified."""
    state.keys[execution.idempotency_key] = execution.id
    state.totals["accepted"] += 1
    state.counts[target] += 1
    execution.state, execution.changed_at_ms = target, state.time_ms
    changes.transitions.append(Transition(execution.id, None, target, {}))
    _record_end(state, execution, changes, displayed=error)
    dedup_window.remember(state, execution, version, changes)
    retention.retain(state, execution, changes, result=result, serial=state.serial_last)


def _remove_finished(
    state: ClusterState, execution: Execution, changes: Changes, *, result: PayloadSummary
) -> None:
    """Remove a finished execution; its input and result stay referenced until purged."""
    drop_checkpoint(state, execution, changes)
    failover_hold.unpin(state, execution)
    for signal in execution.signals.values():
        slot = document_refs.signal_slot(signal.id)
        document_refs.delete_payload(
            state, changes, execution.id, slot=slot, summary=signal.payload
        )
    for intent in execution.intents.values():
        if intent.request_digest:
            document_refs.release(state, changes, (intent.request_digest,))
    if execution.deadline_at_ms:
        state.deadlines.remove(execution.deadline_at_ms, execution.id)
    dead_letter_resolution.hold_key(state, execution, changes)
    run_queues.leave_key(state, execution, changes)
    child_executions.detach(state, execution, changes)
    del state.executions[execution.id]
    concurrent_retries.remove(state, execution)
    run_queues.count_open(state, execution, -1)
    writers.on_finished(state, execution, changes)
    dedup_window.remember(state, execution, run_queues.version_of(state, execution), changes)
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


def _leave_with_questions(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Leave a state, but keep the questions open that can be decided at any time."""
    kept = once_per_question.untimed(state, execution)
    _leave_state(state, execution, changes)
    if kept:
        ensure_progress(execution).awaited = kept


def _leave_state(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Remove the execution from the indexes of its current state."""
    match execution.state:
        case _S.PENDING:
            run_queues.leave_lane(state, execution)
            # An execution that has started can no longer expire.
            state.expiries.remove(execution.expires_at_ms, execution.id)
            if execution.progress is not None:
                execution.progress.awaited = ()
        case _S.ASSIGNED if execution.carrier:
            shared_attempts.remove(state, execution)
        case _S.ASSIGNED:
            _release_requests(state, execution, changes)
            node = state.nodes[execution.node]
            del node.held[execution.id]
            writers.on_attempt_ended(state, execution, changes)
            run_queues.release_share(state, execution)
            changes.nodes[node.id] = None
            if execution.progress is not None:
                execution.progress.awaited = ()
        case _S.WAITING:
            state.waits_of(execution.reason).remove(execution.wait_until_ms, execution.id)
            ensure_progress(execution).awaited = ()
            connection_gates.dequeue(state, execution, changes)
            _rejoin_key(state, execution)
        case _S.IN_DOUBT | _S.QUARANTINED | _S.HELD | _S.COMPENSATION_FAILED:
            del state.parked[execution.id]
            _resume_deadline(state, execution, changes)
            _rejoin_key(state, execution)
            for waiter in passed_turns.record_waiters(state, execution):
                reschedule_wait(state, waiter, changes, until_ms=state.time_ms)
        case _S.COMPLETED | _S.FAILED | _S.CANCELLED:
            invariant(False, "an execution cannot leave a terminal state", execution=execution.id)


def _rejoin_key(state: ClusterState, execution: Execution) -> None:
    """Put an execution that has given up its turn last in the queue of its concurrency key."""
    if execution.concurrency_key and not run_queues.is_queued_for_key(state, execution):
        state.serial_last += 1
        ensure_progress(execution).key_serial = state.serial_last
        run_queues.join_key(state, execution)


def _resume_deadline(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Extend the deadline by the time spent parked, because an operator may be slow to act.

    The deadline of a child execution's parent is extended too.
    """
    if execution.deadline_at_ms:
        parked_ms = state.time_ms - execution.changed_at_ms
        execution.deadline_at_ms = clamp_instant(execution.deadline_at_ms + parked_ms)
        state.deadlines.add(execution.deadline_at_ms, execution.id)
        parent = child_executions.parent_or_self(state, execution)
        if parent.deadline_at_ms < execution.deadline_at_ms:
            changes.touch(parent)
            if parent.state not in PARKED:
                state.deadlines.remove(parent.deadline_at_ms, parent.id)
                state.deadlines.add(execution.deadline_at_ms, parent.id)
            parent.deadline_at_ms = execution.deadline_at_ms


def _enter_state(
    state: ClusterState,
    execution: Execution,
    target: ExecutionState,
    changes: Changes,
    facts: Mapping[str, Any],
) -> None:
    source = execution.state
    invariant(
        can_transition(source, target), "invalid state transition", source=source, target=target
    )
    state.counts[source] -= 1
    state.counts[target] += 1
    execution.state = target
    connection_gates.revoke_pass(state, execution, changes)
    execution.changed_at_ms = state.time_ms
    changes.transitions.append(Transition(execution.id, source, target, facts))
