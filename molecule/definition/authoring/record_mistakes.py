"""Warn about requests that hold up other records, are outdated, or have a bad key."""

from collections.abc import Iterator
from typing import Final

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.analysis.record_safety import (
    key_advice,
    own_source,
    record_risks,
    shared_keys,
    turns,
)
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings, OptionalAdvisory
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.runtime.versions.source_profile import SourceProfile

_Mistakes = Iterator[tuple[WarningCode, str, str]]

_VARIES: Final = "uses the clock, a random value or `$execution`"


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add the warnings for a process, including those in the files that it calls."""
    steps = list(step_roles.nested(definition.steps))
    requests = list(filter(record_risks.is_request, steps))
    asks = any(one.capabilities.offers_choice for one in steps)
    source = own_source.find(definition) if requests or asks else None
    for step in requests:
        place = (step.place.file, step.place.line, step.place.column)
        for code, what, hint in _of_request(definition, source, step):
            findings.warnings.append(OptionalAdvisory(*place, step.path, what, hint, code))
    for step in steps if source else ():
        if what := _of_approval(definition, source, step):
            place = (step.place.file, step.place.line, step.place.column)
            hint = "name its record, as in `ask_once_per: {invoice: invoice_no}`"
            code = WarningCode.BLOCKING_RECORD
            findings.warnings.append(OptionalAdvisory(*place, step.path, what, hint, code))
    for step, code, what, hint in _of_two_steps(definition):
        place = (step.place.file, step.place.line, step.place.column)
        findings.warnings.append(OptionalAdvisory(*place, step.path, what, hint, code))
    for step in block_members.in_place_of_blocks(steps):
        if step.place.file == definition.file:
            for what, hint in _of_keys(definition, step):
                position = (step.place.line, step.place.column)
                findings.refuse_deployment(position, step.path, what, hint)


def _of_two_steps(
    definition: ProcessDefinition,
) -> Iterator[tuple[StepNode, WarningCode, str, str]]:
    for step, first in shared_keys.find(definition):
        what = (
            f"its `effect_key` can equal that of {first.path!r}, and the step that uses a key "
            "second writes nothing, even in a later run"
        )
        hint = key_advice.for_shared_key(definition, step)
        hint += "; accept this warning only if the second step must write nothing"
        yield step, WarningCode.SHARED_EFFECT_KEY, what, hint


def _of_approval(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> str:
    """Return what goes wrong because an approval does not name its record, if anything."""
    if record_risks.asks_again(definition, source, step):
        return "a later run can read a rejected record again, and this step then asks again"
    if not record_risks.lacks_record_key(definition, source, step):
        return ""
    decided = turns.decide(definition, source)
    is_blocking = decided.takes_turns and not decided.passes_waiting_run
    return "one undecided approval holds up all later runs, and their records" * is_blocking


def _of_request(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> _Mistakes:
    if wait := record_risks.wait_after_read(definition, source, step):
        yield (
            WarningCode.STALE_RECORD,
            (
                "the engine cannot repeat this read, so a row that is cancelled or corrected "
                f"while {wait.path!r} waits is sent as first read"
            ),
            "read the row again after the wait and compare it, or mark it as taken before the wait",
        )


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
