"""Throughput and rejections when submissions arrive at three times the cluster's capacity.

Capacity is the throughput of 128 closed-loop callers. A machine's speed drifts, so each overload is
compared with the mean capacity before and after it. The run fails if the leader changes or a
process exits, as a worker does when its node loses its lease.
"""

import asyncio
import json
import sys
import time
from dataclasses import asdict
from statistics import median
from typing import Final

from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale, quantile
from tests.bench.open_loop import OpenLoopJob, OpenLoopResult
from tests.tidy.source import ROOT

_PROCESS: Final = "touched"
_OVERLOAD_FACTOR: Final = 3
_LINE_BYTES_MAX: Final = 64 * 1024 * 1024

CAPACITY: Final = Goal("overload", "capacity, 128 callers", "executions/s")
WAITING: Final = Goal("overload", "waiting callers, completed", "% of capacity", 80, at_least=True)
ACCEPTED: Final = Goal("overload", "other callers, accepted", "% of capacity", 80, at_least=True)
COMPLETED: Final = Goal("overload", "other callers, completed", "% of capacity", 80, at_least=True)
REJECTION_P50: Final = Goal("overload", "time to a 429, p50", "ms")
REJECTION: Final = Goal("overload", "time to a 429, p99", "ms", 250)


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure capacity, then overload the cluster with callers that wait and callers that don't."""
    seconds = 4.0 if scale.is_quick else 15.0
    await site.load("callers", process=_PROCESS, callers=128, seconds=1.5)
    before = await _capacity(site, figures, seconds / 2)
    for wait in (True, False):
        job = OpenLoopJob(
            ca=str(site.local.files.ca),
            token=site.local.files.token,
            addresses=[node.http for node in site.nodes.values()],
            process=_PROCESS,
            per_second=before * _OVERLOAD_FACTOR,
            seconds=seconds,
            wait=wait,
        )
        result, completed_per_s, cores = await _overload(site, job)
        after = await _capacity(site, figures, seconds / 2)
        capacity, before = (before + after) / 2, after
        figures.note(
            WAITING if wait else COMPLETED,
            completed_per_s / capacity * 100,
            accepted=len(result.accepted_ms),
            rejected=len(result.rejected_ms),
            unsent=result.unsent,
            accepted_p50_ms=round(median(result.accepted_ms or [0])),
            cores=cores,
        )
        if not wait:
            figures.note(ACCEPTED, len(result.accepted_ms) / seconds / capacity * 100)
        if result.rejected_ms:
            figures.note(REJECTION_P50, median(result.rejected_ms))
            figures.note(REJECTION, quantile(result.rejected_ms, 0.99))


async def _capacity(site: BenchCluster, figures: Figures, seconds: float) -> float:
    while (await site.counts())["PENDING"]:  # noqa: ASYNC110
        await asyncio.sleep(0.25)
    rate = (await site.load("callers", process=_PROCESS, callers=128, seconds=seconds)).rate
    figures.note(CAPACITY, rate, load_average=machine.load_average())
    return rate


async def _overload(
    site: BenchCluster, job: OpenLoopJob
) -> tuple[OpenLoopResult, float, dict[str, float]]:
    """Return the responses, the completions per second, and the cores that each role used."""
    leader = site.nodes[await site.leader()]
    client = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "tests.bench.open_loop"),
        cwd=ROOT,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        limit=_LINE_BYTES_MAX,
    )
    assert client.stdin is not None
    assert client.stdout is not None
    client.stdin.write(json.dumps(asdict(job)).encode())
    client.stdin.close()
    roles = site.pids() | {client.pid: "client"}
    samples = []
    for _ in range(2):
        line = await client.stdout.readline()
        cpu_s = machine.cpu_seconds(roles)
        completed = (await site.status(leader))["conservation"]["completed"]
        samples.append((time.perf_counter(), completed, cpu_s))
    if await client.wait():
        raise Disturbed("the load generator failed")
    (started_s, before, cpu_before), (ended_s, after, cpu_after) = samples
    seconds = ended_s - started_s
    cores = {role: round(spent / seconds, 2) for role, spent in (cpu_after - cpu_before).items()}
    return OpenLoopResult(**json.loads(line)), (after - before) / seconds, cores
