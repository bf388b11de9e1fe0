"""Split stored documents that are larger than memory, one batch of records at a time.

If a `foreach` follows, it processes each batch before the next is read. Otherwise the records
become an ordinary long list.

Invariant: each document has the id it would have if the file were split at once. A position refers
to the current batch by its cursor, so neither memory nor checkpoints grow with the file.
"""

from functools import partial

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.accounting import failures as failure_accounting
from molecule.engine.flow import (
    body_retries,
    error_catching,
    step_accounting,
    step_contexts,
    step_outcomes,
)
from molecule.engine.operations import child_executions
from molecule.engine.protocol.events import PartsRead
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import ReadParts, StepNote
from molecule.engine.state.frames import Sequence, Streamed
from molecule.engine.state.parents import Parents
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import windows
from molecule.formats.streaming_split import START
from molecule.model.document import Document, Stored
from molecule.model.effect import ErrorClass
from molecule.model.records.journal import Kind

BAD_RECORD = "bad_record"
"""The error code of a record that cannot be read."""


def should_stream(sequence: Sequence) -> bool:
    """Return True if the next step splits stored documents."""
    node = sequence.steps[sequence.index]
    if not node.spec.streams or node.output.mode is not OutputMode.REPLACE:
        return False
    return any(type(document.value) is Stored for document in sequence.documents)


def start(run: Run, sequence: Sequence) -> None:
    """Start streaming the first document."""
    node = sequence.steps[sequence.index]
    sequence.inner = block = Streamed(sequence, node, sequence.documents, run.next_scope())
    block.started_at_ms = run.now_ms
    read_next(run, block)


def read_next(run: Run, block: Streamed) -> None:
    """Read the next batch, or complete with the output of the `foreach` if nothing is left."""
    if windows.is_loose(run, block.sequence, block.outputs):
        if not run.has_store:
            run.with_batches(block.node, partial(read_next, run, block))
            return
        block.outputs = windows.packed(run, block.outputs)
    while block.next < len(block.inputs) and _has_failed_input(block):
        block.is_last = True
        _finish_batch(block)
    if block.next >= len(block.inputs):
        _complete(run, block)
        return
    document = block.inputs[block.next]
    continuing: list[Document] | None = [document]
    if not block.cursor.next:
        wanted = step_contexts.should_run(run, block.sequence, block.node, document)
        if isinstance(wanted, Failure):
            continuing = step_outcomes.apply_on_error(
                run, block.sequence, block.node, document, wanted
            )
        if wanted is not True:
            _pass_unsplit(run, block, continuing)
            return
        run.register_parent(block.sequence, document)
    size = child_executions.read_batch_size(run, _next_step(block)) if block.steps else 1
    run.call(block, ReadParts(run.next_number(), block.node, document, block.cursor, size))


def on_batch_read(run: Run, block: Streamed, event: PartsRead) -> None:
    """Handle a batch of records that has been read."""
    if run.is_closing or block.sequence.dropped:
        return
    document, batch = block.inputs[block.next], event.parts
    if isinstance(batch, Failure):
        _pass_unsplit(
            run,
            block,
            step_outcomes.apply_on_error(run, block.sequence, block.node, document, batch),
        )
        return
    run.count_output(block.node, len(batch.documents) + len(batch.bad))
    step_accounting.on_streamed(run, block, batch.documents)
    unread = [bad.document.with_typed(bad.fields or bad.document.value) for bad in batch.bad]
    failure_accounting.on_bad_records(run, block.node, unread, Kind.REJECTED, BAD_RECORD)
    for bad in batch.bad:
        failure = Failure(
            ErrorClass.DATA, BAD_RECORD, bad.reason, block.node.path, details=bad.details
        )
        # Once corrected and redriven, the record continues at the next step like the others.
        run.dead_letter(bad.document, failure, stood_at=_next_step(block).path, counts=True)
        body_retries.on_dead_letter(block.sequence, bad.document)
        step_outcomes.mark_lost(block.sequence, bad.document)
    block.batch_start, block.cursor, block.is_last = block.cursor, batch.cursor, batch.is_last
    if batch.documents:
        _start_batch(run, block, DocumentList(batch.documents))
    else:
        _finish_batch(block)
        read_next(run, block)


def on_batch_ended(run: Run, block: Streamed, child: Sequence) -> None:
    """Continue after the `foreach` has finished the current batch."""
    block.inner = None
    _finish_batch(block)
    block.outputs.extend(child.documents)
    for document in block.parents.listed if child.documents else ():
        run.register_parent(block.sequence, document)
    block.parents = Parents()
    run.wants_commit = run.wants_commit or run.progress.results > run.progress.committed
    read_next(run, block)


def _has_failed_input(block: Streamed) -> bool:
    return error_catching.has_failed_input(block.sequence, block.inputs[block.next])


def _finish_batch(block: Streamed) -> None:
    """Discard the current batch, and move to the next document if it was the last batch."""
    block.batch_start = None
    if block.is_last:
        block.next, block.cursor, block.is_last = block.next + 1, START, False


def _pass_unsplit(run: Run, block: Streamed, continuing: list[Document] | None) -> None:
    """Pass `continuing` to the `foreach` in place of the current document's records.

    This is used if the document bypassed the `split` or failed in it. An empty list skips the
    document, and None means that the whole step has failed.
    """
    if continuing is None:
        return
    block.is_last = True
    if continuing:
        _start_batch(run, block, DocumentList(continuing))
    else:
        _finish_batch(block)
        read_next(run, block)


def _start_batch(run: Run, block: Streamed, documents: DocumentList) -> None:
    block.emitted += len(documents)
    block.inner = Sequence(block.steps, documents, block, "parts")
    run.ready.append(block.inner)


def _next_step(block: Streamed) -> StepNode:
    """Return the step after the `split`, or the `split` itself if it is the last."""
    return block.sequence.steps[: block.sequence.index + 2][-1]


def _complete(run: Run, block: Streamed) -> None:
    sequence = block.sequence
    block.started_at_ms = block.started_at_ms or run.now_ms
    note = StepNote(
        block.node.path,
        block.node.type,
        block.started_at_ms,
        max(0, run.now_ms - block.started_at_ms) * 1_000,
        len(block.inputs),
        block.emitted,
    )
    run.record_in_timeline(sequence, block.node, note)
    if block.emitted and block.steps:
        sequence.index += 1  # skip the `foreach`, which has already processed the records
    run.complete(sequence, block.outputs)
