"""Start, advance and fail blocks of steps: the paths of a step, `foreach`, `repeat` and `try`.

A block receives its documents when it starts, and completes its step when its last child sequence
has ended.

Invariant: the output is in input order, or in the order that a step inside produced. It never
depends on which child ended first, except in a `foreach` with `ordered: false`.
"""

from molecule.definition.calls import PROCESS, RETURNS
from molecule.definition.definition import OnError, StepNode
from molecule.engine import (
    branches,
    catching,
    failures,
    gathering,
    outcomes,
    returning,
    rounds,
    spreading,
    strands,
    undoing,
)
from molecule.engine.documents import DocumentList, lineage, merged
from molecule.engine.failures import Failure
from molecule.engine.frames import (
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
from molecule.engine.run import Run


def begin(
    run: Run, sequence: Sequence, node: StepNode, inputs: DocumentList, passing: DocumentList
) -> None:
    """Start a block with `inputs`; the documents in `passing` bypass it unchanged."""
    fitting = gathering.check(run, sequence, node, inputs, passing)
    if fitting is None:
        return
    inputs = fitting
    if not inputs:
        run.complete(sequence, passing)
    elif node.spec.per == "block:paths":
        branches.begin(run, sequence, node, inputs, passing)
    elif node.spec.per == "block:each":
        size, at_once = node.component.size, node.component.at_once
        is_spread = run.facts.spreads and node.component.spread and len(inputs) > size
        frame = Foreach(
            sequence, node, inputs, size, at_once, run.scope(), handed=passing, is_spread=is_spread
        )
        frame.started_at_ms = run.now_ms
        sequence.inner = frame
        fill(run, frame)
    elif node.spec.per == "block:rounds":
        again = Repeat(sequence, node, inputs, run.scope(), handed=passing)
        again.started_at_ms = run.now_ms
        sequence.inner = again
        rounds.begin(run, again, inputs)
    else:
        block = Try(sequence, node, inputs, run.scope(), handed=passing)
        block.started_at_ms = run.now_ms
        sequence.inner = block
        first = PROCESS if PROCESS in node.paths else BODY
        _begin_stage(run, block, first, inputs, None)


def begin_paths(
    run: Run,
    sequence: Sequence,
    node: StepNode,
    by_path: dict[str, DocumentList],
    passing: DocumentList,
) -> None:
    """Send documents down the paths of a step, in the order in which the paths are defined."""
    waiting = {name: by_path[name] for name in node.paths if name in by_path}
    frame = Paths(sequence, node, sequence.documents, waiting, run.scope(), handed=passing)
    sequence.inner = frame
    _next_path(run, frame)


def ended(run: Run, block: Scope, child: Sequence) -> None:
    """Continue a block after one of its child sequences has ended."""
    match block:
        case Paths():
            if child.name not in block.node.spec.closed_paths:
                block.handed.extend(child.documents)
            _next_path(run, block)
        case Foreach():
            _item_ended(run, block, child)
        case Try():
            _stage_ended(run, block, child)
        case Repeat():
            _round_ended(run, block, child)
        case Branches():
            branches.ended(run, block, child)


def resume(run: Run, block: Scope) -> None:
    """Resume a block that was restored from a checkpoint."""
    if block.failing is not None:
        run.drain(block)
        return
    match block:
        case Foreach():
            fill(run, block)
        case Branches():
            if not block.active:
                branches.go_on(run, block)
            elif branches.leaves(block):
                # Check the block only after all its frames have resumed, because its in-doubt
                # effects are not discovered until then.
                run.drain(block)
        case Paths() | Try() | Repeat():
            pass  # their only child is resumed separately


def fill(run: Run, block: Foreach) -> None:
    """Start `foreach` iterations up to the concurrency limit; complete the block if none remain."""
    while len(block.active) < block.at_once and block.next < block.items:
        number = block.next
        block.next += 1
        start = number * block.size
        item = DocumentList(block.inputs.items[start : start + block.size])
        if block.is_spread:
            child = spreading.begin(run, block, item, str(number))
        else:
            child = Sequence(block.steps, item, block, str(number))
        block.active[number] = child
        run.ready.append(child)
    if not block.active:
        _complete(run, block)


def failed(run: Run, block: Scope, failure: Failure) -> None:
    """Handle the failure of a whole step inside the block, once nothing in it is in flight."""
    if isinstance(block, Try) and catching.is_each(block):
        undoing.hand_up(run, children(block))
        catching.take_all(run, block, failure)
        _stage_ended(run, block, Sequence((), DocumentList(), block, block.stage))
        return
    strands.drop_with(run, block)
    undoing.hand_up(run, children(block))
    if not isinstance(block, Try) or not undoing.begin(run, block, failure):
        _handle(run, block, failure)


def _handle(run: Run, block: Scope, failure: Failure) -> None:
    if isinstance(block, Try) and block.stage != FINALLY:
        catch = catching.catch_for(block, failure)
        if catch is not None and not _is_all_handed_back(run, block):
            _begin_stage(run, block, catch, _left(run, block), failure)
            return
        block.failure = failure
        if FINALLY in block.node.paths:
            _begin_stage(run, block, FINALLY, _left(run, block), failure)
            return
    _fail(run, block, failure)


def _next_path(run: Run, block: Paths) -> None:
    if not block.waiting:
        _complete(run, block)
        return
    name = next(iter(block.waiting))
    block.inner = Sequence(block.node.paths[name], block.waiting.pop(name), block, name)
    run.ready.append(block.inner)


def _item_ended(run: Run, block: Foreach, child: Sequence) -> None:
    number = int(child.name)
    del block.active[number]
    if not block.node.component.hands_on:
        child.documents = DocumentList()
    if block.node.component.ordered:
        block.early[number] = child.documents
    else:
        block.handed.extend(child.documents)
        block.done += 1
    while block.done in block.early:
        block.handed.extend(block.early.pop(block.done))
        block.done += 1
    if run.progress.results > run.progress.committed and block.next < block.items:
        run.wants_commit = True
    fill(run, block)


def _round_ended(run: Run, block: Repeat, child: Sequence) -> None:
    left = _left(run, block)
    if child.name == DELAY:
        rounds.begin(run, block, left)
        return
    found: bool | Failure | None = not left or rounds.is_done(run, block, child)
    if found is False:
        found = rounds.rest(run, block, left)
    if isinstance(found, Failure):
        _fail(run, block, found)
    elif found:
        block.handed.extend(child.documents)
        for document in block.parents.listed:
            run.split(block.sequence, document)
        _complete(run, block)


def _stage_ended(run: Run, block: Try, child: Sequence) -> None:
    if block.stage == PROCESS and RETURNS in block.node.paths:
        inputs = block.sequence.documents.items
        both = merged(inputs, child.documents.items, block.returned.items)
        block.returned = DocumentList()
        _begin_stage(run, block, RETURNS, DocumentList(both), None)
        return
    if block.stage == UNDO and block.failure is not None:
        block.stage, failure, block.failure = BODY, block.failure, None
        _handle(run, block, failure)
        return
    undone = DocumentList()
    if block.stage == BODY:
        block.inner = None
        undone = undoing.of_caught(block)
        undoing.hand_up(run, [block.sequence])
    _hand_on(block, block.returned)
    if block.stage != FINALLY:
        _hand_on(block, child.documents)
        if undone:
            undoing.begin_with(run, block, undone)
            return
        following = catching.next_catch(block, _left(run, block))
        if following is not None:
            _begin_stage(run, block, *following, None)
            return
        if FINALLY in block.node.paths:
            # Detached documents run `finally` on their own branch.
            here = DocumentList(item for item in block.inputs if item.id not in block.apart)
            _begin_stage(run, block, FINALLY, here, None)
            return
    if block.failure is not None:
        _fail(run, block, block.failure)
        return
    if block.lost:
        # Remove documents that the body had output but that then failed individually in `finally`.
        handed = block.handed.items
        block.handed = DocumentList(
            item for item in handed if not block.lost.intersection(lineage(item.id))
        )
    if _hand_uncaught(run, block):
        _complete(run, block)


def _hand_uncaught(run: Run, block: Try) -> bool:
    """Apply `on_error` to uncaught per-document failures; return False if the step fails."""
    handed = DocumentList()
    for document in _left(run, block) if block.uncaught else ():
        told = block.uncaught.find(document.id)
        if told is None:
            continue
        failure = failures.of_bound(told.value)
        going = outcomes.after_failure(run, block.sequence, block.node, document, failure)
        if going is None:
            strands.tell(run, block, 0, failure)
            return False
        handed.extend(going)
    _hand_on(block, handed)
    return True


def _hand_on(block: Try, documents: DocumentList) -> None:
    """Merge the output of one stage into the block's output, in input order."""
    if documents:
        inputs = block.sequence.documents.items
        block.handed = DocumentList(merged(inputs, block.handed.items, documents.items))


def _begin_stage(
    run: Run, block: Try, stage: str, documents: DocumentList, error: Failure | None
) -> None:
    block.stage = stage
    steps = block.node.paths[stage]
    block.inner = Sequence(steps, DocumentList(documents), block, stage, error=error)
    run.ready.append(block.inner)


def _complete(run: Run, block: Scope) -> None:
    if isinstance(block, Try) and gathering.field_of(block.node):
        block.handed = gathering.one_result(block, _left(run, block))
    strands.tell(run, block, len(block.handed))
    if run.facts.part_of and block.sequence.parent is None:
        run.lost |= block.lost
    if _is_unordered(block):
        run.progress.results += 1  # the next owner may see a different completion order
    if isinstance(block, Paths):
        run.complete_in_order(block.sequence, block.handed)
    elif len(block.inputs) == len(block.sequence.documents) or _is_unordered(block):
        run.complete(block.sequence, block.handed)  # keep the order that its steps produced
    else:
        inputs = block.sequence.documents.items
        made = [one for one in block.handed if block.inputs.above(one.id) is not None]
        passed = [one for one in block.handed if block.inputs.above(one.id) is None]
        run.complete(block.sequence, DocumentList(merged(inputs, passed, made)))


def _is_unordered(block: Scope) -> bool:
    return isinstance(block, Foreach) and not block.node.component.ordered


def _fail(run: Run, block: Scope, failure: Failure) -> None:
    strands.tell(run, block, 0, failure)
    if block.node.on_error is OnError.FAIL and _is_all_handed_back(run, block):
        run.fail_step(block.sequence, failure)
        return
    handed = DocumentList()
    for document in _left(run, block):
        going = outcomes.after_failure(run, block.sequence, block.node, document, failure)
        if going is None:
            return
        handed.extend(going)
    # Documents that bypassed the block continue, whatever happened to the others.
    inputs = {document.id for document in block.inputs}
    handed.extend(item for item in block.sequence.documents if item.id not in inputs)
    run.complete_in_order(block.sequence, handed)


def _is_all_handed_back(run: Run, block: Scope) -> bool:
    """Return True if every input has a descendant that left through `return`.

    No input is then left to carry the failure, so it must propagate instead of being lost.
    """
    returned = returning.returned(run, block.sequence)
    return bool(returned) and all(returned.has_of(document.id) for document in block.inputs)


def _left(run: Run, block: Scope) -> DocumentList:
    """Return the inputs that have not failed individually, been detached or been returned."""
    gone, returned = block.apart | block.lost, returning.returned(run, block.sequence)
    left = (item for item in block.inputs if item.id not in gone)
    return DocumentList(item for item in left if not returned.has_of(item.id))
