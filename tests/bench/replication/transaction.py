"""Measure the memory for replicating one very large transaction."""

import asyncio
import time
from pathlib import Path
from typing import Final

from tests.bench import machine
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.replication import testbed

NAME: Final = "replica-transaction"


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record the peak memory. The run is invalid if the table is loaded again."""
    rows = scale.share_of(5_000_000)
    async with testbed.running(folder) as bed:
        await bed.source.run(testbed.create("orders"), testbed.insert("orders", 0, 1))
        await bed.deploy("sql", every="2s")
        await bed.source.run(testbed.insert("orders", 1, rows))
        before, started_s = bed.cpu_seconds(), time.time()
        catching_up = asyncio.create_task(bed.catch_up("sql", started_s))
        process_mb = node_mb = 0.0
        while not catching_up.done():
            await asyncio.wait([catching_up], timeout=0.5)
            pids = bed.site.pids()
            process_mb = max(process_mb, *map(machine.peak_mb, pids))
            node_mb = max(node_mb, sum(map(machine.pss_mb, pids)))
        await catching_up
        seconds, cpu_s = time.time() - started_s, bed.cpu_since(before)
        await bed.verify_sql(["orders"])
    title = f"One transaction of {rows:,} rows"
    figures.note(Goal(NAME, f"{title}: time", "s"), seconds, cpu_s=cpu_s)
    figures.note(Goal(NAME, f"{title}: peak memory of the largest process", "MB", 600), process_mb)
    figures.note(Goal(NAME, f"{title}: peak memory of the whole node (PSS)", "MB", 600), node_mb)
