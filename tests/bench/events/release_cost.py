"""The `request-cost` workload: the cost of a single caller's request, divided by that on a release.

One node of each version takes turns, so that a change in the machine's speed affects both.
"""

import contextlib
from pathlib import Path
from typing import Final

from tests.bench.events import systems, workload
from tests.bench.events.driver import Cost, Driver
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.peer.earlier_release import RELEASE
from tests.bench.peer.versioned_cluster import VersionedCluster

NAME: Final = "request-cost"
_RUNS: Final = {
    "volatile": ("Volatile lookup API", "lookups", 400),
    "durable": ("Durable lookup API", "lookups", 300),
    "webhook": ("Webhook to database", "webhooks", 150),
}
"""The title, the method of `Driver` and the number of requests, for each process."""


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each process and round, after a round that warms the nodes up."""
    async with contextlib.AsyncExitStack() as stack:
        versions = []
        for release in (RELEASE, ""):
            # Each version has its own broker and database, so neither gets the other's messages.
            outside = await stack.enter_async_context(systems.running())
            driver = Driver(outside, await workload.prepare_tables(stack, outside), callers=1)
            site = VersionedCluster(folder / (release or "current"), release, nodes=1)
            processes = {name: workload.PROCESSES_BY_SIZE[1][name] for name in _RUNS}
            versions.append((driver, await workload.start_cluster(stack, outside, site, processes)))
        for number in range(scale.pairs + 1):
            for name, (title, method, count) in _RUNS.items():
                costs = {}
                for index in (0, 1) if number % 2 else (1, 0):
                    driver, contenders = versions[index]
                    size = count // 5 if scale.is_quick else count
                    costs[index] = await getattr(driver, method)(contenders[name], size)
                if number:
                    _record(figures, title, costs[0], costs[1])


def _record(figures: Figures, title: str, release: Cost, current: Cost) -> None:
    for name, ratio in (
        ("CPU time", current.own_ms / release.own_ms),
        ("response time", release.per_second / current.per_second),
    ):
        figures.note(Goal(NAME, f"{title}: {name}", f"x {RELEASE}", 1), ratio)
