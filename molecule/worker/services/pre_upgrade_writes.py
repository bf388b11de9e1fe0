"""Predict the records that an input overwrites, by running its local steps and sending nothing.

Only the repair of a failure that is older than the write log needs this.
"""

import asyncio
import hashlib
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import replace
from itertools import dropwhile
from typing import Final

from molecule.component.contract import Reply, Request
from molecule.config import Limits
from molecule.data.rows.long_results import SUMMARY_MEDIA_TYPE
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OutputMode, StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.control import repair_profiles
from molecule.engine.flow import selection
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol import events, instructions
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.rejected_records import JointReply
from molecule.model.codec import payload
from molecule.model.document import Stored, is_batch
from molecule.model.errors import StepError
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.repair_profile import RAN_TO_END, PredictedWrite
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import attempt_start
from molecule.worker.steps import component_calls
from molecule.worker.steps.step_executor import StepExecutor

_INSTRUCTIONS_MAX: Final = 20_000


class _Unpredictable(Exception):
    """The rest of the run depends on more than its input."""


async def predict(
    process: RunnableProcess, orders: Iterable[w.RunExecution], limits: Limits
) -> list[list[PredictedWrite] | None]:
    """Return each run's writes by the steps that name their records, or None if unknown."""
    results: list[list[PredictedWrite] | None] = []
    with closing(StepExecutor()) as steps:
        for order in orders:
            try:
                results.append(await _Prediction(process, order, limits, steps).run())
            except _Unpredictable:
                results.append(None)
    return results


class _Prediction:
    def __init__(
        self, process: RunnableProcess, order: w.RunExecution, limits: Limits, steps: StepExecutor
    ) -> None:
        self._steps = steps
        facts = replace(attempt_start.execution_facts(order, settle_ms=0), spreads=False)
        self._interpreter = Interpreter(process, facts, limits)
        self._order, self._now_ms = order, order.submitted_at_ms
        self._is_isolated = process.definition.options.isolation != "shared"
        self._every = list(step_roles.nested(process.definition.steps))
        self._writes: dict[tuple[str, str], list[PredictedWrite]] = {}

    async def run(self) -> list[PredictedWrite]:
        documents = payload.decode_documents(self._order.input or b"[]")
        if self._is_isolated or any(
            is_batch(one) or isinstance(one.value, Stored) or one.media_type == SUMMARY_MEDIA_TYPE
            for one in documents
        ):
            raise _Unpredictable
        event: events.Event = events.Started(self._now_ms, documents)
        waiting: deque[instructions.Instruction] = deque()
        for _ in range(_INSTRUCTIONS_MAX):
            new = self._interpreter.handle(event)
            waiting += (one for one in new if not isinstance(one, instructions.StartTimer))
            item = waiting.popleft() if waiting else None
            if self._is_end(item):
                return [one for writes in self._writes.values() for one in writes]
            event = await self._carry_out(item)
            await asyncio.sleep(0)
        raise _Unpredictable

    def _is_end(self, item: instructions.Instruction | None) -> bool:
        if isinstance(item, instructions.Finish):
            # The real run may have passed the step at which a prediction fails.
            ran_to_end = item.resume_point is not None and item.resume_point.refusal == RAN_TO_END
            return item.state is ExecutionState.COMPLETED or ran_to_end
        if not isinstance(item, instructions.PerformRequest) or "/" in item.step.path:
            return False
        # The response to this request does not matter if no write with records follows.
        # An implicit step, such as the one that loads persistent variables, is not in the list.
        rest = list(dropwhile(lambda one: one is not item.step, self._every))
        return bool(rest) and not any(one.writes.records or one.writes.targets for one in rest)

    async def _carry_out(self, item: instructions.Instruction | None) -> events.Event:
        match item:
            case instructions.RunStep():
                outcomes = await self._steps.run_step(item)
                return component_calls.step_event(item, outcomes, at_ms=self._now_ms, spent_us=0)
            case instructions.PrepareRequests():
                requests = await self._prepare(item)
                return events.RequestsPrepared(item.call, self._now_ms, 0, requests)
            case instructions.PerformRequest() if item.step.output.mode is OutputMode.KEEP:
                reply = await self._write_jointly(item) if item.step.joins_rows else Reply()
                return events.RequestPerformed(item.call, self._now_ms, 0, reply)
            case instructions.Commit():
                return events.Committed(item.number, self._now_ms)
            case _:
                raise _Unpredictable

    async def _prepare(self, item: instructions.PrepareRequests) -> tuple[Request | Failure, ...]:
        requests = await self._steps.prepare(item)
        for document, request in zip(item.documents, requests, strict=False):
            if isinstance(request, Request) and step_roles.delivers(item.step):
                writes = self._writes.setdefault((item.step.path, document.id), [])
                writes += self._writes_of(item.step, document.id, request)
        return requests

    async def _write_jointly(self, item: instructions.PerformRequest) -> JointReply:
        """Predict the writes of the documents that the first one's request includes."""
        step, joint = item.step, item.joint
        if joint is None or step.writes.records is None or any(map(is_batch, joint.documents)):
            raise _Unpredictable
        skipped = set(self._order.skipped)
        for document in joint.documents:
            context = replace(joint.context, names=joint.names_of(document))
            try:
                is_wanted = selection.holds(step, document, context.names)
            except StepError:
                raise _Unpredictable from None
            if is_wanted and f"{step.path} {document.id}" not in skipped:
                one = instructions.PrepareRequests(item.call, step, (document,), (context,))
                if not isinstance((await self._prepare(one))[0], Request):
                    raise _Unpredictable
        return JointReply(refused={}, members={})

    def _writes_of(
        self, step: StepNode, document: str, request: Request
    ) -> Iterator[PredictedWrite]:
        if deletion := repair_profiles.parent_deletion(self._every, step):
            parent = document
            while parent and (deletion.path, parent) not in self._writes:
                parent = parent.rpartition(".")[0]
            if not parent:
                raise _Unpredictable
            for one in self._writes[deletion.path, parent]:
                yield one._replace(step=step.path, document=document)
            return
        numbers = (part.partition("~")[0] for part in document.split("."))
        order = tuple(int(number) for number in numbers if number.isdecimal())
        for record in step.writes.records(request) if step.writes.records else ():
            name = _digest((step.connection, step.writes.targets, record.key))
            key = set(map(str.casefold, step.writes.key))
            fields = record.fields and (
                tuple(x for x in record.fields if x not in key) or record.fields
            )
            yield PredictedWrite(step.path, document, name, fields, order)


def _digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()[:24]
