"""Warn about loads that would lose or repeat rows after a failed execution."""

from collections.abc import Iterator

from molecule.definition.analysis import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add the warnings for one process. Called processes are checked in their own files."""
    for step in step_roles.nested(definition.steps):
        if step.place.file == definition.file:
            for code, what, hint in _mistakes(definition, step):
                findings.advise((step.place.line, step.place.column), step.path, what, hint, code)


def _mistakes(
    definition: ProcessDefinition, step: StepNode
) -> Iterator[tuple[WarningCode, str, str]]:
    steps = definition.steps
    if any(step.path in paths for paths in definition.progress.undeclared.values()):
        yield (
            WarningCode.UNDECLARED_DELETE,
            "this step may delete the rows of a failed run, which then needs a repair",
            "set `write_kind: clear` if it empties their table, and else `write_kind: append`",
        )
    if (key := definition.progress.inherited.get(step.path)) and key.reversed_by:
        yield (
            WarningCode.REVERSED_REQUEST,
            f"step {key.reversed_by} may take this request back, so a repeat needs a repair",
            "move that step into this one's `undo` if it does, and else set `once_per`",
        )
    if any(step.path in one.puts for one in definition.progress.bookmarks.values()):
        earlier, later = step_roles.before(steps, step.path), step_roles.after(steps, step.path)
        if any(map(_writes_outside, later)) and not any(map(_writes_outside, earlier)):
            yield (
                WarningCode.EARLY_BOOKMARK,
                "this bookmark is stored before its rows are written, so a failure would skip them",
                "move the step after the write, or use a persistent variable",
            )


def _writes_outside(step: StepNode) -> bool:
    return step_roles.delivers(step) and step.connection is not None
