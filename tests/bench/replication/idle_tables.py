"""Measure the CPU time that idle tables add to the replication of ten changing ones."""

import asyncio
import time
from pathlib import Path
from typing import Final

from tests.bench.figures import Figures, Goal, Scale
from tests.bench.replication import testbed

NAME: Final = "replica-tables"
_CHANGING: Final = 10
_EVERY_S: Final = 2


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Apply the same changes before and after the idle tables are created and loaded."""
    count = max(2 * _CHANGING, scale.share_of(1_000))
    tables = [f"orders_{number}" for number in range(count)]
    seconds, spent = (6 if scale.is_quick else 20), []
    async with testbed.running(folder) as bed:
        for start, stop in ((0, _CHANGING), (_CHANGING, count)):
            added = tables[start:stop]
            inserts = (testbed.insert(table, 0, 100) for table in added)
            await bed.source.run("BEGIN", *map(testbed.create, added), *inserts, "COMMIT")
            if not start:
                await bed.deploy("sql", every=f"{_EVERY_S}s")
            await bed.catch_up("sql", 0, count=stop, may_load=True)
            for server in (
                bed.source,
                bed.target,
            ):  # Otherwise autovacuum does it while we measure.
                await server.run("VACUUM ANALYZE", "CHECKPOINT")
            await _change(bed, tables[:_CHANGING], 3 * _EVERY_S)
            cpu_s = await _change(bed, tables[:_CHANGING], seconds)
            await bed.catch_up("sql", time.time(), count=stop)
            await bed.verify_sql(tables[:stop])
            spent.append(sum(cpu_s.values()))
            goal = Goal(NAME, f"{stop:,} tables: CPU time in {seconds} s", "s")
            figures.note(goal, spent[-1], cpu_s=cpu_s)
    ratio = Goal(NAME, f"{count:,} tables: CPU time relative to {_CHANGING} tables", "times", 1.5)
    figures.note(ratio, spent[1] / spent[0])


async def _change(bed: testbed.Testbed, tables: list[str], seconds: int) -> dict[str, float]:
    """Update ten rows of each table every second, and return the CPU time of that period."""
    async with bed.source.client() as client:
        before, started_s = bed.cpu_seconds(), time.monotonic()
        for second in range(seconds):
            change = f"SET quantity = quantity + 1 WHERE id % 10 = {second % 10}"
            await client.execute(";".join(f"UPDATE {table} {change}" for table in tables))
            await asyncio.sleep(started_s + second + 1 - time.monotonic())
        return bed.cpu_since(before)
