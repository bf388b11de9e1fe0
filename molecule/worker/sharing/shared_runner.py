"""Run several requests as one list with the normal runner, which reports nothing to the node.

Invariant: a request is finished only if it had no error. Any other request gets no outcome, and
runs again alone.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, override

from molecule.component.batches.contract import NO_BATCHES
from molecule.data.record_journal.journal import JournalPart
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.flow.completeness import not_found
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
from molecule.worker.node_client import journal_encoding
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.sharing import shared_journal, shared_tables
from molecule.worker.sharing.document_ids import request_of
from molecule.worker.sharing.request_outcomes import Outcome, RequestOutcomes
from molecule.worker.sharing.shared_writes import SharedWrites
from molecule.worker.spilling.spill import SpilledBytes
from molecule.worker.write_order.write_guard import Send, WriteGuard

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


def _is_refusal(event: Event) -> bool:
    """Return whether the engine can find the documents that a target has refused."""
    failure = event.failure if isinstance(event, RequestFailed) else None
    return failure is not None and failure.error_class in _REFUSALS and failure.code != NO_BATCHES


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
        self._journal: list[JournalPart] = []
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
        try:
            return [] if self._end is None else self._divide(self._end)
        except Fenced:
            return []

    def _divide(self, finish: Finish) -> list[Outcome | None]:
        client, limits, definition = (
            self._assignment,
            self._services.limits,
            self._process.definition,
        )
        journals = (
            shared_journal.divide(self._journal, definition, len(self._inputs))
            if self._journal
            else []
        )
        self._outcomes.failed.update(number for number, own in enumerate(journals) if own is None)
        outcomes = self._outcomes.divide(
            finish.tally,
            self._notes,
            client.sent.take(),
            client.sanitize,
            answers_not_found=not_found.may_answer(definition),
        )
        for outcome, own in zip(outcomes, journals, strict=False):
            if outcome and own:
                outcome.end.journal.extend(journal_encoding.inline(own, limits))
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
            path = item.step.path
            requests = self._writes.sending.pop(path, ()) if self._writes else ()
            event = await send(item, opened)
            if isinstance(event, RequestPerformed) and (receipt := event.reply.receipt):
                self._outcomes.records_written(path, requests, receipt)
            # Each request has retries and waits of its own, which it uses when it runs alone.
            if not (isinstance(event, RequestPerformed) or _is_refusal(event)):
                raise Fenced
            return event

        guarded: Send = send_once
        plans, lists = opened.process.definition.write_order, self._long_lists
        if self._writes is not None and plans.writes:
            guard = WriteGuard(
                send_once, self._writes, plans, self._order, lists=lists, now_ms=self._now_ms
            )
            guarded = guard.perform

        async def send_shared(item: PerformRequest, opened: OpenedProcess) -> Event:
            # A paused connection must not even get a query for its catalog.
            name = f"{self._order.environment}/{item.step.connection}"
            if name in self._services.overrides or not await shared_tables.are_independent(
                item, opened
            ):
                raise Fenced
            # A database may keep the locks of a cancelled write until its own timeout ends it.
            timeout_ms = min(item.timeout_ms, self._services.limits.speculative_run_ms_max * 3 // 2)
            return await guarded(replace(item, is_shared=True, timeout_ms=timeout_ms), opened)

        self._send = send_shared

    @override
    async def _run_step(self, item: RunStep) -> Event:
        event = await super()._run_step(item)
        if not isinstance(event, StepRan):
            return event
        has_output = bool(event.answers or event.notes)
        self._outcomes.step_ran(item, has_output=has_output)
        return replace(event, notes=(), answers=()) if has_output else event

    @override
    async def _commit(self, item: Commit, batches: list[SpilledBytes]) -> Event:
        if item.intents or item.quoted or batches:
            raise Fenced
        self._collect(item)
        return Committed(item.number, self._now_ms())

    @override
    async def _finish(self, item: Finish) -> None:
        has_only_bad_records = item.failure is not None and item.failure.code == "max_failed"
        if item.quoted or not (item.state is ExecutionState.COMPLETED or has_only_bad_records):
            return
        self._collect(item)
        self._end = item
        # A failed request is counted when it runs alone.
        documents = tuple(self._outcomes.results)
        done = Finish(ExecutionState.COMPLETED, documents, None, (), tuple(self._notes), ())
        self._metrics.record_finish(done)

    @override
    async def _abort(self, code: str, message: str) -> None:
        """Leave the error for the requests to meet alone."""

    def _collect(self, item: Commit | Finish) -> None:
        self._journal += item.journal
        self._notes += item.steps
        self._outcomes.failed.update(request_of(one.document.id) for one in item.dead_letters)
