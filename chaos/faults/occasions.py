"""What makes a node install a snapshot or compact its journal, which it seldom does by itself.

For `at_snapshots.py`. What must stay true: `end` heals whatever was done, however far it came.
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
"""About as much as a row takes."""
_PAUSE_S: Final = 0.2


class Occasion:
    """None is needed: the node comes to it by itself."""

    __slots__ = ()
    within_s: float = 20.0

    async def prepare(self, site: Site) -> None:
        """What comes before the node is watched."""

    async def bring_about(self, site: Site) -> None:
        """Cancelled when the instant has come."""

    async def end(self, site: Site) -> None:
        """Heal it."""


@dataclass(slots=True)
class LeftBehind(Occasion):
    """A node is cut off while the others go on and restart: their logs begin behind its own."""

    node: str
    within_s: float = 90.0
    _cut: Cut | None = None

    async def prepare(self, site: Site) -> None:
        """Returns when the others work again."""
        self._cut = Cut("isolate", (self.node,), False, (), 0.0)
        await self._cut.begin(site)
        # Nobody is to ask it meanwhile.
        site.down.add(self.node)
        await committed(site, at_least=await committed(site, at_least=1) + _MISSED_ENTRIES)
        others = [node for node in site.nodes if node != self.node]
        try:
            await asyncio.gather(*map(site.stop, others))
        finally:
            await site.start(*others)

    async def bring_about(self, site: Site) -> None:
        """Whoever leads finds that it needs a snapshot."""
        self._heal(site)
        site.down.discard(self.node)

    async def end(self, site: Site) -> None:
        """Returns when it has caught up and takes work; that alone it does before, too."""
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
    """A large change of a row is asked for again and again, until a segment of the journal is full.

    There is no such row: each is refused by its condition, when it stands in the log.
    """

    __slots__ = ()
    within_s = 120.0

    async def bring_about(self, site: Site) -> None:
        """At whoever leads now; for ever."""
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
