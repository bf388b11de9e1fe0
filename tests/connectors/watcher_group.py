"""Run several triggers concurrently, on one simulated clock."""

import asyncio
from collections.abc import Hashable
from typing import Any, Self

from molecule.component.triggering import Trigger
from tests.components.trigger_fakes import Cluster, Context


class WatcherGroup:
    def __init__(self) -> None:
        self.now_ms = 0
        self.sleepers: dict[asyncio.Event, int] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._clusters: list[Cluster] = []

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def start(self, trigger: Trigger, client: Any, connection_key: Hashable) -> None:
        self._clusters.append(Cluster(finished=True))
        context = _Context(self._clusters[-1], client, process=f"p{len(self._tasks)}")
        context.connection_key, context.watchers = connection_key, self
        self._tasks.append(asyncio.create_task(trigger.run(context)))

    def values(self) -> list[list[Any]]:
        """Return the documents that each trigger submitted."""
        return [cluster.values() for cluster in self._clusters]

    async def advance(self, duration_ms: int) -> None:
        """Let time pass. The clock stops while any trigger is working."""
        end_ms = self.now_ms + duration_ms
        while True:
            while len(self.sleepers) < len(self._tasks):
                ended, _ = await asyncio.wait(self._tasks, timeout=0.002)
                assert not [task.result() for task in ended]
            self.now_ms = min(end_ms, *self.sleepers.values())
            due = [event for event, at_ms in self.sleepers.items() if at_ms <= self.now_ms]
            if not due:
                return
            for event in due:
                del self.sleepers[event]
                event.set()


class _Context(Context):
    watchers: WatcherGroup

    def now_ms(self) -> int:
        return self.watchers.now_ms

    async def wait(self, seconds: float) -> None:
        event = asyncio.Event()
        self.watchers.sleepers[event] = self.now_ms() + round(seconds * 1000)
        await event.wait()
