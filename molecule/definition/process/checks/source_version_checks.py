"""Reject a `source_version` that could not keep an older version from replacing a newer one."""

from molecule.definition.analysis import block_members, rereads, step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.model.effect import WriteKind

_WHOLE_RECORD = (
    "put the steps in a `transaction` that has `record_key` and `source_version`, or use "
    "`sql.replace` with `where`"
)


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Report each such step."""
    for step in definition.declared_steps():
        if step.has_source_version and (obstacle := _obstacle(definition, step)):
            place = (step.place.line, step.place.column)
            findings.add(place, f"{step.path}.source_version", *obstacle)


def _obstacle(definition: ProcessDefinition, step: StepNode) -> tuple[str, str] | None:
    """Return what is wrong, and how to fix it."""
    if definition.row_shape:
        return "cannot be used in a replication, which orders its own changes", "remove it"
    declared, plan = step.writes, definition.write_order.writes.get(step.path)
    if declared.version_column and not declared.remembers_deletes and plan is None:
        return None
    if plan is None or not (declared.records or step.record_key) or declared.hides_keys:
        return (
            "is only for a step that overwrites or deletes a record that it can name",
            "name the record, as in `record_key: {order: id}`, or use `sql.upsert`",
        )
    every = list(block_members.in_place_of_blocks(step_roles.nested(definition.steps)))
    for other in every:
        if step in rereads.removing_steps(every, other) and declared.kind is WriteKind.DELETE:
            what = f"could leave out this deletion, while {other.path!r} still adds its rows"
            return what, _WHOLE_RECORD
    if plan.parent_key:
        return "has no effect, because an earlier step deletes the stored rows", _WHOLE_RECORD
    return None
