"""A workload of synchronous HTTP callers that wait for their results."""

from collections.abc import Mapping
from typing import Final

from chaos.workloads.base import (
    WorkloadContext,
    declare_idempotent,
    idempotent_step,
    process_header,
    run_clients,
)
from molecule.chaos.history.header import DeclaredProcess

_CLIENTS: Final = 3
_PAUSE_S: Final = (0.1, 0.8)


class Callers:
    """Lets the checkers compare the result that a caller received with the final state."""

    name = "callers"

    def processes(self) -> Mapping[str, str]:
        """Return the `callers` process, which has one idempotent step."""
        return {"callers": process_header("callers") + "steps:\n" + idempotent_step("look")}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare the step, and that the process returns its input."""
        return {"callers": DeclaredProcess(steps=declare_idempotent("look"), gives_back=True)}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require no additional coverage."""
        del minutes
        return {}

    async def run(self, context: WorkloadContext) -> None:
        """Run all callers."""
        names = (f"callers {number}" for number in range(_CLIENTS))
        await run_clients(context, self._caller, names)

    async def _caller(self, context: WorkloadContext, name: str) -> None:
        client = context.client(name)
        while not context.stopping.is_set():
            key = context.unique_name("call")
            await context.submit_with_retries(client, "callers", key, {"name": key}, wait="15s")
            await context.pause(client.rng.uniform(*_PAUSE_S))
