"""The entry point of the node process. Only the supervisor (`molecule.serve`) starts it."""

from molecule.telemetry import lean  # noqa: F401  # imported for its side effects

# isort: split
import asyncio
import ctypes
import gc
import os
import signal
import sys
from pathlib import Path

import structlog
import uvloop

from molecule.config import NodeConfig
from molecule.model.errors import BrokenInvariant, MoleculeError
from molecule.node import endings, recovery
from molecule.node.clock import wall_off_by
from molecule.node.opening import Told, open_data
from molecule.node.runtime import Runtime
from molecule.node.worker_runtime import WorkerRuntime
from molecule.serve import EXIT_CONFIG, EXIT_RESTART, RECOVERY
from molecule.telemetry import logs

_log = structlog.get_logger()

_PR_SET_PDEATHSIG = 1


class _Ending:
    """The exit code of this process. The first request to exit decides it."""

    def __init__(self) -> None:
        self.code: int | None = None
        self.event = asyncio.Event()

    def fatal(self, message: str) -> None:
        """Exit because of an error that a restart may fix."""
        _log.error("node_stops", reason=message)
        self._set(1)

    def refused(self, message: str) -> None:
        """Exit because of an error that needs an operator, since a restart would not fix it."""
        print(f"molecule: this node cannot run: {message}", file=sys.stderr)  # noqa: T201
        self._set(EXIT_CONFIG)

    def restart(self, message: str) -> None:
        """Exit in order to restart with data that this process has prepared."""
        _log.warning("node_restarts", reason=message)
        self._set(EXIT_RESTART)

    def asked(self) -> None:
        """Exit normally, at the supervisor's request."""
        self._set(0)

    def _set(self, code: int) -> None:
        if self.code is None:
            self.code = code
            self.event.set()


def _die_with_parent(supervisor: int) -> None:
    """Exit with the supervisor, which alone can report this node's death and reap its workers."""
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != supervisor:
        sys.exit(1)


async def _run(config: NodeConfig, told: Told) -> int:
    ending = _Ending()
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGTERM, ending.asked)
    loop.add_signal_handler(signal.SIGINT, lambda: None)
    # Install the handler before locking the data directory. The lock reveals this process's id, and
    # an unhandled SIGUSR1 would kill it while it loads.
    emptying = asyncio.Event()
    loop.add_signal_handler(signal.SIGUSR1, emptying.set)
    if config.role == "worker":
        return await _serve(_worker_node(config, told, ending), ending, emptying)
    if is_recovery := bool(os.environ.get(RECOVERY)):
        recovery.check(config)
    opened = await open_data(config)
    gc.freeze()
    try:
        if is_recovery:
            return await _show(recovery.Recovery(config, told, opened), ending)
        runtime = Runtime(
            config,
            told,
            opened,
            on_fatal=ending.fatal,
            on_refused=ending.refused,
            on_restart=ending.restart,
        )
        return await _serve(runtime, ending, emptying)
    finally:
        try:
            await opened.close()
        except MoleculeError as error:
            # Nothing is lost: the next start replays it from the journal.
            _log.error("storage_not_closed", reason=error.message)


def _worker_node(config: NodeConfig, told: Told, ending: _Ending) -> WorkerRuntime:
    return WorkerRuntime(config, told, on_fatal=ending.fatal, on_refused=ending.refused)


async def _show(shown: recovery.Recovery, ending: _Ending) -> int:
    async with asyncio.TaskGroup() as group:
        running = group.create_task(shown.run())
        await ending.event.wait()
        running.cancel()
    return ending.code or 0


async def _serve(runtime: Runtime | WorkerRuntime, ending: _Ending, emptying: asyncio.Event) -> int:
    async with asyncio.TaskGroup() as group:
        running = group.create_task(runtime.run())
        early = group.create_task(_empty_when_asked(runtime, emptying))
        await ending.event.wait()
        early.cancel()
        if ending.code == 0:
            await runtime.hand_over.run()
        running.cancel()
    return ending.code or 0


async def _empty_when_asked(runtime: Runtime | WorkerRuntime, asked: asyncio.Event) -> None:
    """Drain the node on SIGUSR1, which announces a shutdown while the gateway still serves."""
    await asked.wait()
    _log.info("node_empties_itself")
    await runtime.hand_over.run()


def main() -> int:
    """Run the node and return its exit code.

    The code is 78 if the configuration or the data is invalid, so that a restart would not help.
    """
    config = NodeConfig.model_validate_json(os.environ["MOLECULE_NODE_CONFIG"])
    _die_with_parent(int(os.environ["MOLECULE_SUPERVISOR_PID"]))
    logs.configure(node=config.id, role="node", level=config.log_level, form=config.log_format)
    told = Told(
        life=os.environ["MOLECULE_LIFE"],
        socket_path=Path(os.environ["MOLECULE_LOCAL_SOCKET"]),
        secret=os.environ["MOLECULE_LOCAL_SECRET"],
        control_fd=int(os.environ["MOLECULE_CONTROL_FD"]),
        wall=wall_off_by(int(os.environ.get("MOLECULE_CLOCK_OFF_BY_MS", "0"))),
    )
    # Millions of small objects live as long as their executions. Scanning them all for cycles would
    # stall the event loop that runs Raft.
    gc.set_threshold(10_000, 5, 2_000)
    try:
        return uvloop.run(_run(config, told))
    # logged by the exit policy
    except (Exception, BaseExceptionGroup, BrokenInvariant) as error:  # noqa: BLE001
        return EXIT_CONFIG if endings.is_for_a_person(config.id, error) else 1


if __name__ == "__main__":
    sys.exit(main())
