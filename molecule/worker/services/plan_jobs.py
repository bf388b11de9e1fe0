"""Run the plans of undeployed syncs in the background, because they outlast any request."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, Final

from molecule.model.errors import Conflict
from molecule.support.concurrency.polled_jobs import PolledJobs

_RUNNING_MAX: Final = 4


class PlanJobs(PolledJobs[dict[str, Any]]):
    """The plans of one worker."""

    def __init__(self, group: asyncio.TaskGroup, *, wait_s: float = 10.0) -> None:
        super().__init__(wait_s=wait_s, keep_s=60.0)
        self._group = group

    async def answer(
        self, key: bytes, view: dict[str, Any], fill: Callable[[], Coroutine[Any, Any, None]]
    ) -> dict[str, Any]:
        """Poll a plan, after starting it if this worker lacks it. `fill` must not raise."""
        if key not in self:
            if self.running >= _RUNNING_MAX:
                raise Conflict(f"{_RUNNING_MAX} plans are already running; try again in a minute")
            self.add(key, view, self._group.create_task(fill()))
        return await self.poll(key)
