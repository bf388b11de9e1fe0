"""Plan a resume or a redrive: stored documents continue in the middle of a process."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from molecule.model.effect import Effect
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import repair_profile
from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile
from molecule.repair import lookups, ordering, shared_source
from molecule.repair.facts import Case, DeadLetter, Objection, Plan, RepairRequest, Risk, Way

UNREADABLE: Final = Objection(
    Risk.IMPOSSIBLE,
    "the record could not be read",
    advice="give the corrected record with `molecule repair --corrections` or `deadletter redrive`",
)
_RUN_ALL: Final = "correct the source and run all of it again, or start after those steps (--from)"


def resume(case: Case, request: RepairRequest) -> Plan:
    """Return the resume of a case, with all objections to it."""
    position, steps = case.position, list(case.profile.steps.values())
    refusal = position.refusal or case.input_problem
    outlines = ["", *(one.outline for one in steps)]
    if case.version and not refusal and position.outline not in outlines:
        refusal = (
            f"steps up to {position.step} were added, removed or replaced since the execution "
            "ran, so its saved documents no longer fit this version"
        )
    failed = case.profile.steps.get(position.step)
    # An operator who asks for the resume may have deployed a version that accepts the gap.
    if case.lacks_rows and failed and failed.needs_list and not request.ways:
        refusal = refusal or "its saved list lacks the rows that failed"
    if case.forgotten and failed and not request.ways:
        # Otherwise the objection to a rerun would keep a correction from ever taking effect.
        former = (case.former_profile or case.profile).steps.get(failed.path)
        if case.is_resumed or (former and former.mapping != failed.mapping):
            refusal = refusal or "its saved documents may lack the correction"
    if case.is_closed and not case.others.finished_read:
        refusal = refusal or "its failure was dismissed"
    objections = [Objection(Risk.IMPOSSIBLE, refusal)] if refusal else []
    # Other documents may be at any step of the block that failed.
    owed = _steps_from(case.profile, position.step.partition("/")[0])
    return _plan(Way.RESUME, case, request, position.step, owed, objections)


def redrives(case: Case, letter: DeadLetter, request: RepairRequest) -> Iterator[Plan]:
    """Yield the redrives of a dead letter, the best one first, with all objections to them."""
    steps, start = case.profile.steps, request.start
    if start is None:
        start = lookups.redrive_start(case.profile, letter.stood_at)
        # A request that may have arrived must stay the same, and a lookup could undo an edit.
        is_fixed = letter.may_be_done or letter.is_unreadable or request.is_corrected
        is_remapped = lookups.is_remapped(case, letter.stood_at)
        failed = lookups.restart(case, letter.stood_at, is_remapped=is_remapped)
        if failed and not is_fixed and steps[failed.restarts_at].index < steps[start].index:
            without = replace(request, skipped=(*request.skipped, *failed.restart_writes))
            yield _redrive(case, letter, without, failed.restarts_at, untouched=failed.alternatives)
        fresh = "" if is_fixed else lookups.fresh_start(case, letter.stood_at)
        if fresh and steps[fresh].index < steps[start].index:
            held = steps[letter.stood_at]
            done = (path for path in held.passed_writes if steps[path].index > steps[fresh].index)
            without = replace(request, skipped=(*request.skipped, *done))
            yield _redrive(case, letter, without, fresh, untouched=held.alternatives)
    yield _redrive(case, letter, request, start)


def _redrive(
    case: Case,
    letter: DeadLetter,
    request: RepairRequest,
    start: str,
    *,
    untouched: tuple[str, ...] = (),
) -> Plan:
    problem, held = start_problem(case.profile, letter, request), case.profile.steps.get(start)
    if problem and held and not request.ways:
        block = _fitting_block(case.profile, start) if held.entry else start
        former = case.former_profile or case.profile
        is_same = not held.entry or block == _fitting_block(former, start)
        if block and is_same and not case.profile.steps[block].is_loop:
            start, problem = block, ""
        elif held.entry:
            problem = (
                f"{start} is inside {held.entry}, which can only be started as a whole: check its "
                "targets, deliver what they lack, and use `molecule repair --dismiss`"
            )
    owed = _steps_from(case.profile, start)
    objections = [Objection(Risk.IMPOSSIBLE, problem)] if problem else []
    if letter.is_unreadable and not request.is_corrected:
        objections.append(UNREADABLE)
    for first in owed[:1]:
        objections += _whole_lists(case, letter, first)
        # An operator who names a step is assumed to have checked what ran before it.
        objections += _compensations(case, first) if request.start is None else ()
    if not letter.is_unsubmitted:
        harmless = {*request.skipped, *untouched, *(() if letter.needs_review else case.repeatable)}
        if letter.has_result and start == letter.stood_at and not request.is_corrected:
            harmless.add(start)
        objections += _repeats(case, letter, [s for s in owed if s.path not in harmless])
    return _plan(Way.REDRIVE, case, request, start, owed, objections)


def start_problem(profile: RepairProfile, letter: DeadLetter, request: RepairRequest) -> str:
    """Return why a redrive cannot start at its step, or an empty string."""
    if request.start is None and not (letter.stood_at or letter.is_unsubmitted):
        return "the step at which the document stopped is unknown: specify the step to start from"
    start = letter.stood_at if request.start is None else request.start
    step = profile.steps.get(start)
    fits = bool(_fitting_block(profile, start))
    entry = step.entry if step else None
    return repair_profile.start_problem(start, entry, fits_entry=fits) if start else ""


def _fitting_block(profile: RepairProfile, start: str) -> str:
    """Return the block that must start instead of a step, if the step's document can enter it."""
    step = profile.steps.get(start)
    block = profile.steps.get(step.entry) if step else None
    if step is None or block is None or step.rewinds_to > block.index:
        return ""
    # Its other paths may have run for the document, wherever they are in the file.
    inside = (one for one in profile.steps.values() if one.path.startswith(f"{block.path}/"))
    return "" if any(_is_single(one) and one is not step for one in inside) else block.path


def _plan(  # noqa: PLR0917
    way: Way,
    case: Case,
    request: RepairRequest,
    start: str,
    owed: list[StepProfile],
    objections: list[Objection],
) -> Plan:
    owed = [one for one in owed if one.path not in request.skipped]
    first = case.profile.steps.get(start)
    # The other documents of a resume may still take any path.
    is_single = way is Way.REDRIVE or max(case.past.received.values(), default=0) == 1
    passed_by = first.alternatives if first and is_single and case.past.is_complete else ()
    order = ordering.check(case, request, [x for x in owed if x.path not in passed_by])
    objections += ordering.later_reruns(case, [s for s in owed if s.path not in case.repeatable])
    objections += shared_source.check(case, request, owed, way)
    objections += lookups.check(case, start, owed) if request.start is None else ()
    left_out = {entry.partition(" ")[0] for entry in case.skipped}
    if moved := tuple(sorted(left_out - case.profile.steps.keys())):
        reason = "these steps were renamed or moved, so they would no longer be left out"
        objections.append(Objection(Risk.REPEAT, reason, moved, f"use --version {case.version}"))
    return Plan(
        way=way,
        execution=case.execution,
        begins_at=start,
        repeats_records=request.may_repeat
        and (request.ways == (Way.REDRIVE,) or bool(case.letter and case.letter.needs_review)),
        skipped=tuple(dict.fromkeys([*request.skipped, *case.skipped])),
        uncompared=order.uncompared,
        objections=(*objections, *order.objections),
    )


def _steps_from(profile: RepairProfile, start: str) -> list[StepProfile]:
    first = profile.steps.get(start)
    return list(profile.steps.values())[first.index if first else 0 :]


def _whole_lists(case: Case, letter: DeadLetter, first: StepProfile) -> Iterator[Objection]:
    reason = "these steps would take this single document for its whole list"
    # Released commands accept the first two risks with `repeat`.
    if first.compares_list:
        reason = (
            "this single document would be compared with a whole list, so all other documents "
            "would count as removed"
        )
        yield Objection(Risk.REPEAT, reason, first.compares_list, _RUN_ALL, loses_data=True)
    elif letter.is_unsubmitted:
        steps = case.profile.steps
        if later := tuple(
            one for one in case.profile.needs_file if steps[one].index >= first.index
        ):
            yield Objection(Risk.REPEAT, reason, later, _RUN_ALL, loses_data=True)
    elif first.needs_list and not case.is_alone:
        yield Objection(Risk.OVERWRITE, reason, first.needs_list, _RUN_ALL)


def _compensations(case: Case, first: StepProfile) -> Iterator[Objection]:
    is_completed = case.state == ExecutionState.COMPLETED
    if undone := first.undoable_in_try if is_completed else first.undoable:
        advice = (
            "submit the document again and discard the dead letter, or, if no effect is missing, "
            "name the step to start at (--from)"
        )
        reason = f"steps before {first.path} may have been compensated (undo)"
        yield Objection(Risk.IMPOSSIBLE, reason, undone, advice)


def _repeats(case: Case, letter: DeadLetter, owed: list[StepProfile]) -> Iterator[Objection]:
    former = case.former_profile or case.profile
    done = _passed_steps(former, letter)
    # A step that has run for the document may be among the owed ones under a new name.
    is_reshaped = any(path not in case.profile.steps for path in done)
    again = tuple(
        one.path
        for one in owed
        if one.path in done or (is_reshaped and _is_single(one) and one.path not in former.steps)
    )
    if again:
        reason = (
            "effects that must not happen twice may already have happened for this document and "
            "would be repeated"
        )
        yield Objection(Risk.REPEAT, reason, again, "start after them (--from)")
    comes_again = case.is_load and former.saves_progress and not case.has_completed
    # The next run leaves out a keyed request together with its refused items.
    comes_again &= not any(
        one.reports_items and one.once_key and one.path == letter.failed_at for one in owed
    )
    adding = tuple(one.path for one in owed if one.kind and (_is_single(one) or one.relies_on_keys))
    if comes_again and adding and not case.past.reserves_keys:
        reason = "the load has not saved its progress, so its next run also sends this row to"
        yield Objection(Risk.REPEAT, reason, adding, "run the load, then discard the dead letter")


def _passed_steps(profile: RepairProfile, letter: DeadLetter) -> set[str]:
    """Return the steps that must not repeat, and that may have run for the document."""
    held, failed = profile.steps.get(letter.stood_at), profile.steps.get(letter.failed_at)
    # A re-raised error names a step earlier than the one that last held the document.
    last = max(failed.index if failed else len(profile.steps), held.index if held else 0)
    # If a whole block failed, its steps ran for other documents derived from this one. A `repeat`
    # reports itself as the failed step after its iterations; other blocks do so only before.
    is_block = held is not None and (held is not failed or held.is_loop)
    # The other parts of a split record have passed the step at which one of them failed.
    may_be_done = letter.may_be_done or (held is not None and held.index < last)
    return set(held.ran_anyway if held else ()) | {
        one.path
        for one in profile.steps.values()
        if _is_single(one)
        if one.index < last
        or (one.index == last and may_be_done and not letter.is_unreadable)
        or (is_block and not letter.is_unreadable and one.path.startswith(f"{letter.stood_at}/"))
    }


def _is_single(step: StepProfile) -> bool:
    return step.effect is Effect.ONCE or step.appends_list
