"""Clean up the processes, volumes and directories that a killed run left behind.

Each run registers its process and its cluster directory, and the next run cleans up after dead
ones.

Invariant: only sessions that a registered cluster started are signalled, and only after its run has
died.
"""

import contextlib
import os
import shutil
import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from chaos.runner import volumes
from molecule.cli import local_process
from molecule.cli.local import LocalCluster, LocalError
from molecule.cli.local_process import ProcessMark
from molecule.cli.waiting import NotInTime

TEMPORARY: Final = "molecule-chaos-"
"""The name prefix of temporary run directories."""


_GONE_WITHIN_S: Final = 60.0


def registry() -> Path:
    """Return the directory in which this user's runs register."""
    return Path(tempfile.gettempdir()) / f"molecule-runs-{os.getuid()}"


@contextlib.contextmanager
def told(cluster: Path) -> Iterator[None]:
    """Register this process as a run whose cluster is in `cluster`, for the context."""
    mark = local_process.own()
    entry = registry() / f"{mark.pid}-{mark.started_ticks}"
    entry.parent.mkdir(mode=0o700, exist_ok=True)
    entry.write_text(str(cluster), encoding="utf-8")
    try:
        yield
    finally:
        entry.unlink(missing_ok=True)


async def sweep() -> list[str]:
    """Clean up after dead runs and return messages that describe what was done."""
    said = []
    with contextlib.suppress(FileNotFoundError):
        for entry in sorted(registry().iterdir()):
            mark = _mark(entry.name)
            if mark is None or local_process.is_running(mark):
                continue
            text = entry.read_text(encoding="utf-8")
            if not text:
                # The run died before it had a cluster. An empty path would mean the current
                # directory.
                entry.unlink(missing_ok=True)
                continue
            cluster = Path(text)
            try:
                await _end(cluster)
            except NotInTime as error:
                said.append(f"processes that a killed run left in {cluster} did not exit: {error}")
                continue
            said.append(f"cleaned up after a killed run in {cluster}")
            volumes.sweep()
            if cluster.parent.name.startswith(TEMPORARY):
                shutil.rmtree(cluster.parent, ignore_errors=True)
            entry.unlink(missing_ok=True)
    return said


def _mark(name: str) -> ProcessMark | None:
    pid, _, ticks = name.partition("-")
    return ProcessMark(int(pid), int(ticks)) if pid.isdigit() and ticks.isdigit() else None


async def _end(cluster: Path) -> None:
    """Kill every process of the nodes in a directory; raise `NotInTime` if one survives."""
    try:
        local = LocalCluster.at(cluster)
    except (LocalError, OSError, ValueError):
        # The run died before creating its cluster, or the directory was deleted manually.
        return
    marks = [mark for node in local.place.nodes if (mark := local.mark(node)) is not None]
    for mark in marks:
        local_process.signal_all(mark, signal.SIGKILL)
    for mark in marks:
        await local_process.until_gone(mark, within_s=_GONE_WITHIN_S)
