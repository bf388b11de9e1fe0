"""Split stored documents that are larger than memory, one batch of records at a time.

If a `foreach` follows, it processes each batch before the next is read. Otherwise the records
become an ordinary long list.

Invariant: each document has the id it would have if the file were split at once. A position refers
to the current batch by its cursor, so neither memory nor checkpoints grow with the file.
"""

from functools import partial

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.accounting import timeline
from molecule.engine.control import step_results
from molecule.engine.flow import routing, selection, step_accounting, step_outcomes
from molecule.engine.flow.failures import error_catching
from molecule.engine.operations import child_executions
from molecule.engine.protocol.events import PartsRead, StepOutcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import ReadParts
from molecule.engine.state.frames import Sequence, Streamed
from molecule.engine.state.parents import Parents
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import windows
from molecule.formats.streaming_split import START
from molecule.model.document import Document, Stored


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
    if not block.cursor.next:
        wanted = selection.should_run(run, block.sequence, block.node, document)
        if wanted is not True:
            _pass_unsplit(run, block, wanted or None)
            return
        run.register_parent(block.sequence, document)
    size = child_executions.read_batch_size(run, _next_step(block)) if block.steps else 1
    run.call(block, ReadParts(run.next_number(), block.node, document, block.cursor, size))


def on_batch_read(run: Run, block: Streamed, event: PartsRead) -> None:
    """Handle a batch of records that has been read."""
    if run.is_closing or block.sequence.dropped:
        return
    batch = event.parts
    if isinstance(batch, Failure):
        _pass_unsplit(run, block, batch)
        return
    step_accounting.on_streamed(run, block, batch)
    # Once corrected and redriven, a bad record continues at the next step like the others.
    step_outcomes.dead_letter_streamed(run, block.sequence, batch, _next_step(block).path)
    block.batch_start, block.cursor, block.is_last = block.cursor, batch.cursor, batch.is_last
    outcome = StepOutcome(list(batch.documents), produced=len(batch.documents))
    if step_results.apply(run, block, outcome):
        _pass_on(run, block, outcome.onward)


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


def _pass_unsplit(run: Run, block: Streamed, failure: Failure | None) -> None:
    """Finish the current document, which has failed in the `split` or else bypasses it."""
    outcome = routing.route(block.node, [block.inputs[block.next]], [failure])
    if step_results.apply(run, block, outcome):
        block.is_last = True
        _pass_on(run, block, outcome.onward)


def _pass_on(run: Run, block: Streamed, documents: list[Document]) -> None:
    """Start the `foreach` with these documents, or read on if there are none."""
    if documents:
        block.emitted += len(documents)
        block.inner = Sequence(block.steps, DocumentList(documents), block, "parts")
        run.ready.append(block.inner)
    else:
        _finish_batch(block)
        read_next(run, block)


def _next_step(block: Streamed) -> StepNode:
    """Return the step after the `split`, or the `split` itself if it is the last."""
    return block.sequence.steps[: block.sequence.index + 2][-1]


def _complete(run: Run, block: Streamed) -> None:
    sequence = block.sequence
    timeline.record(run, block)
    if block.emitted and block.steps:
        sequence.index += 1  # skip the `foreach`, which has already processed the records
    run.complete(sequence, block.outputs)
