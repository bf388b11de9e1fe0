"""Stream stored documents that are larger than memory into the following `foreach`.

A batch of records is read, the `foreach` processes it, and then the next batch is read.

Invariant: each document has the id it would have if the file were split at once. A position refers
to the current batch by its cursor, so neither memory nor checkpoints grow with the file.
"""

from molecule.component.parts import START, splits
from molecule.definition.definition import OutputMode, StepNode
from molecule.engine import catching, contexts, outcomes, spreading
from molecule.engine.documents import DocumentList, Parents
from molecule.engine.events import PartsRead
from molecule.engine.failures import Failure
from molecule.engine.frames import Sequence
from molecule.engine.instructions import ReadParts, StepNote
from molecule.engine.run import Run
from molecule.engine.streamed import Streamed
from molecule.model.document import Document, Stored
from molecule.model.effect import ErrorClass

BAD_RECORD = "bad_record"
"""The error code of a record that cannot be read."""


def is_met(sequence: Sequence) -> bool:
    """Return True if the next step splits stored documents for a following `foreach`."""
    node = sequence.steps[sequence.index]
    if not node.spec.streams or node.output.mode is not OutputMode.REPLACE:
        return False
    is_stored = any(isinstance(document.value, Stored) for document in sequence.documents)
    return is_stored and splits(sequence.steps, sequence.index)


def begin(run: Run, sequence: Sequence) -> None:
    """Start streaming the first document."""
    node = sequence.steps[sequence.index]
    sequence.inner = block = Streamed(sequence, node, sequence.documents, run.scope())
    block.started_at_ms = run.now_ms
    go_on(run, block)


def go_on(run: Run, block: Streamed) -> None:
    """Read the next batch, or complete with the output of the `foreach` if nothing is left."""
    while block.next < len(block.inputs) and _is_out(block):
        block.is_last = True
        _turn(block)
    if block.next >= len(block.inputs):
        _complete(run, block)
        return
    document = block.inputs[block.next]
    going: list[Document] | None = [document]
    if not block.cursor.next:
        wanted = contexts.wanted(run, block.sequence, block.node, document)
        if isinstance(wanted, Failure):
            going = outcomes.after_failure(run, block.sequence, block.node, document, wanted)
        if wanted is not True:
            _pass(run, block, going)
            return
        run.split(block.sequence, document)
    size = spreading.read_at_once(run, _foreach(block))
    run.call(block, ReadParts(run.number(), block.node, document, block.cursor, size))


def read(run: Run, block: Streamed, event: PartsRead) -> None:
    """Handle a batch of records that has been read."""
    if run.is_closing or block.sequence.dropped:
        return
    document, found = block.inputs[block.next], event.parts
    if isinstance(found, Failure):
        _pass(run, block, outcomes.after_failure(run, block.sequence, block.node, document, found))
        return
    for bad in found.bad:
        failure = Failure(ErrorClass.DATA, BAD_RECORD, bad.reason, block.node.path)
        # Once corrected and redriven, the record continues at the `foreach` like the others.
        run.dead_letter(bad.document, failure, stood_at=_foreach(block).path, counts=True)
        outcomes.lose(block.sequence, bad.document)
    block.began, block.cursor, block.is_last = block.cursor, found.cursor, found.is_last
    if found.documents:
        _give(run, block, DocumentList(found.documents))
    else:
        _turn(block)
        go_on(run, block)


def ended(run: Run, block: Streamed, child: Sequence) -> None:
    """Continue after the `foreach` has finished the current batch."""
    block.inner = None
    _turn(block)
    block.handed.extend(child.documents)
    for document in block.parents.listed if child.documents else ():
        run.split(block.sequence, document)
    block.parents = Parents()
    run.wants_commit = run.wants_commit or run.progress.results > run.progress.committed
    go_on(run, block)


def _is_out(block: Streamed) -> bool:
    return catching.is_out(block.sequence, block.inputs[block.next])


def _turn(block: Streamed) -> None:
    """Discard the current batch, and move to the next document if it was the last batch."""
    block.began = None
    if block.is_last:
        block.next, block.cursor, block.is_last = block.next + 1, START, False


def _pass(run: Run, block: Streamed, going: list[Document] | None) -> None:
    """Pass the current document to the `foreach` unsplit, or skip it if nothing continues."""
    if going is None:
        return
    block.is_last = True
    if going:
        _give(run, block, DocumentList(going))
    else:
        _turn(block)
        go_on(run, block)


def _give(run: Run, block: Streamed, documents: DocumentList) -> None:
    block.told += len(documents)
    block.inner = Sequence((_foreach(block),), documents, block, "parts")
    run.ready.append(block.inner)


def _foreach(block: Streamed) -> StepNode:
    return block.sequence.steps[block.sequence.index + 1]


def _complete(run: Run, block: Streamed) -> None:
    sequence = block.sequence
    note = StepNote(
        block.node.path,
        block.node.type,
        block.started_at_ms,
        max(0, run.now_ms - block.started_at_ms) * 1_000,
        len(block.inputs),
        block.told,
    )
    run.note(sequence, block.node, note)
    if block.told:
        sequence.index += 1  # skip the `foreach`, which has already processed the records
    run.complete(sequence, block.handed)
