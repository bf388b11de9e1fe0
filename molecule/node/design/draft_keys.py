"""Keep the record keys of drafts' real requests among those of the deployed processes.

Invariant: a key is stored as uncertain before its request is sent, so a lost outcome leaves the
record in doubt and never free.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Self

from molecule.cluster.rules.data import once_per_record
from molecule.cluster.rules.executions import lost_keys
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import WrongState
from molecule.node.replication import rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.write_log_pb2 import ImportRecords


@dataclass(frozen=True, slots=True)
class DraftRecord:
    """The record that a draft's request is for. `sender` stands in for an execution's ID."""

    environment: str
    process: str
    sender: str
    digest: bytes
    request: bytes
    keep_ms: int
    step: str
    """The name of a step that inherits its key. It and the next fields are as in `RecordKey`."""
    steps: tuple[str, ...]
    source: str

    @classmethod
    def of(cls, environment: str, process: str, view: Mapping[str, Any]) -> Self:
        """Read the `record` of a worker's result."""
        digest, request = bytes.fromhex(view["digest"]), bytes.fromhex(view["request"])
        heirs = view["step"], tuple(view["steps"]), view["source"]
        return cls(environment, process, view["sender"], digest, request, view["keep_ms"], *heirs)


class DraftKeys:
    """Checks, reserves and settles keys."""

    def __init__(self, state: Callable[[], ClusterState], forwarder: Forwarder) -> None:
        self._state, self._forwarder = state, forwarder

    def why_taken(self, record: DraftRecord) -> str:
        """Return why the record must not be sent, or an empty string."""
        steps = [record.step]
        if record.step:  # The deployed process may have sent the record under the step's old name.
            heirs = once_per_record.Heirs(self._state(), record.environment, record.source)
            steps += heirs.other_than(record.steps)
        return next(filter(None, (self._why_taken_by(step, record) for step in steps)), "")

    def _why_taken_by(self, step: str, record: DraftRecord) -> str:
        row = once_per_record.Record.find(
            self._state(), record.environment, record.digest, step
        ).row
        if row.HasField("held"):
            return f"execution {row.held.execution} is sending this record, or is in doubt about it"
        if not row.HasField("last"):
            return ""
        sender = row.last.execution
        is_execution = sender and not sender.startswith("draft-")
        subject = f"execution {sender}" if is_execution else "an earlier request"
        return f"{subject} {'may have' if row.last.is_uncertain else 'has'} sent this record"

    async def reserve(self, record: DraftRecord, *, within_s: float) -> None:
        """Take a free key. Raises `Conflict` if another request has taken it first."""
        state = self._state()
        if not lost_keys.can_reconcile(state):
            raise WrongState("a draft cannot record its keys before `molecule upgrade finalize`")
        if not state.keyed.has_room():
            raise WrongState("the cluster has no room for the key: raise `limits.stored_keys_max`")
        await self._store(record, within_s, must_be_free=True, is_uncertain=True)

    async def confirm(self, record: DraftRecord, result: bytes, *, within_s: float) -> None:
        """Store the result, which executions get instead of sending the record."""
        await self._store(record, within_s, result=result)

    async def release(self, record: DraftRecord, *, within_s: float) -> None:
        """Free the key of a request that has had no effect."""
        await self._store(record, within_s, is_refused=True)

    async def _store(self, record: DraftRecord, within_s: float, **outcome: Any) -> None:
        state = self._state()
        records = ImportRecords(environment=record.environment, erasures_index=state.index)
        records.keys.add(
            name=once_per_record.stored_name(state, record.digest, record.step),
            execution=record.sender,
            process=record.process,
            request=record.request,
            expires_at_ms=state.time_ms + record.keep_ms,
            source=record.source,
            steps=record.steps,
            **outcome,
        )
        command = c.Command(version=1, import_records=records)
        rejections.require_applied(
            await self._forwarder.propose_with_retry([command], within_s=within_s)
        )
