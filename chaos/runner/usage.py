"""Measure the nodes' process and disk usage, and search their files for a secret."""

import asyncio
import contextlib
import os
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from chaos import records as r
from chaos.runner.recording import Recording
from chaos.runner.site import Site

_PAGE_BYTES: Final = os.sysconf("SC_PAGE_SIZE")
_LOOK_S: Final = 5.0
_LOOKS_MAX: Final = 3
_YOUNG_S: Final = 20.0
"""The warm-up period, during which a new process is still loading its modules."""


@dataclass(slots=True)
class Lives:
    """Measures each node process during its warm-up, and the survivors at the end."""

    site: Site
    recording: Recording
    _seen_s: dict[tuple[str, int], float] = field(default_factory=dict)
    _measured: set[tuple[str, int]] = field(default_factory=set)

    async def watch(self) -> None:
        """Take baseline measurements until cancelled."""
        while True:
            self.look()
            await asyncio.sleep(_LOOK_S)

    def look(self) -> None:
        """Measure the processes that are warming up and were also seen in the previous scan."""
        now_s = time.monotonic()
        living = {(node, one.pid) for node in self.site.nodes for one in self.site.members(node)}
        # Forget exited processes, because their PIDs can be reused.
        self._seen_s = {life: since_s for life, since_s in self._seen_s.items() if life in living}
        self._measured &= living
        for life in living:
            if life not in self._seen_s:
                self._seen_s[life] = now_s
            elif now_s - self._seen_s[life] <= _YOUNG_S:
                self._measured.add(life)
                _measure(self.recording, *life, moment="base")

    async def end(self) -> None:
        """Take the final measurements once every node has a process with a baseline."""
        for _ in range(_LOOKS_MAX):
            self.look()
            if {node for node, _ in self._measured} == set(self.site.nodes):
                break
            await asyncio.sleep(_LOOK_S)
        for node, pid in sorted(self._measured):
            _measure(self.recording, node, pid, moment="end")


def _measure(recording: Recording, node: str, pid: int, *, moment: str) -> None:
    """Record one measurement, unless the process exits in the meantime."""
    folder = Path("/proc") / str(pid)
    with contextlib.suppress(OSError):
        started = (folder / "stat").read_text(errors="replace").rpartition(")")[2].split()[19]
        recording.add(
            r.Measured,
            node=node,
            life=f"process {pid} of {started}",
            moment=moment,
            memory_bytes=int((folder / "statm").read_text().split()[1]) * _PAGE_BYTES,
            descriptors=len(list((folder / "fd").iterdir())),
            tasks=len(list((folder / "task").iterdir())),
        )


def store(site: Site, recording: Recording, moment: str) -> None:
    """Record the disk usage of each node."""
    for node in site.nodes:
        size = _size(site.local.node(node).data)
        recording.add(r.Stored, node=node, moment=moment, disk_bytes=size)


def search(site: Site, recording: Recording, canary: str) -> None:
    """Search the logs and data of all nodes for the canary secret."""
    for node in site.nodes:
        place = site.local.node(node)
        for artefact, paths in (
            (f"log of {node}", [place.log]),
            (f"data of {node}", [path for path in place.data.rglob("*") if path.is_file()]),
        ):
            found = [path.name for path in paths if canary.encode() in path.read_bytes()]
            recording.add(r.Searched, artefact=artefact, found=tuple(found))


def _size(folder: Path) -> int:
    total = 0
    for path in folder.rglob("*"):
        with contextlib.suppress(OSError):
            if path.is_file():
                total += path.stat().st_blocks * 512
    return total
