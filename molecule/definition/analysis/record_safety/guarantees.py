"""State in a few lines what a process guarantees, and what it leaves unprotected.

Invariant: this module only words the plans and decisions that the runtime follows. It decides
nothing, and claims no protection that they do not show.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from molecule.component.purposes import Purpose
from molecule.definition.analysis import block_members, inherited_keys, step_roles
from molecule.definition.analysis.record_safety import (
    kept_turns,
    key_advice,
    own_source,
    record_questions,
    record_risks,
    shared_keys,
    turns,
)
from molecule.definition.analysis.record_safety.turns import Reason, Turns
from molecule.definition.process import state_usage
from molecule.definition.process.default_order import default_order
from molecule.definition.process.model import OncePer, OrderedWrite, ProcessDefinition, StepNode
from molecule.model.effect import Effect, WriteKind
from molecule.model.records.record_labels import InputKey
from molecule.model.runtime.versions import version_traits
from molecule.model.runtime.versions.guarantee_lines import TITLES, GuaranteeLine
from molecule.model.runtime.versions.source_profile import SourceProfile

_Lines = Iterator[GuaranteeLine]

_ADDING: Final = (WriteKind.APPEND, WriteKind.SEND)
_QUOTED_LENGTH_MAX: Final = 40
_UNITS_MS: Final = (("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000), ("second", 1_000))
_VARIES: Final = "uses the clock, a random value or `$execution`"
_ONCE_IN_RUN: Final = "Takes effect at most once within one run."
_AS_READ: Final = (
    " A row is sent as it was read, even after a pause, an outage or the answer `not_done`."
)
_AS_CONFIRMED: Final = " After a wait or a long outage, a row that has changed is set aside."
_IF_CONFIRMED: Final = " After a long outage, a record that no new read confirms is set aside."
_AS_RECEIVED: Final = " An input is sent as it arrived, even if a later one cancels it."
_QUEUE: Final = "Set `options: {overlap: queue}`."
_WHY: Final = {
    Reason.SYNC: "because `{step}` keeps one link for each record",
    Reason.SAME_CHANGES: "because each would send the same changes to `{step}`",
    Reason.SAME_SOURCE: "because `{step}` may read the same rows in each",
    Reason.SHARED_STATE: "because each starts from what `{step}` has stored in the one before",
    Reason.SHARED_SESSION: "because later steps need the session of `{step}`",
    Reason.WAITS_FOR_ITSELF: "because `{step}` waits for another run of this process",
    Reason.OWN_SELECTION: "because each run's input selects the rows of `{step}`",
    Reason.OWN_INPUT: "because `{step}` uses each run's own input",
    Reason.MAY_AWAIT_OWN_INPUT: "because a run may wait for an answer, and the plug-in `{step}` "
    "does not declare `names_its_inputs`",
}


def describe(definition: ProcessDefinition) -> tuple[GuaranteeLine, ...]:
    """Return the lines by topic. There are none if the process writes nothing or is only called."""
    steps = list(step_roles.nested(definition.steps))
    writes = [one for one in steps if step_roles.delivers(one)]
    variables = _changed_persistent_variables(definition, steps)
    if definition.trigger.capabilities.is_called or not (writes or variables):
        return ()
    if definition.options.durability != "durable":
        text = "Executions are not stored, so none is continued after a failure or kept in order."
        return (GuaranteeLine("unprotected", text, "Remove `options.durability`."),)
    process = _Process(definition)
    lines = [*process.of_runs(), *process.of_variables(variables)]
    approvals = record_questions.approvals(definition)
    lines += (replace(_of_question(one), steps=(one.path,)) for one in approvals)
    for step in writes:
        own = (*process.of_repeats(step), *process.of_request(step))
        lines += (replace(line, steps=(step.path,)) for line in own)
    for step in filter(step_roles.delivers, block_members.in_place_of_blocks(writes)):
        lines += (replace(line, steps=(step.path,)) for line in process.of_order(step))
    lines += _of_shared_keys(definition)
    return _grouped(lines)


class _Process:
    def __init__(self, definition: ProcessDefinition) -> None:
        self._definition, self._options = definition, definition.options
        self._source: SourceProfile | None = own_source.find(definition)
        self._turns: Turns = turns.decide(definition, self._source)

    def of_repeats(self, step: StepNode) -> _Lines:
        """Yield whether a write can take effect twice. Repeating an overwrite is harmless."""
        definition = self._definition
        if not own_source.adds(step) or step.path in definition.rereads.refreshed:
            return
        if self._replicates(step):
            return  # The replication chooses for each change whether to replace, merge or delete.
        as_read = _AS_RECEIVED * record_risks.sends_input(definition, self._source, step)
        checks = definition.row_checks.values()
        if any(step.path in one.after_outages for one in checks):
            as_read = _AS_CONFIRMED
        elif any(step.path in one.after_stalls for one in checks):
            as_read = _IF_CONFIRMED
        elif record_risks.sends_source_rows(definition, self._source, step):
            as_read = _AS_READ
        if gap := _of_bad_key(step):
            yield GuaranteeLine("once", _ONCE_IN_RUN + as_read)
            yield gap
        elif step.once_per is not None:
            yield GuaranteeLine("once", _once_per(step.once_per) + as_read)
            if not own_source.is_guarded(definition, step):
                text = "The key names a whole request, so a record can be sent again in another."
                yield GuaranteeLine("unprotected", text, "Put a `dedup` step before it.")
        elif key := definition.progress.inherited.get(step.path):
            text = f"Takes effect once for each record that `{key.tracker}` passes on, in any run."
            yield GuaranteeLine("once", text + as_read)
        elif step.effect is Effect.IDEMPOTENT and step.effect_key and _passes_effect_key(step):
            text = "Takes effect once for each `effect_key`, while the target remembers that key."
            if step.writes.kind is WriteKind.UNKNOWN:
                text += " If the step overwrites, later changes with the same key are lost."
            yield GuaranteeLine("once", text)
        else:
            if step.effect is Effect.ONCE or step.relies_on_effect_key:
                yield GuaranteeLine("once", _ONCE_IN_RUN + as_read)
            if _carries_records(step):
                earlier = step_roles.before(definition.steps, step.path)
                is_tracked = any(map(inherited_keys.is_tracker, earlier))
                yield _repeats(definition, step, is_tracked=is_tracked)

    def of_request(self, step: StepNode) -> _Lines:
        """Yield whether a request can hold up other records, or send one that is not wanted."""
        definition, source = self._definition, self._source
        if record_risks.stops_later_records(definition, source, step):
            text = "A record that the target always refuses stops the later ones in every run."
            yield GuaranteeLine("unprotected", text, "Set `on_error: dead_letter`.")
        if wait := record_risks.wait_after_read(definition, source, step):
            text = (
                f"A row that changes in its source while `{wait.path}` waits is sent as first read."
            )
            fix = "Read it again after the wait, or mark it as taken before."
            yield GuaranteeLine("unprotected", text, fix)
        if wait := record_risks.wait_after_input(definition, source, step):
            text = (
                f"A cancellation or correction that arrives while `{wait.path}` waits does not "
                "stop the first input."
            )
            fix = (
                "Read the record again after the wait. If each input is one record, you can "
                "instead name it in `options.concurrency.by` and set `overlap: replace`."
            )
            yield GuaranteeLine("unprotected", text, fix)

    def of_order(self, step: StepNode) -> _Lines:
        """Yield whether older data can replace newer data through a write."""
        order, declared = self._definition.write_order, step.writes
        if step.capabilities.synchronizes:
            text = "Compares both sides with their last agreed values before each write."
            yield GuaranteeLine("order", text)
        elif record_risks.has_unstable_version(step):
            text = f"The source version {_VARIES}, so older data can replace newer data."
            yield GuaranteeLine("unprotected", text, "Take the version from the record.")
        elif step.has_source_version:
            yield GuaranteeLine("order", _source_version(step))
        elif declared.is_private or step.capabilities.purpose is Purpose.HOUSEKEEPING:
            return
        elif self._replicates(step):
            yield GuaranteeLine("order", "Applies the changes of each row in the source's order.")
        elif step.path in order.writes:
            yield from self._of_logged_write(order.writes[step.path])
        elif declared.ordering_key and (key := self._input_key()) and key.is_required:
            text = "Messages with the same key are sent in the order of their inputs."
            yield GuaranteeLine("order", text, traits=(key.trait(),))
        elif self._overwrites_unnamed(step):
            yield self._of_unnamed_overwrite(step)

    def _of_logged_write(self, write: OrderedWrite) -> _Lines:
        if write.event_scope is not None:
            text = "An older event never replaces what a newer event of its record has written."
            yield GuaranteeLine("order", text)
            return
        if self._definition.write_order.allows_overlap:
            text = "With `overlap: allow`, an older write of a record can replace a newer one."
            yield GuaranteeLine("unprotected", text, "Remove `options.overlap`.")
            return
        text = "Of two writes of one record, the data that this process received last wins."
        if write.is_opaque or not write.can_skip:
            why = write.opacity_reason if write.is_opaque else "later steps need its response"
            text += f" A late write cannot be left out, because {why}, so it fails or warns."
        yield GuaranteeLine("order", text)
        step = write.step
        computed_key = any(state_usage.expressions_in((step.record_key, step.writes.key_sources)))
        # A fixed file or a whole table has no version, and lines have that of their parent.
        if (step.writes.key or computed_key) and not write.parent_key:
            yield GuaranteeLine(
                "unprotected",
                "Order holds only by arrival in this process. Older data that arrives later, or "
                "through another process, replaces newer data.",
                "Name the source's version, as in `source_version: updated_at`.",
            )

    def _overwrites_unnamed(self, step: StepNode) -> bool:
        if step.writes.kind is WriteKind.UNKNOWN:
            return step.writes.hides_keys  # Otherwise `_repeats` covers both risks.
        is_refill = step.path in self._definition.rereads.refreshed
        return (is_refill or step.writes.kind not in _ADDING) and _carries_records(step)

    def _of_unnamed_overwrite(self, step: StepNode) -> GuaranteeLine:
        text = "Does not name its records, so only the turns of the runs keep its order."
        key = self._input_key()
        if self._turns.takes_turns:
            return GuaranteeLine("order", text, traits=(version_traits.TAKES_TURNS,))
        if key is not None and key.is_required:
            return GuaranteeLine("order", text, traits=(key.trait(),))
        if self._is_queued():
            return GuaranteeLine("order", text)
        text = "Does not name its records, so a slower run can replace newer data."
        can_name = not (
            step.joins_rows or step.writes.is_tabular or step.capabilities.writes_jointly
        )
        return GuaranteeLine(
            "unprotected", text, "Name the record with `record_key`." if can_name else _QUEUE
        )

    def of_runs(self) -> _Lines:
        """Yield which runs take turns, in the order of precedence of `overlap_policy`."""
        options, decided, source = self._options, self._turns, self._source
        why = _WHY.get(decided.reason, "").format(step=decided.step)
        if decided.takes_turns:
            text = f"Runs take turns, {why}."
            if decided.merges_waiting_runs:
                text += " While one is queued, further scheduled times are skipped."
            may_doubt = any(one.effect is Effect.ONCE for one in self._definition.all_steps())
            if may_doubt and not decided.passes_parked_run:
                text += " A run that is in doubt holds up the later ones."
            text += self._blocking_wait()
            yield GuaranteeLine("turns", text, traits=(version_traits.TAKES_TURNS,))
            return
        if options.concurrency_by is not None or options.overlap not in ("", "allow"):
            yield GuaranteeLine("turns", self._configured_turns())
        elif (key := self._input_key()) is not None:
            text = self._record_turns(key)
            if kept_turns.keeps_turn(self._definition):
                text += " A run that waits holds up the later ones of its record."
            yield GuaranteeLine("turns", text, traits=(key.trait(),))
        elif self._may_follow_trigger():
            yield GuaranteeLine("turns", "Runs overlap, unless the trigger orders its events.")
        else:
            yield GuaranteeLine("turns", f"Runs overlap, {why}." if why else "Runs overlap.")
        if source is None or self._is_serial() or self._definition.trigger.capabilities.replicates:
            return
        if source.is_polled and source.unrepeatable:
            text = f"Runs that overlap may each send the rows that `{source.step}` reads."
            is_stuck = decided.reason is Reason.WAITS_FOR_ITSELF
            fix = "Give each write a key." if is_stuck else self._serial_fix()
            yield GuaranteeLine("unprotected", text, fix)

    def _blocking_wait(self) -> str:
        """Return the sentences about a wait during which a run keeps its turn, if there is one."""
        steps, decided = list(step_roles.nested(self._definition.steps)), self._turns
        waits = list(filter(record_risks.is_long_wait, steps))
        blocking = [one for one in waits if not one.capabilities.asks_once_per]
        wait = next(iter(blocking if decided.passes_open_questions else blocking or waits), None)
        if decided.passes_waiting_run or not waits:
            return ""
        if wait is None:
            return " A record that waits for its approval holds up no later run."
        why = f", because {decided.waiting_reason}" if decided.waiting_reason else ""
        text = f" A run that waits at `{wait.path}` holds up the later ones{why}. To avoid that, "
        if wait.capabilities.asks_once_per and decided.reason is Reason.SAME_SOURCE:
            if total := record_questions.list_step_after(self._definition, wait):
                return f"{text}move `{total.path}`, which needs the whole list, to another process."
            return text + "give each write a key."
        has_row_approval = record_risks.lacks_record_key(self._definition, self._source, wait)
        if has_row_approval and decided.reason is Reason.SAME_SOURCE:
            return text + "name its record with `ask_once_per`, and give each write a key."
        has_position = bool(self._definition.progress.bookmarks) or any(
            step_roles.saves_progress(one) and not one.capabilities.claims_keys for one in steps
        )
        if has_position or decided.reason is not Reason.SAME_SOURCE:
            return text + "move the wait to a process that `dispatch` starts."
        return (
            text + "mark its rows as taken in an earlier top-level step, and give each write a key."
        )

    def _configured_turns(self) -> str:
        options = self._options
        runs = (
            "Runs" if options.concurrency_by is None else "Runs with the same `concurrency.by` key"
        )
        limit = options.concurrency_limit
        text = f"{runs} go {limit} at a time." if limit > 1 else f"{runs} take turns."
        if options.overlap == "skip":
            return f"{text} A further one is skipped."
        return f"{text} A further one cancels the oldest." if options.overlap == "replace" else text

    def _record_turns(self, key: InputKey) -> str:
        # All properties together are never a single value, so no input has such a key.
        is_unreadable = not all(key.paths) or ("properties",) in map(tuple, key.paths)
        if is_unreadable and key.is_required:
            return "Runs take turns to keep their writes in order, unless their caller waits."
        if is_unreadable and self._may_follow_trigger():
            return "Runs overlap, unless the trigger orders its events."
        if is_unreadable:
            return "Runs overlap, because no field of their input names the record."
        fields = ", ".join(f"`{'.'.join(path[1:]) or '$'}`" for path in key.paths)
        if self._may_follow_trigger():
            return f"Runs take turns in the trigger's order if it has one, and else by {fields}."
        if fields == "`$`":
            return "Runs whose whole input is the same single value take turns. Others may overlap."
        same = fields if key.is_exact else f"single value in {fields}"
        return f"Runs whose input has the same {same} take turns. Others may overlap."

    def of_variables(self, names: list[str]) -> _Lines:
        """Yield whether runs can overwrite each other's persistent variables."""
        may_pass = self._turns.passes_parked_run or self._turns.passes_waiting_run
        keeps_turn = self._turns.takes_turns and not may_pass
        if names and not (keeps_turn or self._is_serial()):
            runs = "A run that has given up its turn" if self._turns.takes_turns else "A slower run"
            listed = ", ".join(f"`{name}`" for name in names)
            text = f"{runs} can overwrite what another has saved in the persistent {listed}."
            yield GuaranteeLine("unprotected", text, self._serial_fix())

    def _input_key(self) -> InputKey | None:
        """Return the key by which `record_queues` orders the runs that have no other key."""
        options = self._options
        has_other = self._turns.takes_turns or options.concurrency_by is not None or options.overlap
        return (
            None if has_other or options.fast_failover else self._definition.write_order.input_key
        )

    def _may_follow_trigger(self) -> bool:
        trigger = self._definition.trigger
        has_events = trigger.consumes and not trigger.capabilities.is_schedule
        return has_events and default_order(self._definition) != "none"

    def _is_queued(self) -> bool:
        """Return whether the options let one run go at a time, for each key if there is one."""
        options = self._options
        has_queue = options.concurrency_by is not None or options.overlap not in ("", "allow")
        return has_queue and options.concurrency_limit <= 1

    def _is_serial(self) -> bool:
        by = self._options.concurrency_by
        return self._is_queued() and (by is None or (by.is_constant and not by.program.names))

    def _serial_fix(self) -> str:
        if self._options.concurrency_by is not None:
            return "Replace `options.concurrency` with `overlap: queue`."
        return "Remove `options.fast_failover`." if self._options.fast_failover else _QUEUE

    def _replicates(self, step: StepNode) -> bool:
        return self._definition.row_shape is not None and step.capabilities.applies_changes


def _carries_records(step: StepNode) -> bool:
    """Return whether a write delivers data, unlike a download or a fixed command."""
    has_data = step.data_flow.reads_document or any(state_usage.expressions_in(step.config))
    return has_data and not step.capabilities.downloads


def _once_per(setting: OncePer) -> str:
    source = setting.key.source.strip()
    is_short = len(source) <= _QUOTED_LENGTH_MAX and source.isprintable() and "`" not in source
    key = f"`{source}`" if is_short else f"`{setting.name}` key"
    unit, unit_ms = next(
        (one for one in _UNITS_MS if setting.keep_ms % one[1] == 0), ("millisecond", 1)
    )
    count = setting.keep_ms // unit_ms
    period = f"{count} {unit}{'s' * (count != 1)}"
    return (
        f"Sends one request for each {key} in {period}, whichever run or repair brings it. "
        "A refused request may be sent again."
    )


def _of_question(approval: StepNode) -> GuaranteeLine:
    if record_risks.has_unstable_question(approval):
        text = f"The question {_VARIES}, so another run asks about the same record again."
        return GuaranteeLine("unprotected", text, "Use only the record's own fields.")
    text = "Asks once about each record, whichever run brings it, unless its shown values change."
    return GuaranteeLine("once", text)


def _of_bad_key(step: StepNode) -> GuaranteeLine | None:
    if record_risks.has_unstable_key(step):
        text = f"The key {_VARIES}, so another run can send the same record again."
    elif record_risks.has_constant_key(step):
        text = "All records have the same key, so only the first one is sent."
    else:
        return None
    return GuaranteeLine("unprotected", text, "Build the key from the record's own fields.")


def _source_version(step: StepNode) -> str:
    text = "An older version of a record never replaces a newer "
    if step.writes.version_column:
        return text + "stored row, whoever wrote it."
    if step.record_key is not None:
        naming = "the same `record_key` name"
    elif step.is_over_http:
        naming = "the same path and query"
    else:
        naming = "the same table and key" if step.writes.key else "the same path"
    return (
        f"{text}one, among the steps that set `source_version` and use the same connection and "
        f"{naming}. A restore loses the versions of its data-loss window."
    )


def _passes_effect_key(step: StepNode) -> bool:
    return step.relies_on_effect_key or step.is_over_http or bool(step.spec.inside)


def _of_shared_keys(definition: ProcessDefinition) -> _Lines:
    for step, first in shared_keys.find(definition):
        text = f"Its `effect_key` can equal that of `{first.path}`, so one of them writes nothing."
        fix = _sentence(key_advice.for_shared_key(definition, step))
        yield GuaranteeLine("unprotected", text, fix, (step.path,))


def _sentence(advice: str) -> str:
    return f"{advice[0].upper()}{advice[1:]}."


def _repeats(definition: ProcessDefinition, step: StepNode, *, is_tracked: bool) -> GuaranteeLine:
    """Return the line for a write that recognises no record of another run."""
    if step.appends_list and step.writes.kind is WriteKind.APPEND:
        fix = "merge the rows by their key instead of appending them"
    elif step.effect is Effect.ONCE and not (step.spec.inside or step.capabilities.writes_jointly):
        fix = f"name the record, as in {key_advice.once_per(definition, step)}"
    elif step.relies_on_effect_key and not step.joins_rows:
        fix = f"name the record, as in {key_advice.effect_key(definition, step)}"
    elif is_tracked:
        fix = "make the target ignore repeats"
    else:
        fix = (
            "let the receiver ignore repeats, as a process does with `once_per`. A `dedup` step "
            "before it would also drop a record's cancellations and corrections"
            if step.writes.kind is WriteKind.SEND
            else "put a `dedup` step before it"
        )
    fix = _sentence(key_advice.with_choice(step, fix))
    if is_tracked:
        text = "If a run fails after it, `dedup` or `diff` may pass on the same record again."
        return GuaranteeLine("unprotected", text, fix)
    if step.writes.kind is not WriteKind.UNKNOWN or step.writes.hides_keys:
        return GuaranteeLine("unprotected", "Another run can send the same record again.", fix)
    text = "Does not declare what it changes, so another run can repeat it or replace newer data."
    return GuaranteeLine("unprotected", text, fix)


def _changed_persistent_variables(
    definition: ProcessDefinition, steps: list[StepNode]
) -> list[str]:
    persistent = definition.state.persistent if definition.state else ()
    return sorted(state_usage.written(steps, state_usage.VARIABLE).intersection(persistent))


def _grouped(lines: Iterable[GuaranteeLine]) -> tuple[GuaranteeLine, ...]:
    """Join the lines that say the same about different steps."""
    steps: dict[GuaranteeLine, list[str]] = {}
    for line in lines:
        steps.setdefault(replace(line, steps=()), []).extend(line.steps)
    joined = (replace(line, steps=tuple(paths)) for line, paths in steps.items())
    return tuple(sorted(joined, key=lambda line: list(TITLES).index(line.topic)))
