"""Act on worker processes without their cooperation, which a blocked worker cannot give."""

import contextlib
import os
import socket
from pathlib import Path
from typing import Final

from molecule.node.agent import machine_capacity
from molecule.support import lease_watchdog

_INTERACTIVE_NICENESS: Final = 4
"""All workers yield to the node process, because its delays cause elections and expired leases."""
_BACKGROUND_NICENESS: Final = 8


class WorkerProcesses:
    """The agent's access to the operating system, which simulated nodes lack."""

    def __init__(self, node_socket: Path) -> None:
        self._node_socket = node_socket
        self._cgroups = machine_capacity.cgroups()

    def free_bytes(self) -> int:
        """Return the memory that is left for more workers."""
        return machine_capacity.free_bytes(self._cgroups)

    def renew_lease(self, worker: str, pid: int, until_us: int) -> bool:
        """Renew the lease at a worker's watchdog. Return False if it has none, or is stopped."""
        address = lease_watchdog.address(self._node_socket, worker)
        try:
            with open(f"/proc/{pid}/stat", "rb") as file:  # noqa: PTH123 - read at every heartbeat
                if file.read().rpartition(b") ")[2][:1] == b"T":
                    return False
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
                sender.sendto(lease_watchdog.encode(until_us), socket.MSG_DONTWAIT, address)
        except OSError:
            return False
        return True

    def lower_priority(self, pid: int, *, is_interactive: bool) -> None:
        """Lower the priority of a worker's threads, and of the processes that they start."""
        added = _INTERACTIVE_NICENESS if is_interactive else _BACKGROUND_NICENESS
        with contextlib.suppress(OSError):
            niceness = os.getpriority(os.PRIO_PROCESS, pid) + added
            for thread in Path(f"/proc/{pid}/task").iterdir():
                os.setpriority(os.PRIO_PROCESS, int(thread.name), niceness)

    def clean_up(self, worker: str) -> None:
        """Remove the socket of a dead worker's watchdog."""
        with contextlib.suppress(OSError):
            Path(lease_watchdog.address(self._node_socket, worker)).unlink()
