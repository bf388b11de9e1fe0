"""Check the firings of a schedule trigger, and disable the trigger at the end of a run.

Invariant: firings are checked in true time as they are committed. A schedule that stops firing
after all faults are healed fails the run.
"""

from collections.abc import Callable

from molecule.wire.v1 import commands_pb2 as c
from tests.simulation.whole import processes

_DRIFT_MS = 100
"""The most that an uncorrected clock gains during one lease."""
_SILENT_MS = 1_000
_HEARS_WITHIN_MS = 2_000
"""The time a leader needs to hear a majority of clocks after its claim or after a silence."""
_CORRECTS = 0.4
"""The correction per second: half a second, minus the error of the leader's own clock."""
Missed = Callable[[str, str], None]


class Lead:
    """How far drift alone may put cluster time ahead of every wall clock.

    Without a leader or clock reports, cluster time follows the clock of one machine. What that
    clock gains lasts until some time after a leader has heard the others.
    """

    def __init__(self, drift: float) -> None:
        """Start tracking. `drift` is how much faster than true time the fastest clock runs."""
        self._drift = drift
        self._last_ms: int | None = None
        self._alone_ms = 0
        """The time since which clock reports may have been missing."""
        self._gained_ms = 0.0

    def entry(self, at_ms: int, *, is_claim: bool) -> None:
        """Record an entry committed at this true time, and whether it claims leadership."""
        passed_ms = at_ms - (at_ms if self._last_ms is None else self._last_ms)
        self._last_ms = at_ms
        if is_claim or passed_ms > _SILENT_MS:
            self._alone_ms = at_ms
        if at_ms - self._alone_ms > _HEARS_WITHIN_MS:
            self._gained_ms = max(0.0, self._gained_ms - _CORRECTS * passed_ms)
        else:
            self._gained_ms += self._drift * passed_ms

    @property
    def most_ms(self) -> float:
        """The largest possible lead as of the last entry."""
        return _DRIFT_MS + self._gained_ms


class Firings:
    """Checks the firings, in the log, of one schedule with `missed: all`."""

    def __init__(self, missed: Missed, latest_ms: Callable[[], int], drift: float) -> None:
        """Start checking. `latest_ms` returns the time of the wall clock that is furthest ahead."""
        self._missed = missed
        self._lead = Lead(drift)
        self._latest_ms = latest_ms
        self.is_on = False
        self._last_ms: int | None = None
        self.count = 0
        self.skipped_until_ms = 0
        """The time of the latest unprotected promotion, which skips the times before it."""

    def entry(self, *, is_claim: bool) -> None:
        """Record an applied entry. Call this before reporting its commands."""
        self._lead.entry(self._latest_ms(), is_claim=is_claim)

    def switched(self, command: c.ActivateVersion) -> None:
        """Record the activation of a version, with its trigger enabled or disabled."""
        if command.process == processes.TICKS:
            self.is_on = command.trigger_on

    def fired(self, key: str) -> None:
        """Check an accepted firing with this idempotency key."""
        due_ms = int(key.rpartition("/")[2])
        if not self.is_on:
            self._missed("a trigger that is switched off is silent", key)
        latest_ms = self._latest_ms()
        if due_ms > latest_ms + self._lead.most_ms:
            most = f"{self._lead.most_ms:.0f} ms early may be"
            self._missed("no time fires early", f"{key} at {latest_ms}, {most}")
        since_ms = max(self._last_ms or 0, self.skipped_until_ms)
        if self._last_ms is not None and not since_ms < due_ms <= since_ms + processes.TICK_MS:
            self._missed("each time of a schedule fires once", f"{key} behind {self._last_ms}")
        self._last_ms = due_ms
        self.count += 1


class Switch:
    """Disables the schedule at the end of a run, once it has shown that it still fires."""

    def __init__(self, firings: Firings, ask: Callable[[c.Command, Callable[[], None]], None]):
        self._firings = firings
        self._ask = ask
        self._before: int | None = None
        self.is_off = False

    def look(self) -> None:
        """Poll the schedule. This is called repeatedly during recovery."""
        if self._firings.count and not self._firings.is_on:
            self._done()
        elif self._before is None:
            self._before = self._firings.count
        elif self._firings.count > self._before and not self.is_off:
            self._ask(processes.disable_schedule(), self._done)

    def _done(self) -> None:
        self.is_off = True
