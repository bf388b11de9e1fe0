"""Track a trigger's health: its last success, consecutive failures, last error and lag.

The module is pure.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from molecule.engine.protocol.failures import escape_invalid
from molecule.model.errors import MoleculeError, StepError
from molecule.model.runtime.trigger_offsets import GAP_ALERT_MS
from molecule.telemetry import activity
from molecule.wire.v1 import worker_pb2 as w

_CODE_LENGTH_MAX = 100


class TriggerHealthTracker:
    """The health of one trigger under one fencing token, changed only by its runner."""

    def __init__(self, *, error_length_max: int, redact: Callable[[str], str] = str) -> None:
        self._error_length_max = error_length_max
        self._redact = redact
        self._health = w.TriggerHealth()
        self._accepted_at_ms = 0
        self._has_failed = False
        """Whether anything failed in the current poll."""
        self._last: BaseException | None = None
        self._on_change: Callable[[], None] | None = None
        self._on_poll: Callable[[], None] | None = None

    @contextmanager
    def observed_by(
        self, on_change: Callable[[], None], on_poll: Callable[[], None]
    ) -> Iterator[None]:
        """Call `on_change` at each change, or `on_poll` if only the times of polls advance."""
        self._on_change, self._on_poll = on_change, on_poll
        try:
            yield
        finally:
            self._on_change = self._on_poll = None

    def _edit(self, *, is_routine: bool = False) -> w.TriggerHealth:
        if (notify := self._on_poll if is_routine else self._on_change) is not None:
            notify()
        return self._health

    def record_source(self, connection: str) -> None:
        """Record the connection that the trigger's node must be able to reach."""
        self._edit().connection = connection

    def record_success(self, *, now_ms: int) -> None:
        """Record a success, such as an accepted submission."""
        health = self._edit(
            is_routine=bool(self._health.succeeded_at_ms and not self._health.failures)
        )
        health.succeeded_at_ms, health.failures = now_ms, 0

    def record_accepted(self, *, now_ms: int) -> None:
        """Record that input has become an execution."""
        self._accepted_at_ms = now_ms
        if activity.is_failing(self._health.input):
            activity.record_success(self._edit().input, now_ms=now_ms)
        self.record_success(now_ms=now_ms)

    def record_refusals(
        self, code: str, message: str, count: int, *, now_ms: int, is_kept: bool = False
    ) -> w.Activity:
        """Record input that became no execution, and return its description without secrets.

        Input that `is_kept` as dead letters is shown there until it is repaired. It does not mark
        the trigger as refusing, because only new input would clear that.
        """
        inputs = self._edit().input
        inputs.refusals += count
        inputs.succeeded_at_ms = max(inputs.succeeded_at_ms, self._accepted_at_ms)
        code, message = self._sanitize(code), self._sanitize(message)
        activity.record_error(inputs, code, message, now_ms=now_ms, is_isolated=is_kept)
        return inputs

    def copy_last_error(self, calls: w.Activity) -> None:
        """Record the trigger's last error as a failed call of its connection."""
        health = self._health
        activity.record_error(calls, health.error_code, health.error, now_ms=health.failed_at_ms)

    def end_poll(self, *, now_ms: int) -> bool:
        """End a poll and return whether it counts as a success, because nothing failed in it."""
        has_succeeded, self._has_failed = not self._has_failed, False
        if has_succeeded:
            self.record_success(now_ms=now_ms)
        return has_succeeded

    def expect_poll(self, *, at_ms: int) -> None:
        """Record from when on the trigger owes progress; 0 means from its assignment."""
        self._edit(is_routine=bool(at_ms)).poll_due_at_ms = at_ms

    def record_progress(self, *, now_ms: int) -> None:
        """Record that a long poll is still advancing."""
        if self._health.HasField("poll_due_at_ms"):
            self._edit().poll_due_at_ms = max(self._health.poll_due_at_ms, now_ms)

    def record_throttled(self, *, is_throttled: bool) -> None:
        """Record whether the trigger waits for its process to work off a backlog."""
        self._edit().is_throttled = is_throttled

    def record_end(self) -> None:
        """Record that the trigger will never have more work."""
        self._edit().ClearField("poll_due_at_ms")

    def record_failure(self, error: BaseException, message: str, *, now_ms: int) -> None:
        """Record a failure; an exception that is seen again while it propagates counts once."""
        if error is self._last:
            return
        self._last = error
        self._has_failed = True
        self._edit().failures += 1
        self._edit().failed_at_ms = now_ms
        self._edit().error = self._sanitize(message)
        code = error.code if isinstance(error, MoleculeError) else MoleculeError.code
        code = error.error_code if isinstance(error, StepError) else code
        self._edit().error_code = escape_invalid(self._redact(code))[:_CODE_LENGTH_MAX]

    def record_warning(self, message: str, *, now_ms: int) -> None:
        """Record a warning, which does not count as a failure."""
        self._edit().warning, self._edit().warned_at_ms = self._sanitize(message), now_ms

    def record_gap(self, message: str, count: int, *, now_ms: int) -> None:
        """Record lost input. A trigger that restarts may report the same gap again."""
        health, gap = self._edit(), self._sanitize(message)
        if now_ms - health.gap_at_ms > GAP_ALERT_MS:
            health.gap_messages = count
        elif gap != health.gap:
            health.gap_messages += count
        health.gap, health.gap_at_ms = gap, now_ms
        self.record_warning(message, now_ms=now_ms)

    def record_duplicates(self, last: str, count: int, *, now_ms: int) -> None:
        """Count events that were skipped as duplicates, and describe the last one."""
        self._edit().duplicates += count
        self._edit().duplicate, self._edit().duplicate_at_ms = self._sanitize(last), now_ms

    def _sanitize(self, message: str) -> str:
        return self._redact(escape_invalid(message))[: self._error_length_max]

    def record_restart(self) -> None:
        """Start the first poll after a restart."""
        self._has_failed = False

    def record_lag(self, messages: int, *, now_ms: int) -> None:
        """Record the number of messages waiting at the source."""
        if self._health.HasField("lag") and self._health.lag == messages:
            return
        self._edit().lag = messages
        self._edit().lags_since_ms = (self._health.lags_since_ms or now_ms) if messages else 0

    def snapshot(self) -> w.TriggerHealth:
        """Return a copy of the current health for the node process."""
        copy = w.TriggerHealth()
        copy.CopyFrom(self._health)
        return copy
