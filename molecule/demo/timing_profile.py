"""Choose the demo cluster's timing profile from the CPU time that other programs leave.

Three loaded nodes that get too little CPU time miss their lease renewals, and then spend the rest
on recovering from faults that the demo did not inject.
"""

import asyncio
import os
from collections.abc import Collection
from pathlib import Path
from typing import Final

VARIABLE: Final = "MOLECULE_TIMING_PROFILE"
_IDLE_CORES_MIN: Final = 1.5
_SAMPLE_S: Final = 1.0
_CPU_TIMES: Final = Path("/proc/stat")


async def measure() -> str:
    """Sample the cores that this process may use, and return the profile that suits them."""
    before = await asyncio.to_thread(_CPU_TIMES.read_text, "ascii")
    await asyncio.sleep(_SAMPLE_S)
    after = await asyncio.to_thread(_CPU_TIMES.read_text, "ascii")
    return choose(before, after, cores=os.sched_getaffinity(0))


def choose(before: str, after: str, *, cores: Collection[int]) -> str:
    """Return the profile for two readings of /proc/stat, or `normal` if they count no time."""
    idle_before, total_before = _ticks(before, cores)
    idle, total = _ticks(after, cores)
    is_busy = (idle - idle_before) * len(cores) < _IDLE_CORES_MIN * (total - total_before)
    return "relaxed" if is_busy else "normal"


def _ticks(reading: str, cores: Collection[int]) -> tuple[int, int]:
    """Return the cores' idle time, including waits for I/O, and their total time."""
    names = {f"cpu{core}" for core in cores}
    rows = [
        [int(ticks) for ticks in line.split()[1:9]]
        for line in reading.splitlines()
        if line.partition(" ")[0] in names
    ]
    return sum(row[3] + row[4] for row in rows), sum(map(sum, rows))
