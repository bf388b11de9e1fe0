"""Check a process version before it resumes a failed execution or runs an edited input."""

import hashlib
from collections.abc import Collection
from itertools import islice

from molecule.definition.process import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.model.effect import Effect
from molecule.model.errors import Conflict


def is_released_on_failure(step: StepNode) -> bool:
    """Return whether a failure releases the claim, baseline, items or cursor of a step."""
    return step_roles.saves_progress(step) or step.type == "queue.get"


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


def check_resume(definition: ProcessDefinition, step: str, length: int, digest: str) -> None:
    """Raise `Conflict` unless the version has the same steps up to the resume point."""
    if outline(definition, length) != digest:
        raise Conflict(
            f"steps up to {step} were added, removed or replaced since the execution ran, so its "
            "saved documents no longer fit this version"
        )


def check_new_keys(definition: ProcessDefinition, affected: Collection[str] | None) -> None:
    """Raise `Conflict` if new effect keys would repeat an idempotent step, or not reach a step.

    `affected` lists the steps that may have had an effect. None means that any step may have.
    """
    steps = [
        step
        for step in definition.all_steps()
        if step.effect is Effect.IDEMPOTENT and not is_released_on_failure(step)
        if affected is None or step.path in affected
    ]
    problems = []
    if renewed := ", ".join(step.path for step in steps if step.effect_key is None):
        problems.append(
            f"these steps may have had an effect, and their targets would treat the new effect "
            f"keys as new work: {renewed}"
        )
    if custom := ", ".join(step.path for step in steps if step.effect_key is not None):
        problems.append(
            "these steps compute their own effect_key, so their targets may ignore the edited "
            f"request unless the edit changes that key: {custom}"
        )
    if problems:
        raise Conflict("; ".join(problems))
