"""Run one execution in memory, attempt by attempt, with the same interpreter that workers use.

The simulation carries out instructions like a worker and stores state like a cluster. Time is
simulated, and advances when there is nothing else to do.

Invariant: a new attempt knows only what was committed.
"""

import asyncio
import heapq
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, assert_never

from molecule.component.contract import CallContext, StepContext
from molecule.component.http.http_response import Answer
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.config import Limits, Timing
from molecule.data.lists import packed_lists
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.checkpoints import positions
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol import rejected_records
from molecule.engine.protocol.events import (
    BatchesRan,
    Committed,
    Event,
    OpenIntent,
    PartsRead,
    RequestFailed,
    RequestPerformed,
    RequestsPrepared,
    Started,
    StepOutcome,
    StoredSignal,
    TimerFired,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    Awaited,
    Call,
    Commit,
    ContinueWithBatches,
    FailedDocument,
    Finish,
    InspectInput,
    MemberObserver,
    PerformRequest,
    PrepareRequests,
    ReadParts,
    RunBatches,
    RunStep,
    StartTimer,
    StepNote,
)
from molecule.engine.state.run_state import ExecutionFacts, StepObserver
from molecule.expression.names import Names
from molecule.expression.state.shared_state import SharedState
from molecule.model.codec import payload
from molecule.model.document import Document, is_batch
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import invariant
from molecule.model.naming.ids import Digest, DocumentId, EffectKey, SignalId
from molecule.model.records.record_keys import Refusal, Verdict
from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal.case_files import Case, Crash
from molecule.rehearsal.mock_targets import RecordedEffect, Responses
from molecule.rehearsal.simulation_dependencies import EXECUTION_ID, Surroundings
from molecule.worker.runtime.memory_cache import Caches
from molecule.worker.spilling.spill import Spill, SpilledBytes
from molecule.worker.steps import component_calls
from molecule.worker.steps.extension_calls import adapted
from molecule.worker.steps.record_reader import RecordReader

_Work = Call | Commit
_SEED: Final = 7
_ATTEMPTS_MAX: Final = 10_000
_STEPS_MAX: Final = 1_000_000
"""The maximum number of instructions per attempt; more indicates an infinite loop."""
_TIMING: Final = Timing()
_SETTLE_MS: Final = _TIMING.lease_ms + _TIMING.lease_margin_ms


class Crashed(Exception):
    """The simulated worker crashed, as the test case requested."""


class EndlessExecution(Exception):
    """The execution does not terminate."""


@dataclass(frozen=True, slots=True)
class RunResult:
    """The final state of a simulated execution and everything that it produced."""

    state: str
    failure: Failure | None
    reason: str
    documents: tuple[Any, ...]
    effects: tuple[RecordedEffect, ...]
    dead_letters: tuple[FailedDocument, ...]
    answer: Answer | None
    crash_points: tuple[Crash, ...]
    """All points before and after a step at which a worker could have crashed, in order."""
    has_crashed: bool
    responses: Responses
    steps: tuple[StepNote, ...] = ()
    caught_errors: int = 0
    outputs: tuple[Document, ...] = ()
    """The documents whose values are `documents`."""
    response_error: str = ""
    """Why the response is not what the listener declares."""


@dataclass(slots=True)
class _CommittedState:
    """The committed state, which survives a simulated crash."""

    position: bytes = b""
    blobs: dict[Digest, bytes] = field(default_factory=dict)
    sequence: int = 0
    intents: dict[EffectKey, str] = field(default_factory=dict)
    """The intents that are not yet confirmed, as effect key -> step."""
    under_way_ms: int = 0
    once_started: bool = False
    dead_letters: list[FailedDocument] = field(default_factory=list)
    steps: list[StepNote] = field(default_factory=list)
    answer: Answer | None = None


class SimulatedExecution:
    """Runs one test case once; `crash` replaces the crash that the test case defines.

    With `batch_rows`, lists are held in batches of that size, by the code that workers use.
    """

    def __init__(
        self,
        process: RunnableProcess,
        case: Case,
        limits: Limits,
        *,
        world: Surroundings,
        crash: Crash | None = None,
        observer: StepObserver | None = None,
        inspect: InspectInput | None = None,
        batch_rows: int | None = None,
        inherits_keys: bool = False,
    ) -> None:
        # On batches, such an operation sends no request that a mock could respond to.
        mocks_list = batch_rows is not None and any(
            step.spec.per == "list" and world.targets.has_answers(step)
            for step in process.definition.all_steps()
        )
        has_batches, self._lists_type = batch_rows is not None and not mocks_list, world.lists
        self._facts = ExecutionFacts(
            EXECUTION_ID,
            EXECUTION_ID,
            case.at_ms,
            _SEED,
            _SETTLE_MS,
            batches=has_batches,
            batches_writes=False,
            inherits_keys=inherits_keys,
        )
        if batch_rows is not None:
            limits = limits.model_copy(update={"batch_rows": batch_rows})
        self._uploads: list[SpilledBytes] = []
        self._observer, self._inspect = observer, inspect
        self._process, self._limits, self._crash = process, limits, crash
        self._began_ms = self._now_ms = case.at_ms
        properties = {TRIGGER_PROPERTY: case.trigger} if case.trigger is not None else {}
        inputs = [
            Document(
                DocumentId(str(at)), value, properties=dict(properties), types=case.input_types
            )
            for at, value in enumerate(case.documents)
        ]
        self._inputs = payload.decode_documents(payload.encode_documents(inputs))
        self._initial_signals = tuple(
            StoredSignal(SignalId(f"s{at}"), Awaited(signal.name, signal.correlation), signal.value)
            for at, signal in enumerate(case.signals)
        )
        self._signals = self._initial_signals
        self._case = case
        self._committed = _CommittedState()
        self._targets, self._approvers, self._keys = world.targets, world.approvers, world.cluster
        self._local = world.local
        self._caches = Caches(limits, self._now_s)
        self._points: dict[Crash, None] = {}
        self._has_crashed = False
        self._covered: dict[int, list[Any]] = {}
        self._waiting: deque[_Work] = deque()
        self._timers: list[tuple[int, int]] = []

    async def run(self) -> RunResult:
        """Run attempts until the execution finishes or needs outside intervention.

        Raises `MissingAnswer`, `EndlessExecution`, or `StepError` if the input is rejected on
        submission.
        """
        self._admit()
        await self._keys.fill(self._case.tables, self._case.queues)
        if self._case.last:
            await self._keys.load_previous_sets(_diff_baselines(self._process, self._case.last))
        for _ in range(_ATTEMPTS_MAX):
            try:
                finish = await self._attempt()
            except Crashed:
                ended = self._lose_worker()
                if ended is None:
                    continue
                return self._result(ended)
            if finish.state is not ExecutionState.WAITING or not self._wait(finish):
                return self._result(finish)
        raise EndlessExecution(f"the execution has not finished after {_ATTEMPTS_MAX} attempts")

    def _admit(self) -> None:
        if (api := self._process.definition.trigger.api) is not None:
            self._inputs = tuple(api.read_request(_as_request(each)) for each in self._inputs)
        self._process.stamper.stamp(self._inputs, now_ms=self._now_ms)

    def result_so_far(self, state: str) -> RunResult:
        """Return the effects and dead letters of an execution that an exception interrupted."""
        waiting = Finish(ExecutionState.WAITING, (), None, (), (), ())
        return replace(self._result(waiting), state=state)

    def _now_s(self) -> float:
        return self._now_ms / 1_000

    def _result(self, finish: Finish) -> RunResult:
        values = tuple(document.value for document in finish.documents)
        api, answer, response_error = (
            self._process.definition.trigger.api,
            self._committed.answer,
            "",
        )
        if api and api.declares_responses and (answer or finish.state is ExecutionState.COMPLETED):
            answer, response_error = api.respond(
                answer or values, has_dead_letters=bool(self._committed.dead_letters)
            )
        return RunResult(
            finish.state.value,
            finish.failure,
            finish.reason,
            values,
            tuple(self._targets.effects),
            tuple(self._committed.dead_letters),
            answer,
            tuple(self._points),
            self._has_crashed,
            self._targets.responses,
            tuple(self._committed.steps),
            finish.caught_errors,
            finish.documents,
            response_error=response_error,
        )

    def _lose_worker(self) -> Finish | None:
        """Discard the worker's state; return the final result if `failover` forbids resuming."""
        committed = self._committed
        self._targets.worker_died()
        self._caches = Caches(self._limits, self._now_s)
        self._keys.next_owner()
        # Like the cluster, wait until no request of the crashed worker can still be in flight.
        self._now_ms += _SETTLE_MS + committed.under_way_ms
        failover = self._process.definition.options.failover
        if failover == "restart" and not committed.once_started:
            committed.position, self._signals = b"", self._initial_signals
        if failover != "fail":
            return None
        state = ExecutionState.IN_DOUBT if committed.intents else ExecutionState.FAILED
        failure = Failure(
            ErrorClass.CRASH, "failover", "the worker crashed and the process has `failover: fail`"
        )
        return Finish(state, (), None, (), (), (), failure=failure, reason="failover")

    def _wait(self, finish: Finish) -> bool:
        """Apply approvals or advance time; return False if only outside input can end the wait."""
        decided = self._approvers.decide(finish, at_ms=self._now_ms)
        if decided:
            self._signals += decided
            return True
        if finish.wait_ms or finish.wait_until_ms:
            self._now_ms = max(self._now_ms + finish.wait_ms, finish.wait_until_ms)
            return True
        self._now_ms = max(self._now_ms, self._deadline_ms())
        return self._deadline_ms() > 0

    def _deadline_ms(self) -> int:
        timeout_ms = self._process.definition.options.timeout_ms
        return self._began_ms + timeout_ms if timeout_ms else 0

    async def _attempt(self) -> Finish:
        self._lists = self._lists_type(
            self._keys,
            self._keys.calls,
            Spill(),
            pin_ms=self._limits.document_pin_ms,
            result_bytes_max=self._limits.document_bytes_max,
            size=self._limits.batch_size,
        )
        self._records = RecordReader(self._keys.fetch)
        try:
            return await self._interpret()
        finally:
            self._records.close()
            self._lists.close()

    async def _interpret(self) -> Finish:
        interpreter = Interpreter(
            self._process, self._facts, self._limits, self._observer, self._inspect
        )
        self._waiting.clear()
        self._timers.clear()
        event: Event = await self._started()
        for _ in range(_STEPS_MAX):
            self._keys.at_ms = self._now_ms
            for instruction in interpreter.handle(event):
                match instruction:
                    case Finish():
                        self._commit(instruction)
                        self._targets.mark_committed(self._targets.uncommitted())
                        if uploads := self._lists.pending(instruction):
                            await self._lists.store.upload(uploads)
                        return replace(
                            instruction,
                            documents=await self._result_documents(instruction.documents),
                        )
                    case StartTimer():
                        due_ms = self._now_ms + instruction.delay_ms
                        heapq.heappush(self._timers, (due_ms, instruction.timer))
                    case Commit():
                        self._uploads = self._lists.pending(instruction)
                        self._covered[instruction.number] = self._targets.uncommitted()
                        self._waiting.append(instruction)
                    case _:
                        self._waiting.append(instruction)
            # Yield, because a dry run shares a worker's event loop with other executions.
            await asyncio.sleep(0)
            event = await self._next()
        raise EndlessExecution(f"the execution has not finished after {_STEPS_MAX} instructions")

    async def _result_documents(self, documents: tuple[Document, ...]) -> tuple[Document, ...]:
        has_batches = any(map(is_batch, documents))
        return await self._lists.documents(documents) if has_batches else documents

    async def _started(self) -> Started:
        committed, ends_ms = self._committed, self._deadline_ms()
        digests = positions.references(committed.position) if committed.position else ()
        blobs = {digest: committed.blobs[digest] for digest in digests}
        return Started(
            at_ms=self._now_ms,
            documents=self._inputs,
            position=committed.position,
            blobs=blobs,
            parts=await self._records.reread(self._process, committed.position, blobs),
            sequence=committed.sequence,
            open_intents=tuple(OpenIntent(key, step) for key, step in committed.intents.items()),
            deadline_in_ms=max(1, ends_ms - self._now_ms) if ends_ms else 0,
            signals=self._signals,
        )

    async def _next(self) -> Event:
        if not self._waiting:
            invariant(self._timers, "the interpreter is blocked with no pending work or timer")
            due_ms, timer = heapq.heappop(self._timers)
            await self._targets.wait_for(due_ms - self._now_ms)
            self._now_ms = due_ms
            return TimerFired(timer, self._now_ms)
        instruction = self._waiting.popleft()
        match instruction:
            case RunStep():
                self._reach_crash_point("before", instruction)
                self._reach_crash_point("during", instruction)
                outcomes = await self._local.run_step(self._with_parts(instruction))
                event: Event = component_calls.step_event(
                    instruction, outcomes, at_ms=self._now_ms, spent_us=0
                )
                self._reach_crash_point("after", instruction)
                return event
            case PrepareRequests():
                requests = await self._local.prepare(instruction)
                return RequestsPrepared(instruction.call, self._now_ms, 0, requests)
            case PerformRequest():
                return await self._perform(instruction)
            case RunBatches() | ContinueWithBatches():
                return await self._run_batches(instruction)
            case ReadParts(call=call, step=step, document=document, cursor=cursor, size=size):
                parts = await self._records.read(step, document, cursor, size=size)
                return PartsRead(call, self._now_ms, 0, parts)
            case Commit():
                if self._uploads:
                    await self._lists.store.upload(self._uploads)
                self._commit(instruction)
                self._targets.mark_committed(self._covered.pop(instruction.number))
                return Committed(instruction.number, self._now_ms, None, self._intend(instruction))
            case _:
                assert_never(instruction)

    def _with_parts(self, item: RunStep) -> RunStep:
        """Give a step no store, so that a test case sees the content of each file."""
        return item

    async def _run_batches(self, item: RunBatches | ContinueWithBatches) -> Event:
        if isinstance(item, ContinueWithBatches) or item.step.spec.per.startswith("block"):
            return BatchesRan(item.call, self._now_ms, 0, await self._lists.run(item))
        self._reach_crash_point("before", item)
        self._reach_crash_point("during", item)
        outputs = await self._lists.run(item)
        if item.step.kind == "operation" and not isinstance(outputs, Failure):
            await self._record_list_effect(item, outputs)
        self._reach_crash_point("after", item)
        return BatchesRan(item.call, self._now_ms, 0, outputs, tuple(item.context.lines))

    async def _record_list_effect(self, item: RunBatches, outcome: StepOutcome) -> None:
        """Record the request that an operation such as `diff` sends for a list in memory."""
        failed = {row.document.id for row in outcome.failed}
        rows = [row for row in await self._lists.documents(item.documents) if row.id not in failed]
        if not rows:
            return
        joined = Document(rows[0].id, packed_lists.pack_documents(rows))
        prepare = PrepareRequests(item.call, item.step, (joined,), (item.context,))
        (request,) = await self._local.prepare(prepare)
        if not isinstance(request, Failure):
            key = EffectKey(f"{EXECUTION_ID}/{item.step.path}/{joined.id}")
            self._targets.mark_applied(PerformRequest(item.call, item.step, request, key, 0, 0))

    def _reach_crash_point(self, point: str, item: RunStep | RunBatches | PerformRequest) -> None:
        """Record a possible crash point, and crash the first time the requested one is reached."""
        here = Crash(point, item.step.path)
        if point != "during" and not item.step.config.in_verify:
            self._points.setdefault(here)
        if here == self._crash and not self._has_crashed:
            self._has_crashed = True
            if point == "during" and isinstance(item, PerformRequest):
                self._targets.mark_outcome_unknown(item)
            raise Crashed

    async def _perform(self, item: PerformRequest) -> Event:
        self._reach_crash_point("before", item)
        self._reach_crash_point("during", item)
        timeout_s, is_pure = item.timeout_ms / 1_000, item.step.effect is Effect.PURE
        call = CallContext(item.effect_key, timeout_s, float("inf"), _allow_send, is_pure=is_pure)
        observer: object = self._observer
        if item.block is not None and isinstance(observer, MemberObserver):
            item = replace(item, block=replace(item.block, observer=observer))
        if self._is_internal(item):
            client = self._keys.calls if item.step.spec.inside == "cluster" else self._cache
            result = await component_calls.perform(item, client, call)
        else:
            result = await self._targets.perform(item, call)
        if isinstance(result, Failure):
            if result.error_class is ErrorClass.TRANSIENT_UNKNOWN:
                self._targets.mark_outcome_unknown(item)
            self._reach_crash_point("after", item)
            return RequestFailed(item.call, self._now_ms, 0, result, sent=True)
        if item.step.spec.inside != "worker":
            self._targets.mark_applied(item)
        self._reach_crash_point("after", item)
        return RequestPerformed(item.call, self._now_ms, 0, result)

    def _is_internal(self, item: PerformRequest) -> bool:
        is_internal = item.step.spec.inside in ("cluster", "worker")
        return is_internal and not self._targets.has_answers(item.step)

    @property
    def _cache(self) -> Any:
        return self._caches.for_environment(self._process.environment.name)

    def _commit(self, item: Commit | Finish) -> None:
        """Apply a `Commit` or `Finish` to the committed state."""
        committed = self._committed
        for confirmed in item.confirmations:
            committed.intents.pop(confirmed.effect_key, None)
            if confirmed.how == "verified_done":
                self._targets.mark_verified_done(confirmed.effect_key)
        self._keys.confirm(item.confirmations)
        committed.dead_letters.extend(rejected_records.expand(item.dead_letters))
        committed.answer = committed.answer or item.answer
        committed.steps.extend(item.steps)
        if item.checkpoint is not None:
            committed.sequence, committed.position = (
                item.checkpoint.sequence,
                item.checkpoint.position,
            )
            committed.blobs.update({blob.digest: blob.content for blob in item.checkpoint.blobs})
            taken = item.checkpoint.consumed
            self._signals = tuple(signal for signal in self._signals if signal.id not in taken)
            self._keys.checkpoint(committed.sequence)

    def _intend(self, item: Commit) -> dict[EffectKey, Refusal]:
        """Record the intents of a commit, and return those that a record's key rules out."""
        committed, refusals = self._committed, self._keys.intend(item.intents)
        for intent in item.intents:
            refusal = refusals.get(intent.effect_key)
            if refusal is not None and refusal.verdict is not Verdict.IN_DOUBT:
                continue
            committed.intents[intent.effect_key] = intent.step
            committed.once_started = committed.once_started or intent.effect is Effect.ONCE
            committed.under_way_ms = max(committed.under_way_ms, intent.under_way_ms)
            self._targets.record_intent(intent)
        return refusals


def _allow_send() -> None:
    """Allow every request, because an offline test run has no lease that could expire."""


def _diff_baselines(
    process: RunnableProcess, last: Mapping[str, Sequence[Any]]
) -> dict[str, bytes]:
    """Return, by step path, the baseline that each `diff` step would store for its `last` input.

    Raises `StepError`.
    """
    steps = {step.path: step for step in process.definition.all_steps()}
    by_path = {}
    state = process.definition.state
    shared = SharedState(dict(state.initial)) if state is not None else None
    for path, values in last.items():
        documents = [Document(DocumentId(str(at)), value) for at, value in enumerate(values)]
        joined = Document(DocumentId("0"), packed_lists.pack_documents(documents))
        context = StepContext(
            path, Names(environment=process.environment.expression_value, shared=shared)
        )
        request = adapted(steps[path].component).prepare(joined, context)
        by_path[path] = payload.encode_value(request.body["entries"], in_order=True)
    return by_path


def _as_request(document: Document) -> Document:
    """Give a test case's input the media type with which a caller would send it."""
    if isinstance(document.value, str) and document.value.lstrip().startswith("<"):
        return replace(document, media_type="application/xml")
    return document
