"""Executions whose table and claim commands are applied by a real state machine."""

import hashlib
from typing import Any

from molecule.cluster.state.command_outcome import Applied
from molecule.engine.protocol.events import Started
from molecule.engine.protocol.instructions import Commit, Finish, PerformRequest
from molecule.model.codec import payload
from molecule.model.naming.ids import Digest, ExecutionId
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client.assignment_client import add_progress
from molecule.worker.node_client.cluster_operations import ClusterOperations
from tests.fakes.executions import Execution
from tests.unit.cluster.builders import Replica


class KeyedExecution(Execution):
    """An execution in which each attempt is a new assignment in the replica."""

    def __init__(self, replica: Replica, name: str, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.replica, self.name = replica, name
        self.copies: list[c.Command] = []
        """Every command sent so far, so that tests can replay them as network duplicates."""
        self._token = 0
        self._calls: ClusterOperations | None = None
        if ExecutionId(name) not in replica.state.executions:
            replica.submit(name)

    def _started(self) -> Started:
        execution = self.replica.execution(self.name)
        if execution.state == "ASSIGNED":
            self.replica.end(self.name, self._token, "PENDING")
        outcome = self.replica.assign(self.name)
        assert isinstance(outcome, Applied), outcome
        self._token = outcome.value
        # replaces the stream
        self._calls = ClusterOperations(self, self.name, self._token, execution.sequence)  # type: ignore[arg-type]
        self._calls.environment = execution.environment
        return super()._started()

    async def put(self, content: bytes) -> c.DocumentRef:
        """Store a document durably."""
        digest = hashlib.sha256(content).hexdigest()
        self.replica.stored[digest] = content
        return c.DocumentRef(digest=digest, size_bytes=len(content))

    async def fetch(self, reference: c.DocumentRef) -> bytes:
        """Return a document, asserting that the state references it."""
        assert Digest(reference.digest) in self.replica.state.documents
        return self.replica.stored[reference.digest]

    def sanitize(self, text: str) -> str:
        """Return the text unchanged, because there are no secrets to redact."""
        return text

    async def ask(self, command: c.Command) -> w.WordOutcome:
        """Commit a command and return its outcome."""
        self.copies.append(command)
        outcome = self.replica.commit(command).outcomes[0]
        facts = outcome.facts
        if isinstance(outcome, Applied):
            values = {name: str(facts.get(name, "")) for name in ("answer", "value", "tags")}
            # all are strings
            return w.WordOutcome(applied=True, **values)  # type: ignore[arg-type]
        message = ", ".join(f"{name}={value}" for name, value in facts.items())
        current = int(facts.get("current", 0))
        return w.WordOutcome(code=outcome.reason, message=message, current=current)

    def client(self, item: PerformRequest) -> Any:
        """Return the cluster operations for steps that use them, and otherwise the target."""
        return self._calls if item.step.spec.inside == "cluster" else super().client(item)

    def _confirm(self, item: Commit | Finish) -> None:
        own = [one for one in item.confirmations if one.effect_key in self.kept.intents]
        values = [
            c.Confirmation(effect_key=one.effect_key, how=one.how) for one in item.confirmations
        ]
        if values:
            command = c.ConfirmEffects(execution=self.name, token=self._token, confirmations=values)
            assert isinstance(self.replica.say(confirm_effects=command), Applied)
        for one in own:
            self.kept.intents.pop(one.effect_key)

    def _checkpoint(self, item: Commit | Finish) -> None:
        super()._checkpoint(item)
        if item.checkpoint is not None:
            sequence = item.checkpoint.sequence
            consumed = item.checkpoint.consumed
            result = self.replica.checkpoint(self.name, self._token, sequence, consumed=consumed)
            assert isinstance(result.outcomes[0], Applied)
            if self._calls is not None:
                self._calls.sequence = sequence

    def _finish(self, item: Finish) -> Finish:
        finish = super()._finish(item)
        awaited = [c.Awaited(name=one.name, correlation=one.correlation) for one in item.awaited]
        values: dict[str, Any] = {"awaited": awaited}
        if item.documents:
            values["result"] = c.Payload(inline=payload.encode_documents(item.documents))
        if item.held is not None:
            add_progress(end := c.EndAttempt(), item, (), self.limits)
            values["held_back"] = end.held_back
        self.replica.end(self.name, self._token, item.state.value, **values)
        return finish

    @property
    def is_live(self) -> bool:
        """Whether the execution has not finished yet."""
        return ExecutionId(self.name) in self.replica.state.executions
