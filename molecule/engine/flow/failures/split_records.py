"""Set a record aside as a whole if one of its parts fails, such as a line of an order.

The other parts finish the step that they are in, and start no further one.

Invariant: the record has one dead letter, whose redrive starts at the step that has split it.
"""

from collections.abc import Iterator
from functools import partial

from molecule.data.lists.document_lists import lineage
from molecule.definition.analysis.record_safety import bad_records
from molecule.definition.process.model import StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.state.frames import Scope, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId


def before_step(run: Run, sequence: Sequence, node: StepNode) -> None:
    """Keep the input of a step that splits records."""
    if bad_records.splits_records(run.process.definition, node):
        sequence.records = {**sequence.records, node.path: sequence.documents}


def holder_of(sequence: Sequence, split: str) -> Sequence | None:
    """Return the sequence that has the input of the step `split`, which a redrive may lack."""
    return next((one for one in _outward(sequence) if split in one.records), None)


def newly_failed(run: Run, holder: Sequence, split: str, part: Document) -> Document | None:
    """Fail the record of a part, and return that record unless another part has failed before."""
    record = run.lists.ancestor(run.lists.searchable(holder.records[split]), part)
    name = record.id + _iteration(run, holder)
    if name in run.held.failed_records:
        return None
    run.held.failed_records.add(name)
    return record


def remove_parts(run: Run, sequence: Sequence) -> None:
    """Remove the parts of the failed records from the sequence's list."""
    for holder in _outward(sequence):
        if not holder.records:
            continue
        is_whole = partial(_is_whole, run, _iteration(run, holder))
        kept = run.lists.select(sequence.documents, is_whole)
        if kept.count < sequence.documents.count:
            sequence.documents = kept
            mark_missing(sequence)


def _iteration(run: Run, sequence: Sequence) -> str:
    """Return a suffix for ids, because the iterations of a `repeat` use the same ones."""
    return "".join(f" {number}" for number in step_contexts.iterations_at(run, sequence))


def _is_whole(run: Run, suffix: str, name: DocumentId) -> bool:
    return not any(one + suffix in run.held.failed_records for one in lineage(name))


def _outward(sequence: Sequence) -> Iterator[Sequence]:
    yield sequence
    while isinstance(block := sequence.parent, Scope):
        yield (sequence := block.sequence)
