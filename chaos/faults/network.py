"""Partition the network between nodes, in one direction or in both.

The evidence is the traffic that the cut links blocked.
"""

import asyncio
import itertools
import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed, OnLinks
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until

_CUTS_S: Final = (0.5, 2.0, 6.0, 10.0)
_UNSEATS_FROM_S: Final = 3.0
_HIT_WITHIN_S: Final = 10.0


@dataclass(slots=True)
class Cut(OnLinks):
    """Silently cuts some links: bytes are held back and connections stay open."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    pairs: tuple[tuple[str, str], ...]
    seconds: float
    flaps: int = 1
    """The number of times that the links are cut and healed during the fault."""
    hits_within_s: float = _HIT_WITHIN_S
    _before: dict[tuple[str, str], int] = field(default_factory=dict)

    async def begin(self, site: Site) -> None:
        """Cut all affected links."""
        self.pairs = self.pairs or _around(site, self.nodes)
        self._before = {pair: site.links.held(*pair) for pair in self.pairs}
        self._cut(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that every cut link between running nodes has blocked traffic."""

        async def look() -> bool | None:
            held = {pair: site.links.held(*pair) - self._before[pair] for pair in self.pairs}
            return each_is_hit(site, held) or None

        try:
            await until(
                look,
                what="traffic blocked by the partition",
                within_s=self.hits_within_s,
                pause_s=0.05,
            )
        except NotInTime as error:
            raise NotConfirmed(f"{error}: {self._held(site)}") from None
        for _ in range(self.flaps - 1):
            await asyncio.sleep(self.seconds / self.flaps / 2)
            self._heal(site)
            await asyncio.sleep(self.seconds / self.flaps / 2)
            self._cut(site)
        await asyncio.sleep(self.seconds / self.flaps)
        held = sum(self._held(site).values())
        return {"bytes_and_callers_held": held, "links": len(self.pairs), "seconds": self.seconds}

    async def end(self, site: Site) -> None:
        """Heal the links and release the blocked traffic."""
        self._heal(site)
        await site.ready(*self.nodes)

    def _held(self, site: Site) -> dict[str, int]:
        return {"-".join(pair): site.links.held(*pair) - self._before[pair] for pair in self.pairs}

    def _cut(self, site: Site) -> None:
        for pair in self.pairs:
            site.links.cut(*pair)

    def _heal(self, site: Site) -> None:
        for pair in self.pairs:
            site.links.heal_link(*pair)


@dataclass(slots=True)
class OneWay(OnLinks):
    """Blocks the traffic between some nodes and the others in one direction only."""

    nodes: tuple[str, ...]
    unseats: bool
    is_mute: bool
    """If true, block the node's outgoing traffic; otherwise block its incoming traffic."""
    seconds: float
    kind: str
    hits_within_s: float = _HIT_WITHIN_S
    _ways: tuple[tuple[str, str], ...] = ()
    _held_before: tuple[int, ...] = ()
    _passed_before: tuple[int, ...] = ()

    async def begin(self, site: Site) -> None:
        """Cut one direction of all affected links."""
        pairs = _around(site, self.nodes)
        self._ways = pairs if self.is_mute else tuple((other, node) for node, other in pairs)
        self._held_before = self._held(site)
        self._passed_before = self._passed(site)
        for way in self._ways:
            site.links.cut_way(*way)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that each cut direction blocked traffic while the reverse carried some."""

        async def look() -> bool | None:
            return each_is_hit(site, dict(zip(self._ways, self._news(site), strict=True))) or None

        try:
            await until(
                look, what="blocked traffic on each link", within_s=self.hits_within_s, pause_s=0.05
            )
        except NotInTime as error:
            raise NotConfirmed(f"{error}: {self._news(site)}") from None
        await asyncio.sleep(self.seconds)
        passed = [
            now - before
            for now, before in zip(self._passed(site), self._passed_before, strict=True)
        ]
        if not any(passed):
            raise NotConfirmed("no traffic passed in the opposite direction")
        return {
            "bytes_held": sum(self._news(site)),
            "bytes_the_other_way": sum(passed),
            "seconds": self.seconds,
        }

    async def end(self, site: Site) -> None:
        """Heal the links and release the blocked traffic."""
        for way in self._ways:
            site.links.heal_way(*way)
        await site.ready(*self.nodes)

    def _held(self, site: Site) -> tuple[int, ...]:
        return tuple(site.links.held_way(*way) for way in self._ways)

    def _passed(self, site: Site) -> tuple[int, ...]:
        return tuple(site.links.passed_way(target, source) for source, target in self._ways)

    def _news(self, site: Site) -> list[int]:
        return [
            now - before for now, before in zip(self._held(site), self._held_before, strict=True)
        ]


def each_is_hit(site: Site, hits: Mapping[tuple[str, str], float]) -> bool:
    """Return whether at least one link was affected, including all between running nodes."""
    return any(hits.values()) and all(hit or site.down & {*pair} for pair, hit in hits.items())


def _around(site: Site, nodes: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    """Return every link between these nodes and the other nodes."""
    others = [node for node in site.nodes if node not in nodes]
    return tuple(itertools.product(nodes, others))


def _isolate(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return Cut("isolate", nodes, _is_unseated(aim, seconds), (), seconds)


def _one_link(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    """Build a partition between only the leader and one follower."""
    one, other = nodes
    return Cut("one_link", nodes, False, ((one, other),), rng.choice(_CUTS_S))


def _flap(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Cut("flapping", nodes, False, (), rng.choice(_CUTS_S[1:3]), flaps=4)


def _apart(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    """Build a partition that isolates every node from every other."""
    pairs = tuple(itertools.combinations(nodes, 2))
    return Cut("all_apart", nodes, False, pairs, rng.choice(_CUTS_S[:3]))


def _mute(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return OneWay(nodes, _is_unseated(aim, seconds), is_mute=True, seconds=seconds, kind="mute")


def _deaf(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return OneWay(nodes, _is_unseated(aim, seconds), is_mute=False, seconds=seconds, kind="deaf")


def _is_unseated(aim: Aim, seconds: float) -> bool:
    """Return whether a partition of this length must cost the victim its leadership."""
    return aim is Aim.LEADER and seconds >= _UNSEATS_FROM_S


@dataclass(slots=True)
class Halves(Cut):
    """Splits the cluster in two, with the victims in the minority.

    The leader is in the majority unless it is a victim.
    """

    _smaller: tuple[str, ...] = ()

    async def begin(self, site: Site) -> None:
        """Cut all links between the two sides."""
        leader = await site.leader()
        others = [node for node in site.nodes if node not in (*self.nodes, leader)]
        count = max(0, (len(site.nodes) - 1) // 2 - len(self.nodes))
        self._smaller = (*self.nodes, *others[:count])
        self.pairs = _around(site, self._smaller)
        await Cut.begin(self, site)

    async def end(self, site: Site) -> None:
        """Heal the links and release the blocked traffic."""
        self._heal(site)
        await site.ready(*(node for node in self._smaller if node not in site.down))


@dataclass(slots=True)
class Bridge(Cut):
    """Splits the cluster into two sides that can both still reach one bridge node.

    The bridge is a follower, because a leader in that position would mask the partition.
    """

    async def begin(self, site: Site) -> None:
        """Cut all links between the two sides."""
        others = [node for node in site.nodes if node not in self.nodes]
        half = len(others) // 2
        self.pairs = tuple(itertools.product(others[:half], others[half:]))
        await Cut.begin(self, site)


@dataclass(slots=True)
class EachAlone(Cut):
    """Isolates two nodes from the rest and from each other; five voters keep a quorum."""

    async def begin(self, site: Site) -> None:
        """Cut all links of both nodes."""
        self.pairs = (*_around(site, self.nodes), *itertools.combinations(self.nodes, 2))
        await Cut.begin(self, site)


def _isolate_two(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return EachAlone("isolate_two", nodes, False, (), rng.choice(_CUTS_S))


def _halves(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return Halves("halves", nodes, _is_unseated(aim, seconds), (), seconds)


def _bridge(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Bridge("bridge", nodes, False, (), rng.choice(_CUTS_S))


KINDS: Final = (
    FaultKind("isolate", (Aim.LEADER, Aim.BUSY, Aim.IDLE), _isolate, delays_words=True),
    FaultKind("isolate_two", (Aim.TWO,), _isolate_two, is_long=True),
    FaultKind("one_link", (Aim.TWO,), _one_link),
    FaultKind("mute", (Aim.LEADER, Aim.BUSY, Aim.IDLE), _mute, delays_words=True),
    FaultKind("deaf", (Aim.LEADER, Aim.BUSY, Aim.IDLE), _deaf),
    FaultKind("halves", (Aim.LEADER, Aim.BUSY), _halves, delays_words=True),
    FaultKind("bridge", (Aim.BUSY, Aim.IDLE), _bridge),
    FaultKind("flapping", (Aim.LEADER, Aim.BUSY), _flap),
    FaultKind("all_apart", (Aim.ALL,), _apart),
)
