"""Receive the executions that a rejoined replica imports from its old data."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from molecule.access.policy import ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import NotFound
from molecule.model.operations.administration.standby import PROMOTE_STANDBY
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.erasure.records import ERASURES
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.rejections import require_applied
from molecule.node.submission.submitter import Submitter
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.standby_recovery_pb2 import ErasureList, ImportReply
from molecule.wire.v1.write_log_pb2 import ImportRecords

_COMMIT_S: Final = 10.0


@dataclass(frozen=True)
class ImportReceiver:
    """The promoted cluster's side of `molecule standby import`."""

    state: Callable[[], ClusterState]
    store: StateStore
    submitter: Submitter
    forwarder: Forwarder

    def erasures(self, since_ms: int) -> ErasureList:
        """Return the erasures that may cover executions accepted since this time."""
        state = self.state()
        records = state.access.kinds.get(ERASURES.name, {}).values()
        values = [each.value for each in records if ERASURES.decode(each).at_ms >= since_ms]
        return ErasureList(records=values, index=state.index)

    async def add_records(self, records: ImportRecords) -> None:
        """Commit keys and logged writes."""
        command = c.Command(version=1, import_records=records)
        require_applied(await self.forwarder.propose_with_retry([command], within_s=_COMMIT_S))

    async def accept(self, replica: str, command: c.SubmitExecution) -> ImportReply:
        """Commit an execution with its audit event, unless it is already known."""
        state, name = self.state(), command.execution
        if name in state.executions or name in state.repairs or await self.store.history_one(name):
            return ImportReply(present_as=name)
        event = c.AuditEvent(
            actor=f"{ActorKind.NODE}:{replica}",
            action=PROMOTE_STANDBY.permission,
            operation="import_execution",
            target=name,
            environment=command.environment,
            outcome="succeeded",
            at_ms=wall_ms(),
            count=1,
            details={"process": command.process},
        )
        command.imported.audit.CopyFrom(event)
        result = await self.submitter.commit(command, within_s=_COMMIT_S)
        if result.refusal is None:
            return ImportReply(present_as=result.execution if result.repeated_key else "")
        if not isinstance(result.refusal, NotFound):
            raise result.refusal
        return ImportReply(refusal=result.refusal.message)
