"""Call a pure step with batches. Like `component_calls.py`, this is an error boundary.

These functions block, and run in the attempt's own thread.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Final

from molecule.component.batches.contract import LongList, RowsStep
from molecule.component.batches.list_builder import BATCH_BYTES
from molecule.component.contract import StepContext
from molecule.component.formats.reading import MEMORY_LIMIT
from molecule.definition.process.model import OnError, OutputMode, StepNode
from molecule.engine.flow import step_contexts, step_outcomes
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import FailedRow
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import ExpandBatches, RunBatches, RunStep
from molecule.model.document import Document, DocumentRef, Stored, count_documents, is_batch
from molecule.model.effect import ErrorClass
from molecule.model.encoding.row_batches import Rows
from molecule.model.errors import MoleculeError, StepError
from molecule.worker.batches.batch_store import BatchStore
from molecule.worker.runtime import component_calls

Outputs = tuple[Document | FailedRow, ...] | Failure
_DOCUMENT_BYTES: Final = 1_000
"""The approximate memory of an ordinary document, in addition to its text."""


def expand(item: ExpandBatches, store: BatchStore) -> Outputs:
    """Return the documents that the batches stand for, or a failure if memory is too small."""
    batches = [document.value for document in item.documents if is_batch(document)]
    needed_bytes = sum(batch.count * (batch.row_bytes + _DOCUMENT_BYTES) for batch in batches)
    if needed_bytes > MEMORY_LIMIT.bytes_max // 2:
        message = (
            f"{item.step.type} needs all its {count_documents(item.documents):,} documents in "
            "memory here, and they do not fit (worker_memory_bytes_max); filter or aggregate them "
            "first, or use only the steps that take long lists"
        )
        return Failure(ErrorClass.LIMIT, "long_list", message, item.step.path)
    return tuple(expanded(item.documents, store))


def expanded(documents: Iterable[Document], store: BatchStore) -> Iterator[Document]:
    """Yield the documents, with each batch replaced by those that it stands for."""
    for document in documents:
        yield from store.load(document).documents() if is_batch(document) else (document,)


def run(
    item: RunBatches,
    store: BatchStore,
    keep: Callable[[bytes], DocumentRef],
    is_cancelled: Callable[[], bool],
    exchange_baseline: Callable[[str, bytes, Sequence[DocumentRef]], bytes],
) -> Outputs:
    """Run a step on its documents and batches."""
    step = item.step
    try:
        if step.spec.by_row:
            return _run_rows(item, store)
        source = LongList(
            count_documents(item.documents),
            lambda: (part for rows in tables(item.documents, store) for part in _uniform(rows)),
            lambda rows: context_for(item.context, rows.properties),
            store.spill.put,
            keep,
            is_cancelled,
            store.fetch,
            exchange_baseline,
        )
        return _packed(step.component.process_long_list(source), store)
    except StepError as error:
        return failures.from_error(error).at(step.path)
    except MoleculeError:
        raise
    except Exception as error:  # noqa: BLE001 - third-party code may raise anything
        return component_calls.unexpected_error(step, error)


def tables(documents: Sequence[Document], store: BatchStore) -> Iterator[Rows]:
    """Yield each batch, and each run of ordinary documents, as rows."""
    for are_batches, group in groupby(documents, is_batch):
        if are_batches:
            yield from map(store.load, group)
            continue
        plain = list(group)
        for start in range(0, len(plain), store.size.rows):
            yield Rows.of_documents(plain[start : start + store.size.rows])


def context_for(shared: StepContext, properties: dict[str, object]) -> StepContext:
    """Return the context of documents with these properties. It shares the logged lines."""
    return replace(shared, names=step_contexts.with_properties(shared.names, properties))


def _uniform(rows: Rows) -> Iterator[Rows]:
    """Divide rows into parts in which all have the same properties."""
    if rows.own is None:
        yield rows
        return
    start = 0
    for (media_type, properties), group in groupby(rows.own.values):
        stop = start + len(list(group))
        part = rows.slice(start, stop)
        yield replace(part, media_type=media_type, properties=properties, own=None)
        start = stop


def _run_rows(item: RunBatches, store: BatchStore) -> Outputs:
    step, first = item.step, item.documents[0]
    if not is_batch(first):
        return _run_documents(item, item.documents)
    rows = store.load(first)
    is_plain = step.when is None and step.output.mode is OutputMode.REPLACE and rows.own is None
    if is_plain and isinstance(step.component, RowsStep):
        outcome = step.component.process_rows(rows, context_for(item.context, rows.properties))
        # With `continue`, the failed documents must stay in their places.
        if outcome is not None and not (outcome.errors and step.on_error is OnError.CONTINUE):
            indexes = sorted(outcome.errors)
            errors = (failures.from_error(outcome.errors[at]).at(step.path) for at in indexes)
            failed = map(FailedRow, rows.take(indexes).documents(), errors) if indexes else ()
            return (*failed, *([store.document(outcome.rows)] if len(outcome.rows) else ()))
    outputs = _run_documents(item, rows.documents())
    if isinstance(outputs, Failure):
        return outputs
    if step.on_error is not OnError.CONTINUE:
        outputs = tuple(sorted(outputs, key=lambda output: isinstance(output, Document)))
    return tuple(_repacked(outputs, store))


def _run_documents(item: RunBatches, documents: Sequence[Document]) -> Outputs:
    """Run the step's ordinary method, and apply `when` and `output` as the engine does."""
    step = item.step
    contexts = _contexts(item.context, documents)
    if step.spec.per == "list":
        each = tuple(context.names for context in contexts)
        whole = RunStep(item.call, step, tuple(documents), (replace(contexts[0], each=each),))
        (outcome,) = component_calls.run_step(whole)
        if isinstance(outcome, tuple):
            return tuple(emit.document for emit in outcome)
        return outcome if isinstance(outcome, Failure) else _not_by_row(step)
    outputs: list[Document | FailedRow] = []
    for document, context in zip(documents, contexts, strict=True):
        result = _run_document(item, document, context)
        outputs += [FailedRow(document, result)] if isinstance(result, Failure) else result
    return tuple(outputs)


def _run_document(
    item: RunBatches, document: Document, context: StepContext
) -> list[Document] | Failure:
    step = item.step
    try:
        if step.when is not None and not step.when.is_true(document, context.names):
            return [document]
    except StepError as error:
        return failures.from_error(error).at(step.path)
    (outcome,) = component_calls.run_step(RunStep(item.call, step, (document,), (context,)))
    if isinstance(outcome, tuple):
        return step_outcomes.with_documents(step, document, [emit.document for emit in outcome])
    return outcome if isinstance(outcome, Failure) else _not_by_row(step)


def _not_by_row(step: StepNode) -> Failure:
    message = f"{step.type} declares `by_row`, but it waits or ends the execution"
    return Failure(ErrorClass.PERMANENT, "broken_component", message, step.path)


def _contexts(shared: StepContext, documents: Sequence[Document]) -> list[StepContext]:
    contexts: list[StepContext] = []
    for properties, group in groupby(documents, lambda document: document.properties):
        contexts += [context_for(shared, properties)] * len(list(group))
    return contexts


def _repacked(
    outputs: Iterable[Document | FailedRow], store: BatchStore
) -> Iterator[Document | FailedRow]:
    for is_document, group in groupby(outputs, lambda output: isinstance(output, Document)):
        if is_document:
            documents = [output for output in group if isinstance(output, Document)]
            yield from _batches_of(documents, store)
        else:
            yield from group


def _packed(outputs: Iterable[Rows | Document], store: BatchStore) -> tuple[Document, ...]:
    """Return the output of a list step: as it is if it is short, and otherwise in batches."""
    packed: list[Document] = []
    pending: list[Document] = []
    for output in outputs:
        if isinstance(output, Rows) and len(output) > store.size.short_list_max:
            packed += [*_batches_of(pending, store), *_sized(output, store)]
            pending = []
            continue
        pending += output.documents() if isinstance(output, Rows) else [output]
        if len(pending) > (
            _rows_per_batch(packed[-1], store) if packed else store.size.short_list_max
        ):
            packed, pending = [*packed, *_batches_of(pending, store)], []
    return (*packed, *(_batches_of(pending, store) if packed else pending))


def _rows_per_batch(last: Document, store: BatchStore) -> int:
    row_bytes = last.value.row_bytes if is_batch(last) else BATCH_BYTES
    return min(store.size.rows_min, BATCH_BYTES // max(row_bytes, 1))


def _batches_of(documents: Sequence[Document], store: BatchStore) -> Iterator[Document]:
    for is_stored, group in groupby(documents, lambda item: isinstance(item.value, Stored)):
        if is_stored:
            yield from group
        else:
            yield from _sized(Rows.of_documents(list(group)), store)


def _sized(rows: Rows, store: BatchStore) -> Iterator[Document]:
    """Store rows as one batch, or as several if they are too many or too large."""
    is_large = len(rows) > store.size.rows_max or rows.size_bytes > 2 * BATCH_BYTES
    if len(rows) == 1 or not is_large:
        yield store.document(rows)
        return
    middle = len(rows) // 2
    yield from _sized(rows.slice(0, middle), store)
    yield from _sized(rows.slice(middle, len(rows)), store)
