"""Two nodes are killed, and each comes back with files of the other: neither may start.

What confirms it is the refusal of both, which names whose files they are. It is healed as that
advises: each gets its own back.
"""

import asyncio
import random
import signal
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from chaos.faults import damage
from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until
from molecule.raft import identity
from molecule.raft.files import replace_file

_SEEN_WITHIN_S: Final = 60.0


def swap_folders(one: Path, other: Path) -> None:
    """All that two data folders hold, as when disks are attached to the wrong machines."""
    with tempfile.TemporaryDirectory(dir=one.parent) as name:
        first, second = Path(name) / "first", Path(name) / "second"
        damage.copied(one, first)
        damage.copied(other, second)
        damage.put_back(second, one)
        damage.put_back(first, other)


def swap_identities(one: Path, other: Path) -> None:
    """The files that say whose folders they are."""
    first, second = ((data / identity.FILE).read_bytes() for data in (one, other))
    replace_file(one / identity.FILE, second)
    replace_file(other / identity.FILE, first)


def swap_the_rest(one: Path, other: Path) -> None:
    """Journals and states, as when a person mends one node with the files of another."""
    swap_folders(one, other)
    swap_identities(one, other)


SWAPS: Final[Mapping[str, Callable[[Path, Path], None]]] = {
    "data folders": swap_folders,
    "identities": swap_identities,
    "all but the identities": swap_the_rest,
}
"""Each is undone by being done again."""


@dataclass(slots=True)
class Swapped:
    """Files of two nodes change places while both are down."""

    nodes: tuple[str, ...]
    what: str
    """A name in `SWAPS`."""
    unseats: bool = False
    kind: str = "swapped_files"
    _is_swapped: bool = False

    async def begin(self, site: Site) -> None:
        """Kill both, and swap."""
        await self._swap(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Each is started, and refuses with the name of the other."""
        logs = {node: site.local.node(node).log for node in self.nodes}
        offsets = {node: log.stat().st_size for node, log in logs.items()}
        for node in self.nodes:
            site.launch(node)

        async def look() -> dict[str, str] | None:
            told = {node: damage.refusal(log, offsets[node]) or "" for node, log in logs.items()}
            return told if all(told.values()) else None

        try:
            told = await until(look, what="the refusal of both", within_s=_SEEN_WITHIN_S)
        except NotInTime as error:
            raise NotConfirmed(f"{error}: {self.what}") from None
        for node, other in zip(self.nodes, reversed(self.nodes), strict=True):
            if f"belongs to node {other!r}" not in told[node]:
                raise NotConfirmed(f"refused for another reason: {told[node]}")
        return {"swapped": self.what, "told": told}

    async def end(self, site: Site) -> None:
        """Each gets its own files, and starts."""
        if self._is_swapped:
            await self._swap(site)
        await site.start(*self.nodes)

    async def _swap(self, site: Site) -> None:
        site.down |= set(self.nodes)
        for node in self.nodes:
            site.signal(node, signal.SIGKILL)
        for node in self.nodes:
            await site.gone(node)
        one, other = (site.local.node(node).data for node in self.nodes)
        await asyncio.to_thread(SWAPS[self.what], one, other)
        self._is_swapped = not self._is_swapped


def _swapped(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Swapped(nodes, rng.choice(tuple(SWAPS)))


KINDS: Final = (FaultKind("swapped_files", (Aim.TWO,), _swapped, is_long=True),)
