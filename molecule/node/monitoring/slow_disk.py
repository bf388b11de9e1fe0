"""Detect that this voter's disk syncs too slowly for it to take part in commits.

The journal's own syncs are the evidence. While the journal is idle, a probe takes their place, so
that an idle cluster notices both a slow disk and its recovery.
"""

import asyncio
import contextlib
import os
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

import structlog

from molecule.node.clocks import aligned_timers
from molecule.telemetry.metrics.node_metrics import NodeMetrics

_log = structlog.get_logger()
_EVERY_S: Final = 1.0
_SLOW_CHECKS: Final = 5
"""Checks that must find slow syncs, with no fast one between them. A brief stall is normal."""
_FAST_CHECKS: Final = 3
_IDLE_CHECKS: Final = 10
"""Checks without a sync after which a disk that seemed healthy is probed."""


class SlowSyncDetector:
    """Decides from periodic observations whether a disk is slow. It does no I/O."""

    def __init__(self, limit_s: float) -> None:
        self._limit_s = limit_s
        self.slow_sync_s = 0.0
        """The duration of a recent slow sync while the disk counts as slow, and otherwise 0."""
        self._slow: list[float] = []
        self._fast_checks = self._idle_checks = 0

    def observe(self, *, finished_s: float | None, running_s: float) -> None:
        """Record the mean duration of the syncs since the last check, and a running sync's age."""
        is_idle = finished_s is None and not running_s
        self._idle_checks = self._idle_checks + 1 if is_idle else 0
        duration_s = max(finished_s or 0.0, running_s)
        if duration_s > self._limit_s:
            self._slow, self._fast_checks = [*self._slow, duration_s][-_SLOW_CHECKS:], 0
            if self.slow_sync_s or len(self._slow) == _SLOW_CHECKS:
                self.slow_sync_s = max(self._slow)
        elif finished_s is not None:
            self._slow = []
            self._fast_checks += 1
            if self._fast_checks >= _FAST_CHECKS:
                self.slow_sync_s = 0.0

    def needs_probe(self, *, is_journal_idle: bool) -> bool:
        """Return whether a probe must supply the next observation."""
        is_suspected = bool(self._slow or self.slow_sync_s)
        return is_journal_idle and (is_suspected or self._idle_checks >= _IDLE_CHECKS)


class SlowDiskMonitor:
    """Watches the syncs of this voter. `journal_sync_age_s` is 0 unless one is running."""

    def __init__(
        self,
        *,
        folder: Path,
        limit_ms: int,
        journal_sync_age_s: Callable[[], float],
        metrics: NodeMetrics,
    ) -> None:
        self._folder, self._metrics = folder, metrics
        self._journal_sync_age_s = journal_sync_age_s
        self._detector = SlowSyncDetector(limit_ms / 1000)
        self._totals = metrics.raft.synced
        self._probe: asyncio.Future[float | None] | None = None
        self._probe_started_s = 0.0

    def slow_sync_ms(self) -> int:
        """Return how long a sync takes if the disk is slow, and otherwise 0."""
        return round(self._detector.slow_sync_s * 1000)

    async def run(self) -> None:
        """Check periodically, until cancelled."""
        while True:
            await aligned_timers.sleep(_EVERY_S)
            self.check()

    def check(self) -> None:
        """Check once, and start a probe if one is needed."""
        was_slow = bool(self.slow_sync_ms())
        (syncs, seconds), before = self._metrics.raft.synced, self._totals
        self._totals = (syncs, seconds)
        finished_s = (seconds - before[1]) / (syncs - before[0]) if syncs > before[0] else None
        running_s = self._journal_sync_age_s()
        is_journal_idle = finished_s is None and not running_s
        probed_s = None
        if self._probe is not None and self._probe.done():
            probed_s, self._probe = self._probe.result(), None
        if is_journal_idle:
            finished_s = probed_s
            running_s = time.monotonic() - self._probe_started_s if self._probe else 0.0
        self._detector.observe(finished_s=finished_s, running_s=running_s)
        if self._probe is None and self._detector.needs_probe(is_journal_idle=is_journal_idle):
            self._probe_started_s = time.monotonic()
            self._probe = asyncio.get_running_loop().run_in_executor(None, _time_sync, self._folder)
        self._metrics.slow_sync.set(self._detector.slow_sync_s)
        if self.slow_sync_ms() and not was_slow:
            _log.error("disk_slow", sync_ms=self.slow_sync_ms(), folder=str(self._folder))
        elif was_slow and not self.slow_sync_ms():
            _log.info("disk_recovered")


def _time_sync(folder: Path) -> float | None:
    """Return the seconds that a small write takes to sync. Other monitors report a failing disk."""
    with contextlib.suppress(OSError), tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        file.write(b"\0")
        started_s = time.monotonic()
        os.fdatasync(file.fileno())
        return time.monotonic() - started_s
    return None
