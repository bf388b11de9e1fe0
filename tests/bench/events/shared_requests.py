"""The `shared-requests` workload: CPU time per request with 32 callers, relative to a script."""

import contextlib
from pathlib import Path
from typing import Final

from molecule.cli.local.cluster_folder import Layout
from tests.bench.bench_cluster import BenchCluster
from tests.bench.events import systems, workload
from tests.bench.events.driver import Driver
from tests.bench.figures import Figures, Goal, Scale

NAME: Final = "shared-requests"
_CALLERS: Final = 32
_RUNS: Final = {
    "volatile": ("Volatile lookup API", "lookups"),
    "durable": ("Durable lookup API", "lookups"),
    "webhook": ("Webhook to database", "webhooks"),
}
"""The title and the method of `Driver`, for each process."""


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each process and round, after a round that warms everything up."""
    count = 1_500 if scale.is_quick else 4_000
    async with contextlib.AsyncExitStack() as stack:
        outside = await stack.enter_async_context(systems.running())
        driver = Driver(outside, await workload.prepare_tables(stack, outside), callers=_CALLERS)
        (script,) = workload.start_scripts(stack, outside, folder, ["script_web"]).values()
        site = BenchCluster(folder / "node", Layout(nodes=1))
        processes = {name: workload.PROCESSES_BY_SIZE[1][name] for name in _RUNS}
        contenders = await workload.start_cluster(stack, outside, site, processes)
        for number in range(scale.pairs + 1):
            for name, (title, method) in _RUNS.items():
                run, size = getattr(driver, method), count if number else count // 5
                plain, ours = await run(script, size), await run(contenders[name], size)
                if number:
                    goal = Goal(NAME, f"{title}: CPU time", "x script", 3)
                    figures.note(
                        goal, ours.own_ms / plain.own_ms, per_second=round(ours.per_second)
                    )
