"""Read the machine's description and the resource usage of processes from /proc."""

import contextlib
import os
import platform
import subprocess
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from pathlib import Path

from tests.tidy.source import ROOT

_PROC = Path("/proc")
ROLES = {
    "molecule.serve": "supervisor",
    "molecule.node": "node",
    "molecule.gateway": "gateway",
    "molecule.worker": "worker",
}


def description() -> dict[str, object]:
    """Return the cores, CPU model, memory, kernel, Python version and measured commit."""
    model = ""
    for line in (_PROC / "cpuinfo").read_text(encoding="utf-8").splitlines():
        if line.startswith("model name"):
            model = line.partition(":")[2].strip()
            break
    memory_kb = int((_PROC / "meminfo").read_text(encoding="utf-8").split()[1])
    commit = subprocess.run(
        ["git", "rev-parse", "--short=12", "HEAD"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    return {
        "cores": len(os.sched_getaffinity(0)),
        "model": model,
        "memory_gb": round(memory_kb / 1024 / 1024),
        "kernel": platform.release(),
        "python": platform.python_version(),
        "commit": commit.stdout.strip() or "unknown",
    }


def load_average() -> float:
    """Return the one-minute load average. A value above the core count suggests other load."""
    return round(os.getloadavg()[0], 2)


def role_of(command: str) -> str:
    """Return the role of the Molecule process with this command line."""
    words = command.split()
    return next((role for module, role in ROLES.items() if module in words), "other")


def cpu_seconds(roles: Mapping[int, str]) -> Counter[str]:
    """Return the user and system CPU time of the processes, summed by role."""
    spent: Counter[str] = Counter()
    for pid, role in roles.items():
        try:
            seconds = time.clock_gettime(_cpu_clock(pid))
        except OSError:
            continue
        spent[role] += seconds  # type: ignore[assignment]  # seconds, not counts
    return spent


def cpu_seconds_with_children(pids: Iterable[int]) -> float:
    """Return the CPU time of the processes and of their exited children, such as idle workers."""
    return _stat_seconds(pids, slice(11, 15))


def exited_children_seconds(pids: Iterable[int]) -> float:
    """Return the CPU time of the processes' exited children, such as that of `sql.transform`."""
    return _stat_seconds(pids, slice(13, 15))


def _stat_seconds(pids: Iterable[int], counters: slice) -> float:
    ticks = 0
    for pid in pids:
        with contextlib.suppress(OSError):
            fields = (_PROC / str(pid) / "stat").read_bytes().rpartition(b")")[2].split()
            ticks += sum(map(int, fields[counters]))
    return ticks / os.sysconf("SC_CLK_TCK")


def _cpu_clock(pid: int) -> int:
    """Return the clock ID that `clock_getcpuclockid` returns on Linux.

    /proc counts in ticks of 10 ms, which is too coarse for an idle process.
    """
    return (~pid << 3) | 2


def pss_mb(pid: int) -> float:
    """Return the proportional set size, which divides shared pages among their users."""
    try:
        text = (_PROC / str(pid) / "smaps_rollup").read_text(encoding="utf-8")
    except OSError:
        return 0.0
    for line in text.splitlines():
        if line.startswith("Pss:"):
            return int(line.split()[1]) / 1024
    return 0.0


def reset_peak(pid: int) -> None:
    """Make `peak_mb` start again from the process's current resident memory."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        (_PROC / str(pid) / "clear_refs").write_text("5", encoding="utf-8")


def peak_mb(pid: int) -> float:
    """Return the peak resident memory including shared pages, or 0 if the process has exited."""
    try:
        text = (_PROC / str(pid) / "status").read_text(encoding="utf-8")
    except OSError:
        return 0.0
    fields = text.partition("VmHWM:")[2].split()
    return int(fields[0]) * 1024 / 1e6 if fields else 0.0
