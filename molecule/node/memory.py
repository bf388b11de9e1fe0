"""Read process memory usage and OOM kill counts from `/proc`, using 0 when unavailable."""

import os
from typing import Final

_PAGE_BYTES: Final = os.sysconf("SC_PAGE_SIZE")
_KILLS: Final = b"\noom_kill "


def resident_bytes(pid: int) -> int:
    """Return the resident memory of a process, or 0 if it has exited or cannot be read."""
    try:
        with open(f"/proc/{pid}/statm", encoding="ascii") as file:  # noqa: PTH123
            return int(file.read().split()[1]) * _PAGE_BYTES
    except (OSError, ValueError, IndexError):
        return 0


class KernelKills:
    """Tracks how many processes the kernel's OOM killer has killed on this machine."""

    def __init__(self) -> None:
        self._known = self._former = _count()

    def note_kills(self) -> None:
        """Sample the count. Call this regularly, so that an old kill cannot explain a new death."""
        self._former, self._known = self._known, _count()

    def kernel_killed(self) -> bool:
        """Return whether the kernel has killed a process since the second-to-last sample."""
        return _count() > self._former


def _count() -> int:
    try:
        with open("/proc/vmstat", "rb") as file:  # noqa: PTH123
            told = file.read()
        place = told.find(_KILLS)
        return int(told[place + len(_KILLS) :].split(maxsplit=1)[0]) if place >= 0 else 0
    except (OSError, ValueError):
        return 0
