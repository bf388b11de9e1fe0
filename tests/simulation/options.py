"""Derive the faults, links, disks, clocks and clients of a run from its seed.

Each seed enables a different subset of fault kinds (swarm testing), so runs differ in more than
event order. Invariant: the options depend on the seed alone.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

from tests.simulation.clients import TrafficProfile
from tests.simulation.disk import RANDOM_SURVIVALS, DiskProfile, Survival
from tests.simulation.faults import FaultKind
from tests.simulation.network import NetworkProfile

VOTER_COUNTS = (1, 3, 5)
_SAFETY_MAX_S = 40.0
"""How long faults are injected, unless the requested number needs longer at the highest rate."""
_QUICKEST_S = 0.1
_LARGE_BYTES = 20_000
_LARGE_BANDWIDTH_BYTES_S = 2_000_000.0
"""Bandwidth for four clients that write up to 320 kB/s. A sole voter does not wait for learners."""
_CROWDING_BYTES = 5_000
_CROWDING_BANDWIDTH_BYTES_S = 500_000.0
"""Bandwidth for clients that write up to 100 kB/s, which would saturate the slowest links."""


@dataclass(frozen=True, slots=True)
class Options:
    """All parameters of a run except the order of its events."""

    voters: int
    faults: int
    kinds: tuple[FaultKind, ...]
    fault_every_s: float = 0.8
    network: NetworkProfile = field(default_factory=NetworkProfile)
    sync_min_s: float = 0.0002
    sync_max_s: float = 0.002
    drift: float = 0.0
    drifts: tuple[float, ...] = (-1.0, 0.0, 1.0)
    """The factors by which a machine may multiply `drift`."""
    survivals: tuple[Survival, ...] = (Survival.PREFIX,)
    disks_forget: bool = False
    """Whether the data of a failed sync is never persisted, while the machine keeps running."""
    snapshot_every_s: float = 0.0
    # The number of machines that may join, and the interval between membership changes.
    spares: int = 0
    changes_every_s: float = 0.0
    changes_wait: bool = True
    traffic: TrafficProfile = field(default_factory=TrafficProfile)
    troubles_minority: bool = True
    checks_epoch: bool = True
    checks_calm: bool = True
    # If true, a member that detects a broken internal invariant stops. Otherwise the run fails.
    forgives: bool = False

    def disk_profile(self) -> DiskProfile:
        """Return the sync times of a healthy disk in this run."""
        return DiskProfile(self.sync_min_s, self.sync_max_s)


def random_options(seed: int, voters: int, faults: int) -> Options:
    """Return the random options of a seed."""
    rng = random.Random(f"options {seed}")
    kinds = tuple(kind for kind in FaultKind if rng.random() < 0.45)
    every_s = rng.choice((0.1, 0.1, 0.2, 0.2, 0.4, 0.4, 1.0))
    sync_max_s = rng.choice((0.001, 0.001, 0.002, 0.02, 0.2))
    drawn = Options(
        voters=voters,
        faults=min(faults, int(max(_SAFETY_MAX_S, faults * _QUICKEST_S) / every_s)),
        kinds=kinds or (FaultKind.KILL, FaultKind.ISOLATE),
        fault_every_s=every_s,
        network=NetworkProfile(
            latency_s=rng.choice((0.0002, 0.001, 0.01)),
            jitter_s=rng.choice((0.0002, 0.002, 0.02)),
            bandwidth_bytes_s=rng.choice((100_000.0, 500_000.0, 10_000_000.0)),
            dead_after_s=rng.choice((1.0, 2.5, 8.0)),
        ),
        sync_min_s=sync_max_s / 4,
        sync_max_s=sync_max_s,
        drift=rng.choice((0.0, 0.01, 0.1)),
        survivals=tuple(s for s in RANDOM_SURVIVALS if rng.random() < 0.6) or (Survival.PREFIX,),
        snapshot_every_s=rng.choice((0.0, 0.5, 3.0)),
        traffic=TrafficProfile(
            clients=rng.choice((1, 2, 4)),
            pause_s=rng.choice((0.05, 0.1, 0.3)),
            reads=rng.choice((0.1, 0.5)),
            padding_max_bytes=rng.choice((50, 200, 5_000)),
        ),
        troubles_minority=rng.random() < 0.5,
    )
    return _with_large_entries(drawn) if _has_large_entries(seed) else drawn


def _has_large_entries(seed: int) -> bool:
    """Decide whether entries fill a whole append. A separate RNG keeps recorded seeds valid."""
    return random.Random(f"large entries {seed}").random() < 0.2


def _with_large_entries(options: Options) -> Options:
    """Return options with entries that fill a whole append, and links fast enough for them."""
    network = options.network
    bandwidth = max(network.bandwidth_bytes_s, _LARGE_BANDWIDTH_BYTES_S)
    return replace(
        options,
        network=replace(network, bandwidth_bytes_s=bandwidth),
        traffic=replace(options.traffic, padding_max_bytes=_LARGE_BYTES),
    )


def biased_towards(options: Options, finding: int, seed: int) -> Options:
    """Return the options biased towards the conditions that expose a finding."""
    return replace(options, **_BIASES[finding](random.Random(f"directed {seed}")))


def with_changes(options: Options, seed: int) -> Options:
    """Return the options with membership changes enabled."""
    rng = random.Random(f"changes {seed}")
    network = options.network
    if options.traffic.padding_max_bytes >= _CROWDING_BYTES:
        # On a saturated link, a joining node would never catch up and become a voter.
        bandwidth = max(network.bandwidth_bytes_s, _CROWDING_BANDWIDTH_BYTES_S)
        network = replace(network, bandwidth_bytes_s=bandwidth)
    # A flipped byte and a replaced voter each lose a disk, so do not combine them.
    kinds = tuple(kind for kind in options.kinds if kind is not FaultKind.FLIPPED_BYTE)
    return replace(
        options,
        kinds=kinds or (FaultKind.KILL, FaultKind.ISOLATE),
        network=network,
        spares=rng.choice((1, 2, 3)),
        changes_every_s=rng.choice((0.1, 0.3, 1.0)),
        changes_wait=rng.random() < 0.7,
        snapshot_every_s=options.snapshot_every_s or rng.choice((3.0, 0.5)),
    )


def with_disks_that_forget(options: Options) -> Options:
    """Return the options with failing syncs that are followed by power loss."""
    kinds = (FaultKind.SYNC_ERROR, FaultKind.POWER_LOSS, FaultKind.POWER_LOSS_MANY, FaultKind.KILL)
    return replace(
        options, disks_forget=True, kinds=kinds, fault_every_s=0.4, survivals=tuple(Survival)
    )


Changes = dict[str, Any]


def _towards_lost_power(_: random.Random) -> Changes:
    """Favour findings 1 and 2: disks lose unsynced data."""
    return {
        "kinds": (FaultKind.POWER_LOSS, FaultKind.POWER_LOSS_MANY, FaultKind.KILL_IN_WRITE),
        "fault_every_s": 0.5,
        "survivals": (Survival.NOTHING, Survival.PREFIX),
    }


def _towards_crossing_appends(rng: random.Random) -> Changes:
    """Favour finding 3: many appends from several leaders are in flight."""
    return {
        "kinds": (FaultKind.SLOW_LINK, FaultKind.ISOLATE, FaultKind.PAUSE, FaultKind.RESET),
        "network": NetworkProfile(latency_s=0.01, jitter_s=rng.choice((0.02, 0.1))),
        "traffic": TrafficProfile(clients=4, pause_s=0.02, reads=0.1),
    }


def _towards_snapshots(rng: random.Random) -> Changes:
    """Favour findings 4 and 10: lagging followers and old leaders need slow snapshot transfers."""
    return {
        "kinds": (
            FaultKind.ISOLATE,
            FaultKind.HALVES,
            FaultKind.KILL,
            FaultKind.KILL_IN_WRITE,
            FaultKind.RESET,
        ),
        "fault_every_s": 0.6,
        "network": NetworkProfile(
            latency_s=0.001, bandwidth_bytes_s=rng.choice((20_000.0, 60_000.0)), dead_after_s=8.0
        ),
        "snapshot_every_s": 0.2,
        "traffic": TrafficProfile(clients=4, pause_s=0.03, reads=0.1),
    }


def _towards_stale_messages(_: random.Random) -> Changes:
    """Favour finding 5: stale messages arrive, and some nodes have long uncommitted logs."""
    return {
        "kinds": (FaultKind.HELD_WORDS,),
        "fault_every_s": 5.0,
        "faults": 10,
        "network": NetworkProfile(latency_s=0.005, jitter_s=0.005, dead_after_s=20.0),
        "sync_min_s": 0.001,
        "sync_max_s": 0.004,
        "drift": 0.0,
        "snapshot_every_s": 0.0,
        "traffic": TrafficProfile(clients=2, pause_s=0.4, reads=0.05, plans_every_s=1.0),
    }


def _towards_isolated_candidates(rng: random.Random) -> Changes:
    """Favour finding 6: members campaign while the others have a leader."""
    return {
        "kinds": (FaultKind.ISOLATE, FaultKind.ONE_WAY, FaultKind.FLAP, FaultKind.SLOW_LINK),
        "network": NetworkProfile(
            latency_s=0.005, jitter_s=rng.choice((0.02, 0.1)), dead_after_s=20.0
        ),
        "traffic": TrafficProfile(clients=4, pause_s=0.03, reads=0.1),
        "troubles_minority": True,
    }


def _towards_slow_disks(_: random.Random) -> Changes:
    """Favour finding 7: syncs take most of an election timeout."""
    return {
        "kinds": (FaultKind.ISOLATE,),
        "faults": 2,
        "sync_min_s": 0.2,
        "sync_max_s": 0.5,
        "traffic": TrafficProfile(clients=4, pause_s=0.03, reads=0.1),
    }


def _towards_minority_changes(_: random.Random) -> Changes:
    """Favour finding 9: leaders without a majority change the membership before stepping down."""
    return {
        "kinds": (FaultKind.ISOLATE,),
        "fault_every_s": 0.5,
        "network": NetworkProfile(latency_s=0.0005, dead_after_s=0.05),
        "checks_calm": False,
        "spares": 2,
        "changes_every_s": 0.05,
        "changes_wait": False,
        "traffic": TrafficProfile(clients=4, pause_s=0.03, reads=0.2),
    }


def _towards_deposed_leaders(_: random.Random) -> Changes:
    """Favour findings 8 and 15: leaders do not know that they were deposed."""
    return {
        "kinds": (FaultKind.ISOLATE, FaultKind.PAUSE, FaultKind.HALVES),
        "fault_every_s": 0.8,
        "traffic": TrafficProfile(clients=4, pause_s=0.03, reads=0.5, planning_s=3.0),
    }


_BIASES: dict[int, Callable[[random.Random], Changes]] = {
    1: _towards_lost_power,
    2: _towards_lost_power,
    3: _towards_crossing_appends,
    4: _towards_snapshots,
    5: _towards_stale_messages,
    6: _towards_isolated_candidates,
    7: _towards_slow_disks,
    8: _towards_deposed_leaders,
    9: _towards_minority_changes,
    10: _towards_snapshots,
    15: _towards_deposed_leaders,
}
