"""Ask the author about each write to which the version of a trigger's event cannot be applied."""

from typing import Final

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.analysis.record_safety import write_order
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.effect import WriteKind

_CODE: Final = WarningCode.MISSING_SOURCE_VERSION


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse such a write."""
    if definition.trigger.capabilities.serves_api:
        _check_partial_events(definition, findings)
    if not write_order.has_event_versions(definition):
        return
    what = "an old event that arrives late may replace what a newer one has written here"
    for step in block_members.in_place_of_blocks(step_roles.nested(definition.steps)):
        if _is_exposed(definition, step):
            question = Question(_CODE, what, *_advice(definition, step))
            findings.warnings += question.about(definition, step)


def _check_partial_events(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse a step's own version for partial events, because it leaves a late one out whole."""
    for step in definition.declared_steps():
        if not step.has_source_version or step.place.file != definition.file:
            continue
        mappings = (step, *step_roles.before(definition.steps, step.path))
        if any("partial" in one.config and one.config.anything("partial") for one in mappings):
            what = "a late event would be left out with the fields that no newer event has sent"
            hint = "move `source_version` to the trigger, which compares each field by itself"
            question = Question(_CODE, what, hint, "a late event must change nothing")
            findings.warnings += question.about(definition, step)


def _is_exposed(definition: ProcessDefinition, step: StepNode) -> bool:
    if not step_roles.delivers(step) or step.writes.is_private or step.has_source_version:
        return False
    if plan := definition.write_order.writes.get(step.path):
        return plan.event_scope is None and not plan.follows_read
    # A sync reads the present values of both sides.
    is_order_free = step.writes.kind is WriteKind.APPEND or step.capabilities.synchronizes
    return not (is_order_free or step.once_per or step.effect_key)


def _advice(definition: ProcessDefinition, step: StepNode) -> tuple[str, str]:
    if step.capabilities.hands_over or step.writes.ordering_key:
        intent = "the receiver compares `$trigger.record.version`, or needs every event"
        return "write the record in this process", intent
    return _fix(definition, step), "every event must be applied"


def _fix(definition: ProcessDefinition, step: StepNode) -> str:
    if plan := definition.write_order.writes.get(step.path):
        reason = plan.opacity_reason if plan.is_opaque else "other steps depend on it"
        version = "updated_at" if plan.is_tabular else "$trigger.record.version"
        return (
            f"the write is not left out by itself, because {reason}; to leave it out, name its "
            f"version, as in `source_version: {version}`"
        )
    if step.joins_rows or step.writes.is_tabular:
        return "use a step that names its rows, such as `sql.upsert`"
    return (
        "if the step changes a record, name it, as in `record_key: {order: id}`; if it adds one, "
        "set `once_per`"
    )
