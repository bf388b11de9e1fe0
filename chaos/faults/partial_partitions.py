"""Cut only a node's consensus connections, or only its session and call connections.

Both kinds use the same port, but they differ in which side connects: the smaller node ID opens
consensus connections, and the follower opens sessions. The victim is therefore the first node as
leader, or the last node as follower. Requests from the leader to a follower, such as storing a
large document, are cut together with consensus. The victim's log confirms the fault.
"""

import asyncio
import random
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, LinkFault, NotConfirmed, VictimRole
from chaos.runner import membership_changes
from chaos.runner.cluster_under_test import ClusterUnderTest, log_lines

_SECONDS: Final = (4.0, 8.0)
"""Longer than a lease, and longer than the idle timeout of a consensus link."""


@dataclass(slots=True)
class PartialPartition(LinkFault):
    """Cuts a node's connections that the smaller ID opens, or those that the larger ID opens."""

    kind: str
    nodes: tuple[str, ...]
    cuts_consensus: bool
    seconds: float
    unseats: bool = False
    """False because leadership is transferred before the cut, which would look like an election."""
    _cut: list[tuple[str, str]] = field(default_factory=list)
    """The cut links, as (caller, peer) pairs."""
    _held_before: int = 0
    _passed_before: int = 0
    _log_bytes: int = 0

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Move leadership so that the victim has its required role, then cut the links."""
        (node,) = self.nodes
        first = min(cluster.nodes)
        if node in (first, await cluster.leader()):
            await membership_changes.transfer_leadership(cluster, first)
        pairs = [sorted((node, other)) for other in cluster.nodes if other != node]
        self._cut = [(low, high) if self.cuts_consensus else (high, low) for low, high in pairs]
        self._log_bytes = cluster.local.node(node).log.stat().st_size
        self._held_before = self._held(cluster)
        for caller, peer in self._cut:
            cluster.links.cut_dialled(caller, peer)
        self._passed_before = self._passed(cluster)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that only the cut half blocked traffic, and lost all or no consensus links."""
        await asyncio.sleep(self.seconds)
        lines, _ = log_lines(cluster.local.node(self.nodes[0]).log, self._log_bytes)
        lost = {line["peer"] for line in lines if line.get("msg") == "link_down"}
        held = self._held(cluster) - self._held_before
        passed = self._passed(cluster) - self._passed_before
        evidence = {
            "bytes_and_callers_held": held,
            "bytes_of_the_other_half": passed,
            "links_of_consensus_lost": len(lost),
            "seconds": self.seconds,
        }
        if not held or not passed or len(lost) != (len(self._cut) if self.cuts_consensus else 0):
            raise NotConfirmed(str(evidence))
        return evidence

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Heal the links and release the blocked traffic."""
        for pair in self._cut:
            cluster.links.heal_link(*pair)
        await cluster.wait_until_ready(*cluster.nodes)

    def _held(self, cluster: ClusterUnderTest) -> int:
        return sum(cluster.links.held(*pair) for pair in self._cut)

    def _passed(self, cluster: ClusterUnderTest) -> int:
        return sum(cluster.links.passed_dialled(peer, caller) for caller, peer in self._cut)


def _make_partial_partition(
    rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole, *, kind: str, cuts_consensus: bool
) -> Fault:
    return PartialPartition(kind, nodes, cuts_consensus, rng.choice(_SECONDS))


KINDS: Final = tuple(
    FaultKind(
        name,
        (VictimRole.FIRST, VictimRole.LAST),
        partial(_make_partial_partition, kind=name, cuts_consensus=cuts_consensus),
        is_long=True,
        is_exclusive=True,  # it moves leadership, on which another fault's victims depend
    )
    for name, cuts_consensus in (("consensus_cut", True), ("sessions_cut", False))
)
