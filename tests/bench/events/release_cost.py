"""The `request-cost` workload: CPU time per request or message, divided by that on a release.

One node of each version takes turns, so that a change in the machine's speed affects both.
"""

import contextlib
from pathlib import Path
from typing import Final

from tests.bench.events import systems, workload
from tests.bench.events.driver import Driver
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.peer.earlier_release import RELEASE
from tests.bench.peer.versioned_cluster import VersionedCluster

NAME: Final = "request-cost"
_RUNS: Final = {
    "volatile": ("Volatile lookup API", "lookups", 1_500),
    "durable": ("Durable lookup API", "lookups", 1_500),
    "webhook": ("Webhook to database", "webhooks", 1_000),
    "forward": ("Broker to HTTP", "to_http", 400),
}
"""The title, the method of `Driver` and the number of requests, for each process."""


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each process and round, after a round that warms the nodes up."""
    async with contextlib.AsyncExitStack() as stack:
        versions = []
        for release in (RELEASE, ""):
            # Each version has its own broker and database, so neither gets the other's messages.
            outside = await stack.enter_async_context(systems.running())
            driver = Driver(outside, await workload.prepare_tables(stack, outside))
            site = VersionedCluster(folder / (release or "current"), release, nodes=1)
            processes = {name: workload.PROCESSES_BY_SIZE[1][name] for name in _RUNS}
            versions.append((driver, await workload.start_cluster(stack, outside, site, processes)))
        for number in range(scale.pairs + 1):
            for name, (title, method, count) in _RUNS.items():
                cpu_ms = {}
                for index in (0, 1) if number % 2 else (1, 0):
                    driver, contenders = versions[index]
                    size = count // 5 if scale.is_quick else count
                    cpu_ms[index] = (await getattr(driver, method)(contenders[name], size)).own_ms
                if number:
                    figures.note(
                        Goal(NAME, f"{title}: CPU time", f"x {RELEASE}", 1),
                        cpu_ms[1] / cpu_ms[0],
                        release_us=round(cpu_ms[0] * 1_000),
                        current_us=round(cpu_ms[1] * 1_000),
                    )
