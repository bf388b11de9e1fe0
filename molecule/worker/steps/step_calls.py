"""Call a pure step with batches. Like `component_calls.py`, this is an error boundary.

These functions block, and run in the attempt's own thread.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from itertools import groupby
from typing import Final

from molecule.component.batches.contract import LongList
from molecule.component.contract import StepContext
from molecule.data.lists import merging
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_operations import Lists
from molecule.data.lists.list_writer import store_rows
from molecule.data.rows.row_batches import Rows
from molecule.engine.flow import record_marks, routing
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import FailedRow, StepOutcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import RunBatches
from molecule.formats.reading import MEMORY_LIMIT
from molecule.model.document import Document, DocumentRef, count_documents
from molecule.model.encoding.sent_changes import Changes
from molecule.model.errors import MoleculeError, StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.types.exact_equality import ExactKey
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.steps import component_calls, row_steps
from molecule.worker.steps.carried_state import CarriedState
from molecule.worker.steps.extension_calls import adapted
from molecule.worker.steps.list_claims import ListClaims

Outputs = StepOutcome | Failure
_REJECTED_ROW_BYTES: Final = 2_000


def expanded(documents: Iterable[Document], store: BatchStore) -> Iterator[Document]:
    """Yield the documents, with each batch replaced by those that it stands for."""
    return Lists(store).documents(documents)


def run(
    item: RunBatches,
    store: BatchStore,
    keep: Callable[[bytes], DocumentRef],
    is_cancelled: Callable[[], bool],
    exchange_baseline: Callable[..., bytes],
    *,
    cluster: ClusterOperations,
) -> Outputs:
    """Run a step on its documents and batches."""
    step = item.step
    try:
        if not item.is_whole:
            return row_steps.run(item, store)
        call = _ListCall(item, store)
        receivers = cluster.receivers(step.path) if step.capabilities.compares_baseline else ()
        source = LongList(
            count_documents(call.chosen),
            call.batches,
            call.context,
            store.spill.put,
            keep,
            is_cancelled,
            store.fetch,
            exchange_baseline,
            call.reject,
            amend_baseline=exchange_baseline,
            missing_keys=item.missing_keys,
            repeats=dict.fromkeys(receivers, Changes()),
            change_marking=lambda: cluster.change_marking(step.path),
        )
        if step.capabilities.claims_keys and source.count:
            return call.finish(ListClaims(step, source, store, cluster, item.key_ends).outputs())
        if item.carry and source.count:
            state = CarriedState(item, source, store, cluster.key_sets(EffectKey(step.path)))
            return call.finish(state.resume() if item.carry == "resume" else state.start())
        outputs = adapted(step.component).process_long_list(source) if source.count else ()
        if step.capabilities.compares_baseline and step.path in cluster.marking:
            outputs = (
                record_marks.with_change(one) for rows in outputs for one in rows.documents()
            )
        outcome = call.finish(outputs)
        return replace(outcome, repeats=source.repeats, question=next(iter(source.questions), None))
    except StepError as error:
        return failures.from_error(error).at(step.path)
    except MoleculeError:
        raise
    except Exception as error:  # noqa: BLE001 - third-party code may raise anything
        return component_calls.unexpected_error(step, error)


class _ListCall:
    """The input of a list step that `when` selects, and the documents that do not take part."""

    def __init__(self, item: RunBatches, store: BatchStore) -> None:
        self._item, self._store, self._outcome = item, store, StepOutcome()
        self._rejected: dict[str, FailedRow] = {}
        self._passed: list[Document] = []
        self.chosen = [] if item.step.when else list(item.documents)
        for rows in merging.tables(store, item.documents) if item.step.when else ():
            mask = row_steps.select(item, rows, self._outcome)
            self.chosen += store_rows(store, row_steps.rows_with(rows, mask, result=True))
            self._passed += store_rows(store, row_steps.rows_with(rows, mask, result=False))

    def batches(self) -> Iterator[Rows]:
        """Yield the input in parts whose rows share a context."""
        item = self._item
        takes_own = item.step.capabilities.takes_own_properties
        for rows in merging.tables(self._store, self.chosen):
            if item.names_of is None and (rows.own is None or takes_own):
                yield rows
                continue
            for _, group in groupby(rows.documents(), self._context_key):
                yield Rows.of_documents(list(group))

    def _context_key(self, document: Document) -> ExactKey:
        names_of = self._item.names_of
        return ExactKey((document.media_type, document.properties, names_of and names_of(document)))

    def context(self, rows: Rows) -> StepContext:
        """Return the context of a part that `batches` has yielded."""
        if self._item.names_of is None or not rows:
            return row_steps.context_for(self._item.context, rows.properties)
        return row_steps.contexts(self._item, rows.slice(0, 1).documents())[0]

    def reject(self, document: Document, error: StepError) -> None:
        """Set a document aside, or raise its error if the whole step fails."""
        is_full = len(self._rejected) * _REJECTED_ROW_BYTES > MEMORY_LIMIT.bytes_max // 2
        if self._item.context.rejected is None or is_full:
            raise error
        failure = failures.from_error(error).at(self._item.step.path)
        self._rejected.setdefault(document.id, FailedRow(document, failure))

    def finish(self, outputs: Iterable[Rows | Document]) -> StepOutcome:
        """Store the step's output, with the documents that bypassed the step in their places."""
        item, outcome, lists = self._item, self._outcome, Lists(self._store)
        produced, inputs = lists.writer().extend(outputs).finish(), DocumentList(item.documents)
        for document, error in item.context.rejected or ():
            self.reject(document, error)
        if self._rejected:
            position = lists.index(inputs).position
            outcome.failed += self._rejected.values()
            outcome.failed.sort(key=lambda row: position(row.document.id))
        outcome.produced = count_documents(produced)
        continuing = routing.continuing(item.step, outcome.failed)
        passed = lists.merge_in_order(inputs, self._passed, continuing)
        outcome.onward = list(lists.interleave(inputs, passed, produced))
        return outcome
