"""Time out a call. A call that reads a long list times out only when it stops making progress."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from molecule.component.contract import CallContext


def time_limit(
    call: CallContext, grace_s: float = 0.0
) -> contextlib.AbstractAsyncContextManager[object]:
    """Return a context that raises `TimeoutError` after the call's `timeout_s` plus `grace_s`."""
    if call.rolling_timeouts is None:
        return asyncio.timeout(call.timeout_s + grace_s)
    return call.rolling_timeouts.limit(call.timeout_s + grace_s)


class RollingTimeouts:
    """The timeouts of one call, which all start again whenever the call has read a batch."""

    def __init__(self) -> None:
        self._active: dict[asyncio.Timeout, float] = {}

    @contextlib.asynccontextmanager
    async def limit(self, seconds: float) -> AsyncIterator[None]:
        """Raise `TimeoutError` after `seconds` without a `restart`."""
        async with asyncio.timeout(seconds) as timeout:
            self._active[timeout] = seconds
            try:
                yield
            finally:
                del self._active[timeout]

    def restart(self) -> None:
        """Start all timeouts again. Call this on the event loop."""
        now_s = asyncio.get_running_loop().time()
        for timeout, seconds in self._active.items():
            if not timeout.expired():
                timeout.reschedule(now_s + seconds)
