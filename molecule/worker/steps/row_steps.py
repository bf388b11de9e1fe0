"""Run a step on the rows of one batch: by column if it can, and otherwise for each document."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import groupby
from typing import Final

from molecule.component.contract import Emit, EndExecution, StepContext
from molecule.data.batches.contract import RowsOutcome, RowsStep
from molecule.data.lists import merging
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_operations import Lists
from molecule.data.lists.list_writer import BatchAccess, ListWriter, store_rows
from molecule.data.rows.row_batches import Rows
from molecule.data.types.exact_equality import ExactKey
from molecule.definition.process.model import OnError, OutputMode
from molecule.engine.flow import block_results, step_outcomes
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import SELECTED, BatchOutcome, FailedRow, Outcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import RunBatches, RunStep
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.worker.steps import component_calls

_DOCUMENTS_PER_CALL: Final = 1_024
"""Bounds the output that a step such as `split` holds in memory."""


def context_for(shared: StepContext, properties: Mapping[str, object]) -> StepContext:
    """Return the context of documents with these properties. It shares the logged lines."""
    return replace(shared, names=shared.names.with_properties(properties))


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


def selection(item: RunBatches, rows: Rows, outcome: BatchOutcome) -> list[object]:
    """Evaluate `when`: True or False for each row, and neither for a row that it fails."""
    when = item.step.when
    # A step that changes variables evaluates `when` itself, between the documents' changes.
    if when is None or item.step.spec.changes_state:
        return [True] * rows.count
    if item.names_of is None:
        names = context_for(item.context, rows.properties).names
        evaluated = when.condition_over(rows, rows.properties, names)
        mask, errors = evaluated.values, evaluated.errors
    else:
        mask, errors = [], {}
        for index, document in enumerate(rows.documents()):
            try:
                mask.append(when.is_true(document, item.names_of(document)))
            except StepError as error:
                mask.append(None)
                errors[index] = error
    outcome.failed += _failed_rows(item, rows, errors)
    outcome.bypassed += mask.count(False)
    return mask


def rows_with(rows: Rows, mask: Sequence[object], *, result: bool) -> Rows:
    """Return the rows for which `selection` gave this result."""
    count = mask.count(result)
    if count in (0, len(mask)):
        return rows if count else Rows(0)
    return rows.where([holds is result for holds in mask])


def continuing(item: RunBatches, outcome: BatchOutcome) -> list[Document]:
    """Return the failed documents that stay in the list."""
    failed = outcome.failed if item.step.on_error is OnError.CONTINUE else ()
    return [step_outcomes.with_error(row.document, row.failure) for row in failed]


def run(item: RunBatches, store: BatchAccess) -> BatchOutcome:
    """Apply `when`, the step and `output` to one batch."""
    (rows,) = merging.tables(store, item.documents)
    outcome = BatchOutcome()
    mask = selection(item, rows, outcome)
    chosen = rows_with(rows, mask, result=True)

    def stored(part: Rows) -> list[Document]:
        return list(item.documents) if part is rows else store_rows(store, part)

    result = _run_columns(item, chosen) if chosen.count else RowsOutcome(chosen)
    if result is None:
        is_unchanged = _run_documents(item, chosen, store, outcome)
        if outcome.parents:
            is_all = len(outcome.parents) == chosen.count
            outcome.parents = stored(chosen if is_all else Rows.of_documents(outcome.parents))
        result = RowsOutcome(chosen if is_unchanged else Rows(0))
    outcome.failed += _failed_rows(item, chosen, result.errors)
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
    parts += merging.tables(store, continuing(item, outcome))
    if len(parts) > 1:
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
    if step.spec.per.startswith("block") or (step.spec.returns and step.capabilities.ends_path):
        is_checked = rows.columns is not None or not block_results.into_field(step)
        return RowsOutcome(Rows(0), paths={SELECTED: rows}) if is_checked else None
    is_plain = step.output.mode is OutputMode.REPLACE and item.names_of is None
    # The SDK promises an extension rows that share their properties.
    if (
        is_plain
        and isinstance(step.component, RowsStep)
        and (rows.own is None or step.built_in_type)
    ):
        return step.component.process_rows(rows, context_for(item.context, rows.properties))
    return None


def _run_documents(item: RunBatches, rows: Rows, store: BatchAccess, outcome: BatchOutcome) -> bool:
    """Add each document's result to the outcome, or return True if all continue unchanged."""
    step, documents = item.step, rows.documents()
    writers: dict[str | None, ListWriter] = defaultdict(partial(ListWriter, store))
    selects = step.spec.returns or step.spec.per.startswith("block")
    is_list, replaces = step.spec.per == "list", step.output.mode is OutputMode.REPLACE
    unchanged, is_changed = 0, False
    for start in range(0, len(documents), _DOCUMENTS_PER_CALL):
        part = documents[start : start + _DOCUMENTS_PER_CALL]
        for document, result in zip(part, _outcomes(item, part), strict=True):
            emitted: Sequence[Emit] | Failure
            if isinstance(result, Failure):
                emitted = result
            elif not isinstance(result, tuple):
                outcome.ends = isinstance(result, EndExecution)
                outcome.pauses = not outcome.ends
                return False
            elif selects:
                emitted = [Emit(SELECTED, emit.document) for emit in result]
            else:
                if item.keeps_parents and any(one.document.id != document.id for one in result):
                    outcome.parents.append(document)
                is_plain = replaces and len(result) == 1 and result[0].path is None
                emitted = (
                    result if is_plain or is_list else step_outcomes.routed(step, document, result)
                )
            if isinstance(emitted, Failure):
                outcome.failed.append(FailedRow(document, emitted))
                emitted = ()
            if not is_changed:
                if (
                    len(emitted) == 1
                    and emitted[0].path is None
                    and emitted[0].document is document
                ):
                    unchanged += 1
                    continue
                is_changed = True
                writers[None].extend(documents[:unchanged])
            for emit in emitted:
                writers[emit.path].add(emit.document)
    for path, writer in writers.items():
        if path is None:
            outcome.onward = writer.finish(as_batches=True)
        else:
            outcome.routed[path] = writer.finish(as_batches=True)
    return not is_changed


def _outcomes(item: RunBatches, documents: Sequence[Document]) -> Sequence[Outcome]:
    step = item.step
    if item.failure is not None:
        return [item.failure] * len(documents)
    if step.spec.per.startswith("block"):
        return [block_results.check_input(step, one) or (Emit(None, one),) for one in documents]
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
