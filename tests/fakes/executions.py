"""Run one execution in memory through successive owners, with injected crashes.

The fake stores what the cluster would store (position, blobs and open intents) and carries out the
interpreter's instructions as a worker would, without a network or real time. A seed determines the
order in which concurrent instructions complete.
"""

import dataclasses
import random
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from molecule.component.contract import CallContext, Table
from molecule.component.http.http_response import Answer
from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition.process.model import MaxFailed
from molecule.definition.process.parser import parse_process
from molecule.definition.process.subprocess_calls import ProcessIndex
from molecule.definition.resources.build_results import Environment, ProcessStamper, RunnableProcess
from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.syntax.findings import Findings
from molecule.engine.checkpoints import positions
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol import rejected_records
from molecule.engine.protocol.events import (
    Committed,
    Event,
    OpenIntent,
    PartsRead,
    RequestFailed,
    RequestPerformed,
    RequestsPrepared,
    Started,
    StoredSignal,
    TimerFired,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    Awaited,
    Commit,
    FailedDocument,
    Finish,
    Instruction,
    PerformRequest,
    PrepareRequests,
    ReadParts,
    RunStep,
    StartTimer,
    StepNote,
)
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming.ids import (
    Digest,
    DocumentId,
    EffectKey,
    ExecutionId,
    SignalId,
    VersionId,
)
from molecule.model.runtime.execution_states import ExecutionState
from molecule.worker.steps import component_calls
from tests.fakes import target as fake_target
from tests.fakes.stored_documents import StoredParts
from tests.fakes.target import Target

NOW_MS = 1_700_000_000_000
ANSWER_MS = 100
"""The delay between the start of an attempt and each of its events."""
HEAD = "molecule: 2\nprocess: story\ntrigger: {type: target.never}\n"
LIMITS = Limits()


def a_process(
    steps: str,
    *,
    max_failed: MaxFailed | None = None,
    registry: Registry | None = None,
    limits: Limits = LIMITS,
    called: Mapping[str, str] | None = None,
    tables: Mapping[str, str] | None = None,
) -> RunnableProcess:
    """Return a process with these YAML steps, opened in an empty environment.

    `called` maps the names of processes that it may call to their YAML from `trigger` on. `tables`
    maps table names to CSV text.
    """
    text = HEAD + steps
    components = registry or fake_target.registry()
    files = {
        f"processes/{name}.yaml": f"molecule: 2\nprocess: {name}\n{body}".encode()
        for name, body in (called or {}).items()
    }
    parsed = parse_process(
        text.encode(),
        "processes/story.yaml",
        # An engine remembers the variables that earlier processes have read.
        dataclasses.replace(components, expressions=components.expressions.with_functions(())),
        limits,
        connections={},
        tables=set(tables or ()),
        processes=ProcessIndex(files, limits),
    )
    assert not parsed.findings, [str(finding) for finding in parsed.findings]
    definition = parsed.definition
    assert definition is not None
    if max_failed is not None:
        definition = replace(definition, options=replace(definition.options, max_failed=max_failed))
    environment = Environment("test")
    version = VersionId("v1")
    stamper = ProcessStamper(definition.options, environment, definition.name, version, limits)
    read = {name: a_table(name, text) for name, text in (tables or {}).items()}
    return RunnableProcess(definition, version, environment, {}, read, stamper)


def a_table(name: str, text: str) -> Table:
    """Parse CSV text into a lookup table."""
    table = read_table(name, text.encode(), Findings(f"{name}.csv", limit=9))
    assert table is not None
    return table


def documents(*values: Any) -> tuple[Document, ...]:
    """Return documents with these values and IDs counting from 0."""
    return tuple(Document(DocumentId(str(at)), value) for at, value in enumerate(values))


class Crashed(BaseException):
    """Raised to simulate the death of the execution's owner."""


Crash = Callable[[str, Instruction], bool]


def never(point: str, instruction: Instruction) -> bool:
    """Never crash."""
    del point, instruction
    return False


def at_points(numbers: Iterable[int]) -> Crash:
    """Return a policy that crashes at each of the given crash points, counting from 0."""
    wanted = set(numbers)
    passed = iter(range(1_000_000))
    return lambda _point, _instruction: next(passed) in wanted


@dataclass
class CommittedState:
    """The state that the cluster stores for one execution."""

    position: bytes = b""
    blobs: dict[Digest, bytes] = field(default_factory=dict)
    sequence: int = 0
    intents: dict[EffectKey, str] = field(default_factory=dict)
    """The resolution of each open intent, by effect key."""
    steps: dict[EffectKey, str] = field(default_factory=dict)
    words: int = 0
    journal: list = field(default_factory=list)
    notes: list[StepNote] = field(default_factory=list)
    dead_letters: list[tuple[Any, str]] = field(default_factory=list)
    intents_ever: list[EffectKey] = field(default_factory=list)
    failure_names: list[str] = field(default_factory=list)
    answers: list[Answer] = field(default_factory=list)
    """Every response sent to the HTTP caller, including repeats."""


class Execution:
    """Runs attempts until the execution finishes. `ran` counts local step runs by path."""

    def __init__(
        self,
        process: RunnableProcess,
        given: tuple[Document, ...],
        *,
        target: Target | None = None,
        crash: Crash = never,
        seed: int = 0,
        limits: Limits = LIMITS,
    ) -> None:
        self.process, self.given, self.limits = process, given, limits
        self.target = target if target is not None else Target()
        self.crash = crash
        self.name = "e1"
        self.origin = ""
        """The execution whose effect keys this one reuses, or empty for its own."""
        self.kept = CommittedState()
        self.attempts = 0
        self.finishes: list[Finish] = []
        self.ran: dict[str, int] = {}
        self.delays: list[int] = []
        self.letters: list[FailedDocument] = []
        self.begins_at = ""
        self.restored_at_ms = self.primary_lost_at_ms = 0
        self.assume, self.has_new_keys = "", False
        self.most_at_once = 0
        self.fire_deadline = False
        self.is_cancelled = False
        self.is_lost = False
        """Whether the previous owner died."""
        self.is_late = False
        """Whether the deadline has passed before an attempt starts."""
        self.forgets_resolved = False
        """Whether the cluster drops all resolved intents at each checkpoint."""
        self.now_ms = NOW_MS
        """The cluster time, which advances while the execution is WAITING."""
        self.signals: list[StoredSignal] = []
        """The signals that the cluster stores, in order of arrival."""
        self.taken: list[str] = []
        self.stored = StoredParts()
        self.undo = ""
        """The compensation state from the last checkpoint."""
        self._chance = random.Random(seed)

    def run(self, *, attempts_max: int = 200) -> Finish:
        """Run attempts until the execution is COMPLETED, FAILED or IN_DOUBT."""
        while self.attempts < attempts_max:
            try:
                finish = self.attempt()
            except Crashed:
                continue
            if finish.state is not ExecutionState.WAITING:
                return finish
            if not self._wait(finish):
                return finish
        raise AssertionError(f"not finished after {attempts_max} attempts")

    def _wait(self, finish: Finish) -> bool:
        """Advance time to the end of the wait. Return False if only a signal can end it."""
        if any(signal.awaited in finish.awaited for signal in self.signals):
            return True
        if finish.wait_until_ms:
            self.delays.append(finish.wait_until_ms - self.now_ms - ANSWER_MS)
            self.now_ms = max(self.now_ms, finish.wait_until_ms)
        self.now_ms += finish.wait_ms
        return bool(finish.wait_until_ms or finish.wait_ms)

    def signal(self, name: str, value: Any = None, *, correlation: str = "") -> None:
        """Send a signal to the execution."""
        self._told = getattr(self, "_told", 0) + 1
        awaited = Awaited(name, correlation)
        self.signals.append(StoredSignal(SignalId(f"s{self._told}"), awaited, value))

    def answer(self, key: str, answer: str) -> None:
        """Resolve an in-doubt effect, as an operator would."""
        assert key in self.kept.intents, self.kept.intents
        self.kept.intents[EffectKey(key)] = answer

    def attempt(self) -> Finish:
        """Run one attempt from the committed state. Raise `Crashed` if the owner dies."""
        self.attempts += 1
        interpreter = Interpreter(self.process, self.facts(), self.limits)
        waiting: list[Instruction] = []
        event: Event | None = self._started()
        self.is_lost = True  # reset when the attempt finishes
        while event is not None:
            for instruction in interpreter.handle(event):
                if isinstance(instruction, Commit | Finish):
                    self._issued(instruction)
                if isinstance(instruction, Finish):
                    assert not any(not isinstance(left, StartTimer) for left in waiting)
                    return self._finish(instruction)
                waiting.append(instruction)
            self.most_at_once = max(
                self.most_at_once, sum(isinstance(item, PerformRequest) for item in waiting)
            )
            assert waiting, "the interpreter is blocked with no pending work or timer"
            choices = [item for item in waiting if not self._is_deadline(item)] or waiting
            chosen = self.choose(choices)
            waiting.remove(chosen)
            event = self._carry_out(chosen)
        raise AssertionError

    def _issued(self, item: Commit | Finish) -> None:
        """Let a subclass see a report before the interpreter continues."""

    def facts(self) -> ExecutionFacts:
        """Return the facts that the interpreter needs in addition to the process."""
        name, origin = ExecutionId(self.name), ExecutionId(self.origin or self.name)
        facts = ExecutionFacts(name, origin, NOW_MS, 7, settle_ms=2_750, begins_at=self.begins_at)
        return replace(
            facts,
            assume=self.assume,
            has_new_keys=self.has_new_keys,
            restored_at_ms=self.restored_at_ms,
            primary_lost_at_ms=self.primary_lost_at_ms,
            keeps_journal=True,
        )

    def choose(self, choices: list[Instruction]) -> Instruction:
        """Choose the pending instruction that completes next."""
        return choices[self._chance.randrange(len(choices))]

    def _is_deadline(self, item: Instruction) -> bool:
        return isinstance(item, StartTimer) and item.timer == 1 and not self.fire_deadline

    def _started(self) -> Started:
        digests = positions.references(self.kept.position) if self.kept.position else []
        blobs = {digest: self.kept.blobs[digest] for digest in digests}
        return Started(
            at_ms=self.now_ms,
            documents=self.given,
            position=self.kept.position,
            blobs=blobs,
            parts=self.stored.unread(self.process, self.kept.position, blobs),
            sequence=self.kept.sequence,
            open_intents=tuple(
                OpenIntent(key, self.kept.steps[key], resolution)
                for key, resolution in self.kept.intents.items()
            ),
            deadline_in_ms=1 if self.is_late else 1_000 if self.fire_deadline else 0,
            signals=tuple(self.signals),
            is_cancelled=self.is_cancelled,
            may_repeat=self.is_lost,
        )

    def _point(self, name: str, instruction: Instruction) -> None:
        if self.crash(name, instruction):
            raise Crashed

    def _carry_out(self, instruction: Instruction) -> Event:
        self._point("before", instruction)
        event = self._event(instruction)
        self._point("after", instruction)
        return event

    def _event(self, item: Instruction) -> Event:
        at_ms = self.now_ms + ANSWER_MS
        match item:
            case RunStep():
                self.ran[item.step.path] = self.ran.get(item.step.path, 0) + 1
                outcomes = component_calls.run_step(item)
                return component_calls.step_event(item, outcomes, at_ms=at_ms, spent_us=10)
            case ReadParts():
                return PartsRead(item.call, at_ms, 10, self.stored.read(item))
            case PrepareRequests():
                return RequestsPrepared(item.call, at_ms, 10, component_calls.prepare(item))
            case PerformRequest():
                return self._perform(item, at_ms)
            case Commit():
                self._commit(item)
                return Committed(item.number, at_ms)
            case StartTimer():
                self.delays.append(item.delay_ms)
                return TimerFired(item.timer, at_ms)
            case Finish():
                raise AssertionError

    def _perform(self, item: PerformRequest, at_ms: int) -> Event:
        sent = False

        def before_send() -> None:
            nonlocal sent
            sent = True

        came = any(key == item.effect_key for key, _ in self.target.received)
        if came and item.step.effect is Effect.IDEMPOTENT:
            assert item.may_repeat, "the request is a repeat but is not marked as one"
        call = CallContext(item.effect_key, 1.0, 1.0, before_send, item.retry)
        result = fake_target.now(item.step.component.perform(self.client(item), item.request, call))
        if isinstance(result, Failure):
            return RequestFailed(item.call, at_ms, 10, result, sent)
        return RequestPerformed(item.call, at_ms, 10, result)

    def client(self, item: PerformRequest) -> Any:
        """Return the client that the operation uses."""
        del item
        return self.target

    def _commit(self, item: Commit) -> None:
        kept = self.kept
        kept.words += 1
        self._confirm(item)
        self._checkpoint(item)
        for intent in item.intents:
            assert kept.intents.get(intent.effect_key) not in ("", "ask"), (
                "an intent was recorded twice"
            )
            kept.intents[intent.effect_key] = ""
            kept.steps[intent.effect_key] = intent.step
            kept.intents_ever.append(intent.effect_key)

    def _confirm(self, item: Commit | Finish) -> None:
        for confirmed in item.confirmations:
            assert self.kept.intents.pop(confirmed.effect_key) in ("", "ask"), confirmed

    def _checkpoint(self, item: Commit | Finish) -> None:
        kept = self.kept
        if item.answer is not None:
            kept.answers.append(item.answer)
        if item.checkpoint is not None:
            assert item.checkpoint.sequence == kept.sequence + 1
            kept.sequence = item.checkpoint.sequence
            kept.position = item.checkpoint.position
            self.undo = item.checkpoint.undo
            taken = item.checkpoint.consumed
            assert set(taken) <= {signal.id for signal in self.signals}, (
                "a signal was consumed twice"
            )
            self.signals = [signal for signal in self.signals if signal.id not in taken]
            self.taken.extend(taken)
            if self.forgets_resolved:
                kept.intents = {key: how for key, how in kept.intents.items() if how in ("", "ask")}
            kept.blobs.update({blob.digest: blob.content for blob in item.checkpoint.blobs})
        kept.notes.extend(item.steps)
        kept.journal.extend((self.name, part) for part in item.journal)
        kept.failure_names.extend(one.step for one in item.outputs if one.is_failure)
        letters = list(rejected_records.expand(item.dead_letters))
        kept.dead_letters.extend((letter.document.value, letter.failure.code) for letter in letters)
        self.letters.extend(letters)

    def _finish(self, item: Finish) -> Finish:
        self._point("before", item)
        self.kept.words += 1
        self._confirm(item)
        self._checkpoint(item)
        if item.checkpoint is None:
            kept = self.kept
            kept.intents = {key: how for key, how in kept.intents.items() if how in ("", "ask")}
        self.finishes.append(item)
        self.is_lost = False
        return item
