"""A workload with one idempotent effect and one `once` effect per execution."""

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

_CLIENTS: Final = 4
_PAUSE_S: Final = (0.1, 0.7)
_REPEATS: Final = 0.1


class Orders:
    """Runs clients that submit with retries and sometimes resend an accepted submission."""

    name = "orders"

    def processes(self) -> Mapping[str, str]:
        """Return the `orders` process: an idempotent reservation, then a `once` charge."""
        return {"orders": head("orders") + "steps:\n" + keyed("reserve") + once("charge")}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare both steps."""
        return {
            "orders": DeclaredProcess(steps=(*declared_keyed("reserve"), *declared_once("charge")))
        }

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a throughput that clients reach even if every fault delays them."""
        count = int(minutes * 60)
        return {"submissions": count, "completed": count, "effects": 2 * count}

    async def run(self, scene: Scene) -> None:
        """Run all clients."""
        names = (f"orders {number}" for number in range(_CLIENTS))
        await together(scene, self._client, names)

    async def _client(self, scene: Scene, name: str) -> None:
        client = scene.client(name)
        while not scene.stopping.is_set():
            key = scene.name("order")
            answered = await scene.insist(client, "orders", key, {"name": key})
            if happened(answered) and client.rng.random() < _REPEATS:
                await client.submit("orders", key, {"name": key})
            await scene.pause(client.rng.uniform(*_PAUSE_S))
