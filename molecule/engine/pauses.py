"""Handle waits that end by time, signal or leader: retry delays, `wait`, `await`, closed gates.

A short wait stays in the worker. If nothing else is in flight and the next deadline is further
away, the attempt ends as WAITING and releases its slot (`checkpoints/commits.py`).

Invariant: a paused frame is stored in the position, so its due time and try count survive a change
of owner.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from molecule.component.contract import Pause
from molecule.component.question import Question
from molecule.engine import approvals, dispatches, outcomes, spreading
from molecule.engine.documents import DocumentList
from molecule.engine.events import Outcome, SignalKept
from molecule.engine.failures import Failure
from molecule.engine.frames import Effects, Local, Paused
from molecule.engine.instructions import Awaited, StepNote
from molecule.engine.pending import Pending
from molecule.engine.run import Run
from molecule.model import dispatches as dispatched
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.execution import WaitReason

_AT_GATES: Final = (
    WaitReason.BREAKER,
    WaitReason.RATE,
    WaitReason.AT_ONCE,
    WaitReason.CONNECTION_PAUSED,
)
_OTHER_GATE: Final = 10
"""The delay before other gates are checked again, as a multiple of `wait_in_worker_ms_max`."""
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
    held = [one for one in run.paused if isinstance(one, Effects) and one.held_by in _AT_GATES]
    if run.calls or run.waiting or run.goes_on_soon(but=held):
        return
    run.timers = {timer: of for timer, of in run.timers.items() if of not in held}
    for one in held:
        # The execution can queue at only one gate, so the other gates are polled later.
        later_ms = run.now_ms + _OTHER_GATE * run.limits.wait_in_worker_ms_max
        is_same = _gate(one) == _gate(frame)
        one.due_ms = run.paused[one] = 0 if is_same else later_ms


def look_again(frame: Effects) -> None:
    """Make a new owner check a closed gate immediately, whatever the stored due time.

    The execution may have been resumed because this gate admitted it. Waiting longer would return
    it to the queue repeatedly until the due time. This also stops a gate that opens often from
    starving the check of another gate.
    """
    if frame.held_by in _AT_GATES:
        frame.due_ms = 0


def begin(run: Run, frame: Local, results: Mapping[int, Outcome]) -> None:
    """Pause the documents for which the step requested it, and keep the results of the others."""
    paused = Paused(frame.sequence, frame.node, started_at_ms=run.now_ms)
    for place, document in enumerate(frame.sequence.documents):
        found = results.get(place)
        if isinstance(found, Question):
            found = approvals.refused(run, frame, found) or found
        if isinstance(found, Pause):
            paused.pending[place] = _pending(run, frame, document, found)
        elif isinstance(found, Failure):
            paused.failed = found.at(frame.node.path)
            going = outcomes.after_failure(run, frame.sequence, frame.node, document, found)
            if going is None:
                _note(run, paused)
                return
            paused.going[place] = DocumentList(going)
        elif isinstance(found, tuple):
            paused.going[place] = DocumentList(emit.document for emit in found)
    frame.sequence.inner = paused
    resume(run, paused)


def resume(run: Run, frame: Paused) -> None:
    """Consume available signals, release the documents that are due, and wait for the rest."""
    if frame.is_part:
        spreading.wait(run, frame)
        return
    for place, pending in list(frame.pending.items()):
        signal = run.take_signal(pending.awaited) if pending.awaited else None
        if signal is not None:
            run.progress.results += 1
            _go(run, frame, place, _brought(pending, signal))
        elif 0 < pending.due_ms <= run.now_ms and not _is_for_later(run, pending):
            _time_came(run, frame, place)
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
    here = (one for one in frame.pending.values() if not _is_for_later(run, one))
    run.pause(frame, _earliest(here))


def _is_for_later(run: Run, pending: Pending) -> bool:
    """Return True if a signal wait expired during this attempt and a later one must decide it.

    This attempt does not know about signals accepted since it started. Only an attempt that starts
    after the due time can conclude that no signal arrived.
    """
    return pending.awaited is not None and run.began_ms < pending.due_ms <= run.now_ms


def awaited(frames: Iterable[Effects | Paused]) -> tuple[Awaited, ...]:
    """Return the distinct signals that these frames wait for."""
    found = [
        replace(pending.awaited, notify=pending.question.notify)
        if pending.question is not None
        else pending.awaited
        for frame in frames
        if isinstance(frame, Paused)
        for pending in frame.pending.values()
        if pending.awaited is not None
    ]
    return tuple(dict.fromkeys(found))


def gate_of(frames: Iterable[Effects | Paused]) -> str:
    """Return the name of a closed gate that one of the frames waits at, or an empty string."""
    at_gates = [one for one in frames if isinstance(one, Effects) and one.held_by in _AT_GATES]
    # Prefer a frame without a due time, because the others poll their gates themselves.
    return next((_gate(one) for one in sorted(at_gates, key=lambda one: one.due_ms)), "")


def _gate(frame: Effects) -> str:
    return frame.held_at or frame.node.connection or ""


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
    if any(dispatched.execution_of(name) for name in names):
        return WaitReason.DISPATCHED
    return WaitReason.SIGNAL if names else WaitReason.TIMER


def _pending(run: Run, frame: Local, document: Document, asked: Pause) -> Pending:
    awaits = Awaited(asked.signal, asked.correlation) if asked.signal else None
    question = asked if isinstance(asked, Question) else None
    if question is not None:
        awaits = approvals.awaited(run, frame, document)
    due_ms = asked.until_ms or 0
    for_ms = frame.node.timeout_ms if awaits and asked.for_ms is None else asked.for_ms
    if for_ms is not None:
        due_ms = run.now_ms + for_ms
    fails = asked.fails if question is None else not question.on_timeout
    return Pending(max(due_ms, 1) if due_ms or not awaits else 0, awaits, fails, question)


def _time_came(run: Run, frame: Paused, place: int) -> None:
    pending, question = frame.pending[place], frame.pending[place].question
    if pending.awaited is not None:
        # The absence of a signal is an external result: the next owner could still receive one.
        run.progress.results += 1
    if question is not None and question.on_timeout:
        frame.detail = f"the approval timed out: {question.on_timeout}"
        _go(run, frame, place, (approvals.by_itself(question, pending),))
        return
    if pending.awaited is None or not pending.fails:
        _go(run, frame, place, None)
        return
    document = frame.sequence.documents[place]
    code, message = TIMEOUT_CODE, f"timed out waiting for signal {pending.awaited.name}"
    if question is not None:
        code, message = approvals.TIMEOUT_CODE, "the approval timed out without a decision"
    failure = Failure(ErrorClass.LIMIT, code, message, frame.node.path)
    del frame.pending[place]
    frame.failed = failure
    going = outcomes.after_failure(run, frame.sequence, frame.node, document, failure)
    if going is None:
        _note(run, frame)
        frame.sequence.inner = None
        return
    frame.going[place] = DocumentList(going)


def _brought(pending: Pending, signal: SignalKept) -> tuple[object, ...] | Failure:
    if pending.question is not None:
        return (approvals.decision(signal),)
    if dispatched.execution_of(signal.awaited.name):
        return dispatches.result_of(signal)
    return (signal.value,)


def _go(run: Run, frame: Paused, place: int, values: tuple[object, ...] | Failure | None) -> None:
    """Let a waiting document continue with the signal's values, or unchanged if there are none."""
    document = frame.sequence.documents[place]
    going: list[Document] | Failure | None = [document]
    if isinstance(values, Failure):
        going = values
    elif values is not None:
        going = outcomes.with_values(run, frame.sequence, document, values)
    if isinstance(going, Failure):
        frame.failed = going
        going = outcomes.after_failure(run, frame.sequence, frame.node, document, going)
    del frame.pending[place]
    if going is None:
        _note(run, frame)
        frame.sequence.inner = None
        return
    frame.going[place] = DocumentList(going)


def _complete(run: Run, frame: Paused) -> None:
    _note(run, frame)
    onward = DocumentList()
    for place, document in enumerate(frame.sequence.documents):
        if place in frame.going:
            onward.extend(frame.going[place])
        else:
            onward.append(document)
    run.complete(frame.sequence, onward)


def _note(run: Run, frame: Paused) -> None:
    if frame.node.spec.per.startswith("block"):
        return  # the delay of a `repeat`, which writes its own entry when it ends
    failure = frame.failed
    run.note(
        frame.sequence,
        frame.node,
        StepNote(
            frame.node.path,
            frame.node.type,
            frame.started_at_ms,
            max(0, run.now_ms - frame.started_at_ms) * 1_000,
            len(frame.sequence.documents),
            sum(len(found) for found in frame.going.values()),
            error=failure.message if failure else "",
            error_code=failure.code if failure else "",
            detail=frame.detail,
        ),
    )


def _earliest(waiting: Iterable[Pending]) -> int:
    return min((one.due_ms for one in waiting if one.due_ms), default=0)
