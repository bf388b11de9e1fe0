"""Run the steps that replace one write of a sync, with the engine's interpreter.

The steps have one write, whose intent is committed in the record's link. They therefore need no
checkpoint, and leave no failure that a repair could send while the sync tries the record again.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from molecule.config import Limits
from molecule.definition.process.model import Options, ProcessDefinition, StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol import events
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    Commit,
    Finish,
    Instruction,
    PerformRequest,
    PrepareRequests,
    RunStep,
)
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.naming.ids import DocumentId
from molecule.model.sync.links import Values
from molecule.worker.attempts.sync.requests import SyncRequests, as_error
from molecule.worker.steps import component_calls
from molecule.worker.steps.step_executor import StepExecutor


@dataclass(frozen=True, slots=True)
class OwnSteps:
    """Runs the own steps of one sync."""

    process: RunnableProcess
    facts: ExecutionFacts
    requests: SyncRequests
    executor: StepExecutor
    limits: Limits
    now_ms: Callable[[], int]

    async def run(self, steps: Sequence[StepNode], value: Values) -> Any:
        """Implement `RunSteps`."""
        interpreter = Interpreter(self._process_of(steps), self.facts, self.limits)
        started = events.Started(self.now_ms(), (Document(DocumentId("0"), value),))
        waiting, has_written = deque(interpreter.handle(started)), False
        given_id = None
        while True:
            item = waiting.popleft()
            if isinstance(item, Finish) and has_written:
                # An `id` from before the write, as from a lookup, may be another record's.
                output_id = _id_in(item.documents)
                return None if item.failure or output_id == given_id else output_id
            if isinstance(item, PrepareRequests) and not has_written:
                given_id = _id_in(item.documents)
            if isinstance(outcome := await self._execute(item), Failure):
                if has_written:
                    return None  # The write stands, and the sync finds its record by the match.
                if outcome.error_class is ErrorClass.TRANSIENT_UNKNOWN and not _is_write(item):
                    outcome = replace(outcome, error_class=ErrorClass.TRANSIENT_DEFINITE)
                raise as_error(outcome, {})
            has_written |= _is_write(item)
            waiting += interpreter.handle(outcome)
            await asyncio.sleep(0)

    async def _execute(self, item: Instruction) -> events.Event | Failure:
        match item:
            case Commit():
                return events.Committed(item.number, self.now_ms())
            case RunStep():
                outcomes = await self.executor.run_step(item)
                return component_calls.step_event(item, outcomes, at_ms=self.now_ms(), spent_us=0)
            case PrepareRequests() if item.step.effect is Effect.PURE or len(item.documents) == 1:
                requests = await self.executor.prepare(item)
                return events.RequestsPrepared(item.call, self.now_ms(), 0, requests)
            case PerformRequest():
                return await self._perform(item)
            case Finish():
                return item.failure or _refusal("the side's steps ended without their write")
            case _:
                return _refusal("the side's steps must write one document, and must not wait")

    async def _perform(self, item: PerformRequest) -> events.Event | Failure:
        if isinstance(outcome := await self.requests.send(item), Failure):
            return outcome
        if refused := next(iter(outcome.reply.failed_records), None):
            # Other items of the same request may have been written.
            return Failure(ErrorClass.TRANSIENT_UNKNOWN, refused.code, refused.message)
        return replace(outcome, call=item.call)

    def _process_of(self, steps: Sequence[StepNode]) -> RunnableProcess:
        whole = self.process.definition
        definition = ProcessDefinition(
            whole.name,
            whole.description,
            whole.owner,
            whole.trigger,
            Options(missing_fields="allow"),
            tuple(steps),
            whole.connections,
            whole.tables,
            whole.file,
        )
        return replace(self.process, definition=definition)


def _id_in(documents: Sequence[Document]) -> Any:
    return (documents[0].fields or {}).get("id") if len(documents) == 1 else None


def _is_write(item: Instruction) -> bool:
    return isinstance(item, PerformRequest) and item.step.effect is not Effect.PURE


def _refusal(message: str) -> Failure:
    return Failure(ErrorClass.DATA, ErrorClass.DATA.value, message)
