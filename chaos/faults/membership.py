"""Remove a working node from the cluster and rejoin it with an empty data directory.

The voter list confirms the fault. Some kinds inject a second fault into another node in the middle
of the membership change, which two independent faults would rarely achieve.
"""

import asyncio
import random
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from chaos.faults import network, processes
from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed, OnData
from chaos.runner import members
from chaos.runner.site import READY_WITHIN_S, Site
from molecule.cli.waiting import until

LEAVES: Final = "leave_and_join"
_AWAY_S: Final = (0.5, 3.0)
_INTO_REMOVAL_S: Final = 0.02
_LOOK_S: Final = 0.02
_BESIDE: Final = {
    "change_under_kill": ("kill", "stop"),
    "change_under_freeze": ("freeze",),
    "change_under_cut": ("isolate", "halves", "bridge", "mute", "deaf"),
}


@dataclass(slots=True)
class Leaves(OnData):
    """Drains, removes and stops a node, then rejoins it under the same name."""

    nodes: tuple[str, ...]
    seconds: float
    unseats: bool
    kind: str = LEAVES

    async def begin(self, site: Site) -> None:
        """Remove the node and wait until it has stopped."""
        await members.leaves(site, self.nodes[0])

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that the node is no longer a voter."""
        if not await self._has_left(site):
            raise NotConfirmed(f"{self.nodes[0]} is still a voter")
        await asyncio.sleep(self.seconds)
        return {"voters_meanwhile": await members.voters(site)}

    async def end(self, site: Site) -> None:
        """Rejoin the node as a voter, or undrain it if it never left."""
        (node,) = self.nodes
        if await self._has_left(site):
            await site.stop(node)
            await members.joins(site, node)
        else:
            await members.undrain(site, node)
            await site.back(node)

    async def _has_left(self, site: Site) -> bool:
        return self.nodes[0] not in await members.voters(site)


@dataclass(slots=True)
class LeavesUnder(OnData):
    """Injects a second fault while a node is being removed or is rejoining as a learner."""

    kind: str
    nodes: tuple[str, ...]
    change: Leaves
    beside: Fault
    after_s: float | None
    """The delay from the removal request to the second fault. None: inject while the node is a
    learner.
    """
    unseats: bool = False
    _is_launched: bool = False

    async def begin(self, site: Site) -> None:
        """Run the steps that precede the targeted membership change."""
        (node,) = self.change.nodes
        if self.after_s is not None:
            await members.drain(site, node)
            return
        await members.leaves(site, node)
        await members.let_in(site, node)
        site.launch(node)
        self._is_launched = True

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Inject and confirm the second fault while the membership change is in progress."""
        (node,) = self.change.nodes
        if self.after_s is None:
            if await self._first_role(site) != "learner":
                raise NotConfirmed(f"{node} became a voter before it was seen as a learner")
            return {"while": f"{node} was a learner", **await self._strike(site)}
        removal = asyncio.create_task(self._remove(site))
        try:
            await asyncio.sleep(self.after_s)
            if node in site.down:
                raise NotConfirmed(f"{node} was removed within {self.after_s:.3f} s")
            return {
                "while": f"the removal of {node} was still in progress",
                **await self._strike(site),
            }
        finally:
            await removal

    async def end(self, site: Site) -> None:
        """Wait until the node is a voter again."""
        if self._is_launched:
            await members.votes(site, self.change.nodes[0])
        else:
            await self.change.end(site)

    async def _remove(self, site: Site) -> None:
        await members.remove(site, self.change.nodes[0])
        await site.stop(self.change.nodes[0])

    async def _first_role(self, site: Site) -> str:
        async def look() -> str | None:
            return await members.role(site, self.change.nodes[0]) or None

        return await until(look, what="the joining node", within_s=READY_WITHIN_S, pause_s=_LOOK_S)

    async def _strike(self, site: Site) -> dict[str, Any]:
        """Inject, confirm and heal the second fault; the change may lack a quorum until then."""
        try:
            await self.beside.begin(site)
            evidence = await self.beside.confirm(site)
        finally:
            await self.beside.end(site)
        return {"beside": f"{self.beside.kind} of {self.beside.nodes[0]}", **evidence}


def _leaves(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    return Leaves(nodes, rng.choice(_AWAY_S), aim is Aim.LEADER)


def _under(rng: random.Random, nodes: tuple[str, ...], _aim: Aim, *, kind: str) -> Fault:
    """Build a fault in which the leader leaves and a follower fails, or the reverse."""
    leaving, struck = rng.sample(nodes, 2)
    name = rng.choice(_BESIDE[kind])
    other = next(one for one in (*processes.KINDS, *network.KINDS) if one.name == name)
    beside = other.make(rng, (struck,), Aim.BUSY)
    after_s = rng.choice((None, rng.uniform(0.0, _INTO_REMOVAL_S)))
    return LeavesUnder(kind, nodes, Leaves((leaving,), 0.0, False), beside, after_s)


KINDS: Final = (
    FaultKind(LEAVES, (Aim.LEADER, Aim.BUSY, Aim.IDLE), _leaves, members.why_not, is_long=True),
    *(
        FaultKind(
            name,
            (Aim.TWO,),
            partial(_under, kind=name),
            members.why_not,
            is_long=True,
            is_alone=True,
        )
        for name in _BESIDE
    ),
)
