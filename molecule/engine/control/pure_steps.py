"""Run a pure step, or select the input of a block, on a list that contains batches.

A step that works row by row gets one batch per call, so a checkpoint can fall between any two. A
list step gets all batches in one call. All functions must run inside `Run.with_batches`.
"""

from dataclasses import replace
from itertools import takewhile
from typing import Literal

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.control import blocks, declared_responses, unpacking
from molecule.engine.flow import (
    block_results,
    early_return,
    error_catching,
    redriven_variables,
    step_contexts,
    step_outcomes,
    variable_access,
    whole_list_operations,
)
from molecule.engine.protocol.events import SELECTED, BatchesRan, BatchOutcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import RunBatches, StepNote
from molecule.engine.recovery import repeated_changes
from molecule.engine.state.frames import Batched, Branches, Paths, Sequence, Try
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import progress
from molecule.model.document import Document, is_batch


def start(run: Run, sequence: Sequence, node: StepNode) -> bool:
    """Start the sequence's current step; return False if it sends requests or waits instead."""
    is_operation = node.kind == "operation"
    if unpacking.pauses(node) or (is_operation and not unpacking.takes_whole_batches(node)):
        return False
    if node.capabilities.claims_keys and not run.facts.has_key_sets:
        return False
    is_whole = is_operation and node.spec.per == "list"
    if is_whole and (failure := whole_list_operations.incomplete(sequence, node)):
        run.fail_step(sequence, failure)
    elif _is_block(node) and node.when is None and not block_results.into_field(node):
        blocks.start(run, sequence, node, sequence.documents, DocumentList())
    else:
        sequence.inner = frame = Batched(sequence, node, started_at_ms=run.now_ms)
        proceed(run, frame)
    return True


def carry(run: Run, sequence: Sequence, node: StepNode) -> Literal["", "start", "resume"]:
    """Return how a list step, such as `running_total`, shares its state with redrives."""
    if not (run.facts.has_key_sets and node.capabilities.carries_state):
        return ""
    block = sequence.parent
    while isinstance(block, Paths | Try | Branches):
        block = block.sequence.parent
    if block is not None or run.facts.part_of:
        return ""  # Each iteration has a state of its own.
    if redriven_variables.is_redrive(run):
        return "resume"
    rejects = node.on_error in (OnError.DEAD_LETTER, OnError.FAIL_DOCUMENT)
    return "start" if rejects or run.dead_letter_count else ""


def waits_to_claim(run: Run, sequence: Sequence, *, is_loose: bool) -> bool:
    """Return True while the long input of a `dedup` step is not committed.

    A new owner could otherwise read the rows in another order, and drop them as duplicates.
    """
    is_claim = sequence.steps[sequence.index].capabilities.claims_keys and run.facts.has_key_sets
    return (
        is_claim and (is_loose or sequence.documents.has_batches) and run.waits_for_commit(sequence)
    )


def proceed(run: Run, frame: Batched) -> None:
    """Make the next call, or complete the step if its input is exhausted."""
    sequence, node, items = frame.sequence, frame.node, frame.sequence.documents.items
    if frame.next >= len(items):
        _complete(run, frame)
        return
    is_whole = frame.failure is None and unpacking.takes_whole_batches(node)
    if is_whole:  # Release 0.4.0 gave `assert` one batch at a time.
        frame.next, frame.outputs = 0, DocumentList()
    documents = tuple(items) if is_whole else _next_documents(run, items, frame.next)
    frame.taken = len(documents)
    call = variable_access.next_call(run, node)
    context = step_contexts.for_batch(run, sequence, node, documents[0])
    if error_catching.rejects_rows(sequence, node):
        context = replace(context, rejected=[])
    if is_whole and run.ledger.journal is not None:
        sequence.groups = []
        context = replace(context, groups=sequence.groups)
    if step_outcomes.collects_unread(sequence, node):
        context = replace(context, unread=sequence.unread)
    is_shared = step_contexts.share_names(run, sequence, documents)
    names_of = None if is_shared else step_contexts.NameResolver(run, sequence).names
    keeps_parents = run.process.definition.reads_parent
    key_ends = f"{step_contexts.key_scope(run, node)}/", step_contexts.key_suffix(run, sequence)
    run.call(
        frame,
        RunBatches(
            call,
            node,
            documents,
            context,
            is_whole,
            names_of,
            frame.failure,
            keeps_parents,
            key_ends,
            carry=carry(run, sequence, node),
            has_dead_letters=run.dead_letter_count > 0,
            missing_keys=frozenset(run.held.missing.get(node.path, ())),
        ),
    )


def on_ran(run: Run, frame: Batched, event: BatchesRan) -> None:
    """Handle the outcome of one call."""
    sequence, node, outcome = frame.sequence, frame.node, event.outputs
    frame.duration_us += event.duration_us
    if not isinstance(outcome, Failure) and outcome.answers:
        outcome = declared_responses.check(run, node, outcome.answers[0]) or outcome
    if isinstance(outcome, Failure):
        _on_failure(run, frame, outcome)
        return
    if node.kind == "operation":
        # The output depends on the cluster's state, so no request may use it before a checkpoint.
        run.progress.results += 1
        run.progress.effects = run.progress.results
        repeated_changes.on_compared(run, node, outcome.repeats)
    variable_access.apply_changes(run, event.call)
    notes = (frame.detail, *event.notes, *step_outcomes.respond(run, outcome.answers))
    if len(frame.detail) <= run.limits.timeline_text_length_max:
        frame.detail = "\n".join(filter(None, notes))
    frame.bypassed += outcome.bypassed
    if outcome.ends:
        _record_in_timeline(run, frame)
        early_return.stop(run, sequence)
        return
    if not _apply(run, frame, outcome):
        _record_in_timeline(run, frame)
        return
    frame.next += frame.taken
    progress.record_step(run, node, sequence.documents, frame.next, frame.started_at_ms)
    proceed(run, frame)


def _on_failure(run: Run, frame: Batched, failure: Failure) -> None:
    """Fail the documents of a call whose error cannot be attributed to one of them."""
    frame.failed = failure
    if frame.failure is None and unpacking.takes_whole_batches(frame.node):
        frame.failure = failure
        proceed(run, frame)
    else:
        _record_in_timeline(run, frame)
        run.fail_step(frame.sequence, failure)


def _apply(run: Run, frame: Batched, outcome: BatchOutcome) -> bool:
    """Move the documents of one call on; return False if nothing continues."""
    sequence, node = frame.sequence, frame.node
    has_undo = outcome.parents and any(step.undo for step in run.process.definition.all_steps())
    for parent in run.lists.documents(outcome.parents) if has_undo else outcome.parents:
        run.register_parent(sequence, parent)
    step_outcomes.dead_letter_unread(run, sequence)
    if sequence.dropped:
        return False
    for row in outcome.failed:
        frame.failed = frame.failed or row.failure
        continuing = step_outcomes.apply_on_error(run, sequence, node, row.document, row.failure)
        if continuing is None or sequence.dropped:
            if node.spec.returns:
                _return_rows_before(run, frame, outcome, row.document)
            return False
    if node.capabilities.claims_keys:
        _end_duplicates(run, frame, outcome)
    frame.outputs.extend(outcome.onward)
    for path, documents in outcome.routed.items():
        frame.routed.setdefault(path, DocumentList()).extend(documents)
    return not sequence.dropped


def _end_duplicates(run: Run, frame: Batched, outcome: BatchOutcome) -> None:
    """Keep the rows that `dedup` has dropped from the other paths of the enclosing blocks."""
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


def _return_rows_before(run: Run, frame: Batched, outcome: BatchOutcome, failed: Document) -> None:
    """Return the rows that had reached a `return` step before the row that failed it."""
    position = run.lists.index(frame.sequence.documents).origin
    selected = [*frame.routed.get(SELECTED, ()), *outcome.routed.get(SELECTED, ())]
    if earlier := run.lists.select(selected, lambda name: position(name) < position(failed.id)):
        early_return.on_return_step(run, frame.sequence, earlier.items)


def _complete(run: Run, frame: Batched) -> None:
    sequence, node, outputs = frame.sequence, frame.node, frame.outputs
    if frame.failed is not None or not (_is_block(node) or frame.bypassed == sequence.count):
        _record_in_timeline(run, frame)
    if not frame.routed:
        run.complete(sequence, outputs)
    elif _is_block(node):
        blocks.start(run, sequence, node, frame.routed[SELECTED], outputs)
    elif node.spec.returns:
        outputs.extend(early_return.on_return_step(run, sequence, frame.routed[SELECTED].items))
        run.complete_in_order(sequence, outputs)
    else:
        blocks.start_paths(run, sequence, node, frame.routed, outputs)


def _is_block(node: StepNode) -> bool:
    return node.spec.per.startswith("block")


def _next_documents(run: Run, items: list[Document], start: int) -> tuple[Document, ...]:
    """Return the batch at `start`, or else the documents up to the next batch."""
    following = items[start : start + run.limits.batch_size.short_list_max]
    return tuple(takewhile(lambda item: not is_batch(item), following)) or (items[start],)


def _record_in_timeline(run: Run, frame: Batched) -> None:
    failure = frame.failed
    output_count = sum(listed.count for listed in (frame.outputs, *frame.routed.values()))
    note = StepNote(
        frame.node.path,
        frame.node.type,
        frame.started_at_ms,
        frame.duration_us,
        frame.sequence.count - frame.bypassed,
        0 if _is_block(frame.node) else max(output_count - frame.bypassed, 0),
        error=failure.message if failure else "",
        error_code=failure.code if failure else "",
        detail=frame.detail,
    )
    run.record_in_timeline(frame.sequence, frame.node, note)
