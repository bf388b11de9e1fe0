"""Partition the network between nodes, in one direction or in both.

The evidence is the traffic that the cut links blocked.
"""

import asyncio
import itertools
import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, LinkFault, NotConfirmed, VictimRole
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.client.polling import PollTimeout, poll_until

_CUTS_S: Final = (0.5, 2.0, 6.0, 10.0)
_UNSEATS_FROM_S: Final = 3.0
_HIT_WITHIN_S: Final = 10.0


@dataclass(slots=True)
class Partition(LinkFault):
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

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Cut all affected links."""
        self.pairs = self.pairs or _links_to_others(cluster, self.nodes)
        self._before = {pair: cluster.links.held(*pair) for pair in self.pairs}
        self._cut(cluster)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that every cut link between running nodes has blocked traffic."""

        async def poll() -> bool | None:
            held = {pair: cluster.links.held(*pair) - self._before[pair] for pair in self.pairs}
            return all_links_affected(cluster, held) or None

        try:
            await poll_until(
                poll,
                what="traffic blocked by the partition",
                within_s=self.hits_within_s,
                pause_s=0.05,
            )
        except PollTimeout as error:
            raise NotConfirmed(f"{error}: {self._held(cluster)}") from None
        for _ in range(self.flaps - 1):
            await asyncio.sleep(self.seconds / self.flaps / 2)
            self._heal(cluster)
            await asyncio.sleep(self.seconds / self.flaps / 2)
            self._cut(cluster)
        await asyncio.sleep(self.seconds / self.flaps)
        held = sum(self._held(cluster).values())
        return {"bytes_and_callers_held": held, "links": len(self.pairs), "seconds": self.seconds}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Heal the links and release the blocked traffic."""
        self._heal(cluster)
        await cluster.wait_until_ready(*self.nodes)

    def _held(self, cluster: ClusterUnderTest) -> dict[str, int]:
        return {
            "-".join(pair): cluster.links.held(*pair) - self._before[pair] for pair in self.pairs
        }

    def _cut(self, cluster: ClusterUnderTest) -> None:
        for pair in self.pairs:
            cluster.links.cut(*pair)

    def _heal(self, cluster: ClusterUnderTest) -> None:
        for pair in self.pairs:
            cluster.links.heal_link(*pair)


@dataclass(slots=True)
class OneWayPartition(LinkFault):
    """Blocks the traffic between some nodes and the others in one direction only."""

    nodes: tuple[str, ...]
    unseats: bool
    is_mute: bool
    """If true, block the node's outgoing traffic; otherwise block its incoming traffic."""
    seconds: float
    kind: str
    hits_within_s: float = _HIT_WITHIN_S
    _directions: tuple[tuple[str, str], ...] = ()
    _held_before: tuple[int, ...] = ()
    _passed_before: tuple[int, ...] = ()

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Cut one direction of all affected links."""
        pairs = _links_to_others(cluster, self.nodes)
        self._directions = pairs if self.is_mute else tuple((other, node) for node, other in pairs)
        self._held_before = self._held(cluster)
        self._passed_before = self._passed(cluster)
        for direction in self._directions:
            cluster.links.cut_direction(*direction)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that each cut direction blocked traffic while the reverse carried some."""

        async def poll() -> bool | None:
            return (
                all_links_affected(
                    cluster, dict(zip(self._directions, self._newly_held(cluster), strict=True))
                )
                or None
            )

        try:
            await poll_until(
                poll, what="blocked traffic on each link", within_s=self.hits_within_s, pause_s=0.05
            )
        except PollTimeout as error:
            raise NotConfirmed(f"{error}: {self._newly_held(cluster)}") from None
        await asyncio.sleep(self.seconds)
        passed = [
            now - before
            for now, before in zip(self._passed(cluster), self._passed_before, strict=True)
        ]
        if not any(passed):
            raise NotConfirmed("no traffic passed in the opposite direction")
        return {
            "bytes_held": sum(self._newly_held(cluster)),
            "bytes_the_other_way": sum(passed),
            "seconds": self.seconds,
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Heal the links and release the blocked traffic."""
        for direction in self._directions:
            cluster.links.heal_direction(*direction)
        await cluster.wait_until_ready(*self.nodes)

    def _held(self, cluster: ClusterUnderTest) -> tuple[int, ...]:
        return tuple(cluster.links.held_in_direction(*direction) for direction in self._directions)

    def _passed(self, cluster: ClusterUnderTest) -> tuple[int, ...]:
        return tuple(
            cluster.links.passed_in_direction(target, source) for source, target in self._directions
        )

    def _newly_held(self, cluster: ClusterUnderTest) -> list[int]:
        return [
            now - before for now, before in zip(self._held(cluster), self._held_before, strict=True)
        ]


def all_links_affected(cluster: ClusterUnderTest, hits: Mapping[tuple[str, str], float]) -> bool:
    """Return whether at least one link was affected, including all between running nodes."""
    return any(hits.values()) and all(hit or cluster.down & {*pair} for pair, hit in hits.items())


def _links_to_others(
    cluster: ClusterUnderTest, nodes: tuple[str, ...]
) -> tuple[tuple[str, str], ...]:
    """Return every link between these nodes and the other nodes."""
    others = [node for node in cluster.nodes if node not in nodes]
    return tuple(itertools.product(nodes, others))


def _make_isolate(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return Partition("isolate", nodes, _is_unseated(aim, seconds), (), seconds)


def _make_one_link(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    """Build a partition between only the leader and one follower."""
    one, other = nodes
    return Partition("one_link", nodes, False, ((one, other),), rng.choice(_CUTS_S))


def _make_flapping(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return Partition("flapping", nodes, False, (), rng.choice(_CUTS_S[1:3]), flaps=4)


def _make_all_apart(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    """Build a partition that isolates every node from every other."""
    pairs = tuple(itertools.combinations(nodes, 2))
    return Partition("all_apart", nodes, False, pairs, rng.choice(_CUTS_S[:3]))


def _make_mute(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return OneWayPartition(
        nodes, _is_unseated(aim, seconds), is_mute=True, seconds=seconds, kind="mute"
    )


def _make_deaf(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return OneWayPartition(
        nodes, _is_unseated(aim, seconds), is_mute=False, seconds=seconds, kind="deaf"
    )


def _is_unseated(aim: VictimRole, seconds: float) -> bool:
    """Return whether a partition of this length must cost the victim its leadership."""
    return aim is VictimRole.LEADER and seconds >= _UNSEATS_FROM_S


@dataclass(slots=True)
class MinorityPartition(Partition):
    """Splits the cluster in two, with the victims in the minority.

    The leader is in the majority unless it is a victim.
    """

    _smaller: tuple[str, ...] = ()

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Cut all links between the two sides."""
        leader = await cluster.leader()
        others = [node for node in cluster.nodes if node not in (*self.nodes, leader)]
        count = max(0, (len(cluster.nodes) - 1) // 2 - len(self.nodes))
        self._smaller = (*self.nodes, *others[:count])
        self.pairs = _links_to_others(cluster, self._smaller)
        await Partition.begin(self, cluster)

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Heal the links and release the blocked traffic."""
        self._heal(cluster)
        await cluster.wait_until_ready(
            *(node for node in self._smaller if node not in cluster.down)
        )


@dataclass(slots=True)
class BridgePartition(Partition):
    """Splits the cluster into two sides that can both still reach one bridge node.

    The bridge is a follower, because a leader in that position would mask the partition.
    """

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Cut all links between the two sides."""
        others = [node for node in cluster.nodes if node not in self.nodes]
        half = len(others) // 2
        self.pairs = tuple(itertools.product(others[:half], others[half:]))
        await Partition.begin(self, cluster)


@dataclass(slots=True)
class IsolateEach(Partition):
    """Isolates two nodes from the rest and from each other; five voters keep a quorum."""

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Cut all links of both nodes."""
        self.pairs = (
            *_links_to_others(cluster, self.nodes),
            *itertools.combinations(self.nodes, 2),
        )
        await Partition.begin(self, cluster)


def _make_isolate_two(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return IsolateEach("isolate_two", nodes, False, (), rng.choice(_CUTS_S))


def _make_halves(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    seconds = rng.choice(_CUTS_S)
    return MinorityPartition("halves", nodes, _is_unseated(aim, seconds), (), seconds)


def _make_bridge(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return BridgePartition("bridge", nodes, False, (), rng.choice(_CUTS_S))


KINDS: Final = (
    FaultKind(
        "isolate",
        (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE),
        _make_isolate,
        delays_words=True,
    ),
    FaultKind("isolate_two", (VictimRole.TWO,), _make_isolate_two, is_long=True),
    FaultKind("one_link", (VictimRole.TWO,), _make_one_link),
    FaultKind(
        "mute", (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE), _make_mute, delays_words=True
    ),
    FaultKind("deaf", (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE), _make_deaf),
    FaultKind("halves", (VictimRole.LEADER, VictimRole.BUSY), _make_halves, delays_words=True),
    FaultKind("bridge", (VictimRole.BUSY, VictimRole.IDLE), _make_bridge),
    FaultKind("flapping", (VictimRole.LEADER, VictimRole.BUSY), _make_flapping),
    FaultKind("all_apart", (VictimRole.ALL,), _make_all_apart),
)
