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

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed, OnLinks
from chaos.runner import members
from chaos.runner.site import Site, log_lines

_SECONDS: Final = (4.0, 8.0)
"""Longer than a lease, and longer than the idle timeout of a consensus link."""


@dataclass(slots=True)
class HalfCut(OnLinks):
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

    async def begin(self, site: Site) -> None:
        """Move leadership so that the victim has its required role, then cut the links."""
        (node,) = self.nodes
        first = min(site.nodes)
        if node in (first, await site.leader()):
            await members.lead(site, first)
        pairs = [sorted((node, other)) for other in site.nodes if other != node]
        self._cut = [(low, high) if self.cuts_consensus else (high, low) for low, high in pairs]
        self._log_bytes = site.local.node(node).log.stat().st_size
        self._held_before = self._held(site)
        for caller, peer in self._cut:
            site.links.cut_dialled(caller, peer)
        self._passed_before = self._passed(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that only the cut half blocked traffic, and lost all or no consensus links."""
        await asyncio.sleep(self.seconds)
        lines, _ = log_lines(site.local.node(self.nodes[0]).log, self._log_bytes)
        lost = {line["peer"] for line in lines if line.get("msg") == "link_down"}
        held = self._held(site) - self._held_before
        passed = self._passed(site) - self._passed_before
        evidence = {
            "bytes_and_callers_held": held,
            "bytes_of_the_other_half": passed,
            "links_of_consensus_lost": len(lost),
            "seconds": self.seconds,
        }
        if not held or not passed or len(lost) != (len(self._cut) if self.cuts_consensus else 0):
            raise NotConfirmed(str(evidence))
        return evidence

    async def end(self, site: Site) -> None:
        """Heal the links and release the blocked traffic."""
        for pair in self._cut:
            site.links.heal_link(*pair)
        await site.ready(*site.nodes)

    def _held(self, site: Site) -> int:
        return sum(site.links.held(*pair) for pair in self._cut)

    def _passed(self, site: Site) -> int:
        return sum(site.links.passed_dialled(peer, caller) for caller, peer in self._cut)


def _half(
    rng: random.Random, nodes: tuple[str, ...], _aim: Aim, *, kind: str, cuts_consensus: bool
) -> Fault:
    return HalfCut(kind, nodes, cuts_consensus, rng.choice(_SECONDS))


KINDS: Final = tuple(
    FaultKind(
        name,
        (Aim.FIRST, Aim.LAST),
        partial(_half, kind=name, cuts_consensus=cuts_consensus),
        is_long=True,
        is_alone=True,  # it moves leadership, on which another fault's victims depend
    )
    for name, cuts_consensus in (("consensus_cut", True), ("sessions_cut", False))
)
