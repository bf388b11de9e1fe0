"""Provoke a snapshot installation or a journal compaction, which are otherwise rare.

`during_snapshots.py` uses these scenarios.

Invariant: `end` undoes everything that the scenario did, however far it got.
"""

import asyncio
import contextlib
from dataclasses import dataclass
from typing import Final

import httpx2

from chaos.faults.network import Cut
from chaos.faults.stale import applied, committed
from chaos.runner.client import ENVIRONMENT
from chaos.runner.site import READY_WITHIN_S, Site
from molecule.cli.waiting import until

_MISSED_ENTRIES: Final = 20
_WRITERS: Final = 8
_BALLAST: Final = "x" * 4_000
"""About the maximum size of a table row."""
_PAUSE_S: Final = 0.2


class Occasion:
    """The base scenario, which does nothing because the node reaches the point by itself."""

    __slots__ = ()
    within_s: float = 20.0

    async def prepare(self, site: Site) -> None:
        """Set up the scenario before the node is traced."""

    async def bring_about(self, site: Site) -> None:
        """Provoke the operation. The caller cancels this once the injection point is reached."""

    async def end(self, site: Site) -> None:
        """Undo the scenario."""


@dataclass(slots=True)
class LeftBehind(Occasion):
    """Isolates a node while the others advance and restart, so that it needs a snapshot."""

    node: str
    within_s: float = 90.0
    _cut: Cut | None = None

    async def prepare(self, site: Site) -> None:
        """Isolate the node, commit more entries, and restart the other nodes."""
        self._cut = Cut("isolate", (self.node,), False, (), 0.0)
        await self._cut.begin(site)
        # Keep requests away from the isolated node.
        site.down.add(self.node)
        await committed(site, at_least=await committed(site, at_least=1) + _MISSED_ENTRIES)
        others = [node for node in site.nodes if node != self.node]
        try:
            await asyncio.gather(*map(site.stop, others))
        finally:
            await site.start(*others)

    async def bring_about(self, site: Site) -> None:
        """Heal the partition, so that the leader sends the node a snapshot."""
        self._heal(site)
        site.down.discard(self.node)

    async def end(self, site: Site) -> None:
        """Wait until the node has caught up; readiness alone does not imply that."""
        self._heal(site)
        await site.back(self.node)
        newest = await committed(site, at_least=1)

        async def look() -> bool | None:
            return await applied(site, self.node) >= newest or None

        await until(look, what=f"{self.node} to catch up", within_s=READY_WITHIN_S)
        await site.ready(self.node)

    def _heal(self, site: Site) -> None:
        cut, self._cut = self._cut, None
        for pair in cut.pairs if cut is not None else ():
            site.links.heal_link(*pair)


class Filled(Occasion):
    """Fills a journal segment by repeatedly sending a large conditional row update.

    The row does not exist, so each update is logged and then rejected by its condition.
    """

    __slots__ = ()
    within_s = 120.0

    async def bring_about(self, site: Site) -> None:
        """Send updates to the current leader until cancelled."""
        url = f"{site.url(await site.leader())}/api/v1/tables/{ENVIRONMENT}/ballast/row"
        await asyncio.gather(*(_write(site, url) for _ in range(_WRITERS)))


async def _write(site: Site, url: str) -> None:
    body = {"value": _BALLAST, "if": "equals", "equals": _BALLAST}
    while True:
        with contextlib.suppress(httpx2.TransportError):
            answer = await site.http.put(url, json=body)
            if answer.is_success or answer.status_code == httpx2.codes.CONFLICT:
                continue
        await asyncio.sleep(_PAUSE_S)
