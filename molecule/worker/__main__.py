"""The entry point of a worker process, started only by the supervisor (`molecule.serve`)."""

from molecule.support import lease_watchdog
from molecule.telemetry import startup_tuning
from molecule.worker.node_client.watchdog_client import Watchdog

# isort: split
import asyncio
import contextlib
import faulthandler
import os
import signal
import sys
from functools import partial
from pathlib import Path
from typing import TextIO, cast

import structlog
import uvloop

import molecule
from molecule.component import registry as registries
from molecule.component.registry import Registry
from molecule.config import Limits, NodeConfig
from molecule.connector_base.support.node_files import NODE
from molecule.expression import engine_factory
from molecule.formats import reading
from molecule.model.errors import InvalidConfig, MoleculeError
from molecule.rpc.local import frames, worker_client
from molecule.rpc.message_queue import MessageQueue
from molecule.support import heap_upkeep, kernel_calls
from molecule.telemetry import logs, otlp
from molecule.telemetry.span_recorder import SpanRecorder
from molecule.vault.kv_secrets import KvSecrets
from molecule.vault.vault import Vault
from molecule.vault.vault_client import client_for
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.pool_queues import LongWaits
from molecule.worker.attempts.runner import Services
from molecule.worker.execution_host import DryRun, WorkerHost
from molecule.worker.monitoring.metrics import WorkerMetrics
from molecule.worker.node_client import kernel_lease
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.node_client.kernel_lease import Lease
from molecule.worker.node_client.node_stream import NodeStream
from molecule.worker.runtime.memory_cache import Caches
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.security.credential_store import Credentials
from molecule.worker.security.node_secrets import NodeSecrets
from molecule.worker.security.pending_tokens import PendingTokens
from molecule.worker.security.redaction import RedactedStream, Redactor
from molecule.worker.security.shared_tokens import SharedTokens
from molecule.worker.services.node_requests import Design
from molecule.worker.services.plan_jobs import PlanJobs
from molecule.worker.steps.step_executor import StepExecutor

_log = structlog.get_logger()

_SPAN_FLUSH_S = 1.0
"""How long an exiting worker waits for its last spans to be exported."""
_GC_THRESHOLD_OBJECTS = 20_000
"""The number of new objects that triggers garbage collection; an execution creates a few
hundred.
"""


async def _dry_run(order: w.DryRun, services: Services, registry: Registry) -> w.WorkerReply:
    # Import in a thread: most workers never need it, and it takes too long to block the event loop.
    run = await asyncio.to_thread(_load_dry_run)
    return await run(order, services, registry)


def _load_dry_run() -> DryRun:
    from molecule.rehearsal import dry_run

    return dry_run.run


async def _design(
    services: Services, plans: PlanJobs, task: w.DesignTask, registry: Registry, limits: Limits
) -> w.WorkerReply:
    run = await asyncio.to_thread(_load_design, services, plans)
    return await run(task, registry, limits)


def _load_design(services: Services, plans: PlanJobs) -> Design:
    from molecule.design import tasks

    return partial(tasks.run_in_worker, services, plans=plans)


def _armed_lease(limits: Limits, worker: str) -> Lease:
    lease = Lease()
    lease.arm()
    if limits.worker_stall_ms_max:
        address = lease_watchdog.address(os.environ["MOLECULE_LOCAL_SOCKET"], worker)
        try:
            lease.allow_stalls(Watchdog(address), stall_us=limits.worker_stall_ms_max * 1_000)
        except OSError as error:
            _log.warning("watchdog_not_started", worker=worker, reason=str(error))
    return lease


async def _run(
    config: NodeConfig, worker: str, redactor: Redactor, spans: SpanRecorder | None
) -> None:
    try:
        # Measure CPU time, so that a briefly frozen process does not exceed the expression time
        # limit.
        expressions = engine_factory.create_engine("process", config.limits)
        registry = registries.discover(expressions=expressions)
    except InvalidConfig as error:
        # Exit rather than fail every execution that needs the broken component.
        _log.error("components_refused", worker=worker, reason=error.message)
        raise
    startup_tuning.freeze_heap(objects=_GC_THRESHOLD_OBJECTS)
    stream = NodeStream(MessageQueue(config.limits))
    lease = _armed_lease(config.limits, worker)
    timing = config.effective_timing
    vault = Vault.of_node(config)
    NODE.keep(config)
    tokens = SharedTokens(stream.call, vault, redactor, PendingTokens(Path(config.data)))
    packages = ProcessCache(
        registry,
        config.limits,
        Credentials(
            vault,
            redactor,
            NodeSecrets(config),
            tokens,
            remote=KvSecrets(client_for(config.vault)) if config.vault else None,
            unwrap_master_key=vault.load if config.vault else None,
        ),
    )
    processing = StepExecutor()
    services = Services(
        calls=stream,
        lease=lease,
        clock=ClusterClock(),
        packages=packages,
        step_executor=processing,
        limits=config.limits,
        settle_ms=timing.lease_ms + timing.lease_margin_ms,
        caches=Caches(config.limits),
        long_waits=LongWaits(config.slots // (config.workers or 1)),
        metrics=WorkerMetrics(stream.send, node=config.id, spans=spans),
    )
    tasks = asyncio.TaskGroup()
    plans = PlanJobs(tasks)
    host = WorkerHost(stream, services, registry, _dry_run, partial(_design, services, plans))
    connection = await frames.connect(
        Path(os.environ["MOLECULE_LOCAL_SOCKET"]),
        secret=os.environ["MOLECULE_LOCAL_SECRET"],
        service=frames.WORKER_SERVICE,
        limits=config.limits,
    )
    hello = w.WorkerHello(worker=worker, pid=os.getpid(), software=molecule.__version__)
    try:
        async with tasks:
            unwrapping = tasks.create_task(vault.preload())
            recovering = tasks.create_task(tokens.recover())
            await host.run(hello, partial(worker_client.open_stream, connection, tasks))
            unwrapping.cancel()
            recovering.cancel()
            plans.close()
    finally:
        processing.close()
        with contextlib.suppress(Exception):
            await packages.close()
        connection.close()


def main() -> int:
    """Run the worker and return its exit code, which is 0 if the node process ended the stream."""
    faulthandler.enable()
    # Ctrl-C in a terminal reaches every process of a node, but the supervisor stops the workers.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    kernel_lease.die_with_parent(int(os.environ["MOLECULE_SUPERVISOR_PID"]))
    config = NodeConfig.from_supervisor(os.environ["MOLECULE_NODE_CONFIG"])
    kernel_calls.use_batch_scheduling(config.limits.cpu_slice_ms)
    worker = os.environ["MOLECULE_WORKER"]
    reading.MEMORY_LIMIT.load_from_environment(os.environ)
    redactor = Redactor()
    # Wrap stderr before anything is logged, because libraries and tracebacks also write to it.
    sys.stderr = cast("TextIO", RedactedStream(sys.stderr, redactor))
    logs.configure(node=config.id, role="worker", level=config.log_level, form=config.log_format)
    spans = otlp.start_recorder(config, os.environ, role=f"worker/{worker}")
    try:
        uvloop.run(heap_upkeep.during(_run(config, worker, redactor, spans)))
    except* MoleculeError as group:
        _log.info("worker_ends", worker=worker, reason=str(group.exceptions[0]))
    finally:
        if spans is not None:
            spans.close(within_s=_SPAN_FLUSH_S)
    return 0


if __name__ == "__main__":
    # Exit without joining threads, which may still be evaluating expressions that are no longer
    # needed.
    sys.stderr.flush()
    os._exit(main())
