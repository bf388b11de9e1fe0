"""The entry point of the node process. Only the supervisor (`molecule.serve`) starts it."""

from molecule.telemetry import startup_tuning  # noqa: F401  # imported for its side effects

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
from molecule.migrations import cluster_rules
from molecule.model.errors import BrokenInvariant, MoleculeError
from molecule.node import exit_policy, recovery_mode
from molecule.node.clocks.cluster_clock import skewed_wall_clock
from molecule.node.fenced_runtime import FencedRuntime
from molecule.node.membership import duplicate_check
from molecule.node.runtime import Runtime
from molecule.node.standby import fence_files
from molecule.node.wiring.startup import LaunchParameters, OpenedData, open_data
from molecule.node.worker_runtime import WorkerRuntime
from molecule.storage.keyed import damage_marker
from molecule.storage.keyed.damage_marker import KeyedStoreDamaged
from molecule.supervisor.node_supervisor import (
    EXIT_CONFIG,
    EXIT_DAMAGED,
    EXIT_RESTART,
    RECOVERY_VARIABLE,
)
from molecule.support import heap_upkeep, kernel_calls
from molecule.telemetry import logs

_log = structlog.get_logger()

_PR_SET_PDEATHSIG = 1


class _ExitRequest:
    """The exit code of this process. The first request to exit decides it."""

    def __init__(self) -> None:
        self.code: int | None = None
        self.event = asyncio.Event()

    def fatal(self, message: str) -> None:
        """Exit because of an error that a restart may fix."""
        _log.error("node_stops", reason=message)
        self._set(1)

    def needs_operator(self, message: str) -> None:
        """Exit because of an error that needs an operator, since a restart would not fix it."""
        print(f"molecule: this node cannot run: {message}", file=sys.stderr)  # noqa: T201
        self._set(EXIT_CONFIG)

    def damaged(self, damage: KeyedStoreDamaged) -> None:
        """Exit because the keyed store is damaged."""
        if self.code != EXIT_DAMAGED:
            _log.error("keyed_store_damaged", reason=damage.message)
            print(f"molecule: this node cannot run: {damage.message}", file=sys.stderr)  # noqa: T201
        # The failed read may already have asked for a restart, which would hide the cause.
        self.code = EXIT_DAMAGED
        self.event.set()

    def restart(self, message: str) -> None:
        """Exit so that the supervisor restarts the node, as needed after installing a snapshot."""
        _log.warning("node_restarts", reason=message)
        self._set(EXIT_RESTART)

    def terminate(self) -> None:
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


async def _run(config: NodeConfig, launch: LaunchParameters, upkeep: heap_upkeep.HeapUpkeep) -> int:
    exit_request = _ExitRequest()
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGTERM, exit_request.terminate)
    loop.add_signal_handler(signal.SIGINT, lambda: None)
    # Install the handler before locking the data directory. The lock reveals this process's id, and
    # an unhandled SIGUSR1 would kill it while it loads.
    drain_requested = asyncio.Event()
    loop.add_signal_handler(signal.SIGUSR1, drain_requested.set)
    if config.role == "worker":
        await duplicate_check.refuse_if_running(config)
        return await _serve(
            _worker_node(config, launch, exit_request), exit_request, drain_requested
        )
    if is_recovery := bool(os.environ.get(RECOVERY_VARIABLE)):
        recovery_mode.check_data_exists(config)
    elif fence_files.read(config, fence_files.FENCED):
        fenced = FencedRuntime(config, launch, exit_request.restart)
        return await _run_outside_cluster(fenced, exit_request)
    config = fence_files.effective_config(config)
    opened = await open_data(config)
    gc.freeze()
    try:
        if is_recovery:
            return await _run_outside_cluster(
                recovery_mode.RecoveryRuntime(config, launch, opened), exit_request
            )
        await duplicate_check.refuse_if_running(config)
        if _watch_for_damage(opened, exit_request):
            return EXIT_DAMAGED
        kind = cluster_rules.ReplayRuntime if await cluster_rules.is_needed(opened) else Runtime
        runtime = kind(
            config,
            launch,
            opened,
            on_fatal=exit_request.fatal,
            on_refused=exit_request.needs_operator,
            on_restart=exit_request.restart,
        )
        if isinstance(runtime, cluster_rules.ReplayRuntime):
            return await _run_outside_cluster(runtime, exit_request)
        upkeep.leads_others = runtime.leads_others
        return await _serve(runtime, exit_request, drain_requested)
    except ExceptionGroup:
        if exit_request.code != EXIT_DAMAGED:
            raise
        return EXIT_DAMAGED  # The read that found the damage has also failed its task.
    finally:
        try:
            await opened.close()
        except MoleculeError as error:
            # Nothing is lost: the next start replays it from the journal.
            _log.error("storage_not_closed", reason=error.message)


def _watch_for_damage(opened: OpenedData, exit_request: _ExitRequest) -> bool:
    """Exit when any read finds the keyed store damaged. Return whether an earlier run has."""
    loop, state_file = asyncio.get_running_loop(), opened.folder.generation.state

    def on_damage(damage: KeyedStoreDamaged) -> None:
        damage_marker.write(state_file, damage)
        loop.call_soon_threadsafe(exit_request.damaged, damage)

    opened.store.keyed.on_damage = on_damage
    if damage := damage_marker.read(state_file):
        exit_request.damaged(damage)
    return damage is not None


def _worker_node(
    config: NodeConfig, launch: LaunchParameters, exit_request: _ExitRequest
) -> WorkerRuntime:
    return WorkerRuntime(
        config, launch, on_fatal=exit_request.fatal, on_refused=exit_request.needs_operator
    )


async def _run_outside_cluster(
    runtime: recovery_mode.RecoveryRuntime | FencedRuntime | cluster_rules.ReplayRuntime,
    exit_request: _ExitRequest,
) -> int:
    async with asyncio.TaskGroup() as group:
        running = group.create_task(runtime.run())
        await exit_request.event.wait()
        running.cancel()
    return exit_request.code or 0


async def _serve(
    runtime: Runtime | WorkerRuntime, exit_request: _ExitRequest, drain_requested: asyncio.Event
) -> int:
    async with asyncio.TaskGroup() as group:
        running = group.create_task(runtime.run())
        early_drain = group.create_task(_drain_on_signal(runtime, drain_requested))
        await exit_request.event.wait()
        early_drain.cancel()
        if exit_request.code == 0:
            await runtime.hand_over.run()
        running.cancel()
    return exit_request.code or 0


async def _drain_on_signal(
    runtime: Runtime | WorkerRuntime, drain_requested: asyncio.Event
) -> None:
    """Drain the node on SIGUSR1, which announces a shutdown while the gateway still serves."""
    await drain_requested.wait()
    _log.info("node_empties_itself")
    await runtime.hand_over.run_early()


def main() -> int:
    """Run the node and return its exit code.

    The code is 78 if the configuration or the data is invalid, so that a restart would not help.
    It is 65 if the keyed store is damaged.
    """
    config = NodeConfig.from_supervisor(os.environ["MOLECULE_NODE_CONFIG"])
    kernel_calls.use_batch_scheduling(config.limits.cpu_slice_ms)
    _die_with_parent(int(os.environ["MOLECULE_SUPERVISOR_PID"]))
    logs.configure(node=config.id, role="node", level=config.log_level, form=config.log_format)
    launch = LaunchParameters(
        life=os.environ["MOLECULE_LIFE"],
        socket_path=Path(os.environ["MOLECULE_LOCAL_SOCKET"]),
        secret=os.environ["MOLECULE_LOCAL_SECRET"],
        control_fd=int(os.environ["MOLECULE_CONTROL_FD"]),
        wall=skewed_wall_clock(int(os.environ.get("MOLECULE_CLOCK_OFF_BY_MS", "0"))),
    )
    # Millions of small objects live as long as their executions. Scanning them all for cycles would
    # stall the event loop that runs Raft. Python honours the third threshold from 3.14.5 on.
    gc.set_threshold(10_000, 5, 2_000)
    upkeep = heap_upkeep.HeapUpkeep()
    try:
        return uvloop.run(heap_upkeep.during(_run(config, launch, upkeep), upkeep))
    # logged by the exit policy
    except (Exception, BaseExceptionGroup, BrokenInvariant) as error:  # noqa: BLE001
        return EXIT_CONFIG if exit_policy.needs_operator(config.id, error) else 1


if __name__ == "__main__":
    sys.exit(main())
