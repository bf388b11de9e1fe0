"""Recognise a ROLLBACK step that has nothing to undo, because the first write has failed."""

from molecule.definition.process.model import StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.state.frames import Sequence, Try
from molecule.model.effect import ErrorClass


def has_nothing_to_undo(sequence: Sequence, node: StepNode) -> bool:
    """Return whether no write has been committed for any document of the step's `catch`."""
    block, caught = sequence.parent, step_contexts.caught_at(sequence)
    if not isinstance(block, Try) or caught is None:
        return False
    if isinstance(caught, dict):
        # The write may have committed the documents before the one that it has refused.
        errors = [caught] if block.inputs.count == 1 else []
    else:
        errors = [one.value for one in caught]
    return bool(errors) and all(
        one["step"] in node.capabilities.steps_before_commit
        and one["class"] != ErrorClass.TRANSIENT_UNKNOWN
        for one in errors
    )
