"""Keep an execution that waits for one record from holding up the others of its concurrency key.

An execution that gives up its turn leaves the queue of its key, and joins it last when it
continues. A parked execution does the same; see `run_queues.is_queued_for_key`.

Invariant: an execution that holds a record's key never stays behind one that waits for a record.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.scheduling import list_queues, run_queues
from molecule.cluster.rules.write_order import record_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import PASSED, AwaitedSignal, Execution, ensure_progress
from molecule.model.naming import approval_ids, completion_signals
from molecule.model.records.record_keys import WAIT_MS_MAX
from molecule.model.runtime.execution_states import PARKED, ExecutionState, WaitReason
from molecule.model.runtime.versions import version_traits

_TIMERS_READ_MAX: Final = 10_000
_USUAL_DOUBT_MS: Final = 60_000


def on_stopped(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Reorder the queues after an execution has started to wait, or was parked."""
    if state.rules_version < replay_table.PASSED_TURNS:
        return
    if not _is_blocked(state, execution):
        if execution.concurrency_key and _has_finished_with_source(state, execution):
            _give_up_turn(state, execution, changes)
        return
    for waiter in _with_callers(state, execution):
        if waiter.state is not ExecutionState.WAITING:
            continue
        if waiter.concurrency_key.startswith(list_queues.LISTS):
            changes.touch(waiter)
            record_queues.on_blocked(state, waiter, changes)
        if run_queues.is_queued_for_key(state, waiter):
            if _may_be_passed(state, waiter):
                _give_up_turn(state, waiter, changes)
            else:
                _let_record_holders_pass(state, waiter, changes)


def record_waiters(state: ClusterState, holder: Execution) -> list[Execution]:
    """Return the executions that may be waiting for a record whose key this one holds."""
    has_record = any(intent.record for intent in holder.intents.values())
    if state.rules_version < replay_table.PASSED_TURNS or not has_record:
        return []
    return [one for one in _timed_waiters(state, holder) if one.reason == WaitReason.RECORD]


def question_waiters(state: ClusterState, holder: Execution) -> list[Execution]:
    """Return the executions that may be waiting for a decision that this one has asked for."""
    reasons = (WaitReason.RECORD, WaitReason.APPROVAL)
    waiters = _timed_waiters(state, holder)
    return [one for one in waiters if one.reason in reasons and one.process == holder.process]


def _timed_waiters(state: ClusterState, holder: Execution) -> list[Execution]:
    timed = list(islice(state.waits.due(state.time_ms + WAIT_MS_MAX), _TIMERS_READ_MAX + 1))
    if len(timed) > _TIMERS_READ_MAX:
        return []  # Each of them asks again by itself.
    return [
        one
        for one in map(state.executions.__getitem__, sorted(timed))
        if one.environment == holder.environment and one.wait_until_ms > state.time_ms
    ]


def _is_blocked(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution, or one that it waits for, needs an operator or a record."""
    seen, to_visit = {execution.id}, [execution]
    while to_visit:
        one = to_visit.pop()
        if one.state in PARKED:
            return True
        if one.state is not ExecutionState.WAITING:
            continue
        if one.reason == WaitReason.RECORD or _has_lasting_doubt(one):
            return True
        for signal in ensure_progress(one).awaited:
            if _is_question_alone(state, one, signal):
                return True
            name = completion_signals.completed_execution(signal.name)
            if name is not None and name in state.executions and name not in seen:
                seen.add(name)
                to_visit.append(state.executions[name])
    return False


def _is_question_alone(state: ClusterState, execution: Execution, signal: AwaitedSignal) -> bool:
    """Return whether a wait is for an approval that concerns no other record and no later run."""
    traits = run_queues.version_of(state, execution).traits
    return version_traits.PASSES_OPEN_QUESTIONS in traits and approval_ids.is_about_record(*signal)


def _has_lasting_doubt(waiting: Execution) -> bool:
    """Return whether a record's doubt recurs, or lasts longer than it does after a failover."""
    doubts = [one for one in waiting.intents.values() if one.is_open and one.record]
    # Each resend after `verify` is a new intent with a short wait, which its owner asks for.
    if doubts and waiting.attempts > 1 and waiting.token_ended == waiting.token:
        return True
    return any(waiting.wait_until_ms - one.recorded_at_ms > _USUAL_DOUBT_MS for one in doubts)


def _with_callers(state: ClusterState, execution: Execution) -> Iterator[Execution]:
    """Yield the execution, and those that wait for it directly or through others."""
    seen, to_visit = {execution.id}, [execution]
    while to_visit:
        yield (one := to_visit.pop())
        for name in one.callers:
            if name in state.executions and name not in seen:
                seen.add(name)
                to_visit.append(state.executions[name])


def _has_finished_with_source(state: ClusterState, execution: Execution) -> bool:
    """Return whether a run waits at a step after which it cannot change what the next one gets."""
    if execution.state is not ExecutionState.WAITING:
        return False
    if execution.concurrency_key != run_queues.WHOLE_PROCESS:
        return False
    if version_traits.PASSES_WAITING_RUN not in run_queues.version_of(state, execution).traits:
        return False
    is_own_wait = ensure_progress(execution).awaited or execution.reason in record_queues.OWN_WAITS
    return bool(is_own_wait) and not _has_unkeyed_doubt(execution)


def _may_be_passed(state: ClusterState, waiter: Execution) -> bool:
    """Return whether later executions may run while this one is blocked by a record."""
    if _has_finished_with_source(state, waiter):
        return True
    if _has_unkeyed_doubt(waiter) or run_queues.key_of(waiter) in state.key_holds:
        return False
    signals = ensure_progress(waiter).awaited
    awaited = (one for one in signals if not _is_question_alone(state, waiter, one))
    if not all(completion_signals.completed_execution(one.name) for one in awaited):
        return False  # The next run would ask for the same approval or signal again.
    if run_queues.passes_parked_run(state, waiter):
        return True
    if run_queues.version_of(state, waiter).on_park != "pass":
        return False
    # The user has given up the order only for parked executions, and not for a slow request.
    parked = (state.executions[name] for name in state.parked)
    return waiter.reason == WaitReason.RECORD and any(
        one.environment == waiter.environment and _holds_record(one) for one in parked
    )


def _has_unkeyed_doubt(execution: Execution) -> bool:
    return any(one.is_in_doubt and not one.record for one in execution.intents.values())


def _holds_record(execution: Execution) -> bool:
    return any(one.is_open and one.record for one in execution.intents.values())


def _give_up_turn(state: ClusterState, execution: Execution, changes: Changes) -> None:
    if run_queues.is_queued_for_key(state, execution):
        changes.touch(execution)
        run_queues.leave_key(state, execution, changes)
        ensure_progress(execution).key_serial = PASSED


def _let_record_holders_pass(state: ClusterState, waiter: Execution, changes: Changes) -> None:
    """Put the executions that have given up their turn with a record's key first in the queue."""
    key = run_queues.key_of(waiter)
    if key is None:
        return
    queue = state.key_queues[key]
    queued = [state.executions[name] for name in queue]
    holders = [
        one
        for one in queued
        if one.state is ExecutionState.PENDING and not one.ready_serial and _holds_record(one)
    ]
    for holder in reversed(holders):
        changes.touch(holder)
        first = state.executions[next(iter(queue))]
        ensure_progress(holder).key_serial = max(first.key_serial - 1, 1)
        del queue[holder.id]
        run_queues.join_key(state, holder)
    run_queues.wake_key_holders(state, key, changes)
