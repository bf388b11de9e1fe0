"""Ask for a key where a later run can bring a record that a write has already applied."""

from collections.abc import Iterator
from functools import partial
from typing import Final, NamedTuple

from molecule.component.data_flow import Extent, Records
from molecule.definition.analysis import inherited_keys, step_roles
from molecule.definition.analysis.record_safety import key_advice, own_source
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Advisory, Findings, OptionalAdvisory
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.formats.records import SINGLE_RECORD_FORMATS
from molecule.model.effect import Effect, WriteKind
from molecule.model.runtime.versions.source_profile import SourceProfile

_HINT: Final = (
    "name the record, as in `once_per: {payment: invoice_no}`, unless every run must send it"
)
_CHANGE_HINT: Final = (
    "name the record, as in `once_per: {payment: invoice_no}`; to send each of its changes, add "
    "the cursor to the key, as in `once_per: {update: '[id, updated_at]'}`"
)
_DISPATCH_HINT: Final = (
    "put a `dedup` step before it, or accept this warning if the other process has `once_per`"
)
_HARMLESS: Final = (WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.REPLACE, WriteKind.CLEAR)


class _Repeat(NamedTuple):
    """The way in which a record can reach a write again."""

    what: str
    is_change: bool = False
    """Whether the record comes again whenever it changes, so that its key alone is too coarse."""
    is_from_source: bool = False


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add a warning for each such write, also in the processes that this one calls."""
    unkeyed = [one for one in step_roles.nested(definition.steps) if _lacks_key(definition, one)]
    source = own_source.find(definition) if unkeyed else None
    for step in unkeyed:
        if (repeat := next(_repeats(definition, source, step), None)) is None:
            continue
        code, hint = _fix(definition, step, repeat)
        is_request = code is WarningCode.MISSING_ONCE_PER
        # A request that every run repeats is so likely a mistake that it may fail lint.
        is_likely = is_request and repeat.is_from_source and step.place.file == definition.file
        place = (step.place.file, step.place.line, step.place.column)
        kind = Advisory if is_likely else OptionalAdvisory
        findings.warnings.append(kind(*place, step.path, repeat.what, hint, code))
    for step in filter(partial(_dispatches_file_again, definition), definition.all_steps()):
        place = (step.place.file, step.place.line, step.place.column)
        what = "if a corrected file repeats a record, this step starts its execution again"
        code = WarningCode.MISSING_ONCE_PER
        findings.warnings.append(OptionalAdvisory(*place, step.path, what, _DISPATCH_HINT, code))


def _dispatches_file_again(definition: ProcessDefinition, step: StepNode) -> bool:
    if not step.capabilities.starts_process or step.path in definition.progress.inherited:
        return False
    earlier = list(step_roles.before(definition.steps, step.path))
    is_record = not any(map(step_roles.combines, earlier)) and not any(map(_unpacks_once, earlier))
    return is_record and _gets_records_of_files(definition, earlier)


def _lacks_key(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step would apply a record again that another execution has applied."""
    if not step_roles.delivers(step) or step.spec.inside or step.once_per:
        return False
    if step.path in definition.progress.inherited or step.path in definition.rereads.refreshed:
        return False
    if step.effect is Effect.ONCE:
        return not (step.capabilities.writes_jointly and step.writes.kind in _HARMLESS)
    if step.effect_key is not None or step.writes.kind in _HARMLESS:
        return False
    if step.appends_list:
        # A replication chooses for each execution how its write treats the rows.
        is_chosen = definition.trigger.capabilities.replicates
        return step.writes.kind is WriteKind.APPEND and not is_chosen
    return step.relies_on_effect_key


def _repeats(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> Iterator[_Repeat]:
    earlier = list(step_roles.before(definition.steps, step.path))
    if trackers := list(filter(inherited_keys.is_tracker, earlier)):
        yield from _after_tracker(definition, trackers[-1], step)
        return
    if any(map(step_roles.combines, earlier)):
        return  # A summary or a file is no record.
    if any(map(_unpacks_once, earlier)):
        return
    if source is not None and source.is_polled and step.path in source.unrepeatable:
        if any(map(step_roles.has_cursor, earlier)):
            what = "a cursor outputs its last rows again in each run, so this step repeats them"
            yield _Repeat(what, is_change=True, is_from_source=True)
        else:
            what = f"the step {source.step!r} can read a record again after this step has sent it"
            yield _Repeat(what, is_from_source=True)
    elif _gets_records_of_files(definition, earlier):
        yield _Repeat("if a corrected file repeats a record, this step applies it again")


def _unpacks_once(step: StepNode) -> bool:
    """Return whether the step outputs the messages in its input, and records which it has seen."""
    flow = step.data_flow
    is_unpacking = flow.extent is Extent.AS_INPUT and flow.records is Records.SPLITS
    return is_unpacking and step.spec.reads_outside and step.effect is Effect.IDEMPOTENT


def _after_tracker(
    definition: ProcessDefinition, tracker: StepNode, step: StepNode
) -> Iterator[_Repeat]:
    """Yield the repeat that `dedup` or `diff` cannot rule out after a failed execution."""
    steps, is_diff = definition.steps, tracker.capabilities.compares_baseline
    around = (one for one in step_roles.nested(steps) if step_roles.is_inside(step.path, one))
    if tracker.config.text("protect") == "none" or any(one.undo for one in (step, *around)):
        return
    earlier = {one.path for one in step_roles.before(steps, step.path)}
    between = [one for one in step_roles.after(steps, tracker.path) if one.path in earlier]
    if not is_diff and any(map(step_roles.combines, between)):
        return
    if receiver := definition.progress.receivers.get(step.path):
        # A `once` step asks if it is unsure. A ledger needs each change at its first position.
        is_certain = receiver.reuses_keys and not any(map(step_roles.unpacks, between))
        if step.effect is Effect.ONCE or is_certain:
            return
    what = f"after a failed execution, {tracker.id} may pass on a record that this step has applied"
    yield _Repeat(what, is_change=is_diff)


def _gets_records_of_files(definition: ProcessDefinition, earlier: list[StepNode]) -> bool:
    trigger = definition.trigger
    if not trigger.capabilities.handles_files:
        return False
    has_records = trigger.config.text("format") not in SINGLE_RECORD_FORMATS
    return has_records or any(map(step_roles.unpacks, earlier))


def _fix(definition: ProcessDefinition, step: StepNode, repeat: _Repeat) -> tuple[WarningCode, str]:
    if step.appends_list:
        return WarningCode.REPEATED_APPEND, "merge the rows by their key instead of appending them"
    if step.effect is Effect.ONCE and not step.capabilities.writes_jointly:
        hint = _CHANGE_HINT if repeat.is_change else _HINT
        return WarningCode.MISSING_ONCE_PER, key_advice.with_choice(step, hint)
    subject = "change" if repeat.is_change else "record"
    key = key_advice.effect_key(definition, step, is_change=repeat.is_change)
    hint = f"give each {subject} that it writes a key of its own, as in {key}"
    if step.effect is Effect.ONCE:
        hint = f"use an upsert, or set `exactly_once: true` and {hint}"
    return WarningCode.MISSING_EFFECT_KEY, key_advice.with_choice(step, hint)
