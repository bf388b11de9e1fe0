"""Run the steps that are nested in an operation, all within that operation's one request.

A real transaction, an offline test and a replay differ only in where the requests go.

Invariant: the first failure of any document ends the run.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial
from itertools import groupby
from typing import Any, Final

from molecule.component.batches.contract import NO_BATCHES
from molecule.component.contract import Reply, StepContext
from molecule.data.lists.document_lists import lineage
from molecule.data.rows.row_batches import Rows
from molecule.definition.analysis import discarded_results
from molecule.definition.analysis.record_safety import replaced_items
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.flow import routing, selection, step_outcomes, write_results
from molecule.engine.flow.failures import request_faults
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import StepOutcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    BatchWrite,
    BlockInput,
    PerformRequest,
    PrepareRequests,
    RunStep,
)
from molecule.expression.expression import NOTHING
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass, WriteKind
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.types.field_types import NO_TYPES, FieldTypes
from molecule.model.types.loose_keys import loose_text
from molecule.model.types.typed_values import tagged
from molecule.worker.steps import component_calls, write_preparation
from molecule.worker.steps.write_preparation import ReadyWrite

Send = Callable[[PerformRequest], Awaitable[Reply | Failure]]
_REPEATED_KEY: Final = Failure(
    ErrorClass.DATA, "repeated_key", "an earlier document of the batch replaces the same rows"
)


class BlockFailed(StepError):
    """Carries a nested step's failure through the operation, which rolls back."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure.message, error_class=failure.error_class, error_code=failure.code)
        self.failure = failure


class BlockRun:
    """One run of the nested steps. Without `batches`, each row is a request of its own."""

    def __init__(
        self,
        item: PerformRequest,
        block: BlockInput,
        documents: Sequence[Document],
        send: Send,
        *,
        batches: bool = False,
    ) -> None:
        self._item, self._block, self._send, self._batches = item, block, send, batches
        self._latest = list(documents)
        self._list_checks = replaced_items.checks_by_step(item.step.members)
        self._indexes = {one.id: at for at, one in enumerate(documents)}
        self._names = list(map(block.names_of, documents))
        self._below: dict[str, Names] = {}
        """The variables of the descendants of each document that was split."""
        self._deleted: dict[object, tuple[tuple[str, ...], dict[tuple[str, ...], int]]] = {}
        """For each table, the key columns of its deletion, and the input that deletes each key."""
        self._readers: dict[str, discarded_results.Readers] | None = None

    async def run(self) -> list[tuple[Any, FieldTypes]]:
        """Return the block's result for each document. Raises `BlockFailed`."""
        await self._sequence(self._item.step.members, list(self._latest))
        return [self._checked(self._item.step, one, self._result) for one in self._latest]

    def _result(self, document: Document) -> tuple[Any, FieldTypes]:
        if (result := self._item.step.config.optional_expression("result")) is None:
            return None, NO_TYPES
        value, declared = result.typed(document, self._names_of(document))
        typed = document.with_typed(None if value is NOTHING else value, declared)
        return typed.value, typed.types

    async def _sequence(
        self, steps: Sequence[StepNode], documents: list[Document]
    ) -> list[Document]:
        for step in steps:
            observer = self._block.observer if documents else None
            if observer is not None:
                observer.member_started(step, documents)
            if documents and self._block.inspect is not None:
                self._block.inspect(step, documents, self._names_of)
            chosen, bypassing = documents, list[Document]()
            if step.when is not None:
                chosen, bypassing = await asyncio.to_thread(self._select, step, documents)
            for check in self._list_checks.get(step.path, ()):
                for one in chosen:
                    self._checked(step, one, partial(check.require, names_of=self._names_of))
            documents = await self._step(step, chosen) if chosen else []
            if bypassing or step.paths:
                documents = sorted(documents + bypassing, key=self._position)
            for one in documents:
                if one.id in self._indexes:
                    self._latest[self._indexes[one.id]] = one
            if observer is not None:
                observer.member_completed(step, documents)
        return documents

    def _select(
        self, step: StepNode, documents: list[Document]
    ) -> tuple[list[Document], list[Document]]:
        chosen, bypassing = list[Document](), list[Document]()
        for one in documents:
            holds = self._checked(step, one, lambda x: selection.holds(step, x, self._names_of(x)))
            (chosen if holds else bypassing).append(one)
        return chosen, bypassing

    async def _step(self, step: StepNode, documents: list[Document]) -> list[Document]:
        if step.kind == "operation":
            return await self._operation(step, documents)
        if step.is_block:
            return await self._branches(step, documents)
        outcome = await asyncio.to_thread(self._compute, step, documents)
        for name, steps in step.paths.items():
            ended = await self._sequence(steps, outcome.routed.get(name, []))
            if name not in step.spec.closed_paths:
                outcome.onward += ended
        return outcome.onward

    async def _branches(self, step: StepNode, documents: list[Document]) -> list[Document]:
        start, ends = self._below, {}
        for name, steps in step.paths.items():
            self._below = dict(start)  # Each path gives the same ids to other documents.
            ends[name] = await self._sequence(steps, documents), self._below
        documents, self._below = ends.get(step.component.take, (documents, start))
        return documents

    def _compute(self, step: StepNode, documents: list[Document]) -> StepOutcome:
        contexts = [self._context(step, one) for one in documents]
        calls = [RunStep(0, step, tuple(documents), tuple(contexts))]
        if step.spec.per == "list":
            calls = [RunStep(0, step, (x,), (y,)) for x, y in zip(documents, contexts, strict=True)]
        results = [result for call in calls for result in component_calls.run_step(call)]
        outcome = routing.route(step, documents, results)
        if outcome.failed:
            raise self._failed(step, outcome.failed[0].document, outcome.failed[0].failure)
        for parent in outcome.parents:
            self._register_parent(parent)
        return outcome

    async def _operation(self, step: StepNode, documents: list[Document]) -> list[Document]:
        step, declared = replace(step, when=None), step.capabilities
        if step.reads_once:
            documents = [next(own) for _, own in groupby(documents, self._owner)]
        has_results = declared.returns_results or step.output.mode is OutputMode.KEEP
        takes_batch = declared.looks_up_batches or (declared.writes_batches and has_results)
        if step.writes.kind is WriteKind.DELETE and len(self._indexes) > 1:
            await asyncio.to_thread(self._check_distinct_keys, step, documents)
        elif step.writes.is_tabular and step.writes.targets in self._deleted:
            await asyncio.to_thread(self._check_not_deleted_later, step, documents)
        if self._batches and takes_batch and len(documents) > 1:
            reply = await self._send_batch(step, documents)
            if isinstance(reply, Reply):
                return await asyncio.to_thread(self._batch_outputs, step, documents, reply)
            if reply.code != NO_BATCHES:
                reply = replace(reply, suspect=request_faults.suspect_of(step, documents, reply))
                raise self._failed(step, None if reply.row is None else documents[reply.row], reply)
        outputs = []
        for one in documents:
            reply = await self._send(await asyncio.to_thread(self._single, step, one))
            if isinstance(reply, Failure):
                raise self._failed(step, one, reply)
            outputs += self._outputs(step, one, reply.values, reply.types)
        return outputs

    def _check_distinct_keys(self, step: StepNode, documents: list[Document]) -> None:
        """End a batch before a second version of a record, whose rows would join the first's."""
        owners: dict[tuple[str, ...], int] = {}
        for one in documents:
            match = self._single(step, one).request.body
            key = tuple(map(loose_text, match.values()))
            if owners.setdefault(key, self._owner(one)) != self._owner(one):
                raise self._failed(step, one, _REPEATED_KEY)
            self._deleted[step.writes.targets] = tuple(map(str.casefold, match)), owners

    def _check_not_deleted_later(self, step: StepNode, documents: list[Document]) -> None:
        """End a batch before a document whose deletion must remove a row of an earlier one."""
        columns, owners = self._deleted[step.writes.targets]
        for one in documents:
            body = self._single(step, one).request.body
            for row in body if isinstance(body, list) else (body,):
                values = {name.casefold(): value for name, value in row.items()}
                key = tuple(loose_text(values.get(name)) for name in columns)
                if (deleter := owners.get(key, -1)) > self._owner(one):
                    raise self._failed(step, self._latest[deleter], _REPEATED_KEY)

    async def _send_batch(self, step: StepNode, documents: list[Document]) -> Reply | Failure:
        context = self._context(step, documents[0])
        write = BatchWrite(tuple(documents), context, "", "", names_of=self._names_of)
        try:
            prepared = await asyncio.to_thread(
                lambda: write_preparation.prepare_loaded(step, write, Rows.of_documents(documents))
            )
        except StepError as error:
            return failures.from_error(error)
        item = self._request(step, documents[0])
        return await self._send(replace(item, write=ReadyWrite.of(write, prepared)))

    def _single(self, step: StepNode, document: Document) -> PerformRequest:
        call = PrepareRequests(0, step, (document,), (self._context(step, document),))
        (request,) = component_calls.prepare(call)
        if isinstance(request, Failure):
            raise self._failed(step, document, request)
        return replace(self._request(step, document), request=request)

    def _request(self, step: StepNode, first: Document) -> PerformRequest:
        item, names = self._item, self._names_of(first) if step.names_own_records else None
        key = EffectKey(f"{item.effect_key}/{first.id}")
        facts = item.facts and replace(item.facts, document=first, names=names)
        return PerformRequest(item.call, step, item.request, key, item.timeout_ms, 0, facts=facts)

    def _batch_outputs(
        self, step: StepNode, documents: list[Document], reply: Reply
    ) -> list[Document]:
        if not (step.output.is_used and reply.upcoming):
            return documents
        outputs = []
        for at, (one, values) in enumerate(zip(documents, reply.upcoming, strict=True)):
            types = reply.upcoming_types.get(at, reply.types)
            outputs += self._outputs(step, one, values or (), types)
        return outputs

    def _outputs(
        self, step: StepNode, document: Document, values: Sequence[Any], types: FieldTypes
    ) -> list[Document]:
        outputs = self._unused_result(step, document, values) or step_outcomes.apply_output(
            step, document, values, types
        )
        if isinstance(outputs, Failure):
            raise self._failed(step, document, outputs)
        if step.output.mode is OutputMode.REPLACE:
            self._register_parent(document)
        return outputs

    def _unused_result(
        self, step: StepNode, document: Document, values: Sequence[Any]
    ) -> Failure | None:
        if not step.output.joins:
            return None
        if self._readers is None:
            self._readers = discarded_results.member_reads(self._item.step)
        return write_results.problem(step, self._readers.get(step.path, {}), document, values)

    def _register_parent(self, document: Document) -> None:
        value = tagged(document.value, document.declared) if document.types else document.value
        self._below[document.id] = replace(self._names[self._owner(document)], parent=value)

    def _names_of(self, document: Document) -> Names:
        above = (self._below.get(one) for one in lineage(document.id) if one != document.id)
        names = next(filter(None, above), None) or self._names[self._owner(document)]
        has_error = "error" in document.properties
        return names.with_properties(document.properties) if has_error else names

    def _context(self, step: StepNode, document: Document) -> StepContext:
        return StepContext(step.path, self._names_of(document), self._block.tables)

    def _owner(self, document: Document) -> int:
        """Return the index of the block's input from which a document comes."""
        return next(self._indexes[one] for one in lineage(document.id) if one in self._indexes)

    def _position(self, document: Document) -> tuple[int, list[tuple[int, str]]]:
        return self._owner(document), [(len(part), part) for part in document.id.split(".")]

    def _checked[T](self, step: StepNode, document: Document, work: Callable[[Document], T]) -> T:
        try:
            return work(document)
        except StepError as error:
            raise self._failed(step, document, failures.from_error(error)) from None

    def _failed(self, step: StepNode, document: Document | None, failure: Failure) -> BlockFailed:
        """Attribute a failure to the block, at which a repair must start."""
        row = None if document is None else self._owner(document)
        message = failure.message
        if failure.error_class is not ErrorClass.RAISED:
            message = f"step {step.id}: {message}"
        if document is not None and failure.suspect is None:
            failure = replace(failure, suspect=request_faults.suspect_of(step, [document], failure))
        path = self._item.step.path
        return BlockFailed(replace(failure, message=message, step=path, row=row, refused=None))


async def simulate(
    item: PerformRequest, block: BlockInput, document: Document, send: Send
) -> Reply | Failure:
    """Return the block's outcome for one document, without a transaction."""
    try:
        ((value, types),) = await BlockRun(item, block, [document], send).run()
    except BlockFailed as error:
        return replace(error.failure, row=None)
    return Reply((value,), types=types)
