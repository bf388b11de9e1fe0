"""Trace a script once and check every state that a crash could have left.

Invariant: every traced operation is a crash point. Identical states with the same script progress
are checked only once.
"""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from chaos.crashpoints import strace_parser
from chaos.crashpoints.disk_model import DiskImage, DiskModel
from chaos.crashpoints.script_protocol import Violation, progress
from chaos.crashpoints.scripts import SCRIPTS
from chaos.crashpoints.strace_parser import Operation, ProgressMarker

_MEMORY = Path("/dev/shm")
_MEMORY_BYTES_MIN = 1 << 28


@dataclass(frozen=True, slots=True)
class CrashState:
    """One disk state after a crash, with its crash point and the script's progress."""

    script: str
    point: int
    image: DiskImage
    started: int
    done: int

    @property
    def name(self) -> str:
        """The command-line options that replay this crash point, and the kind of state."""
        what = f"{self.image.kind}, {self.image.detail}" if self.image.detail else self.image.kind
        return f"--script {self.script} --point {self.point} ({what})"


@dataclass(slots=True)
class Result:
    """The outcome of checking the crash points of one script."""

    script: str
    points: int = 0
    kinds: Counter[str] = field(default_factory=Counter)
    """The number of states by kind, including duplicates."""
    checked: int = 0
    """The number of distinct states that were checked."""
    violations: list[str] = field(default_factory=list)

    def to_json(self) -> dict[str, Any]:
        """Return the result as JSON-serializable values."""
        return {
            "script": self.script,
            "points": self.points,
            "judged": self.checked,
            "kinds": dict(self.kinds),
            "violations": self.violations,
        }


def trace_script(script: str) -> tuple[str, list[Operation]]:
    """Run a script under strace and return its directory and its file operations.

    Raises OSError if strace is missing.
    """
    with tempfile.TemporaryDirectory(prefix="molecule-crash-") as base:
        folder, record = Path(base).resolve() / "files", Path(base) / "record"
        folder.mkdir()
        command = ["strace", "-f", "-qq", "-y", "-xx", "-s", str(1 << 26), "-o", str(record)]
        command += ["-e", f"trace={strace_parser.CALLS}", "-e", "signal=none"]
        command += [sys.executable, "-m", "chaos.crashpoints.traced_process", script, str(folder)]
        ran = subprocess.run(command, capture_output=True, text=True, check=False)
        if ran.returncode != 0:
            raise RuntimeError(f"the script {script} failed:\n{ran.stderr[-2000:]}")
        with record.open(encoding="ascii") as lines:
            return str(folder), strace_parser.parse_operations(lines, within=str(folder))


def crash_states(script: str, folder: str, operations: list[Operation]) -> Iterator[CrashState]:
    """Yield every crash state of every crash point, in order."""
    disk = DiskModel(folder)
    markers: list[str] = []
    for point, operation in enumerate(operations):
        if isinstance(operation, ProgressMarker):
            markers.append(operation.text)
        if disk.apply(operation) or isinstance(operation, ProgressMarker):
            started, done = progress(markers)
            for image in disk.images(operation):
                yield CrashState(script, point, image, started, done)


def _memory_folder() -> str | None:
    """Return a memory-backed directory for crash states, or None if it lacks space.

    Recovery syncs often, so thousands of states would mostly wait for a real disk. The disk model
    has already decided what a power loss leaves, so a real disk adds no coverage.
    """
    if not os.access(_MEMORY, os.W_OK) or shutil.disk_usage(_MEMORY).free < _MEMORY_BYTES_MIN:
        return None
    return str(_MEMORY)


def check_state(case: CrashState) -> str:
    """Recover from a crash state and return the violation, or an empty string."""
    with tempfile.TemporaryDirectory(prefix="molecule-crash-", dir=_memory_folder()) as base:
        folder = Path(base)
        for name in sorted(case.image.folders):
            (folder / name).mkdir(parents=True)
        for name, content in case.image.files.items():
            (folder / name).write_bytes(content)
        try:
            SCRIPTS[case.script].check(folder, case.started, case.done)
        except Violation as broken:
            return f"{case.name}: {broken}"
        # any exception during recovery is a violation
        except Exception as error:  # noqa: BLE001
            return f"{case.name}: {type(error).__name__}: {error}"
    return ""


def run(script: str, *, point: int | None = None) -> Result:
    """Check all crash points of a script, or only `point`; product logs go to stderr."""
    with contextlib.redirect_stdout(sys.stderr):
        return _run(script, point)


def _run(script: str, point: int | None) -> Result:
    result = Result(script)
    folder, operations = trace_script(script)
    seen: set[object] = set()
    points: set[int] = set()
    for case in crash_states(script, folder, operations):
        points.add(case.point)
        result.kinds[case.image.kind] += 1
        key = (case.image.key, case.started, case.done)
        if (point is None or case.point == point) and key not in seen:
            seen.add(key)
            result.checked += 1
            violation = check_state(case)
            if violation:
                result.violations.append(violation)
    result.points = len(points)
    return result
