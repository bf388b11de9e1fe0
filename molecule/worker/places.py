"""Acquire and release a concurrency slot for each request to a connection with `at_once`.

The cluster decides whether a slot is free.

Invariant: a slot is released only when its request is no longer in flight. A request that is
cancelled midway keeps its slot until its timeout has passed, and the cluster then frees it.
"""

import asyncio
import contextlib
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from molecule.config import Limits
from molecule.engine.events import RequestHeld
from molecule.engine.instructions import PerformRequest
from molecule.model import cluster_time
from molecule.model.errors import MoleculeError
from molecule.model.execution import WaitReason
from molecule.model.gate import GatePolicy
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker import kernel
from molecule.worker.gates import Answered, NotSent, Permit, PermitOver, Send
from molecule.worker.kernel import Fenced
from molecule.worker.speaker import Speaker

_QUESTIONS: Final = 2
"""A request waits for a slot and then for a permit, and each wait may take `gate_wait_ms_max`. If
it takes longer, the slot is acquired again.
"""


def under_way_ms(leaves_ms: int, timeout_ms: int, *, settle_ms: int) -> int:
    """Return how long a request sent within `leaves_ms` may be in flight, in cluster time.

    The worker may be frozen for up to one lease between its last check and the first byte. The
    cluster adds that lease itself, because it knows the longest one.
    """
    return cluster_time.covering_ms(leaves_ms + settle_ms + timeout_ms) - settle_ms


@dataclass(slots=True)
class _Line:
    """The requests of this attempt at one gate."""

    under_way: int = 0
    waiting: deque[asyncio.Future[int]] = field(default_factory=deque)
    """Each waiter receives the number of a slot that another request has finished with, or 0 if
    none is coming.
    """

    def hand_over(self, number: int) -> bool:
        """Give a slot to the first waiter; return False if there is none."""
        while self.waiting:
            future = self.waiting.popleft()
            if not future.done():
                future.set_result(number)
                return True
        return False

    async def next(self, until_s: float) -> int:
        """Wait for another request's slot; return 0 on timeout."""
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self.waiting.append(future)
        try:
            async with asyncio.timeout_at(until_s):
                return await future
        except TimeoutError:
            # The slot may have arrived at the same moment as the timeout.
            return future.result() if future.done() and not future.cancelled() else 0


class Places:
    """Manages the concurrency slots of one attempt; `settle_ms` is the lease plus margin.

    Concurrent requests pass their slots to each other, so that a `foreach` does not rejoin the end
    of the queue for every document.
    """

    def __init__(
        self, speaker: Speaker, order: w.RunExecution, limits: Limits, *, settle_ms: int
    ) -> None:
        self._speaker = speaker
        self._order = order
        self._wait_ms = limits.gate_wait_ms_max
        self._settle_ms = settle_ms
        self._number = 0
        self._lines: defaultdict[str, _Line] = defaultdict(_Line)

    async def through(
        self, item: PerformRequest, gate: GatePolicy, send: Send, *, now_ms: Callable[[], int]
    ) -> Answered | NotSent:
        """Send the request in a slot and return its outcome, or `RequestHeld` if none is free."""
        until_s = asyncio.get_running_loop().time() + self._wait_ms / 1_000
        while True:
            asked_us = kernel.boottime_us()
            taken = await self._take(item, gate, until_s=until_s)
            if isinstance(taken, WaitReason):
                return RequestHeld(item.call, now_ms(), taken, gate.connection)
            line = self._lines[gate.connection]
            line.under_way += 1
            try:
                event = await send(Permit(asked_us + self._wait_ms * _QUESTIONS * 1_000))
            except PermitOver:
                await self._leave(line, gate, taken)
                continue
            await self._leave(line, gate, taken)
            return event

    async def _take(
        self, item: PerformRequest, gate: GatePolicy, *, until_s: float
    ) -> int | WaitReason:
        """Return the number of an acquired slot, or the reason why none is available."""
        line, handed = self._lines[gate.connection], 0
        while True:
            self._number += 1
            taken = self._place(item, gate, number=self._number, gives=handed)
            try:
                async with asyncio.timeout_at(until_s):
                    outcome = await self._speaker.ask(c.Command(version=1, take_place=taken))
            except TimeoutError:
                # The acquisition may still be committed, in which case this release follows it.
                await self._give_back(gate, taken.number)
                outcome = w.WordOutcome(code=WaitReason.AT_ONCE.value)
            if outcome.applied:
                return taken.number
            if handed:
                await self._give_back(gate, handed)
                if not line.under_way:
                    while line.hand_over(0):
                        pass
            is_full = outcome.code == WaitReason.AT_ONCE
            handed = await line.next(until_s) if is_full and line.under_way else 0
            if not handed:
                return _REASONS.get(outcome.code, WaitReason.AT_ONCE)

    def _place(
        self, item: PerformRequest, gate: GatePolicy, *, number: int, gives: int
    ) -> c.TakePlace:
        leaves_ms = self._wait_ms * _QUESTIONS
        return c.TakePlace(
            environment=self._order.environment,
            connection=gate.connection,
            execution=self._order.execution,
            token=self._order.token,
            number=number,
            under_way_ms=under_way_ms(leaves_ms, item.timeout_ms, settle_ms=self._settle_ms),
            gives=gives,
        )

    async def _leave(self, line: _Line, gate: GatePolicy, number: int) -> None:
        line.under_way -= 1
        if not line.hand_over(number):
            await self._give_back(gate, number)

    async def _give_back(self, gate: GatePolicy, number: int) -> None:
        given = c.GivePlace(
            environment=self._order.environment,
            connection=gate.connection,
            execution=self._order.execution,
            token=self._order.token,
            number=number,
        )
        # If the release fails, the slot is freed automatically when the request would have timed
        # out.
        with contextlib.suppress(MoleculeError, Fenced, TimeoutError):
            async with asyncio.timeout(self._wait_ms / 1_000):
                await self._speaker.ask(c.Command(version=1, give_place=given))


_REASONS: Final = {
    reason.value: reason for reason in (WaitReason.BREAKER, WaitReason.CONNECTION_PAUSED)
}
