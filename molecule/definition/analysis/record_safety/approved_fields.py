"""Find the fields that are sent on the strength of an approval with `ask_once_per`.

A stored decision covers only the values that these had, whether or not the approver saw them.
"""

from dataclasses import replace

from molecule.definition.analysis import step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import PROPERTIES
from molecule.definition.analysis.record_safety import record_questions, row_checks
from molecule.definition.process.model import ApprovedFields, ProcessDefinition, StepNode
from molecule.definition.process.replication import expression_facts
from molecule.definition.syntax.warning_codes import WarningCode


def plan(definition: ProcessDefinition) -> dict[str, ApprovedFields]:
    """Return the fields of each such approval's input, by its path."""
    return {one.path: _of(definition, one) for one in record_questions.approvals(definition)}


def _of(definition: ProcessDefinition, approval: StepNode) -> ApprovedFields:
    later = list(step_roles.after(definition.steps, approval.path))
    paths = {one.path for one in later}
    outermost = tuple(one for one in later if one.path.rpartition("/")[0] not in paths)
    lineage = Lineage(replace(definition, steps=outermost))
    sent = {
        path
        for step in later
        if WarningCode.STALE_RECORD not in step.accepted_warnings
        for write in (step, *step.members)
        if step_roles.delivers(write) and not write.is_block
        for path in lineage.of_result(write).inputs
    }
    # A time stamp of the run would otherwise raise a new question in each run.
    earlier = list(step_roles.before(definition.steps, approval.path))
    varying = frozenset(
        name
        for step in earlier
        for name, value in step_roles.assignments(step).items()
        if expression_facts.varies_by_run(value)
    ).union(*map(row_checks.volatile_columns, earlier))
    kept = (path for path in sent if path[:1] != (PROPERTIES,))
    return ApprovedFields(tuple(sorted(kept)), varying)
