"""Describe what a saved position assumes about the version that resumes it."""

import hashlib
from collections.abc import Collection
from itertools import islice

from molecule.definition.analysis import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode


def is_released_on_failure(step: StepNode) -> bool:
    """Return whether a failure releases the claim, baseline, items or cursor of a step."""
    return step_roles.saves_progress(step) or step.capabilities.leases_items


def outline_length(definition: ProcessDefinition, current: Collection[str]) -> int:
    """Count the steps, in file order, up to the last of the `current` ones."""
    numbered = enumerate(definition.all_steps(), 1)
    return max((number for number, step in numbered if step.path in current), default=0)


def outline(definition: ProcessDefinition, length: int) -> str:
    """Return a digest of what a position assumes about the first `length` steps.

    Other settings may change, so that a corrected version can resume the position.
    """
    shapes: list[tuple[str, ...]] = [
        (step.path, step.type, str(step.effect), str(step.output.mode), *step.paths)
        for step in islice(definition.all_steps(), length)
    ]
    if definition.state is not None and definition.state.persistent:
        shapes.append(definition.state.persistent)  # They are loaded before the first step.
    return hashlib.sha256(repr(shapes).encode()).hexdigest()
