"""Throughput and latency of a `map` step and of three durable HTTP calls."""

from dataclasses import replace
from statistics import median
from typing import Final

from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.peer.client import Call
from tests.bench.peer.molecule_system import MoleculeSystem
from tests.bench.peer.system import Process, System, load

_CALLERS: Final = 128

MAP_RATE: Final = Goal("map-and-calls", "one `map` step, 128 callers", "executions/s")
CALLS_RATE: Final = Goal("map-and-calls", "three durable HTTP calls, 128 callers", "executions/s")
LISTENER_RATE: Final = Goal(
    "map-and-calls", "a listener with one `map`, 128 callers", "executions/s"
)
MAP_LATENCY: Final = Goal("map-and-calls", "one `map` step, one caller, p50", "ms")
CALLS_LATENCY: Final = Goal("map-and-calls", "three durable HTTP calls, one caller, p50", "ms")

_ROWS: Final[tuple[tuple[Goal, Process, int], ...]] = (
    (MAP_LATENCY, "mapped", 1),
    (CALLS_LATENCY, "three-calls", 1),
    (MAP_RATE, "mapped", _CALLERS),
    (CALLS_RATE, "three-calls", _CALLERS),
)
"""Latency comes first, so that no background work is left over from the throughput runs."""


async def measure_on_cluster(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure Molecule alone."""
    system = MoleculeSystem(site)
    await warm_up(system)
    await measure(system, figures, scale)
    await measure_listener(system, await system.listener_call(), figures, scale)


async def measure_listener(system: System, call: Call, figures: Figures, scale: Scale) -> None:
    """Record the rate of the request with which an application would call the `map` step."""
    measured = await load(system, call, callers=_CALLERS, seconds=scale.throughput_s, warm_up_s=2.0)
    figures.note(
        LISTENER_RATE,
        measured.rate,
        cpu_us_each=measured.us_each(),
        load_average=machine.load_average(),
    )


async def warm_up(system: System) -> None:
    """Run enough executions to start everything that starts on demand."""
    await load(system, system.call("three-calls"), callers=12, seconds=0.5)


async def measure(
    system: System, figures: Figures, scale: Scale, *, variant: tuple[str, str] | None = None
) -> None:
    """Record each figure once, with the CPU time per execution of each kind of process.

    `variant` has the name of another workload, and the condition under which it measures.
    """
    for goal, process, callers in _ROWS:
        if callers == 1:
            warm_up_s, seconds = 0.3, 1.5 if scale.is_quick else 2.5
        else:
            warm_up_s, seconds = 1.0 if scale.is_quick else 2.0, scale.throughput_s
        measured = await load(
            system, system.call(process), callers=callers, seconds=seconds, warm_up_s=warm_up_s
        )
        if not measured.latencies_ms:
            raise Disturbed(f"{goal.name}: no execution finished in {seconds} s")
        figures.note(
            replace(goal, workload=variant[0], name=f"{goal.name}, {variant[1]}")
            if variant
            else goal,
            median(measured.latencies_ms) if callers == 1 else measured.rate,
            cpu_us_each=measured.us_each(),
            load_average=machine.load_average(),
        )
