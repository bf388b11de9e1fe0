"""Time out a call. A call that reads a long list times out only when it stops making progress."""

import asyncio
import contextlib
import contextvars
import math
import threading
from collections.abc import AsyncIterator

from molecule.component.contract import CallContext

_thread = threading.local()


def time_limit(
    call: CallContext, grace_s: float = 0.0
) -> contextlib.AbstractAsyncContextManager[object]:
    """Return a context that raises `TimeoutError` after the call's `timeout_s` plus `grace_s`."""
    if call.rolling_timeouts is None:
        return CallTimeout(call.timeout_s + grace_s)
    return call.rolling_timeouts.limit(call.timeout_s + grace_s)


class CallTimeout:
    """Works like `asyncio.timeout`, but shares one timer with the other calls of its event loop.

    Most calls end long before their timeout, and starting and cancelling timers would be a large
    part of a fast call's cost. The block also ends at `deadline` (event loop time), if earlier.
    """

    __slots__ = ("_cancellations", "_seconds", "_timer", "deadline", "task")

    def __init__(self, seconds: float, deadline: float = math.inf) -> None:
        self._seconds, self.deadline = seconds, deadline

    async def __aenter__(self) -> None:
        if (task := asyncio.current_task()) is None:
            raise RuntimeError("a timeout works only inside a task")
        loop = task.get_loop()
        timer: _SharedTimer | None = getattr(_thread, "timer", None)
        if timer is None or timer.loop is not loop:
            timer = _thread.timer = _SharedTimer(loop)
        self.task, self._timer, self._cancellations = task, timer, task.cancelling()
        self.deadline = min(self.deadline, loop.time() + self._seconds)
        timer.pending[self] = True
        if self.deadline < timer.due:
            timer.start(self.deadline)

    async def __aexit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        if self._timer.pending.pop(self, False):
            return
        is_only_cause = self.task.uncancel() <= self._cancellations
        if is_only_cause and isinstance(error, asyncio.CancelledError):
            raise TimeoutError from error


class _SharedTimer:
    """Cancels the tasks of expired timeouts. Invariant: no pending deadline is before `due`."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.pending: dict[CallTimeout, bool] = {}
        self.due = math.inf
        self._handle: asyncio.Handle | None = None

    def start(self, due: float) -> None:
        if self._handle is not None:
            self._handle.cancel()
        # The timer outlives the call, and must not keep the call's context variables alive.
        context = contextvars.Context()
        self.due = due
        if due <= self.loop.time():
            # A call that is already late is cancelled before its task can continue.
            self._handle = self.loop.call_soon(self._expire, context=context)
        else:
            self._handle = self.loop.call_at(due, self._expire, context=context)

    def _expire(self) -> None:
        now, self.due, self._handle = max(self.due, self.loop.time()), math.inf, None
        for timeout in [each for each in self.pending if each.deadline <= now]:
            del self.pending[timeout]
            timeout.task.cancel()
        if (due := min((each.deadline for each in self.pending), default=math.inf)) < math.inf:
            self.start(due)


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
