"""Run a step on a list that contains batches, or expand the batches if the step needs documents.

A step that works row by row gets one batch per call, so a checkpoint can fall between any two. A
list step gets all batches in one call.
"""

from enum import Enum, auto
from itertools import takewhile

from molecule.component.batches.contract import LongListStep, RowsStep
from molecule.definition.process.model import OnError, OutputMode, StepNode, WhenEmpty
from molecule.engine.batches import progress
from molecule.engine.flow import (
    error_catching,
    step_contexts,
    step_outcomes,
    variable_access,
    whole_list_operations,
)
from molecule.engine.protocol.events import BatchesRan, FailedRow
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import ExpandBatches, RunBatches, StepNote
from molecule.engine.state.document_lists import DocumentList
from molecule.engine.state.frames import Batched, Foreach, Scope, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, count_documents, is_batch


class _Mode(Enum):
    ROWS = auto()
    LIST = auto()
    EXPAND = auto()


def start(run: Run, sequence: Sequence, node: StepNode) -> None:
    """Start the sequence's current step, whose input contains batches."""
    if node.kind == "operation" and node.spec.per == "list" and sequence.is_incomplete:
        run.fail_step(sequence, whole_list_operations.incomplete(node))
        return
    sequence.inner = frame = Batched(sequence, node, started_at_ms=run.now_ms)
    proceed(run, frame)


def proceed(run: Run, frame: Batched) -> None:
    """Make the next call, or complete the step if its input is exhausted."""
    sequence, node, items = frame.sequence, frame.node, frame.sequence.documents.items
    mode = _mode(run, sequence, node)
    if frame.failure is None and mode is _Mode.EXPAND:
        run.call(frame, ExpandBatches(variable_access.next_call(run, node), node, tuple(items)))
        return
    while frame.next < len(items) and error_catching.has_failed_input(sequence, items[frame.next]):
        frame.next += 1
    if frame.next >= len(items):
        _record_in_timeline(run, frame)
        run.complete(sequence, frame.outputs)
        return
    is_whole = mode is _Mode.LIST and frame.failure is None
    documents = tuple(items) if is_whole else _next_documents(run, items, frame.next)
    frame.taken = len(documents)
    if frame.failure is not None:
        run.call(frame, ExpandBatches(variable_access.next_call(run, node), node, documents))
        return
    call = variable_access.next_call(run, node)
    context = step_contexts.for_batch(run, sequence, node, documents[0])
    run.call(frame, RunBatches(call, node, documents, context))


def on_ran(run: Run, frame: Batched, event: BatchesRan) -> None:
    """Handle the output of one call."""
    sequence, outputs = frame.sequence, event.outputs
    frame.duration_us += event.duration_us
    is_expanding = frame.failure is not None or _mode(run, sequence, frame.node) is _Mode.EXPAND
    if isinstance(outputs, Failure):
        frame.failed = outputs
        if is_expanding:
            _record_in_timeline(run, frame)
            run.fail_step(sequence, outputs)
            return
        # A list step fails for all its documents, because the error cannot be attributed to one.
        frame.failure, frame.next, frame.outputs = outputs, 0, DocumentList()
        proceed(run, frame)
        return
    if is_expanding and frame.failure is None:
        expanded = (item for item in outputs if isinstance(item, Document))
        sequence.documents, sequence.inner = DocumentList(expanded), None
        run.ready.append(sequence)
        return
    if frame.node.kind == "operation":
        # The output depends on the cluster's state, so no request may use it before a checkpoint.
        run.progress.results += 1
        run.progress.effects = run.progress.results
    variable_access.apply_changes(run, event.call)
    frame.detail = frame.detail or "\n".join(event.notes)
    for output in outputs:
        if isinstance(output, FailedRow):
            is_continued = _fail_row(run, frame, output.document, output.failure)
        elif frame.failure is not None:
            is_continued = _fail_row(run, frame, output, frame.failure)
        else:
            frame.outputs.append(output)
            continue
        if not is_continued:
            return
    frame.next += frame.taken
    progress.record_step(run, frame.node, sequence.documents, frame.next, frame.started_at_ms)
    proceed(run, frame)


def _fail_row(run: Run, frame: Batched, document: Document, failure: Failure) -> bool:
    """Apply `on_error` to a document; return False if nothing continues."""
    frame.failed = frame.failed or failure
    outputs = step_outcomes.apply_on_error(run, frame.sequence, frame.node, document, failure)
    if outputs is None or frame.sequence.dropped:
        _record_in_timeline(run, frame)
        return False
    frame.outputs.extend(outputs)
    return True


def _mode(run: Run, sequence: Sequence, node: StepNode) -> _Mode:
    if (node.kind == "operation" and not _is_like_list_step(node)) or any(node.paths.values()):
        return _Mode.EXPAND
    # The documents of one batch share their `$parent`, and are not registered as parents.
    reads_parent = run.process.definition.reads_parent
    is_plain = node.when is None and node.output.mode is OutputMode.REPLACE
    if node.spec.by_row and (is_plain or node.spec.per != "list"):
        keeps_ids = isinstance(node.component, RowsStep)
        return _Mode.ROWS if keeps_ids or not reads_parent else _Mode.EXPAND
    step = node.component
    is_supported = isinstance(step, LongListStep) and step.takes_long_lists and is_plain
    mixes_parents = reads_parent and len(set(map(_parent_of, sequence.documents))) > 1
    is_possible = is_supported and not mixes_parents and _has_one_origin(sequence)
    return _Mode.LIST if is_possible else _Mode.EXPAND


def _is_like_list_step(node: StepNode) -> bool:
    """Return whether an operation takes the whole list, and no setting treats it as a document."""
    is_plain = node.on_error is OnError.FAIL and node.when_empty in (None, WhenEmpty.RUN)
    return node.spec.per == "list" and is_plain and not (node.undo or node.config.in_verify)


def _has_one_origin(sequence: Sequence) -> bool:
    """Return whether all documents descend from the same input of the innermost block."""
    block = sequence.parent
    if not isinstance(block, Scope):
        return block is None
    return len(block.inputs) == 1 or (isinstance(block, Foreach) and block.size == 1)


def _next_documents(run: Run, items: list[Document], start: int) -> tuple[Document, ...]:
    """Return the batch at `start`, or else the siblings up to the next batch."""
    first = items[start]
    if is_batch(first):
        return (first,)
    parent = _parent_of(first)
    following = items[start : start + run.limits.batch_size.short_list_max]
    return tuple(
        takewhile(lambda item: not is_batch(item) and _parent_of(item) == parent, following)
    )


def _parent_of(document: Document) -> str:
    return document.id.rpartition(".")[0]


def _record_in_timeline(run: Run, frame: Batched) -> None:
    failure = frame.failed
    note = StepNote(
        frame.node.path,
        frame.node.type,
        frame.started_at_ms,
        frame.duration_us,
        count_documents(frame.sequence.documents),
        count_documents(frame.outputs),
        error=failure.message if failure else "",
        error_code=failure.code if failure else "",
        detail=frame.detail,
    )
    run.record_in_timeline(frame.sequence, frame.node, note)
