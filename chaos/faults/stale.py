"""Kill all nodes and restart first the one that missed the latest entries.

The evidence is that this node, running alone, reports a lower index than the others had committed.
The checkers verify that it does not become leader and that nothing is lost.
"""

import asyncio
import random
import signal
from dataclasses import dataclass
from typing import Any, Final

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until

_SEEN_WITHIN_S: Final = 30.0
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

    async def begin(self, site: Site) -> None:
        """Stop the first node and wait until it has exited."""
        await site.stop(self.nodes[0])

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Let the others advance, kill them, and confirm that the restarted node is behind."""
        stale, *others = self.nodes
        try:
            stopped_at = await committed(site, at_least=1)
            newest = await committed(site, at_least=stopped_at + self.missed_entries)
            site.down |= set(others)
            killed = [site.signal(node, signal.SIGKILL) for node in others]
            for node in others:
                await site.gone(node)
            site.launch(stale)
            held = await applied(site, stale)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        if not all(killed) or held >= newest:
            raise NotConfirmed(
                f"{stale} has {held} of {newest} entries; processes killed per node: {killed}"
            )
        await asyncio.sleep(_ALONE_S)
        return {"stale": stale, "its_index": held, "committed": newest}

    async def end(self, site: Site) -> None:
        """Start a bare quorum that includes the stale node, and then the other nodes."""
        majority = len(self.nodes) // 2 + 1
        await site.start(*self.nodes[:majority])
        await site.start(*self.nodes[majority:])


async def committed(site: Site, *, at_least: int) -> int:
    """Wait until the cluster's index reaches `at_least` and return it; raise `NotInTime`."""

    async def look() -> int | None:
        index = int((await site.status()).get("index", 0))
        return index if index >= at_least else None

    return await until(look, what="the cluster to commit more entries", within_s=_SEEN_WITHIN_S)


async def applied(site: Site, node: str) -> int:
    """Return a node's applied index as soon as it responds. Raises `NotInTime`."""

    async def look() -> dict[str, Any] | None:
        told = await site.get(node, "/api/v1/cluster")
        return told if isinstance(told, dict) else None

    return int(
        (await until(look, what=f"a response from {node}", within_s=_SEEN_WITHIN_S))["index"]
    )


def _stale_first(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return StaleFirst(tuple(rng.sample(nodes, len(nodes))), rng.choice(_MISSED_ENTRIES))


KINDS: Final = (FaultKind("restart_stale_first", (Aim.ALL,), _stale_first, is_long=True),)
