"""Keep the rows that a mapping replaces, so that a repair can pass them through a corrected one.

A cursor or a moved file does not return them again. Work that nothing has disturbed does not pay
for storing them, and a long list is never stored, so a new owner may lack them.

A redrive uses the row if the mapping has changed, or if a lookup needs its fields. It starts after
the last of these steps:

* A read, `split` or script.
* `dedup`, `diff`, a wait, or a step that takes the whole list, other than `filter` and `sort`.
* A write whose result is used, that has `when`, `undo` or `verify.result`, or that is in a block
  which the document has left.

The row is not kept if a write precedes the failed step on one path of a `decision` or `route` after
the mapping. It can also be lost when the execution changes worker, because checkpoints hold it only
for a short list in which a document has failed or waits.

Invariant: a redrive that starts at the place of its stored row gets that row.
"""

from collections.abc import Mapping
from dataclasses import replace

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis.record_safety import repeatable_steps
from molecule.definition.process.model import StepNode
from molecule.engine.state.frames import Scope, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, Stored, is_batch
from molecule.model.encoding import unmapped_rows


def before_step(run: Run, sequence: Sequence, node: StepNode) -> None:
    """Keep the input of the step at which a later dead letter can start again."""
    place = repeatable_steps.kept_places(run.process.definition).get(node.path)
    if place is None:
        return
    rows = sequence.documents
    # The cluster may delete a batch to which neither the input nor a checkpoint refers.
    if not (place and rows.has_batches) or all(x.value.local for x in rows.items if is_batch(x)):
        sequence.unmapped = {**sequence.unmapped, place: rows}


def on_dead_letter(run: Run, sequence: Sequence, document: Document) -> None:
    """Add its row to the dead letter that was just queued for a document of this sequence."""
    letters = run.unsent.dead_letters
    if not letters or letters[-1].document.id != document.id:
        return
    index, node = len(letters) - 1, sequence.steps[min(sequence.index, len(sequence.steps) - 1)]
    restart = repeatable_steps.restart_of(run.process.definition, letters[-1].stood_at)
    if not (restart and restart.is_mapped and (rows := _rows(run, sequence, restart.place))):
        return

    def attach() -> None:
        row, letter = run.lists.ancestor(run.lists.searchable(rows), document), letters[index]
        if row is not document and row.id == document.id and not isinstance(row.value, Stored):
            whole = unmapped_rows.attached(letter.document, row, restart.place)
            letters[index] = replace(letter, document=whole)

    if rows.has_batches:
        run.with_batches(node, attach)
    else:
        attach()


def restored(run: Run, document: Document) -> Document:
    """Return an input without its stored row, or that row if the redrive starts at its place."""
    if (place := unmapped_rows.place_of(document)) is None:
        return document
    row, start = unmapped_rows.row_of(document), run.facts.begins_at
    restart = repeatable_steps.restart_of(run.process.definition, start)
    if restart and (restart.step, restart.place) == (start, place):
        return row
    run.unmapped_inputs = {place: DocumentList([row])}
    return unmapped_rows.detached(document)


def to_checkpoint(sequence: Sequence) -> Mapping[str, DocumentList]:
    """Return the lists that a checkpoint holds once a document has failed or is waiting."""
    return {place: rows for place, rows in sequence.unmapped.items() if not rows.has_batches}


def _rows(run: Run, sequence: Sequence, place: str) -> DocumentList | None:
    while place not in sequence.unmapped and isinstance(block := sequence.parent, Scope):
        sequence = block.sequence
    return sequence.unmapped.get(place) or run.unmapped_inputs.get(place)
