"""Serve `approval` and `await` steps while other steps of the execution are still running.

An attempt receives signals only when it starts. While it both waits for one and runs other steps,
its checkpoints therefore list the open approvals and ask whether a signal has arrived. If one has,
the shell hands the execution back, and the next attempt receives it.

Invariant: a wait times out only after a commit has withdrawn its approval and found no new signal.
"""

from collections.abc import Iterator

from molecule.engine.protocol.instructions import SignalCheck
from molecule.engine.state.frames import Paused
from molecule.engine.state.pending_document import Pending
from molecule.engine.state.run_state import Run
from molecule.model.naming import completion_signals


def schedule(run: Run, frame: Paused) -> None:
    """Schedule a check for a frame that pauses: at once for an approval or an elapsed timeout."""
    for pending in _signal_waits(frame):
        is_urgent = pending.question is not None or 0 < pending.due_ms <= run.now_ms
        at_ms = run.now_ms + (0 if is_urgent else run.limits.wait_in_worker_ms_max)
        run.signal_check_ms = min(run.signal_check_ms or at_ms, at_ms)


def is_due(run: Run) -> bool:
    """Return True if a commit is needed for a check."""
    return 0 < run.signal_check_ms <= run.now_ms


def for_commit(run: Run) -> SignalCheck | None:
    """Return the check that the next commit makes, or None if no step waits for a signal."""
    if not run.signal_check_ms:
        return None
    waits = [one for frame in _paused(run) for one in _signal_waits(frame)]
    run.signal_check_ms = run.now_ms + run.limits.wait_in_worker_ms_max if waits else 0
    approvals = tuple(
        one.announced for one in waits if one.question and not 0 < one.due_ms <= run.now_ms
    )
    known = sum(len(queue) for awaited, queue in run.signals.items() if _is_external(awaited.name))
    return SignalCheck(run.now_ms, approvals, known) if waits else None


def on_no_new_signal(run: Run, check: SignalCheck) -> list[Paused]:
    """Record the result of a check, and return the frames in which a wait has now timed out."""
    run.signals_known_ms = check.at_ms
    due = [
        frame
        for frame in _paused(run)
        if any(0 < one.due_ms <= check.at_ms for one in _signal_waits(frame))
    ]
    run.timers = {timer: frame for timer, frame in run.timers.items() if frame not in due}
    return due


def _paused(run: Run) -> list[Paused]:
    return [frame for frame in run.paused if isinstance(frame, Paused)]


def _signal_waits(frame: Paused) -> Iterator[Pending]:
    return (one for one in frame.pending.values() if one.awaited and _is_external(one.awaited.name))


def _is_external(signal: str) -> bool:
    return not completion_signals.completed_execution(signal)
