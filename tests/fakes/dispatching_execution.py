"""Executions that dispatch others through a real state machine and receive their results."""

from dataclasses import replace
from typing import Any

from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.entry_changes import EntryResult
from molecule.engine.protocol.events import Started, StoredSignal
from molecule.engine.protocol.instructions import Awaited
from molecule.model.codec import payload
from molecule.model.naming.ids import ExecutionId
from molecule.node.leader import assignment_messages
from molecule.storage.row_types import PayloadRow
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.fakes.executions import documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.unit.cluster.builders import ENVIRONMENT, Replica


class PayloadReplica(Replica):
    """A replica that also stores its payload rows."""

    def __init__(self, **given: Any) -> None:
        self.rows: dict[tuple[str, str], PayloadRow] = {}
        super().__init__(**given)

    def commit(self, *commands: c.Command) -> EntryResult:
        result = super().commit(*commands)
        for row in result.changes.payloads:
            name = (row.owner, row.slot)
            self.rows.pop(name, None)
            if row.payload is not None:
                content = row.payload.inline
                self.rows[name] = PayloadRow(*name, content, None, len(content))
        return result

    @property
    def started(self) -> list[str]:
        """The IDs of the dispatched executions that have not finished."""
        return [one.id for one in self.state.executions.values() if one.depth]

    def end_started(self, *values: Any, state: str = "COMPLETED", **fields: Any) -> None:
        """Finish every dispatched execution, giving the n-th one the n-th value as its result."""
        for place, name in enumerate(self.started):
            outcome = self.assign(name, "n2")
            assert isinstance(outcome, Applied), outcome
            if values:
                result = payload.encode_documents(documents(values[place]))
                fields = {**fields, "result": c.Payload(inline=result)}
            self.end(name, outcome.value, state, **fields)


class DispatchingExecution(KeyedExecution):
    """An execution that can dispatch others. `asked` counts its dispatch requests."""

    replica: PayloadReplica
    asked = 0

    async def dispatch(self, asked: w.DispatchAsk) -> w.WordOutcome:
        """Commit a dispatch request as a node would."""
        self.asked += 1
        key = f"{asked.process} {asked.effect_key}"
        submission = c.SubmitExecution(
            execution=f"{self.name}-{self.asked}",
            idempotency_key=key,
            body_digest=key,
            environment=ENVIRONMENT,
            process=asked.process,
            input=c.Payload(inline=asked.input),
        )
        command = c.DispatchExecution(
            execution=asked.execution,
            token=asked.token,
            sequence=asked.sequence,
            effect_key=asked.effect_key,
            submission=submission,
            wait=asked.wait,
        )
        return await self.ask(c.Command(version=1, dispatch_execution=command))

    def _started(self) -> Started:
        started = super()._started()
        replica = self.replica
        execution = replica.state.executions[ExecutionId(self.name)]
        run = assignment_messages.run_message(replica.state, replica.rows, execution)
        self.signals = [_stored_signal(one) for one in run.signals]
        return replace(started, signals=tuple(self.signals))


def _stored_signal(one: w.SignalArrived) -> StoredSignal:
    result = payload.decode_documents(one.result.inline) if one.HasField("result") else ()
    value = payload.decode_value(one.payload.inline)
    return StoredSignal(one.id, Awaited(one.name, one.correlation), value, 0, result)  # type: ignore[arg-type]  # a SignalId
