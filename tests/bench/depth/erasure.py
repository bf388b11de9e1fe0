"""The time to erase one business key from a large history, which all three voters store."""

import asyncio
import time
from typing import Final

from molecule.cli.client.polling import poll_until
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.depth import large_history
from tests.bench.depth.workload import shared_store
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.processes import ENVIRONMENT

ERASURE: Final = Goal("erasure", "erasing one key among 1,000,000 finished executions", "s", 10)
SCRUB: Final = Goal("erasure", "removing its bytes from all disks", "s")


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    count = 20_000 if scale.is_quick else 1_000_000
    async with shared_store(site, await site.leader()) as store:
        # Rows from before the cluster's start would count as not indexed.
        ends_ms = time.time_ns() // 1_000_000 + count * large_history.INTERVAL_MS
        await large_history.fill(store, now_ms=ends_ms, count=count)
    leader, key = await site.leader(), f"PO-{count // 2:07}"
    async with site.undisturbed():
        started_s = time.perf_counter()
        body = {"key_name": "order", "key_value": key}
        report = await site.post(leader, f"/environments/{ENVIRONMENT}/erase", body)
        if not report["complete"] or report["summary"] != "erased 1 execution":
            raise Disturbed(f"the erasure is incomplete: {report}")

        async def is_gone() -> bool | None:
            query = {"track.order": key}
            pages = [await site.send("GET", node, "/executions", **query) for node in site.nodes]
            return not any(page["items"] for page in pages) or None

        await poll_until(is_gone, what="every voter to erase the key", within_s=60)
        erased_s = time.perf_counter()
        await _scrub(site, leader)
        scrubbed_s = time.perf_counter()
    figures.note(ERASURE, erased_s - started_s, finished=count, elections=0)
    figures.note(SCRUB, scrubbed_s - erased_s)


async def _scrub(site: BenchCluster, node: str) -> None:
    status = await site.post(node, "/retention/scrub", {})
    index = status["requested_index"]
    async with asyncio.timeout(900):
        while any(voter["scrubbed_index"] < index for voter in status["voters"]):
            await asyncio.sleep(0.25)
            status = await site.send("GET", node, "/retention/scrub")
