"""Add latency, bandwidth limits, packet loss or connection resets to a node's links.

The evidence is the delay, the stalls and the resets that the relays counted.
"""

import asyncio
import random
from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed, OnLinks
from chaos.faults.network import each_is_hit
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until

_SECONDS: Final = (2.0, 6.0)
_DELAYS_S: Final = (0.02, 0.1, 0.2, 0.4)
_JITTERS_S: Final = (0.1, 0.5)
_LOST_SHARES: Final = (0.05, 0.3)
_FITS_BYTES: Final = 600
_NARROW_BYTES_S: Final = 8_000.0
"""64 kbit/s."""
_LATE_S: Final = 0.05
"""A smaller delay is indistinguishable from noise."""
_RESETS: Final = (3, 8)
_RESET_EVERY_S: Final = 0.4
_HIT_WITHIN_S: Final = 10.0


@dataclass(slots=True)
class Slow(OnLinks):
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

    async def begin(self, site: Site) -> None:
        """Slow down each link of the node."""
        (node,) = self.nodes
        self._before = {other: site.links.late_s(node, other) for other in _others(site, node)}
        for other in self._before:
            site.links.slow(
                node,
                other,
                delay_s=(self.delay_s, 2 * self.delay_s + self.jitter_s),
                bytes_per_s=self.bytes_per_s,
            )

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that each link has delayed traffic by at least the configured delay."""

        async def look() -> bool | None:
            least_s = max(self.delay_s, _LATE_S)
            late = self._late_s(site)
            hits = {(self.nodes[0], other): late[other] >= least_s for other in late}
            return each_is_hit(site, hits) or None

        try:
            await until(look, what="delayed traffic", within_s=self.hits_within_s, pause_s=0.05)
        except NotInTime as error:
            raise NotConfirmed(f"{error}: {self._late_s(site)}") from None
        await asyncio.sleep(self.seconds)
        return {
            "late_s_in_sum": round(sum(self._late_s(site).values()), 3),
            "delay_ms": round(self.delay_s * 1000),
            "jitter_ms": round((self.delay_s + self.jitter_s) * 1000),
            "bytes_per_s": self.bytes_per_s,
            "seconds": self.seconds,
        }

    async def end(self, site: Site) -> None:
        """Restore the links and release the delayed traffic."""
        (node,) = self.nodes
        for other in self._before:
            site.links.slow(node, other)
        await site.ready(*self.nodes)

    def _late_s(self, site: Site) -> dict[str, float]:
        (node,) = self.nodes
        return {
            other: site.links.late_s(node, other) - before for other, before in self._before.items()
        }


@dataclass(slots=True)
class Lossy(OnLinks):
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

    async def begin(self, site: Site) -> None:
        """Enable packet loss on each link of the node."""
        (node,) = self.nodes
        self._stalls_before = self._stalls(site)
        for other in _others(site, node):
            site.links.lose(node, other, share=self.share, above_bytes=self.above_bytes)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that any one connection stalled; links between followers are mostly idle."""

        async def look() -> bool | None:
            return self._stalls(site) > self._stalls_before or None

        try:
            await until(look, what="a lost packet", within_s=self.hits_within_s, pause_s=0.05)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        passed = self._passed(site)
        await asyncio.sleep(self.seconds)
        return {
            "stalls": self._stalls(site) - self._stalls_before,
            "bytes_passed_meanwhile": self._passed(site) - passed,
            "share_lost": self.share,
            "lost_above_bytes": self.above_bytes,
            "seconds": self.seconds,
        }

    async def end(self, site: Site) -> None:
        """Restore the links and release the stalled traffic."""
        (node,) = self.nodes
        for other in _others(site, node):
            site.links.lose(node, other)
        await site.ready(*self.nodes)

    def _stalls(self, site: Site) -> int:
        (node,) = self.nodes
        return sum(site.links.stalls(node, other) for other in _others(site, node))

    def _passed(self, site: Site) -> int:
        (node,) = self.nodes
        return sum(site.links.passed(node, other) for other in _others(site, node))


@dataclass(slots=True)
class Resets(OnLinks):
    """Repeatedly resets all connections between a node and its peers."""

    nodes: tuple[str, ...]
    count: int
    unseats: bool = False
    """False because the node reconnects immediately."""
    kind: str = "resets"
    every_s: float = _RESET_EVERY_S
    _before: int = 0

    async def begin(self, site: Site) -> None:
        """Reset the connections for the first time."""
        self._before = self._broken(site)
        self._break(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Keep resetting, and confirm that both old and reopened connections were reset."""
        first = self._broken(site) - self._before
        for _ in range(self.count - 1):
            await asyncio.sleep(self.every_s)
            self._break(site)
        broken = self._broken(site) - self._before
        if not first or (self.count > 1 and broken == first):
            raise NotConfirmed(
                f"too few connections were reset: {first} at first, {broken} in total"
            )
        return {"connections_broken": broken, "times": self.count}

    async def end(self, site: Site) -> None:
        """Wait until the node is ready; there is nothing to undo."""
        await site.ready(*self.nodes)

    def _break(self, site: Site) -> None:
        (node,) = self.nodes
        for other in _others(site, node):
            site.links.reset(node, other)

    def _broken(self, site: Site) -> int:
        (node,) = self.nodes
        return sum(site.links.resets(node, other) for other in _others(site, node))


def _others(site: Site, node: str) -> list[str]:
    return [other for other in site.nodes if other != node]


def _slow(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Slow("slow_link", nodes, rng.choice(_DELAYS_S), 0.0, rng.choice(_SECONDS))


def _narrow(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Slow("narrow_link", nodes, 0.0, _NARROW_BYTES_S, rng.choice(_SECONDS))


def _jitter(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Slow("jitter", nodes, 0.0, 0.0, rng.choice(_SECONDS), jitter_s=rng.choice(_JITTERS_S))


def _loss(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Lossy("packet_loss", nodes, rng.choice(_SECONDS), share=rng.choice(_LOST_SHARES))


def _hole(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Lossy("mtu_hole", nodes, rng.choice(_SECONDS), above_bytes=_FITS_BYTES)


def _resets(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Resets(nodes, rng.choice(_RESETS))


_NODES: Final = (Aim.LEADER, Aim.BUSY, Aim.IDLE)
KINDS: Final = (
    FaultKind("slow_link", _NODES, _slow),
    FaultKind("narrow_link", _NODES, _narrow),
    FaultKind("resets", _NODES, _resets),
    FaultKind("jitter", _NODES, _jitter, is_long=True),
    FaultKind("packet_loss", _NODES, _loss, is_long=True),
    FaultKind("mtu_hole", _NODES, _hole, is_long=True),
)
