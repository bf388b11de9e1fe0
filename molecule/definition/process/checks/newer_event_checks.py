"""Ask the author whether a newer event of a record stops an earlier one that is still waiting.

The newer event may cancel the record, but it may also be an unrelated edit that the process filters
out, so that replacing the earlier execution would lose its work.
"""

import json
from typing import Final

from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import own_source, record_risks
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode

_CODE: Final = WarningCode.STALE_RECORD


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse the first writes after each wait, if the trigger names the record of its events."""
    if not definition.trigger.capabilities.event_key or record_risks.replaces_events(definition):
        return
    every = list(step_roles.nested(definition.steps))
    if any(one.capabilities.sends_signal for one in every):
        return  # The process passes its later events to the execution that waits.
    for step in every:
        if _is_exposed(definition, step) and (wait := _wait_before(definition, step)):
            what = (
                f"if the record is cancelled or corrected while {wait.path!r} waits, its former "
                "state is still sent"
            )
            question = Question(_CODE, what, _hint(definition, every), "every event must be sent")
            findings.warnings += question.about(definition, step)


def _is_exposed(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step sends something that the newer event is not sure to overwrite."""
    if not step_roles.delivers(step) or step.capabilities.notifies_people:
        return False
    if step.path not in definition.write_order.writes or step_roles.is_final(step):
        return not step.writes.is_private or step_roles.is_final(step)
    earlier = step_roles.before(definition.steps, step.path)
    is_selected = any(one.capabilities.discards_documents or one.paths for one in earlier)
    return is_selected or step.when is not None or "/" in step.path


def _wait_before(definition: ProcessDefinition, step: StepNode) -> StepNode | None:
    """Return a wait that no mark precedes, and that no new read or other write has followed."""
    wait, is_taken = None, False
    for one in step_roles.before(definition.steps, step.path):
        if record_risks.is_long_wait(one) and not is_taken:
            is_checked = any(one.path in check.waits for check in definition.row_checks.values())
            wait = None if is_checked else one
        elif _is_exposed(definition, one) and _always_precedes(one, step):
            wait = None
        elif step_roles.reads(one) and not step_roles.delivers(one):
            # A lookup elsewhere that only adds a field lets a cancelled record pass.
            is_new = one.output.mode is OutputMode.REPLACE or _uses_source(definition, one)
            wait = None if is_new else wait
        is_taken |= _marks(definition, one)
    return wait


def _always_precedes(earlier: StepNode, step: StepNode) -> bool:
    level = earlier.path.rpartition("/")[0]
    return earlier.when is None and (not level or step.path.startswith(f"{level}/"))


def _uses_source(definition: ProcessDefinition, step: StepNode) -> bool:
    trigger = definition.trigger
    return trigger.capabilities.delivers_rows_once and step.connection == trigger.connection


def _marks(definition: ProcessDefinition, step: StepNode) -> bool:
    is_change = step_roles.delivers(step) and own_source.may_mark(step)
    return is_change and _uses_source(definition, step)


def _hint(definition: ProcessDefinition, every: list[StepNode]) -> str:
    writes = list(filter(step_roles.delivers, every))
    # A mark is a newer event itself, and would cancel the writes after it.
    if definition.has_undo or any(_marks(definition, one) for one in writes[:-1]):
        return "read the record again after the wait, and go on only if it is unchanged"
    key = definition.trigger.capabilities.event_key
    by = key if key.isidentifier() else json.dumps(key, ensure_ascii=False)
    line = f"options: {{concurrency: {{by: {by}}}, overlap: replace}}"
    return f"to let a newer event of the record replace the earlier one, add `{line}`"
