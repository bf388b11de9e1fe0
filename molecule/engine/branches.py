"""Run `branch` and `parallel`, which send the same documents down several paths.

The block completes when the required number of paths has ended. In the other paths nothing new
starts, and work in flight is awaited.

Invariant: a document that was detached in one path continues after the block exactly once, when all
of its paths are done.
"""

from collections.abc import Iterable

from molecule.definition.definition import StepNode
from molecule.engine import gathering, strands, undoing
from molecule.engine.documents import DocumentList, Parents, lineage, put_back
from molecule.engine.failures import Failure
from molecule.engine.frames import Block, Branches, Sequence, root_of
from molecule.engine.missing import miss_one
from molecule.engine.run import Run
from molecule.model.document import Document
from molecule.model.ids import DocumentId


def begin(
    run: Run, sequence: Sequence, node: StepNode, inputs: DocumentList, passing: DocumentList
) -> None:
    """Start the first path, or all paths; the documents in `passing` bypass the block."""
    frame = Branches(sequence, node, inputs, run.scope(), list(node.paths), handed=passing)
    frame.started_at_ms = run.now_ms
    sequence.inner = frame
    go_on(run, frame)


def ended(run: Run, block: Branches, child: Sequence) -> None:
    """Record the output of a path that has ended, and continue the block."""
    del block.active[child.name]
    is_kept = child.name == block.node.component.take or gathering.field_of(block.node)
    handed = child.documents if is_kept else ()
    block.ended[child.name] = _joined(block, block.ended.get(child.name), handed)
    go_on(run, block)


def go_on(run: Run, block: Branches) -> None:
    """Start the next paths, or complete the block if enough paths have ended."""
    if block.is_copy and not block.active and _merged(run, block):
        return
    if len(block.ended) >= block.node.component.wanted and not block.is_copy:
        run.drop(block.active.values())
        if run.is_under_way(block.active.values()):
            run.drain(block)
        else:
            _finish(run, block)
        return
    while block.waiting and len(block.active) < block.node.component.at_once:
        name = block.waiting.pop(0)
        missing = block.apart | block.lost
        documents = (item for item in block.inputs if item.id not in missing)
        child = Sequence(block.node.paths[name], DocumentList(documents), block, name)
        block.active[name] = child
        run.ready.append(child)
    if not block.active:
        _finish(run, block)


def path_failed(run: Run, block: Branches, name: str, failure: Failure) -> None:
    """Record a tolerated path failure; the path is removed once nothing in it is in flight."""
    block.failed[name] = failure
    run.drop([block.active[name]])
    run.drain(block)


def leaves(block: Branches) -> list[str]:
    """Return the paths that were dropped because they failed or enough others ended.

    This also applies to a detached branch, whose path may have been copied after it was dropped.
    """
    return [name for name, child in block.active.items() if child.dropped]


def drained(run: Run, block: Branches) -> bool:
    """Remove dropped paths with nothing in flight; return True if no dropped path remains."""
    for name in leaves(block):
        if not run.is_under_way([block.active[name]]):
            undoing.hand_up(run, [block.active[name]])
            del block.active[name]
    return not leaves(block)


def _merged(run: Run, block: Branches) -> bool:
    """Handle a detached branch that ended its path; True if another frame continues for it."""
    (document,) = block.inputs
    others = strands.copies_of(run, block, document.id)
    if others:
        strands.hand_back(block, others[0])
        ours: Block | None = block
        theirs: Block | None = others[0]
        while ours is not None and theirs is not None:
            if isinstance(ours, Branches) and isinstance(theirs, Branches):
                _give(ours, theirs, ours.inputs[0])
            ours, theirs = ours.sequence.parent, theirs.sequence.parent
        run.drop([root_of(block.sequence)])
        return True
    if block.waiting:
        return False
    # While the other documents are still in the block, its other paths may hold this one too.
    return any(not other.is_copy for other in strands.others(run, block))


def _finish(run: Run, block: Branches) -> None:
    undoing.hand_up(run, block.active.values())
    if block.node.component.wanted < len(block.node.paths):
        run.progress.results += 1  # other paths may end first for the next owner
    here: list[Document] = []
    given: list[Branches] = []
    for document in block.inputs:
        others = strands.copies_of(run, block, document.id)
        found = [other for other in others if isinstance(other, Branches)]
        if not found:
            if document.id not in block.apart | block.lost:
                here.append(document)
            continue
        missing = {name for other in found for name in (*other.active, *other.waiting)}
        over = [name for name in block.ended if name not in missing]
        is_lost = any(document.id in one.lost for one in (block, *found))
        if len(over) >= block.node.component.wanted or is_lost:
            here.extend([] if is_lost else [document])
            strands.rejoin(run, block, document)
        else:
            _give(block, found[0], document)
            given.append(found[0])
            miss_one(block.sequence, comes_back=lambda other: isinstance(other, Branches))
    handed = DocumentList(block.handed)
    take = block.node.component.take
    if take:
        for parent in block.parents[take].listed if take in block.parents else ():
            run.split(block.sequence, parent)
        # If an input is still in progress on another branch, its output continues there with it.
        ids = {document.id for document in here}
        taken = block.ended.get(take, DocumentList())
        handed.extend(item for item in taken if _descends(item, ids))
    elif gathering.field_of(block.node):
        handed.extend(gathering.by_path(block.node, here, block.ended))
    else:
        handed.extend(here)
    strands.tell(run, block, len(handed), next(iter(block.failed.values()), None))
    run.complete_in_order(block.sequence, handed)
    for other in given:
        if not other.active:
            go_on(run, other)


def _give(block: Branches, other: Branches, document: Document) -> None:
    """Transfer this block's results and remaining paths for `document` to `other`."""
    for name, handed in block.ended.items():
        own = (item for item in handed if _descends(item, {document.id}))
        other.ended[name] = _joined(other, other.ended.get(name), own)
    for name, known in block.parents.items():
        parents = other.parents.setdefault(name, Parents(of_path=True))
        for parent in list(known.listed):
            if _descends(parent, {document.id}):
                parents.keep(parent)
    other.waiting.extend(name for name in block.waiting if name not in other.waiting)
    other.apart.discard(document.id)
    other.lost |= block.lost & {document.id}


def _descends(document: Document, inputs: set[DocumentId]) -> bool:
    return any(name in inputs for name in lineage(document.id))


def _joined(block: Branches, before: DocumentList | None, more: Iterable[Document]) -> DocumentList:
    """Merge a path's outputs, which arrive in several batches if some were in doubt."""
    if not before:
        return DocumentList(more)
    return DocumentList(put_back(block.inputs.items, before.items, more))
