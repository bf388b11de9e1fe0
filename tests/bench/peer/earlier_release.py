"""The `calls-rate` workload: the rate of three durable HTTP calls, divided by that on a release.

Three nodes of each version take turns, and the order within the pairs alternates.
"""

from pathlib import Path
from typing import Final

from tests.bench.figures import Figures, Goal, Scale
from tests.bench.peer.molecule_system import MoleculeSystem
from tests.bench.peer.system import load
from tests.bench.peer.versioned_cluster import VersionedCluster

NAME: Final = "calls-rate"
RELEASE: Final = "0.8.0"
_CALLERS: Final = 128
RATIO: Final = Goal(
    NAME, "three durable HTTP calls, 128 callers", f"x {RELEASE}", 1.2, at_least=True
)


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each round, after a round that warms the nodes up."""
    seconds = 3.0 if scale.is_quick else 10.0
    async with (
        VersionedCluster(folder / "release", RELEASE) as old,
        VersionedCluster(folder / "current") as new,
    ):
        for number in range(scale.pairs + 1):
            runs = {}
            for site in (old, new) if number % 2 else (new, old):
                system = MoleculeSystem(site)
                call = system.call("three-calls")
                async with site.undisturbed():
                    runs[site] = await load(
                        system, call, callers=_CALLERS, seconds=seconds, warm_up_s=1.5
                    )
            if number:
                figures.note(
                    RATIO,
                    runs[new].rate / runs[old].rate,
                    release_per_s=round(runs[old].rate),
                    current_per_s=round(runs[new].rate),
                    release_cpu_us=runs[old].us_each(),
                    current_cpu_us=runs[new].us_each(),
                )
