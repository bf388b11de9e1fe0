"""Decide whether an execution keeps the turn of its record while it waits.

It usually gives the turn up, because the write log leaves out a write that has become outdated.
"""

from typing import Final

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.model.effect import WriteKind

_CHANGING: Final = (WriteKind.OVERWRITE, WriteKind.DELETE)


def keeps_turn(definition: ProcessDefinition) -> bool:
    """Return whether a write after a wait needs the turn, and nothing needs it to be given up."""
    order = definition.write_order
    # An input without a key of its own would hold up every record.
    if order.input_key is None or not all(order.input_key.paths):
        return False
    steps = list(block_members.in_place_of_blocks(step_roles.nested(definition.steps)))
    # The record's next input may be due earlier, or may send the signal that ends the wait.
    is_scheduled = any(one.capabilities.due_time is not None for one in steps)
    if is_scheduled or any(one.capabilities.sends_signal for one in steps):
        return False
    return any(needs_turn_during_wait(definition, one) for one in steps)


def needs_turn_during_wait(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step follows a wait, and its write cannot be left out if it is late."""
    writes = step.writes
    if not step_roles.delivers(step) or writes.is_private or step.has_source_version:
        return False
    plan = definition.write_order.writes.get(step.path)
    if writes.ordering_key:
        is_needed = True  # A consumer sees only the order of publication.
    elif plan is None:
        is_needed = writes.hides_keys or (writes.by_row and writes.kind in _CHANGING)
    else:
        is_needed = plan.is_opaque or writes.is_partial or not plan.can_skip
    earlier = step_roles.before(definition.steps, step.path)
    return is_needed and any(one.spec.waits and not one.is_block for one in earlier)
