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

from chaos.faults import disk_corruption
from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.raft.persistence.disk_files import replace_file
from molecule.raft.runtime import identity_file

_CONFIRM_WITHIN_S: Final = 60.0


def swap_folders(one: Path, other: Path) -> None:
    """Swap two whole data directories, as if disks were attached to the wrong machines."""
    with tempfile.TemporaryDirectory(dir=one.parent) as name:
        first, second = Path(name) / "first", Path(name) / "second"
        disk_corruption.back_up(one, first)
        disk_corruption.back_up(other, second)
        disk_corruption.restore(second, one)
        disk_corruption.restore(first, other)


def swap_identities(one: Path, other: Path) -> None:
    """Swap the identity files of two data directories."""
    first, second = ((data / identity_file.FILE).read_bytes() for data in (one, other))
    replace_file(one / identity_file.FILE, second)
    replace_file(other / identity_file.FILE, first)


def swap_all_but_identities(one: Path, other: Path) -> None:
    """Swap journals and states, as if an operator repaired a node with another's files."""
    swap_folders(one, other)
    swap_identities(one, other)


SWAPS: Final[Mapping[str, Callable[[Path, Path], None]]] = {
    "data folders": swap_folders,
    "identities": swap_identities,
    "all but the identities": swap_all_but_identities,
}
"""The available swaps. Repeating a swap undoes it."""


@dataclass(slots=True)
class SwapFiles:
    """Swaps files between two nodes while both are down."""

    nodes: tuple[str, ...]
    what: str
    """A key of `SWAPS`."""
    unseats: bool = False
    kind: str = "swapped_files"
    _is_swapped: bool = False

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Kill both nodes and swap their files."""
        await self._swap(cluster)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Start both nodes and confirm that each refuses and names the other."""
        logs = {node: cluster.local.node(node).log for node in self.nodes}
        offsets = {node: log.stat().st_size for node, log in logs.items()}
        for node in self.nodes:
            cluster.launch(node)

        async def poll() -> dict[str, str] | None:
            refusals = {
                node: disk_corruption.startup_refusal(log, offsets[node]) or ""
                for node, log in logs.items()
            }
            return refusals if all(refusals.values()) else None

        try:
            refusals = await poll_until(
                poll, what="both nodes to refuse to start", within_s=_CONFIRM_WITHIN_S
            )
        except PollTimeout as error:
            raise NotConfirmed(f"{error}: {self.what}") from None
        for node, other in zip(self.nodes, reversed(self.nodes), strict=True):
            if f"belongs to node {other!r}" not in refusals[node]:
                raise NotConfirmed(
                    f"the node refused to start for a different reason: {refusals[node]}"
                )
        return {"swapped": self.what, "told": refusals}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Swap the files back and start both nodes."""
        if self._is_swapped:
            await self._swap(cluster)
        await cluster.start(*self.nodes)

    async def _swap(self, cluster: ClusterUnderTest) -> None:
        cluster.down |= set(self.nodes)
        for node in self.nodes:
            cluster.signal(node, signal.SIGKILL)
        for node in self.nodes:
            await cluster.wait_until_exited(node)
        one, other = (cluster.local.node(node).data for node in self.nodes)
        await asyncio.to_thread(SWAPS[self.what], one, other)
        self._is_swapped = not self._is_swapped


def _make_swap(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return SwapFiles(nodes, rng.choice(tuple(SWAPS)))


KINDS: Final = (FaultKind("swapped_files", (VictimRole.TWO,), _make_swap, is_long=True),)
