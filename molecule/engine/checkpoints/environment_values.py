"""Keep `$environment.values` unchanged while an idempotent request may have to be repeated.

Requests are rebuilt from the checkpoint, and these values are the only input that it would not
otherwise fix. They count as one external result, so an attempt commits them before its first
idempotent request. An attempt that leaves nothing to repeat omits them from its last checkpoint, so
that the next attempt uses the current values.
"""

from molecule.data.lists.document_lists import DocumentList
from molecule.engine.state.frames import NO_DOCUMENT, Branches, Effects, Foreach, walk
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import Effect


def start(run: Run) -> None:
    """Use the values of the restored checkpoint, or have the current ones checkpointed."""
    if run.pinned_values:
        run.bound_environment = {**run.bound_environment, "values": run.pinned_values[0].value}
        run.has_earlier_values = True
        return
    definition, values = run.process.definition, run.process.environment.values
    if not values or not definition.reads_environment:
        return
    if any(step.effect is Effect.IDEMPOTENT for step in definition.all_steps()):
        run.pinned_values = DocumentList([Document(NO_DOCUMENT, dict(values))])
        run.progress.results += 1


def release_if_unneeded(run: Run) -> None:
    """At the end of an attempt, forget the values unless a later attempt may repeat a request."""
    if not run.pinned_values:
        return
    frames = [part.inner for root in run.roots for part in walk(root)]
    if any(isinstance(frame, Effects) and frame.may_be_done for frame in frames):
        return
    # A lost owner cannot have passed a long wait without a checkpoint, but it may have got further
    # in an operation or in concurrent work.
    is_caught_up = not any(isinstance(frame, Effects | Branches | Foreach) for frame in frames)
    if is_caught_up or not (run.has_earlier_values and run.may_repeat):
        run.pinned_values = DocumentList()
