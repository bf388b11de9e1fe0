"""Decide whether an execution keeps the turn of its record while it waits.

It usually gives the turn up, because the write log leaves out a write that has become outdated.

It keeps the turn in two cases:

1. A later write cannot be left out. An execution with one record then keeps it while it waits for a
   timer, a signal or a person.
2. A later step publishes a message with a key, or cannot name its records. Every execution then
   keeps it, also a list and one that waits for another execution. In such a process, and in one
   that fills a staging table, so does an execution that is parked or waits for a record in doubt.

No turn is kept in a process that has a scheduled write or sends a signal, because its next input
may end the wait. Case 2 also excludes a process that may wait for a `dispatch` to itself.
"""

from typing import Final

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.process import accepted_warnings
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.effect import WriteKind

_CHANGING: Final = (WriteKind.OVERWRITE, WriteKind.DELETE)


def keeps_turn(definition: ProcessDefinition) -> bool:
    """Return whether a write after a wait needs the turn, and nothing needs it to be given up."""
    order = definition.write_order
    # An input without a key of its own would hold up every record.
    if order.input_key is None or not all(order.input_key.paths):
        return False
    steps = _steps(definition)
    is_needed = any(needs_turn_during_wait(definition, one) for one in steps)
    return is_needed and not any(map(_needs_next_input, steps))


def keeps_every_turn(definition: ProcessDefinition) -> bool:
    """Return whether lists keep their turn too, and so do executions that wait for others.

    That holds up more work, so it is only for writes whose lateness nothing else would notice.
    """
    if definition.write_order.input_key is None:
        return False
    steps = _steps(definition)
    is_needed = any(
        is_unnoticed_if_late(definition, one)
        and not accepted_warnings.accepts(definition, one, WarningCode.OVERTAKEN_WRITE)
        for one in steps
    )
    return is_needed and not any(
        _needs_next_input(one) or _may_await_own_process(definition, one) for one in steps
    )


def keeps_blocked_turn(definition: ProcessDefinition) -> bool:
    """Return whether an execution keeps its turn while it is parked, or waits for a record.

    Either can happen before any step, so the process needs no wait of its own.
    """
    order = definition.write_order
    return order.input_key is not None and any(
        (_cannot_be_left_out(definition, one) or _replaces_table(one))
        and not accepted_warnings.accepts(definition, one, WarningCode.OVERTAKEN_WRITE)
        for one in _steps(definition)
        if one.path not in order.writes
    )


def needs_turn_during_wait(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step follows a wait, and its write cannot be left out if it is late."""
    earlier = step_roles.before(definition.steps, step.path)
    return _cannot_be_left_out(definition, step) and any(map(_waits, earlier))


def is_unnoticed_if_late(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a write that needs its turn follows any wait, and is not in the write log."""
    if step.path in definition.write_order.writes or not _cannot_be_left_out(definition, step):
        return False
    around = (one for one in definition.all_steps() if step_roles.is_inside(step.path, one))
    earlier = (*step_roles.before(definition.steps, step.path), *around)
    return any(_waits(one) or _awaits_execution(one) for one in earlier)


def _steps(definition: ProcessDefinition) -> list[StepNode]:
    return list(block_members.in_place_of_blocks(step_roles.nested(definition.steps)))


def _cannot_be_left_out(definition: ProcessDefinition, step: StepNode) -> bool:
    writes = step.writes
    if not step_roles.delivers(step) or writes.is_private or step.has_source_version:
        return False
    if writes.ordering_key:
        return True  # A consumer sees only the order of publication.
    if (plan := definition.write_order.writes.get(step.path)) is None:
        return writes.hides_keys or (writes.by_row and writes.kind in _CHANGING)
    return plan.is_opaque or writes.is_partial or not plan.can_skip


def _replaces_table(step: StepNode) -> bool:
    """Return whether the step refills a table. Outside the write log, that is a staging table."""
    is_replacement = step.writes.kind is WriteKind.REPLACE and step.joins_rows
    return is_replacement and step_roles.has_fixed_target(step)


def _waits(step: StepNode) -> bool:
    return step.spec.waits and not step.is_block


def _awaits_execution(step: StepNode) -> bool:
    declared = step.capabilities
    is_call = declared.starts_process and step.component.waits_for_end
    return bool(is_call or (step.is_block and declared.spread))


def _needs_next_input(step: StepNode) -> bool:
    """Return whether the record's next input may be due earlier, or may end a wait."""
    return step.capabilities.due_time is not None or step.capabilities.sends_signal


def _may_await_own_process(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the execution that the step waits for could need the same turn."""
    if not (step.capabilities.starts_process and step.component.waits_for_end):
        return False
    process = step.config.template("process")
    return not process.fixed or process.shape == definition.name
