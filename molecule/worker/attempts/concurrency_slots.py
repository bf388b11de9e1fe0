"""Acquire and release a concurrency slot for each request to a connection with `concurrency`.

The cluster decides whether a slot is free.

Invariant: a slot is released only when its request is no longer in flight. A request that is
cancelled midway keeps its slot until its timeout has passed, and the cluster then frees it.
"""

import asyncio
import contextlib
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from molecule.config import Limits
from molecule.engine.protocol.events import RequestHeld
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.errors import MoleculeError
from molecule.model.runtime import clock_slew
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.settings.connection_gate_policy import GatePolicy
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.connection_gates import Answered, NotSent, Permit, PermitExpired, Send
from molecule.worker.attempts.slot_extension import ExtensibleSlot
from molecule.worker.node_client import kernel_lease
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.kernel_lease import Fenced

_GATE_WAITS: Final = 2
"""The number of waits before a request is sent: one for a concurrency slot, then one for the
connection gate's permit. Each may take `gate_wait_ms_max`. If they take longer, the slot is
acquired again.
"""


def under_way_ms(leaves_ms: int, timeout_ms: int, *, settle_ms: int) -> int:
    """Return how long a request sent within `leaves_ms` may be in flight, in cluster time.

    The worker may be frozen for up to one lease between its last check and the first byte. The
    cluster adds that lease itself, because it knows the longest one.
    """
    return clock_slew.with_slew_margin_ms(leaves_ms + settle_ms + timeout_ms) - settle_ms


@dataclass(slots=True)
class _SlotQueue:
    """One attempt's requests that hold or wait for a concurrency slot of one connection gate."""

    in_flight: int = 0
    waiting: deque[asyncio.Future[int]] = field(default_factory=deque)
    """One future per waiting request. It receives the number of a slot that another request has
    finished with, or 0 if no slot will be passed on.
    """

    def hand_over(self, number: int) -> bool:
        """Give a slot to the first waiter; return False if there is none."""
        while self.waiting:
            future = self.waiting.popleft()
            if not future.done():
                future.set_result(number)
                return True
        return False

    async def wait_for_slot(self, until_s: float) -> int:
        """Wait for another request's slot; return 0 on timeout."""
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self.waiting.append(future)
        try:
            async with asyncio.timeout_at(until_s):
                return await future
        except TimeoutError:
            # The slot may have arrived at the same moment as the timeout.
            return future.result() if future.done() and not future.cancelled() else 0


class ConcurrencySlots:
    """Manages the concurrency slots of one attempt; `settle_ms` is the lease plus margin.

    Concurrent requests pass their slots to each other, so that a `foreach` does not rejoin the end
    of the queue for every document.
    """

    def __init__(
        self, assignment: AssignmentClient, order: w.RunExecution, limits: Limits, *, settle_ms: int
    ) -> None:
        self._assignment = assignment
        self._order = order
        self._wait_ms = limits.gate_wait_ms_max
        self._settle_ms = settle_ms
        self._number = 0
        self._queues: defaultdict[str, _SlotQueue] = defaultdict(_SlotQueue)

    async def send_through(
        self, item: PerformRequest, gate: GatePolicy, send: Send, *, now_ms: Callable[[], int]
    ) -> Answered | NotSent:
        """Send the request in a slot and return its outcome, or `RequestHeld` if none is free."""
        until_s = asyncio.get_running_loop().time() + self._wait_ms / 1_000
        while True:
            requested_us = kernel_lease.boottime_us()
            slot = await self._acquire(item, gate, until_s=until_s)
            if isinstance(slot, WaitReason):
                return RequestHeld(item.call, now_ms(), slot, gate.connection)
            queue = self._queues[gate.connection]
            queue.in_flight += 1
            until_us = requested_us + self._wait_ms * _GATE_WAITS * 1_000
            try:
                if not self._order.is_volatile:
                    held = ExtensibleSlot(until_us, partial(self._extend, item, gate, slot))
                    event = await held.hold(send(Permit(until_us, (held,))))
                else:
                    event = await send(Permit(until_us))
            except PermitExpired:
                await self._pass_or_release(queue, gate, slot)
                continue
            await self._pass_or_release(queue, gate, slot)
            return event

    async def _acquire(
        self, item: PerformRequest, gate: GatePolicy, *, until_s: float
    ) -> int | WaitReason:
        """Return the number of an acquired slot, or the reason why none is available."""
        queue, inherited = self._queues[gate.connection], 0
        leaves_ms = self._wait_ms * _GATE_WAITS
        while True:
            self._number += 1
            command = self._take_command(
                item, gate, leaves_ms, number=self._number, gives=inherited
            )
            try:
                async with asyncio.timeout_at(until_s):
                    outcome = await self._assignment.ask(c.Command(version=1, take_place=command))
            except TimeoutError:
                # The acquisition may still be committed, in which case this release follows it.
                await self._release(gate, command.number)
                outcome = w.WordOutcome(code=WaitReason.AT_ONCE.value)
            if outcome.applied:
                return command.number
            if inherited:
                await self._release(gate, inherited)
                if not queue.in_flight:
                    while queue.hand_over(0):
                        pass
            is_full = outcome.code == WaitReason.AT_ONCE
            inherited = await queue.wait_for_slot(until_s) if is_full and queue.in_flight else 0
            if not inherited:
                return _REASONS.get(outcome.code, WaitReason.AT_ONCE)

    async def _extend(self, item: PerformRequest, gate: GatePolicy, number: int) -> int:
        """Extend a slot. Return the last moment at which a timeout may start, or 0 if refused."""
        requested_us = kernel_lease.boottime_us()
        leaves_ms = max(self._wait_ms * _GATE_WAITS, item.timeout_ms // 2)
        command = self._take_command(item, gate, leaves_ms, number=number, gives=number)
        outcome = await self._assignment.ask(c.Command(version=1, take_place=command))
        return requested_us + leaves_ms * 1_000 if outcome.applied else 0

    def _take_command(
        self, item: PerformRequest, gate: GatePolicy, leaves_ms: int, *, number: int, gives: int
    ) -> c.TakePlace:
        return c.TakePlace(
            environment=self._order.environment,
            connection=gate.connection,
            execution=self._order.execution,
            token=self._order.token,
            number=number,
            under_way_ms=under_way_ms(leaves_ms, item.timeout_ms, settle_ms=self._settle_ms),
            gives=gives,
        )

    async def _pass_or_release(self, queue: _SlotQueue, gate: GatePolicy, number: int) -> None:
        queue.in_flight -= 1
        if not queue.hand_over(number):
            await self._release(gate, number)

    async def _release(self, gate: GatePolicy, number: int) -> None:
        command = c.GivePlace(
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
                await self._assignment.ask(c.Command(version=1, give_place=command))


_REASONS: Final = {
    reason.value: reason for reason in (WaitReason.BREAKER, WaitReason.CONNECTION_PAUSED)
}
