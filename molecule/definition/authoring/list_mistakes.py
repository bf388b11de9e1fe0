"""Warn about settings that surprise their author when a step receives several documents."""

from molecule.definition.analysis import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.process.sort_order_scope import keeps_order
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add the warnings for one process. Called processes are checked in their own files."""
    for step in step_roles.nested(definition.steps):
        if step.place.file == definition.file:
            _check_sorts(step, findings)


def _check_sorts(block: StepNode, findings: Findings) -> None:
    """Warn about each `sort` whose order is lost when the documents leave this block."""
    if block.spec.per == "block:paths":
        names = [block.component.take] if block.component.take else []
    elif block.spec.per.startswith("block"):
        return
    else:
        names = [name for name in block.paths if name not in block.spec.closed_paths]
    for path in (block.paths[name] for name in names if not keeps_order(block.paths[name])):
        for step in step_roles.nested(path):
            is_unset = step.capabilities.sorts_rows and step.component.keep_order is None
            if is_unset and step.place.file == block.place.file:
                what = f"the documents return to their input order after {block.path}"
                hint = "set `keep_order: true` to keep them sorted, or `false` to confirm this"
                findings.warn(
                    (step.place.line, step.place.column),
                    step.path,
                    what,
                    hint,
                    WarningCode.LOST_SORT_ORDER,
                )
