"""Give each replacement the writes that may refill the tables which its deletion clears."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from molecule.component.writes import Writes
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode


def connect(steps: Sequence[StepNode]) -> None:
    """Set `later_writes` on the operations that ask for it."""
    # File order also covers the later paths of a branch, which the step's output does not reach.
    every = list(_with_members(steps))
    for index, step in enumerate(every):
        if step.capabilities.later_writes is not None:
            step.component.later_writes = tuple(
                _declaration(one)
                for one in every[index + 1 :]
                if step.connection in one.connections
                if step_roles.delivers(one) and not one.members
            )


def _with_members(steps: Sequence[StepNode]) -> Iterator[StepNode]:
    for step in step_roles.nested(steps):
        yield step
        yield from _with_members(step.members)


def _declaration(step: StepNode) -> Writes:
    if table := step.capabilities.fixed_table:
        return replace(step.writes, targets=(table,))
    # The name of a `record_key` need not be that of a table.
    return replace(step.writes, targets=()) if step.record_key else step.writes
