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
_LATE: Final = 2
"""A check that comes more than this many intervals after the last one was itself delayed."""


class Standstill:
    """Detects a stall by counting checks, not elapsed time, since the loop last made progress."""

    def __init__(self, *, limit_ms: int, every_ms: int) -> None:
        self._looks_max = max(2, limit_ms // every_ms)
        self._every_ms = every_ms
        self._beats = -1
        self._looks = 0
        self._looked_ms: int | None = None

    def look(self, beats: int, *, now_ms: int) -> bool:
        """Return True if the loop has stalled for too long.

        `beats` is the loop's progress counter.
        """
        before_ms, self._looked_ms = self._looked_ms, now_ms
        if beats != self._beats:
            self._beats, self._looks = beats, 0
        elif before_ms is not None and now_ms - before_ms <= _LATE * self._every_ms:
            self._looks += 1
        return self._looks >= self._looks_max


class LoopWatch:
    """Watches the event loop from a thread and exits the process if the loop stalls."""

    def __init__(self, *, limit_ms: int, end: Callable[[int], None] = os._exit) -> None:
        self._standstill = Standstill(limit_ms=limit_ms, every_ms=round(_EVERY_S * 1000))
        self._end = end
        self._beats = 0
        self._is_over = threading.Event()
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
            self._is_over.set()

    def _watch(self) -> None:
        while not self._is_over.wait(_EVERY_S):
            if self._standstill.look(self._beats, now_ms=time.monotonic_ns() // 1_000_000):
                # Log from another thread: the loop may be blocked in logging itself, if the log's
                # reader has stopped.
                words = threading.Thread(target=self._tell, daemon=True)
                words.start()
                words.join(_EVERY_S)
                self._end(EXIT_STALLED)
                return

    def _tell(self) -> None:
        _log.critical("loop_stands_still", where=self.where())

    def where(self) -> str:
        """Return the stack of the event loop's thread, innermost call last."""
        # There is no public API for this.
        frame = sys._current_frames().get(self._loop_thread)  # noqa: SLF001
        return "".join(traceback.format_stack(frame)[-5:]) if frame is not None else ""
