"""Run dry runs: execute a version against real systems, but list effects instead of sending them.

A dry run only runs on a worker of this node. If that worker dies, the caller has to retry.

Invariant: a dry run writes nothing to the log except one history record after it finishes.
"""

import time
from collections.abc import Callable, Mapping
from typing import Any

import orjson

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster import apply_volatile
from molecule.model import payload
from molecule.model.document import Document
from molecule.model.errors import InvalidInput, LimitExceeded, MoleculeError, NotFound, Unavailable
from molecule.model.ids import DocumentId
from molecule.node import wire
from molecule.node.clock import wall_ms
from molecule.node.submit import SubmitDoor, new_execution_id
from molecule.node.volatile import VolatileHost
from molecule.node.volatile_records import VolatileRecords
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_GIVEN = ("trigger", "at", "tables", "signals", "answers")
_NOT_HERE = (NotFound.code, Unavailable.code)
_ASKED_WRONG = (InvalidInput.code, LimitExceeded.code)


class DryRuns:
    """Handles the dry-run requests that the gateway service receives."""

    def __init__(
        self,
        *,
        node: str,
        submits: SubmitDoor,
        host: VolatileHost,
        records: VolatileRecords,
        cluster_time_ms: Callable[[], int],
    ) -> None:
        self._node = node
        self._submits = submits
        self._host = host
        self._records = records
        self._cluster_time_ms = cluster_time_ms

    async def run(
        self, actor: Actor, process: str, fields: Mapping[str, Any], *, wait_ms: int
    ) -> Mapping[str, Any]:
        """Run a dry run and return its report, including the node on which it ran."""
        policy.check(actor, Action.SUBMIT)
        asked = d.SubmitRequest(
            process=process,
            environment=str(fields.get("environment") or ""),
            version=str(fields.get("version") or ""),
        )
        deployment, version = self._submits.deployment(asked)
        documents = [
            Document(DocumentId(str(at)), value) for at, value in enumerate(fields["documents"])
        ]
        given = {name: fields[name] for name in _GIVEN if fields.get(name) is not None}
        order = w.DryRun(
            process=version.process,
            version=version.id,
            environment=deployment.environment,
            input=payload.encode_documents(documents),
            given=orjson.dumps(given),
            at_ms=self._cluster_time_ms(),
        )
        began_ns = time.monotonic_ns()
        reply = await self._host.dry_run(order, within_ms=wait_ms)
        if reply.code in _NOT_HERE:
            raise Unavailable(f"the dry run cannot start on this node right now: {reply.message}")
        if reply.code in _ASKED_WRONG:
            raise InvalidInput(reply.message)
        if reply.code:
            raise MoleculeError(reply.message)
        told: dict[str, Any] = orjson.loads(reply.dry_run)
        record = self._record(actor, order, reply.volatile)
        record.effects = len(told["effects"])
        record.duration_us = (time.monotonic_ns() - began_ns) // 1_000
        self._records.note(record)
        return {
            "execution": record.execution,
            "process": order.process,
            "environment": order.environment,
            "version": order.version,
            "node": self._node,
            **told,
        }

    def _record(self, actor: Actor, order: w.DryRun, said: w.VolatileSaid) -> c.VolatileRecord:
        made = new_execution_id(wall_ms()).removeprefix("e")
        return c.VolatileRecord(
            execution=f"{apply_volatile.PREFIX}{made}",
            environment=order.environment,
            process=order.process,
            version=order.version,
            node=self._node,
            tries=1,
            state=said.state,
            error_code=said.error_code,
            error=said.error,
            step=said.step,
            submitted_at_ms=order.at_ms,
            input_size_bytes=len(order.input),
            steps=said.steps,
            actor=wire.actor_to_wire(actor),
            dry_run=True,
        )
