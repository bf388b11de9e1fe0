"""Start, advance and fail blocks of steps: the paths of a step, `foreach`, `repeat` and `try`.

A block receives its documents when it starts, and completes its step when its last child sequence
has ended.

Invariant: the output is in input order, or in the order that a step inside produced. It never
depends on which child ended first, except in a `foreach` with `ordered: false`.
"""

from functools import partial
from itertools import chain, filterfalse

from molecule.data.lists.document_lists import (
    DocumentList,
    lineage,
)
from molecule.data.lists.list_operations import are_same_batches
from molecule.data.record_journal.journal import Kind
from molecule.definition.analysis.step_roles import has_sort
from molecule.definition.process.model import OnError, OutputMode, StepNode
from molecule.definition.process.subprocess_calls import PROCESS, RETURNS
from molecule.engine.accounting import failures as failure_accounting
from molecule.engine.control import parallel_paths, repeat_loop, source_path
from molecule.engine.flow import block_results, early_return, step_outcomes
from molecule.engine.flow.completeness import delivered_claims, set_aside_rows, undelivered_rows
from molecule.engine.flow.failures import (
    body_retries,
    compensation,
    error_catching,
    in_doubt_branches,
)
from molecule.engine.operations import child_executions, waits
from molecule.engine.operations.batching import loop_batches
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import (
    BODY,
    DELAY,
    FINALLY,
    UNDO,
    Branches,
    Foreach,
    Paths,
    Repeat,
    Scope,
    Sequence,
    Try,
    children,
)
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import windows
from molecule.engine.windowing.continuations import must_defer
from molecule.model.document import count_documents


def start(
    run: Run, sequence: Sequence, node: StepNode, inputs: DocumentList, passing: DocumentList
) -> None:
    """Start a block with `inputs`; the documents in `passing` bypass it unchanged."""
    if node.spec.per != "block:each":
        run.lists.searchable(inputs)
    if not inputs:
        run.complete(sequence, passing)
    elif node.spec.per == "block:paths":
        parallel_paths.start(run, sequence, node, inputs, passing)
    elif node.spec.per == "block:each":
        size, at_once = node.component.size, node.component.at_once
        is_spread = run.facts.spreads and node.component.spread and inputs.count > size
        if is_spread and run.ledger.journal is not None:
            # The journal is read in commit order, so the keys must precede the children's events.
            run.progress.results += 1
        frame = Foreach(
            sequence,
            node,
            inputs,
            size,
            at_once,
            run.next_scope(),
            outputs=passing,
            is_spread=is_spread,
        )
        frame.started_at_ms = frame.ended_at_ms = run.now_ms
        sequence.inner = frame
        start_iterations(run, frame)
    elif node.spec.per == "block:rounds":
        repeat = Repeat(sequence, node, inputs, run.next_scope(), outputs=passing)
        repeat.started_at_ms = run.now_ms
        sequence.inner = repeat
        repeat_loop.start_iteration(run, repeat, inputs)
    else:
        block = Try(sequence, node, inputs, run.next_scope(), outputs=passing)
        block.started_at_ms = run.now_ms
        block.attempt = 1 if node.retries_body else 0
        sequence.inner = block
        first = PROCESS if PROCESS in node.paths else BODY
        _start_stage(run, block, first, inputs, None)
        error_catching.catch_unread(run, block)


def start_paths(
    run: Run,
    sequence: Sequence,
    node: StepNode,
    by_path: dict[str, DocumentList],
    passing: DocumentList,
) -> None:
    """Send documents down the paths of a step, in the order in which the paths are defined."""
    waiting = {name: by_path[name] for name in node.paths if name in by_path}
    inputs = run.lists.searchable(sequence.documents)
    frame = Paths(sequence, node, inputs, waiting, run.next_scope(), outputs=passing)
    if node.on_error is not OnError.FAIL:
        # `on_error` has ended the other inputs, and must not apply to them again if a path fails.
        present = DocumentList(chain(passing, *waiting.values()))
        is_present = run.lists.has_output(inputs, present)
        absent = filterfalse(is_present, run.lists.ids(inputs))
        frame.lost.update(filterfalse(run.lists.searchable(present).find, absent))
    for name in filter(waiting.get, node.spec.closed_paths):
        failure_accounting.set_aside(run, node, waiting[name].items, Kind.CAUGHT, name)
        set_aside_rows.on_rejected(run, node, waiting[name])
    only_routes = node.capabilities.only_routes and inputs.has_batches
    if (
        only_routes
        and node.output.mode is OutputMode.REPLACE
        and node.on_error is not OnError.CONTINUE
    ):
        divided = tuple(chain(passing, *waiting.values()))
        frame.divided = divided if count_documents(divided) == inputs.count else ()
    sequence.inner = frame
    _start_next_path(run, frame)


def on_child_ended(run: Run, block: Scope, child: Sequence) -> None:
    """Continue a block after one of its child sequences has ended."""
    if not isinstance(block, Foreach) and must_defer(run, block):
        run.with_batches(block.node, partial(on_child_ended, run, block, child))
        return
    match block:
        case Paths():
            if child.name not in block.node.spec.closed_paths:
                _add_path_output(run, block, child)
            _start_next_path(run, block)
        case Foreach():
            _item_ended(run, block, child)
        case Try():
            _retry_or_end_stage(run, block, child)
        case Repeat() if block.node.component.feeds_back:
            _feedback_iteration_ended(run, block, child)
        case Repeat():
            _repeat_iteration_ended(run, block, child)
        case Branches() if failure := source_path.incomplete(block, child):
            del block.active[child.name]
            _fail(run, block, failure)
        case Branches():
            parallel_paths.on_path_ended(run, block, child)


def resume(run: Run, block: Scope) -> None:
    """Resume a block that was restored from a checkpoint."""
    if block.failing is not None:
        run.drain(block)
        return
    match block:
        case Foreach():
            start_iterations(run, block)
        case Branches():
            if not block.active:
                parallel_paths.advance(run, block)
            elif parallel_paths.dropped_paths(block):
                # Check the block only after all its frames have resumed, because its in-doubt
                # effects are not discovered until then.
                run.drain(block)
        case Paths() | Try() | Repeat():
            pass  # their only child is resumed separately


def start_iterations(run: Run, block: Foreach) -> None:
    """Start `foreach` iterations up to the concurrency limit; complete the block if none remain."""
    while len(block.active) < block.at_once and block.next < block.items and not block.batch:
        number, count = block.next, loop_batches.next_count(run, block)
        if count > 1 and block.active:
            return
        is_unloaded = block.inputs.has_batches and (count > 1 or number not in block.loaded)
        is_loose = windows.is_loose(run, block.sequence, block.outputs, 1 if is_unloaded else 0)
        if (is_unloaded or is_loose) and not run.has_store:
            run.with_batches(block.node, partial(start_iterations, run, block))
            return
        if is_loose:
            block.outputs = windows.packed(run, block.outputs)
        if count > 1:
            item = loop_batches.start(run, block, count)
        else:
            if is_unloaded:
                windows.load_iterations(run, block)
            start = number * block.size
            item = DocumentList(
                block.loaded.get(number) or block.inputs.between(start, start + block.size)
            )
        block.next += count
        if block.is_spread:
            child = child_executions.iteration_sequence(run, block, item, str(number))
        else:
            child = Sequence(block.steps, item, block, str(number))
        block.active[number] = child
        run.ready.append(child)
    if not block.active:
        _complete(run, block)


def on_failure(run: Run, block: Scope, failure: Failure) -> None:
    """Handle the failure of a whole step inside the block, once nothing in it is in flight."""
    if must_defer(run, block):
        run.with_batches(block.node, partial(on_failure, run, block, failure))
        return
    delivered_claims.on_block_failed(run, block)
    run.lists.searchable(block.inputs)
    if (
        isinstance(block, Try)
        and error_catching.catches_per_document(block)
        and not error_catching.spares_documents(block, failure)
    ):
        compensation.move_to_enclosing(run, children(block))
        error_catching.catch_all(run, block, failure, early_return.returned_inputs(run, block))
        _retry_or_end_stage(run, block, Sequence((), DocumentList(), block, block.stage))
        return
    in_doubt_branches.rejoin_all(run, block)
    compensation.move_to_enclosing(run, children(block))
    if isinstance(block, Try) and failure.code == early_return.STOPPED:
        _stage_ended(run, block, Sequence((), DocumentList(), block, block.stage))
    elif not isinstance(block, Try) or not compensation.start_for_body(run, block, failure):
        _handle_failure(run, block, failure)


def _handle_failure(run: Run, block: Scope, failure: Failure) -> None:
    if isinstance(block, Try) and block.stage != FINALLY:
        catch = error_catching.catch_for(block, failure)
        if catch and body_retries.may_retry_all(block) and (left := _remaining_inputs(run, block)):
            waits.resume(run, body_retries.schedule(run, block, left))
            return
        if catch is not None and not _all_inputs_returned(run, block):
            run.count_caught(block.node)
            remaining = _remaining_inputs(run, block)
            error_catching.report_caught(run, block, remaining, failure)
            failure_accounting.on_caught(run, block, remaining.items, failure.code)
            undelivered_rows.on_caught(run, block, catch, remaining, failure)
            _start_stage(run, block, catch, remaining, failure)
            return
        block.failure = failure
        if FINALLY in block.node.paths:
            _start_stage(run, block, FINALLY, _remaining_inputs(run, block), failure)
            return
    _fail(run, block, failure)


def _add_path_output(run: Run, block: Paths, child: Sequence) -> None:
    if not has_sort((block.node,)):
        block.outputs.extend(child.documents)
        return
    inputs, outputs = block.inputs, child.documents.items
    ordered = outputs if has_sort(child.steps) else run.lists.in_input_order(inputs, outputs)
    block.outputs = DocumentList(run.lists.interleave(inputs, block.outputs.items, ordered))


def _start_next_path(run: Run, block: Paths) -> None:
    if not block.waiting:
        _complete(run, block)
        return
    name = next(iter(block.waiting))
    block.inner = Sequence(block.node.paths[name], block.waiting.pop(name), block, name)
    run.ready.append(block.inner)


def _item_ended(run: Run, block: Foreach, child: Sequence) -> None:
    number = int(child.name)
    del block.active[number]
    if not block.node.component.passes_output:
        child.documents = DocumentList()
    count = loop_batches.finish(run, block)
    if block.node.component.ordered and count == 1:
        block.early[number] = child.documents
    else:
        block.outputs.extend(child.documents)
        block.done += count
    while block.done in block.early:
        block.outputs.extend(block.early.pop(block.done))
        block.done += 1
    if run.progress.results > run.progress.committed and block.next < block.items:
        run.wants_commit = True
    start_iterations(run, block)


def _repeat_iteration_ended(run: Run, block: Repeat, child: Sequence) -> None:
    remaining = _remaining_inputs(run, block)
    if child.name == DELAY:
        repeat_loop.start_iteration(run, block, remaining)
        return
    outcome: bool | Failure | None = not remaining or repeat_loop.is_done(run, block, child)
    if outcome is False:
        outcome = repeat_loop.wait_for_next(run, block, remaining)
    if isinstance(outcome, Failure):
        _fail(run, block, outcome)
    elif outcome:
        block.outputs.extend(child.documents)
        for document in block.parents.listed:
            run.register_parent(block.sequence, document)
        _complete(run, block)


def _feedback_iteration_ended(run: Run, block: Repeat, child: Sequence) -> None:
    if child.name == DELAY:
        repeat_loop.start_iteration(run, block, child.documents)
        return
    unfinished = repeat_loop.output_finished(run, block, child)
    if isinstance(unfinished, Failure):
        _fail(run, block, unfinished)
    elif not unfinished:
        inputs = block.sequence.documents
        block.outputs = DocumentList(run.lists.in_input_order(inputs, block.outputs.items))
        _complete(run, block)
    elif failure := repeat_loop.wait_for_next(run, block, unfinished):
        _fail(run, block, failure)


def _retry_or_end_stage(run: Run, block: Try, child: Sequence) -> None:
    if block.stage == DELAY:
        _start_stage(run, block, BODY, block.retried, None)
    elif failed := body_retries.failed_inputs(run, block):
        _merge_output(run, block, child.documents)
        waits.resume(run, body_retries.schedule(run, block, failed))
    else:
        _stage_ended(run, block, child)


def _stage_ended(run: Run, block: Try, child: Sequence) -> None:
    if block.stage == PROCESS and RETURNS in block.node.paths:
        inputs = block.sequence.documents
        both = run.lists.merge_in_order(inputs, child.documents.items, block.returned.items)
        block.returned = DocumentList()
        _start_stage(run, block, RETURNS, DocumentList(both), None)
        return
    if block.stage == UNDO and block.failure is not None:
        block.stage, failure, block.failure = BODY, block.failure, None
        _handle_failure(run, block, failure)
        return
    undone = DocumentList()
    if block.stage == BODY:
        block.inner = None
        undone = compensation.take_caught_entries(block)
        compensation.move_to_enclosing(run, [block.sequence])
    _merge_output(run, block, block.returned)
    if block.stage != FINALLY:
        _merge_output(run, block, child.documents)
        if undone:
            compensation.start_with(run, block, undone)
            return
        following = error_catching.next_catch(run, block, _failed_inputs(run, block, block.caught))
        if following is not None:
            catch, failed = following
            run.count_caught(block.node, failed.count)
            error_catching.report_caught(run, block, failed)
            failure_accounting.on_caught(run, block, failed.items)
            undelivered_rows.on_caught(run, block, catch, failed)
            _start_stage(run, block, catch, failed, None)
            return
        if FINALLY in block.node.paths:
            # Detached documents run `finally` on their own branch.
            here = run.lists.without(block.inputs, block.detached)
            _start_stage(run, block, FINALLY, here, None)
            return
    if block.failure is not None:
        _fail(run, block, block.failure)
        return
    if block.lost:
        # Remove documents that the body had output but that then failed individually in `finally`.
        lost = block.lost.ids
        block.outputs = run.lists.select(block.outputs, lambda name: lost.isdisjoint(lineage(name)))
    if _apply_on_error_to_uncaught(run, block):
        _complete(run, block)


def _apply_on_error_to_uncaught(run: Run, block: Try) -> bool:
    """Apply `on_error` to uncaught per-document failures; return False if the step fails."""
    outputs = DocumentList()
    for document in run.lists.documents(_failed_inputs(run, block, block.uncaught)):
        entry = block.uncaught.find_ancestor(document.id)
        if entry is None:
            continue
        failure = failures.from_dict(entry.value)
        continuing = step_outcomes.apply_on_error(
            run, block.sequence, block.node, document, failure
        )
        if continuing is None:
            in_doubt_branches.record_block_in_timeline(run, block, 0, failure)
            return False
        outputs.extend(continuing)
    _merge_output(run, block, outputs)
    return True


def _merge_output(run: Run, block: Try, documents: DocumentList) -> None:
    """Merge the output of a `try` body or catch into the block's output, in input order."""
    if documents:
        inputs = block.sequence.documents
        block.outputs = DocumentList(
            run.lists.merge_in_order(inputs, block.outputs.items, documents.items)
        )


def _start_stage(
    run: Run, block: Try, stage: str, documents: DocumentList, error: Failure | None
) -> None:
    block.stage = stage
    steps = block.node.paths[stage]
    block.inner = Sequence(steps, DocumentList(documents), block, stage, error=error)
    run.ready.append(block.inner)


def _complete(run: Run, block: Scope) -> None:
    if must_defer(run, block):
        run.with_batches(block.node, partial(_complete, run, block))
        return
    if isinstance(block, Try) and block_results.into_field(block.node):
        block.outputs = block_results.with_result(run, block, _remaining_inputs(run, block))
    detail = loop_batches.explanation(run, block) if isinstance(block, Foreach) else ""
    in_doubt_branches.record_block_in_timeline(run, block, block.outputs.count, detail=detail)
    if run.facts.part_of and block.sequence.parent is None:
        run.lost |= block.lost.ids
    if _is_unordered(block):
        run.progress.results += 1  # the next owner may see a different completion order
    if isinstance(block, Paths) and not has_sort((block.node,)):
        is_unchanged = block.divided and are_same_batches(block.divided, block.outputs.items)
        run.complete_in_order(block.sequence, block.inputs if is_unchanged else block.outputs)
    elif block.inputs.count == block.sequence.count or _is_unordered(block):
        run.complete(block.sequence, block.outputs)  # keep the order that its steps produced
    else:
        inputs = block.sequence.documents
        source = run.lists.searchable(block.inputs).find_ancestor
        produced = run.lists.select(block.outputs, source).items
        passed = run.lists.select(block.outputs, lambda name: source(name) is None).items
        run.complete(
            block.sequence, DocumentList(run.lists.merge_in_order(inputs, passed, produced))
        )


def _is_unordered(block: Scope) -> bool:
    return isinstance(block, Foreach) and not block.node.component.ordered


def _fail(run: Run, block: Scope, failure: Failure) -> None:
    # Known limit: with `on_error: dead_letter` or `fail_document`, if part of every document was
    # already returned (`return` after `split`), the failed remainder is not stored.
    in_doubt_branches.record_block_in_timeline(run, block, 0, failure)
    if block.node.on_error is OnError.FAIL and _all_inputs_returned(run, block):
        run.fail_step(block.sequence, failure)
        return
    continued = run.lists.writer()
    for document in run.lists.documents(_remaining_inputs(run, block)):
        continuing = step_outcomes.apply_on_error(
            run, block.sequence, block.node, document, failure
        )
        if continuing is None or run.is_closing:
            return
        continued.extend(continuing)
    # Documents that bypassed the block continue, whatever happened to the others.
    passed = run.lists.select(block.outputs, lambda name: not block.inputs.find_ancestor(name))
    outputs = DocumentList([*continued.finish(), *passed])
    run.complete_in_order(block.sequence, outputs)


def _all_inputs_returned(run: Run, block: Scope) -> bool:
    """Return True if each input, or a document derived from it, has left through `return`.

    `on_error` then has no document to apply to, so the block's failure must propagate instead of
    being lost.
    """
    returned = early_return.returned_documents(run, block.sequence)
    return bool(returned) and all(
        map(early_return.returned_inputs(run, block), run.lists.ids(block.inputs))
    )


def _failed_inputs(run: Run, block: Try, entries: DocumentList) -> DocumentList:
    """Return the inputs that have a failure in `entries`.

    An input of which a piece was returned gets a new id, so that its descendants differ from it.
    """
    if not entries:
        return entries
    gone, is_returned = block.detached | block.lost.ids, early_return.returned_inputs(run, block)
    failed = run.lists.select(block.inputs, lambda name: name not in gone and entries.find(name))
    return run.lists.collect(
        early_return.derived(item, "failed") if is_returned(item.id) else item
        for item in run.lists.documents(failed)
    )


def _remaining_inputs(run: Run, block: Scope) -> DocumentList:
    """Return the inputs that have not failed individually, been detached or been returned."""
    left = run.lists.without(block.inputs, block.detached | block.lost.ids)
    if not early_return.returned_documents(run, block.sequence):
        return left
    is_returned = early_return.returned_inputs(run, block)
    return run.lists.select(left, lambda name: not is_returned(name))
