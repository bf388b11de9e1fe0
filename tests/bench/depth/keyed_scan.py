"""Elections and the latency of submissions while three voters scan 10,000,000 stored keys.

Each voter scans its store after its start, and again when the leader requests a comparison.
"""

import asyncio
import re
import time
from typing import Final

from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.depth import stored_keys
from tests.bench.depth.workload import shared_store
from tests.bench.figures import Figures, Goal, Scale

NAME: Final = "keyed-scan"
SETTINGS: Final = {"MOLECULE_LIMITS__KEYED_SCAN_EVERY_MS": "5000"}

ELECTIONS: Final = Goal(NAME, "elections during the scans", "elections", 0)
SLOWEST: Final = Goal(NAME, "slowest submission during the scans", "ms")
DURATION: Final = Goal(NAME, "from the start to the last voter's report", "s")

_WITHIN_S: Final = 3_000
_SCANNED: Final = re.compile(r"^molecule_keyed_store_scanned_keys\{.*\} (\S+)$", re.MULTILINE)


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    await site.apply()
    count = 100_000 if scale.is_quick else 10_000_000
    async with shared_store(site, await site.leader()) as store:
        await stored_keys.fill(store, count)
    await site.until_calm()
    epoch, roles, started_s = await site.epoch(), site.pids(), time.monotonic()
    latencies_ms: list[float] = []
    while await _voters_finished(site, count) < len(site.nodes):
        if time.monotonic() > started_s + _WITHIN_S:
            raise Disturbed(f"the voters have not scanned {count} keys within {_WITHIN_S} s")
        latencies_ms += [await _submission_ms(site, node) for node in site.nodes]
        await asyncio.sleep(0.5)
    figures.note(DURATION, time.monotonic() - started_s, keys=count)
    figures.note(ELECTIONS, await site.epoch() - epoch, keys=count)
    figures.note(SLOWEST, max(latencies_ms), submissions=len(latencies_ms))
    await asyncio.sleep(3)  # A voter whose store differs stops after its next comparison.
    site.check_alive({pid: role for pid, role in roles.items() if role == "node"})


async def _voters_finished(site: BenchCluster, count: int) -> int:
    metrics = await site.get(await site.leader(), "/metrics")
    return sum(float(keys) >= count for keys in _SCANNED.findall(metrics.text))


async def _submission_ms(site: BenchCluster, node: str) -> float:
    started_s = time.monotonic()
    await site.post(node, "/executions", {"process": "noop", "input": {}})
    return (time.monotonic() - started_s) * 1_000
