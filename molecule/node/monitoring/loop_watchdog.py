"""Terminate the node process if its event loop stalls, and log where it is stuck.

A stalled node sends no heartbeats, so its work fails over after one lease. However, the process is
still alive, so the supervisor would never restart it. A watchdog thread polls the loop, and the
pure `StallDetector` decides.

Invariant: time during which the whole process was frozen or got no CPU does not count as a stall.
"""

import asyncio
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Final

import structlog

_log = structlog.get_logger()
EXIT_STALLED: Final = 70
"""The supervisor cannot import this constant, so it defines the same exit code itself."""
_EVERY_S: Final = 1.0
_LATE_FACTOR: Final = 2
"""A check that comes more than this many intervals after the last one was itself delayed."""


class StallDetector:
    """Detects a stall by counting checks, not elapsed time, since the loop last made progress."""

    def __init__(self, *, limit_ms: int, every_ms: int) -> None:
        self._checks_max = max(2, limit_ms // every_ms)
        self._every_ms = every_ms
        self._beats = -1
        self._stalled_checks = 0
        self._checked_at_ms: int | None = None

    def check(self, beats: int, *, now_ms: int) -> bool:
        """Return True if the loop has stalled for too long.

        `beats` is the loop's progress counter.
        """
        before_ms, self._checked_at_ms = self._checked_at_ms, now_ms
        if beats != self._beats:
            self._beats, self._stalled_checks = beats, 0
        elif before_ms is not None and now_ms - before_ms <= _LATE_FACTOR * self._every_ms:
            self._stalled_checks += 1
        return self._stalled_checks >= self._checks_max


class LoopWatchdog:
    """Watches the event loop from a thread and exits the process if the loop stalls."""

    def __init__(self, *, limit_ms: int, end: Callable[[int], None] = os._exit) -> None:
        self._detector = StallDetector(limit_ms=limit_ms, every_ms=round(_EVERY_S * 1000))
        self._exit_process = end
        self._beats = 0
        self._is_stopped = threading.Event()
        self._loop_thread = 0

    async def run(self) -> None:
        """Start the watchdog thread and signal progress to it, until cancelled."""
        self._loop_thread = threading.get_ident()
        threading.Thread(target=self._watch, name="loop-watch", daemon=True).start()
        try:
            while True:
                self._beats += 1
                await asyncio.sleep(_EVERY_S)
        finally:
            self._is_stopped.set()

    def _watch(self) -> None:
        while not self._is_stopped.wait(_EVERY_S):
            if self._detector.check(self._beats, now_ms=time.monotonic_ns() // 1_000_000):
                # Log from another thread: the loop may be blocked in logging itself, if the log's
                # reader has stopped.
                log_thread = threading.Thread(target=self._log_stall, daemon=True)
                log_thread.start()
                log_thread.join(_EVERY_S)
                self._exit_process(EXIT_STALLED)
                return

    def _log_stall(self) -> None:
        _log.critical("loop_stands_still", where=self.loop_stack())

    def loop_stack(self) -> str:
        """Return the stack of the event loop's thread, innermost call last."""
        # There is no public API for this.
        frame = sys._current_frames().get(self._loop_thread)  # noqa: SLF001
        return "".join(traceback.format_stack(frame)[-5:]) if frame is not None else ""
