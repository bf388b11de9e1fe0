"""Run several requests as one list with the normal runner, which reports nothing to the node.

Request number n enters as the document `n`, and everything that descends from it is its own.

Invariant: a request is finished only if it had no error. Any other request gets no outcome, and
runs again alone.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, override

from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol.events import (
    Committed,
    Event,
    RequestFailed,
    RequestPerformed,
    Started,
    StepRan,
)
from molecule.engine.protocol.instructions import Commit, Finish, PerformRequest, RunStep, StepNote
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import ExecutionRunner, Services
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.sharing.request_outcomes import Outcome, RequestOutcomes, request_of
from molecule.worker.sharing.shared_writes import SharedWrites
from molecule.worker.spilling.spill import SpilledBytes
from molecule.worker.write_order.write_guard import WriteGuard

_REFUSALS: Final = (ErrorClass.DATA, ErrorClass.PERMANENT)


class _NoNode:
    """Ends a run that needs its node, for example for a connection's gate or a long list."""

    async def call(self, _message: w.FromWorker) -> w.CallAnswer:
        raise Fenced


def may_share(opened: OpenedProcess) -> bool:
    """Return whether the process and its environment let requests run together."""
    process = opened.process
    definition = process.definition
    is_sampled = process.environment.records_documents(definition.name)
    return definition.batching.shares_requests and not (process.hold or is_sampled)


class SharedRunner(ExecutionRunner):
    """Runs a group once. Raising `Fenced` abandons the run."""

    def __init__(
        self,
        order: w.RunExecution,
        services: Services,
        process: RunnableProcess,
        requests: Sequence[Document],
        writes: SharedWrites | None = None,
    ) -> None:
        super().__init__(order, services, calls=_NoNode(), is_durable=False)
        self._inputs = tuple(
            Document(DocumentId(str(number)), one.value, one.media_type, one.properties, one.types)
            for number, one in enumerate(requests)
        )
        self._process = process
        self._writes, self._outcomes = writes, RequestOutcomes(len(requests))
        self._notes: list[StepNote] = []
        self._end: Finish | None = None

    async def run_within(self, limit_ms: int) -> list[Outcome | None]:
        """Return the outcome of each request, or nothing if the run was abandoned."""
        try:
            async with asyncio.timeout(limit_ms / 1_000):
                await self.run()
        except TimeoutError:
            return []
        finally:
            self.stop()
        if self._end is None:
            return []
        client, limits = self._assignment, self._services.limits
        outcomes = self._outcomes.divide(
            self._end, self._notes, client.sent.take(), client.sanitize
        )
        return [one if one and one.complete(self._process, limits) else None for one in outcomes]

    @override
    def _new_interpreter(self, opened: OpenedProcess, facts: ExecutionFacts) -> Interpreter:
        facts = replace(facts, is_shared=True)
        return Interpreter(opened.process, facts, self._services.limits, self._outcomes)

    @override
    async def _started_event(self, opened: OpenedProcess) -> Started:
        return Started(self._now_ms(), self._inputs)

    @override
    def _guard_writes(self, opened: OpenedProcess, group: asyncio.TaskGroup) -> None:
        send = self._send

        async def send_once(item: PerformRequest, opened: OpenedProcess) -> Event:
            event = await send(item, opened)
            # Each request has retries and waits of its own, which it uses when it runs alone.
            is_refused = isinstance(event, RequestFailed) and event.failure.error_class in _REFUSALS
            if not (is_refused or isinstance(event, RequestPerformed)):
                raise Fenced
            return event

        self._send = send_once
        plans, lists = opened.process.definition.write_order, self._long_lists
        if self._writes is not None and plans.writes:
            guard = WriteGuard(
                send_once, self._writes, plans, self._order, lists=lists, now_ms=self._now_ms
            )
            self._send = guard.perform

    @override
    async def _run_step(self, item: RunStep) -> Event:
        event = await super()._run_step(item)
        if not isinstance(event, StepRan) or not (event.answers or event.notes):
            return event
        if len(item.contexts) != len(item.documents):
            raise Fenced
        for document, context in zip(item.documents, item.contexts, strict=True):
            self._outcomes.add_step_output(request_of(document.id), item.step.path, context)
        return replace(event, notes=(), answers=())

    @override
    async def _commit(self, item: Commit, batches: list[SpilledBytes]) -> Event:
        if item.intents or item.quoted or batches:
            raise Fenced
        self._notes += item.steps
        self._outcomes.failed.update(request_of(one.document.id) for one in item.dead_letters)
        return Committed(item.number, self._now_ms())

    @override
    async def _finish(self, item: Finish) -> None:
        has_only_bad_records = item.failure is not None and item.failure.code == "max_failed"
        if item.quoted or not (item.state is ExecutionState.COMPLETED or has_only_bad_records):
            return
        self._notes += item.steps
        self._outcomes.failed.update(request_of(one.document.id) for one in item.dead_letters)
        self._end = item
        # A failed request is counted when it runs alone.
        documents = tuple(self._outcomes.results)
        done = Finish(ExecutionState.COMPLETED, documents, None, (), tuple(self._notes), ())
        self._metrics.record_finish(done)

    @override
    async def _abort(self, code: str, message: str) -> None:
        """Leave the error for the requests to meet alone."""
