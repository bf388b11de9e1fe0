"""Decide which progress an execution must not save, because rows were kept from their writes.

A failed step saves no progress, so only handled errors and `stop` matter here.

Invariant: a cursor, baseline, claim or bookmark passes a row only if that row was
delivered, deliberately filtered or handled, or kept as a dead letter.
"""

from collections.abc import Iterable, Iterator
from itertools import dropwhile, takewhile
from typing import Final

from molecule.data.lists import packed_lists
from molecule.data.lists.document_lists import DocumentList, lineage
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.flow import record_marks, step_contexts
from molecule.engine.flow.completeness import set_aside_rows
from molecule.engine.flow.failures import dead_letter_parents, mapped_documents
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import StepNote
from molecule.engine.state.frames import (
    BODY,
    Branches,
    Foreach,
    Paths,
    Running,
    Scope,
    Sequence,
    Try,
    enclosing_compensation,
)
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.records.record_keys import OFFERED_AGAIN, PROPERTY

_ROW_STATUSES: Final = frozenset(f"http_{status}" for status in (400, 404, 409, 410, 422))
_DEAD_LETTERS: Final = (OnError.DEAD_LETTER, OnError.FAIL_DOCUMENT)


def on_error_applied(
    run: Run, sequence: Sequence, node: StepNode, document: Document, failure: Failure
) -> None:
    """Account for a document whose failure a step's `on_error` handles."""
    frame, is_kept = sequence.inner, node.on_error in _DEAD_LETTERS
    set_aside_rows.on_failed_read(run, node)
    if is_kept:
        on_dead_letter(run, node, document)
    elif node.on_error is OnError.DROP and run.process.definition.progress.whole_lists:
        set_aside_rows.on_dropped(run, node, document, is_row_error=_is_row_error(run, failure))
    if not _has_progress(run) or node.config.in_verify or enclosing_compensation(sequence):
        return
    if isinstance(frame, Scope):
        is_alone = frame.inputs.count == 1 or (isinstance(frame, Try) and bool(frame.uncaught))
    else:
        is_alone = not (isinstance(frame, Running) and frame.failure is not None)
    is_handled = is_kept or (is_alone and _is_row_error(run, failure))
    if is_handled and is_alone and failure.step == node.path:
        return
    continues = node.on_error is OnError.CONTINUE
    is_lost = not is_handled and _skips_write(run, node, failure, continues=continues)
    if _hold(
        run,
        sequence,
        failure,
        [document],
        are_inputs_lost=is_lost,
        is_kept=is_kept,
        is_alone=is_alone,
    ):
        _dead_letter(run, sequence, [document], failure)


def on_dead_letter(run: Run, node: StepNode, document: Document) -> None:
    """Have the next execution output a change of `diff` again, if that is safe."""
    for path, plan in run.process.definition.progress.baselines.items():
        _, is_change, rest = document.id.partition(f"{packed_lists.packed_id('', path)}.")
        if not (plan.resends and is_change):
            continue
        if plan.heirs and PROPERTY not in document.properties:
            run.held.keeps_letters = True
            continue
        later = step_roles.after(run.process.definition.steps, path)
        between, position = takewhile(lambda step: step is not node, later), rest.partition(".")[0]
        if position.isdecimal() and not any(map(step_roles.combines, between)):
            run.held.add_undelivered(path, [int(position)])
        else:
            run.held.reasons.setdefault(path, f"step {node.path} made a dead letter of changes")


def on_caught(
    run: Run, block: Try, catch: str, documents: DocumentList, failure: Failure | None = None
) -> None:
    """Account for the inputs of a catch. Without `failure`, each has its own."""
    node, is_watch = block.node, run.process.definition.trigger.capabilities.delivers_rows_once
    set_aside_rows.on_caught(run, node, catch, documents)
    if not (is_watch or _has_progress(run)) or node.config.in_verify:
        return
    if enclosing_compensation(block.sequence):
        return
    steps = list(step_roles.nested(node.paths[catch]))
    is_kept = any(map(_keeps_documents, steps))
    writes = any(
        step_roles.delivers(step) and not step.capabilities.notifies_people for step in steps
    )
    continues = not any(step.capabilities.ends_path for step in steps)
    is_alone = block.inputs.count == 1 or failure is None
    for cause, failed in _by_failure(run, block, documents, failure):
        is_rejected = cause.error_class is ErrorClass.RAISED
        is_handled = is_kept or (is_alone and (writes or is_rejected) and _is_row_error(run, cause))
        is_lost = not is_handled and _skips_write(run, node, cause, continues=continues)
        is_owed = _hold(
            run,
            block.sequence,
            cause,
            failed,
            are_inputs_lost=is_lost,
            is_kept=is_kept,
            is_alone=is_alone,
        )
        # A catch that raises passes the failure on, to be handled again.
        is_raised = any(step.capabilities.raises_error for step in steps)
        if (is_owed or (is_lost and is_watch)) and not is_raised:
            _dead_letter(run, block.sequence, failed, cause)


def on_path_abandoned(run: Run, path: Sequence) -> None:
    """Account for a path that failed or was stopped while its block continues."""
    for step in step_roles.nested(path.steps[: path.index + 1]):
        _hold_step(run, step, f"path {path.name} did not finish", None)


def on_stop(run: Run, sequence: Sequence, call: Try | None) -> None:
    """Account for a `stop` that ends a called process or, without `call`, the execution."""
    if not _has_progress(run):
        return
    node, steps = sequence.steps[sequence.index], run.process.definition.steps
    skipped, has_others = list(sequence.steps[sequence.index + 1 :]), sequence.count > 1
    started = list(step_roles.before(steps, node.path))
    block = sequence.parent
    while isinstance(block, Scope) and block is not call:
        unfinished = _unfinished_steps(block, node)
        started += step_roles.nested(unfinished)
        skipped += [*unfinished, *block.sequence.steps[block.sequence.index + 1 :]]
        has_others = has_others or block.sequence.count > 1
        block = block.sequence.parent
    if call is not None or run.facts.part_of:
        skipped += [*step_roles.after(steps, node.path), *(() if call else run.steps)]
        has_others = has_others or call is None
    if any(map(step_roles.delivers, step_roles.nested(skipped))):
        for step in started:
            # Stopping the only document of an execution is a way to filter that document.
            if has_others or not step.capabilities.claims_keys:
                _hold_step(
                    run, step, f"step {node.path} stopped before all rows were written", None
                )


def held_variables(run: Run) -> set[str]:
    """Return the persistent variables that must not be saved."""
    steps = run.process.definition.all_steps() if run.held.reasons else ()
    return {
        name for step in steps if step.path in run.held.reasons for name in _positions(run, step)
    }


def is_held_bookmark(run: Run, node: StepNode) -> bool:
    """Return whether the step would move a bookmark in a key table past rows that were skipped."""
    bookmarks = run.process.definition.progress.bookmarks
    return any(node.path in bookmarks[read].puts for read in run.held.reasons if read in bookmarks)


def record_in_timeline(run: Run) -> None:
    """Report each step whose progress is held back, whatever the timeline's limits are."""
    for step in run.process.definition.all_steps():
        if reason := run.held.reasons.get(step.path):
            detail = f"progress held back, because {reason}; the skipped rows will come again"
        elif step.path in run.held.undelivered and not (run.held.keeps_letters or run.is_redrive):
            detail = OFFERED_AGAIN
        else:
            continue
        run.unsent.notes.append(StepNote(step.path, step.type, run.now_ms, 0, 0, 0, detail=detail))


def _hold(
    run: Run,
    sequence: Sequence,
    failure: Failure,
    inputs: Iterable[Document],
    *,
    are_inputs_lost: bool,
    is_kept: bool,
    is_alone: bool,
) -> bool:
    """Hold back the steps whose rows a failure skips, which the sequence's current step handles.

    Returns True if the rows keep their claims, so that only dead letters can deliver them.
    """
    is_owed = False
    handler, steps = sequence.steps[sequence.index], run.process.definition.steps
    earlier = list(step_roles.before(steps, failure.step))
    inside = list(step_roles.nested(handler.paths.get(BODY) or [handler]))
    # Other paths and iterations of the handler were stopped along with the failed one.
    for step in {one.path: one for one in (*earlier, *inside)}.values():
        if not _is_progress(run, step):
            continue
        is_inside = step in inside
        # Rows that were read inside the handler never reach it.
        has_own_rows = is_inside and (
            not step.capabilities.claims_keys or _changes_ids(inside[: inside.index(step)])
        )
        if has_own_rows:
            is_held = is_kept or _skips_write(run, handler, failure, continues=False)
        else:
            is_held = are_inputs_lost
        between = (
            []
            if is_inside
            else [one for one in earlier[earlier.index(step) :] if one not in inside]
        )
        if not is_held or (
            step.capabilities.claims_keys and any(_would_repeat(run, one) for one in between)
        ):
            continue
        if _may_be_half_written(run, step, earlier if is_alone and not has_own_rows else None):
            is_owed = True
            continue
        is_traceable = not (
            has_own_rows or step.effect_key or any(map(step_roles.combines, between))
        )
        is_traceable = is_traceable and not _is_repeated(run, step)
        keys = _effect_keys(run, step, inputs) if is_traceable else None
        _hold_step(run, step, f"step {failure.step} failed ({failure.code})", keys)
    return is_owed and not is_kept


def _would_repeat(run: Run, step: StepNode) -> bool:
    is_keyed = step.once_per is not None or record_marks.covers(run, step.path)
    return step.effect is Effect.ONCE and not is_keyed


def _may_be_half_written(run: Run, dedup: StepNode, passed: list[StepNode] | None) -> bool:
    """Return whether rows may be past a write that has no key, and must not get them again.

    `passed` holds the steps before the failure of a single row.
    """
    plan = run.process.definition.progress
    return any(
        "done" in run.ledger.counts.get(path, ())
        for path in plan.protected.get(dedup.path, ())
        if path in plan.early_writes and not (run.facts.inherits_keys and path in plan.inherited)
        if passed is None or any(one.path == path for one in passed)
    )


def _dead_letter(
    run: Run, sequence: Sequence, documents: Iterable[Document], failure: Failure
) -> None:
    for document in run.lists.documents(documents):
        kept = dead_letter_parents.attach(run, sequence, document)
        run.dead_letter(kept, failure, stood_at=sequence.steps[sequence.index].path, counts=False)
        mapped_documents.on_dead_letter(run, sequence, document)


def _hold_step(run: Run, step: StepNode, reason: str, effect_keys: Iterable[str] | None) -> None:
    if _is_progress(run, step):
        run.held.reasons.setdefault(step.path, reason)
        if step.capabilities.claims_keys:
            run.held.release_claims(effect_keys)


def _effect_keys(run: Run, step: StepNode, documents: Iterable[Document]) -> Iterator[str]:
    """Yield the keys with which these documents, or their ancestors, may have passed a step."""
    scope = step_contexts.key_scope(run, step)
    for name in run.lists.ids(documents):
        yield from (f"{scope}/{ancestor}" for ancestor in lineage(name))


def _skips_write(run: Run, handler: StepNode, failure: Failure, *, continues: bool) -> bool:
    """Return whether a failure keeps rows from a write, given whether they pass the handler."""
    steps = run.process.definition.steps
    inside = list(step_roles.nested(handler.paths.get(BODY) or [handler]))
    # From the outermost loop or fork on, other rows may not have reached even earlier steps.
    skipped = list(
        dropwhile(
            lambda step: (
                step.path != failure.step
                and not (step.spec.per != "block" and step_roles.is_inside(failure.step, step))
            ),
            inside,
        )
    )
    if not continues:
        skipped += step_roles.after(steps, handler.path)
        if not any(map(step_roles.delivers, (*step_roles.before(steps, handler.path), *inside))):
            return True  # Without any write, the execution's result delivers the rows.
    return any(map(step_roles.delivers, skipped))


def _by_failure(
    run: Run, block: Try, documents: DocumentList, shared: Failure | None
) -> Iterator[tuple[Failure, Iterable[Document]]]:
    if shared is not None:
        yield shared, documents
        return
    for document in run.lists.documents(documents):
        if (entry := block.caught.find_ancestor(document.id)) is not None:
            yield failures.from_dict(entry.value), (document,)


def _unfinished_steps(block: Scope, stop: StepNode) -> list[StepNode]:
    """Return the steps of a block that documents on its other paths have yet to finish."""
    paths = block.node.paths
    if isinstance(block, Foreach):
        return list(paths["steps"]) if block.done + 1 < block.items else []
    if not isinstance(block, Paths | Branches):
        return []
    names = [*block.waiting, *(block.active if isinstance(block, Branches) else ())]
    others = (paths[name] for name in names if stop not in step_roles.nested(paths[name]))
    return [step for path in others for step in path]


def _is_row_error(run: Run, failure: Failure) -> bool:
    """Return whether one row caused the failure, and not the target or the rows sent with it."""
    earlier = step_roles.before(run.process.definition.steps, failure.step)
    if any(step.capabilities.packs_rows for step in earlier):
        return False
    return (
        failure.error_class in (ErrorClass.DATA, ErrorClass.RAISED) or failure.code in _ROW_STATUSES
    )


def _keeps_documents(step: StepNode) -> bool:
    return step.capabilities.hands_over or (
        step.capabilities.raises_error and step.on_error in _DEAD_LETTERS
    )


def _changes_ids(steps: Iterable[StepNode]) -> bool:
    return any(step_roles.may_split(step) or step_roles.combines(step) for step in steps)


def _is_repeated(run: Run, step: StepNode) -> bool:
    every = run.process.definition.all_steps()
    return any(
        one.spec.per == "block:rounds" and step_roles.is_inside(step.path, one) for one in every
    )


def _has_progress(run: Run) -> bool:
    if run.has_progress is None:
        run.has_progress = any(
            _is_progress(run, step) for step in run.process.definition.all_steps()
        )
    return run.has_progress


def _is_progress(run: Run, step: StepNode) -> bool:
    bookmarks = run.process.definition.progress.bookmarks.get(step.path)
    has_bookmark = bookmarks is not None and bool(bookmarks.puts or _positions(run, step))
    return has_bookmark or step_roles.saves_progress(step)


def _positions(run: Run, step: StepNode) -> set[str]:
    """Return the persistent variables that select the rows which a step reads."""
    definition = run.process.definition
    bookmarks, state = definition.progress.bookmarks.get(step.path), definition.state
    return set(state.persistent) & bookmarks.variables if bookmarks and state else set()
