"""Refuse the requests that are outdated, are taken back or have a bad key."""

from collections.abc import Iterator
from typing import Final

from molecule.definition.analysis import block_members, inherited_keys, step_roles
from molecule.definition.analysis.record_safety import (
    key_advice,
    key_names,
    own_source,
    record_risks,
    row_checks,
    row_marks,
    shared_keys,
)
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.runtime.versions.source_profile import SourceProfile

_VARIES: Final = "uses the clock, a random value or `$execution`"


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add the findings for a process, including those in the files that it calls."""
    steps = list(step_roles.nested(definition.steps))
    for step in block_members.in_place_of_blocks(steps):
        if step.place.file == definition.file:
            for what, hint in _of_keys(definition, step):
                position = (step.place.line, step.place.column)
                findings.refuse_deployment(position, step.path, what, hint)
    if definition.trigger.capabilities.is_called:
        return  # Each caller reports the steps that it does not protect.
    findings.warnings += key_names.within(definition)
    findings.warnings += shared_keys.within(definition)
    for step in steps:
        if reversing := _unnoticed_reversal(definition, step):
            what = f"if step {reversing.path} takes this request back, no later run sends it again"
            hint = f"move step {reversing.id} into this one's `undo`"
            question = Question(WarningCode.REVERSED_REQUEST, what, hint, "it takes nothing back")
            findings.warnings += question.about(definition, step)
    if unchecked := row_checks.unchecked_mark(definition):
        mark, reason = unchecked
        findings.warnings += row_marks.question(reason).about(definition, mark)
    if request := row_checks.unchecked_request(definition):
        what = (
            "the trigger cannot read a row again, so a row that is cancelled or corrected during "
            "an outage is sent as first read"
        )
        hint = "use a watch or a query that Molecule can repeat"
        question = Question(WarningCode.STALE_RECORD, what, hint, "every state must be sent")
        findings.warnings += question.about(definition, request)
    has_wait = any(map(record_risks.is_long_wait, steps))
    relevant = [x for x in steps if step_roles.delivers(x) or x.capabilities.offers_choice]
    source = own_source.find(definition) if has_wait else None
    for step in relevant if has_wait else ():
        for question in _of_waits(definition, source, step):
            findings.warnings += question.about(definition, step)


def _unnoticed_reversal(definition: ProcessDefinition, step: StepNode) -> StepNode | None:
    """Return a write in a `catch` that may be a refund, and after which no execution would ask."""
    key = definition.progress.inherited.get(step.path)
    if key is None or key.reversed_by or step.capabilities.notifies_people:
        return None
    for one in inherited_keys.writes_in_catches(definition.steps, step):
        is_outside = one.connection is not None and not one.capabilities.notifies_people
        if one is not step and (is_outside or one.capabilities.starts_process):
            return one
    return None


def _of_waits(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> Iterator[Question]:
    if record_risks.asks_again(definition, source, step):
        what = "a later run can read a rejected record again, and this step then asks again"
        hint = "name its record, as in `ask_once_per: {invoice: invoice_no}`"
        yield Question(WarningCode.BLOCKING_RECORD, what, hint, "each run must ask")
    if wait := record_risks.wait_after_read(definition, source, step):
        what = (
            "the engine cannot repeat this read, so a row that is cancelled or corrected "
            f"while {wait.path!r} waits is sent as first read"
        )
        hint = "read the row again after the wait and compare it, or mark it as taken before"
        yield Question(WarningCode.STALE_RECORD, what, hint, "it must be sent as first read")


def _of_keys(definition: ProcessDefinition, step: StepNode) -> Iterator[tuple[str, str]]:
    if record_risks.has_unstable_key(step):
        yield (
            f"the `once_per` key {_VARIES}, so another run sends the same record again",
            "use only the record's own fields, and set `once_for` to send it again after a time",
        )
    if record_risks.has_unstable_question(step):
        yield (
            f"`ask_once_per` or `show` {_VARIES}, so each run asks about the same record again",
            "use only the record's own fields",
        )
    if record_risks.has_constant_key(step):
        yield (
            "the `once_per` key is the same for all records, so only the first one is sent",
            (
                f"name a field, as in {key_advice.once_per(definition, step)}, or confirm it with "
                "`once_for`"
            ),
        )
    if record_risks.has_unstable_version(step):
        yield (
            f"the source version {_VARIES}, so older data that arrives later counts as newer",
            "take the version from the record, as in `source_version: updated_at`",
        )
