"""Refuse a lookup whose result no step can read."""

import re
from typing import Final

from molecule.definition.analysis import step_roles
from molecule.definition.process.model import (
    OnError,
    OutputMode,
    ProcessDefinition,
    StepNode,
    WhenEmpty,
)
from molecule.definition.process.state_usage import expressions_in
from molecule.definition.syntax.findings import Findings
from molecule.model.effect import Effect

_DOCUMENT: Final = re.compile(r"\$(?!\w)|\*|\(\s*\)")
"""The forms with which an expression can read fields that it does not name."""


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Add the admission errors for one process. Called processes are checked in their own files."""
    for step in step_roles.nested(definition.steps):
        problem = _unused_path(step) or _overwritten(definition, step)
        if problem and step.place.file == definition.file:
            findings.refuse((step.place.line, step.place.column), step.path, *problem)


def _overwritten(definition: ProcessDefinition, step: StepNode) -> tuple[str, str] | None:
    """Find a later step that outputs into the same field before any step can have read it."""
    if not _is_lookup(step) or step.output.mode is not OutputMode.INTO:
        return None
    name, level = step.output.into, step.path.removesuffix(step.id)
    for later in step_roles.after(definition.steps, step.path):
        is_next = later.path == level + later.id and not later.paths and not later.members
        if not is_next or later.verify is not None or _may_read(later, name):
            break
        may_keep = later.on_error is OnError.CONTINUE or later.when_empty is WhenEmpty.HAND_ON
        if later.output == step.output and later.when is None and not may_keep:
            what = f"step {later.id} overwrites `{name}` before any step reads this result"
            return what, "give each step its own name in `into`, or set `output: keep`"
    return None


def _unused_path(block: StepNode) -> tuple[str, str] | None:
    """Find a path that ends with a lookup, in a block that does not output that path."""
    declared = block.capabilities
    if block.spec.per != "block:paths" or declared.into or declared.joins_source:
        return None
    for name, steps in block.paths.items():
        if name != block.component.take and steps and _is_lookup(steps[-1]):
            what = f"the result of step {steps[-1].id} is discarded at the end of path {name}"
            return what, f"set `into: NAME` on this step, and read `NAME.{name}`"
    return None


def _is_lookup(step: StepNode) -> bool:
    """Return whether the step only reads another system, and has asked for the result."""
    output = step.output
    is_wanted = not (output.is_default or output.is_property or output.mode is OutputMode.KEEP)
    return is_wanted and step.connection is not None and step.effect is Effect.PURE


def _may_read(step: StepNode, name: str) -> bool:
    """Return whether a step may use a field of its input, by its name or with the document."""
    if step.data_flow.reads_document or step.spec.calls:
        return True
    values = [step.when, step.effect_key, step.once_key, *step.config.all_values()]
    return any(name in one.source or _DOCUMENT.search(one.source) for one in expressions_in(values))
