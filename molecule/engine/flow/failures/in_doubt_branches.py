"""Detach an in-doubt document, so that it continues separately on a copy of its frames.

Invariant: every enclosing block knows which of its inputs were detached, so no document runs the
steps after a block twice. A top-level step that takes the whole list waits for the documents
detached before it, so that an aggregate is computed only once. Inside a block, a document that such
a step still needs is not detached.
"""

from collections.abc import Iterator
from functools import partial
from itertools import chain

from molecule.data.lists.document_lists import DocumentList, ancestor, lineage
from molecule.definition.analysis.step_roles import has_sort
from molecule.definition.process.model import StepNode
from molecule.definition.process.subprocess_calls import PROCESS
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import StepNote
from molecule.engine.state.frames import (
    BODY,
    NO_DOCUMENT,
    Block,
    Branches,
    Effects,
    Foreach,
    Paths,
    Repeat,
    Scope,
    Sequence,
    Streamed,
    Try,
    root_of,
    walk,
)
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.errors import BrokenInvariant
from molecule.model.naming.ids import DocumentId


def detach(run: Run, sequence: Sequence, document: Document) -> Sequence:
    """Return a copy of `sequence` and its enclosing frames that holds only `document`.

    The document continues there without the others: through the rest of these steps, then through
    the steps after each enclosing block.
    """
    copy = _copy_with_only(sequence, document)
    sequence.left += 1
    block = sequence.parent
    if block is None:
        if not run.sorted_order and has_sort(sequence.steps[: sequence.index]):
            run.sorted_order = _whole_list(sequence)
        return copy
    if not isinstance(block, Scope):
        raise BrokenInvariant("a document inside verify or undo cannot be detached")
    start = run.lists.ancestor(block.inputs, document)
    above = detach(run, block.sequence, start)
    if not copy.first:
        # Other documents of this list continue elsewhere.
        mark_missing(above, is_wanted=not copy.is_incomplete)
    alone = DocumentList([start])
    inner: Scope
    match block:
        case Foreach():
            copy.name = "0"
            inner = Foreach(above, block.node, alone, 1, 1, block.scope, 1, active={0: copy})
            inner.started_at_ms = block.started_at_ms
        case Try():
            inner = Try(above, block.node, alone, block.scope, block.stage, inner=copy)
            inner.failure = block.failure
            inner.started_at_ms = block.started_at_ms
            inner.caught = _entry_for(block.caught, start)
            inner.uncaught = _entry_for(block.uncaught, start)
            # In `finally`, the body's output for this document moves to the detached branch too.
            outputs = block.outputs
            inner.outputs = run.lists.select(outputs, lambda name: start.id in lineage(name))
            if inner.outputs:
                block.outputs = run.lists.select(
                    outputs, lambda name: start.id not in lineage(name)
                )
        case Repeat():
            inner = Repeat(above, block.node, alone, block.scope, block.round, inner=copy)
            inner.parents, inner.started_at_ms = block.parents, block.started_at_ms
        case Streamed():
            inner = Streamed(
                above, block.node, alone, block.scope, is_last=True, emitted=1, produced=1
            )
            inner.inner, inner.parents = copy, block.parents
            inner.started_at_ms = block.started_at_ms
        case Paths():
            inner = Paths(above, block.node, alone, {}, block.scope, inner=copy)
        case Branches():
            inner = Branches(above, block.node, alone, block.scope, list(block.waiting))
            inner.active[sequence.name] = copy
            inner.parents = block.parents
            inner.started_at_ms = block.started_at_ms
    inner.is_copy = True
    block.detached.add(start.id)
    above.inner = inner
    copy.parent = inner
    return copy


def _whole_list(sequence: Sequence) -> DocumentList:
    """Return the list at the current step. An operation keeps only the outputs of earlier rows."""
    items, inner = sequence.documents.items, sequence.inner
    if isinstance(inner, Effects):
        items = [*inner.outputs, *items[inner.next :]]
    return DocumentList(items)


def _entry_for(failed: DocumentList, document: Document) -> DocumentList:
    entry = failed.find(document.id)
    return DocumentList([entry] if entry is not None else ())


def _copy_with_only(sequence: Sequence, document: Document) -> Sequence:
    first = NO_DOCUMENT
    if sequence.first and sequence.count == 1:
        first = sequence.first if sequence.first in lineage(document.id) else document.id
    return Sequence(
        sequence.steps,
        DocumentList([document]),
        name=sequence.name,
        index=sequence.index,
        error=sequence.error,
        dropped=sequence.dropped,
        first=first,
        is_incomplete=sequence.is_incomplete or sequence.count > 1,
        records=sequence.records,
        incomplete_steps=sequence.incomplete_steps,
        unmapped=sequence.unmapped,
        read_at_ms=sequence.read_at_ms,
    )


def record_block_in_timeline(
    run: Run, block: Scope, output_count: int, failure: Failure | None = None, detail: str = ""
) -> None:
    """Add the timeline entry of a finished block; each detached copy gets its own entry.

    A step that chooses paths has already written its entry when it chose them.
    """
    if isinstance(block, Paths):
        return
    if isinstance(block, Repeat):
        detail = f"rounds: {block.round}"
    if isinstance(block, Try) and block.caught:
        detail = f"failed individually: {len(block.caught)}"
    if isinstance(block, Try) and block.attempt > 1:
        detail = f"retries: {block.attempt - 1}\n{detail}".strip()
    started_at_ms = block.started_at_ms or run.now_ms
    inputs = max(0, block.inputs.count - len(block.detached))
    passing = block.sequence.count - block.inputs.count
    note = StepNote(
        block.node.path,
        block.node.type,
        started_at_ms,
        max(0, run.now_ms - started_at_ms) * 1_000,
        inputs,
        max(0, output_count - passing),
        error=failure.message if failure else "",
        error_code=failure.code if failure else "",
        detail=detail,
    )
    run.record_in_timeline(block.sequence, block.node, note)


def sibling_frames(run: Run, block: Scope) -> list[Scope]:
    """Return the other frames of this block: its original and its detached copies.

    Frames whose sequence has been stopped are omitted.
    """
    own = root_of(block.sequence)
    return [
        part.inner
        for root in run.roots
        if root is not own
        for part in walk(root)
        if isinstance(part.inner, Scope) and part.inner.scope == block.scope and not part.dropped
    ]


def copies_of(run: Run, block: Scope, document: DocumentId) -> list[Scope]:
    """Return the detached copies of the block that are processing this input."""
    return [
        frame
        for frame in sibling_frames(run, block)
        if frame.is_copy and any(item.id == document for item in frame.inputs)
    ]


def rejoin_all(run: Run, block: Scope) -> None:
    """Stop the detached branches on which a failed block's in-doubt inputs were running.

    These documents failed with the rest. The outcome of their effects must still be determined, but
    they continue from this block, not on their detached branches.
    """
    for document in inputs_with_copies(run, block):
        rejoin(run, block, document)


def inputs_with_copies(run: Run, block: Scope) -> list[Document]:
    """Return the inputs that detached copies of the block are processing, in input order."""
    frames = sibling_frames(run, block)
    names = {item.id for frame in frames if frame.is_copy for item in frame.inputs}
    selected = run.lists.select(block.inputs, names.__contains__) if names else ()
    return list(run.lists.documents(selected))


def rejoin(run: Run, block: Scope, document: Document) -> None:
    """Drop an input's detached branches, so that the input continues from this block."""
    copies = copies_of(run, block, document.id)
    if not copies:
        return
    for copy in copies:
        return_outputs(run, copy, block)
    run.drop([root_of(copy.sequence) for copy in copies])
    above: Block | None = block
    while isinstance(above, Scope):
        start = ancestor(above.inputs, document)
        if not copies_of(run, above, start.id):
            above.detached.discard(start.id)
        above = above.sequence.parent


def return_outputs(run: Run, ours: Block | None, theirs: Block | None) -> None:
    """Move pending `try` outputs from a detached branch to another copy of the same blocks.

    A document that is detached inside `finally` takes its output from the `try` body with it. That
    output moves from `ours` and its enclosing blocks to the matching blocks of `theirs`.
    """
    while isinstance(ours, Scope) and isinstance(theirs, Scope):
        if isinstance(ours, Try) and isinstance(theirs, Try) and ours.outputs:
            if run.load is None:
                _move_outputs(run, ours, theirs)
            else:
                run.with_batches(ours.node, partial(_move_outputs, run, ours, theirs))
        ours, theirs = ours.sequence.parent, theirs.sequence.parent


def _move_outputs(run: Run, ours: Try, theirs: Try) -> None:
    merged = run.lists.reinsert(theirs.inputs, theirs.outputs.items, ours.outputs)
    theirs.outputs, ours.outputs = DocumentList(merged), DocumentList()


def must_wait_for_detached(run: Run, sequence: Sequence) -> bool:
    """Return True if the next step takes the whole list and must wait for detached documents.

    The last branch to arrive merges all documents into one list, which then continues.
    """
    if len(run.roots) == 1 or sequence.parent is not None:
        return False
    if not _takes_whole_list(sequence.steps[sequence.index]):
        return False
    others = [root for root in run.roots if root is not sequence and _is_active(root)]
    if any(root.index < sequence.index for root in others):
        return True
    here = [one for one in others if one.index == sequence.index and one.inner is None]
    first, *more = (root for root in run.roots if root is sequence or root in here)
    if more:
        alone = chain.from_iterable(root.documents for root in more)
        first.documents = DocumentList(
            run.lists.reinsert(DocumentList(run.inputs), first.documents.items, alone)
        )
        run.drop(more)
    if first is not sequence and first not in run.deferred_roots:
        run.ready.append(first)
    return first is not sequence


def is_needed_by_list_step(sequence: Sequence) -> bool:
    """Return True if a later step in an enclosing block takes this document along with others.

    A top-level step counts only after a `sort`, because a detached document rejoins in input order.
    The end of a block counts after a `sort` in that block.
    """
    has_others = False
    while isinstance(block := sequence.parent, Scope):
        has_others = has_others or sequence.count > 1
        if has_others and any(map(_takes_whole_list, sequence.steps[sequence.index + 1 :])):
            return True
        if has_others and has_sort(sequence.steps[: sequence.index]):
            return True
        has_others = has_others or block.inputs.count > 1
        if has_others and any(map(_takes_whole_list, _later_paths(block))):
            return True
        sequence = block.sequence
    earlier, later = sequence.steps[: sequence.index + 1], sequence.steps[sequence.index + 1 :]
    has_others = has_others or sequence.count > 1
    return has_others and has_sort(earlier) and any(map(_takes_whole_list, later))


def _later_paths(block: Scope) -> Iterator[StepNode]:
    """Yield the steps that the block may still run on its inputs after the current path."""
    names = list(block.node.paths)
    match block:
        case Branches():
            names = block.waiting
        case Try():
            names = [name for name in names if name not in (BODY, PROCESS, block.stage)]
        case Foreach() | Paths() | Streamed():
            names = []
    return chain.from_iterable(block.node.paths[name] for name in names)


def wake_waiting_roots(run: Run, ended: Sequence) -> None:
    """Wake a branch that may have been waiting at a whole-list step for the branch `ended`.

    Detached branches of earlier attempts are not woken, because they check for themselves when they
    resume. Waking one early would start it in the middle of an effect, which would be sent twice.
    """
    if len(run.roots) == 1:
        return
    rest = [root for root in run.roots if root is not ended and _is_active(root)]
    waiting = [root for root in rest if root.inner is None and root not in run.deferred_roots]
    if waiting:
        # The other roots are either at the same step and merge with this one, or wait for it.
        run.ready.append(min(waiting, key=lambda root: root.index))


def _is_active(root: Sequence) -> bool:
    if root.dropped or root.index >= len(root.steps):
        return False
    return root.inner is not None or bool(root.documents)


def _takes_whole_list(step: StepNode) -> bool:
    """Return True if the step, or one nested in it outside a `foreach`, takes the whole list."""
    if step.spec.per == "list":
        return step.kind != "operation" and not step.capabilities.sees_each
    if step.capabilities.writes_jointly or step.reads_once:
        return True
    inside = () if step.spec.per == "block:each" else chain(*step.paths.values())
    return any(map(_takes_whole_list, inside))
