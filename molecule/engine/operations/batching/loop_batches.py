"""Run the steps of a `foreach` once for many iterations; `loop_obstacles.py` decides if it may.

A batch is an ordinary iteration with several documents, which starts only while no other one runs.
If a failure would keep later iterations from running, the batch is tentative. Its first failure
discards it, and its documents start again in smaller batches, until the failing one runs alone.

Invariant: a tentative batch has had no effect when it is discarded, and leaves no count behind.
"""

from typing import Final

from molecule.component.batches.table_uses import TableUse
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis import step_roles
from molecule.definition.process.checks import loop_obstacles
from molecule.definition.process.model import LoopPlan, StepNode
from molecule.engine.operations.batching import batch_writes
from molecule.engine.state.frames import (
    Effects,
    Foreach,
    LoopBatch,
    Streamed,
    enclosing_loops,
    walk,
)
from molecule.engine.state.run_state import Run
from molecule.model.document import is_batch
from molecule.model.effect import Effect

_REQUESTS_MAX: Final = 100
"""If each document has its own request, this bounds how far a step runs ahead of the next."""
_REQUESTS_MS: Final = 500
"""The time that such a batch should take. A crash repeats it, and more would save little."""
_ITERATIONS_MIN: Final = 4
"""A shorter loop would save less than the question about its tables costs."""
_SHRINK: Final = 4
_UNBATCHED: Final = LoopPlan()


def next_count(run: Run, block: Foreach) -> int:
    """Return the number of iterations that can start together."""
    left = min(block.items - block.next, block.batch_max or block.items)
    if left <= 1 or not (plan := _plan(run, block)).is_batched:
        return 1
    if not all(run.independent_tables.get((block.node.path, name)) for name in plan.table_uses):
        return 1
    is_bulk = all(_shares_requests(run, one) for one in plan.operations)
    if plan.is_tentative and (run.ledger.journal is not None or not is_bulk):
        return 1
    if not is_bulk:
        return 1 if block.at_once > 1 else min(left, block.pace, _short_list_max(run))
    return left if _keeps_batches(run, block) else min(left, _short_list_max(run))


def start(run: Run, block: Foreach, count: int) -> DocumentList:
    """Begin a batch at the next iteration, and return its documents."""
    block.batch = LoopBatch(count, _counts(run, block) if _plan(run, block).is_tentative else None)
    items = run.lists.searchable(block.inputs).between(block.next, block.next + count)
    if block.inputs.has_batches and not _keeps_batches(run, block):
        return DocumentList(run.lists.documents(items))
    return DocumentList(items)


def finish(run: Run, block: Foreach) -> int:
    """End the running batch or iteration, and return its number of iterations."""
    batch, block.batch = block.batch, None
    block.batch_max = min(2 * block.batch_max, block.items)
    count, spent_ms = batch.count if batch else 1, max(run.now_ms - block.ended_at_ms, 1)
    block.pace = max(min(count * _REQUESTS_MS // spent_ms, _REQUESTS_MAX), 1)
    block.ended_at_ms = run.now_ms
    for note in batch.notes if batch else ():
        run.record_in_timeline(block.sequence, block.node, note)
    return count


def discard(run: Run, block: Foreach) -> None:
    """Take back a tentative batch, so that its iterations start again."""
    batch, block.batch = block.batch, None
    if batch is None or batch.counts is None:
        return
    for path, (counts, output) in batch.counts.items():
        run.ledger.counts.pop(path, None)
        run.failure_share.output.pop(path, None)
        if counts:
            run.ledger.counts[path] = counts
        if output:
            run.failure_share.output[path] = output
    for sequence in walk(block.active.pop(block.next - batch.count)):
        sequence.dropped = True
    block.next -= batch.count
    block.batch_max = max(batch.count // _SHRINK, 1)


def table_questions(run: Run, frame: Effects) -> tuple[tuple[str, tuple[TableUse, ...]], ...]:
    """Return what each enclosing loop needs to know from an operation's connection."""
    if frame.sequence.parent is None or not frame.node.capabilities.check_tables:
        return ()
    connection = frame.node.connection or ""
    return tuple(
        (loop.node.path, uses)
        for loop in enclosing_loops(frame.sequence)
        if (loop.node.path, connection) not in run.independent_tables and _is_long(loop)
        if (uses := _plan(run, loop).table_uses.get(connection))
    )


def explanation(run: Run, block: Foreach) -> str:
    """Return why a loop has run one iteration at a time, for its timeline entry."""
    if block.items < _ITERATIONS_MIN:
        return ""
    plan, path = _plan(run, block), block.node.path
    reason = plan.obstacle
    if False in [run.independent_tables.get((path, name)) for name in plan.table_uses]:
        reason = "the rows that its steps read and write may depend on each other"
    return f"not batched, because {reason}" if reason else ""


def _plan(run: Run, block: Foreach) -> LoopPlan:
    is_supported = run.facts.batches_loops and not run.facts.part_of
    if not is_supported or block.size > 1 or block.is_spread:
        return _UNBATCHED
    return loop_obstacles.plan_of(run.process.definition, block.node)


def _is_long(loop: Foreach) -> bool:
    is_streamed = isinstance(loop.sequence.parent, Streamed)
    around = (loop, *enclosing_loops(loop.sequence))
    return is_streamed or (loop.items > 1 and max(x.items for x in around) >= _ITERATIONS_MIN)


def _short_list_max(run: Run) -> int:
    return run.limits.batch_size.short_list_max


def _shares_requests(run: Run, node: StepNode) -> bool:
    """Return whether the operation answers many documents with one request."""
    if node.effect is Effect.PURE:
        return node.capabilities.reads_ahead
    is_selective = run.facts.skipped or node.path in run.held.repeats
    return (
        node.effect is Effect.IDEMPOTENT
        and batch_writes.is_supported(run, node)
        and not is_selective
    )


def _keeps_batches(run: Run, block: Foreach) -> bool:
    """Return whether the steps get the rows of a long list without unpacking them."""
    plan = _plan(run, block)
    if not block.inputs.has_batches:
        return False
    if plan.is_tentative:
        return all(one.effect is Effect.PURE for one in plan.operations)
    # A dead letter keeps its row from before a mapping only if no other node has stored the batch.
    is_local = all(one.value.local for one in block.inputs.items if is_batch(one))
    return is_local and all(_shares_requests(run, one) for one in plan.operations)


def _counts(run: Run, block: Foreach) -> dict[str, tuple[dict[str, int], int]]:
    paths = (one.path for one in step_roles.nested(block.steps))
    counts, outputs = run.ledger.counts, run.failure_share.output
    return {path: (dict(counts.get(path, ())), outputs.get(path, 0)) for path in paths}
