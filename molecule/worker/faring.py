"""Track a trigger's health: its last success, consecutive failures, last error and lag.

The module is pure. The data is shown to operators and affects no decision.
"""

from collections.abc import Callable

from molecule.engine.failures import readable
from molecule.wire.v1 import worker_pb2 as w


class Faring:
    """The health of one trigger under one fencing token, changed only by its runner."""

    def __init__(self, *, error_length_max: int, redacted: Callable[[str], str] = str) -> None:
        self._error_length_max = error_length_max
        self._redacted = redacted
        self._told = w.TriggerHealth()
        self._has_failed = False
        """Whether anything failed in the current poll."""
        self._last: BaseException | None = None

    def worked(self, *, now_ms: int) -> None:
        """Record a success, such as an accepted submission."""
        self._told.succeeded_at_ms = now_ms
        self._told.failures = 0

    def round_over(self, *, now_ms: int) -> None:
        """End a poll, which counts as a success unless something failed in it."""
        if not self._has_failed:
            self.worked(now_ms=now_ms)
        self._has_failed = False

    def failed(self, error: BaseException, message: str, *, now_ms: int) -> None:
        """Record a failure; an exception that is seen again while it propagates counts once."""
        if error is self._last:
            return
        self._last = error
        self._has_failed = True
        self._told.failures += 1
        self._told.failed_at_ms = now_ms
        self._told.error = self._redacted(readable(message))[: self._error_length_max]

    def begun_again(self) -> None:
        """Start the first poll after a restart."""
        self._has_failed = False

    def lags(self, messages: int, *, now_ms: int) -> None:
        """Record the number of messages waiting at the source."""
        self._told.lag = messages
        self._told.lags_since_ms = (self._told.lags_since_ms or now_ms) if messages else 0

    def told(self) -> w.TriggerHealth:
        """Return a copy of the current health for the node process."""
        copy = w.TriggerHealth()
        copy.CopyFrom(self._told)
        return copy
