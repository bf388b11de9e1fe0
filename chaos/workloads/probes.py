"""A workload that submits at a fixed rate to measure outages.

Each probe times out after a second and is independent of the others. A node that blocks its callers
while it looks for a leader therefore cannot hide that the other nodes are available.
"""

import asyncio
from collections.abc import Mapping
from typing import Final

from chaos.declared import DeclaredProcess
from chaos.runner.client import Client
from chaos.workloads.workload import Scene, head

_EVERY_S: Final = 0.2
_TIMEOUT_S: Final = 1.0


class Probes:
    """Sends five submissions per second, each to a random node."""

    name = "probes"

    def processes(self) -> Mapping[str, str]:
        """Return the `probes` process, which only writes a log line."""
        return {"probes": head("probes") + "steps:\n"}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare that the process does not call the target."""
        return {"probes": DeclaredProcess()}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require that half of the probes are accepted."""
        return {"submissions": int(minutes * 60 / _EVERY_S / 2)}

    async def run(self, scene: Scene) -> None:
        """Send probes until the run stops."""
        async with asyncio.TaskGroup() as group:
            while not scene.stopping.is_set():
                group.create_task(self._probe(scene.client("probes"), scene.name("probe")))
                await scene.pause(_EVERY_S)

    async def _probe(self, client: Client, key: str) -> None:
        await client.submit("probes", key, {"name": key}, timeout_s=_TIMEOUT_S)
