"""Propagate a step's failure to the block that handles it, or fail the execution.

Work in flight inside that block is awaited first, because a sent request cannot be recalled.

Invariant: a block handles its failure exactly once, with nothing in flight inside it, even if the
owner dies in between.
"""

from molecule.engine import blocks, branches, catching, effects, undoing
from molecule.engine.failures import Failure
from molecule.engine.frames import Block, Branches, Effects, Scope, Sequence, Undoing, children
from molecule.engine.run import Run


def unwind(run: Run, sequence: Sequence, failure: Failure) -> None:
    """Propagate the failure of the sequence's current step to the frame that handles it."""
    if sequence.dropped:
        return
    if isinstance(sequence.parent, Undoing):
        undoing.failed(run, sequence.parent, failure)
        return
    child = sequence
    block: Block | None = sequence.parent
    while isinstance(block, Scope):
        if isinstance(block, Branches) and catching.tolerates(block, child.name):
            branches.path_failed(run, block, child.name, failure)
            return
        if catching.takes(block, failure):
            break
        child, block = block.sequence, block.sequence.parent
    if not isinstance(block, Scope | Effects):
        run.close(failure)
        return
    block.failing = failure
    run.drop(children(block))
    run.drain(block)


def settle(run: Run) -> bool:
    """Continue the draining blocks that have nothing in flight; return True if work is ready."""
    drains, run.drains = run.drains, []
    for block in drains:
        if block.sequence.dropped and not isinstance(block, Effects):
            continue  # an enclosing scope failed
        if block.sequence.inner is not block:
            continue  # the block has ended in the meantime
        if block.failing is None:
            if isinstance(block, Branches) and branches.drained(run, block):
                branches.go_on(run, block)
            else:
                run.drain(block)
        elif run.is_under_way(children(block)):
            run.drain(block)
        else:
            failure, block.failing = block.failing, None
            if isinstance(block, Effects):
                effects.not_verified(run, block, failure)
            else:
                blocks.failed(run, block, failure)
    return bool(run.ready or run.raised)
