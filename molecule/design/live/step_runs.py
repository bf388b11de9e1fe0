"""Run one step of a draft against its real target.

The draft is simulated as usual, to build the step's requests. A read that has no pinned response
is then performed, recorded and replayed, so the result is what later draft runs will see.

Invariant: a write is sent only by `send`, at most once, and only if it equals the confirmed one.
A step of a transaction is never written without the rest of its block.
"""

import asyncio
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import Any, Final, override

from molecule.component.contract import CallContext, Reply
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OutputMode, StepNode
from molecule.design import draft_runs, simulation
from molecule.design.live import request_preview
from molecule.design.live.connections import TIME_S_MAX, DraftConnections
from molecule.design.live.recording import Recording
from molecule.design.live.request_preview import Attempt
from molecule.design.live.transaction_trials import TransactionTrial
from molecule.design.simulation import is_read
from molecule.design.task_input import TaskInput
from molecule.engine.operations import record_keys
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import BlockInput, PerformRequest, PlannedIntent
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import EffectKey
from molecule.model.records.record_keys import NOT_KEPT, RESULT_BYTES_MAX, RecordKey
from molecule.rehearsal.case_files import Case
from molecule.rehearsal.mock_targets import REPEAT_LAST
from molecule.rehearsal.simulation_dependencies import LocalExecutor

_THREADS: Final = ThreadPoolExecutor(4, thread_name_prefix="design-live")
"""A simulation waits here for its targets, so that it delays no other draft run."""
_NOTHING: Final[Mapping[str, Any]] = {
    "findings": [],
    "error": None,
    "answers": {},
    "documents": [],
    "calls": 0,
    "notes": [],
    "destinations": [],
    "response": None,
    "request": None,
    "confirmation": None,
}


class _Interrupted(BaseException):
    """Ends the simulation. No step's error handling may catch this."""


class _LiveTargets(simulation.PinnedTargets):
    """Performs the chosen step's reads and those without a response, and stops at its write."""

    def __init__(
        self,
        case: Case,
        chosen: StepNode,
        connections: DraftConnections,
        loop: asyncio.AbstractEventLoop,
        pages: int | None,
    ) -> None:
        self._pages = pages
        self._pinned = {path: each for path, each in case.answers.items() if path != chosen.path}
        super().__init__(self._pinned, case.answer_types, assume=False)
        self._chosen, self._connections, self._loop = chosen, connections, loop
        self.recordings: dict[str, Recording] = {}
        self.failure: Failure | None = None
        self.failed_response: dict[str, Any] | None = None
        self.write: PerformRequest | None = None
        self.records: dict[EffectKey, RecordKey] = {}
        """The record keys of the chosen step's requests."""

    @override
    def record_intent(self, intent: PlannedIntent) -> None:
        super().record_intent(intent)
        if intent.step == self._chosen.path and intent.record:
            self.records[intent.effect_key] = intent.record

    async def perform(self, item: PerformRequest, call: CallContext) -> Reply | Failure:
        step = item.step
        if step.path == self._chosen.path and not is_read(step):
            self.write = item
            raise _Interrupted
        if self._is_live(step):
            recording = self.recordings.setdefault(step.path, Recording(self._connections))
            # A target repeats its response to an idempotency key that it has seen.
            keyed = replace(item, effect_key=_key(item, Attempt.of(None)))
            pages = self._pages if step.path == self._chosen.path else None
            reading = recording.read_pages(keyed, pages) if pages else recording.read(keyed)
            future = asyncio.run_coroutine_threadsafe(reading, self._loop)
            if failure := await asyncio.wrap_future(future):
                self.failure, self.failed_response = failure, recording.failed_response
                if not pages:
                    del self.recordings[step.path]
            if failure or pages:
                raise _Interrupted
            self.answers = {**self.answers, step.path: recording.answers}
            self.answer_types = {**self.answer_types, step.path: recording.types}
        return await super().perform(item, call)

    def _is_live(self, step: StepNode) -> bool:
        is_needed = step.spec.reads_outside and step.path not in self._pinned
        is_wanted = is_needed or step.path == self._chosen.path
        return is_wanted and bool(step.connections) and is_read(step)

    def _unanswered(self, item: PerformRequest) -> Any:
        if item.step.output.mode is OutputMode.KEEP or self._chosen.path in self.recordings:
            return simulation.example_answer(item.step)
        return super()._unanswered(item)


@dataclass(frozen=True, slots=True)
class _Simulated:
    """The report of a simulation, and the write at which it stopped, if any."""

    report: dict[str, Any]
    write: PerformRequest | None = None
    read_from: tuple[str, ...] = ()
    """The connections through which reads were performed."""
    record: RecordKey | None = None
    """The key that the write declares with `once_per`, or inherits from `dedup`."""

    def record_view(self, attempt: Attempt) -> dict[str, Any]:
        """Return the key for the node, which checks and stores it."""
        if (key := self.record) is None:
            return {}
        digests = {"digest": key.digest.hex(), "request": key.request.hex()}
        heirs = {"step": key.step, "steps": list(key.steps), "source": key.source}
        sender = f"draft-{attempt.name}"
        return {"record": {**digests, **heirs, "keep_ms": key.keep_ms, "sender": sender}}


async def run(task: TaskInput, connections: DraftConnections) -> dict[str, Any]:
    """Perform a step that reads. For a step that writes, return the request to confirm."""
    attempt = Attempt.of(None)
    simulated = await _simulate(task, connections, attempt)
    read_from = [await connections.resolve(name) for name in simulated.read_from]
    report = simulated.report | {"destinations": request_preview.destinations_of(read_from)}
    if (item := simulated.write) is None:
        return report
    used = [await connections.resolve(name) for name in item.step.connections]
    request = request_preview.describe(item, used, has_record_key=simulated.record is not None)
    return report | {
        "state": "NEEDS_CONFIRMATION",
        "request": connections.redact(request),
        "confirmation": attempt.confirmation(item, used, task.files),
        **simulated.record_view(attempt),
    }


async def send(task: TaskInput, connections: DraftConnections) -> dict[str, Any]:
    """Send the first request of a step that writes. Raises `InvalidInput` if it has changed.

    If the node has not reserved the key of the request's record yet, return that key instead.
    """
    confirmation, rolls_back = task.arguments["confirmation"], bool(task.arguments.get("roll_back"))
    attempt = Attempt.of(confirmation)
    # This ends before the task's own limit, whose error would imply that nothing was sent.
    deadline = asyncio.get_running_loop().time() + TIME_S_MAX
    simulated = await _simulate(task, connections, attempt)
    item, key = simulated.write, None if rolls_back else simulated.record
    used = [await connections.resolve(name) for name in item.step.connections] if item else []
    reserved = task.arguments["reserved"]
    is_same_record = reserved in ("", key.digest.hex() if key else "")
    if (
        not (item and is_same_record)
        or attempt.confirmation(item, used, task.files) != confirmation
    ):
        raise InvalidInput(
            "nothing was sent, because the request is no longer the one that was confirmed: run "
            "the step again to review it"
        )
    if rolls_back and item.block is None:
        raise InvalidInput(f"roll_back: {item.step.id} is not in a transaction")
    if key and not reserved:
        return {**_NOTHING, **simulated.record_view(attempt)}
    recording = Recording(connections)
    recordings = {item.step.path: recording}
    report = {**_NOTHING, "destinations": request_preview.destinations_of(used), "calls": 1}
    try:
        async with asyncio.timeout_at(deadline):
            if item.block is None:
                failure = await recording.write(item)
            else:
                failure = await _transact(item, item.block, recordings, rolls_back=rolls_back)
    except TimeoutError:
        error = {"code": "timeout", "message": "no response in time", "step": item.step.path}
        return report | {"state": "IN_DOUBT", "error": error}
    if failure is not None:
        is_definite = failures.is_refusal(failure.error_class, failure.code)
        state = "FAILED" if is_definite else "IN_DOUBT"
        report["response"] = recording.failed_response
        return report | {"state": state, "error": draft_runs.failure_view(failure)}
    report |= {"state": "DONE", "documents": recording.documents, **_pins(recordings)}
    return report | ({"stored_result": _stored_result(recording)} if key else {})


async def _transact(
    item: PerformRequest, block: BlockInput, recordings: dict[str, Recording], *, rolls_back: bool
) -> Failure | None:
    """Run a whole block, and add the replies of its steps to `recordings`."""
    own = recordings[item.step.path]
    replies: list[tuple[PerformRequest, Reply]] = []

    async def run_block(item: PerformRequest, client: Any, call: CallContext) -> Reply | Failure:
        unobserved = replace(block, observer=None, inspect=None)
        trial = TransactionTrial(item, unobserved, call, rolls_back=rolls_back, replies=replies)
        return await trial.run(client)

    result = await own.connections.perform(item, send=run_block, is_once=True)
    if isinstance(result, Failure):
        return result
    own.reply = result
    if not replies and item.step.effect_key:
        own.notes["The database already has this record's key, so no step ran."] = None
    for member, reply in replies:
        if member.step.output.is_used:
            recordings.setdefault(member.step.path, Recording(own.connections)).keep(member, reply)
    for recording in recordings.values():
        recording.answers += [REPEAT_LAST] if recording.answers else []
    return None


def _stored_result(recording: Recording) -> str | None:
    """Return the result to store with a key, or None if only a part of the record has arrived."""
    reply = recording.reply
    if reply is None or reply.failed_records or reply.next_request is not None:
        return None
    values = tuple(recording.connections.redact(list(reply.values)))
    result = record_keys.encode_result(values, reply.types, {})
    return (result if len(result) <= RESULT_BYTES_MAX else NOT_KEPT).decode()


def _pins(recordings: Mapping[str, Recording]) -> dict[str, Any]:
    answered = {path: each for path, each in recordings.items() if each.answers}
    return {
        "answers": {path: each.answers for path, each in answered.items()},
        "answer_types": {path: each.types for path, each in answered.items() if each.types},
        "notes": list(dict.fromkeys(note for each in recordings.values() for note in each.notes)),
    }


def _unit_of(step: StepNode, steps: Mapping[str, StepNode]) -> StepNode:
    """Return a step's transaction, unless the step reads before the block has written anything."""
    for block in steps.values():
        if block.members and step_roles.is_inside(step.path, block):
            members = (one for one in step_roles.nested(block.members) if one.kind == "operation")
            return step if any(one is step for one in takewhile(is_read, members)) else block
    return step


async def _simulate(task: TaskInput, connections: DraftConnections, attempt: Attempt) -> _Simulated:
    loop = asyncio.get_running_loop()
    return await loop.run_in_executor(_THREADS, _simulate_here, task, connections, attempt, loop)


def _simulate_here(
    task: TaskInput,
    connections: DraftConnections,
    attempt: Attempt,
    loop: asyncio.AbstractEventLoop,
) -> _Simulated:
    draft = draft_runs.read(task, now_ms=attempt.at_ms)
    if isinstance(draft, list):
        return _Simulated({**_NOTHING, "state": "INVALID", "findings": draft})
    step = draft.step(task.arguments["step"], field="step")
    if step.kind != "operation" or not step.connections:
        raise InvalidInput(f"step: {step.id} uses no connection, so a draft run already runs it")
    step, pages = _unit_of(step, draft.steps), task.arguments.get("pages")
    if pages and not is_read(step):
        raise InvalidInput(f"pages: {step.id} writes, so it has no pages to read")
    inherited = draft.process.definition.progress.inherited.get(step.path)
    tracker = draft.steps[inherited.tracker] if inherited else None
    if tracker is not None and tracker.capabilities.compares_baseline:
        return _Simulated({**_NOTHING, "state": "FAILED", "error": _needs_key(step, tracker)})
    targets = _LiveTargets(draft.case, step, connections, loop, pages)
    targets.needs_inherited_keys = tracker is not None
    # A step inside a loop or a `try` block may be called again until that block completes.
    until = step.path.partition("/")[0]

    async def report(local: LocalExecutor) -> Mapping[str, Any]:
        try:
            return await draft.report(local, until=until, targets=targets, time_s=TIME_S_MAX)
        except _Interrupted:
            return {}

    outcome = simulation.run_on_own_loop(report, time_s=TIME_S_MAX)
    recordings = {path: each for path, each in targets.recordings.items() if each.answers}
    paged = targets.recordings.get(step.path) if pages else None
    own = recordings.get(step.path, Recording(connections))
    view = {
        **_NOTHING,
        "state": "DONE",
        **_pins(recordings),
        "documents": own.documents,
        "structure": own.structure,
        "calls": own.calls,
        "unread_rows": own.unread_rows,
    }
    if paged is not None:
        view |= {"pages": paged.pages, "calls": paged.calls}
    if targets.failure is not None:
        view |= {"state": "FAILED", "error": draft_runs.failure_view(targets.failure)}
        view["response"] = targets.failed_response
    elif outcome and (outcome["error"] or {}).get("code") == "timeout":
        view |= {"state": "FAILED", "error": outcome["error"], "answers": {}, "answer_types": {}}
    elif targets.write is None and paged is None and not own.answers:
        view |= {"state": "FAILED", "error": _why_not_reached(step, outcome)}
    called = [*recordings, *([targets.failure.step] if targets.failure else [])]
    called += [step.path] if paged else []
    read_from = {name: None for path in called for name in draft.steps[path].connections}
    if (write := targets.write) is None:
        return _Simulated(view, None, tuple(read_from))
    record = targets.records.get(write.effect_key)
    keyed = replace(write, effect_key=_key(write, attempt))
    return _Simulated(view, keyed, tuple(read_from), record)


def _key(item: PerformRequest, attempt: Attempt) -> EffectKey:
    """Return a key that no target has seen, unless the step computes its own."""
    return item.effect_key if item.step.effect_key else EffectKey(f"draft-{attempt.name}")


def _needs_key(step: StepNode, diff: StepNode) -> Mapping[str, str]:
    """Refuse a write whose key depends on the baseline, which only the deployed process has."""
    message = (
        f"nothing was sent, because a draft cannot know which change {diff.id} will find after "
        "deployment, so the deployed process would send this record again: to send from a draft, "
        "set `once_per` to a key that identifies one change, such as the record's ID together "
        "with the time of its last change"
    )
    return {"code": "needs_key", "message": message, "step": step.path}


def _why_not_reached(step: StepNode, outcome: Mapping[str, Any]) -> Mapping[str, str]:
    if error := outcome["error"] or next(iter(outcome["dead_letters"]), None):
        return {name: error[name] for name in ("code", "message", "step")}
    if missing := outcome["missing_response"]:
        message = f"{missing['message']}: run that step first, or pin a response for it"
        return {"code": "needs_response", "message": message, "step": missing["step"]}
    message = (
        f"no document reaches {step.id}: add sample data that does, or check the steps before it"
    )
    return {"code": "not_reached", "message": message, "step": step.path}
