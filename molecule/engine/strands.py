"""Detach an in-doubt document, so that it continues separately on a copy of its frames.

Invariant: every enclosing block knows which of its inputs were detached, so no document runs the
steps after a block twice. A top-level step that takes the whole list waits for the documents
detached before it, so that an aggregate is computed only once.
"""

from itertools import chain

from molecule.definition.definition import StepNode
from molecule.engine.documents import DocumentList, ancestor, lineage, put_back
from molecule.engine.failures import Failure
from molecule.engine.frames import (
    NOBODY,
    Block,
    Branches,
    Foreach,
    Paths,
    Repeat,
    Scope,
    Sequence,
    Try,
    root_of,
    within,
)
from molecule.engine.instructions import StepNote
from molecule.engine.missing import miss_one
from molecule.engine.run import Run
from molecule.engine.streamed import Streamed
from molecule.model.document import Document
from molecule.model.errors import BrokenInvariant
from molecule.model.ids import DocumentId


def strand(sequence: Sequence, document: Document) -> Sequence:
    """Return a copy of `sequence` and its enclosing frames that holds only `document`.

    The document continues there without the others: through the rest of these steps, then through
    the steps after each enclosing block.
    """
    copy = _alone(sequence, document)
    block = sequence.parent
    if block is None:
        return copy
    if not isinstance(block, Scope):
        raise BrokenInvariant("a document inside verify or undo cannot be detached")
    start = ancestor(block.inputs, document)
    above = strand(block.sequence, start)
    if not copy.first:
        # Other documents of this list continue elsewhere.
        miss_one(above, is_wanted=not copy.lacks)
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
            inner.caught = _of(block.caught, start)
            inner.uncaught = _of(block.uncaught, start)
            # In `finally`, the body's output for this document moves to the detached branch too.
            own = [item for item in block.handed if start.id in lineage(item.id)]
            if own:
                inner.handed = DocumentList(own)
                moved = {item.id for item in own}
                block.handed = DocumentList(i for i in block.handed if i.id not in moved)
        case Repeat():
            inner = Repeat(above, block.node, alone, block.scope, block.round, inner=copy)
            inner.parents, inner.started_at_ms = block.parents, block.started_at_ms
        case Streamed():
            inner = Streamed(above, block.node, alone, block.scope, is_last=True, told=1)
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
    block.apart.add(start.id)
    above.inner = inner
    copy.parent = inner
    return copy


def _of(failed: DocumentList, document: Document) -> DocumentList:
    known = failed.find(document.id)
    return DocumentList([known] if known is not None else ())


def _alone(sequence: Sequence, document: Document) -> Sequence:
    first = NOBODY
    if sequence.first and len(sequence.documents) == 1:
        first = sequence.first if sequence.first in lineage(document.id) else document.id
    return Sequence(
        sequence.steps,
        DocumentList([document]),
        name=sequence.name,
        index=sequence.index,
        error=sequence.error,
        dropped=sequence.dropped,
        first=first,
        lacks=sequence.lacks or len(sequence.documents) > 1,
    )


def tell(run: Run, block: Scope, handed: int, failure: Failure | None = None) -> None:
    """Add the timeline entry of a finished block; each detached copy gets its own entry.

    A step that chooses paths has already written its entry when it chose them.
    """
    if isinstance(block, Paths):
        return
    detail = f"rounds: {block.round}" if isinstance(block, Repeat) else ""
    if isinstance(block, Try) and block.caught:
        detail = f"failed individually: {len(block.caught)}"
    started_at_ms = block.started_at_ms or run.now_ms
    inputs = sum(item.id not in block.apart for item in block.inputs)
    passing = len(block.sequence.documents) - len(block.inputs)
    note = StepNote(
        block.node.path,
        block.node.type,
        started_at_ms,
        max(0, run.now_ms - started_at_ms) * 1_000,
        inputs,
        max(0, handed - passing),
        error=failure.message if failure else "",
        error_code=failure.code if failure else "",
        detail=detail,
    )
    run.note(block.sequence, block.node, note)


def others(run: Run, block: Scope) -> list[Scope]:
    """Return the frames of the same scope under other roots, excluding dropped ones."""
    own = root_of(block.sequence)
    return [
        part.inner
        for root in run.roots
        if root is not own
        for part in within(root)
        if isinstance(part.inner, Scope) and part.inner.scope == block.scope and not part.dropped
    ]


def copies_of(run: Run, block: Scope, document: DocumentId) -> list[Scope]:
    """Return the detached copies of the block that are processing this input."""
    return [
        found
        for found in others(run, block)
        if found.is_copy and any(item.id == document for item in found.inputs)
    ]


def drop_with(run: Run, block: Scope) -> None:
    """Drop the detached branches of a failed block's inputs.

    These documents failed with the rest. The outcome of their effects must still be determined, but
    they continue from this block, not on their detached branches.
    """
    for document in block.inputs:
        rejoin(run, block, document)


def rejoin(run: Run, block: Scope, document: Document) -> None:
    """Drop an input's detached branches, so that the input continues from this block."""
    found = copies_of(run, block, document.id)
    if not found:
        return
    for copy in found:
        hand_back(copy, block)
    run.drop([root_of(copy.sequence) for copy in found])
    above: Block | None = block
    while isinstance(above, Scope):
        start = ancestor(above.inputs, document)
        if not copies_of(run, above, start.id):
            above.apart.discard(start.id)
        above = above.sequence.parent


def hand_back(ours: Block | None, theirs: Block | None) -> None:
    """Move back the output that a `try` in its `finally` had transferred to a detached branch."""
    while isinstance(ours, Scope) and isinstance(theirs, Scope):
        if isinstance(ours, Try) and isinstance(theirs, Try) and ours.handed:
            inputs = theirs.inputs.items
            theirs.handed = DocumentList(put_back(inputs, theirs.handed.items, ours.handed))
            ours.handed = DocumentList()
        ours, theirs = ours.sequence.parent, theirs.sequence.parent


def waits(run: Run, sequence: Sequence) -> bool:
    """Return True if the next step takes the whole list and must wait for detached documents.

    The last branch to arrive merges all documents into one list, which then continues.
    """
    if len(run.roots) == 1 or sequence.parent is not None:
        return False
    if not _takes_all(sequence.steps[sequence.index]):
        return False
    others = [root for root in run.roots if root is not sequence and _goes_on(root)]
    if any(root.index < sequence.index for root in others):
        return True
    here = [one for one in others if one.index == sequence.index and one.inner is None]
    first, *more = (root for root in run.roots if root is sequence or root in here)
    if more:
        alone = chain.from_iterable(root.documents for root in more)
        first.documents = DocumentList(put_back(run.inputs, first.documents.items, alone))
        run.drop(more)
    if first is not sequence and first not in run.later:
        run.ready.append(first)
    return first is not sequence


def look_again(run: Run, ended: Sequence) -> None:
    """Wake the roots that may have been waiting for the root that just ended.

    Detached branches of earlier attempts check for themselves when they resume. If they were
    started earlier, they would be resumed in the middle of an effect and send it twice.
    """
    if len(run.roots) == 1:
        return
    rest = [root for root in run.roots if root is not ended and _goes_on(root)]
    waiting = [root for root in rest if root.inner is None and root not in run.later]
    if waiting:
        # The other roots are either at the same step and merge with this one, or wait for it.
        run.ready.append(min(waiting, key=lambda root: root.index))


def _goes_on(root: Sequence) -> bool:
    if root.dropped or root.index >= len(root.steps):
        return False
    return root.inner is not None or bool(root.documents)


def _takes_all(step: StepNode) -> bool:
    """Return True if the step, or one nested in it outside a `foreach`, takes the whole list."""
    if step.spec.per == "list":
        return step.kind != "operation" and not getattr(step.component, "sees_each", False)
    inside = () if step.spec.per == "block:each" else chain(*step.paths.values())
    return any(map(_takes_all, inside))
