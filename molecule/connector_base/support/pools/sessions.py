"""Keep a client's sessions between calls, within the limits of its slots, and close idle ones."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from molecule.connector_base.support.pools import callers, leftovers
from molecule.connector_base.support.pools.leftovers import Leftovers
from molecule.connector_base.support.pools.slots import SlotPool, decrement

IDLE_S: Final = 10.0
WARM_S: Final = 20 * 60.0
"""How long one session stays open after a call for which an HTTP client waited."""
_CLOSE_S: Final = 2.0


@dataclass(slots=True, eq=False)
class Pooled[Session]:
    """A place in the pool. If `session` is None, the borrower logs in and sets it."""

    process: str
    generation: int
    session: Session | None = None
    is_foreign: bool = False
    """Whether another process used the session last, so that its state must be reset."""
    leftovers: Leftovers | None = None
    is_stale: bool = False
    """Whether an earlier execution of the same process has left state that must be reset."""
    idle_since_s: float = 0.0
    warm_until_s: float = 0.0
    """Set while the session is kept beyond `IDLE_S`, after a reset."""

    @property
    def closes_at_s(self) -> float:
        """When the session has been idle for too long."""
        return self.warm_until_s or self.idle_since_s + IDLE_S


class SessionPool[Session]:
    """The sessions of one client. A borrower must hold one of `slots`.

    With `reset`, which returns whether a session now equals a new one, one session is kept warm.
    """

    def __init__(
        self,
        slots: SlotPool,
        close: Callable[[Session], Awaitable[None] | None],
        reset: Callable[[Session], Awaitable[bool]] | None = None,
    ) -> None:
        self._reset = reset
        self._resetting: asyncio.Task[None] | None = None
        self._warm_until_s = 0.0
        self.count = 0
        self._close = close
        self._idle: list[Pooled[Session]] = []
        self._borrowed: Counter[str] = Counter()
        self._closing: set[asyncio.Task[None]] = set()
        self._generation = 0
        self._timer: asyncio.TimerHandle | None = None
        self.use_slots(slots)

    def use_slots(self, slots: SlotPool) -> None:
        """Count the sessions towards these slots. No session may be open yet."""
        self.slots, slots.keeps_sessions = slots, True

    @property
    def closing(self) -> int:
        """The number of sessions that are being closed or reset, which `count` includes."""
        return len(self._closing) + (self._resetting is not None)

    async def borrow(self, *, prefers_new: bool = False) -> Pooled[Session]:
        """Return the session that the process used last, or another one, or room for a new one.

        With `prefers_new`, the session of another process is taken only if the pool is full.
        """
        process = callers.current().process
        while (pooled := self._find(process, prefers_new=prefers_new)) is None:
            await self.slots.session_freed.wait()
        pooled.is_foreign, pooled.process = pooled.process != process, process
        if callers.current().is_interactive and not self.slots.is_strict:
            self._warm_until_s = asyncio.get_running_loop().time() + WARM_S
        self._borrowed[process] += 1
        self._track_leftovers(pooled)
        return pooled

    def _track_leftovers(self, pooled: Pooled[Session]) -> None:
        caller = callers.current()
        pooled.is_stale = pooled.leftovers is not None and pooled.leftovers.must_go(caller, self)
        if pooled.is_stale or pooled.is_foreign:
            pooled.leftovers = None
        if caller.leaves_state:
            pooled.leftovers = pooled.leftovers or Leftovers()
            pooled.leftovers.add(caller, self)

    def give_back(self, pooled: Pooled[Session], *, is_reusable: bool) -> None:
        """Keep a borrowed session for the next call, or close it."""
        decrement(self._borrowed, pooled.process)
        pooled.warm_until_s = 0.0
        self._put_back(pooled, is_reusable=is_reusable)

    def _put_back(self, pooled: Pooled[Session], *, is_reusable: bool) -> None:
        if not is_reusable or pooled.generation != self._generation:
            self._discard(pooled)
            return
        loop = asyncio.get_running_loop()
        pooled.idle_since_s = loop.time()
        self._idle.append(pooled)
        if self._timer is None:
            self._timer = loop.call_later(IDLE_S, self._close_idle)
        self.slots.notify_session_freed()

    def close_spare(self, *, even_pinned: bool) -> bool:
        """Start closing the session that has been idle longest; return False if there is none."""
        spare = self._spare() or (self._idle[::-1] if even_pinned else [])
        if spare:
            self._idle.remove(spare[-1])
            self._discard(spare[-1])
        return bool(spare)

    def discard_all(self) -> None:
        """Close the idle sessions now, and the borrowed ones when they are returned."""
        self._generation += 1
        while self._idle:
            self._discard(self._idle.pop())

    async def close(self) -> None:
        """Discard all sessions, and wait until the idle ones are closed."""
        self.discard_all()
        if self._resetting is not None:
            await asyncio.wait([self._resetting])
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._closing:
            await asyncio.wait(self._closing)

    def _find(self, process: str, *, prefers_new: bool) -> Pooled[Session] | None:
        used = (each for each in reversed(self._idle) if each.process == process)
        pooled = max(used, key=_affinity, default=None)
        if pooled is not None and _affinity(pooled) < 0 and self._may_open_another():
            pooled, prefers_new = None, True
        if pooled is None and not (prefers_new and self._has_room()):
            pooled = next(iter(self._spare()), None)
        if pooled is not None:
            self._idle.remove(pooled)
            return pooled
        if self._resetting is not None or not self._make_room():
            return None
        if not self.count:
            self.slots.clients.append(self)
        self.count += 1
        return Pooled(process, self._generation)

    def _may_open_another(self) -> bool:
        return self._has_room() and not leftovers.is_pinned_in(self)

    def _has_room(self) -> bool:
        limits = self.slots.session_limits()
        return all(sum(each.count for each in clients) < limit for limit, clients in limits)

    def _make_room(self) -> bool:
        """Return whether a session may be opened now, closing an idle one of any client for it."""
        is_strict = self.slots.is_strict
        for limit, clients in self.slots.session_limits():
            while sum(each.count for each in clients) >= limit:
                if any(each.closing for each in clients):
                    return False
                if not self.slots.close_one(clients):
                    # Only pinned sessions are idle, and a call must not wait for those.
                    if is_strict or sum(each.borrowed for each in clients) >= limit:
                        return False
                    break
        return True

    @property
    def borrowed(self) -> int:
        """The number of sessions that calls are using."""
        return self._borrowed.total()

    def _spare(self) -> list[Pooled[Session]]:
        """Return the idle sessions that are not pinned, the most recently used first."""
        pinned, spare = self.slots.pins.keys() - self._borrowed.keys(), []
        for pooled in reversed(self._idle):
            if pooled.process in pinned:
                pinned.remove(pooled.process)
            else:
                spare.append(pooled)
        return spare

    def _close_idle(self) -> None:
        loop = asyncio.get_running_loop()
        for pooled in self._spare():
            if loop.time() >= pooled.closes_at_s:
                self._idle.remove(pooled)
                if self._needs_warm_session(loop.time()):
                    self._resetting = asyncio.create_task(self._keep_warm(pooled))
                else:
                    self._discard(pooled)
        self._timer = None
        if self._idle:
            left_s = min(IDLE_S, min(each.closes_at_s for each in self._idle) - loop.time())
            self._timer = loop.call_later(max(left_s, IDLE_S / 10), self._close_idle)

    def _needs_warm_session(self, now_s: float) -> bool:
        if self._reset is None or self._resetting or now_s >= self._warm_until_s:
            return False
        return all(each.closes_at_s <= now_s for each in self._idle)

    async def _keep_warm(self, pooled: Pooled[Session]) -> None:
        """Release the session's locks and other state now, as closing it would."""
        is_clean = False
        try:
            if self._reset is not None and pooled.session is not None:
                with suppress(Exception):  # The next call logs in, and reports a lasting fault.
                    is_clean = await self._reset(pooled.session)
        finally:
            self._resetting, pooled.warm_until_s = None, self._warm_until_s
            pooled.leftovers = None
            self._put_back(pooled, is_reusable=is_clean)
            self.slots.close_excess()

    def _discard(self, pooled: Pooled[Session]) -> None:
        closing = None if pooled.session is None else self._close(pooled.session)
        if closing is None:
            self._forget()
            return
        task = asyncio.create_task(_finish(closing))
        self._closing.add(task)
        task.add_done_callback(self._forget)

    def _forget(self, task: asyncio.Task[None] | None = None) -> None:
        if task is not None:
            self._closing.remove(task)
        self.count -= 1
        if not self.count:
            self.slots.clients.remove(self)
        self.slots.notify_session_freed()


def _affinity[Session](pooled: Pooled[Session]) -> int:
    """Return 1 if the session has this execution's state, and -1 if another one needs its state."""
    state = pooled.leftovers
    return 0 if state is None else state.is_own or -state.is_needed


async def _finish(closing: Awaitable[None]) -> None:
    with suppress(Exception):  # The server may be gone, and nothing depends on its answer.
        async with asyncio.timeout(_CLOSE_S):
            await closing
