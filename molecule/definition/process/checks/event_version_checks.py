"""Ask the author about each write to which the version of a trigger's event cannot be applied."""

from typing import Final

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.analysis.record_safety import write_order
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.effect import WriteKind

_CODE: Final = WarningCode.MISSING_SOURCE_VERSION
_ACCEPT: Final = f"`accept_warnings: [{_CODE}]`"


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse such a write. A message only gets a warning, because its receiver may compare."""
    if definition.trigger.capabilities.serves_api:
        _check_partial_events(definition, findings)
    if not write_order.has_event_versions(definition):
        return
    every = list(step_roles.nested(definition.steps))
    for step in block_members.in_place_of_blocks(every):
        around = [one for one in every if one is step or step_roles.is_inside(step.path, one)]
        if not _is_exposed(definition, step) or any(_CODE in x.accepted_warnings for x in around):
            continue
        # A called process does not know its caller's trigger, so the caller gets the finding.
        *_, own = (one for one in around if one.place.file == definition.file)
        where = "here" if own is step else f"in the step {step.path!r} of {step.place.file}"
        what = f"an old event that arrives late may replace what a newer one has written {where}"
        place = (own.place.line, own.place.column)
        if step.capabilities.hands_over or step.writes.ordering_key:
            hint = f"pass on `$trigger.record.version` for the receiver to compare; add {_ACCEPT}"
            findings.risk(_CODE, place, own.path, what, hint)
        else:
            findings.refuse(place, own.path, what, _hint(definition, step))


def _check_partial_events(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse a step's own version for partial events, because it leaves a late one out whole."""
    for step in definition.declared_steps():
        is_own = step.has_source_version and step.place.file == definition.file
        if not is_own or _CODE in step.accepted_warnings:
            continue
        mappings = (step, *step_roles.before(definition.steps, step.path))
        if any("partial" in one.config and one.config.anything("partial") for one in mappings):
            what = "a late event would be left out with the fields that no newer event has sent"
            hint = "move `source_version` to the trigger, which compares each field by itself"
            place = (step.place.line, step.place.column)
            findings.refuse(place, f"{step.path}.source_version", what, hint)


def _is_exposed(definition: ProcessDefinition, step: StepNode) -> bool:
    if not step_roles.delivers(step) or step.writes.is_private or step.has_source_version:
        return False
    if plan := definition.write_order.writes.get(step.path):
        return plan.event_scope is None and not plan.follows_read
    # A sync reads the present values of both sides.
    is_order_free = step.writes.kind is WriteKind.APPEND or step.capabilities.synchronizes
    return not (is_order_free or step.once_per or step.effect_key)


def _hint(definition: ProcessDefinition, step: StepNode) -> str:
    otherwise = f"if every event must be applied, add {_ACCEPT}"
    if plan := definition.write_order.writes.get(step.path):
        reason = plan.opacity_reason if plan.is_opaque else "other steps depend on it"
        version = "updated_at" if plan.is_tabular else "$trigger.record.version"
        return (
            f"the write is not left out by itself, because {reason}; to leave it out, name its "
            f"version, as in `source_version: {version}`; {otherwise}"
        )
    if step.joins_rows or step.writes.is_tabular:
        return f"use a step that names its rows, such as `sql.upsert`; {otherwise}"
    return (
        "if the step changes a record, name it, as in `record_key: {order: id}`; if it adds one, "
        f"set `once_per`; {otherwise}"
    )
