"""Decide for how long a request waits for an unreachable target (`options.outage_wait`).

The time counts per execution and connection, so a long list does not wait once for each document.
The worker decides which failures are outages; see `worker/attempts/outage_detection.py`.
"""

from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.runtime.execution_states import WaitReason


def may_wait(run: Run, frame: Effects) -> bool:
    """Return whether an outage delays the current request instead of failing it."""
    if not (run.facts.waits_for_targets and frame.node.may_wait_for_target) or run.is_late:
        return False
    if not run.process.definition.options.outage_wait_ms:
        return False
    until_ms = run.outage_limits.get(_connection(frame))
    return until_ms is None or run.now_ms < until_ms


def start(run: Run, frame: Effects) -> None:
    """Set the time limit for the request's connection, unless it already has one."""
    if _connection(frame) not in run.outage_limits:
        run.outage_limits[_connection(frame)] = _limit_ms(run)


def end(run: Run, frame: Effects) -> None:
    """Remove the time limit after a success, so that a later outage gets the full time."""
    if run.outage_limits:
        run.outage_limits.pop(_connection(frame), None)


def wake_at_ms(run: Run, due_ms: int) -> int:
    """Return the earlier of `due_ms` and the limits of the waits at a breaker; 0 means never."""
    limits = (
        run.outage_limits.get(_connection(frame), 0)
        for frame in run.paused
        if isinstance(frame, Effects)
        and frame.waits_for_target
        and frame.held_by is WaitReason.BREAKER
    )
    return min(filter(None, (due_ms, *limits)), default=0)


def on_held(run: Run, frame: Effects, reason: WaitReason) -> None:
    """Limit the wait of a request that a circuit breaker holds back."""
    if reason is WaitReason.BREAKER and frame.waits_for_target:
        start(run, frame)


def _limit_ms(run: Run) -> int:
    definition = run.process.definition
    options, trigger = definition.options, definition.trigger
    until_ms = run.now_ms + options.outage_wait_ms
    if trigger.capabilities.is_schedule and not options.overlap and options.concurrency_by is None:
        # Runs that piled up would resume concurrently, and each would load the same rows.
        for next_run in trigger.component.upcoming(run.now_ms, run.process.tables, 1):
            until_ms = min(until_ms, int(next_run.timestamp() * 1_000))
    return until_ms


def _connection(frame: Effects) -> str:
    return frame.node.narrowed_to(frame.request).connection or ""
