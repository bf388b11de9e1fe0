"""A workload whose executions share concurrency keys (lanes) and must run in order."""

import asyncio
from collections.abc import Mapping
from typing import Final

from chaos.workloads.base import IN_LANES, WorkloadContext, declare_once, once_step, process_header
from molecule.chaos.history.header import DeclaredProcess

_KEYS: Final = 3
_PAUSE_S: Final = (0.2, 1.2)


class Lanes:
    """Runs one client per concurrency key, and one more client that uses all keys."""

    name = "lanes"

    def processes(self) -> Mapping[str, str]:
        """Return the `lanes` process, which runs one execution per key at a time."""
        return {"lanes": process_header("lanes", options=IN_LANES) + "steps:\n" + once_step("note")}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare an ordered process with one effect."""
        return {"lanes": DeclaredProcess(steps=declare_once("note"), ordered=True)}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of executions that followed another with the same key."""
        return {"ordered_executions": int(20 * minutes)}

    async def run(self, context: WorkloadContext) -> None:
        """Run all clients."""
        async with asyncio.TaskGroup() as group:
            for number in range(_KEYS + 1):
                group.create_task(self._client(context, number))

    async def _client(self, context: WorkloadContext, number: int) -> None:
        client = context.client(f"lanes {number}")
        while not context.stopping.is_set():
            lane = f"lane{number if number < _KEYS else client.rng.randrange(_KEYS)}"
            key = context.unique_name("note")
            value = {"name": key, "lane": lane}
            await context.submit_with_retries(client, "lanes", key, value, order_key=lane)
            await context.pause(client.rng.uniform(*_PAUSE_S))
