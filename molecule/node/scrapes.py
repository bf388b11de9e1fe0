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

from molecule.telemetry.exposition import Form

_RESTS: Final = 3
"""A rendered text is reused for this many times as long as it took to render."""


@dataclass(frozen=True, slots=True)
class _Text:
    written: bytes
    good_until_s: float


class Scrapes:
    """Caches the rendered metrics for each exposition format. `render` is called in a thread."""

    def __init__(
        self, render: Callable[[Form], bytes], *, now_s: Callable[[], float] = time.monotonic
    ) -> None:
        self._render = render
        self._now_s = now_s
        self._texts: dict[Form, asyncio.Future[_Text]] = {}

    async def text(self, form: Form) -> bytes:
        """Return the current metrics text, or a recently rendered one."""
        known = self._texts.get(form)
        if known is None or (known.done() and not self._is_good(known)):
            loop = asyncio.get_running_loop()
            known = self._texts[form] = loop.run_in_executor(None, self._write, form)
        # A cancelled scrape must not cancel the rendering that other scrapes are waiting for.
        return (await asyncio.shield(known)).written

    def _is_good(self, done: asyncio.Future[_Text]) -> bool:
        return done.exception() is None and self._now_s() < done.result().good_until_s

    def _write(self, form: Form) -> _Text:
        began_s = self._now_s()
        written = self._render(form)
        ended_s = self._now_s()
        return _Text(written, good_until_s=ended_s + _RESTS * (ended_s - began_s))
