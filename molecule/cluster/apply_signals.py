"""Handle signals and approval decisions, which are stored until an `await` consumes them.

A signal may arrive before its `await`, while the execution is not running, or between two owners.
An approval decision is a signal that a user was asked to send.

Invariant: an accepted signal is consumed once, by a checkpoint, or is dropped when its execution
finishes. Repeating a signal with the same id changes nothing.
"""

from collections.abc import Iterable
from dataclasses import replace

from molecule.cluster import documents, parts, queues, records, transitions
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.changes import Changes
from molecule.cluster.execution import NO_PAYLOAD, Awaited, Execution, Signal, progress_of
from molecule.cluster.hashing import fingerprint
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model import approvals, dispatches
from molecule.model.ids import ExecutionId, SignalId
from molecule.wire.v1 import commands_pb2 as wire


def signal_execution(
    state: ClusterState, command: wire.SignalExecution, changes: Changes
) -> Outcome:
    """Store a signal, and resume its execution if it is waiting for that signal."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None:
        return _told_after_the_end(state, command)
    signal_id, digest = SignalId(command.signal), _fingerprint(command)
    known = execution.signals.get(signal_id)
    if known is not None:
        if known.body_digest != digest:
            return Rejected("key_conflict", {"execution": execution.id})
        return Applied(0, {"state": execution.state.value, "repeated": True})
    if not command.signal or not command.name:
        return Rejected("invalid", {"field": "name" if command.signal else "key"})
    if len(execution.signals) >= state.bounds.signals_per_execution_max:
        return Rejected("limit", {"limit": "signals_per_execution_max"})

    told = {"signal": command.name, "actor": actor_text(command.actor)}
    _keep(state, execution, command, changes)
    changes.tell(state, execution, "signal", told)
    transitions.end_wait_for_signal(state, execution, changes)
    return Applied(0, {"state": execution.state.value})


def decide_approval(state: ClusterState, command: wire.DecideApproval, changes: Changes) -> Outcome:
    """Record an approval decision once, and resume the execution that waits for it.

    A decision is accepted only while the execution is waiting. Otherwise an owner could already be
    acting on the timeout, and an accepted decision must take effect.
    """
    said = command.signal
    execution = state.executions.get(ExecutionId(said.execution))
    if execution is None:
        return _told_after_the_end(state, said)
    known = execution.signals.get(SignalId(said.signal))
    if known is not None:
        if known.body_digest == _fingerprint(said):
            return Applied(0, {"state": execution.state.value, "repeated": True})
        return Rejected(
            "decided",
            {"choice": known.choice, "by": known.actor, "at_ms": known.arrived_at_ms},
        )
    progress = execution.progress
    awaited = progress.awaited if progress is not None else ()
    if Awaited(said.name, said.correlation) not in awaited or not command.choice:
        return Rejected("not_asked", {"state": execution.state.value})
    if len(execution.signals) >= state.bounds.signals_per_execution_max:
        return Rejected("limit", {"limit": "signals_per_execution_max"})

    _keep(state, execution, said, changes, choice=command.choice)
    facts = {
        "approval": approvals.name_of(execution.id, said.correlation),
        "step": approvals.step_of(said.name),
        "choice": command.choice,
        "comment": records.text(state, command.comment),
        "actor": actor_text(said.actor),
    }
    changes.tell(state, execution, "decided", facts)
    transitions.end_wait_for_signal(state, execution, changes, reason="decided")
    return Applied(0, {"state": execution.state.value})


def _keep(
    state: ClusterState,
    execution: Execution,
    command: wire.SignalExecution,
    changes: Changes,
    *,
    choice: str = "",
) -> None:
    changes.touch(execution)
    signal_id = SignalId(command.signal)
    payload = documents.keep(
        state,
        changes,
        execution.id,
        slot=documents.signal_slot(signal_id),
        payload=command.payload,
    )
    progress_of(execution).signals[signal_id] = Signal(
        signal_id,
        Awaited(command.name, command.correlation),
        _fingerprint(command),
        payload,
        state.time_ms,
        choice=choice,
        actor=actor_text(command.actor) if choice else "",
    )


def take(state: ClusterState, execution: Execution, taken: Iterable[str], changes: Changes) -> None:
    """Drop the payloads of signals that a checkpoint consumed; keep the ids to detect repeats."""
    signals = execution.signals
    # A restart discards the checkpoint, so with `failover: restart` the payloads are still needed.
    keeps = queues.version_of(state, execution).failover == "restart"
    for signal_id in map(SignalId, taken):
        signal = signals.get(signal_id)
        if signal is None or signal.consumed:
            continue
        is_kept = keeps and not parts.is_end_of_one(signal.awaited.name)
        if not is_kept:
            documents.drop(
                state,
                changes,
                execution.id,
                slot=documents.signal_slot(signal_id),
                mark=signal.payload,
            )
        if not is_kept and dispatches.execution_of(signal.awaited.name):
            # Completion signals are never repeated and can be numerous, so drop the id as well.
            del progress_of(execution).signals[signal_id]
            continue
        kept = signal.payload if is_kept else NO_PAYLOAD
        signals[signal_id] = replace(signal, consumed=True, payload=kept)
        changes.tell(state, execution, "signal_taken", {"signal": signal.awaited.name})


def _told_after_the_end(state: ClusterState, command: wire.SignalExecution) -> Outcome:
    ended = state.ended.get(ExecutionId(command.execution))
    if ended is None:
        return Rejected("unknown_execution")
    if _fingerprint(command) in ended.signals:
        return Applied(0, {"state": ended.state.value, "repeated": True})
    return Rejected("wrong_state", {"state": ended.state.value})


def _fingerprint(command: wire.SignalExecution) -> bytes:
    return fingerprint(f"{command.signal}\0{command.body_digest}")
