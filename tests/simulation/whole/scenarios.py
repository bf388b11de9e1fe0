"""Scenarios for `--toward`, each favouring the conditions that once violated a guarantee.

Invariant: a scenario injects only faults that a random run could also produce.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from tests.simulation.faults import FaultKind
from tests.simulation.whole import processes
from tests.simulation.whole.conditions import LONG_LOADS, REROUTED, TARGET_CUTS
from tests.simulation.whole.faults import WholeKind


@dataclass(frozen=True, slots=True)
class Aim:
    """The options that replace the random ones in a scenario."""

    options: Mapping[str, Any]
    whole: Mapping[str, Any]


_DEATHS: Mapping[str, Any] = {
    "kinds": (WholeKind.KILL_WORKER,),
    "fault_every_s": 2.0,
    "faults": 15,
    "checks_calm": False,
}
_SLOW: Mapping[str, Any] = {"clients": 4, "pause_s": 0.3, "slow": 0.5, "small_every_s": 0.0}
AIMS: Mapping[str, Aim] = {
    # A `once` request waits for the slow request of another branch.
    "paths": Aim(
        {**_DEATHS, "fault_every_s": 1.5, "faults": 20}, {**_SLOW, "processes": ("paths",)}
    ),
    # Cluster time runs faster than the clock of a request in flight.
    "clocks": Aim(
        {**_DEATHS, "kinds": (WholeKind.KILL_WORKER, WholeKind.CLOCKS_SET)},
        {**_SLOW, "processes": ("patient",)},
    ),
    # Executions that hold a concurrency key are cancelled and replaced while they send.
    "keys": Aim(_DEATHS, {**_SLOW, "processes": ("newest", "lanes")}),
    # Nodes are drained continuously, in addition to the other faults.
    "drains": Aim({}, {"drains": True}),
    # Nodes are drained continuously, and the processes use execution options.
    "options": Aim({}, {"drains": True, "clients": 4, "processes": tuple(processes.OPTIONAL)}),
    # Machines keep joining and leaving, and inputs are large enough to be stored as documents.
    "members": Aim(
        {"spares": 2, "changes_every_s": 0.3, "snapshot_every_s": 1.0},
        {"clients": 4, "input_bytes": 600, "inline_bytes_max": 300},
    ),
    # A node is alive but makes no progress, so only the watchdog can move its executions.
    "stuck": Aim(
        {"kinds": (WholeKind.STUCK,), "fault_every_s": 4.0, "faults": 6},
        {
            "watched": True,
            "processes": ("orders",),
            "clients": 6,
            "pause_s": 0.2,
            "small_every_s": 0.0,
            "slow": 0.0,
        },
    ),
    # Callers wait for pure and read-only processes, which run before their commit.
    "pure": Aim(
        {}, {"drains": True, "clients": 4, "processes": (processes.PURE, processes.READS, "orders")}
    ),
    # Nodes lose their links while they run work with and without `fast_failover`.
    "links": Aim(
        {
            "kinds": (WholeKind.KILL_TREE, FaultKind.ISOLATE, FaultKind.FLAP, FaultKind.HALVES),
            "fault_every_s": 1.0,
        },
        {"clients": 4, "pause_s": 0.3, "slow": 0.3, "processes": (*processes.FAST, "lanes")},
    ),
    # Owners change while lists are held in batches.
    "loads": Aim({}, {"drains": True, "batch_rows": 2, "processes": (processes.LOAD,)}),
    # Owners change while a load with bad rows writes its batches.
    "long-loads": Aim({}, {"drains": True, **LONG_LOADS}),
    # One node after another loses its path to the target, and nothing else fails.
    "half-broken": Aim(TARGET_CUTS, REROUTED),
    # The active location is lost or switched, in addition to the other faults.
    "locations": Aim({}, {"has_standby": True}),
    # The same without protected mode, so that every promotion puts effects in doubt.
    "unprotected": Aim({}, {"has_standby": True, "is_protected": False}),
    # The iterations of one execution run on several nodes.
    "parts": Aim({}, {"drains": True, "clients": 4, "processes": (processes.SPREAD,)}),
}
