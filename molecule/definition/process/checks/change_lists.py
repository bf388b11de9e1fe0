"""Tell each list of changes which fields the process uses, as some may not move the change time."""

from dataclasses import replace

from molecule.component.imported_api import FieldUse, MayMissChanges
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.model.errors import InvalidConfig


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Report each list that cannot follow a field which later steps use."""
    for step in definition.all_steps():
        if isinstance(step.component, MayMissChanges) and step.component.may_miss_changes:
            try:
                step.component.follow_fields(_use_of(definition, step))
            except InvalidConfig as error:
                place, where = step.place, f"step {step.path} ({step.type})"
                findings.refuse((place.line, place.column), where, error.message)


def _use_of(definition: ProcessDefinition, read: StepNode) -> FieldUse:
    later = list(step_roles.after(definition.steps, read.path))
    outermost = tuple(x for x in later if not any(step_roles.is_inside(x.path, y) for y in later))
    lineage = Lineage(replace(definition, steps=outermost), follows_only_settings=True)
    paths: set[tuple[str, ...]] = set()
    for step in step_roles.nested(outermost):
        if not step.capabilities.only_logs:
            paths |= lineage.of_result(step).inputs | lineage.of_setting(step, step.when).inputs
    if read.output.mode is OutputMode.INTO:
        holder = tuple(read.output.into.split("."))
        paths = {x[len(holder) :] for x in paths if x[: len(holder)] == holder[: len(x)]}
    return FieldUse(
        frozenset(path[0] for path in paths if path),
        is_whole=() in paths,
        is_returned=all(one.data_flow.sets is not None or one.kind != "step" for one in later),
    )
