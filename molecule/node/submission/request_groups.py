"""Gather the requests that wait at a busy listener, so that they are accepted together.

Invariant: no request waits for a group to fill. It waits only while earlier requests of its
listener are in progress, and for at most `_HOLD_S_MAX`.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from molecule.model.errors import BrokenInvariant
from molecule.model.runtime.shared_requests import GROUP_SIZE_MAX
from molecule.wire.v1 import door_pb2 as d

_ALONE_MAX: Final = 3
"""So few concurrent requests would gain too little from each other."""
_HOLD_S_MIN: Final = 0.02
_HOLD_S_MAX: Final = 0.1
_BUSY_S: Final = 0.1
"""For this long after a group, the callers that come back together form the next one."""

type _Group[Result] = list[tuple[d.SubmitRequest, asyncio.Future[Result | None]]]


@dataclass(slots=True)
class _Listener[Result]:
    in_progress: int = 0
    """The requests that have been let through, and have no response yet."""
    waiting: _Group[Result] = field(default_factory=list)
    timer: asyncio.Handle | None = None
    busy_until_s: float = 0.0
    hold_s: float = _HOLD_S_MIN
    """Half of the time that the last group took to be accepted, within the bounds.

    A saturated cluster is slow to accept groups, and a fixed hold would send it many small ones.
    """


class RequestGroups[Result]:
    """Passes groups to `accept`, which returns None for each request that must go on alone."""

    def __init__(
        self, accept: Callable[[Sequence[d.SubmitRequest]], Awaitable[Sequence[Result | None]]]
    ) -> None:
        self._accept, self._alone_max = accept, _ALONE_MAX
        self._listeners: dict[tuple[str, str, str], _Listener[Result]] = {}
        self._tasks: asyncio.TaskGroup | None = None

    async def run(self) -> None:
        """Host the groups, which outlive any one caller, until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            self._tasks = tasks
            try:
                await asyncio.Event().wait()
            finally:
                self._tasks = None

    @contextlib.contextmanager
    def joining(self, request: d.SubmitRequest) -> Iterator[asyncio.Future[Result | None] | None]:
        """Count a request until it has its response, and yield the result of its group, if any."""
        name, loop = (
            (request.environment, request.process, request.listener),
            asyncio.get_running_loop(),
        )
        if (listener := self._listeners.get(name)) is None:
            listener = self._listeners[name] = _Listener()
        is_quiet = listener.in_progress < self._alone_max and loop.time() >= listener.busy_until_s
        result: asyncio.Future[Result | None] | None = None
        if is_quiet and not listener.waiting:
            listener.in_progress += 1
        else:
            result = loop.create_future()
            listener.waiting.append((request, result))
            if len(listener.waiting) == GROUP_SIZE_MAX:
                self._release(listener)
            elif listener.timer is None and listener.in_progress:
                listener.timer = loop.call_later(listener.hold_s, self._release, listener)
            elif listener.timer is None:
                listener.timer = loop.call_soon(self._release, listener)
        try:
            yield result
        finally:
            # A caller may leave before its group is released.
            is_unreleased = (
                result is not None
                and result.cancelled()
                and any(one is result for _, one in listener.waiting)
            )
            if is_unreleased:
                listener.waiting = [one for one in listener.waiting if one[1] is not result]
            else:
                listener.in_progress -= 1
            if listener.waiting and not listener.in_progress:
                self._release(listener)

    def _release(self, listener: _Listener[Result]) -> None:
        if listener.timer is not None:
            listener.timer.cancel()
        group, listener.waiting, listener.timer = listener.waiting, [], None
        listener.in_progress += len(group)
        if len(group) > 1 and self._tasks is not None:
            listener.busy_until_s = asyncio.get_running_loop().time() + _BUSY_S
            self._tasks.create_task(self._run(listener, group))
        else:
            _deliver(group, [None] * len(group))

    async def _run(self, listener: _Listener[Result], group: _Group[Result]) -> None:
        now_s = asyncio.get_running_loop().time
        started_s = now_s()
        try:
            results = await self._accept([request for request, _ in group])
        except (Exception, BrokenInvariant) as error:  # noqa: BLE001  # each caller gets the error
            for _, future in group:
                if not future.done():
                    future.set_exception(error)
        else:
            listener.hold_s = min(max((now_s() - started_s) / 2, _HOLD_S_MIN), _HOLD_S_MAX)
            _deliver(group, results)


def _deliver[Result](group: _Group[Result], results: Sequence[Result | None]) -> None:
    for (_, future), result in zip(group, results, strict=True):
        if not future.done():
            future.set_result(result)
