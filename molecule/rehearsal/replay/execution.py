"""Run one version on a past execution's input, clock and seed, and collect what it would write.

Invariant: a write is only recorded. Key tables, claims and queues are copies in memory.
"""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from molecule.component.batches.contract import refuse_batches
from molecule.component.contract import JointRows, Receipt, Reply, Request
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.discarded_results import uses_result
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import Event, RequestFailed, RequestPerformed, StepOutcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    BlockInput,
    Commit,
    Confirmed,
    Finish,
    JointWrite,
    PerformRequest,
    PlannedIntent,
    RunBatches,
    RunStep,
)
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.codec import payload
from molecule.model.document import Document, count_documents, is_batch
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.records.record_keys import Refusal
from molecule.model.replay_skips import NotReplayable, Skip
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.failures import failed_steps
from molecule.rehearsal.case_files import Case
from molecule.rehearsal.in_memory_cluster import InMemoryCluster, ReadRow
from molecule.rehearsal.mock_approvers import MockApprovers
from molecule.rehearsal.mock_targets import MissingAnswer, MockTargets
from molecule.rehearsal.replay import generated_values
from molecule.rehearsal.replay.reads import SharedReads
from molecule.rehearsal.replay.stored_state import COMMANDS, StateUse, StoredState
from molecule.rehearsal.replay.versions import Version
from molecule.rehearsal.simulated_execution import EndlessExecution, RunResult, SimulatedExecution
from molecule.rehearsal.simulation_dependencies import Surroundings
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.steps import block_steps
from molecule.worker.steps.extension_calls import adapted
from molecule.worker.steps.long_lists import LongLists
from molecule.worker.steps.write_preparation import PreparedWrite

_WRITE_OVERHEAD_BYTES: Final = 200


class Write(NamedTuple):
    """One row or request that a step would write."""

    step: str
    document: str
    body: bytes
    """The encoded value."""
    target: str = ""
    key: str = ""
    """The step's own `effect_key`, which decides what the target takes for a duplicate."""


@dataclass(slots=True)
class Replayed:
    """The outcome of one version. If `skip` is set, the rest describes the run up to there."""

    version: Version
    result: RunResult
    writes: list[Write] = field(default_factory=list)
    skip: Skip | None = None
    failing: Document | None = None
    """The document with which the execution failed, if it is known."""
    replies: Sequence[tuple[StepNode, Reply]] = ()
    """The responses that steps used, in order."""
    state: StateUse = field(default_factory=StateUse)

    @property
    def has_failed(self) -> bool:
        """Whether the execution would fail, or its caller would get an invalid response."""
        is_complete = self.result.state == ExecutionState.COMPLETED
        return self.skip is None and not (is_complete and not self.result.response_error)


class ReplayCluster(InMemoryCluster):
    """Shares stored content between the versions, and starts only for a process that needs it."""

    def __init__(
        self,
        version: Version,
        facts: ExecutionFacts,
        reads: SharedReads,
        state: StoredState | None,
        read_row: ReadRow | None = None,
    ) -> None:
        self._is_used, self._reads, self._state = version.uses_cluster, reads, state
        super().__init__(
            facts.execution, reads.environment, at_ms=facts.submitted_at_ms, read_row=read_row
        )

    def _start(self) -> ClusterOperations:
        if self._is_used:
            return super()._start()
        return ClusterOperations(self, self._execution, 0, 0)  # type: ignore[arg-type]

    def confirm(self, confirmations: tuple[Confirmed, ...]) -> None:
        if self._is_used:
            super().confirm(confirmations)
        if self._state is not None:
            self._state.confirm(confirmations)

    def checkpoint(self, sequence: int) -> None:
        if self._is_used:
            super().checkpoint(sequence)
        if self._state is not None:
            self._state.checkpoint(sequence)

    def intend(self, intents: Sequence[PlannedIntent]) -> dict[EffectKey, Refusal]:
        return self._state.intend(intents) if self._state is not None else {}

    async def ask(self, command: c.Command) -> w.WordOutcome:
        if self._state is not None and command.WhichOneof("kind") in COMMANDS:
            return await self._state.ask(command)
        return await super().ask(command)

    async def put(self, content: bytes) -> c.DocumentRef:
        return await self._reads.put(content)

    async def fetch(self, reference: c.DocumentRef) -> bytes:
        return await self._reads.fetch(reference)


class ReplayedExecution(SimulatedExecution):
    """A dry run that writes long lists in batches, as a worker does, and assumes no response."""

    def __init__(
        self,
        version: Version,
        facts: ExecutionFacts,
        inputs: tuple[Document, ...],
        reads: SharedReads,
        *,
        state: StoredState | None,
        has_new_trigger: bool,
    ) -> None:
        services = reads.services
        case = Case(version.definition.name, "", "", 0, (), None, facts.submitted_at_ms, {})
        world = Surroundings(
            MockTargets({}),
            MockApprovers({}, {}, {}),
            ReplayCluster(version, facts, reads, state),
            services.step_executor,
            LongLists,
        )
        super().__init__(version.process, case, services.limits, world=world)
        self._version, self._facts, self._inputs, self._reads = version, facts, inputs, reads
        self._has_new_trigger = has_new_trigger
        self._use = state.use if state else StateUse()
        self._caches = state.caches if state else self._caches
        self._writes: list[Write] = []
        self._failing: dict[str, Document] = {}
        self._replies: list[tuple[StepNode, Reply]] = []

    async def replay(self) -> Replayed:
        """Run the execution as far as it can go without sending a write."""
        return replace(await self._replay(), state=self._use)

    async def _replay(self) -> Replayed:
        try:
            result = await self.run()
            name = failed_steps.sample_name(result.failure.step) if result.failure else ""
            return Replayed(
                self._version, result, self._writes, None, self._failing.get(name), self._replies
            )
        except StepError as error:
            result = self.result_so_far(ExecutionState.FAILED)
            return Replayed(self._version, replace(result, failure=failures.from_error(error)))
        except NotReplayable as stop:
            skip = stop.reason
        except MissingAnswer:
            skip = Skip.NEEDS_RESPONSE
        except EndlessExecution:
            skip = Skip.TOO_LARGE
        result = self.result_so_far(ExecutionState.WAITING)
        return Replayed(self._version, result, self._writes, skip)

    def _admit(self) -> None:
        """Check the input again. A stored one has already been converted by its trigger."""
        if self._facts.begins_at or not self._inputs:
            return
        first = self._inputs[0]
        if self._has_new_trigger and TRIGGER_PROPERTY in first.properties:
            super()._admit()
        elif not is_batch(first):
            self._process.stamper.stamp(self._inputs, now_ms=self._now_ms)

    def _commit(self, item: Commit | Finish) -> None:
        super()._commit(item)
        self._failing |= {one.step: one.documents[0] for one in item.outputs if one.is_failure}

    def _with_parts(self, item: RunStep) -> RunStep:
        return self._lists.with_parts(item)

    def _wait(self, finish: Finish) -> bool:
        if finish.awaited or not super()._wait(finish):
            raise NotReplayable(Skip.NEEDS_EVENT)
        return True

    async def _result_documents(self, documents: tuple[Document, ...]) -> tuple[Document, ...]:
        if not self._version.returns_result:
            return ()
        self._reads.reserve(count_documents(documents) * _WRITE_OVERHEAD_BYTES)
        return await super()._result_documents(documents)

    async def _record_list_effect(self, item: RunBatches, outcome: StepOutcome) -> None:
        """Record nothing, because `diff` and `dedup` only save progress."""

    async def _perform(self, item: PerformRequest) -> Event:
        step = item.step
        if step.spec.inside:
            return await self._perform_inside(item)
        try:
            batch = await self._lists.prepare(item, item.write) if item.write else None
            if self._is_read(step):
                result = await self._read(item, batch)
            else:
                result = await self._write(item, batch)
        except StepError as error:
            result = failures.from_error(error).at(step.path)
        if isinstance(result, Failure):
            return RequestFailed(item.call, self._now_ms, 0, result, sent=False)
        if step.output.is_used:
            self._replies.append((step, result))
        batched = None
        if item.earlier is not None:
            batched = await self._lists.in_batches(result, item.earlier)
        has_batches = batched is not None
        return RequestPerformed(item.call, self._now_ms, 0, batched or result, (), has_batches)

    def _is_read(self, step: StepNode) -> bool:
        return self._version.operations[step.path].is_read

    async def _perform_inside(self, item: PerformRequest) -> Event:
        step = item.step
        if step.spec.reads_outside:
            raise NotReplayable(Skip.NEEDS_EVENT)
        is_lasting = step.effect is not Effect.PURE and step.spec.inside == "cluster"
        if step_roles.saves_progress(step):
            self._use.filters.append(len(self._writes))  # It protects only the later writes.
        elif is_lasting:
            self._record(step, item.effect_key, [item.request])
        # Nothing shows what a cache held, or which keys were claimed before the first execution.
        if step.spec.inside == "worker" or step.capabilities.claims_keys:
            self._use.is_guessed |= step.output.mode is not OutputMode.KEEP
        return await super()._perform(item)

    async def _read(self, item: PerformRequest, batch: PreparedWrite | None) -> Reply | Failure:
        if batch is None:
            return await self._reads.answer(self._version, item, None, self._lists)
        if not batch.rows:
            return Reply()
        answer = await self._reads.answer(self._version, item, batch.rows, self._lists)
        return batch.located(answer) if isinstance(answer, Failure) else batch.spread(answer)

    async def _write(self, item: PerformRequest, batch: PreparedWrite | None) -> Reply | Failure:
        step, joint = item.step, self._lists.joint_requests(item)
        if item.block is not None:
            if batch is not None:
                raise refuse_batches("a replay runs the nested steps for one document at a time")
            if failure := await self._record_block(item, item.block):
                return failure
        elif batch is not None:
            await asyncio.to_thread(self._record_batch, step, batch)
        elif joint is not None and joint.rows is not None and item.joint is not None:
            await asyncio.to_thread(self._record_table, item, item.joint, joint.rows)
            return joint.rows.reply("", Receipt(0, 0))
        elif joint is not None:
            await asyncio.to_thread(self._record, step, item.effect_key, joint.read())
        else:
            self._record(step, item.effect_key, [item.request])
        if not uses_result(self._process.definition, step):
            return Reply()
        api = self._process.definition.trigger.api
        if step is self._process.definition.steps[-1] and not (api and api.declares_responses):
            # No step sees this response, and equal requests would get equal ones.
            return Reply(("(the target's response)",))
        if (response := self._reads.response(self._version, item)) is None:
            raise NotReplayable(Skip.NEEDS_RESPONSE)
        return response

    async def _record_block(self, item: PerformRequest, block: BlockInput) -> Failure | None:
        """Record the writes of the nested steps, or none if one of the steps fails."""
        writes: list[PerformRequest] = []
        has_guessed = False

        async def send(member: PerformRequest) -> Reply | Failure:
            nonlocal has_guessed
            if self._version.operations[member.step.path].is_read:
                if writes:  # The query would have to see rows that a replay never writes.
                    raise NotReplayable(Skip.NEEDS_RESPONSE)
                return await self._read(member, None)
            writes.append(member)
            if not uses_result(self._process.definition, member.step):
                return Reply()
            has_guessed = True
            if (reply := generated_values.placeholder(item.step, member)) is None:
                raise NotReplayable(Skip.NEEDS_RESPONSE)
            return reply

        result = await block_steps.simulate(item, block, block.document, send)
        if isinstance(result, Failure):
            if has_guessed:
                raise NotReplayable(Skip.NEEDS_RESPONSE)
            return result
        # The block's own key and result count as well.
        self._record(item.step, item.effect_key, [Request("", {"result": result.values[0]})])
        for one in writes:
            self._record(one.step, one.effect_key, [one.request])
        return None

    def _record_table(self, item: PerformRequest, write: JointWrite, rows: JointRows) -> None:
        """Record a whole list, of which the request describes only the first row."""
        step, count = item.step, len(self._writes)
        for part in rows.parts():
            context = replace(write.context, names=part.names)
            for document in part.rows.documents():
                try:
                    request = adapted(step.component).prepare(document, context)
                except StepError as error:
                    if not write.fails_alone(document, failures.from_error(error)):
                        raise
                    request = Request("", {"invalid": error.message})
                self._record(step, item.effect_key if step.effect_key else document.id, [request])
        if rows.gap and step_roles.needs_all_rows(step):
            message = f"a replacement needs all rows, but {rows.gap}"
            raise StepError(message, error_class=ErrorClass.PERMANENT, error_code="incomplete")
        if len(self._writes) == count:
            self._record(step, item.effect_key, [item.request])

    def _record_batch(self, step: StepNode, batch: PreparedWrite) -> None:
        for key, body in zip(batch.keys.all(), batch.rows.values(), strict=True):
            self._record(step, key, [Request("", body)])

    def _record(self, step: StepNode, key: str, requests: Iterable[Request]) -> None:
        """Record all requests or none, with the same result however the rows were batched."""
        has_rows = self._version.operations[step.path].has_rows
        document, own_key = ("", key) if step.effect_key else (key.rpartition("/")[2], "")
        writes = []
        for request in requests:
            body, target = request.body, "" if has_rows else request.target
            for value in body if has_rows and isinstance(body, list) and body else [body]:
                encoded = payload.encode_value(value)
                self._reads.reserve(len(encoded) + _WRITE_OVERHEAD_BYTES)
                writes.append(Write(step.path, document, encoded, target, own_key))
            document = ""
        self._writes += writes
