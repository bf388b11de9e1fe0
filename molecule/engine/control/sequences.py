"""Move documents from step to step, and report the end of a sequence to its parent frame.

Each step is started by `step_runner.py`.

Invariant: nothing starts in a dropped sequence or a closing execution, except the steps of `verify`
and `undo`.
"""

from functools import partial

from molecule.component.data_flow import Records
from molecule.engine.accounting import entries
from molecule.engine.control import blocks, step_runner, streaming
from molecule.engine.flow import empty_lists, located_rows, step_contexts, variable_access
from molecule.engine.flow.completeness import (
    missing_fields,
    omitted_lists,
    undelivered_rows,
    unread_records,
)
from molecule.engine.flow.failures import (
    body_retries,
    compensation,
    error_catching,
    in_doubt_branches,
    mapped_documents,
    split_records,
)
from molecule.engine.operations import (
    effects,
    source_checks,
)
from molecule.engine.recovery import row_identity
from molecule.engine.state.frames import (
    Branches,
    Compensation,
    Effects,
    Foreach,
    Paths,
    Repeat,
    Sequence,
    Streamed,
    Try,
)
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import windows


def advance(run: Run, sequence: Sequence) -> None:
    """Start the sequence's current step, or end the sequence if no step or document is left."""
    if sequence.inner is not None or not step_runner.may_continue(run, sequence):
        return
    depth = sequence.unmatched_depth
    if depth is not None and row_identity.start_matching(run, sequence, depth):
        return
    if run.source_rows:
        source_checks.keep_rows(run, sequence)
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
    if run.held.failed_records:
        split_records.remove_parts(run, sequence)
    if not sequence.documents.items:
        empty_lists.apply_when_empty(run, sequence)
    if sequence.index >= len(sequence.steps) or not sequence.documents.items:
        _end(run, sequence)
        return
    if in_doubt_branches.must_wait_for_detached(run, sequence):
        return
    if run.source_rows and source_checks.holds_back_step(run, sequence):
        return
    if step_runner.waits_to_claim(run, sequence, is_loose=is_loose):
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
        step_runner.bypass(run, sequence, node)
        return
    lists = run.process.definition.list_checks.get(node.path)
    if lists and omitted_lists.holds_back_step(run, sequence, lists):
        return
    if failure := unread_records.check(sequence, node):
        run.fail_step(sequence, failure)
        return
    check = missing_fields.checks_of(run.process.definition).get(node.path)
    if check is not None and (failure := missing_fields.check_input(run, sequence, check)):
        run.fail_step(sequence, failure)
        return
    if run.inspect is not None:
        names_of = step_contexts.NameResolver(run, sequence).names
        run.inspect(node, entries.each_document(run, sequence.documents.items), names_of)
    if run.process.definition.retries_bodies:
        if failure := body_retries.check_combined_list(run, sequence, node):
            run.fail_step(sequence, failure)
            return
        body_retries.before_step(run, sequence, node)
    if node.data_flow.records is Records.SPLITS:
        split_records.before_step(run, sequence, node)
    mapped_documents.before_step(run, sequence, node)
    step_runner.start(run, sequence, node, is_loose=is_loose)


def _is_loose(run: Run, sequence: Sequence) -> bool:
    allowed = run.limits.batch_size.short_list_max
    is_ended = sequence.index >= len(sequence.steps)
    return not is_ended and windows.is_loose(run, sequence, sequence.documents, allowed)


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
