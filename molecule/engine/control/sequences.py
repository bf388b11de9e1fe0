"""Move documents from step to step, and report the end of a sequence to its parent frame.

Blocks are handled in `blocks.py` and operations in `operations/effects.py`.

Invariant: nothing starts in a dropped sequence or a closing execution, except the steps of `verify`
and `undo`.
"""

from dataclasses import replace
from functools import partial

from molecule.component.contract import Emit, EndExecution, Pause, StepContext
from molecule.data.lists import date_order
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process import step_roles
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.accounting import entries
from molecule.engine.control import blocks, declared_responses, pure_steps, streaming, unpacking
from molecule.engine.flow import (
    block_results,
    body_retries,
    compensation,
    early_return,
    empty_lists,
    error_catching,
    in_doubt_branches,
    located_rows,
    missing_fields,
    step_contexts,
    step_outcomes,
    undelivered_rows,
    variable_access,
    whole_list_operations,
)
from molecule.engine.operations import (
    batch_writes,
    effects,
    joint_writes,
    request_accounting,
    restored_writes,
    waits,
)
from molecule.engine.protocol.events import BatchesRan, Outcome, StepRan
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import RunStep, StepNote
from molecule.engine.recovery import row_identity
from molecule.engine.state.frames import (
    Batched,
    Branches,
    Compensation,
    Effects,
    Foreach,
    Local,
    Paths,
    Repeat,
    Sequence,
    Streamed,
    Try,
)
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import windows
from molecule.model.document import Document, is_batch
from molecule.model.effect import ErrorClass


def advance(run: Run, sequence: Sequence) -> None:
    """Start the sequence's current step, or end the sequence if no step or document is left."""
    if sequence.inner is not None or not may_continue(run, sequence):
        return
    depth = sequence.unmatched_depth
    if depth is not None and row_identity.start_matching(run, sequence, depth):
        return
    is_loose = len(sequence.documents.items) > 1 and _is_loose(run, sequence)
    # Only an execution that has had a long list has progress.
    if is_loose or (
        run.load is not None and (sequence.documents.has_batches or len(run.roots) > 1)
    ):
        if not run.has_store:
            steps = sequence.steps[: sequence.index + 1] or run.steps
            run.with_batches(steps[-1], partial(advance, run, sequence))
            return
        if sequence.documents and sequence.first == sequence.documents[0].id:
            sequence.first = next(run.lists.ids(sequence.documents))
    if sequence.parent is not None:
        error_catching.remove_failed(run, sequence)
    if not sequence.documents.items:
        empty_lists.apply_when_empty(run, sequence)
    if sequence.index >= len(sequence.steps) or not sequence.documents.items:
        _end(run, sequence)
        return
    if in_doubt_branches.must_wait_for_detached(run, sequence):
        return
    if pure_steps.waits_to_claim(run, sequence, is_loose=is_loose):
        return
    if run.variables is not None and not variable_access.enter_step(run, run.variables, sequence):
        return
    node = sequence.steps[sequence.index]
    is_first = sequence.parent is None and not sequence.index
    if is_first and (failure := located_rows.check_input(node, sequence.documents.items)):
        run.fail_step(sequence, failure)
        return
    if run.observer is not None:
        run.observer.step_started(node, sequence.documents, run.variables)
    if run.held.reasons and undelivered_rows.is_held_bookmark(run, node):
        _bypass(run, sequence, node)
        return
    check = missing_fields.checks_of(run.process.definition).get(node.path)
    if check is not None and (failure := missing_fields.check_input(run, sequence, check)):
        run.fail_step(sequence, failure)
        return
    if run.process.definition.retries_bodies:
        if failure := body_retries.check_combined_list(run, sequence, node):
            run.fail_step(sequence, failure)
            return
        body_retries.before_step(run, sequence, node)
    if is_loose or (run.load is not None and sequence.documents.has_batches):
        if unpacking.needs_documents(run, sequence, node):
            if not unpacking.unpack(run, sequence, node):
                return
        elif is_loose:
            sequence.documents = windows.packed(run, sequence.documents)
        if sequence.documents.has_batches and pure_steps.start(run, sequence, node):
            return
    if node.kind == "operation":
        if node.spec.per == "list" and not _join_list(run, sequence, node):
            return
        sequence.inner = operation = Effects(sequence, node, started_at_ms=run.now_ms)
        operation.batching = batch_writes.batching_for(run, sequence, node)
        operation.joint = joint_writes.initial_state(run, node)
        if node.capabilities.needs_date_order and node.when is None and sequence.count > 1:
            parts = partial(entries.parts, run, sequence.documents.items)
            operation.day_first_fields = tuple(
                date_order.day_first(parts, node.capabilities.copied_fields)
            )
        restored_writes.guard(run, operation)
        request_accounting.count(run, operation, "received", sequence.count)
        effects.proceed(run, operation)
        return
    if streaming.should_stream(sequence):
        streaming.start(run, sequence)
    elif node.spec.keeps and pure_steps.carry(run, sequence, node):
        _start_as_batches(run, sequence, node)
    else:
        _start_local(run, sequence, node)


def _bypass(run: Run, sequence: Sequence, node: StepNode) -> None:
    """Pass an operation's documents on unchanged, as if its `when` were false for all of them."""
    sequence.inner = frame = Effects(sequence, node, started_at_ms=run.now_ms)
    request_accounting.count(run, frame, "received", sequence.count)
    request_accounting.count(run, frame, "bypassed", sequence.count)
    run.complete(sequence, sequence.documents)


def _start_as_batches(run: Run, sequence: Sequence, node: StepNode) -> None:
    def start() -> None:
        pure_steps.start(run, sequence, node)

    run.with_batches(node, start)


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


def _is_loose(run: Run, sequence: Sequence) -> bool:
    allowed = run.limits.batch_size.short_list_max
    is_ended = sequence.index >= len(sequence.steps)
    return not is_ended and windows.is_loose(run, sequence, sequence.documents, allowed)


def _start_local(run: Run, sequence: Sequence, node: StepNode) -> None:
    """Start a step on documents in memory. Any batches between them bypass the step."""
    frame, is_block = Local(sequence, node), node.spec.per.startswith("block")
    for place, document in enumerate(sequence.documents.items):
        wanted = not is_batch(document) and step_contexts.should_run(run, sequence, node, document)
        if is_block and wanted is True:
            wanted = block_results.check_input(node, document) or True
        if isinstance(wanted, Failure):
            frame.refused[place] = wanted
        elif wanted:
            frame.chosen.append(place)
    sequence.inner = frame
    if frame.refused and (is_block or not frame.chosen):
        _record_in_timeline(run, frame, None)
    if is_block or not frame.chosen:
        _apply_outcomes(run, frame, ())
    else:
        _run_step(run, frame)


def resume_batched(run: Run, frame: Batched) -> None:
    """Continue a restored step after its last finished batch, or start it again if it has none."""
    if frame.next or frame.failure is not None:
        pure_steps.proceed(run, frame)
    else:
        frame.sequence.inner = None
        run.ready.append(frame.sequence)


def on_batches_ran(run: Run, frame: Batched, event: BatchesRan) -> None:
    """Handle the outcome of a pure step for one batch, or for a whole list with batches."""
    sequence, node = frame.sequence, frame.node
    if not may_continue(run, sequence):
        return
    if not run.has_store:
        run.with_batches(node, partial(on_batches_ran, run, frame, event))
    elif isinstance(event.outputs, Failure) or not event.outputs.pauses:
        pure_steps.on_ran(run, frame, event)
    elif frame.failed is not None:
        message = f"{node.type} waits in a long list, so its spec must set `waits`"
        run.fail_step(
            sequence, Failure(ErrorClass.PERMANENT, "broken_component", message, node.path)
        )
    elif unpacking.unpack(run, sequence, node):
        _start_local(run, sequence, node)


def on_step_ran(run: Run, frame: Local, event: StepRan) -> None:
    """Handle the outcomes of a pure step."""
    if not may_continue(run, frame.sequence):
        return
    if run.load is not None and frame.sequence.documents.has_batches and not run.has_store:
        run.with_batches(frame.node, partial(on_step_ran, run, frame, event))
        return
    variable_access.apply_changes(run, event.call)
    if event.rejected and not isinstance(event.outcomes[0], Failure):
        places = {item.id: place for place, item in enumerate(frame.sequence.documents)}
        frame.refused |= {places[row.document.id]: row.failure for row in reversed(event.rejected)}
        frame.refused = dict(sorted(frame.refused.items()))
        frame.chosen = [place for place in frame.chosen if place not in frame.refused]
    others = [outcome for outcome in event.outcomes if not isinstance(outcome, tuple)]
    if others and any(isinstance(outcome, Pause) for outcome in others):
        # The timeline entry is written when the documents continue.
        waits.start(run, frame, _outcomes_by_index(frame, event.outcomes))
        return
    if event.answers:
        event = declared_responses.checked_step(run, frame.node, event)
    ignored = step_outcomes.respond(run, event.answers) if event.answers else ()
    _record_in_timeline(run, frame, event, "\n".join((*event.notes, *ignored)))
    if others and any(isinstance(outcome, EndExecution) for outcome in others):
        early_return.stop(run, frame.sequence)
        return
    step_outcomes.dead_letter_unread(run, frame.sequence)
    if not frame.sequence.dropped:
        _apply_outcomes(run, frame, event.outcomes)


def _record_in_timeline(run: Run, frame: Local, event: StepRan | None, detail: str = "") -> None:
    """Add the step's timeline entry with its first error, which may come from `when`."""
    results = event.outcomes if event is not None else ()
    duration_us = event.duration_us if event is not None else 0
    failure, output_count = None, 0
    for outcome in (*results, *frame.refused.values()):
        if isinstance(outcome, tuple):
            output_count += len(outcome)
        elif failure is None and isinstance(outcome, Failure):
            failure = outcome
    note = StepNote(
        frame.node.path,
        frame.node.type,
        run.now_ms - duration_us // 1000,
        duration_us,
        len(frame.chosen) + len(frame.refused),
        output_count,
        error=failure.message if failure else "",
        error_code=failure.code if failure else "",
        detail=detail,
    )
    run.record_in_timeline(frame.sequence, frame.node, note)


def may_continue(run: Run, sequence: Sequence) -> bool:
    """Return False if the sequence was dropped or the execution is closing.

    The steps of `verify` and `undo` still run in a closing execution.
    """
    if sequence.dropped:
        return False
    return not run.is_closing or _is_in_verify_or_undo(sequence)


def _run_step(run: Run, frame: Local) -> None:
    sequence, node = frame.sequence, frame.node
    call = variable_access.next_call(run, node)
    documents = tuple(map(sequence.documents.items.__getitem__, frame.chosen))
    if node.spec.per == "list":
        place = step_contexts.NameResolver(run, sequence)
        each = tuple(map(place.names, documents))
        rejects = error_catching.rejects_rows(sequence, node)
        sequence.groups = [] if run.ledger.journal else None
        contexts_of: tuple[StepContext, ...] = (
            StepContext(
                node.path,
                each[0],
                run.process.tables,
                each=each,
                rejected=[] if rejects else None,
                groups=sequence.groups,
            ),
        )
    else:
        contexts_of = step_contexts.for_documents(run, sequence, node, documents)
        if step_outcomes.collects_unread(sequence, node):
            contexts_of = tuple(replace(one, unread=sequence.unread) for one in contexts_of)
    run.call(frame, RunStep(call, node, documents, contexts_of))


def _apply_outcomes(run: Run, frame: Local, results: tuple[Outcome, ...]) -> None:
    """Route each document onward, whether it ran, bypassed the step, or failed in `when`."""
    sequence, node = frame.sequence, frame.node
    onward = DocumentList()
    by_path: dict[str, DocumentList] = {}
    by_index = _outcomes_by_index(frame, results)
    chosen = set(frame.chosen)
    is_plain = node.output.mode is OutputMode.REPLACE and not node.spec.returns
    for place, document in enumerate(sequence.documents.items):
        outcome = by_index.get(place)
        if is_plain and isinstance(outcome, tuple) and len(outcome) == 1:
            (only,) = outcome
            if only.path is None and only.document.id == document.id:
                onward.append(only.document)  # fast path for the common case
                continue
        if outcome is None and place not in chosen:
            onward.append(document)
        if isinstance(outcome, tuple):
            if node.spec.returns:
                emitted = [emit.document for emit in outcome]
                onward.extend(early_return.on_return_step(run, sequence, emitted))
                continue
            if _becomes_parent(run, node, document, outcome):
                run.register_parent(sequence, document)
            outcome = _route_emitted(node, document, outcome, onward, by_path)
        if isinstance(outcome, Failure):
            continuing = step_outcomes.apply_on_error(run, sequence, node, document, outcome)
            if continuing is None:
                return
            onward.extend(continuing)
    if node.spec.per == "list" and results and isinstance(results[0], tuple):
        produced = [emit.document for emit in results[0]]
        run.complete(
            sequence, DocumentList(run.lists.interleave(sequence.documents, onward.items, produced))
        )
    elif node.spec.per.startswith("block"):
        inputs = DocumentList(sequence.documents[place] for place in frame.chosen)
        blocks.start(run, sequence, node, inputs, onward)
    elif by_path:
        blocks.start_paths(run, sequence, node, by_path, onward)
    else:
        run.complete(sequence, onward)


def _becomes_parent(
    run: Run, node: StepNode, document: Document, emitted: tuple[Emit, ...]
) -> bool:
    if emitted:
        return any(emit.document.id != document.id for emit in emitted)
    # A replacement needs `$parent` to delete the old rows of a document that no longer has any.
    whole_lists = run.process.definition.progress.whole_lists
    return any(map(step_roles.needs_all_rows, whole_lists)) and step_roles.may_split(node)


def _outcomes_by_index(frame: Local, results: tuple[Outcome, ...]) -> dict[int, Outcome]:
    by_index: dict[int, Outcome] = dict(frame.refused)
    if frame.node.spec.per != "list":
        by_index.update(zip(frame.chosen, results, strict=False))
    elif results and isinstance(results[0], Failure):
        # A list step fails for all its documents, because the error cannot be attributed to one.
        by_index.update(dict.fromkeys(frame.chosen, results[0]))
    return by_index


def _route_emitted(
    node: StepNode,
    document: Document,
    emitted: tuple[Emit, ...],
    onward: DocumentList,
    by_path: dict[str, DocumentList],
) -> Failure | None:
    """Route the documents emitted for one input to their paths, or else to the next step."""
    routed = step_outcomes.routed(node, document, emitted)
    if isinstance(routed, Failure):
        return routed
    for emit in routed:
        if emit.path is not None and emit.path not in by_path:
            by_path[emit.path] = DocumentList()
        (onward if emit.path is None else by_path[emit.path]).append(emit.document)
    return None


def _end(run: Run, sequence: Sequence) -> None:
    block = sequence.parent
    match block:
        case None:
            in_doubt_branches.wake_waiting_roots(
                run, sequence
            )  # a root has ended, which the committer detects
        case Effects():
            effects.on_verified(run, block, sequence)
        case Compensation():
            compensation.on_entry_compensated(run, block)
        case Streamed():
            streaming.on_batch_ended(run, block, sequence)
        case Paths() | Foreach() | Try() | Repeat() | Branches():
            blocks.on_child_ended(run, block, sequence)


def _is_in_verify_or_undo(sequence: Sequence) -> bool:
    block = sequence.parent
    while block is not None and not isinstance(block, Effects | Compensation):
        block = block.sequence.parent
    return block is not None
