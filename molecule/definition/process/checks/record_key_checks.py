"""Require a key where a later run can bring a record that a write has already applied."""

from collections.abc import Iterator
from functools import partial
from typing import Final, NamedTuple

from molecule.component.data_flow import Extent, Records
from molecule.definition.analysis import inherited_keys, step_roles
from molecule.definition.analysis.record_safety import (
    key_advice,
    own_source,
)
from molecule.definition.process import accepted_warnings
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings, Refusal
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.formats.records import SINGLE_RECORD_FORMATS
from molecule.model.effect import Effect, WriteKind
from molecule.model.runtime.versions.source_profile import SourceProfile

_CODE: Final = WarningCode.MISSING_ONCE_PER
_LISTENER_HINT: Final = (
    "name the field that identifies a request, as in `dedup: id`, or add `dedup: none` if callers "
    "send an Idempotency-Key or never resend"
)
_DISPATCH_HINT: Final = "put a `dedup` step before it, unless the other process has `once_per`"
_HARMLESS: Final = (WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.REPLACE, WriteKind.CLEAR)


class _Repeat(NamedTuple):
    """The way in which a record can reach a write again."""

    what: str
    is_change: bool = False
    """Whether the record comes again whenever it changes, so that its key alone is too coarse."""


def check(definition: ProcessDefinition, root: YamlNode, findings: Findings) -> None:
    """Refuse each such write, also in the processes that this one calls."""
    if definition.trigger.capabilities.is_called:
        return  # Each caller reports the steps that it does not protect.
    steps = list(step_roles.nested(definition.steps))
    unkeyed = [one for one in steps if _lacks_key(definition, one)]
    source = own_source.find(definition) if unkeyed else None
    found = [
        (step, repeat.what, _fix(definition, step, repeat))
        for step in unkeyed
        if (repeat := next(_repeats(definition, source, step), None))
    ]
    what = "if a corrected file repeats a record, this step starts its execution again"
    dispatches = filter(partial(_dispatches_file_again, definition), definition.all_steps())
    found += ((step, what, _DISPATCH_HINT) for step in dispatches)
    for step, what, hint in found:
        question = Question(_CODE, what, hint, "a repeat is meant")
        findings.warnings += question.about(definition, step)
    if write := _repeated_by_resend(definition, root, steps):
        what = f"if the caller sends a request again, the step {write.path!r} repeats its write"
        trigger = definition.trigger.place
        place = (definition.file, trigger.line, trigger.column)
        findings.warnings.append(Refusal(*place, "trigger", what, _LISTENER_HINT, _CODE))


def is_sent_again_if_failed(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether only a later write keeps the next run from repeating this one."""
    source = own_source.find(definition) if _lacks_key(definition, step) else None
    if source is None or not (source.mark or definition.progress.bookmarks):
        return False
    return any(_repeats(definition, source, step))


def _repeated_by_resend(
    definition: ProcessDefinition, root: YamlNode, steps: list[StepNode]
) -> StepNode | None:
    """Return a write that a resent request would repeat, if the listener does not state `dedup`."""
    trigger = definition.trigger
    if trigger.listening is None or "dedup" not in trigger.config:
        return None
    if trigger.config.has("dedup") or "dedup" in root.items["trigger"].items:
        return None
    for step in steps:
        hands_on = step.capabilities.starts_process or step.writes.kind is WriteKind.SEND
        is_unkeyed = step.spec.inside and hands_on and step.effect_key is None
        if not ((is_unkeyed and _may_repeat(definition, step)) or _lacks_key(definition, step)):
            continue
        if accepted_warnings.accepts(definition, step, _CODE):
            continue
        earlier = step_roles.before(definition.steps, step.path)
        if not any(inherited_keys.is_tracker(one) or _unpacks_once(one) for one in earlier):
            return step
    return None


def _dispatches_file_again(definition: ProcessDefinition, step: StepNode) -> bool:
    if not step.capabilities.starts_process or step.path in definition.progress.inherited:
        return False
    earlier = list(step_roles.before(definition.steps, step.path))
    is_record = not any(map(step_roles.combines, earlier)) and not any(map(_unpacks_once, earlier))
    return is_record and _gets_records_of_files(definition, earlier)


def _may_repeat(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step is a write that the cluster does not keep from running again."""
    if not step_roles.delivers(step) or step.once_per:
        return False
    is_guarded = step.path in definition.progress.inherited
    return not is_guarded and step.path not in definition.rereads.refreshed


def _lacks_key(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step would apply a record again that another execution has applied."""
    if step.spec.inside or not _may_repeat(definition, step):
        return False
    if step.effect is Effect.IDEMPOTENT and not step.has_default_effect:
        return False
    if step.effect is Effect.ONCE:
        is_harmless = step.capabilities.writes_jointly and step.writes.kind in _HARMLESS
        return not (is_harmless or step.writes.adds_nothing)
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
            what = "if a row changes or a run fails, the cursor brings that row to this step again"
            yield _Repeat(what, is_change=True)
        else:
            what = f"the step {source.step!r} can read a record again after this step has sent it"
            yield _Repeat(what)
    elif _gets_records_of_files(definition, earlier):
        yield _Repeat("if a corrected file repeats a record, this step applies it again")
    elif _gets_edited_rows(definition, step):
        what = "after any edit of a row, the trigger brings that row to this step again"
        yield _Repeat(what, is_change=True)


def _gets_edited_rows(definition: ProcessDefinition, step: StepNode) -> bool:
    declared, config = definition.trigger.capabilities, definition.trigger.config
    if not declared.delivers_rows_once or declared.consumes_input:
        return False
    if declared.mixes_tables:
        # Each document describes one change, so a table or a topic of them is a log.
        is_stored = step.appends_list or step.writes.is_tabular or step.capabilities.writes_jointly
        return step.effect is Effect.ONCE and not is_stored
    # A watermark that is also the key never changes, so it finds only new rows.
    watermark = config.optional_text("watermark") if "watermark" in config else None
    return watermark is None or watermark.casefold() != config.text("key").casefold()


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
    if any(one.undo for one in (step, *around)):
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


def _fix(definition: ProcessDefinition, step: StepNode, repeat: _Repeat) -> str:
    """Return the advice, from whose example the designer reads which setting to ask for."""
    if step.appends_list:
        return (
            "merge the rows by their key instead of appending them, as in `mode: merge, key: [id]`"
        )
    if step.effect is Effect.ONCE and not step.capabilities.writes_jointly:
        hint = f"name the record, as in {key_advice.once_per(definition, step)}"
        if repeat.is_change:
            example = key_advice.once_per(definition, step, "[id, updated_at]")
            hint += f"; to send each of its changes, add its version to the key, as in {example}"
        hint = key_advice.with_choice(step, hint)
        return hint + "; if the request only reads, set `effect: pure`" * step.is_over_http
    subject = "change" if repeat.is_change else "record"
    key = key_advice.effect_key(definition, step, is_change=repeat.is_change)
    hint = f"give each {subject} that it writes a key of its own, as in {key}"
    if step.effect is Effect.ONCE:
        hint = f"use an upsert, or set `exactly_once: true` and {hint}"
    return key_advice.with_choice(step, hint)
