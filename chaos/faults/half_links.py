"""Of the links of a node only those of consensus are cut, or only those of sessions and calls.

Both go to one port and look alike from outside, but they are connections of their own, and who
dials tells them apart: consensus is dialled by the smaller id, a session by the follower. So the
victim is the first node as leader or the last one as follower. What a leader asks of a follower,
to store a large document for one, shares the fate of consensus. The victim's log confirms it.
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
"""Longer than a lease, and than a link of consensus may be silent."""


@dataclass(slots=True)
class HalfCut(OnLinks):
    """Between a node and each other one, what the smaller id dials is cut, or what the greater."""

    kind: str
    nodes: tuple[str, ...]
    cuts_consensus: bool
    seconds: float
    unseats: bool = False
    """Leadership is handed over before the cut, which would count as a successor."""
    _cut: list[tuple[str, str]] = field(default_factory=list)
    """Who dials, and whom."""
    _held_before: int = 0
    _passed_before: int = 0
    _log_bytes: int = 0

    async def begin(self, site: Site) -> None:
        """Give the victim its role, then cut."""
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
        """One half held bytes, the other passed some; consensus lost all its links, or none."""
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
        """Let everything through that waited."""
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
        is_alone=True,  # it moves leadership, by which another one was aimed
    )
    for name, cuts_consensus in (("consensus_cut", True), ("sessions_cut", False))
)
