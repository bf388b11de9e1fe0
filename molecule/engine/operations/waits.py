"""Pause steps for retry delays, `wait`, `await` and closed connection gates.

A wait ends at its due time, when a signal arrives, or when the leader resumes the execution. A
short wait stays in the worker. If nothing else is in flight and the next deadline is further away,
the attempt ends as WAITING and releases its slot (`checkpoints/commits.py`).

Invariant: a paused frame is stored in the checkpoint, so its due time and try count survive a
change of owner.
"""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import Final

from molecule.component.approval_pause import Question
from molecule.component.contract import Pause
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis.record_safety import record_questions, rejections
from molecule.definition.process.model import OnError, OutputMode, StepNode
from molecule.engine.accounting import timeline
from molecule.engine.flow import step_outcomes
from molecule.engine.operations import (
    approvals,
    child_executions,
    dispatch_results,
    in_doubt,
    signal_checks,
    source_checks,
    write_facts,
)
from molecule.engine.protocol.events import StoredSignal
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Awaited
from molecule.engine.state.frames import Effects, Paused, Running
from molecule.engine.state.pending_document import Pending
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.naming import approval_ids
from molecule.model.naming import completion_signals as dispatched
from molecule.model.runtime.execution_states import WaitReason

_GATE_REASONS: Final = (
    WaitReason.BREAKER,
    WaitReason.RATE,
    WaitReason.AT_ONCE,
    WaitReason.CONNECTION_PAUSED,
)
_OTHER_GATE_DELAY_FACTOR: Final = 10
"""The polling delay for the remaining gates when an execution waits at several but can queue at
only one, as a multiple of `wait_in_worker_ms_max`.
"""
_WHOLE_LIST: Final = -1
"""Replaces the index of a document in a frame that holds back its whole output."""
TIMEOUT_CODE = "await_timeout"
"""The error code of a document whose signal did not arrive in time."""


def hold(run: Run, frame: Effects, *, until_ms: int, reason: WaitReason) -> None:
    """Delay an operation's current request until `until_ms`, or if 0 until the leader resumes it.

    The position stores the try count and the request (only the document, unless the effect is
    `once`). A later owner calls `effects.resume`, which calls this function again if it is still
    too early.
    """
    frame.due_ms, frame.held_by = until_ms, reason
    run.pause(frame, until_ms)


def hold_at_gate(run: Run, frame: Effects, *, reason: WaitReason) -> None:
    """Make an operation wait at a closed gate, and let the attempt end if nothing else runs.

    While other work continues, the operation polls the gate; only a request in the gate's queue is
    admitted. All held operations poll at the same instants. If they took turns, the attempt would
    never end, and a circuit breaker with no queued execution never closes.
    """
    step_ms = run.limits.gate_asked_again_ms
    hold(run, frame, until_ms=(run.now_ms // step_ms + 2) * step_ms, reason=reason)
    held = [
        waiter
        for waiter in run.paused
        if isinstance(waiter, Effects) and waiter.held_by in _GATE_REASONS
    ]
    if run.calls or run.waiting or run.has_short_wait(but=held):
        return
    run.timers = {
        timer: timed_frame for timer, timed_frame in run.timers.items() if timed_frame not in held
    }
    for waiter in held:
        # The execution can queue at only one gate, so the other gates are polled later.
        later_ms = run.now_ms + _OTHER_GATE_DELAY_FACTOR * run.limits.wait_in_worker_ms_max
        is_same = _gate(waiter) == _gate(frame)
        waiter.due_ms = run.paused[waiter] = 0 if is_same else later_ms


def recheck_gate(frame: Effects) -> None:
    """Make a new owner check a closed gate immediately, whatever the stored due time.

    The execution may have been resumed because this gate admitted it. Waiting longer would return
    it to the queue repeatedly until the due time. This also stops a gate that opens often from
    starving the check of another gate.
    """
    if frame.held_by in _GATE_REASONS or frame.held_by is WaitReason.RECORD:
        frame.due_ms = 0


def start(run: Run, frame: Running) -> None:
    """Pause the documents for which the step requested it, and keep the results of the others."""
    paused = Paused(frame.sequence, frame.node, started_at_ms=run.now_ms)
    for place, document in enumerate(frame.sequence.documents):
        outcome = frame.results[place]
        if isinstance(outcome, Question):
            outcome = approvals.check_size(run, frame, outcome) or outcome
        if isinstance(outcome, Pause):
            paused.pending[place] = _pending(run, frame, document, outcome)
        elif isinstance(outcome, Failure):
            paused.failed = outcome.at(frame.node.path)
            outputs = step_outcomes.apply_on_error(
                run, frame.sequence, _on_failure(run, paused), document, outcome
            )
            if outputs is None:
                timeline.record(run, paused)
                return
            paused.outputs[place] = DocumentList(outputs)
        elif isinstance(outcome, tuple):
            paused.outputs[place] = DocumentList(emit.document for emit in outcome)
    frame.sequence.inner = paused
    if frame.node.capabilities.asks_once_per:
        _let_records_wait_alone(run, paused)
    else:
        resume(run, paused)


def _let_records_wait_alone(run: Run, frame: Paused) -> None:
    """Detach the documents that wait for an approval, so that the others go ahead."""
    if run.load is not None and not run.has_store:
        run.with_batches(frame.node, partial(_let_records_wait_alone, run, frame))
        return
    has_room = len(run.roots) + len(frame.pending) <= run.limits.awaited_per_execution_max
    if has_room and not record_questions.keeps_list_together(run.process.definition, frame.node):
        for place in list(frame.pending):
            if in_doubt.may_detach(run, frame, place):
                in_doubt.detach_question(run, frame, place)
    resume(run, frame)


def hold_output(run: Run, frame: Running | Effects, question: Question) -> None:
    """Keep the whole output of a list operation until one approval releases it."""
    sequence = frame.sequence
    awaited = approvals.decision_signal(run, frame, sequence.documents[0])
    sequence.inner = paused = Paused(
        sequence,
        frame.node,
        {_WHOLE_LIST: Pending(0, awaited, question=question)},
        {_WHOLE_LIST: frame.outputs},
        frame.started_at_ms,
        frame.failed,
        frame.detail,
    )
    resume(run, paused)


def resume(run: Run, frame: Paused) -> None:
    """Consume available signals, release the documents that are due, and wait for the rest."""
    if frame.is_part:
        child_executions.wait(run, frame)
        return
    for place, pending in list(frame.pending.items()):
        signal = approvals.take_decision(run, pending)
        if signal is not None:
            run.progress.results += 1
            if place == _WHOLE_LIST:
                _release_output(run, frame, signal)
                return
            if pending.record and (asked_by := signal.value.get(approval_ids.ASKED_BY)):
                approvals.leave_out(run, frame, place, asked_by)
            elif not (
                pending.question
                and approvals.stop_if_rejected(run, frame, place, signal.value["choice"])
            ):
                _release(run, frame, place, _signal_values(frame, pending, signal))
        elif 0 < pending.due_ms <= run.now_ms and not _needs_signal_check(run, pending):
            _on_due(run, frame, place)
        if frame.sequence.dropped or frame.sequence.inner is not frame:
            return
    if not frame.pending:
        _complete(run, frame)
        return
    if len(frame.pending) > run.limits.awaited_per_execution_max:
        allowed = run.limits.awaited_per_execution_max
        message = (
            f"{len(frame.pending)} documents are waiting at once, over the limit "
            "(awaited_per_execution_max)"
        )
        run.close(Failure(ErrorClass.LIMIT, "awaited", f"{message}: {allowed}", frame.node.path))
        return
    here = (one for one in frame.pending.values() if not _needs_signal_check(run, one))
    run.pause(frame, _earliest(here))
    signal_checks.schedule(run, frame)


def _needs_signal_check(run: Run, pending: Pending) -> bool:
    """Return True if a signal wait has expired, but its signal may have arrived unnoticed.

    Only a check or an attempt that starts after the due time can conclude that none arrived.
    """
    return pending.awaited is not None and run.signals_known_ms < pending.due_ms <= run.now_ms


def awaited_signals(frames: Iterable[Effects | Paused]) -> tuple[Awaited, ...]:
    """Return the distinct signals that these frames wait for."""
    signals = [
        pending.announced
        for frame in frames
        if isinstance(frame, Paused)
        for pending in frame.pending.values()
        if pending.awaited is not None
    ]
    return tuple(dict.fromkeys(signals))


def gate_of(frames: Iterable[Effects | Paused]) -> str:
    """Return the name of a closed gate that one of the frames waits at, or an empty string."""
    at_gates = [
        frame for frame in frames if isinstance(frame, Effects) and frame.held_by in _GATE_REASONS
    ]
    # Prefer a frame without a due time, because the others poll their gates themselves.
    return next((_gate(frame) for frame in sorted(at_gates, key=lambda frame: frame.due_ms)), "")


def _gate(frame: Effects) -> str:
    return frame.held_at or frame.node.narrowed_to(frame.request).connection or ""


def due_ms(run: Run, frame: Effects | Paused) -> int:
    """Return the latest time at which the frame continues, or 0 if it has no due time."""
    return run.paused[frame] if isinstance(frame, Effects) else _earliest(frame.pending.values())


def reason_of(frame: Effects | Paused) -> WaitReason:
    """Return the reason why the frame is waiting."""
    if isinstance(frame, Effects):
        return frame.held_by
    if any(pending.question is not None for pending in frame.pending.values()):
        return WaitReason.APPROVAL
    names = [one.awaited.name for one in frame.pending.values() if one.awaited is not None]
    if any(dispatched.completed_execution(name) for name in names):
        return WaitReason.DISPATCHED
    return WaitReason.SIGNAL if names else WaitReason.TIMER


def _pending(run: Run, frame: Running, document: Document, pause: Pause) -> Pending:
    awaits = Awaited(pause.signal, pause.correlation) if pause.signal else None
    question = pause if isinstance(pause, Question) else None
    if question is not None and question.record:
        question = approvals.with_sent_values(run, frame.node.path, question, document)
        awaits = Awaited(approval_ids.signal_for_step(frame.node.path), question.record)
    elif question is not None:
        awaits = approvals.decision_signal(run, frame, document)
    due_ms = pause.until_ms or 0
    for_ms = frame.node.timeout_ms if awaits and pause.for_ms is None else pause.for_ms
    if for_ms is not None:
        due_ms = run.now_ms + for_ms
    fails = pause.fails if question is None else not question.on_timeout
    return Pending(max(due_ms, 1) if due_ms or not awaits else 0, awaits, fails, question)


def _on_due(run: Run, frame: Paused, place: int) -> None:
    pending, question = frame.pending[place], frame.pending[place].question
    if pending.awaited is not None:
        # The absence of a signal is an external result: the next owner could still receive one.
        run.progress.results += 1
    approvals.on_timed_out(run, pending)
    if question is not None and question.on_timeout:
        frame.detail = f"the approval timed out: {question.on_timeout}"
        if pending.record and run.facts.keeps_decisions:
            # A person may have decided in another execution, so wait for the stored decision.
            pending.due_ms = run.now_ms + (frame.node.timeout_ms or 0)
        elif not approvals.stop_if_rejected(run, frame, place, question.on_timeout):
            _release(run, frame, place, (approvals.timeout_decision_value(question, pending),))
        return
    if pending.awaited is None or not pending.fails:
        _release(run, frame, place, None)
        return
    document = frame.sequence.documents[place]
    code, message = TIMEOUT_CODE, f"timed out waiting for signal {pending.awaited.name}"
    if question is not None:
        code, message = approvals.TIMEOUT_CODE, "the approval timed out without a decision"
    failure = Failure(ErrorClass.LIMIT, code, message, frame.node.path)
    del frame.pending[place]
    frame.failed = failure
    source_checks.on_wait_ended(run, frame, is_timer=False)
    outputs = step_outcomes.apply_on_error(
        run, frame.sequence, _on_failure(run, frame), document, failure
    )
    if outputs is None:
        timeline.record(run, frame)
        frame.sequence.inner = None
        return
    frame.outputs[place] = DocumentList(outputs)


def _on_failure(run: Run, frame: Paused) -> StepNode:
    """Return the step with an `on_error` that lets no undecided document pass as approved."""
    node = frame.node
    may_pass = node.on_error is OnError.CONTINUE and node.capabilities.offers_choice
    if may_pass and rejections.stops(run.process.definition, node):
        return replace(node, on_error=OnError.DROP)
    return node


def _signal_values(
    frame: Paused, pending: Pending, signal: StoredSignal
) -> tuple[object, ...] | Failure:
    if pending.question is not None:
        return (approvals.decision_value(signal),)
    if dispatched.completed_execution(signal.awaited.name):
        return dispatch_results.result_of(
            signal, is_used=frame.node.output.mode is not OutputMode.KEEP
        )
    return (signal.value,)


def _release(
    run: Run,
    frame: Paused,
    place: int,
    values: tuple[object, ...] | Failure | None,
) -> None:
    """Let a waiting document continue with the signal's values, or unchanged if there are none."""
    document = frame.sequence.documents[place]
    outputs: list[Document] | Failure | None
    if run.source_rows:
        source_checks.on_wait_ended(run, frame, is_timer=frame.pending[place].awaited is None)
    if values is None:
        outputs = [write_facts.after_wait(run, frame, document)]
    elif isinstance(values, Failure):
        outputs = values
    else:
        outputs = step_outcomes.with_values(run, frame.sequence, document, values)
    if isinstance(outputs, Failure):
        frame.failed = outputs
        outputs = step_outcomes.apply_on_error(run, frame.sequence, frame.node, document, outputs)
    del frame.pending[place]
    if outputs is None:
        timeline.record(run, frame)
        frame.sequence.inner = None
        return
    frame.outputs[place] = DocumentList(outputs)


def _release_output(run: Run, frame: Paused, signal: StoredSignal) -> None:
    frame.pending.clear()
    if failure := approvals.rejection(frame.node.path, signal):
        frame.failed, frame.outputs = failure, {}
        timeline.record(run, frame)
        # No handler may catch this, because a completed execution would save the rejected list.
        run.close(failure)
    else:
        timeline.record(run, frame)
        run.with_batches(
            frame.node, partial(run.complete, frame.sequence, frame.outputs[_WHOLE_LIST])
        )


def _complete(run: Run, frame: Paused) -> None:
    timeline.record(run, frame)
    onward = DocumentList()
    for place, document in enumerate(frame.sequence.documents):
        if place in frame.outputs:
            onward.extend(frame.outputs[place])
        else:
            onward.append(document)
    run.complete(frame.sequence, onward)


def _earliest(waiting: Iterable[Pending]) -> int:
    return min((one.due_ms for one in waiting if one.due_ms), default=0)
