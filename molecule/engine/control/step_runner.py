"""Run a sequence's current step, whether its input is in memory, in batches or streamed.

A step is a series of calls (`step_calls.py`). Each gives a `StepOutcome`, which `step_results.py`
applies. A list in memory takes one call. A step that works row by row gets one batch per call, so a
checkpoint can fall between any two. An operation's requests are sent by `operations/effects.py`.
"""

from functools import partial

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StepNode
from molecule.engine.accounting import timeline
from molecule.engine.control import (
    blocks,
    step_calls,
    step_results,
    streaming,
    unpacking,
)
from molecule.engine.flow import (
    block_results,
    early_return,
    selection,
    step_contexts,
    step_outcomes,
    variable_access,
    whole_list_operations,
)
from molecule.engine.flow.completeness import step_warnings
from molecule.engine.flow.failures import error_catching
from molecule.engine.operations import effects, request_accounting, restored_writes, waits
from molecule.engine.operations.batching import batch_writes, joint_writes
from molecule.engine.protocol.events import SELECTED, BatchesRan, StepOutcome, StepRan
from molecule.engine.protocol.failures import Failure
from molecule.engine.recovery import repeated_changes
from molecule.engine.state.frames import (
    Compensation,
    Effects,
    Running,
    Sequence,
    is_in_loop_batch,
)
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import progress, windows
from molecule.model.effect import ErrorClass


def start(run: Run, sequence: Sequence, node: StepNode, *, is_loose: bool) -> None:
    """Start the step. With `is_loose`, its input is long enough to be packed into batches."""
    if node.kind == "operation" and (failure := whole_list_operations.partial_list(run, node)):
        run.fail_step(sequence, failure)
        return
    in_batches = False
    if is_loose or (run.load is not None and sequence.documents.has_batches):
        if unpacking.needs_documents(sequence, node):
            if not unpacking.unpack(run, sequence, node):
                return
        elif is_loose:
            sequence.documents = windows.packed(run, sequence.documents)
        in_batches = sequence.documents.has_batches and unpacking.is_called_with_batches(run, node)
    if in_batches:
        _start_calls(run, sequence, node, in_batches=True)
    elif node.kind == "operation":
        if node.spec.per != "list" or _join_list(run, sequence, node):
            _start_requests(run, sequence, node)
    elif streaming.should_stream(sequence):
        streaming.start(run, sequence)
    elif node.spec.keeps and step_calls.carry(run, sequence, node):
        _start_as_batches(run, sequence, node)
    else:
        _start_calls(run, sequence, node, in_batches=False)


def resume(run: Run, frame: Running) -> None:
    """Continue a restored step after its last finished batch, or start it again if it has none."""
    if frame.next or frame.failure is not None:
        _proceed(run, frame)
    else:
        frame.sequence.inner = None
        run.ready.append(frame.sequence)


def on_ran(run: Run, frame: Running, event: StepRan | BatchesRan) -> None:
    """Handle the result of one call."""
    sequence, node = frame.sequence, frame.node
    if not may_continue(run, sequence):
        return
    needs_store = frame.in_batches or (run.load is not None and sequence.documents.has_batches)
    if needs_store and not run.has_store:
        run.with_batches(node, partial(on_ran, run, frame, event))
        return
    frame.duration_us += event.duration_us
    outcome = step_calls.outcome_of(run, frame, event)
    if isinstance(outcome, Failure):
        _on_call_failed(run, frame, outcome)
        return
    if outcome.pauses and frame.in_batches:
        _start_again_in_memory(run, frame)
        return
    variable_access.apply_changes(run, event.call)
    if outcome.pauses:
        waits.start(run, frame)  # It writes the timeline entry when the documents continue.
        return
    if node.kind == "operation":
        # The output depends on the cluster's state, so no request may use it before a checkpoint.
        run.progress.results += 1
        run.progress.effects = run.progress.results
        repeated_changes.on_compared(run, node, outcome.repeats)
        frame.question = outcome.question
    if node.capabilities.only_logs and is_in_loop_batch(sequence):
        timeline.record_lines(run, frame, event.notes)
    elif event.notes or outcome.answers:
        for note in event.notes if node.capabilities.drops_unmatched else ():
            if note.endswith(step_warnings.UNMATCHED_KEYS):
                step_warnings.report(run, node, note, step_warnings.UNMATCHED_KEYS)
        notes = (frame.detail, *event.notes, *step_outcomes.respond(run, outcome.answers))
        if len(frame.detail) <= run.limits.timeline_text_length_max:
            frame.detail = "\n".join(filter(None, notes))
    _move_on(run, frame, outcome)


def bypass(run: Run, sequence: Sequence, node: StepNode) -> None:
    """Pass an operation's documents on unchanged, as if its `when` were false for all of them."""
    sequence.inner = frame = Effects(sequence, node, started_at_ms=run.now_ms)
    request_accounting.count(run, frame, "received", sequence.count)
    request_accounting.count(run, frame, "bypassed", sequence.count)
    run.complete(sequence, sequence.documents)


def waits_to_claim(run: Run, sequence: Sequence, *, is_loose: bool) -> bool:
    """Return True while the long input of a step that claims keys is not committed.

    A new owner could otherwise read the rows in another order, and drop them as duplicates.
    """
    is_claim = sequence.steps[sequence.index].capabilities.claims_keys and run.facts.has_key_sets
    return (
        is_claim and (is_loose or sequence.documents.has_batches) and run.waits_for_commit(sequence)
    )


def may_continue(run: Run, sequence: Sequence) -> bool:
    """Return False if the sequence was dropped or the execution is closing.

    The steps of `verify` and `undo` still run in a closing execution.
    """
    if sequence.dropped:
        return False
    return not run.is_closing or _is_in_verify_or_undo(sequence)


def _start_calls(run: Run, sequence: Sequence, node: StepNode, *, in_batches: bool) -> None:
    is_whole = node.kind == "operation" and node.spec.per == "list"
    if is_whole and (failure := whole_list_operations.incomplete(sequence, node)):
        run.fail_step(sequence, failure)
    elif node.is_block and selection.takes_all(run, node) and not block_results.into_field(node):
        blocks.start(run, sequence, node, sequence.documents, DocumentList())
    else:
        _proceed(run, Running(sequence, node, in_batches, started_at_ms=run.now_ms))


def _start_as_batches(run: Run, sequence: Sequence, node: StepNode) -> None:
    run.with_batches(node, partial(_start_calls, run, sequence, node, in_batches=True))


def _start_requests(run: Run, sequence: Sequence, node: StepNode) -> None:
    sequence.inner = operation = Effects(sequence, node, started_at_ms=run.now_ms)
    operation.batching = batch_writes.batching_for(run, sequence, node)
    operation.joint = joint_writes.initial_state(run, node)
    restored_writes.guard(run, operation)
    request_accounting.count(run, operation, "received", sequence.count)
    effects.proceed(run, operation)


def _join_list(run: Run, sequence: Sequence, node: StepNode) -> bool:
    """Make a short list the one input of its operation; return False if no request follows."""
    is_empty = step_contexts.empty_id_suffix(node) in sequence.documents[0].id
    rejects_rows = run.facts.batches and error_catching.rejects_rows(sequence, node)
    lacks_rows = bool(run.held.missing.get(node.path))
    needs_rows = rejects_rows or (
        run.facts.batches and (lacks_rows or run.ledger.journal is not None)
    )
    if needs_rows and not is_empty and unpacking.takes_whole_batches(node):
        _start_as_batches(run, sequence, node)
        return False
    sequence.is_incomplete |= lacks_rows  # A request has no way to leave out their keys.
    if failure := whole_list_operations.join(sequence, node):
        run.fail_step(sequence, failure)
    return failure is None


def _proceed(run: Run, frame: Running) -> None:
    """Make the next call, or complete the step if its input is exhausted."""
    if frame.next >= len(frame.sequence.documents.items):
        _complete(run, frame)
    elif (outcome := step_calls.call(run, frame)) is not None:
        _move_on(run, frame, outcome)


def _move_on(run: Run, frame: Running, outcome: StepOutcome) -> None:
    if not step_results.apply(run, frame, outcome):
        return
    frame.outputs.extend(outcome.onward)
    for path, documents in outcome.routed.items():
        frame.routed.setdefault(path, DocumentList()).extend(documents)
    frame.next += frame.taken
    if frame.in_batches:
        inputs = frame.sequence.documents
        progress.record_step(run, frame.node, inputs, frame.next, frame.started_at_ms)
    _proceed(run, frame)


def _on_call_failed(run: Run, frame: Running, failure: Failure) -> None:
    """Fail the documents of a call whose error cannot be attributed to one of them."""
    frame.failed = failure
    if frame.failure is None and unpacking.takes_whole_batches(frame.node):
        frame.failure = failure
        _proceed(run, frame)
    else:
        timeline.record(run, frame)
        run.fail_step(frame.sequence, failure)


def _start_again_in_memory(run: Run, frame: Running) -> None:
    """Handle an extension that pauses a row of a batch, although its spec does not set `waits`."""
    sequence, node = frame.sequence, frame.node
    if frame.failed is not None:
        message = f"{node.type} waits in a long list, so its spec must set `waits`"
        failure = Failure(ErrorClass.PERMANENT, "broken_component", message, node.path)
        run.fail_step(sequence, failure)
    elif unpacking.unpack(run, sequence, node):
        _start_calls(run, sequence, node, in_batches=False)


def _complete(run: Run, frame: Running) -> None:
    if frame.question is not None:
        waits.hold_output(run, frame, frame.question)
        return
    sequence, node, outputs = frame.sequence, frame.node, frame.outputs
    is_bypassed = frame.bypassed and frame.bypassed == sequence.count
    if frame.failed is not None or not (node.is_block or is_bypassed):
        timeline.record(run, frame)
    if not frame.routed:
        run.complete(sequence, outputs)
    elif node.is_block:
        blocks.start(run, sequence, node, frame.routed[SELECTED], outputs)
    elif node.spec.returns:
        outputs.extend(early_return.on_return_step(run, sequence, frame.routed[SELECTED].items))
        run.complete_in_order(sequence, outputs)
    else:
        blocks.start_paths(run, sequence, node, frame.routed, outputs)


def _is_in_verify_or_undo(sequence: Sequence) -> bool:
    block = sequence.parent
    while block is not None and not isinstance(block, Effects | Compensation):
        block = block.sequence.parent
    return block is not None
