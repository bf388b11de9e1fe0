"""Run dry runs: execute a version against real systems, but list effects instead of sending them.

A dry run only runs on a worker of this node. If that worker dies, the caller has to retry.

Invariant: a dry run writes nothing to the log except one history record after it finishes.
"""

import time
from collections.abc import Callable, Mapping
from typing import Any

from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.handlers.executions import volatile_execution_commands
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Document
from molecule.model.errors import InvalidInput, LimitExceeded, MoleculeError, NotFound, Unavailable
from molecule.model.naming.ids import DocumentId
from molecule.model.operations.processes import DRY_RUN, DryRunArguments
from molecule.node.access import version_permissions
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion
from molecule.node.submission.submitter import Submitter, new_execution_id
from molecule.node.volatile.history_recorder import VolatileRecorder
from molecule.node.volatile.local_runner import VolatileHost
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_OPTIONAL_INPUTS = ("trigger", "at", "tables", "signals", "answers")
_UNAVAILABLE_CODES = (NotFound.code, Unavailable.code)
_BAD_REQUEST_CODES = (InvalidInput.code, LimitExceeded.code)


class DryRuns:
    """Handles the dry-run requests that the gateway service receives."""

    def __init__(
        self,
        *,
        node: str,
        state: Callable[[], ClusterState],
        submitter: Submitter,
        host: VolatileHost,
        records: VolatileRecorder,
        cluster_time_ms: Callable[[], int],
    ) -> None:
        self._node = node
        self._state = state
        self._submitter = submitter
        self._host = host
        self._records = records
        self._cluster_time_ms = cluster_time_ms

    @handles_action(DRY_RUN)
    async def _handle_run(self, call: ActionCall[DryRunArguments]) -> View:
        return await self.run(call.actor, call.name, call.arguments, wait_ms=call.wait_ms)

    async def run(
        self, actor: Actor, process: str, fields: DryRunArguments, *, wait_ms: int
    ) -> Mapping[str, Any]:
        """Run a dry run and return its report, including the node on which it ran."""
        request = d.SubmitRequest(
            process=process,
            environment=str(fields.get("environment") or ""),
            version=str(fields.get("version") or ""),
        )
        deployment, version = self._submitter.find_deployment(request)
        target = Resource(deployment.environment, process)
        version_permissions.require_version_choice(actor, self._state(), target, version.id)
        version_permissions.require_version_connections(actor, deployment.environment, version)
        documents = [
            Document(DocumentId(str(at)), value) for at, value in enumerate(fields["documents"])
        ]
        inputs = {
            name: value for name in _OPTIONAL_INPUTS if (value := fields.get(name)) is not None
        }
        dry_run = w.DryRun(
            process=version.process,
            version=version.id,
            environment=deployment.environment,
            input=payload.encode_documents(documents),
            given=lossless_json.dumps(inputs),
            at_ms=self._cluster_time_ms(),
        )
        started_ns = time.monotonic_ns()
        reply = await self._host.dry_run(dry_run, within_ms=wait_ms)
        if reply.code in _UNAVAILABLE_CODES:
            raise Unavailable(f"the dry run cannot start on this node right now: {reply.message}")
        if reply.code in _BAD_REQUEST_CODES:
            raise InvalidInput(reply.message)
        if reply.code:
            raise MoleculeError(reply.message)
        report: dict[str, Any] = lossless_json.loads_stored(reply.dry_run)
        record = self._record(actor, dry_run, reply.volatile)
        record.effects = len(report["effects"])
        record.duration_us = (time.monotonic_ns() - started_ns) // 1_000
        self._records.add(record)
        return {
            "execution": record.execution,
            "process": dry_run.process,
            "environment": dry_run.environment,
            "version": dry_run.version,
            "node": self._node,
            **report,
        }

    def _record(self, actor: Actor, dry_run: w.DryRun, result: w.VolatileSaid) -> c.VolatileRecord:
        id_suffix = new_execution_id(wall_ms()).removeprefix("e")
        return c.VolatileRecord(
            execution=f"{volatile_execution_commands.PREFIX}{id_suffix}",
            environment=dry_run.environment,
            process=dry_run.process,
            version=dry_run.version,
            node=self._node,
            tries=1,
            state=result.state,
            error_code=result.error_code,
            error=result.error,
            step=result.step,
            submitted_at_ms=dry_run.at_ms,
            input_size_bytes=len(dry_run.input),
            steps=result.steps,
            caught_errors=result.caught_errors,
            actor=protobuf_conversion.actor_to_wire(actor),
            dry_run=True,
        )
