"""A workload of long executions that checkpoint after each step; some are cancelled."""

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

_LEGS: Final = tuple(f"slow{number}" for number in range(1, 9))
_CLIENTS: Final = 3
_CANCELLED: Final = 0.2
_PAUSE_S: Final = (0.5, 2.0)
_CANCEL_AFTER_S: Final = (0.1, 3.0)


class Journeys:
    """Keeps each execution running for seconds, so that most faults hit some of them."""

    name = "journeys"

    def processes(self) -> Mapping[str, str]:
        """Return the `journeys` process: eight slow idempotent steps, then a `once` step."""
        legs = "".join(idempotent_step(leg) for leg in _LEGS)
        return {"journeys": process_header("journeys") + "steps:\n" + legs + once_step("arrive")}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare all steps."""
        steps = (*declare_idempotent(*_LEGS), *declare_once("arrive"))
        return {"journeys": DeclaredProcess(steps=steps)}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require that some executions failed over to another node."""
        return {"moved_executions": max(1, int(minutes))}

    async def run(self, context: WorkloadContext) -> None:
        """Run all clients."""
        names = (f"journeys {number}" for number in range(_CLIENTS))
        await run_clients(context, self._client, names)

    async def _client(self, context: WorkloadContext, name: str) -> None:
        client = context.client(name)
        while not context.stopping.is_set():
            key = context.unique_name("journey")
            answered = await context.submit_with_retries(client, "journeys", key, {"name": key})
            if succeeded(answered) and client.rng.random() < _CANCELLED:
                await context.pause(client.rng.uniform(*_CANCEL_AFTER_S))
                await client.cancel(answered.execution)
            await context.pause(client.rng.uniform(*_PAUSE_S))
