"""Propagate a step's failure to the block that handles it, or fail the execution.

Work in flight inside that block is awaited first, because a sent request cannot be recalled.

Invariant: a block handles its failure exactly once, with nothing in flight inside it, even if the
owner dies in between.
"""

from molecule.definition.process.model import OnError
from molecule.engine.control import blocks, parallel_paths
from molecule.engine.flow.failures import compensation, error_catching
from molecule.engine.operations import effects
from molecule.engine.operations.batching import loop_batches
from molecule.engine.protocol.failures import Failure
from molecule.engine.recovery import resume_points
from molecule.engine.state.frames import (
    Block,
    Branches,
    Compensation,
    Effects,
    Scope,
    Sequence,
    Try,
    children,
    tentative_loop,
)
from molecule.engine.state.run_state import Run


def unwind(run: Run, sequence: Sequence, failure: Failure) -> None:
    """Propagate the failure of the sequence's current step to the frame that handles it."""
    if sequence.dropped:
        return
    if isinstance(sequence.parent, Compensation):
        run.keep_failure(failure.step, replaces=True)
        compensation.on_failure(run, sequence.parent, failure)
        return
    if loop := tentative_loop(sequence):
        loop_batches.discard(run, loop)
        blocks.start_iterations(run, loop)
        return
    child = sequence
    block: Block | None = sequence.parent
    while isinstance(block, Scope):
        if isinstance(block, Branches) and error_catching.tolerates(block, child.name):
            parallel_paths.on_path_failed(run, block, child.name, failure)
            return
        if error_catching.stops_failure(block, failure):
            break
        child, block = block.sequence, block.sequence.parent
    if not isinstance(block, Scope | Effects):
        resume_points.on_failure(run, sequence, failure)
        run.close(failure)
        return
    is_caught = isinstance(block, Try) and error_catching.catch_for(block, failure) is not None
    if isinstance(block, Scope) and block.node.on_error is OnError.FAIL and not is_caught:
        # `finally` or `undo` runs first, and another owner may be the one that ends the execution.
        run.keep_failure(failure.step)
    block.failing = failure
    run.drop(children(block))
    run.drain(block)


def resume_drained(run: Run) -> bool:
    """Continue the blocks that were waiting for their in-flight work and now have none.

    Returns True if the interpreter has a sequence to advance or a failure to propagate.
    """
    drains, run.drains = run.drains, []
    for block in drains:
        if run.continuations:
            run.drain(block)  # The pending transition may still stop this block.
            continue
        if block.sequence.dropped and not isinstance(block, Effects):
            continue  # an enclosing scope failed
        if block.sequence.inner is not block:
            continue  # the block has ended in the meantime
        if block.failing is None:
            if isinstance(block, Branches) and parallel_paths.remove_drained_paths(run, block):
                parallel_paths.advance(run, block)
            else:
                run.drain(block)
        elif run.is_in_flight(children(block)):
            run.drain(block)
        else:
            failure, block.failing = block.failing, None
            if isinstance(block, Effects):
                effects.on_verify_failed(run, block, failure)
            else:
                blocks.on_failure(run, block, failure)
    return bool(run.ready or run.raised)
