"""A workload that submits at a fixed rate to measure outages.

Each probe times out after a second and is independent of the others. A node that blocks its callers
while it looks for a leader therefore cannot hide that the other nodes are available.
"""

import asyncio
from collections.abc import Mapping
from typing import Final

from chaos.runner.client import Client
from chaos.workloads.base import WorkloadContext, process_header
from molecule.chaos.history.header import DeclaredProcess

_EVERY_S: Final = 0.2
_TIMEOUT_S: Final = 1.0


class Probes:
    """Sends five submissions per second, each to a random node."""

    name = "probes"

    def processes(self) -> Mapping[str, str]:
        """Return the `probes` process, which only writes a log line."""
        return {"probes": process_header("probes") + "steps:\n"}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare that the process does not call the target."""
        return {"probes": DeclaredProcess()}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require that half of the probes are accepted."""
        return {"submissions": int(minutes * 60 / _EVERY_S / 2)}

    async def run(self, context: WorkloadContext) -> None:
        """Send probes until the run stops."""
        async with asyncio.TaskGroup() as group:
            while not context.stopping.is_set():
                group.create_task(
                    self._probe(context.client("probes"), context.unique_name("probe"))
                )
                await context.pause(_EVERY_S)

    async def _probe(self, client: Client, key: str) -> None:
        await client.submit("probes", key, {"name": key}, timeout_s=_TIMEOUT_S)
