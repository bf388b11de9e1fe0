"""A workload of synchronous HTTP callers that wait for their results."""

from collections.abc import Mapping
from typing import Final

from chaos.declared import DeclaredProcess
from chaos.workloads.workload import Scene, declared_keyed, head, keyed, together

_CLIENTS: Final = 3
_PAUSE_S: Final = (0.1, 0.8)


class Callers:
    """Lets the checkers compare the result that a caller received with the final state."""

    name = "callers"

    def processes(self) -> Mapping[str, str]:
        """Return the `callers` process, which has one idempotent step."""
        return {"callers": head("callers") + "steps:\n" + keyed("look")}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare the step, and that the process returns its input."""
        return {"callers": DeclaredProcess(steps=declared_keyed("look"), gives_back=True)}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require no additional coverage."""
        del minutes
        return {}

    async def run(self, scene: Scene) -> None:
        """Run all callers."""
        names = (f"callers {number}" for number in range(_CLIENTS))
        await together(scene, self._caller, names)

    async def _caller(self, scene: Scene, name: str) -> None:
        client = scene.client(name)
        while not scene.stopping.is_set():
            key = scene.name("call")
            await scene.insist(client, "callers", key, {"name": key}, wait="15s")
            await scene.pause(client.rng.uniform(*_PAUSE_S))
