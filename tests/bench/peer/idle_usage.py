"""Memory and CPU usage of an idle system."""

import asyncio
import time
from collections import Counter
from typing import Final

from tests.bench import machine
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.peer.system import System

MEMORY: Final = Goal("map-and-calls", "idle memory (PSS), before the load", "MB")
MEMORY_AFTER_LOAD: Final = Goal("map-and-calls", "idle memory (PSS), after the load", "MB")
CPU: Final = Goal("map-and-calls", "idle CPU", "% of a core")


async def measure(system: System, figures: Figures, scale: Scale) -> None:
    """Let the system settle, then record the CPU usage and memory of all its processes."""
    settle_s, seconds = (2.0, 3.0) if scale.is_quick else (5.0, 8.0)
    roles = await system.roles()
    await asyncio.sleep(settle_s)
    started, before = time.monotonic(), machine.cpu_seconds(roles)
    await asyncio.sleep(seconds)
    elapsed, after = time.monotonic() - started, machine.cpu_seconds(roles)
    percent = {role: round((after[role] - before[role]) / elapsed * 100, 2) for role in after}
    figures.note(CPU, sum(percent.values()), by_role=percent)
    await _note_memory(system, figures, MEMORY)


async def measure_after_load(system: System, figures: Figures, scale: Scale) -> None:
    """Let the system settle, then record the memory that it still holds."""
    await asyncio.sleep(1.0 if scale.is_quick else 3.0)
    await _note_memory(system, figures, MEMORY_AFTER_LOAD)


async def _note_memory(system: System, figures: Figures, goal: Goal) -> None:
    memory: Counter[str] = Counter()
    for pid, role in (await system.roles()).items():
        memory[role] += round(machine.pss_mb(pid))
    figures.note(goal, sum(memory.values()), by_role=dict(memory))
