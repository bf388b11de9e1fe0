"""Run one execution in memory, attempt by attempt, with the same interpreter that workers use.

The simulation carries out instructions like a worker and stores state like a cluster. Time is
simulated, and advances when there is nothing else to do.

Invariant: a new attempt knows only what was committed.
"""

import asyncio
import heapq
from collections import deque
from dataclasses import dataclass, field
from typing import Any, Final, assert_never

from molecule.component.answer import Answer
from molecule.component.contract import CallContext
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.config import Limits, Timing
from molecule.definition.built import RunnableProcess
from molecule.engine import positions
from molecule.engine.events import (
    Committed,
    Event,
    OpenIntent,
    RequestFailed,
    RequestPerformed,
    RequestsPrepared,
    SignalKept,
    Started,
    StepRan,
    TimerFired,
)
from molecule.engine.failures import Failure
from molecule.engine.instructions import (
    Awaited,
    Commit,
    FailedDocument,
    Finish,
    PerformRequest,
    PrepareRequests,
    ReadParts,
    RunStep,
    StartTimer,
    StepNote,
)
from molecule.engine.interpreter import Interpreter
from molecule.engine.run import ExecutionFacts
from molecule.model import payload
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import invariant
from molecule.model.execution import ExecutionState
from molecule.model.ids import Digest, DocumentId, EffectKey, SignalId
from molecule.rehearsal import lasting
from molecule.rehearsal.cases import Case, Crash
from molecule.rehearsal.outside import Heard, Left
from molecule.rehearsal.world import NAME, World
from molecule.worker import components
from molecule.worker.caches import Caches

_Work = RunStep | PrepareRequests | PerformRequest | Commit
_SEED: Final = 7
_ATTEMPTS_MAX: Final = 10_000
_STEPS_MAX: Final = 1_000_000
"""The maximum number of instructions per attempt; more indicates an infinite loop."""
_TIMING: Final = Timing()
_SETTLE_MS: Final = _TIMING.lease_ms + _TIMING.lease_margin_ms


class Crashed(Exception):
    """The simulated worker crashed, as the test case requested."""


class Endless(Exception):
    """The execution does not terminate."""


@dataclass(frozen=True, slots=True)
class Seen:
    """The final state of a simulated execution and everything that it produced."""

    state: str
    failure: Failure | None
    reason: str
    documents: tuple[Any, ...]
    effects: tuple[Left, ...]
    dead_letters: tuple[FailedDocument, ...]
    answer: Answer | None
    points: tuple[Crash, ...]
    """All points before and after a step at which a worker could have crashed, in order."""
    has_crashed: bool
    heard: Heard
    steps: tuple[StepNote, ...] = ()


@dataclass(slots=True)
class _Kept:
    """The committed state, which survives a simulated crash."""

    position: bytes = b""
    blobs: dict[Digest, bytes] = field(default_factory=dict)
    sequence: int = 0
    intents: dict[EffectKey, str] = field(default_factory=dict)
    """The intents that are not yet confirmed, as effect key -> step."""
    under_way_ms: int = 0
    once_begun: bool = False
    dead_letters: list[FailedDocument] = field(default_factory=list)
    steps: list[StepNote] = field(default_factory=list)
    answer: Answer | None = None


class Rehearsal:
    """Runs one test case once; `crash` replaces the crash that the test case defines."""

    def __init__(
        self,
        process: RunnableProcess,
        case: Case,
        limits: Limits,
        *,
        world: World,
        crash: Crash | None = None,
    ) -> None:
        self._process, self._limits, self._crash = process, limits, crash
        self._began_ms = self._now_ms = case.at_ms
        properties = {TRIGGER_PROPERTY: case.trigger} if case.trigger is not None else {}
        given = [
            Document(DocumentId(str(at)), value, properties=dict(properties))
            for at, value in enumerate(case.documents)
        ]
        # Encode and decode as a cluster does, which sorts fields by name and can affect a file's
        # column order.
        self._given = payload.decode_documents(payload.encode_documents(given))
        self._told = tuple(
            SignalKept(SignalId(f"s{at}"), Awaited(told.name, told.correlation), told.value)
            for at, told in enumerate(case.signals)
        )
        self._signals = self._told
        self._case = case
        self._kept = _Kept()
        self._outside, self._people, self._keys = world.outside, world.people, world.keys
        self._local = world.local
        self._caches = Caches(limits, self._now_s)
        self._points: dict[Crash, None] = {}
        self._has_crashed = False
        self._covered: dict[int, list[Any]] = {}
        self._waiting: deque[_Work] = deque()
        self._timers: list[tuple[int, int]] = []

    async def run(self) -> Seen:
        """Run attempts until the execution finishes or needs outside intervention.

        Raises `MissingAnswer`, `EndlessExecution`, or `StepError` if the input is rejected on
        submission.
        """
        self._process.door.stamp(self._given, now_ms=self._now_ms)
        await self._keys.fill(self._case.tables, self._case.queues)
        await self._keys.remember(lasting.sets(self._process, self._case.last))
        for _ in range(_ATTEMPTS_MAX):
            try:
                finish = await self._attempt()
            except Crashed:
                ended = self._lose_worker()
                if ended is None:
                    continue
                return self._seen(ended)
            if finish.state is not ExecutionState.WAITING or not self._wait(finish):
                return self._seen(finish)
        raise Endless(f"the execution has not finished after {_ATTEMPTS_MAX} attempts")

    def _now_s(self) -> float:
        return self._now_ms / 1_000

    def _seen(self, finish: Finish) -> Seen:
        return Seen(
            finish.state.value,
            finish.failure,
            finish.reason,
            tuple(document.value for document in finish.documents),
            tuple(self._outside.effects),
            tuple(self._kept.dead_letters),
            self._kept.answer,
            tuple(self._points),
            self._has_crashed,
            self._outside.heard,
            tuple(self._kept.steps),
        )

    def _lose_worker(self) -> Finish | None:
        """Discard the worker's state; return the final result if `failover` forbids resuming."""
        kept = self._kept
        self._outside.worker_died()
        self._caches = Caches(self._limits, self._now_s)
        self._keys.next_owner()
        # Like the cluster, wait until no request of the crashed worker can still be in flight.
        self._now_ms += _SETTLE_MS + kept.under_way_ms
        failover = self._process.definition.options.failover
        if failover == "restart" and not kept.once_begun:
            kept.position, self._signals = b"", self._told
        if failover != "fail":
            return None
        state = ExecutionState.IN_DOUBT if kept.intents else ExecutionState.FAILED
        failure = Failure(
            ErrorClass.CRASH, "failover", "the worker crashed and the process has `failover: fail`"
        )
        return Finish(state, (), None, (), (), (), failure=failure, reason="failover")

    def _wait(self, finish: Finish) -> bool:
        """Apply approvals or advance time; return False if only outside input can end the wait."""
        decided = self._people.decide(finish, at_ms=self._now_ms)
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
        facts = ExecutionFacts(NAME, NAME, self._began_ms, _SEED, _SETTLE_MS)
        interpreter = Interpreter(self._process, facts, self._limits)
        self._waiting.clear()
        self._timers.clear()
        event: Event = self._started()
        for _ in range(_STEPS_MAX):
            self._keys.at_ms = self._now_ms
            for instruction in interpreter.handle(event):
                match instruction:
                    case Finish():
                        self._keep(instruction)
                        self._outside.committed(self._outside.unsaid())
                        return instruction
                    case StartTimer():
                        due_ms = self._now_ms + instruction.delay_ms
                        heapq.heappush(self._timers, (due_ms, instruction.timer))
                    case ReadParts():
                        # Mocked responses are held in memory, so no document is ever stored.
                        invariant(False, "a test case cannot have stored documents")
                    case Commit():
                        self._covered[instruction.number] = self._outside.unsaid()
                        self._waiting.append(instruction)
                    case _:
                        self._waiting.append(instruction)
            # Yield, because a dry run shares a worker's event loop with other executions.
            await asyncio.sleep(0)
            event = await self._next()
        raise Endless(f"the execution has not finished after {_STEPS_MAX} instructions")

    def _started(self) -> Started:
        kept, ends_ms = self._kept, self._deadline_ms()
        digests = positions.references(kept.position) if kept.position else ()
        return Started(
            at_ms=self._now_ms,
            documents=self._given,
            position=kept.position,
            blobs={digest: kept.blobs[digest] for digest in digests},
            sequence=kept.sequence,
            open_intents=tuple(OpenIntent(key, step) for key, step in kept.intents.items()),
            deadline_in_ms=max(1, ends_ms - self._now_ms) if ends_ms else 0,
            signals=self._signals,
        )

    async def _next(self) -> Event:
        if not self._waiting:
            invariant(self._timers, "the interpreter is blocked with no pending work or timer")
            due_ms, timer = heapq.heappop(self._timers)
            await self._outside.wait_for(due_ms - self._now_ms)
            self._now_ms = due_ms
            return TimerFired(timer, self._now_ms)
        instruction = self._waiting.popleft()
        match instruction:
            case RunStep():
                self._pass("before", instruction)
                self._pass("during", instruction)
                outcomes = await self._local.run_step(instruction)
                lines, answers = components.lines(instruction), components.answers(instruction)
                event: Event = StepRan(instruction.call, self._now_ms, 0, outcomes, lines, answers)
                self._pass("after", instruction)
                return event
            case PrepareRequests():
                requests = await self._local.prepare(instruction)
                return RequestsPrepared(instruction.call, self._now_ms, 0, requests)
            case PerformRequest():
                return await self._perform(instruction)
            case Commit():
                self._keep(instruction)
                self._outside.committed(self._covered.pop(instruction.number))
                return Committed(instruction.number, self._now_ms)
            case _:
                assert_never(instruction)

    def _pass(self, point: str, item: RunStep | PerformRequest) -> None:
        """Record a possible crash point, and crash the first time the requested one is reached."""
        here = Crash(point, item.step.path)
        if point != "during" and not item.step.config.in_verify:
            self._points.setdefault(here)
        if here == self._crash and not self._has_crashed:
            self._has_crashed = True
            if point == "during" and isinstance(item, PerformRequest):
                self._outside.depart(item)
            raise Crashed

    async def _perform(self, item: PerformRequest) -> Event:
        self._pass("before", item)
        self._pass("during", item)
        call = CallContext(item.effect_key, item.timeout_ms / 1_000, float("inf"), _leave)
        if self._is_inside(item):
            client = self._keys.calls if item.step.spec.inside == "cluster" else self._cache
            found = await components.perform(item, client, call)
        else:
            found = await self._outside.perform(item, call)
        if isinstance(found, Failure):
            if found.error_class is ErrorClass.TRANSIENT_UNKNOWN:
                self._outside.depart(item)
            self._pass("after", item)
            return RequestFailed(item.call, self._now_ms, 0, found, sent=True)
        if item.step.spec.inside != "worker":
            self._outside.arrive(item)
        self._pass("after", item)
        return RequestPerformed(item.call, self._now_ms, 0, found)

    def _is_inside(self, item: PerformRequest) -> bool:
        is_known = item.step.spec.inside in ("cluster", "worker")
        return is_known and not self._outside.has_answers(item.step)

    @property
    def _cache(self) -> Any:
        return self._caches.of(self._process.environment.name)

    def _keep(self, item: Commit | Finish) -> None:
        """Apply a `Commit` or `Finish` to the committed state."""
        kept = self._kept
        for confirmed in item.confirmations:
            kept.intents.pop(confirmed.effect_key, None)
            if confirmed.how == "verified_done":
                self._outside.found_done(confirmed.effect_key)
        self._keys.confirm(item.confirmations)
        kept.dead_letters.extend(item.dead_letters)
        kept.answer = kept.answer or item.answer
        kept.steps.extend(item.steps)
        if item.checkpoint is not None:
            kept.sequence, kept.position = item.checkpoint.sequence, item.checkpoint.position
            kept.blobs.update({blob.digest: blob.content for blob in item.checkpoint.blobs})
            taken = item.checkpoint.consumed
            self._signals = tuple(one for one in self._signals if one.id not in taken)
            self._keys.checkpoint(kept.sequence)
        if isinstance(item, Finish):
            return
        for intent in item.intents:
            kept.intents[intent.effect_key] = intent.step
            kept.once_begun = kept.once_begun or intent.effect is Effect.ONCE
            kept.under_way_ms = max(kept.under_way_ms, intent.under_way_ms)
            self._outside.announce(intent)


def _leave() -> None:
    """Do nothing, because an offline test run is never fenced."""
