"""Kill all nodes and restart first the one that missed the latest entries.

The evidence is that this node, running alone, reports a lower index than the others had committed.
The checkers verify that it does not become leader and that nothing is lost.
"""

import asyncio
import random
import signal
from dataclasses import dataclass
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.client.polling import PollTimeout, poll_until

_CONFIRM_WITHIN_S: Final = 30.0
_MISSED_ENTRIES: Final = (20, 60)
_ALONE_S: Final = 1.5
"""Longer than the election timeout."""


@dataclass(slots=True)
class StaleFirst:
    """Stops one node, lets the others advance, kills them and starts the stale node first."""

    nodes: tuple[str, ...]
    """All nodes, in restart order."""
    missed_entries: int
    unseats: bool = False
    kind: str = "restart_stale_first"

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Stop the first node and wait until it has exited."""
        await cluster.stop(self.nodes[0])

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Let the others advance, kill them, and confirm that the restarted node is behind."""
        stale, *others = self.nodes
        try:
            stopped_at = await wait_for_index(cluster, at_least=1)
            newest = await wait_for_index(cluster, at_least=stopped_at + self.missed_entries)
            cluster.down |= set(others)
            killed = [cluster.signal(node, signal.SIGKILL) for node in others]
            for node in others:
                await cluster.wait_until_exited(node)
            cluster.launch(stale)
            held = await applied_index(cluster, stale)
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        if not all(killed) or held >= newest:
            raise NotConfirmed(
                f"{stale} has {held} of {newest} entries; processes killed per node: {killed}"
            )
        await asyncio.sleep(_ALONE_S)
        return {"stale": stale, "its_index": held, "committed": newest}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Start a bare quorum that includes the stale node, and then the other nodes."""
        majority = len(self.nodes) // 2 + 1
        await cluster.start(*self.nodes[:majority])
        await cluster.start(*self.nodes[majority:])


async def wait_for_index(cluster: ClusterUnderTest, *, at_least: int) -> int:
    """Wait until the cluster's index reaches `at_least` and return it; raise `PollTimeout`."""

    async def poll() -> int | None:
        index = int((await cluster.status()).get("index", 0))
        return index if index >= at_least else None

    return await poll_until(
        poll, what="the cluster to commit more entries", within_s=_CONFIRM_WITHIN_S
    )


async def applied_index(cluster: ClusterUnderTest, node: str) -> int:
    """Return a node's applied index as soon as it responds. Raises `PollTimeout`."""

    async def poll() -> dict[str, Any] | None:
        status = await cluster.get(node, "/api/v1/cluster")
        return status if isinstance(status, dict) else None

    return int(
        (await poll_until(poll, what=f"a response from {node}", within_s=_CONFIRM_WITHIN_S))[
            "index"
        ]
    )


def _make_stale_first(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return StaleFirst(tuple(rng.sample(nodes, len(nodes))), rng.choice(_MISSED_ENTRIES))


KINDS: Final = (
    FaultKind("restart_stale_first", (VictimRole.ALL,), _make_stale_first, is_long=True),
)
