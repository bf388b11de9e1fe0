"""All nodes are killed, and the first to come back is one that had missed the last work.

What confirms it is the node itself: alone, it tells of less than the others had committed. That it
does not lead with that, and nothing is lost, is for the checks.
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
"""Longer than it waits before it asks for votes."""


@dataclass(slots=True)
class StaleFirst:
    """One node is stopped, work goes on, the others are killed, and that one starts first."""

    nodes: tuple[str, ...]
    """All of them, in the order in which they come back."""
    missed_entries: int
    unseats: bool = False
    kind: str = "restart_stale_first"

    async def begin(self, site: Site) -> None:
        """Returns when the first one has ended."""
        await site.stop(self.nodes[0])

    async def confirm(self, site: Site) -> dict[str, Any]:
        """The others went on and were killed; it runs alone, and is behind them."""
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
            raise NotConfirmed(f"{stale} has {held} of {newest} entries; killed were {killed}")
        await asyncio.sleep(_ALONE_S)
        return {"stale": stale, "its_index": held, "committed": newest}

    async def end(self, site: Site) -> None:
        """First so few that no majority is without the stale one, then the rest."""
        majority = len(self.nodes) // 2 + 1
        await site.start(*self.nodes[:majority])
        await site.start(*self.nodes[majority:])


async def committed(site: Site, *, at_least: int) -> int:
    """Wait until the cluster has applied so many entries; how many. Raises `NotInTime`."""

    async def look() -> int | None:
        index = int((await site.status()).get("index", 0))
        return index if index >= at_least else None

    return await until(look, what="work that goes on", within_s=_SEEN_WITHIN_S)


async def applied(site: Site, node: str) -> int:
    """How many entries a node has applied, as soon as it tells. Raises `NotInTime`."""

    async def look() -> dict[str, Any] | None:
        told = await site.get(node, "/api/v1/cluster")
        return told if isinstance(told, dict) else None

    return int((await until(look, what=f"a word of {node}", within_s=_SEEN_WITHIN_S))["index"])


def _stale_first(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return StaleFirst(tuple(rng.sample(nodes, len(nodes))), rng.choice(_MISSED_ENTRIES))


KINDS: Final = (FaultKind("restart_stale_first", (Aim.ALL,), _stale_first, is_long=True),)
