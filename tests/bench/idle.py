"""Memory and CPU usage of three idle nodes."""

import asyncio
from collections import Counter
from typing import Final

from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figures, Goal, Scale

MEMORY: Final = Goal("idle", "three idle nodes with a worker each, sum of PSS", "MB", 450)
CPU: Final = Goal("idle", "three idle nodes, CPU", "% of a core", 5)


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure after a warm-up, so that everything that starts on demand is running."""
    seconds = 10.0 if scale.is_quick else 30.0
    await site.load("callers", callers=12, seconds=1.0)
    await asyncio.sleep(5.0)
    roles = site.pids()
    before = machine.cpu_seconds(roles)
    await asyncio.sleep(seconds)
    after = machine.cpu_seconds(roles)
    spent = {role: round((after[role] - before[role]) / seconds * 100, 2) for role in after}
    memory: Counter[str] = Counter()
    for pid, role in roles.items():
        memory[role] += round(machine.pss_mb(pid))
    figures.note(MEMORY, sum(memory.values()), by_role=dict(memory), processes=len(roles))
    figures.note(CPU, sum(spent.values()), by_role=spent, load_average=machine.load_average())
