"""Admit the calls of all processes to a connection's pool, so that none starves the others.

A free slot goes to the process that has the fewest. A running call cannot be interrupted, so the
last slot is a reserve for processes that have none and whose calls are short.

Invariant: a call takes one slot, however many sessions it uses in turn, so calls cannot deadlock.
"""

import asyncio
from collections import Counter, deque
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final, Protocol, runtime_checkable

from molecule.connector_base.support.pools import callers
from molecule.connector_base.support.pools.callers import Caller

_SLOW_S: Final = 2.0
_PIN_SLOT_S: Final = 2.0
"""How long a pinned session occupies a slot. Without a bound, two processes could deadlock."""
_CALLERS_MAX: Final = 10_000
_SMALL_POOL: Final = 2
"""A reserve would halve a pool of this size, so it has none while only one process uses it."""


class OpenSessions(Protocol):
    """The sessions that one client keeps."""

    count: int

    def close_spare(self, *, even_pinned: bool) -> bool:
        """Start closing the session that has been idle longest; return False if there is none."""

    @property
    def closing(self) -> int:
        """The number of sessions that are being closed, which `count` includes."""

    @property
    def borrowed(self) -> int:
        """The number of sessions that calls are using."""


@dataclass(slots=True, eq=False)
class Slot:
    """The permission for one call."""

    caller: Caller
    since_s: float
    is_reserve: bool


@dataclass(slots=True, eq=False)
class ServerSlots:
    """The limit that the pools of different connections to one server share."""

    size: int
    pools: list[SlotPool] = field(default_factory=list)
    in_use: int = 0
    session_freed: asyncio.Event = field(default_factory=asyncio.Event)


class SlotPool:
    """The slots of one connection in one worker.

    With `is_strict`, not even a pinned session may exceed `size`.
    """

    def __init__(
        self, size: int, server: ServerSlots | None = None, *, is_strict: bool = False
    ) -> None:
        self.size = size
        self.server = server
        self.is_strict = is_strict
        self.clients: list[OpenSessions] = []
        """The clients that have open sessions."""
        self.keeps_sessions = False
        self.session_freed = server.session_freed if server else asyncio.Event()
        self.calls: Counter[str] = Counter()
        """The number of running calls of each process."""
        self.pins: Counter[str] = Counter()
        """The number of executions of each process that may need their session's state again."""
        self.in_use = 0
        self._pin_slots: dict[str, asyncio.TimerHandle] = {}
        self._queues: dict[Caller, deque[asyncio.Future[Slot]]] = {}
        self._waiting = 0
        self._peak = 0
        self._was_quick: dict[Caller, bool] = {}
        self._first_process: str | None = None
        self._is_shared = False
        self._is_reserve_misused = False
        self._is_requests_turn = True
        self._admitted_at_s = 0.0
        if server is not None:
            server.pools.append(self)

    @property
    def sessions(self) -> int:
        """The number of open sessions, or of running calls if the client keeps no sessions."""
        return sum(each.count for each in self.clients) if self.keeps_sessions else self.in_use

    @property
    def demand(self) -> int:
        """The number of running and waiting calls."""
        return self.in_use + self._waiting

    def take_peak(self) -> int:
        """Return the highest demand since the previous call of this method."""
        peak, self._peak = self._peak, self.demand
        return peak

    def waiting(self) -> Counter[str]:
        """Return the number of waiting calls of each process."""
        counts: Counter[str] = Counter()
        for caller, queue in self._queues.items():
            counts[caller.process] += len(queue)
        return counts

    def try_acquire(self, caller: Caller) -> Slot | None:
        """Return a slot if the caller may have one now."""
        if self._first_process is None:
            self._first_process = caller.process
        self._is_shared |= caller.process != self._first_process
        self._peak = max(self._peak, self.demand + 1)
        if self.size - self.in_use > 1 and not (self._queues or self._pin_slots or self.server):
            return self._occupy(Slot(caller, _now_s(), is_reserve=False))
        return self._take(caller) if caller not in self._queues and self._admits(caller) else None

    async def acquire(self, caller: Caller) -> Slot:
        """Wait for a slot. The calls of one step are admitted in arrival order."""
        if slot := self.try_acquire(caller):
            return slot
        admitted: asyncio.Future[Slot] = asyncio.get_running_loop().create_future()
        queue = self._queues.setdefault(caller, deque())
        queue.append(admitted)
        self._waiting += 1
        try:
            return await admitted
        except asyncio.CancelledError:
            if not admitted.cancelled():
                self._give_back(admitted.result())
            with suppress(ValueError):
                queue.remove(admitted)
                self._waiting -= 1
                if not queue:
                    del self._queues[caller]
            raise

    def holding(self, slot: Slot) -> callers.CallerScope:
        """Run the block as the slot's call, and then release the slot."""
        release = partial(self.release, slot)
        return callers.CallerScope(slot.caller, self, on_exit=release)

    @asynccontextmanager
    async def slot(self) -> AsyncIterator[None]:
        """Hold a slot for the block, unless the current call already has one."""
        if callers.has_slot_in(self):
            yield
            return
        with self.holding(await self.acquire(callers.current())):
            yield

    def release(self, slot: Slot) -> None:
        """End a call, and remember whether it was short."""
        if len(self._was_quick) >= _CALLERS_MAX:
            self._was_quick.clear()
        is_quick = self._was_quick[slot.caller] = _now_s() - slot.since_s < _SLOW_S
        is_misused = self._is_reserve_misused or (slot.is_reserve and not is_quick)
        self._is_reserve_misused = is_misused and bool(self._queues)
        self._give_back(slot)

    def pin(self, process: str) -> None:
        """Keep the session that a process has used last for that process, until `unpin`."""
        if process not in self.pins:
            loop = asyncio.get_running_loop()
            self._pin_slots[process] = loop.call_later(_PIN_SLOT_S, self._free_pin_slot, process)
        self.pins[process] += 1

    def unpin(self, process: str) -> None:
        """End one `pin`."""
        decrement(self.pins, process)
        if process not in self.pins:
            self._free_pin_slot(process)
            self.close_excess()

    def resize(self, size: int) -> None:
        """Apply a new size, or a new size of the server. Running calls finish first."""
        self.size = size
        self.close_excess()
        self._admit_waiting()
        self.notify_session_freed()

    def notify_session_freed(self) -> None:
        """Wake the admitted calls that wait for a session to be returned or closed."""
        self.session_freed.set()
        self.session_freed.clear()

    def session_limits(self) -> Iterator[tuple[int, list[OpenSessions]]]:
        """Yield each limit on open sessions, with the clients whose sessions count towards it."""
        # A call that was admitted before a limit shrank must still get its session.
        yield max(self.size, self.in_use), self.clients
        if server := self.server:
            pools = sorted(server.pools, key=lambda pool: (pool.sessions <= 1, pool.turn[1]))
            yield max(server.size, server.in_use), [one for pool in pools for one in pool.clients]

    def close_excess(self) -> None:
        """Close the idle sessions that exceed a limit."""
        for limit, clients in self.session_limits():
            for _ in range(sum(each.count - each.closing for each in clients) - limit):
                self.close_one(clients)

    def close_one(self, clients: list[OpenSessions]) -> bool:
        """Start closing an idle session for one of `session_limits`; return False if none may."""
        return any(each.close_spare(even_pinned=self.is_strict) for each in clients)

    @property
    def turn(self) -> tuple[int, float]:
        """The sort key that decides which pool gets the server's next slot."""
        return self.in_use, self._admitted_at_s

    def admit_next(self) -> bool:
        """Admit one waiting call of the process with the fewest slots; return False if none may."""
        if self.in_use >= self.size or (self.server and self.server.in_use >= self.server.size):
            return False
        chosen = self._next_request() or self._next_in_turn()
        if chosen is None:
            return False
        self._is_requests_turn = not (self._is_requests_turn and chosen.is_interactive)
        queue = self._queues.pop(chosen)
        admitted = queue.popleft()
        self._waiting -= 1
        if queue:
            self._queues[chosen] = queue
        if not admitted.done():
            admitted.set_result(self._take(chosen))
        return True

    def _next_request(self) -> Caller | None:
        """Let a request pass hundreds of polls or schedules, but only for every other slot."""
        for caller in self._queues if self._is_requests_turn else ():
            if caller.is_interactive and caller.process not in self.calls and self._admits(caller):
                return caller
        return None

    def _next_in_turn(self) -> Caller | None:
        chosen = None
        for caller in self._queues:
            is_ahead = chosen is None or self.calls[caller.process] < self.calls[chosen.process]
            if is_ahead and self._admits(caller):
                chosen = caller
                if caller.process not in self.calls:
                    break
        return chosen

    def _free(self, caller: Caller) -> int:
        free = self.size - self.in_use
        if self._pin_slots and caller.process not in self._pin_slots:
            pinned = sum(process not in self.calls for process in self._pin_slots)
            # Pinned sessions leave a request one slot, unless that would make their number grow.
            is_exempt = caller.is_interactive and not self.is_strict and pinned <= self.size
            free = max(free - pinned, min(free, int(is_exempt)))
        return min(free, self.server.size - self.server.in_use) if self.server else free

    def _admits(self, caller: Caller) -> bool:
        free = self._free(caller)
        if free != 1:
            return free > 0
        is_crowded = self.server is not None and self.server.size - self.server.in_use == 1
        if not caller.process or (self.size == 1 and not is_crowded):
            return True
        was_quick = self._was_quick.get(caller)
        if caller.process in self.calls:
            return not self._is_shared and (bool(was_quick) or self.size <= _SMALL_POOL)
        if caller.is_interactive or caller.process in self._pin_slots:
            return True
        return not self._is_reserve_misused if was_quick is None else was_quick

    def _take(self, caller: Caller) -> Slot:
        return self._occupy(Slot(caller, _now_s(), is_reserve=self._free(caller) == 1))

    def _occupy(self, slot: Slot) -> Slot:
        self._admitted_at_s = slot.since_s
        self.calls[slot.caller.process] += 1
        self.in_use += 1
        if self.server is not None:
            self.server.in_use += 1
        return slot

    def _give_back(self, slot: Slot) -> None:
        decrement(self.calls, slot.caller.process)
        self.in_use -= 1
        has_shrunk = self.in_use >= self.size
        if self.server is not None:
            self.server.in_use -= 1
            has_shrunk |= self.server.in_use >= self.server.size
        if has_shrunk:
            self.close_excess()
        if self._waiting or self.server:
            self._admit_waiting()

    def _free_pin_slot(self, process: str) -> None:
        if timer := self._pin_slots.pop(process, None):
            timer.cancel()
            self._admit_waiting()

    def _admit_waiting(self) -> None:
        pools = self.server.pools if self.server else [self]
        waiting = [pool for pool in pools if pool.demand > pool.in_use]
        while waiting and any(pool.admit_next() for pool in sorted(waiting, key=lambda p: p.turn)):
            pass


@runtime_checkable
class PooledClient(Protocol):
    """A client whose triggers and sessions count towards its connection's slots."""

    def use_slots(self, slots: SlotPool) -> None:
        """Replace the client's own slots, before it is opened."""


def decrement[Key](counts: Counter[Key], key: Key) -> None:
    """Subtract one from a count, and remove it at zero."""
    counts[key] -= 1
    if not counts[key]:
        del counts[key]


def _now_s() -> float:
    return asyncio.get_running_loop().time()
