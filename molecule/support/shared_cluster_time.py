"""Share cluster time between the processes of a node, whose wall clock may be wrong.

The node process stores the difference between cluster time and the boot clock in a file beside its
socket. Reading it costs the gateway no call to the node process.
"""

import contextlib
import os
import struct
import time
from pathlib import Path
from typing import Final

_OFFSET: Final = struct.Struct("q")
_TOLERANCE_MS: Final = 1_000
"""A wall clock this close to cluster time is used as it is, because it is the more precise one."""


class SharedClusterTime:
    """The cluster time as last reported by a leader. Until `open`, it is the wall clock."""

    def __init__(self) -> None:
        self._file: int | None = None
        self._published_ms: int | None = None

    def open(self, socket_path: Path) -> None:
        """Connect to the other processes of the node that listens at `socket_path`."""
        # The wall clock is a better fallback than a node that cannot start on a full disk.
        with contextlib.suppress(OSError):
            self._file = os.open(socket_path.with_name("time"), os.O_RDWR | os.O_CREAT, 0o600)

    def publish(self, cluster_time_ms: int, sent_us: int) -> None:
        """Store the time in the leader's reply to a heartbeat sent at boot time `sent_us`."""
        boot_ms, wall_ms = _boot_ms(), time.time_ns() // 1_000_000
        latest_ms = cluster_time_ms + boot_ms - sent_us // 1_000
        is_wall_right = cluster_time_ms - _TOLERANCE_MS <= wall_ms <= latest_ms + _TOLERANCE_MS
        offset_ms = 0 if is_wall_right else cluster_time_ms - boot_ms
        if self._file is not None and offset_ms != self._published_ms:
            with contextlib.suppress(OSError):
                os.pwrite(self._file, _OFFSET.pack(offset_ms), 0)
                self._published_ms = offset_ms

    def now_ms(self) -> int:
        """Return the current cluster time, to about a second."""
        stored = os.pread(self._file, _OFFSET.size, 0) if self._file is not None else b""
        offset_ms: int = _OFFSET.unpack(stored)[0] if len(stored) == _OFFSET.size else 0
        return _boot_ms() + offset_ms if offset_ms else time.time_ns() // 1_000_000


def _boot_ms() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


CLUSTER_TIME: Final = SharedClusterTime()
"""The clock of this process."""
