"""Provoke a snapshot installation or a journal compaction, which are otherwise rare.

`during_snapshots.py` uses these scenarios.

Invariant: `end` undoes everything that the scenario did, however far it got.
"""

import asyncio
import contextlib
from dataclasses import dataclass
from typing import Final

import httpx2

from chaos.faults.partitions import Partition
from chaos.faults.stale_restart import applied_index, wait_for_index
from chaos.runner.client import ENVIRONMENT
from chaos.runner.cluster_under_test import READY_WITHIN_S, ClusterUnderTest
from molecule.cli.client.polling import poll_until

_MISSED_ENTRIES: Final = 20
_WRITERS: Final = 8
_BALLAST: Final = "x" * 4_000
"""About the maximum size of a table row."""
_PAUSE_S: Final = 0.2


class Scenario:
    """The base scenario, which does nothing because the node reaches the point by itself."""

    __slots__ = ()
    within_s: float = 20.0

    async def prepare(self, cluster: ClusterUnderTest) -> None:
        """Set up the scenario before the node is traced."""

    async def provoke(self, cluster: ClusterUnderTest) -> None:
        """Provoke the operation. The caller cancels this once the injection point is reached."""

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Undo the scenario."""


@dataclass(slots=True)
class LaggingNode(Scenario):
    """Isolates a node while the others advance and restart, so that it needs a snapshot."""

    node: str
    within_s: float = 90.0
    _cut: Partition | None = None

    async def prepare(self, cluster: ClusterUnderTest) -> None:
        """Isolate the node, commit more entries, and restart the other nodes."""
        self._cut = Partition("isolate", (self.node,), False, (), 0.0)
        await self._cut.begin(cluster)
        # Keep requests away from the isolated node.
        cluster.down.add(self.node)
        await wait_for_index(
            cluster, at_least=await wait_for_index(cluster, at_least=1) + _MISSED_ENTRIES
        )
        others = [node for node in cluster.nodes if node != self.node]
        try:
            await asyncio.gather(*map(cluster.stop, others))
        finally:
            await cluster.start(*others)

    async def provoke(self, cluster: ClusterUnderTest) -> None:
        """Heal the partition, so that the leader sends the node a snapshot."""
        self._heal(cluster)
        cluster.down.discard(self.node)

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Wait until the node has caught up; readiness alone does not imply that."""
        self._heal(cluster)
        await cluster.ensure_running(self.node)
        newest = await wait_for_index(cluster, at_least=1)

        async def poll() -> bool | None:
            return await applied_index(cluster, self.node) >= newest or None

        await poll_until(poll, what=f"{self.node} to catch up", within_s=READY_WITHIN_S)
        await cluster.wait_until_ready(self.node)

    def _heal(self, cluster: ClusterUnderTest) -> None:
        cut, self._cut = self._cut, None
        for pair in cut.pairs if cut is not None else ():
            cluster.links.heal_link(*pair)


class FillJournal(Scenario):
    """Fills a journal segment by repeatedly sending a large conditional row update.

    The row does not exist, so each update is logged and then rejected by its condition.
    """

    __slots__ = ()
    within_s = 120.0

    async def provoke(self, cluster: ClusterUnderTest) -> None:
        """Send updates to the current leader until cancelled."""
        url = f"{cluster.url(await cluster.leader())}/api/v1/tables/{ENVIRONMENT}/ballast/row"
        await asyncio.gather(*(_write(cluster, url) for _ in range(_WRITERS)))


async def _write(cluster: ClusterUnderTest, url: str) -> None:
    body = {"value": _BALLAST, "if": "equals", "equals": _BALLAST}
    while True:
        with contextlib.suppress(httpx2.TransportError):
            answer = await cluster.http.put(url, json=body)
            if answer.is_success or answer.status_code == httpx2.codes.CONFLICT:
                continue
        await asyncio.sleep(_PAUSE_S)
