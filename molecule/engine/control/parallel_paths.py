"""Run `branch` and `parallel`, which send the same documents down several paths.

The block completes when the required number of paths has ended. In the other paths nothing new
starts, and work in flight is awaited.

Invariant: a document that was detached in one path continues after the block exactly once, when all
of its paths are done.
"""

from collections.abc import Iterable
from functools import partial

from molecule.data.lists.document_lists import (
    DocumentList,
    lineage,
)
from molecule.definition.analysis.step_roles import has_sort
from molecule.definition.process.model import StepNode
from molecule.engine.control import source_path
from molecule.engine.flow import block_results
from molecule.engine.flow.completeness import undelivered_rows
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.flow.failures import compensation, in_doubt_branches
from molecule.engine.flow.step_outcomes import mark_lost
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Block, Branches, Sequence, root_of
from molecule.engine.state.parents import Parents
from molecule.engine.state.run_state import Run
from molecule.engine.windowing.continuations import must_defer
from molecule.model.document import Document


def start(
    run: Run, sequence: Sequence, node: StepNode, inputs: DocumentList, passing: DocumentList
) -> None:
    """Start the first path, or all paths; the documents in `passing` bypass the block."""
    frame = Branches(sequence, node, inputs, run.next_scope(), list(node.paths), outputs=passing)
    frame.started_at_ms = run.now_ms
    sequence.inner = frame
    advance(run, frame)


def on_path_ended(run: Run, block: Branches, child: Sequence) -> None:
    """Record the output of a path that has ended, and continue the block."""
    del block.active[child.name]
    is_kept = child.name == block.node.component.take or block_results.into_field(block.node)
    outputs = child.documents if is_kept or block.node.capabilities.joins_source else ()
    block.ended[child.name] = _merge_outputs(run, block, block.ended.get(child.name), outputs)
    advance(run, block)


def advance(run: Run, block: Branches) -> None:
    """Start the next paths, or complete the block if enough paths have ended."""
    if must_defer(run, block):
        run.with_batches(block.node, partial(advance, run, block))
        return
    if block.is_copy and not block.active and _merge_detached(run, block):
        return
    if len(block.ended) >= block.node.component.wanted and not block.is_copy:
        for path in block.active.values():
            undelivered_rows.on_path_abandoned(run, path)
        run.drop(block.active.values())
        if run.is_in_flight(block.active.values()):
            run.drain(block)
        else:
            _finish(run, block)
        return
    while block.waiting and len(block.active) < block.node.component.at_once:
        name = block.waiting.pop(0)
        documents = run.lists.without(block.inputs, block.detached | block.lost.ids)
        if block.node.capabilities.joins_source:
            documents = source_path.documents_for(run, block, name, documents)
        child = Sequence(block.node.paths[name], documents, block, name)
        block.active[name] = child
        run.ready.append(child)
    if not block.active:
        _finish(run, block)


def on_path_failed(run: Run, block: Branches, name: str, failure: Failure) -> None:
    """Record a tolerated path failure; the path is removed once nothing in it is in flight."""
    block.failed[name] = failure
    run.count_caught(block.node)
    undelivered_rows.on_path_abandoned(run, block.active[name])
    run.drop([block.active[name]])
    run.drain(block)


def dropped_paths(block: Branches) -> list[str]:
    """Return the paths that were stopped because they failed or enough others ended.

    A block's copy for an in-doubt document can have such a path too, if it was copied after the
    path was stopped.
    """
    return [name for name, child in block.active.items() if child.dropped]


def remove_drained_paths(run: Run, block: Branches) -> bool:
    """Remove dropped paths with nothing in flight; return True if no dropped path remains."""
    for name in dropped_paths(block):
        if not run.is_in_flight([block.active[name]]):
            compensation.move_to_enclosing(run, [block.active[name]])
            del block.active[name]
    return not dropped_paths(block)


def _merge_detached(run: Run, block: Branches) -> bool:
    """Handle an in-doubt document that has finished its path on its own copy of the block.

    Returns True if this copy must not continue, because another copy or the original block is still
    responsible for the document. Another copy takes over this copy's results.
    """
    (document,) = block.inputs
    others = in_doubt_branches.copies_of(run, block, document.id)
    if others:
        in_doubt_branches.return_outputs(run, block, others[0])
        ours: Block | None = block
        theirs: Block | None = others[0]
        while ours is not None and theirs is not None:
            if isinstance(ours, Branches) and isinstance(theirs, Branches):
                _transfer(run, ours, theirs, ours.inputs[0])
            ours, theirs = ours.sequence.parent, theirs.sequence.parent
        run.drop([root_of(block.sequence)])
        return True
    if block.waiting:
        return False
    # While the other documents are still in the block, its other paths may hold this one too.
    return any(not other.is_copy for other in in_doubt_branches.sibling_frames(run, block))


def _finish(run: Run, block: Branches) -> None:
    compensation.move_to_enclosing(run, block.active.values())
    if block.node.component.wanted < len(block.node.paths):
        run.progress.results += 1  # other paths may end first for the next owner
    absent = block.detached | block.lost.ids
    receivers: list[Branches] = []
    for document in in_doubt_branches.inputs_with_copies(run, block):
        others = in_doubt_branches.copies_of(run, block, document.id)
        copies = [other for other in others if isinstance(other, Branches)]
        if not copies:
            continue
        absent.add(document.id)
        missing = {name for other in copies for name in (*other.active, *other.waiting)}
        ended_paths = [name for name in block.ended if name not in missing]
        is_lost = any(document.id in frame.lost for frame in (block, *copies))
        if len(ended_paths) >= block.node.component.wanted:
            if not is_lost:
                absent.remove(document.id)
            in_doubt_branches.rejoin(run, block, document)
        else:
            # A document that ended in one path still completes the others that it has started.
            _transfer(run, block, copies[0], document)
            if is_lost:
                mark_lost(copies[0].sequence, document, is_wanted=True)
            receivers.append(copies[0])
            mark_missing(block.sequence, comes_back=lambda other: isinstance(other, Branches))
    here, outputs = run.lists.without(block.inputs, absent), DocumentList(block.outputs)
    take = block.node.component.take
    if take:
        for parent in block.parents[take].listed if take in block.parents else ():
            run.register_parent(block.sequence, parent)
        # If an input is still in progress on another branch, its output continues there with it.
        taken = block.ended.get(take, DocumentList())
        if absent:
            taken = run.lists.select(taken, run.lists.searchable(here).find_ancestor)
        outputs.extend(taken)
    elif block_results.into_field(block.node):
        outputs.extend(block_results.with_path_results(run, block.node, here, block.ended))
    else:
        outputs.extend(here)
    in_doubt_branches.record_block_in_timeline(
        run, block, outputs.count, next(iter(block.failed.values()), None)
    )
    if take and has_sort(block.node.paths[take]):
        passing, produced = block.outputs.items, outputs.items[len(block.outputs) :]
        ordered = run.lists.interleave(block.sequence.documents, passing, produced)
        run.complete(block.sequence, DocumentList(ordered))
    else:
        run.complete_in_order(block.sequence, outputs)
    for other in receivers:
        if not other.active:
            advance(run, other)


def _transfer(run: Run, block: Branches, other: Branches, document: Document) -> None:
    """Move a document's results and unstarted paths to `other`, another copy of the block."""
    for name, outputs in block.ended.items():
        own = run.lists.select(outputs, lambda output: document.id in lineage(output))
        other.ended[name] = _merge_outputs(run, other, other.ended.get(name), own)
    for name, path_parents in block.parents.items():
        parents = other.parents.setdefault(name, Parents(of_path=True))
        for parent in list(path_parents.listed):
            if document.id in lineage(parent.id):
                parents.add_if_absent(parent)
    other.waiting.extend(name for name in block.waiting if name not in other.waiting)
    other.detached.discard(document.id)
    other.lost.update(block.lost.ids & {document.id})


def _merge_outputs(
    run: Run, block: Branches, before: DocumentList | None, more: Iterable[Document]
) -> DocumentList:
    """Merge a path's outputs, which arrive in several batches if some were in doubt."""
    if not before:
        return DocumentList(more)
    return DocumentList(run.lists.reinsert(block.inputs, before.items, more))
