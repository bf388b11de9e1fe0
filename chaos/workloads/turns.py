"""A workload that cancels running executions; the next with that key must not overlap."""

from collections.abc import Mapping
from typing import Final

from chaos.runner.client import Client, succeeded
from chaos.workloads.base import (
    WorkloadContext,
    declare_idempotent,
    idempotent_step,
    process_header,
    run_clients,
)
from molecule.chaos.history.header import DeclaredProcess
from molecule.chaos.history.records import Answered

_KEYS: Final = 3
_STEPS: Final = tuple(f"slow_turn{number}" for number in range(1, 6))
_CANCELLED: Final = 0.5
_CANCEL_AFTER_S: Final = (0.2, 1.5)
_PAUSE_S: Final = (0.2, 1.5)


class Turns:
    """Submits two executions per key at a time, so that one waits behind the cancelled one."""

    name = "turns"

    def processes(self) -> Mapping[str, str]:
        """Return the `turns` process: a few slow steps, one execution per key at a time."""
        options = "{concurrency: {by: turn, limit: 1, on_park: block}}"
        steps = "".join(idempotent_step(step) for step in _STEPS)
        return {"turns": process_header("turns", options=options) + "steps:\n" + steps}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare an ordered process that runs all steps and returns its input."""
        steps = declare_idempotent(*_STEPS)
        return {"turns": DeclaredProcess(steps=steps, ordered=True, gives_back=True)}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of ordered and of cancelled executions."""
        return {"ordered_executions": int(5 * minutes), "cancelled": int(2 * minutes)}

    async def run(self, context: WorkloadContext) -> None:
        """Run one client per key."""
        names = (f"turn{number}" for number in range(_KEYS))
        await run_clients(context, self._client, names)

    async def _client(self, context: WorkloadContext, turn: str) -> None:
        client = context.client(turn)
        while not context.stopping.is_set():
            first, second = context.unique_name("turn"), context.unique_name("turn")
            response = await self._submit(context, client, first, turn=turn)
            await self._submit(context, client, second, turn=turn)
            if succeeded(response) and client.rng.random() < _CANCELLED:
                await context.pause(client.rng.uniform(*_CANCEL_AFTER_S))
                await client.cancel(response.execution)
            # Resubmit the same key and wait for it, so that the client cannot outpace the cluster.
            await self._submit(context, client, second, turn=turn, wait="15s")
            await context.pause(client.rng.uniform(*_PAUSE_S))

    async def _submit(
        self, context: WorkloadContext, client: Client, key: str, *, turn: str, wait: str = ""
    ) -> Answered:
        value = {"name": key, "turn": turn}
        return await context.submit_with_retries(
            client, "turns", key, value, order_key=turn, wait=wait
        )
