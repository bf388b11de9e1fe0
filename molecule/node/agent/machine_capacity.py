"""Read the CPUs and the memory that this node can use, within the limits of its cgroups."""

import contextlib
import math
import os
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Final

_MEMORY_FILES: Final = (
    ("memory.max", "memory.current", "inactive_file"),
    ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"),
)
"""The limit, the usage and the entry for reclaimable cache, in cgroups v2 and v1."""
_UNAVAILABLE: Final = (OSError, ValueError, IndexError)


def cgroups(root: Path = Path("/")) -> list[Path]:
    """Return the folders of this process's CPU and memory cgroups, and of their ancestors."""
    folders: list[Path] = []
    with contextlib.suppress(*_UNAVAILABLE):
        for line in (root / "proc/self/cgroup").read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            if {"", "cpu", "memory"}.intersection(controllers.split(",")):
                own, mount = Path(path.lstrip("/")), root / "sys/fs/cgroup" / controllers
                folders += (mount / one for one in (own, *own.parents))
    return folders


def cpus(groups: Iterable[Path]) -> int:
    """Return the number of cores that the node can keep busy, rounded up."""
    count = len(os.sched_getaffinity(0))
    for group in groups:
        for files in (("cpu.max",), ("cpu.cfs_quota_us", "cpu.cfs_period_us")):
            with contextlib.suppress(*_UNAVAILABLE):
                quota, period = (int(word) for name in files for word in _words(group / name))
                count = min(count, math.ceil(quota / period)) if quota > 0 else count
    return count


def free_bytes(groups: Iterable[Path], root: Path = Path("/")) -> int:
    """Return how much more memory the node can use."""
    free = sys.maxsize
    with contextlib.suppress(*_UNAVAILABLE):
        free = _entry(root / "proc/meminfo", "MemAvailable:") * 1024
    for group in groups:
        for limit, usage, cache in _MEMORY_FILES:
            with contextlib.suppress(*_UNAVAILABLE):
                unused = int(_words(group / limit)[0]) - int(_words(group / usage)[0])
                if unused < free:
                    free = min(free, unused + _entry(group / "memory.stat", cache))
    return free


def _words(file: Path) -> list[str]:
    return file.read_text(encoding="ascii").split()


def _entry(file: Path, name: str) -> int:
    words = _words(file)
    return int(words[words.index(name) + 1])
