"""Provide key tables, claims and queues by running the real state machine as a one-node cluster.

The cluster holds the execution under test, whose attempts run one after another.

Invariant: it decides exactly as a real cluster would, because it runs the same code.
"""

import hashlib
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.cluster.apply import StateMachine
from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.component.contract import TableChange
from molecule.config import Limits
from molecule.engine.protocol.instructions import Confirmed, PlannedIntent
from molecule.model.codec import lossless_json
from molecule.model.errors import invariant
from molecule.model.naming.ids import EffectKey, ExecutionId, NodeId
from molecule.model.records.record_keys import Refusal
from molecule.rehearsal.mock_targets import MissingAnswer
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import record_key_encoding
from molecule.worker.node_client.cluster_operations import ClusterOperations

_NODE: Final = "rehearsal"
_PROCESS: Final = "rehearsed"
_VERSION: Final = "v1"

ReadRow = Callable[[str, str, str], Awaitable[Mapping[str, Any] | None]]
"""Reads a row as `{key, value, unique}`, given a table, a unique key's name (empty for the primary
key) and a key.
"""


class InMemoryCluster:
    """A one-node cluster in memory; `calls` is the client of the current attempt.

    With `read_row`, tables start as copies of real ones, and each row is copied on first access.
    """

    def __init__(
        self,
        execution: ExecutionId,
        environment: str,
        *,
        at_ms: int,
        read_row: ReadRow | None = None,
    ) -> None:
        self.at_ms = at_ms
        self._execution = execution
        self._environment = environment
        self._read_row = read_row
        self._copied: set[tuple[str, str, str]] = set()
        """The (table, unique key name, key) lookups that are now served from the local copy."""
        self._token = 0
        self._started: dict[str, str] = {}
        """The ids of the executions that the execution under test started, by effect key."""
        self._stored: dict[str, bytes] = {}
        self.calls = self._start()

    def _start(self) -> ClusterOperations:
        self._set_up()
        self._submit(self._execution)
        return self.next_owner()

    def _set_up(self) -> None:
        environment, self._machine = self._environment, StateMachine()
        claim = c.ClaimLeadership(node=_NODE, rules_version=RULES_VERSION)
        self._must_apply(claim_leadership=claim)
        self._must_apply(register_node=c.RegisterNode(node=_NODE, life="1", slots=2))
        self._must_apply(put_environment=c.PutEnvironment(environment=environment, digest="1"))
        package = c.Payload(inline=b"package")
        self._must_apply(
            put_version=c.PutVersion(process=_PROCESS, version=_VERSION, package=package)
        )
        self._must_apply(
            activate_version=c.ActivateVersion(
                environment=environment, process=_PROCESS, version=_VERSION
            )
        )
        anywhere = c.AccessChange(
            kind=site_event_streams.POLICY_KIND,
            name=site_event_streams.POLICY_NAME,
            value=orjson.dumps(site_event_streams.UNRESTRICTED),
        )
        self._must_apply(change_access=c.ChangeAccess(changes=[anywhere]))

    def _submit(self, execution: str) -> None:
        submission = c.SubmitExecution(
            execution=execution,
            idempotency_key=execution,
            body_digest="body",
            environment=self._environment,
            process=_PROCESS,
            input=c.Payload(inline=b"[]"),
        )
        self._must_apply(submit_execution=submission)

    def _assign(self, execution: str) -> int:
        state = self._machine.state
        node = state.nodes[NodeId(_NODE)]
        assignment = c.AssignExecution(
            epoch=state.epoch, execution=execution, node=_NODE, incarnation=node.incarnation
        )
        return int(self._must_apply(assign_execution=assignment).value)

    def next_owner(self) -> ClusterOperations:
        """Assign the execution again, so that commands of the previous attempt are rejected."""
        execution = self._machine.state.executions[self._execution]
        if self._token:
            end = c.EndAttempt(execution=self._execution, token=self._token, state="PENDING")
            self._must_apply(end_attempt=end)
        if execution.wait_until_ms and execution.progress is not None:
            # An open intent makes the execution wait until its request has ended.
            self.at_ms = max(self.at_ms, execution.wait_until_ms)
            release = c.ReleaseExecution(
                epoch=self._machine.state.epoch,
                execution=self._execution,
                wait_number=execution.progress.wait_number,
            )
            self._must_apply(release_execution=release)
        self._token = self._assign(self._execution)
        # This object replaces the assignment client, and implements only the methods used here.
        self.calls = ClusterOperations(self, self._execution, self._token, execution.sequence)  # type: ignore[arg-type]
        return self.calls

    async def fill(
        self, tables: Mapping[str, Mapping[str, Any]], queues: Mapping[str, Sequence[Any]]
    ) -> None:
        """Load the initial table rows and queue items of a test case."""
        for name, values in queues.items():
            for place, value in enumerate(values):
                effect = EffectKey(f"queued/{name}/{place}")
                text = lossless_json.dumps(value).decode()
                await self.calls.put_item(name, text, key="", delay_ms=0, effect_key=effect)
                self.confirm((Confirmed(effect, "sent"),))
        for name, rows in tables.items():
            for key, value in rows.items():
                text = lossless_json.dumps(value).decode()
                change = TableChange(name, str(key), "put", value=text)
                effect = EffectKey(f"given/{name}/{key}")
                await self.calls.table(change, effect_key=effect)
                self.confirm((Confirmed(effect, "sent"),))

    async def load_previous_sets(self, sets: Mapping[str, bytes]) -> None:
        """Store the baseline of each `diff` step, as if an earlier execution had run the step."""
        for place, (step, content) in enumerate(sets.items()):
            name = f"before-{place}"
            self._submit(name)
            token = self._assign(name)
            # see `next_owner`
            calls = ClusterOperations(self, name, token, 0)  # type: ignore[arg-type]
            await calls.compare(step, content, effect_key=EffectKey(name))
            self._must_apply(
                end_attempt=c.EndAttempt(execution=name, token=token, state="COMPLETED")
            )

    def confirm(self, confirmations: tuple[Confirmed, ...]) -> None:
        """Record effects as confirmed, so that the state machine can drop their stored replies."""
        if confirmations:
            body = c.ConfirmEffects(execution=self._execution, token=self._token)
            record_key_encoding.add_confirmations(body, confirmations)
            self._must_apply(confirm_effects=body)

    def intend(self, intents: Sequence[PlannedIntent]) -> dict[EffectKey, Refusal]:
        """Record the intents that have a record's key, and return those that are refused."""
        body = c.RecordIntents(execution=self._execution, token=self._token)
        for intent in intents:
            if intent.record is not None:
                message = body.intents.add(effect_key=intent.effect_key, effect=intent.effect)
                record_key_encoding.fill_key(message.record, intent.record)
        facts = self._must_apply(record_intents=body).facts if body.intents else {}
        return record_key_encoding.refusals(str(facts.get("value", "")))

    def checkpoint(self, sequence: int) -> None:
        """Record a checkpoint of the current attempt."""
        body = c.RecordCheckpoint(execution=self._execution, token=self._token, sequence=sequence)
        self._must_apply(record_checkpoint=body)
        self.calls.sequence = sequence

    async def put(self, content: bytes) -> c.DocumentRef:
        """Store a document and return its reference."""
        digest = hashlib.sha256(content).hexdigest()
        self._stored[digest] = content
        return c.DocumentRef(digest=digest, size_bytes=len(content))

    async def to_payload(self, content: bytes) -> c.Payload:
        """Return an inline payload."""
        return c.Payload(inline=content)

    @property
    def signal_body_bytes_max(self) -> int:
        """The default size limit for the payload of a signal."""
        return int(Limits.model_fields["signal_body_bytes_max"].default)

    async def fetch(self, reference: c.DocumentRef) -> bytes:
        """Return the bytes of a stored document."""
        return self._stored[reference.digest]

    def sanitize(self, text: str) -> str:
        """Return `text` unchanged, because only the author of the test case reads it."""
        return text

    async def ask(self, command: c.Command) -> w.WordOutcome:
        """Apply a command to the state machine and return its outcome."""
        if command.HasField("send_signal"):
            return w.WordOutcome(applied=True)  # The receiver is outside the test case.
        if command.HasField("use_table"):
            for change in (command.use_table.change, *command.use_table.more):
                await self._copy(change)
        outcome = self._apply(command)
        facts = outcome.facts
        if isinstance(outcome, Applied):
            return w.WordOutcome(
                applied=True,
                answer=str(facts.get("answer", "")),
                value=str(facts.get("value", "")),
                tags=str(facts.get("tags", "")),
            )
        message = ", ".join(f"{name}={value}" for name, value in facts.items())
        return w.WordOutcome(code=outcome.reason, message=message)

    async def dispatch(self, request: w.DispatchAsk) -> w.WordOutcome:
        """Pretend to start another execution. Raises `MissingAnswer` if its result is awaited."""
        step = request.effect_key.split("/", 1)[-1].rpartition("/")[0]
        if request.wait:
            raise MissingAnswer(
                f"{step} starts {request.process} and waits for its result; add\n"
                "  answers:\n"
                f"    {step}: [[{{name: value}}]]"
            )
        name = self._started.setdefault(request.effect_key, f"started-{len(self._started) + 1}")
        return w.WordOutcome(applied=True, answer="started", value=name)

    async def _copy(self, change: c.TableChange) -> None:
        """Copy the rows that `change` affects from the real key table into this in-memory cluster.

        This includes rows that already hold one of the change's unique keys.
        """
        if self._read_row is None:
            return
        table = change.table
        for by, key in ((change.by, change.key), *change.unique.items()):
            if (table, by, key) in self._copied:
                continue
            self._copied.add((table, by, key))
            row = await self._read_row(table, by, key)
            if row is None or (by and (table, "", row["key"]) in self._copied):
                continue
            self._copied.add((table, "", row["key"]))
            self._copied |= {(table, name, value) for name, value in row["unique"].items()}
            text = lossless_json.dumps(row["value"]).decode()
            put = c.TableChange(
                table=table,
                key=row["key"],
                action="put",
                value=text,
                unique=row["unique"],
                tags=row.get("tags", ""),
            )
            self._put_copy(c.EditTable(environment=self._environment, change=put))

    def _put_copy(self, edit: c.EditTable) -> None:
        self._must_apply(edit_table=edit)

    def _must_apply(self, **kind: Any) -> Applied:
        outcome = self._apply(c.Command(version=1, **kind))
        invariant(
            isinstance(outcome, Applied),
            "the simulated cluster rejected a command",
            told=str(outcome),
        )
        return outcome if isinstance(outcome, Applied) else Applied()

    def _apply(self, command: c.Command) -> Outcome:
        entry = c.Entry(at_ms=self.at_ms, commands=[command]).SerializeToString()
        return self._machine.apply_entry(self._machine.index + 1, 1, entry).outcomes[0]
