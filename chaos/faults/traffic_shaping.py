"""Add latency, bandwidth limits, packet loss or connection resets to a node's links.

The evidence is the delay, the stalls and the resets that the relays counted.
"""

import asyncio
import random
from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, LinkFault, NotConfirmed, VictimRole
from chaos.faults.partitions import all_links_affected
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.client.polling import PollTimeout, poll_until

_SECONDS: Final = (2.0, 6.0)
_DELAYS_S: Final = (0.02, 0.1, 0.2, 0.4)
_JITTERS_S: Final = (0.1, 0.5)
_LOST_SHARES: Final = (0.05, 0.3)
_MTU_BYTES: Final = 600
_NARROW_BYTES_S: Final = 8_000.0
"""64 kbit/s."""
_LATE_S: Final = 0.05
"""A smaller delay is indistinguishable from noise."""
_RESETS: Final = (3, 8)
_RESET_EVERY_S: Final = 0.4
_HIT_WITHIN_S: Final = 10.0


@dataclass(slots=True)
class SlowLinks(LinkFault):
    """Delays or throttles all links of a node."""

    kind: str
    nodes: tuple[str, ...]
    delay_s: float
    """The minimum delay. The actual delay is up to twice as long."""
    bytes_per_s: float
    seconds: float
    unseats: bool = False
    """False because heartbeats may still arrive in time."""
    hits_within_s: float = _HIT_WITHIN_S
    jitter_s: float = 0.0
    """The maximum additional delay, drawn at random for each chunk."""
    _before: dict[str, float] = field(default_factory=dict)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Slow down each link of the node."""
        (node,) = self.nodes
        self._before = {
            other: cluster.links.late_s(node, other) for other in _others(cluster, node)
        }
        for other in self._before:
            cluster.links.slow(
                node,
                other,
                delay_s=(self.delay_s, 2 * self.delay_s + self.jitter_s),
                bytes_per_s=self.bytes_per_s,
            )

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that each link has delayed traffic by at least the configured delay."""

        async def poll() -> bool | None:
            least_s = max(self.delay_s, _LATE_S)
            late = self._late_s(cluster)
            hits = {(self.nodes[0], other): late[other] >= least_s for other in late}
            return all_links_affected(cluster, hits) or None

        try:
            await poll_until(
                poll, what="delayed traffic", within_s=self.hits_within_s, pause_s=0.05
            )
        except PollTimeout as error:
            raise NotConfirmed(f"{error}: {self._late_s(cluster)}") from None
        await asyncio.sleep(self.seconds)
        return {
            "late_s_in_sum": round(sum(self._late_s(cluster).values()), 3),
            "delay_ms": round(self.delay_s * 1000),
            "jitter_ms": round((self.delay_s + self.jitter_s) * 1000),
            "bytes_per_s": self.bytes_per_s,
            "seconds": self.seconds,
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Restore the links and release the delayed traffic."""
        (node,) = self.nodes
        for other in self._before:
            cluster.links.slow(node, other)
        await cluster.wait_until_ready(*self.nodes)

    def _late_s(self, cluster: ClusterUnderTest) -> dict[str, float]:
        (node,) = self.nodes
        return {
            other: cluster.links.late_s(node, other) - before
            for other, before in self._before.items()
        }


@dataclass(slots=True)
class LossyLinks(LinkFault):
    """Simulates TCP stalls on a node's links, from random loss or loss of large packets."""

    kind: str
    nodes: tuple[str, ...]
    seconds: float
    share: float = 0.0
    above_bytes: int = 0
    unseats: bool = False
    """False because heartbeats may still get through."""
    hits_within_s: float = _HIT_WITHIN_S
    _stalls_before: int = 0

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Enable packet loss on each link of the node."""
        (node,) = self.nodes
        self._stalls_before = self._stalls(cluster)
        for other in _others(cluster, node):
            cluster.links.lose(node, other, share=self.share, above_bytes=self.above_bytes)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that any one connection stalled; links between followers are mostly idle."""

        async def poll() -> bool | None:
            return self._stalls(cluster) > self._stalls_before or None

        try:
            await poll_until(poll, what="a lost packet", within_s=self.hits_within_s, pause_s=0.05)
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        passed = self._passed(cluster)
        await asyncio.sleep(self.seconds)
        return {
            "stalls": self._stalls(cluster) - self._stalls_before,
            "bytes_passed_meanwhile": self._passed(cluster) - passed,
            "share_lost": self.share,
            "lost_above_bytes": self.above_bytes,
            "seconds": self.seconds,
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Restore the links and release the stalled traffic."""
        (node,) = self.nodes
        for other in _others(cluster, node):
            cluster.links.lose(node, other)
        await cluster.wait_until_ready(*self.nodes)

    def _stalls(self, cluster: ClusterUnderTest) -> int:
        (node,) = self.nodes
        return sum(cluster.links.stalls(node, other) for other in _others(cluster, node))

    def _passed(self, cluster: ClusterUnderTest) -> int:
        (node,) = self.nodes
        return sum(cluster.links.passed(node, other) for other in _others(cluster, node))


@dataclass(slots=True)
class ConnectionResets(LinkFault):
    """Repeatedly resets all connections between a node and its peers."""

    nodes: tuple[str, ...]
    count: int
    unseats: bool = False
    """False because the node reconnects immediately."""
    kind: str = "resets"
    every_s: float = _RESET_EVERY_S
    _before: int = 0

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Reset the connections for the first time."""
        self._before = self._broken(cluster)
        self._break(cluster)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Keep resetting, and confirm that both old and reopened connections were reset."""
        first = self._broken(cluster) - self._before
        for _ in range(self.count - 1):
            await asyncio.sleep(self.every_s)
            self._break(cluster)
        broken = self._broken(cluster) - self._before
        if not first or (self.count > 1 and broken == first):
            raise NotConfirmed(
                f"too few connections were reset: {first} at first, {broken} in total"
            )
        return {"connections_broken": broken, "times": self.count}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Wait until the node is ready; there is nothing to undo."""
        await cluster.wait_until_ready(*self.nodes)

    def _break(self, cluster: ClusterUnderTest) -> None:
        (node,) = self.nodes
        for other in _others(cluster, node):
            cluster.links.reset(node, other)

    def _broken(self, cluster: ClusterUnderTest) -> int:
        (node,) = self.nodes
        return sum(cluster.links.resets(node, other) for other in _others(cluster, node))


def _others(cluster: ClusterUnderTest, node: str) -> list[str]:
    return [other for other in cluster.nodes if other != node]


def _make_slow(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return SlowLinks("slow_link", nodes, rng.choice(_DELAYS_S), 0.0, rng.choice(_SECONDS))


def _make_narrow(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return SlowLinks("narrow_link", nodes, 0.0, _NARROW_BYTES_S, rng.choice(_SECONDS))


def _make_jitter(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return SlowLinks(
        "jitter", nodes, 0.0, 0.0, rng.choice(_SECONDS), jitter_s=rng.choice(_JITTERS_S)
    )


def _make_packet_loss(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return LossyLinks("packet_loss", nodes, rng.choice(_SECONDS), share=rng.choice(_LOST_SHARES))


def _make_mtu_hole(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return LossyLinks("mtu_hole", nodes, rng.choice(_SECONDS), above_bytes=_MTU_BYTES)


def _make_resets(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return ConnectionResets(nodes, rng.choice(_RESETS))


_NODES: Final = (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE)
KINDS: Final = (
    FaultKind("slow_link", _NODES, _make_slow),
    FaultKind("narrow_link", _NODES, _make_narrow),
    FaultKind("resets", _NODES, _make_resets),
    FaultKind("jitter", _NODES, _make_jitter, is_long=True),
    FaultKind("packet_loss", _NODES, _make_packet_loss, is_long=True),
    FaultKind("mtu_hole", _NODES, _make_mtu_hole, is_long=True),
)
