"""Queue callers for a resource whose availability can only be polled."""

import asyncio
import contextlib
from collections import deque
from collections.abc import Callable
from typing import Final

_POLL_S: Final = 0.005


class TurnQueue:
    """Releases waiting callers in order of arrival, in batches, with one timer for all of them."""

    def __init__(self) -> None:
        self._waiting: deque[asyncio.Future[None]] = deque()
        self._timer: asyncio.TimerHandle | None = None

    async def wait(self, free: Callable[[], int], within_s: float) -> None:
        """Return on this caller's turn, or after `within_s`. `free` says how many may proceed."""
        if not self._waiting and free() > 0:
            return
        loop = asyncio.get_running_loop()
        turn = loop.create_future()
        self._waiting.append(turn)
        self._timer = self._timer or loop.call_later(_POLL_S, self._release, free)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(within_s):
                await turn

    def _release(self, free: Callable[[], int]) -> None:
        self._timer = None
        count = free()
        while self._waiting and (count > 0 or self._waiting[0].done()):
            turn = self._waiting.popleft()
            if not turn.done():
                turn.set_result(None)
                count -= 1
        if self._waiting:
            self._timer = asyncio.get_running_loop().call_later(_POLL_S, self._release, free)
