"""Measure the nodes' process and disk usage, and search their files for a secret."""

import asyncio
import contextlib
import os
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.chaos.history import records as r
from molecule.chaos.history.recorder import HistoryRecorder

_PAGE_BYTES: Final = os.sysconf("SC_PAGE_SIZE")
_POLL_S: Final = 5.0
_SCANS_MAX: Final = 3
_WARM_UP_S: Final = 20.0
"""The warm-up period, during which a new process is still loading its modules."""


@dataclass(slots=True)
class ProcessMonitor:
    """Measures each node process during its warm-up, and the survivors at the end."""

    cluster: ClusterUnderTest
    recorder: HistoryRecorder
    _seen_s: dict[tuple[str, int], float] = field(default_factory=dict)
    _measured: set[tuple[str, int]] = field(default_factory=set)

    async def watch(self) -> None:
        """Take baseline measurements until cancelled."""
        while True:
            self.scan()
            await asyncio.sleep(_POLL_S)

    def scan(self) -> None:
        """Measure the processes that are warming up and were also seen in the previous scan."""
        now_s = time.monotonic()
        living = {
            (node, one.pid) for node in self.cluster.nodes for one in self.cluster.processes(node)
        }
        # Forget exited processes, because their PIDs can be reused.
        self._seen_s = {
            process: since_s for process, since_s in self._seen_s.items() if process in living
        }
        self._measured &= living
        for process in living:
            if process not in self._seen_s:
                self._seen_s[process] = now_s
            elif now_s - self._seen_s[process] <= _WARM_UP_S:
                self._measured.add(process)
                _measure(self.recorder, *process, moment="base")

    async def end(self) -> None:
        """Take the final measurements once every node has a process with a baseline."""
        for _ in range(_SCANS_MAX):
            self.scan()
            if {node for node, _ in self._measured} == set(self.cluster.nodes):
                break
            await asyncio.sleep(_POLL_S)
        for node, pid in sorted(self._measured):
            _measure(self.recorder, node, pid, moment="end")


def _measure(recorder: HistoryRecorder, node: str, pid: int, *, moment: str) -> None:
    """Record one measurement, unless the process exits in the meantime."""
    folder = Path("/proc") / str(pid)
    with contextlib.suppress(OSError):
        started = (folder / "stat").read_text(errors="replace").rpartition(")")[2].split()[19]
        recorder.add(
            r.Measured,
            node=node,
            life=f"process {pid} of {started}",
            moment=moment,
            memory_bytes=int((folder / "statm").read_text().split()[1]) * _PAGE_BYTES,
            descriptors=len(list((folder / "fd").iterdir())),
            tasks=len(list((folder / "task").iterdir())),
        )


def record_disk_usage(cluster: ClusterUnderTest, recorder: HistoryRecorder, moment: str) -> None:
    """Record the disk usage of each node."""
    for node in cluster.nodes:
        size = disk_bytes(cluster.local.node(node).data)
        recorder.add(r.Stored, node=node, moment=moment, disk_bytes=size)


def search_for_canary(cluster: ClusterUnderTest, recorder: HistoryRecorder, canary: str) -> None:
    """Search the logs and data of all nodes for the canary secret."""
    for node in cluster.nodes:
        place = cluster.local.node(node)
        for artefact, paths in (
            (f"log of {node}", [place.log]),
            (f"data of {node}", [path for path in place.data.rglob("*") if path.is_file()]),
        ):
            matches = [path.name for path in paths if canary.encode() in path.read_bytes()]
            recorder.add(r.Searched, artefact=artefact, found=tuple(matches))


def disk_bytes(folder: Path) -> int:
    """Return the space that the files in a folder occupy."""
    total = 0
    for path in folder.rglob("*"):
        with contextlib.suppress(OSError):
            if path.is_file():
                total += path.stat().st_blocks * 512
    return total
