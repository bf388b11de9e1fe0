"""Refuse a bookmark that is stored in a key table before its rows are written."""

from typing import Final

from molecule.definition.analysis import step_roles
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode

_CODE: Final = WarningCode.EARLY_BOOKMARK
_WHAT: Final = "a bookmark is stored before its rows are written, so a failure would skip them"


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse such a `table.put`, unless its author states that a failed run must store it too."""
    puts = {path for one in definition.progress.bookmarks.values() for path in one.puts}
    every = list(step_roles.nested(definition.steps)) if puts else []
    for step in (one for one in every if one.path in puts and _is_early(definition, one)):
        hint = f"move the step {step.path!r} after the write, or use a persistent variable"
        question = Question(_CODE, _WHAT, hint, "a failed run must store the value too")
        findings.warnings += question.about(definition, step)


def _is_early(definition: ProcessDefinition, put: StepNode) -> bool:
    steps = definition.steps
    earlier, later = step_roles.before(steps, put.path), step_roles.after(steps, put.path)
    return any(map(_writes_outside, later)) and not any(map(_writes_outside, earlier))


def _writes_outside(step: StepNode) -> bool:
    return step_roles.delivers(step) and step.connection is not None
