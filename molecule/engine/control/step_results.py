"""Apply the outcome of a step's call to the execution: counts, `$parent`, `on_error` and `stop`.

Documents in memory, batches and streamed records all pass through `apply`.
"""

from dataclasses import replace
from itertools import takewhile

from molecule.data.lists.document_lists import DocumentList
from molecule.engine.accounting import timeline
from molecule.engine.flow import (
    early_return,
    step_outcomes,
)
from molecule.engine.flow.failures import lone_failures
from molecule.engine.protocol.events import SELECTED, StepOutcome
from molecule.engine.state.frames import (
    Running,
    Sequence,
    Streamed,
)
from molecule.engine.state.run_state import Run
from molecule.model.document import Document


def apply(run: Run, frame: Running | Streamed, outcome: StepOutcome) -> bool:
    """Return True if the outcome's documents move on. Otherwise the step has ended."""
    frame.bypassed += outcome.bypassed
    frame.produced += outcome.produced
    if outcome.failed and frame.failed is None:
        frame.failed = outcome.failed[0].failure
    if outcome.ends:
        timeline.record(run, frame)
        early_return.stop(run, frame.sequence)
        return False
    if outcome.parents:
        _register_parents(run, frame.sequence, outcome.parents)
    if (outcome.failed or frame.sequence.unread) and not _apply_on_error(run, frame, outcome):
        timeline.record(run, frame)
        return False
    if frame.node.capabilities.claims_keys and isinstance(frame, Running):
        _end_duplicates(run, frame, outcome)
    if _is_abandoned(frame):
        timeline.record(run, frame)
        return False
    return True


def _is_abandoned(frame: Running | Streamed) -> bool:
    """Return whether a limit has ended a long list. A short one keeps all its dead letters."""
    return frame.sequence.dropped and isinstance(frame, Running) and frame.in_batches


def _register_parents(run: Run, sequence: Sequence, parents: list[Document]) -> None:
    has_undo = run.has_store and any(step.undo for step in run.process.definition.all_steps())
    for parent in run.lists.documents(parents) if has_undo else parents:
        run.register_parent(sequence, parent)


def _apply_on_error(run: Run, frame: Running | Streamed, outcome: StepOutcome) -> bool:
    """Handle the unreadable records and the failed documents; return False if the step fails."""
    sequence, node = frame.sequence, frame.node
    step_outcomes.dead_letter_unread(run, sequence)
    if sequence.dropped:
        return False
    rows = outcome.failed
    if isinstance(frame, Running) and (cause := lone_failures.call_failure(run, frame, rows)):
        node, rows = replace(node, has_default_on_error=False), [cause]
    for row in rows:
        continuing = step_outcomes.apply_on_error(run, sequence, node, row.document, row.failure)
        if continuing is None or _is_abandoned(frame):
            if node.spec.returns and isinstance(frame, Running):
                _return_rows_before(run, frame, outcome, row.document)
            return False
    return True


def _end_duplicates(run: Run, frame: Running, outcome: StepOutcome) -> None:
    """Keep the rows whose keys were taken from the other paths of the enclosing blocks."""
    sequence, failed = frame.sequence, {row.document.id for row in outcome.failed}
    kept = run.lists.ids(outcome.onward)
    following = next(kept, None)
    for name in run.lists.ids(sequence.documents.items[frame.next : frame.next + frame.taken]):
        if name == following:
            following = next(kept, None)
        elif name not in failed:
            step_outcomes.mark_lost(sequence, Document(name, None), is_wanted=True)
            if sequence.parent is None:
                return


def _return_rows_before(run: Run, frame: Running, outcome: StepOutcome, failed: Document) -> None:
    """Return the rows that had reached a `return` step before the row that failed it."""
    inputs = frame.sequence.documents
    selected = [*frame.routed.get(SELECTED, ()), *outcome.routed.get(SELECTED, ())]
    if inputs.has_batches:
        position = run.lists.index(inputs).origin
        earlier = run.lists.select(selected, lambda name: position(name) < position(failed.id))
    else:
        before = DocumentList(takewhile(lambda one: one.id != failed.id, inputs))
        earlier = run.lists.select(selected, before.find_ancestor)
    if earlier:
        early_return.on_return_step(run, frame.sequence, earlier.items)
