"""Handle signals and approval decisions, which are stored until an `await` consumes them.

A signal may arrive before its `await`, while the execution is not running, or between two owners.
An approval decision is a signal that a user was asked to send.

Invariant: an accepted signal is consumed once, by a checkpoint, or is dropped when its execution
finishes. Repeating a signal with the same id changes nothing.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.lifecycle import transitions
from molecule.cluster.rules.data import document_refs, once_per_question
from molecule.cluster.rules.data.once_per_question import Standing
from molecule.cluster.rules.executions import child_executions, fencing, step_records
from molecule.cluster.rules.reporting import notification_outbox
from molecule.cluster.rules.scheduling import passed_turns, run_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import (
    NO_PAYLOAD,
    AwaitedSignal,
    Execution,
    Signal,
    ensure_progress,
)
from molecule.cluster.state.hashing import fingerprint
from molecule.model.codec import payload as payload_codec
from molecule.model.naming import approval_ids, completion_signals
from molecule.model.naming.ids import ExecutionId, SignalId
from molecule.model.naming.signal_names import is_signal_name
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_SHARED: Final = "approval:shared:"
"""Starts the id of a signal that the cluster makes from another execution's question."""


@dataclass(slots=True)
class Waits:
    """The signals that an execution waits for, without the questions that others have asked."""

    awaited: list[AwaitedSignal] = field(default_factory=list)
    routes: dict[AwaitedSignal, str] = field(default_factory=dict)
    """The notification route of each approval that names no record."""
    first_routes: dict[AwaitedSignal, str] = field(default_factory=dict)
    """The same for the questions about records that this command has opened."""
    follows_other: bool = False
    """Whether a document waits for the decision on another execution's question."""


def signal_execution(
    state: ClusterState, command: wire.SignalExecution, changes: Changes
) -> Outcome:
    """Store a signal, and resume its execution if it is waiting for that signal."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None:
        return _outcome_after_finish(state, command)
    signal_id, digest = SignalId(command.signal), _fingerprint(command)
    existing = execution.signals.get(signal_id)
    if existing is not None:
        if existing.body_digest != digest:
            return Rejected("key_conflict", {"execution": execution.id})
        return Applied(0, {"state": execution.state.value, "repeated": True})
    if not command.signal or not command.name:
        return Rejected("invalid", {"field": "name" if command.signal else "key"})
    if len(execution.signals) >= state.bounds.signals_per_execution_max:
        return Rejected("limit", {"limit": "signals_per_execution_max"})

    facts = {"signal": command.name, "actor": actor_text(command.actor)}
    _store_signal(state, execution, command, changes)
    changes.add_event(state, execution, "signal", facts)
    transitions.resume_if_signalled(state, execution, changes)
    return Applied(0, {"state": execution.state.value})


def send_signal(state: ClusterState, command: wire.SendSignal, changes: Changes) -> Outcome:
    """Store the signal of a `signal.send` step, at most once per receiver and effect key."""
    sender = state.executions.get(ExecutionId(command.execution))
    if sender is None or not fencing.is_current(sender, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="signal"
        )
    # The names of approval decisions and completion signals are not valid signal names.
    if not command.effect_key or not is_signal_name(command.signal.name):
        return Rejected("invalid", {"field": "name" if command.effect_key else "effect_key"})
    receiver_id = ExecutionId(command.signal.execution)
    receiver = state.executions.get(receiver_id) or state.ended.get(receiver_id)
    if receiver is None or receiver.environment != sender.environment:
        return Rejected("unknown_receiver")

    signal = wire.SignalExecution()
    signal.CopyFrom(command.signal)
    # A process chooses its effect keys, so a key must not be able to take a decision's id.
    signal.signal = f"step:{fingerprint(command.effect_key).hex()}"
    signal.actor.kind, signal.actor.name = "execution", sender.id
    outcome = signal_execution(state, signal, changes)
    if isinstance(outcome, Rejected) and outcome.reason == "wrong_state":
        # To a worker, `wrong_state` would describe its own execution.
        return Rejected("receiver_finished", outcome.facts)
    return outcome


def decide_approval(state: ClusterState, command: wire.DecideApproval, changes: Changes) -> Outcome:
    """Record an approval decision once, and resume the execution that waits for it.

    A decision is accepted only while the execution lists the approval.
    Otherwise an owner could be acting on the timeout, and an accepted decision must take effect.
    """
    signal = command.signal
    execution = state.executions.get(ExecutionId(signal.execution))
    if execution is None:
        return _outcome_after_finish(state, signal)
    existing = execution.signals.get(SignalId(signal.signal))
    if existing is not None:
        if existing.body_digest == _fingerprint(signal):
            return Applied(0, {"state": execution.state.value, "repeated": True})
        return Rejected(
            "decided",
            {"choice": existing.choice, "by": existing.actor, "at_ms": existing.arrived_at_ms},
        )
    progress = execution.progress
    awaited = progress.awaited if progress is not None else ()
    if AwaitedSignal(signal.name, signal.correlation) not in awaited or not command.choice:
        return Rejected("not_asked", {"state": execution.state.value})
    if len(execution.signals) >= state.bounds.signals_per_execution_max:
        return Rejected("limit", {"limit": "signals_per_execution_max"})

    _store_signal(state, execution, signal, changes, choice=command.choice)
    facts = {
        "approval": approval_ids.make_approval_id(execution.id, signal.correlation),
        "step": approval_ids.step_for_signal(signal.name),
        "choice": command.choice,
        "comment": step_records.truncate(state, command.comment),
        "actor": actor_text(signal.actor),
    }
    changes.add_event(state, execution, "decided", facts)
    transitions.resume_if_signalled(state, execution, changes, reason="decided")
    if approval_ids.is_about_record(signal.name, signal.correlation):
        by = actor_text(signal.actor)
        once_per_question.on_decided(
            state,
            execution,
            signal.correlation,
            choice=command.choice,
            by=by,
            comment=command.comment,
        )
        for waiter in passed_turns.question_waiters(state, execution):
            until_ms = max(state.time_ms, transitions.in_flight_until_ms(state, waiter))
            transitions.reschedule_wait(state, waiter, changes, until_ms=until_ms)
    return Applied(0, {"state": execution.state.value})


def open_approvals(
    state: ClusterState, execution: Execution, listed: Iterable[wire.Awaited], changes: Changes
) -> None:
    """Replace the approvals of a running execution, and announce the new ones."""
    if execution.state is not ExecutionState.ASSIGNED:
        return
    progress = ensure_progress(execution)
    waits = ask_questions(state, execution, listed, changes)
    decided = {signal.awaited for signal in execution.signals.values()}
    known = decided.union(progress.awaited)
    progress.awaited = tuple(one for one in dict.fromkeys(waits.awaited) if one not in decided)
    new = {awaited: route for awaited, route in waits.routes.items() if awaited not in known}
    notification_outbox.notify_approvers(state, execution, new | waits.first_routes, changes)


def ask_questions(
    state: ClusterState, execution: Execution, listed: Iterable[wire.Awaited], changes: Changes
) -> Waits:
    """Look up each question about a record, and store a signal for those that need no asking."""
    waits = Waits()
    for one in listed:
        awaited = AwaitedSignal(one.name, one.correlation)
        if not approval_ids.is_about_record(*awaited):
            standing, waits.routes[awaited] = Standing.OWN, one.notify
        elif _has_unread_answer(execution, awaited):
            standing = Standing.DECIDED
        else:
            standing, value = once_per_question.ask(state, execution, awaited, one.sent)
            _replace_answer(state, execution, awaited, value, changes)
        if standing is Standing.HELD:
            waits.follows_other = True
            continue
        waits.awaited.append(awaited)
        if standing is Standing.NEW:
            waits.first_routes[awaited] = one.notify
    return waits


def _answer_ids(awaited: AwaitedSignal) -> tuple[SignalId, SignalId]:
    """Return the ids of a user's decision, and of the signal that the cluster makes instead."""
    own = approval_ids.signal_for_step(awaited.correlation)
    return SignalId(own), SignalId(_SHARED + fingerprint(" ".join(awaited)).hex())


def _has_unread_answer(execution: Execution, awaited: AwaitedSignal) -> bool:
    answers = filter(None, map(execution.signals.get, _answer_ids(awaited)))
    return any(one.awaited == awaited and not one.consumed for one in answers)


def _replace_answer(
    state: ClusterState,
    execution: Execution,
    awaited: AwaitedSignal,
    value: dict[str, Any] | None,
    changes: Changes,
) -> None:
    """Store the value as a signal. Without one, forget a decision that is no longer stored."""
    own, shared = _answer_ids(awaited)
    if value is not None:
        signal = wire.SignalExecution(
            signal=shared,
            name=awaited.name,
            correlation=awaited.correlation,
            payload=wire.Payload(inline=payload_codec.encode_value(value)),
        )
        _store_signal(state, execution, signal, changes)
    elif (earlier := execution.signals.get(own)) is not None and earlier.consumed:
        changes.touch(execution)
        slot = document_refs.signal_slot(own)
        document_refs.delete_payload(
            state, changes, execution.id, slot=slot, summary=earlier.payload
        )
        del ensure_progress(execution).signals[own]


def count_unconsumed(execution: Execution) -> int:
    """Count the unconsumed signals, other than those that report a finished execution."""
    return sum(
        not signal.consumed and not completion_signals.completed_execution(signal.awaited.name)
        for signal in execution.signals.values()
    )


def _store_signal(
    state: ClusterState,
    execution: Execution,
    command: wire.SignalExecution,
    changes: Changes,
    *,
    choice: str = "",
) -> None:
    changes.touch(execution)
    signal_id = SignalId(command.signal)
    payload = document_refs.store_payload(
        state,
        changes,
        execution.id,
        slot=document_refs.signal_slot(signal_id),
        payload=command.payload,
    )
    ensure_progress(execution).signals[signal_id] = Signal(
        signal_id,
        AwaitedSignal(command.name, command.correlation),
        _fingerprint(command),
        payload,
        state.time_ms,
        choice=choice,
        actor=actor_text(command.actor) if choice else "",
    )


def consume(
    state: ClusterState, execution: Execution, consumed_ids: Iterable[str], changes: Changes
) -> None:
    """Drop the payloads of signals that a checkpoint consumed; keep the ids to detect repeats."""
    signals = execution.signals
    # A restart discards the checkpoint, so with `failover: restart` the payloads are still needed.
    may_restart = run_queues.version_of(state, execution).failover == "restart"
    for signal_id in map(SignalId, consumed_ids):
        signal = signals.get(signal_id)
        if signal is None or signal.consumed:
            continue
        is_shared = signal_id.startswith(_SHARED)
        is_repeatable = is_shared or child_executions.is_completion_signal(signal.awaited.name)
        retains_payload = may_restart and not is_repeatable
        if not retains_payload:
            document_refs.delete_payload(
                state,
                changes,
                execution.id,
                slot=document_refs.signal_slot(signal_id),
                summary=signal.payload,
            )
        is_completion = completion_signals.completed_execution(signal.awaited.name)
        if not retains_payload and (is_shared or is_completion):
            # No caller repeats these signals, and they can be numerous, so drop the id as well.
            del ensure_progress(execution).signals[signal_id]
            continue
        payload = signal.payload if retains_payload else NO_PAYLOAD
        signals[signal_id] = replace(signal, consumed=True, payload=payload)
        changes.add_event(state, execution, "signal_taken", {"signal": signal.awaited.name})


def _outcome_after_finish(state: ClusterState, command: wire.SignalExecution) -> Outcome:
    ended = state.ended.get(ExecutionId(command.execution))
    if ended is None:
        return Rejected("unknown_execution")
    if _fingerprint(command) in ended.signals:
        return Applied(0, {"state": ended.state.value, "repeated": True})
    return Rejected("wrong_state", {"state": ended.state.value})


def _fingerprint(command: wire.SignalExecution) -> bytes:
    return fingerprint(f"{command.signal}\0{command.body_digest}")
