"""Throughput in executions per second, and latency from submission to result."""

from statistics import median
from typing import Final

from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figures, Goal, Scale, quantile

_CALLERS: Final = 128
_PER_S: Final = "executions/s"

NOOP: Final = Goal("throughput", "no-op, 128 callers", _PER_S, 1_000, at_least=True)
TOUCHED: Final = Goal("throughput", "one idempotent step, committed with the end", _PER_S, None)
ONESTEP: Final = Goal(
    "throughput", "one idempotent step and its checkpoint, 128 callers", _PER_S, 800, at_least=True
)
BATCHES: Final = Goal("throughput", "no-op in batches of 100", _PER_S, 3_000, at_least=True)
BY_FOLLOWER: Final = Goal("latency", "through a follower, p50", "ms", 6.0)
BY_FOLLOWER_P99: Final = Goal("latency", "through a follower, p99", "ms")
BY_LEADER: Final = Goal("latency", "through the leader, p50", "ms", 6.0)
BY_LEADER_P99: Final = Goal("latency", "through the leader, p99", "ms")


async def measure_throughput(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure each throughput figure once, after a warm-up."""
    seconds = 4.0 if scale.is_quick else 15.0
    await site.load("callers", callers=_CALLERS, seconds=2.0)
    for goal, process in ((NOOP, "noop"), (TOUCHED, "touched"), (ONESTEP, "onestep")):
        used = await site.load("callers", process=process, callers=_CALLERS, seconds=seconds)
        figures.note(
            goal,
            used.rate,
            p50_ms=round(median(used.found.latencies_ms)),
            client_cpu_share=round(used.client_share, 2),
            cpu_us_each=used.us_each(),
            load_average=machine.load_average(),
        )
    used = await site.load("batches", callers=4, count=5_000 if scale.is_quick else 30_000)
    figures.note(
        BATCHES,
        used.rate,
        client_cpu_share=round(used.client_share, 2),
        cpu_us_each=used.us_each(),
        load_average=machine.load_average(),
    )


async def measure_latency(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure latency once through a follower and once through the leader."""
    seconds = 3.0 if scale.is_quick else 10.0
    leader, follower = await site.leader(), (await site.followers())[0]
    for node, half, rest in (
        (follower, BY_FOLLOWER, BY_FOLLOWER_P99),
        (leader, BY_LEADER, BY_LEADER_P99),
    ):
        await site.load("callers", at=[node], callers=1, seconds=1.0)
        used = await site.load("callers", at=[node], callers=1, seconds=seconds)
        latencies = used.found.latencies_ms
        figures.note(
            half,
            median(latencies),
            samples=len(latencies),
            client_cpu_share=round(used.client_share, 2),
            load_average=machine.load_average(),
        )
        figures.note(rest, quantile(latencies, 0.99))
