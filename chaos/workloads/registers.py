"""A workload of reads, writes and swaps on key table rows, checked for linearizability."""

import asyncio
import itertools
from collections.abc import Mapping
from typing import Final

from chaos.runner.client import succeeded
from chaos.workloads.base import WorkloadContext, run_clients
from molecule.chaos.history.header import DeclaredProcess

_CLIENTS: Final = 3
_NAMES: Final = 2
_OPERATIONS_MAX: Final = 300
"""The number of operations per register. With more, the linearizability search takes too long."""
_PAUSE_S: Final = (0.1, 0.6)
_READS, _WRITES = 0.5, 0.25
_LAST_TRIES: Final = 50
_LAST_PAUSE_S: Final = 0.2


class Registers:
    """Runs a few clients on a few registers, switching to new registers periodically."""

    name = "registers"

    def __init__(self) -> None:
        self._values = itertools.count(1)
        self._operations = itertools.count()
        self._used: set[str] = set()

    def processes(self) -> Mapping[str, str]:
        """Return no processes; the clients use the REST API directly."""
        return {}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare no processes."""
        return {}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of register reads and writes."""
        return {"register_reads": int(30 * minutes), "register_writes": int(10 * minutes)}

    async def run(self, context: WorkloadContext) -> None:
        """Run all clients, then read each register so that a lost last write is detected."""
        names = (f"registers {number}" for number in range(_CLIENTS))
        await run_clients(context, self._client, names)
        client = context.client("registers at the end")
        for register in sorted(self._used):
            for _ in range(_LAST_TRIES):
                if succeeded(await client.read(register)):
                    break
                await asyncio.sleep(_LAST_PAUSE_S)

    async def _client(self, context: WorkloadContext, name: str) -> None:
        client = context.client(name)
        seen: dict[str, object] = {}
        while not context.stopping.is_set():
            epoch = next(self._operations) // (_OPERATIONS_MAX * _NAMES)
            register = f"r{epoch}.{client.rng.randrange(_NAMES)}"
            self._used.add(register)
            choice = client.rng.random()
            if choice < _READS:
                answered = await client.read(register)
                seen[register] = answered.value
            elif choice < _READS + _WRITES:
                await client.write(register, next(self._values))
            else:
                await client.swap(register, seen.get(register), next(self._values))
            await context.pause(client.rng.uniform(*_PAUSE_S))
