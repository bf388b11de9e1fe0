"""A workload of long executions that checkpoint after each step; some are cancelled."""

from collections.abc import Mapping
from typing import Final

from chaos.declared import DeclaredProcess
from chaos.runner.client import happened
from chaos.workloads.workload import (
    Scene,
    declared_keyed,
    declared_once,
    head,
    keyed,
    once,
    together,
)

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
        legs = "".join(keyed(leg) for leg in _LEGS)
        return {"journeys": head("journeys") + "steps:\n" + legs + once("arrive")}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare all steps."""
        steps = (*declared_keyed(*_LEGS), *declared_once("arrive"))
        return {"journeys": DeclaredProcess(steps=steps)}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require that some executions failed over to another node."""
        return {"moved_executions": max(1, int(minutes))}

    async def run(self, scene: Scene) -> None:
        """Run all clients."""
        names = (f"journeys {number}" for number in range(_CLIENTS))
        await together(scene, self._client, names)

    async def _client(self, scene: Scene, name: str) -> None:
        client = scene.client(name)
        while not scene.stopping.is_set():
            key = scene.name("journey")
            answered = await scene.insist(client, "journeys", key, {"name": key})
            if happened(answered) and client.rng.random() < _CANCELLED:
                await scene.pause(client.rng.uniform(*_CANCEL_AFTER_S))
                await client.cancel(answered.execution)
            await scene.pause(client.rng.uniform(*_PAUSE_S))
