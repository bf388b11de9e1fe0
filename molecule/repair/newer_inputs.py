"""Decide whether a stored input is outdated, because the process has since accepted another one.

A `once_per` key names a record. So does the trigger's key or `track`, for an input of one message.

A worker runs every later input through the version of the repair, without sending a request. For a
`once_per` key, the planner asks if the newest input would cause another request, or would not reach
the step. For the other names, it asks if that input has other values, unless `once_per` gives it a
different key. Only those names count if the `once_per` key comes from a lookup or a response.

If one input has different rows for a key, or the first values arrive again after a change, the
order of arrival proves nothing. The planner looks for such resends from an hour before the oldest
failure. If the key was already sent, it asks only if a later write without a key would get the old
values. A file that is read in batches cannot be compared if a condition, a branch, a lookup or a
response precedes the step.

The planner also asks if an input has over 20,000 rows or is no longer stored, or if over 100,000
inputs or 300,000 keys have followed. If the order of arrival proves nothing, `--rows current` does
not answer.

Invariant: without a person's answer, no stored input reaches a `once` step if a newer input for its
record, or another row of the same input, differs from it.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, NamedTuple

from molecule.model.effect import Effect
from molecule.model.runtime.execution_states import ExecutionState
from molecule.repair import source_changes
from molecule.repair.facts import Case, Objection, Plan, RepairRequest, Risk, Rows, Way
from molecule.repair.row_comparison import Outdated

_NAMED_MAX: Final = 5
_ADVICE: Final = (
    "if the newer input is right, use `molecule repair --rows current`, which leaves the outdated "
    "records out; if the stored input is still owed, use `molecule repair --rows stored`"
)
CHECK_BY_HAND: Final = (
    "check the source; if the stored input is still owed, use `molecule repair --rows stored`, and "
    "otherwise deliver its other records again and use `molecule repair --dismiss`"
)


class KeyedRecord(NamedTuple):
    """The `once_per` key that a step has for one document of an input."""

    step: str
    document: str
    key: str
    name: str
    request: str
    """A digest of the request; empty if none is sent, or if only a real run can prepare it."""
    value: str
    """A digest of the document."""
    is_dropped: bool
    """Whether a filter or a condition keeps the document from the step."""
    is_stable: bool
    """Whether no earlier step changes the key."""
    has_final_id: bool = True
    """Whether the document is certain to reach the step with this id."""
    first_value: str = ""
    """A digest of the document when it first had the key; empty if a filter drops it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class InputRecords:
    """The records of one input."""

    execution: str = ""
    records: Sequence[KeyedRecord] = ()
    values: str = ""
    """A digest of its documents, without the facts of their delivery."""
    is_partial: bool = False
    """Whether it may have further keys that come from a lookup or a response."""
    is_unknown: bool = False
    """Whether it is too large to examine, or is no longer stored."""


class Arrival(NamedTuple):
    """One occurrence of a record in an input."""

    age: tuple[int, int]
    values: str
    """As in `InputRecords`."""
    record: KeyedRecord


@dataclass(frozen=True, slots=True, kw_only=True)
class NewerInputs:
    """The newest inputs that may concern the records of a stored one."""

    by_key: Mapping[tuple[str, str], tuple[InputRecords, KeyedRecord]] = field(default_factory=dict)
    """By step and `once_per` key."""
    same_label: InputRecords | None = None
    """The input with the same key of the trigger, or the same business keys."""
    label: str = ""
    """That key, for a person."""


def exposed_steps(case: Case, request: RepairRequest, chosen: Plan) -> tuple[str, ...]:
    """Return the `once` steps that a plan would give a stored input, which may be outdated."""
    if chosen.way not in (Way.RESUME, Way.REDRIVE, Way.RERUN):
        return ()
    if request.rows is Rows.STORED or request.is_corrected or request.has_new_keys:
        return ()
    if source_changes.read_step(case) is not None:
        return ()  # The rows come from a read, which is repeated instead.
    is_finished = case.state == ExecutionState.COMPLETED and not (case.letter or case.has_letters)
    if is_finished and chosen.repeats_records:
        return ()  # The operator has asked to send exactly this input again.
    # Other documents of a resume may be at any step of the block that failed.
    start = chosen.begins_at.partition("/")[0] if chosen.way is Way.RESUME else chosen.begins_at
    first = case.profile.steps.get(start)
    left_out = {entry.partition(" ")[0] for entry in chosen.skipped}
    return tuple(
        one.path
        for one in case.profile.steps.values()
        if one.is_final and (one.effect is Effect.ONCE or one.has_once_per)
        if (first is None or one.index >= first.index) and one.path not in chosen.skipped
        if not (one.path in left_out and case.past.received[one.path] == 1)
    )


def has_later_keyless_write(case: Case, step: str) -> bool:
    """Return whether old values would reach a target, even if `once_per` leaves a step out."""
    steps = case.profile.steps
    later = (one for one in steps.values() if one.kind and one.index > steps[step].index)
    return any(not (one.logged_key or one.has_once_per) for one in later)


def compare(
    own: InputRecords,
    newer: NewerInputs,
    steps: Mapping[str, bool],
    is_owed: Callable[[KeyedRecord], bool],
) -> Iterator[Outdated]:
    """Yield the outdated writes of an input. `steps` says of each whether it has `once_per`."""
    labelled = newer.same_label
    if labelled and (labelled.values == own.values or _are_separate_events(own, labelled)):
        labelled = None
    mentioned = {(one.step, one.key) for one in labelled.records} if labelled else set()
    for record in own.records:
        if record.step not in steps or record.is_dropped or not is_owed(record):
            continue
        other, state = newer.by_key.get((record.step, record.key), (None, None))
        if not (other and state and other.values != own.values and _differs(record, state)):
            other = None if (record.step, record.key) in mentioned else labelled
        if other is not None:
            document = record.document if record.has_final_id else None
            yield Outdated(record.step, document, other.execution, record.name)
    keyed = {one.step for one in own.records}
    for step, has_key in steps.items():
        if labelled and step not in keyed and (own.is_partial or not has_key):
            yield Outdated(step, "", labelled.execution, newer.label)


def is_contested(own: Arrival, arrivals: Sequence[Arrival], *, joins_rows: bool) -> bool:
    """Return whether a record's arrivals, oldest first, leave it open which values are right."""
    record, is_resent = own.record, False
    for other in arrivals:
        if other.age == own.age:
            if joins_rows:
                continue  # The rows of one request share its key.
            is_sibling = other.record.has_final_id and other.record.document != record.document
            is_copy = bool(record.first_value) and other.record.first_value == record.first_value
            if is_sibling and not is_copy and _differs(record, other.record):
                return True
        elif other.values == own.values:
            is_resent = True
        # After a change, the first values may be a late resend as well as a change back.
        elif (other.age > own.age or is_resent) and _differs(record, other.record):
            return True
    return False


def _are_separate_events(own: InputRecords, other: InputRecords) -> bool:
    """Return whether `once_per` gives two inputs for one record different keys."""
    # A key that was computed before a mapping may differ from the one that the step would get.
    is_exact = all(one.is_stable for one in own.records) or all(x.request for x in other.records)
    keys, others = ({one.key for one in each.records} for each in (own, other))
    return bool(keys and others) and is_exact and keys.isdisjoint(others)


def _differs(stored: KeyedRecord, newest: KeyedRecord) -> bool:
    if stored.request and newest.request:
        return stored.request != newest.request
    return newest.is_dropped or not stored.value or stored.value != newest.value


def objection(outdated: Sequence[Outdated]) -> Objection:
    """Return the question about a plan's outdated writes."""
    steps = tuple(dict.fromkeys(one.step for one in outdated))
    certain = [one for one in outdated if one.is_certain]
    if not certain and (contested := [one.name for one in outdated if one.is_contested]):
        reason = (
            "the same record has arrived with different values, and their order does not show "
            "which are right; the stored values would reach"
        )
        varying = dict.fromkeys(f"{name} has different values" for name in contested if name)
        records = tuple(islice(varying, _NAMED_MAX))
        return Objection(Risk.SOURCE, reason, steps, CHECK_BY_HAND, records=records)
    if not certain:
        other = outdated[0].execution
        reason = f"the input of execution {other}" if other else "some of the later inputs"
        reason += " cannot be compared with the stored input, which may be outdated and would reach"
        unsure = list(dict.fromkeys(one.name for one in outdated if one.name))
        clauses = [f"{name} may be outdated" for name in unsure[:_NAMED_MAX]]
        clauses += ["and so may others"] * (len(unsure) > _NAMED_MAX)
        return Objection(Risk.SOURCE, reason, steps, CHECK_BY_HAND, records=tuple(clauses))
    reason = (
        f"execution {certain[0].execution} has since got a different input for the same record; "
        "the outdated values would reach"
    )
    names = dict.fromkeys(f"{x.name} is outdated by {x.execution}" for x in certain if x.name)
    return Objection(Risk.SOURCE, reason, steps, _ADVICE, records=tuple(islice(names, _NAMED_MAX)))


def without_outdated(case: Case) -> tuple[str, ...]:
    """Return the entries that leave out the outdated records, or none if that is impossible."""
    steps = case.profile.steps
    for one in case.outdated:
        is_joined = bool(one.document) and steps[one.step].joins_rows
        if one.document is None or is_joined or not one.is_certain:
            return ()
    entries = (
        f"{step.path} {one.document}".rstrip()
        for one in case.outdated
        for step in steps.values()
        if step.index >= steps[one.step].index
    )
    return tuple(dict.fromkeys(entries))
