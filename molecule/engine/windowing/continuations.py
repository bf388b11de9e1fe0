"""Suspend the interpreter while a transition reads or stores batches.

Such a transition, for example the merge of a block's paths, takes time in proportion to its lists.
The shell runs it in a thread, so that the worker keeps its lease. Batches are immutable and
addressed by content, so the transition is as deterministic as any other.

Invariant: while a transition is pending, no event is applied and no checkpoint is taken.
"""

from collections import deque
from functools import partial

from molecule.data.lists.list_operations import IN_MEMORY, Lists
from molecule.data.lists.list_writer import BatchAccess
from molecule.engine.protocol.events import BatchesRan, Event
from molecule.engine.protocol.instructions import ContinueWithBatches
from molecule.engine.state.frames import Branches, Scope, Try, children
from molecule.engine.state.run_state import Run


class Suspension:
    """The running `ContinueWithBatches` of an interpreter, and the events that wait for it."""

    def __init__(self) -> None:
        self.call = 0
        self.events: deque[Event] = deque()

    def start(self, run: Run) -> None:
        """Ask the shell to run the pending transitions."""
        self.call, node = run.next_number(), run.continuations[0][0]
        run.instructions.append(ContinueWithBatches(self.call, node, partial(_continue, run)))

    def ends_with(self, run: Run, event: Event) -> bool:
        """Return True if the event ends the suspension. Any other event is kept for later."""
        if not isinstance(event, BatchesRan) or event.call != self.call:
            self.events.append(event)
            return False
        self.call, run.now_ms = 0, event.at_ms
        run.add_work_time(event.duration_us)
        return True


def must_defer(run: Run, block: Scope) -> bool:
    """Return True if a transition of the block may need batches that are not accessible now."""
    if run.load is None or run.has_store:
        return False
    lists = [block.sequence.documents, block.outputs, run.returned]
    lists += (child.documents for child in children(block))
    if isinstance(block, Branches):
        lists += block.ended.values()
    around: object = block
    while isinstance(around, Scope):
        if isinstance(around, Try):
            lists += (around.returned, around.unrepeatable)
        around = around.sequence.parent
    return len(run.roots) > 1 or any(listed.has_batches for listed in lists)


def _continue(run: Run, store: BatchAccess) -> None:
    run.lists = Lists(store)
    try:
        while run.continuations:
            run.continuations.pop(0)[1]()
    finally:
        run.lists = IN_MEMORY
