"""List the writes of a batch of messages, by running its local steps and sending nothing."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from itertools import groupby

from molecule.component.batches.ordered_writes import Change, WritingStep
from molecule.component.contract import Reply
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.process.model import StepNode
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol import events, failures, instructions
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import BatchWrite, Instruction, PerformRequest
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.document import Document, is_batch
from molecule.model.errors import InvalidInput, StepError
from molecule.worker.steps.long_lists import LongLists

RunLocally = Callable[[Instruction], Awaitable[events.Event | None]]


def message_numbers(documents: Sequence[Document]) -> dict[str, int]:
    """Return the number of each document's message. A submitted list counts as one message."""

    def message_of(document: Document) -> object:
        facts = document.properties.get(TRIGGER_PROPERTY)
        if not isinstance(facts, dict):
            return None
        return document.id if "queue" in facts else facts.get("message")

    groups = enumerate(groupby(documents, message_of))
    return {one.id: number for number, (_, records) in groups for one in records}


def refuse_retried_batch(facts: ExecutionFacts, documents: Sequence[Document]) -> None:
    """Raise `InvalidInput` for the retry of a batch. Call it if the version cannot batch."""
    is_retry = facts.origin != facts.execution and not (facts.begins_at or facts.part_of)
    if is_retry and any(message_numbers(documents).values()):
        raise InvalidInput(
            "the input is a batch of messages, but this version must get one message at a time; "
            "retry the execution with its original version"
        )


async def document_ids(item: PerformRequest, lists: LongLists) -> list[str]:
    """Return the documents of a request whose step has generated effect keys."""
    if item.write is None:
        # A rerun on another version adds a suffix to the key.
        return [item.facts.document.id if item.facts else item.effect_key.rpartition("/")[2]]
    documents = item.write.documents
    if is_batch(documents[0]):
        documents = await lists.documents(documents)
    return [one.id for one in documents]


class WritePreview:
    """The requests that an execution sends if its target accepts all of them."""

    def __init__(self, writes: Sequence[StepNode], lists: LongLists) -> None:
        self._lists, self._peers = lists, [step.component for step in writes]
        self._steps: dict[str, WritingStep] = {}
        self._ran: dict[str, tuple[list[str], events.StepRan]] = {}
        self.requests: dict[str, dict[str, Change | Failure | None]] = {
            step.path: {} for step in writes
        }
        """By step path, in file order, and by document id. None if the step is bypassed."""

    async def run(
        self, interpreter: Interpreter, started: events.Started, run_locally: RunLocally
    ) -> None:
        """Run a new interpreter from the execution's input to its end."""
        now_ms = started.at_ms
        waiting = deque(interpreter.handle(events.Started(now_ms, started.documents)))
        while waiting:
            event: events.Event | None = None
            match item := waiting.popleft():
                case PerformRequest():
                    event = await self._record(item, now_ms)
                case instructions.Commit():
                    event = events.Committed(item.number, now_ms)
                case instructions.Finish() | instructions.StartTimer():
                    pass
                case _:
                    event = await run_locally(item)
            if isinstance(item, instructions.RunStep) and isinstance(event, events.StepRan):
                self._ran[item.step.path] = [one.id for one in item.documents], event
            waiting += interpreter.handle(event) if event else ()
            await asyncio.sleep(0)

    def outcome_of(self, item: instructions.RunStep, now_ms: int) -> events.StepRan | None:
        """Return the outcome of a step that has already run on the same documents."""
        names, event = self._ran.pop(item.step.path, ([], None))
        # A list step also reports through its context.
        if event is None or item.step.spec.per == "list":
            return None
        is_same = names == [one.id for one in item.documents]
        return replace(event, call=item.call, at_ms=now_ms) if is_same else None

    async def _record(self, item: PerformRequest, now_ms: int) -> events.Event:
        path, names = item.step.path, await document_ids(item, self._lists)
        scope = item.effect_key.rpartition("/")[0]
        step = self._steps.setdefault(
            path, WritingStep(path, item.step.component, self._peers, scope)
        )
        if item.write is None:
            body, types = item.request.body, item.request.types
            self.requests[path][names[0]] = Change(step, names[0], body, types, item.effect_key)
        elif failure := await self._record_batch(item, item.write, step, names):
            return events.RequestFailed(item.call, now_ms, 0, failure, sent=False)
        return events.RequestPerformed(item.call, now_ms, 0, Reply())

    async def _record_batch(
        self, item: PerformRequest, write: BatchWrite, step: WritingStep, names: Sequence[str]
    ) -> Failure | None:
        requests = self.requests[step.path]
        try:
            prepared = await self._lists.prepare(item, write)
        except StepError as error:
            failure = failures.from_error(error).at(step.path)
            requests.update((names[at], one) for at, one in (failure.refused or {}).items())
            return failure
        requests.update((name, None) for at, name in enumerate(names) if at not in write.refused)
        rows = prepared.rows
        for at, body, types, key in zip(
            prepared.indexes, rows.values(), rows.row_types(), prepared.keys.all(), strict=True
        ):
            requests[names[at]] = Change(step, names[at], body, types, key)
        return None
