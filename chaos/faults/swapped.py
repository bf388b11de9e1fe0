"""Kill two nodes and swap their files: both must refuse to start.

The evidence is each node's refusal, which names the owner of the files. The fault is healed as that
message advises, by swapping the files back.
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
    """Swap two whole data directories, as if disks were attached to the wrong machines."""
    with tempfile.TemporaryDirectory(dir=one.parent) as name:
        first, second = Path(name) / "first", Path(name) / "second"
        damage.copied(one, first)
        damage.copied(other, second)
        damage.put_back(second, one)
        damage.put_back(first, other)


def swap_identities(one: Path, other: Path) -> None:
    """Swap the identity files of two data directories."""
    first, second = ((data / identity.FILE).read_bytes() for data in (one, other))
    replace_file(one / identity.FILE, second)
    replace_file(other / identity.FILE, first)


def swap_the_rest(one: Path, other: Path) -> None:
    """Swap journals and states, as if an operator repaired a node with another's files."""
    swap_folders(one, other)
    swap_identities(one, other)


SWAPS: Final[Mapping[str, Callable[[Path, Path], None]]] = {
    "data folders": swap_folders,
    "identities": swap_identities,
    "all but the identities": swap_the_rest,
}
"""The available swaps. Repeating a swap undoes it."""


@dataclass(slots=True)
class Swapped:
    """Swaps files between two nodes while both are down."""

    nodes: tuple[str, ...]
    what: str
    """A key of `SWAPS`."""
    unseats: bool = False
    kind: str = "swapped_files"
    _is_swapped: bool = False

    async def begin(self, site: Site) -> None:
        """Kill both nodes and swap their files."""
        await self._swap(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Start both nodes and confirm that each refuses and names the other."""
        logs = {node: site.local.node(node).log for node in self.nodes}
        offsets = {node: log.stat().st_size for node, log in logs.items()}
        for node in self.nodes:
            site.launch(node)

        async def look() -> dict[str, str] | None:
            told = {node: damage.refusal(log, offsets[node]) or "" for node, log in logs.items()}
            return told if all(told.values()) else None

        try:
            told = await until(look, what="both nodes to refuse to start", within_s=_SEEN_WITHIN_S)
        except NotInTime as error:
            raise NotConfirmed(f"{error}: {self.what}") from None
        for node, other in zip(self.nodes, reversed(self.nodes), strict=True):
            if f"belongs to node {other!r}" not in told[node]:
                raise NotConfirmed(
                    f"the node refused to start for a different reason: {told[node]}"
                )
        return {"swapped": self.what, "told": told}

    async def end(self, site: Site) -> None:
        """Swap the files back and start both nodes."""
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
