"""The memory and the deployment time that idle processes add, and how both grow."""

import asyncio
import time
from pathlib import Path
from typing import Final, NamedTuple

from tests.bench import machine
from tests.bench.company.testbed import NAME, deployed, without_firings
from tests.bench.figures import Figures, Goal, Scale, rounded
from tests.company.cluster import Company
from tests.company.processes import Kind

_FACTOR: Final = 10
_BASELINE_SIZE: Final = 100
"""With this many processes, every node has imported the libraries of the triggers."""


class _Footprint(NamedTuple):
    """The cost of each process beyond the baseline, and the idle cluster's CPU usage."""

    kb_per_node: float
    deployment_ms: float
    cpu_percent: float


async def measure_memory(figures: Figures, scale: Scale, folder: Path) -> None:
    footprint = await _footprint(folder, scale.processes, scale)
    size = f"{scale.processes:,}"
    memory = Goal(NAME, f"memory per idle process and node, with {size} processes", "kB", 100)
    figures.note(memory, footprint.kb_per_node)
    cpu = Goal(NAME, f"CPU of three nodes with {size} idle processes", "% of a core")
    figures.note(cpu, footprint.cpu_percent)


async def measure_growth(figures: Figures, scale: Scale, folder: Path) -> None:
    """Compare the costs per process at two sizes. Linear growth gives a ratio of 1."""
    size = scale.processes
    small = await _footprint(folder / "small", size, scale)
    large = await _footprint(folder / "large", size * _FACTOR, scale)
    sizes = f"per process with {size * _FACTOR:,} processes, relative to {size:,}"
    for cost, before, after in (
        ("time to deploy and start", small.deployment_ms, large.deployment_ms),
        ("memory", small.kb_per_node, large.kb_per_node),
    ):
        goal = Goal(NAME, f"{cost} {sizes}", "times", 1)
        figures.note(goal, after / before, small=rounded(before), large=rounded(after))


async def _footprint(folder: Path, size: int, scale: Scale) -> _Footprint:
    # The replication's first load starts a worker, whose later exit would hide the added memory.
    processes = [each for each in without_firings(size + 1) if each.kind != Kind.REPLICATION]
    baseline, idle_s = min(_BASELINE_SIZE, size // 2), 2 if scale.is_quick else 15
    async with deployed(folder, processes[:baseline]) as (company, _):
        await asyncio.sleep(idle_s)
        before_kb, started_s = _memory_kb(company), time.monotonic()
        await company.deploy(processes[baseline:])
        await company.until_triggers_run()
        seconds = time.monotonic() - started_s
        await asyncio.sleep(idle_s)
        cpu_s = machine.cpu_seconds_with_children(company.pids())
        await asyncio.sleep(idle_s)
        cpu_s = machine.cpu_seconds_with_children(company.pids()) - cpu_s
        added = size - baseline
        return _Footprint(
            kb_per_node=(_memory_kb(company) - before_kb) / added / len(company.nodes),
            deployment_ms=seconds / added * 1_000,
            cpu_percent=cpu_s / idle_s * 100,
        )


def _memory_kb(company: Company) -> float:
    return sum(map(machine.pss_mb, company.pids())) * 2**20 / 1_000
