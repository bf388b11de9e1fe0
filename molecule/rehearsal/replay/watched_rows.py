"""Read the rows of a watch's input again, before a repair sends them."""

import asyncio
from collections.abc import Sequence
from dataclasses import asdict, replace
from typing import Any

from molecule.component.contract import StepContext
from molecule.component.registry import Registry
from molecule.definition.analysis.record_safety import row_checks
from molecule.engine.operations.source_checks import digest
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.expression.names import Names
from molecule.model.document import Document, is_batch
from molecule.model.errors import StepError, Unavailable
from molecule.model.naming.ids import EffectKey
from molecule.model.replay_skips import NotReplayable, Skip
from molecule.rehearsal.replay import pages
from molecule.rehearsal.replay.reads import SharedReads
from molecule.rehearsal.replay.versions import Version
from molecule.rehearsal.replay.write_previews import PROBLEMS, deadline_of
from molecule.repair.row_comparison import WatchedRows
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client import assignment_client
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.connection_clients import ConnectionClients
from molecule.worker.runtime.opened_process import OpenedProcess


async def run(task: w.DesignTask, services: Services, registry: Registry) -> dict[str, Any]:
    """Return the `WatchedRows` of the task's input."""
    version = await pages.open_version(task, "baseline", services, registry)
    credentials = services.packages.credentials
    clients = ConnectionClients(credentials)
    readers = {version: OpenedProcess(version.process, credentials, clients=clients)}
    reads = SharedReads(
        services, task.deployed.environment, readers, Skip.READ_FAILED, interval_s=0
    )
    inputs = await asyncio.to_thread(assignment_client.decode, task.files["input"])
    try:
        async with asyncio.timeout_at(deadline_of(services)):
            rows = await _compare(version, reads, inputs)
    except TimeoutError:
        rows = WatchedRows(problem=PROBLEMS[Skip.TOO_LARGE])
    except NotReplayable as stop:
        rows = WatchedRows(problem=PROBLEMS[stop.reason])
    except StepError as error:
        rows = WatchedRows(problem=f"their read has failed ({error.error_code})")
    except Fenced:
        raise Unavailable("the worker has lost its lease") from None
    finally:
        await clients.close()
    return asdict(rows)


async def _compare(version: Version, reads: SharedReads, inputs: Sequence[Document]) -> WatchedRows:
    step = row_checks.watch_step(version.definition, reads.services.limits)
    if step is None:
        return WatchedRows(problem="their trigger cannot read a row again")
    if any(map(is_batch, inputs)):
        raise NotReplayable(Skip.TOO_LARGE)
    fields, rows = row_checks.used_fields(version.definition, step), WatchedRows()
    for stored in inputs:
        request = step.component.prepare(stored, StepContext(step.path, Names()))
        item = PerformRequest(0, step, request, EffectKey(stored.id), step.timeout_ms or 0, 0)
        reply = await reads.read(version, item)
        if isinstance(reply, Failure):
            return WatchedRows(problem=f"their read has failed ({reply.code})")
        if not reply.values:
            return WatchedRows(has_left=True)
        current = {digest(replace(stored, value=value), fields) for value in reply.values}
        if digest(stored, fields) not in current:
            rows = WatchedRows(has_changed=True)
    return rows
