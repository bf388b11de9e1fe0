"""Send the independent reads of a step before their turn, so that they share their round trips.

The engine still asks for one request after another, and gets each outcome in that order.

The target may refuse concurrent requests, so a request that fails among others is
sent again alone, without using up a try, unless its record does not exist.
"""

import asyncio
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any, Final

from molecule.component.contract import Request
from molecule.engine.protocol.events import Event, RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import EffectKey
from molecule.support.concurrency.abandoned_tasks import discard
from molecule.worker.attempts.request_sender import RequestSender
from molecule.worker.runtime.opened_process import OpenedProcess

_READS_MAX: Final = 64
"""The bound on a step's unclaimed replies, which a failed iteration of a loop leaves behind."""
_TIMEOUT_SHARE: Final = 4
_RETRY_AFTER_MS_MAX: Final = 5_000
"""The engine handles longer waits, because it can release the worker's slot."""
_NOT_FOUND: Final = frozenset({"http_404", "http_410", "not_found"})


@dataclass(slots=True)
class _StepReads:
    """The early reads of one step, in all iterations of the loops around it."""

    early: dict[EffectKey, tuple[Request, asyncio.Task[Event]]] = field(default_factory=dict)
    window: int = 0
    """The number of requests that may be in flight. It is 0 until one has been timed."""


class EarlyReads:
    """Wraps the sender of one attempt. Each early read passes all checks of an ordinary request."""

    def __init__(self, sender: RequestSender, now_ms: Callable[[], int]) -> None:
        self._sender, self._now_ms = sender, now_ms
        self._steps: dict[str, _StepReads] = {}
        self._calls = count(-2, -1)
        """Numbers that no call of the engine or the runner has."""

    def perform(self, item: PerformRequest, opened: OpenedProcess) -> Coroutine[Any, Any, Event]:
        """Return the outcome of a request, and start those that follow it."""
        if item.following or item.step.path in self._steps:
            return self._perform(item, opened)
        return self._sender.perform(item, opened)

    def close(self) -> None:
        """Cancel the reads that the engine has not asked for."""
        while self._steps:
            for _, task in self._steps.popitem()[1].early.values():
                discard(task)

    async def _perform(self, item: PerformRequest, opened: OpenedProcess) -> Event:
        reads = self._steps.setdefault(item.step.path, _StepReads())
        if not reads.window:
            return await self._measure(reads, item, opened)
        began_ns = time.perf_counter_ns()
        request, task = reads.early.pop(item.effect_key, (None, None))
        if task is not None and request is not item.request:
            await task  # A `try` has run the step again, which needs current data.
            task = None
        self._start_following(reads, item, opened, is_sent=task is not None)
        if task is None and (reads.window == 1 or not reads.early):
            return await self._sender.perform(item, opened)
        event = await (task or self._sender.perform(replace(item, waits_for_target=False), opened))
        is_own = isinstance(event, RequestFailed) and event.failure.code in _NOT_FOUND
        if not (is_own or isinstance(event, RequestPerformed)):
            event = await self._repeat_alone(reads, item, opened, event)
        if not isinstance(event, RequestPerformed | RequestFailed):
            return event
        waited_us = (time.perf_counter_ns() - began_ns) // 1_000
        return replace(event, call=item.call, at_ms=self._now_ms(), duration_us=waited_us)

    async def _measure(
        self, reads: _StepReads, item: PerformRequest, opened: OpenedProcess
    ) -> Event:
        """Send a request alone, and choose the window from its time."""
        event = await self._sender.perform(item, opened)
        if isinstance(event, RequestPerformed) and not reads.window:
            reads.window = 1
            with suppress(MoleculeError):  # The next request reports it.
                if not getattr(await opened.client_of(item.step), "needs_sequential_calls", False):
                    # A server that answers one request at a time must still finish them in time.
                    allowed_us = item.timeout_ms * 1_000 // _TIMEOUT_SHARE
                    reads.window = max(1, allowed_us // max(1, event.duration_us))
        return event

    def _start_following(
        self, reads: _StepReads, item: PerformRequest, opened: OpenedProcess, *, is_sent: bool
    ) -> None:
        pool = opened.pool(item.step.connection)
        if pool is None or self._sender.is_gated(item, opened):
            return
        # Early reads take only free slots, so that they do not queue in front of other work.
        busy = max(pool.demand, sum(not task.done() for _, task in reads.early.values()))
        free = min(pool.size - busy - (not is_sent), _READS_MAX - len(reads.early))
        earlier = [item.request]
        for request, key in item.following[: reads.window - 1]:
            if key not in reads.early:
                # Equal requests may have different results, as with a counter.
                if free <= 0 or request in earlier:
                    return
                early = replace(
                    item,
                    call=next(self._calls),
                    request=request,
                    effect_key=key,
                    waits_for_target=False,
                )
                reads.early[key] = request, asyncio.create_task(self._sender.perform(early, opened))
                free -= 1
            earlier.append(request)

    async def _repeat_alone(
        self, reads: _StepReads, item: PerformRequest, opened: OpenedProcess, first: Event
    ) -> Event:
        """Find out whether a request failed because of the others, and stop sending early if so."""
        window, reads.window = reads.window, 1
        if reads.early:
            await asyncio.wait([task for _, task in reads.early.values()])
        if isinstance(first, RequestFailed):
            left_ms = first.at_ms + first.failure.after_ms - self._now_ms()
            if left_ms > _RETRY_AFTER_MS_MAX:
                return first
            await asyncio.sleep(max(0, left_ms) / 1_000)
        event = await self._sender.perform(item, opened)
        if isinstance(event, RequestFailed) and _is_lasting(event.failure):
            reads.window = window
        return event


def _is_lasting(failure: Failure) -> bool:
    """Return whether an error concerns one document, and would recur if it were sent again."""
    is_final = failure.error_class in (ErrorClass.PERMANENT, ErrorClass.DATA, ErrorClass.LIMIT)
    return is_final and failure.blame in (None, Blame.RECORD) and not failure.is_login_rejected
