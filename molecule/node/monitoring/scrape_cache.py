"""Render the metrics text once and share it among concurrent scrapes.

The endpoint needs no authentication, and rendering thousands of series takes half a second of CPU
time.

Invariant: rendering uses about a quarter of one CPU at most, however many clients scrape.
"""

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from molecule.telemetry.metrics.exposition import MetricsFormat

_REUSE_FACTOR: Final = 3
"""A rendered text is reused for this many times as long as it took to render."""


@dataclass(frozen=True, slots=True)
class _CachedText:
    written: bytes
    good_until_s: float


class ScrapeCache:
    """Caches the rendered metrics for each exposition format. `render` is called in a thread."""

    def __init__(
        self,
        render: Callable[[MetricsFormat], bytes],
        *,
        now_s: Callable[[], float] = time.monotonic,
    ) -> None:
        self._render = render
        self._now_s = now_s
        self._texts: dict[MetricsFormat, asyncio.Future[_CachedText]] = {}

    async def text(self, form: MetricsFormat) -> bytes:
        """Return the current metrics text, or a recently rendered one."""
        cached = self._texts.get(form)
        if cached is None or (cached.done() and not self._is_fresh(cached)):
            loop = asyncio.get_running_loop()
            cached = self._texts[form] = loop.run_in_executor(None, self._render_text, form)
        # A cancelled scrape must not cancel the rendering that other scrapes are waiting for.
        return (await asyncio.shield(cached)).written

    def _is_fresh(self, done: asyncio.Future[_CachedText]) -> bool:
        return done.exception() is None and self._now_s() < done.result().good_until_s

    def _render_text(self, form: MetricsFormat) -> _CachedText:
        started_s = self._now_s()
        written = self._render(form)
        ended_s = self._now_s()
        return _CachedText(written, good_until_s=ended_s + _REUSE_FACTOR * (ended_s - started_s))
