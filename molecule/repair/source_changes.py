"""Decide, from a new read, whether a plan may use its stored rows or give them up.

A row that a source no longer returns was either withdrawn, or belongs to an earlier period. Only a
person knows which.

The planner asks before a row that has changed, has left or cannot be compared reaches a `once`
step, a step with `once_per`, a message or a `dispatch`. It also asks before it gives up a row that
has left, unless saved progress or a whole replacement makes up for it. A row that a key shows to be
delivered needs no answer.

Rows that were mapped after a write's response are confirmed only by a read with exactly the same
rows. A single record is compared only if a query or an HTTP request has read it in place of the
input, before any write, and it was not mapped after a write's response.

A worker runs the process from the stored rows and from a new read, without sending a write, and the
planner compares the requests. Without a comparison, these answers apply:

* Either `--rows` value, if a list has over 20,000 rows or takes over 20 s to compare, and the new
  read differs at all.
* `--rows current`, if the failure has no comparable rows.
* `--rows stored`, if a `diff` or a stored bookmark keeps the rows out of a new read.
* `--rows stored` or `--dismiss`, if the process's own update may have taken them out of the source.

Invariant: without that person's answer, no stored row that a new read does not confirm reaches a
step that cannot be taken back, and no failure is closed by a read that is known to lack its rows.
If no comparison is possible, the plan asks too.
"""

from collections.abc import Sequence
from enum import Enum, auto
from itertools import islice
from typing import Final

from molecule.model.effect import Effect, WriteKind
from molecule.model.runtime.versions.repair_profile import StepProfile
from molecule.repair import shared_source
from molecule.repair.facts import Case, Objection, Plan, RepairRequest, Risk, Rows, Way
from molecule.repair.row_comparison import (
    FILE_IS_GONE,
    NEEDS_RESPONSE,
    ROWS_MAX,
    Difference,
    PlannedWrite,
)

_ROWS_NAMED_MAX: Final = 5
_CHANGED: Final = "the source has changed since the failed read"
_ADVICE: Final = (
    "if the source is right as it is now, use `molecule repair --rows current`; if the stored rows "
    "are still owed, as those of an earlier period are, use `molecule repair --rows stored`"
)
_MARK_ADVICE: Final = (
    "if step {} has itself taken these rows out of the source, they are still owed, so use "
    "`molecule repair --rows stored`; if they were withdrawn, use --dismiss"
)
UNCONFIRMED: Final = (
    "a new read no longer returns the stored rows, so nothing shows whether they are still right"
)
_CHECK_SOURCE: Final = (
    "check the source; if the rows are still owed, use `molecule repair --rows stored`, and "
    "otherwise correct or discard them"
)
_MAY_MISS: Final = (
    "nothing shows that a new read has the rows of the failed one, because {}; a query that "
    "selects by the present date, or a file that is replaced, would not bring them to"
)
_CHOOSE_READ: Final = (
    "if the source still has all rows that are owed, use `molecule repair --rows current`; "
    "otherwise use `molecule repair --rows stored`, or load that period and use --dismiss"
)
NO_NEW_READ: Final = (
    "a new read could repeat what was already sent, so check the target, and use `molecule repair "
    "--rows stored` or --dismiss"
)


class Check(Enum):
    """What a new read must show before a plan is carried out."""

    UNCHANGED = auto()
    """The plan sends stored rows."""
    PRESENT = auto()
    """The plan gives up stored rows for another read."""


def required_check(case: Case, request: RepairRequest, chosen: Plan) -> Check | None:
    """Return the comparison on which a plan depends, if there is one and it can be made."""
    check = _wanted_check(case, request, chosen)
    if check is Check.UNCHANGED:
        return None if _has_consumed_file(case) or _has_saved_progress(case) else check
    return None if check is None or _is_too_long(case) else check


def _wanted_check(case: Case, request: RepairRequest, chosen: Plan) -> Check | None:
    source, read = case.profile.source, read_step(case)
    if read is None or read.effect is not Effect.PURE:
        return None
    if request.rows is Rows.STORED or request.has_new_keys:
        return None
    if uses_stored_rows(chosen):
        return Check.UNCHANGED if final_steps(case, chosen) and not request.is_corrected else None
    if source is None or source.is_certain or not case.is_load:
        return None
    if request.rows is Rows.CURRENT:
        return None
    if chosen.way is Way.NOTHING:
        is_assumed = not case.taken_over_by and shared_source.is_assumed(case, chosen.execution)
        return Check.PRESENT if is_assumed else None
    if chosen.repeats_records:
        return None  # The operator has asked to send the whole source again.
    is_owed = case.letter or case.has_letters or not case.ran_to_end
    return Check.PRESENT if chosen.way is Way.RERUN and chosen.reads_again and is_owed else None


def read_step(case: Case) -> StepProfile | None:
    """Return the step that has read the list, or else the single record, of stored documents."""
    profile = case.profile
    return profile.steps.get(
        profile.source.step if profile.source and case.is_load else profile.lookup
    )


def unclear_writes(case: Case, chosen: Plan) -> tuple[str, ...]:
    """Return the writes of a plan that reads again, but whose rows count as old as its input."""
    is_whole = chosen.way is Way.RERUN and not chosen.begins_at
    steps = case.profile.steps.values() if is_whole else ()
    return tuple(
        one.path
        for one in steps
        if one.has_unclear_age and not one.has_source_version and one.path not in chosen.skipped
    )


def uses_stored_rows(chosen: Plan) -> bool:
    """Return whether a plan starts with documents that an earlier attempt has produced."""
    is_part = chosen.way is Way.RERUN and bool(chosen.begins_at)
    return is_part or chosen.way in (Way.RESUME, Way.REDRIVE)


def final_steps(case: Case, chosen: Plan) -> tuple[str, ...]:
    """Return the steps that stored rows would reach, and whose effect no later run corrects."""
    steps, source = case.profile.steps, case.profile.source
    first, read = steps.get(chosen.begins_at), read_step(case)
    if read is None or first is None or first.index <= read.index:
        return ()
    # Other documents of a resume may be at any step of the block that failed.
    start = steps[first.path.partition("/")[0]] if chosen.way is Way.RESUME else first
    return tuple(
        one.path
        for one in steps.values()
        if one.is_final and one.index >= start.index
        if one.path not in (source.mark if source else "", *chosen.skipped)
    )


def accumulating_steps(case: Case) -> tuple[str, ...]:
    """Return the writes whose target keeps the rows of earlier runs, unlike a full refresh."""
    steps, source = case.profile.steps.values(), case.profile.source
    if source is None:
        return ()
    read = case.profile.steps[source.step]
    # A deletion that follows the read may concern only the period of its rows.
    is_emptied = any(
        one.is_refreshed and (one.kind is WriteKind.CLEAR or one.index < read.index)
        for one in steps
    )
    return tuple(
        one.path
        for one in steps
        if one.kind and one.path != source.mark and not (one.is_refreshed and is_emptied)
    )


def _passed_marks(case: Case) -> list[str]:
    """Return the writes that may have taken rows out of the source before their delivery."""
    profile = case.former_profile or case.profile
    marks = (profile.steps[path] for path in (profile.source.early_marks if profile.source else ()))
    return [x.path for x in marks if case.past.passed[x.path] and x.kind is not WriteKind.APPEND]


def possible_mark(case: Case) -> str:
    """Return an earlier write that may be the reason why stored rows have left the source.

    No declaration tells a mark from a copy to another table, so a person must.
    """
    difference = case.difference
    if difference is None or not difference.left:
        return ""
    # A mark takes out all rows of its list, but inside a loop only those that have reached it.
    has_all_left = not (difference.changed or difference.has_unchanged)
    return next((path for path in _passed_marks(case) if has_all_left or "/" in path), "")


def _has_consumed_file(case: Case) -> bool:
    """Return whether the process has moved or deleted a file, although some rows have failed."""
    profile, read = case.former_profile or case.profile, read_step(case)
    consumers = (x for x in profile.steps.values() if x.consumes_source and not x.stores_bookmark)
    return bool(read and not read.reads_current) and any(
        case.past.passed[x.path] for x in consumers
    )


def _has_saved_progress(case: Case) -> bool:
    """Return whether a baseline or a stored bookmark keeps the stored rows out of a new read."""
    profile = case.former_profile or case.profile
    return profile.compares_baseline or shared_source.has_moved_bookmark(case)


def _is_too_long(case: Case) -> bool:
    source = case.profile.source
    return source is not None and case.past.passed[source.step] > ROWS_MAX


def _has_unconfirmed_rows(case: Case, request: RepairRequest, chosen: Plan) -> bool:
    """Return whether a plan sends stored rows that may have changed since, unlike a file's."""
    is_wanted = _wanted_check(case, request, chosen) is Check.UNCHANGED
    return is_wanted and _has_saved_progress(case) and not _has_consumed_file(case)


def missing_evidence(case: Case, request: RepairRequest, chosen: Plan) -> Objection | None:
    """Return the question about a plan whose comparison is impossible."""
    if _has_unconfirmed_rows(case, request, chosen):
        reason = f"{UNCONFIRMED}; the stored values would reach"
        return Objection(Risk.SOURCE, reason, final_steps(case, chosen), _CHECK_SOURCE)
    if _wanted_check(case, request, chosen) is not Check.PRESENT:
        return None
    cause = case.difference.unknown if case.difference else ""
    if _is_too_long(case):
        cause = f"it had over {ROWS_MAX:,} rows"
    if not (cause and (steps := accumulating_steps(case))):
        return None
    return Objection(Risk.SOURCE, _MAY_MISS.format(cause), steps, _CHOOSE_READ)


def objection(case: Case, request: RepairRequest, chosen: Plan) -> Objection | None:
    """Return the question that the case's comparison raises about a plan."""
    difference = case.difference
    if difference is None or (check := required_check(case, request, chosen)) is None:
        return None
    if check is Check.PRESENT:
        if not difference.left:
            return None
        lost = _describe(Difference(left=difference.left))
        reason = f"{_CHANGED}: {lost}; a new read would not bring the stored values to"
        steps = tuple(dict.fromkeys(one.step for one in difference.left))
        return Objection(Risk.SOURCE, reason, steps, _ADVICE, records=_names(difference.left))
    if difference.unknown == FILE_IS_GONE:
        return None  # Removing a delivered file withdraws none of its rows.
    if difference.unknown == NEEDS_RESPONSE and not case.is_load:
        return None  # The record's first effect has happened, and the others must match it.
    if difference.unknown:
        reason = f"the stored rows cannot be compared with the source, because {difference.unknown}"
    elif difference.changed or difference.left:
        reason = f"{_CHANGED}: {_describe(difference)}"
    else:
        return None
    reason += "; the stored values would reach"
    advice = _MARK_ADVICE.format(mark) if (mark := possible_mark(case)) else _ADVICE
    return Objection(
        Risk.SOURCE,
        reason,
        final_steps(case, chosen),
        advice,
        records=_names((*difference.changed, *difference.left)),
    )


def without_outdated_rows(case: Case) -> tuple[str, ...] | None:
    """Return the entries that leave out the rows that differ, or None if none can."""
    difference, steps = case.difference, case.profile.steps
    if difference is None or difference.unknown:
        return None
    rows = (*difference.changed, *difference.left)
    if any(steps[one.step].joins_rows for one in rows):
        return None
    return tuple(
        f"{step.path} {row.document}"
        for row in rows
        for step in steps.values()
        if step.index >= steps[row.step].index
    )


def _describe(difference: Difference) -> str:
    groups = {
        "changed": difference.changed,
        "left it": [one for one in difference.left if one.key],
        "changed or left it": [one for one in difference.left if not one.key],
    }
    return ", and ".join(f"{_rows(rows)} {verb}" for verb, rows in groups.items() if rows)


def _names(writes: Sequence[PlannedWrite]) -> tuple[str, ...]:
    named = (f"row {_position(one.document)} is {one.name}" for one in writes if one.name)
    return tuple(islice(named, _ROWS_NAMED_MAX))


def _rows(writes: Sequence[PlannedWrite]) -> str:
    """Name rows by position, because a plan may not hold business keys."""
    numbers = sorted(_position(one.document) for one in writes)
    names = ", ".join(map(str, numbers[:_ROWS_NAMED_MAX]))
    more = f" and {len(numbers) - _ROWS_NAMED_MAX} more" if numbers[_ROWS_NAMED_MAX:] else ""
    return f"{'row' if len(numbers) == 1 else 'rows'} {names}{more}"


def _position(document: str) -> int:
    # A reply is the first child of its request's document, so zeros rarely stand for a list.
    parts = (part.partition("~")[0] for part in reversed(document.split(".")))
    return next((int(part) for part in parts if part.isdecimal() and int(part)), 0) + 1
