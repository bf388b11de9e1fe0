"""Warn about loads that would lose or repeat rows after a failed execution."""

from collections.abc import Iterator
from typing import Final

from molecule.definition.analysis import inherited_keys, step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Advisory, Findings, OptionalAdvisory
from molecule.definition.syntax.warning_codes import WarningCode

_USE_UNDO: Final = "move that step into this one's `undo` if it does, and else set `once_per`"


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add the warnings for a process, including those in the files that it calls."""
    for step in step_roles.nested(definition.steps):
        place = (step.place.file, step.place.line, step.place.column)
        # A called file must not fail the lint of each of its callers.
        kind = Advisory if step.place.file == definition.file else OptionalAdvisory
        for code, what, hint in _mistakes(definition, step):
            findings.warnings.append(kind(*place, step.path, what, hint, code))
        if reversing := _unnoticed_reversal(definition, step):
            what = f"if step {reversing.path} takes this request back, no later run sends it again"
            code = WarningCode.REVERSED_REQUEST
            findings.warnings.append(OptionalAdvisory(*place, step.path, what, _USE_UNDO, code))


def _unnoticed_reversal(definition: ProcessDefinition, step: StepNode) -> StepNode | None:
    """Return a write in a `catch` that may be a refund, and after which no execution would ask."""
    key = definition.progress.inherited.get(step.path)
    if key is None or key.reversed_by or step.capabilities.notifies_people:
        return None
    writes = inherited_keys.writes_in_catches(definition.steps, step)
    return next((one for one in writes if one is not step and _may_reach_target(one)), None)


def _may_reach_target(step: StepNode) -> bool:
    is_outside = step.connection is not None and not step.capabilities.notifies_people
    return is_outside or step.capabilities.starts_process


def _mistakes(
    definition: ProcessDefinition, step: StepNode
) -> Iterator[tuple[WarningCode, str, str]]:
    if (key := definition.progress.inherited.get(step.path)) and key.reversed_by:
        yield (
            WarningCode.REVERSED_REQUEST,
            f"step {key.reversed_by} may take this request back, so a repeat needs a repair",
            _USE_UNDO,
        )
