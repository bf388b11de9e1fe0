"""The supervisor that `molecule serve` runs: the parent of all processes of one node.

It starts the node process and the gateway, starts workers at the node process's request, and
restarts processes that exit. All decisions about work are left to the node process. It uses only
the standard library, so that a broken dependency cannot take it down along with its children.

Invariant: when the node process exits, its workers are killed and reaped *before* the exit is
reported to the cluster, because that report lets the leader reassign their work immediately.

Invariant: in a planned stop, the node process outlives the gateway, whose open requests need it.
"""

import asyncio
import contextlib
import json
import os
import secrets
import signal
import socket
import sys
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, NoReturn

from molecule.supervisor import runtime_folder
from molecule.supervisor.child_programs import (
    Backoff,
    Programs,
    is_healthy,
)
from molecule.supervisor.child_starter import Child, ChildStarter, OrphanReaper
from molecule.supervisor.memory_cgroup import MemoryCgroup, enable_worker_limits

EXIT_CONFIG: Final = 78
"""Exit code (EX_CONFIG) of a child that reported a configuration error. It is not restarted."""

EXIT_DAMAGED: Final = 65
"""Exit code (EX_DATAERR) of a node process whose keyed store is damaged. It is not restarted."""

EXIT_RESTART: Final = 75
"""Exit code of a child that requests an immediate restart, after installing a snapshot."""

EXIT_STALLED: Final = 70
"""Exit code of a node process that terminated itself because its event loop stalled."""

RECOVERY_VARIABLE: Final = "MOLECULE_RECOVERY"
"""Environment variable that puts a node in read-only recovery mode."""

# These limits are not in `config.Limits`, because the supervisor does not import it and must keep
# working even when a node's settings prevent that node from starting.
_MALLOC_SETTINGS: Final = {"MALLOC_MMAP_THRESHOLD_": "1048576", "MALLOC_TRIM_THRESHOLD_": "8388608"}
"""glibc settings that return the memory of large documents to the system once they are freed."""
_GRACE_S: Final = 20.0
_GRACE_AFTER_DRAIN_S: Final = 12.0
"""Shutdown time allowed to a child in addition to `stop_drain_ms_max`."""
_REPORT_S: Final = 10.0
_REPORT_STOPPING_S: Final = 2.0
"""Timeout for reporting a node process's exit during shutdown. It is short, because when the whole
cluster is stopping, no node may be left to receive the report.
"""


def supervisor_command(settings: str) -> tuple[list[str], dict[str, str]]:
    """Return the command line and environment for a node's supervisor.

    `settings` is the node's validated configuration as JSON.
    """
    environ = {**_MALLOC_SETTINGS, **os.environ, "MOLECULE_NODE_CONFIG": settings}
    # Otherwise `-m` would import modules and extensions from the working directory.
    environ["PYTHONSAFEPATH"] = "1"
    config = json.loads(settings)
    return [sys.executable, "-m", "molecule.serve", config["id"], config["data"]], environ


def run(settings: str) -> NoReturn:
    """Replace this process with the supervisor for a validated JSON configuration."""
    command, environ = supervisor_command(settings)
    os.execve(sys.executable, command, environ)  # noqa: S606


def grace_s(settings: Mapping[str, Any]) -> float:
    """Return the seconds that a child gets to exit after SIGTERM, allowing for the drain."""
    limits = settings.get("limits", {})
    drain_ms = max(limits.get("stop_drain_ms_max", 0), limits.get("http_linger_ms", 0))
    return max(_GRACE_S, float(drain_ms) / 1000 + _GRACE_AFTER_DRAIN_S)


class Supervisor:
    """Starts, restarts and stops the processes of one node. An instance runs only once."""

    def __init__(
        self,
        folder: Path,
        programs: Programs | None = None,
        *,
        has_gateway: bool = True,
        grace_s: float = _GRACE_S,
    ) -> None:
        self._has_gateway = has_gateway
        self._grace_s = grace_s
        self._programs = programs or Programs()
        self._environ = {
            **os.environ,
            "MOLECULE_LOCAL_SOCKET": str(folder / "node.sock"),
            "MOLECULE_LOCAL_SECRET": secrets.token_urlsafe(32),
            "MOLECULE_SUPERVISOR_PID": str(os.getpid()),
        }
        self._starter = ChildStarter(self._programs.server, self._environ)
        self._stopping = asyncio.Event()
        self._draining = asyncio.Event()
        self._gateway_stopped = asyncio.Event()
        self._exit_code = 0
        self._node_exits: Counter[str] = Counter()
        """Counts of node process exits by cause, passed to the next node process for its
        metrics.
        """
        self._gateway_exits: Counter[str] = Counter()
        self._workers: dict[str, Child] = {}
        self._control: socket.socket | None = None
        self._group = asyncio.TaskGroup()

    def stop(self) -> None:
        """Start a graceful shutdown. Safe to call repeatedly and from a signal handler."""
        self._stopping.set()
        self.drain()

    def drain(self) -> None:
        """Announce a shutdown: move work and callers to other nodes, but keep serving."""
        self._draining.set()

    async def run(self) -> int:
        """Keep the node running until `stop` is called, and return the process exit code."""
        try:
            async with self._group:
                self._group.create_task(self._supervise_node())
                if self._has_gateway:
                    await self._group.create_task(self._supervise_gateway())
                await self._stopping.wait()
                self._gateway_stopped.set()
        finally:
            await self._starter.close()
        return self._exit_code

    # ---- the node process and its workers

    async def _supervise_node(self) -> None:
        backoff = Backoff()
        while not self._stopping.is_set():
            incarnation = secrets.token_hex(8)
            started = time.monotonic()
            code = await self._run_node_process(incarnation)
            if code is None:
                return
            await self._reap_workers()
            if code == EXIT_DAMAGED:
                # Only the other voters can raise an alert, because this one will not return.
                await self._report_death(incarnation, "its keyed store is damaged", is_damaged=True)
            if code in (EXIT_CONFIG, EXIT_DAMAGED):
                self._stop_with_code(EXIT_CONFIG)
                return
            # The next incarnation may start while the report is still being sent.
            evidence = f"node process ended with {_describe_exit(code)}, workers reaped"
            self._group.create_task(self._report_death(incarnation, evidence))
            if self._stopping.is_set():
                return
            self._node_exits[_describe_exit(code)] += 1
            if code != EXIT_RESTART:
                _log("node_process_ended", exit=_describe_exit(code))
                await self._pause(backoff.next_delay(time.monotonic() - started))

    async def _run_node_process(self, incarnation: str) -> int | None:
        """Run one node process and return its exit code, or None if stopped before it started."""
        ours, theirs = socket.socketpair()
        ours.setblocking(False)
        with theirs:
            process = await self._start_with_retry(
                self._programs.node,
                descriptors={"MOLECULE_CONTROL_FD": theirs.fileno()},
                MOLECULE_LIFE=incarnation,
                MOLECULE_RESTARTS=json.dumps(self._node_exits),
            )
        if process is None:
            ours.close()
            return None
        self._control = ours
        if self._gateway_exits:
            await self._notify_node({"gateway_ends": self._gateway_exits})
        try:
            async with asyncio.TaskGroup() as group:
                # This task ends when the socket closes and is never cancelled. Cancelling it
                # halfway through a worker's start would leave that worker untracked.
                group.create_task(self._serve_requests(ours))
                code = await self._wait_or_stop(process, self._gateway_stopped)
        finally:
            self._control = None
            ours.close()
        return code

    async def _serve_requests(self, control: socket.socket) -> None:
        """Handle the node process's JSON-line requests: `start_worker` and `kill_worker`."""
        loop = asyncio.get_running_loop()
        buffer = b""
        # The connection is reset if the node process dies. The task that waits for it handles that.
        with contextlib.suppress(ConnectionError):
            while received := await loop.sock_recv(control, 65536):
                buffer += received
                *lines, buffer = buffer.split(b"\n")
                for line in lines:
                    request = json.loads(line)
                    if worker := request.get("start_worker"):
                        await self._start_worker(worker, int(request.get("memory_max", 0)))
                    elif (worker := request.get("kill_worker")) in self._workers:
                        with contextlib.suppress(ProcessLookupError):  # It has just exited.
                            self._workers[worker].kill()

    async def _start_worker(self, worker: str, memory_max: int) -> None:
        extra_environ = {"MOLECULE_WORKER": worker}
        if memory_max:
            extra_environ["MOLECULE_WORKER_MEMORY"] = str(memory_max)
        try:
            process = await self._starter.start(self._programs.worker, extra_environ)
        except OSError as error:
            # Out of processes or memory. The node process requests another worker later.
            _log("worker_not_started", worker=worker, reason=str(error))
            await self._notify_node(
                {"worker_died": worker, "pid": 0, "exit": 1, "start_error": str(error)}
            )
            return
        group = MemoryCgroup.create(worker, bytes_max=memory_max) if memory_max else None
        if group is not None:
            group.add(process.pid)
        self._workers[worker] = process
        await self._notify_node({"worker_started": worker, "pid": process.pid})
        self._group.create_task(self._watch_worker(worker, process, group))

    async def _watch_worker(self, worker: str, process: Child, group: MemoryCgroup | None) -> None:
        code = await process.wait()
        self._workers.pop(worker, None)
        message = {"worker_died": worker, "pid": process.pid, "exit": code}
        if group is not None:
            message["out_of_memory"] = group.out_of_memory()
        await self._notify_node(message)
        if group is not None:
            await group.remove_when_empty()

    async def _notify_node(self, message: Mapping[str, object]) -> None:
        if self._control is None:
            return
        with contextlib.suppress(OSError):
            line = json.dumps(message).encode() + b"\n"
            await asyncio.get_running_loop().sock_sendall(self._control, line)

    async def _reap_workers(self) -> None:
        for worker, process in list(self._workers.items()):
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            code = await process.wait()
            if not self._stopping.is_set():
                facts = {"pid": process.pid, "exit": code, "ended_with": _describe_exit(code)}
                _log("worker_died", worker=worker, **facts, reason="its node process ended")

    async def _report_death(
        self, incarnation: str, evidence: str, *, is_damaged: bool = False
    ) -> None:
        """Report a node process's exit to the cluster.

        A short-lived child does this, because it needs imports that the supervisor must avoid.
        """
        if self._environ.get(RECOVERY_VARIABLE):
            return  # A node in recovery mode never registered with the cluster.
        process = await self._start_with_retry(
            self._programs.report,
            MOLECULE_LIFE=incarnation,
            MOLECULE_EVIDENCE=evidence,
            MOLECULE_DAMAGED="1" if is_damaged else "",
            MOLECULE_REPORT_WITHIN_S=str(
                _REPORT_STOPPING_S if self._stopping.is_set() else _REPORT_S
            ),
        )
        if process is not None:
            await process.wait()

    # ---- the gateway

    async def _supervise_gateway(self) -> None:
        backoff = Backoff()
        has_served = False
        while not self._stopping.is_set():
            started = time.monotonic()
            process = await self._start_with_retry(
                self._programs.gateway, MOLECULE_RESTARTS=json.dumps(self._gateway_exits)
            )
            if process is None:
                return
            code = await self._wait_or_stop(process, self._stopping)
            if self._stopping.is_set():
                return
            # Stop only if the gateway never worked. A certificate file that broke later must not
            # cost a voter.
            if code == EXIT_CONFIG and not has_served:
                self._stop_with_code(EXIT_CONFIG)
                return
            lived_s = time.monotonic() - started
            has_served = has_served or is_healthy(lived_s)
            self._gateway_exits[_describe_exit(code)] += 1
            _log("gateway_ended", exit=_describe_exit(code))
            await self._notify_node({"gateway_ends": self._gateway_exits})
            await self._pause(backoff.next_delay(lived_s))

    # ---- starting, waiting and stopping

    async def _start_with_retry(
        self,
        program: Sequence[str],
        *,
        descriptors: Mapping[str, int] | None = None,
        **extra_environ: str,
    ) -> Child | None:
        """Start a child, retrying while resources are exhausted. Return None if stopped first."""
        backoff = Backoff()
        while True:
            try:
                return await self._starter.start(program, extra_environ, descriptors=descriptors)
            except OSError as error:
                _log("process_not_started", program=" ".join(program), reason=str(error))
            if self._stopping.is_set():
                return None
            await self._pause(backoff.next_delay(0))

    async def _wait_or_stop(self, process: Child, stop: asyncio.Event) -> int:
        """Return the child's exit code.

        Send SIGUSR1 when a drain starts, SIGTERM once `stop` is set, and SIGKILL after a grace
        period.
        """
        async with asyncio.TaskGroup() as group:
            ending = group.create_task(self._terminate_on_stop(process, stop))
            code = await process.wait()
            ending.cancel()
        return code

    async def _terminate_on_stop(self, process: Child, stop: asyncio.Event) -> None:
        # A child that starts during a drain is not signalled, because it has no handler yet.
        if not self._draining.is_set():
            await self._draining.wait()
            if not stop.is_set():
                with contextlib.suppress(ProcessLookupError):
                    process.send_signal(signal.SIGUSR1)
        await stop.wait()
        with contextlib.suppress(ProcessLookupError):
            process.terminate()
        try:
            async with asyncio.timeout(self._grace_s):
                await process.wait()
        except TimeoutError:
            with contextlib.suppress(ProcessLookupError):
                process.kill()

    async def _pause(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._stopping.wait()

    def _stop_with_code(self, code: int) -> None:
        self._exit_code = code
        self.stop()


def _describe_exit(code: int) -> str:
    if code < 0:
        with contextlib.suppress(ValueError):
            return signal.Signals(-code).name
    because = ", because its loop stood still" if code == EXIT_STALLED else ""
    return f"exit code {code}{because}"


def _log(event: str, **facts: object) -> None:
    """Write a log line in the format of the telemetry package, which this must not import."""
    settings = json.loads(os.environ.get("MOLECULE_NODE_CONFIG", "{}"))
    now = datetime.now(UTC).isoformat(timespec="microseconds").replace("+00:00", "Z")
    line: dict[str, object] = {"ts": now, "level": "warning", "logger": "molecule.serve"}
    line |= {"msg": event, "node": settings.get("id", ""), "role": "supervisor", **facts}
    text = json.dumps(line)
    if settings.get("log_format") == "text":
        text = " ".join(str(value) for value in line.values())
    # A full disk or a closed log pipe must not crash the supervisor.
    with contextlib.suppress(OSError, ValueError):
        print(text, file=sys.stderr, flush=True)  # noqa: T201


async def main() -> int:
    settings = json.loads(os.environ["MOLECULE_NODE_CONFIG"])
    with contextlib.ExitStack() as stack:
        try:
            folder = stack.enter_context(runtime_folder.claimed(settings["data"]))
        except OSError as error:
            print(f"molecule serve: {error}", file=sys.stderr)  # noqa: T201
            return EXIT_CONFIG
        return await _supervise(settings, folder)


async def _supervise(settings: Mapping[str, Any], folder: Path) -> int:
    enable_worker_limits()
    # A worker node has no replica to serve requests from, so it has no gateway.
    supervisor = Supervisor(
        folder,
        Programs().for_node(settings["id"], settings["data"]),
        has_gateway=settings.get("role") != "worker",
        grace_s=grace_s(settings),
    )
    OrphanReaper()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, supervisor.stop)
    loop.add_signal_handler(signal.SIGUSR1, supervisor.drain)
    return await supervisor.run()
