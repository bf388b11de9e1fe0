"""Run a step on the rows of one batch: by column if it can, and otherwise for each document."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import groupby
from operator import is_
from typing import Final

from molecule.component.batches.contract import FoldingStep, RowsOutcome, RowsStep
from molecule.component.batches.mapping import takes_own_parents
from molecule.component.batches.own_parents import OwnParents
from molecule.component.contract import StepContext
from molecule.data.lists import merging
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_operations import Lists
from molecule.data.lists.list_writer import BatchAccess, ListWriter, store_rows
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.flow import block_results, routing, selection
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import SELECTED, FailedRow, Outcome, StepOutcome
from molecule.engine.protocol.instructions import RunBatches, RunStep
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.types.exact_equality import ExactKey
from molecule.worker.steps import component_calls
from molecule.worker.steps.extension_calls import adapted

_DOCUMENTS_PER_CALL: Final = 1_024
"""Bounds the output that a step such as `split` holds in memory."""


def context_for(shared: StepContext, properties: Mapping[str, object]) -> StepContext:
    """Return the context of documents with these properties. It shares the logged lines."""
    return replace(shared, names=shared.names.with_properties(properties))


def batch_context(
    step: StepNode, shared: StepContext, rows: Rows, names_of: selection.NamesOf | None
) -> StepContext | None:
    """Return the context for a step's batch method, or None if each row needs its own."""
    context, mapping = context_for(shared, rows.properties), step.capabilities.row_mapping
    if names_of is None:
        return context
    if mapping is None or step.may_read("error") or not takes_own_parents(mapping):
        return None
    return replace(context, names=OwnParents.of(context.names, names_of))


def contexts(item: RunBatches, documents: Sequence[Document]) -> list[StepContext]:
    """Return the context of each document."""
    result: list[StepContext] = []
    if item.names_of is None:
        for key, group in groupby(documents, lambda document: ExactKey(document.properties)):
            result += [context_for(item.context, key.value)] * len(list(group))
        return result
    for names in map(item.names_of, documents):
        is_same = result and result[-1].names is names
        result.append(result[-1] if is_same else replace(item.context, names=names))
    return result


def select(item: RunBatches, rows: Rows, outcome: StepOutcome) -> list[object]:
    """Return the result of `when` for each row, and add the other rows to the outcome."""
    if item.step.when is None or selection.is_deferred(item.step):
        return [True] * rows.count
    names = item.names_of or item.context.names.with_properties(rows.properties)
    results = selection.of_rows(item.step, rows, names)
    outcome.failed += _failed_rows(item, rows, results.errors)
    outcome.bypassed += results.values.count(False)
    return results.values


def rows_with(rows: Rows, mask: Sequence[object], *, result: bool) -> Rows:
    """Return the rows for which `select` gave this result."""
    count = mask.count(result)
    if count in (0, len(mask)):
        return rows if count else Rows(0)
    return rows.where([holds is result for holds in mask])


def run(item: RunBatches, store: BatchAccess) -> StepOutcome:
    """Apply `when`, the step and `output` to one batch."""
    (rows,) = merging.tables(store, item.documents)
    outcome = StepOutcome()
    mask = select(item, rows, outcome)
    chosen = rows_with(rows, mask, result=True)

    def stored(part: Rows) -> list[Document]:
        return list(item.documents) if part is rows else store_rows(store, part)

    result = _run_columns(item, chosen) if chosen.count else RowsOutcome(chosen)
    if result is not None:
        outcome.failed += _failed_rows(item, chosen, result.errors)
        outcome.produced = sum(part.count for part in (result.rows, *result.paths.values()))
    continuing = routing.continuing(item.step, outcome.failed)
    if result is None:
        is_unchanged = _run_documents(item, chosen, store, outcome)
        if outcome.parents:
            is_all = len(outcome.parents) == chosen.count
            outcome.parents = stored(chosen if is_all else Rows.of_documents(outcome.parents))
        result = RowsOutcome(chosen if is_unchanged else Rows(0))
    outcome.routed |= {path: stored(part) for path, part in result.paths.items() if part.count}
    outcome.answers = item.context.answers[:2]
    if result.rows is chosen and not outcome.failed:
        outcome.onward = stored(rows)
        return outcome
    lists, inputs = Lists(store), DocumentList(item.documents)
    if outcome.failed:
        position = lists.index(inputs).position
        outcome.failed.sort(key=lambda row: position(row.document.id))
    parts = [part for part in (result.rows, rows_with(rows, mask, result=False)) if part.count]
    parts += merging.tables(store, continuing)
    if len(parts) > 1 or continuing:
        joined = Rows.concat(parts)
        parts = [merging.sorted_by(joined, lists.index(inputs).origins(joined))]
    passed = stored(parts[0]) if parts else []
    outcome.onward = list(lists.interleave(inputs, passed, outcome.onward))
    return outcome


def _run_columns(item: RunBatches, rows: Rows) -> RowsOutcome | None:
    """Return the result for all rows at once, or None if they must go one at a time."""
    step = item.step
    if item.failure is not None:
        return None
    if step.is_block or (step.spec.returns and step.capabilities.ends_path):
        is_checked = rows.columns is not None or not block_results.into_field(step)
        return RowsOutcome(Rows(0), paths={SELECTED: rows}) if is_checked else None
    if selection.is_deferred(step) and isinstance(step.component, FoldingStep):
        context = batch_context(step, item.context, rows, item.names_of)
        is_done = context is not None and step.component.fold_rows(rows, step.when, context)
        return RowsOutcome(rows) if is_done else None
    is_plain = step.output.mode is OutputMode.REPLACE
    # The SDK promises any other step rows that share their properties.
    if (
        is_plain
        and isinstance(step.component, RowsStep)
        and (rows.own is None or step.capabilities.takes_tagged_values)
    ):
        context = batch_context(step, item.context, rows, item.names_of)
        return None if context is None else adapted(step.component).process_rows(rows, context)
    return None


def _run_documents(item: RunBatches, rows: Rows, store: BatchAccess, outcome: StepOutcome) -> bool:
    """Add each document's result to the outcome, or return True if all continue unchanged."""
    documents, onward, is_changed = rows.documents(), ListWriter(store), False
    writers: dict[str, ListWriter] = defaultdict(partial(ListWriter, store))
    for start in range(0, len(documents), _DOCUMENTS_PER_CALL):
        part = documents[start : start + _DOCUMENTS_PER_CALL]
        results = _outcomes(item, part)
        own = routing.route(item.step, part, results, keeps_childless=item.keeps_childless)
        outcome.failed += own.failed
        outcome.produced += own.produced
        if own.ends or own.pauses:
            outcome.ends, outcome.pauses = own.ends, own.pauses
            return False
        outcome.parents += own.parents if item.keeps_parents else ()
        for path, routed in own.routed.items():
            writers[path].extend(routed)
        if not is_changed:
            if len(own.onward) == len(part) and all(map(is_, own.onward, part)):
                continue
            is_changed = True
            onward.extend(documents[:start])
        onward.extend(own.onward)
    outcome.onward = onward.finish(as_batches=True)
    outcome.routed = {path: writer.finish(as_batches=True) for path, writer in writers.items()}
    return not is_changed


def _outcomes(item: RunBatches, documents: Sequence[Document]) -> Sequence[Outcome]:
    step = item.step
    if item.failure is not None:
        return [item.failure] * len(documents)
    if step.is_block:
        return [routing.enter_block(step, one) for one in documents]
    each = contexts(item, documents)
    if step.spec.per != "list":
        return component_calls.run_step(RunStep(item.call, step, tuple(documents), tuple(each)))
    # A list step with `by_row` gives the same output for lists of one document.
    alone = (
        RunStep(item.call, step, (document,), (replace(context, rejected=None),))
        for document, context in zip(documents, each, strict=True)
    )
    return [component_calls.run_step(call)[0] for call in alone]


def _failed_rows(item: RunBatches, rows: Rows, errors: Mapping[int, StepError]) -> list[FailedRow]:
    indexes = sorted(errors)
    causes = (failures.from_error(errors[index]).at(item.step.path) for index in indexes)
    return list(map(FailedRow, rows.take(indexes).documents(), causes)) if indexes else []
