"""Ask for `once_per` where a later run can read a record that a `once` step has already sent."""

from molecule.definition.analysis import inherited_keys, own_source, step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.effect import Effect

_HINT = "name the record, as in `once_per: {payment: invoice_no}`, unless every run must send it"
_CURSOR_HINT = (
    "name the record, as in `once_per: {payment: invoice_no}`; to send each of its changes, add "
    "the cursor to the key, as in `once_per: {update: '[id, updated_at]'}`"
)


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add a warning for each such step."""
    unkeyed = [one for one in step_roles.nested(definition.steps) if _lacks_key(definition, one)]
    source = own_source.find(definition) if unkeyed else None
    if source is None or not source.is_polled:
        return
    for step in unkeyed:
        earlier = list(step_roles.before(definition.steps, step.path))
        if step.path not in source.unrepeatable or any(map(step_roles.combines, earlier)):
            continue
        what, hint = (
            f"the step {source.step!r} can read a record again after this step has sent it",
            _HINT,
        )
        if any(map(step_roles.has_cursor, earlier)):
            what = "a cursor outputs its last rows again in each run, so this step repeats them"
            hint = _CURSOR_HINT
        findings.advise(
            (step.place.line, step.place.column),
            step.path,
            what,
            hint,
            WarningCode.MISSING_ONCE_PER,
        )


def _lacks_key(definition: ProcessDefinition, step: StepNode) -> bool:
    if step.effect is not Effect.ONCE or step.once_per or step.place.file != definition.file:
        return False
    is_tracked = any(map(inherited_keys.is_tracker, step_roles.before(definition.steps, step.path)))
    return not (is_tracked or step.spec.inside or step.capabilities.writes_jointly)
