"""A workload with one idempotent effect and one `once` effect per execution."""

from collections.abc import Mapping
from typing import Final

from chaos.runner.client import succeeded
from chaos.workloads.base import (
    WorkloadContext,
    declare_idempotent,
    declare_once,
    idempotent_step,
    once_step,
    process_header,
    run_clients,
)
from molecule.chaos.history.header import DeclaredProcess

_CLIENTS: Final = 4
_PAUSE_S: Final = (0.1, 0.7)
_REPEATS: Final = 0.1


class Orders:
    """Runs clients that submit with retries and sometimes resend an accepted submission."""

    name = "orders"

    def processes(self) -> Mapping[str, str]:
        """Return the `orders` process: an idempotent reservation, then a `once` charge."""
        return {
            "orders": process_header("orders")
            + "steps:\n"
            + idempotent_step("reserve")
            + once_step("charge")
        }

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare both steps."""
        return {
            "orders": DeclaredProcess(
                steps=(*declare_idempotent("reserve"), *declare_once("charge"))
            )
        }

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a throughput that clients reach even if every fault delays them."""
        count = int(minutes * 60)
        return {"submissions": count, "completed": count, "effects": 2 * count}

    async def run(self, context: WorkloadContext) -> None:
        """Run all clients."""
        names = (f"orders {number}" for number in range(_CLIENTS))
        await run_clients(context, self._client, names)

    async def _client(self, context: WorkloadContext, name: str) -> None:
        client = context.client(name)
        while not context.stopping.is_set():
            key = context.unique_name("order")
            answered = await context.submit_with_retries(client, "orders", key, {"name": key})
            if succeeded(answered) and client.rng.random() < _REPEATS:
                await client.submit("orders", key, {"name": key})
            await context.pause(client.rng.uniform(*_PAUSE_S))
