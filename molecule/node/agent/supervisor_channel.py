"""Ask the supervisor to start and kill workers, and receive its reports of worker deaths.

The protocol is one JSON object per line over an inherited socket. If the socket closes, the
supervisor has exited and this process must exit too; its parent-death signal is already on the way.
"""

import asyncio
import json
import socket
from collections.abc import AsyncIterator
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class WorkerDied:
    """A report that the supervisor reaped a worker. A negative `exit_code` is a signal number."""

    worker: str
    pid: int
    exit_code: int
    out_of_memory: bool = False
    """Whether the kernel killed the worker at the memory limit set by the supervisor."""
    start_error: str = ""
    """Why no process could be created for the worker."""


class SupervisorChannel:
    """The socket to the supervisor, whose file descriptor is in `MOLECULE_CONTROL_FD`."""

    def __init__(self, descriptor: int) -> None:
        self._socket = socket.socket(fileno=descriptor)
        self._socket.setblocking(False)
        self.pids: dict[str, int] = {}
        """The process ID of each running worker."""
        self.gateway_deaths: dict[str, int] = {}
        """The number of gateway deaths since the supervisor started, by reason."""

    async def start_worker(self, worker: str, *, memory_bytes_max: int) -> None:
        """Ask the supervisor to start a worker with the given name and memory limit."""
        await self._send({"start_worker": worker, "memory_max": memory_bytes_max})

    async def kill_worker(self, worker: str) -> None:
        """Ask the supervisor to SIGKILL a worker. Its death is reported like any other."""
        await self._send({"kill_worker": worker})

    async def _send(self, message: dict[str, str | int]) -> None:
        line = json.dumps(message).encode() + b"\n"
        await asyncio.get_running_loop().sock_sendall(self._socket, line)

    def close(self) -> None:
        """Close the socket, which the supervisor sees as end of file."""
        self._socket.close()

    async def deaths(self) -> AsyncIterator[WorkerDied]:
        """Yield each worker death that the supervisor reports, until the supervisor exits."""
        loop = asyncio.get_running_loop()
        buffer = b""
        while received := await loop.sock_recv(self._socket, 65536):
            *lines, buffer = (buffer + received).split(b"\n")
            for line in lines:
                event = json.loads(line)
                self.gateway_deaths = event.get("gateway_ends", self.gateway_deaths)
                if worker := event.get("worker_started"):
                    self.pids[worker] = int(event["pid"])
                if worker := event.get("worker_died"):
                    self.pids.pop(worker, None)
                    yield WorkerDied(
                        worker,
                        int(event["pid"]),
                        int(event["exit"]),
                        bool(event.get("out_of_memory")),
                        event.get("start_error", ""),
                    )
