"""Plan a rerun: the input of an execution goes through all its steps again."""

from collections.abc import Iterator

from molecule.model.effect import Effect
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.repair_profile import StepProfile
from molecule.repair import lookups, ordering, shared_source
from molecule.repair.facts import Case, Objection, Plan, RepairRequest, Risk, Way
from molecule.repair.past_effects import PastEffects


def rerun(case: Case, request: RepairRequest) -> Plan:
    """Return the rerun of a case, with all objections to it."""
    first = case.profile.steps.get(case.begins_at)
    steps = [
        one
        for one in case.profile.steps.values()
        if (first is None or one.index >= first.index) and one.path not in request.skipped
    ]
    done = {} if request.has_new_keys else _finished_once_effects(case)
    skipped = [*request.skipped, *(each for entries in done.values() for each in entries)]
    # A target would take another row at the position of a sent one for a repeat of that one.
    may_shift = (case.is_load and not case.begins_at) or case.is_input_erased
    keyed = set() if request.has_new_keys or may_shift else case.repeatable - _with_refusals(case)
    # With new keys, an operator asks for a repeat, which `verify` must not cancel.
    verified = set() if request.has_new_keys or request.may_repeat or may_shift else case.verified
    objections = [
        *_obstacles(case),
        *_repeated_once(case, request, {*done, *request.skipped}, keyed | verified),
    ]
    if request.has_new_keys:
        objections += _with_new_keys(case, steps)
    else:
        skipped += _still_skipped(case)
        objections += _with_same_keys(case, steps)
    objections += shared_source.check(case, request, steps, Way.RERUN)
    objections += ordering.later_reruns(case, [s for s in steps if s.path not in keyed])
    objections += _passed_reservations(case, request)
    objections += _old_mapping(case, steps)
    is_current = case.profile.reads_current and not case.begins_at
    objections += () if is_current else lookups.check(case, case.begins_at, steps)
    order = ordering.check(case, request, [] if is_current else steps)
    # A running repair may write its stored rows after this one has written the current ones.
    may_race = is_current and any(one.depends_on_order for one in steps)
    if may_race and case.newer.running:
        objections.append(ordering.busy(case.newer.running))
    is_unordered = case.has_letters and case.newer.must_rewrite
    is_corrected = (
        case.has_other_version or case.is_input_erased or is_unordered
    ) and not request.has_new_keys
    written = [
        one for one in steps if one.kind and is_corrected and case.past.may_have_run(one.path)
    ]
    return Plan(
        way=Way.RERUN,
        execution=case.execution,
        begins_at=case.begins_at,
        has_new_keys=request.has_new_keys,
        repeats_records=request.has_new_keys and request.may_repeat,
        covers_parts=case.is_part or covers_parts(case),
        reads_again=case.is_load and not case.begins_at,
        rewritten=tuple(one.path for one in written if one.is_rewritable),
        uncorrected=tuple(
            one.path
            for one in written
            if not (one.is_rewritable or one.is_refreshed or one.reapplies_writes)
        ),
        skipped=tuple(dict.fromkeys(skipped)),
        resent=tuple(
            one.path
            for one in steps
            if one.kind and one.path not in done and one.path in case.past.affected
        ),
        uncompared=order.uncompared,
        objections=(*objections, *order.objections),
    )


def _still_skipped(case: Case) -> list[str]:
    """Return what the case has left out, except rows whose positions a new read gives to others."""
    steps, source = case.profile.steps, case.profile.source
    if source is None or case.begins_at:
        return list(case.skipped)
    later = {path for path, one in steps.items() if one.index > steps[source.step].index}
    return [one for one in case.skipped if one in later or one.partition(" ")[0] not in later]


def new_run(case: Case, request: RepairRequest) -> Plan:
    """Return a rerun that is no different from the next ordinary run of the process."""
    steps = [one for one in case.profile.steps.values() if one.path not in request.skipped]
    return Plan(
        way=Way.RERUN,
        execution=case.execution,
        # The earlier keys name positions in a list that may now hold other rows.
        has_new_keys=True,
        covers_parts=True,
        reads_again=True,
        skipped=request.skipped,
        objections=(*_obstacles(case), *shared_source.check(case, request, steps, Way.RERUN)),
    )


def covers_parts(case: Case) -> bool:
    """Return whether a rerun of the whole input meets the documents of the dead letters again."""
    return not (case.has_completed and case.profile.saves_progress) and not _consumers(case)


def has_passed_whole_input(case: Case, rerun_past: PastEffects) -> bool:
    """Return whether `dedup` has let a rerun process every document of its input again."""
    filters = [one for one in case.profile.steps.values() if one.saves_progress]
    return (
        bool(filters)
        and not case.profile.reads
        and all(rerun_past.passed[one.path] == rerun_past.received[one.path] > 0 for one in filters)
    )


def _consumers(case: Case) -> tuple[str, ...]:
    steps = case.profile.steps.values()
    return tuple(one.path for one in steps if one.consumes_source and case.past.passed[one.path])


def _obstacles(case: Case) -> Iterator[Objection]:
    if case.input_problem:
        advice = "deliver the input again, then close this failure with `molecule repair --dismiss`"
        yield Objection(Risk.IMPOSSIBLE, case.input_problem, advice=advice)
    if case.unfinished:
        reason = f"execution {case.unfinished} is still working on the same input"
        yield Objection(Risk.BUSY, reason, advice="repeat the command when it has finished")
    writes = [one.path for one in case.profile.steps.values() if one.kind]
    early = tuple(path for path in _consumers(case) if path != writes[-1])
    if early and not (case.ran_to_end or case.begins_at):
        reason = "these steps may have removed rows from the source that were not yet delivered"
        advice = "check the targets, and if they have these rows, use `molecule repair --dismiss`"
        yield Objection(Risk.REPEAT, reason, early, advice, loses_data=True)


def _old_mapping(case: Case, steps: list[StepProfile]) -> Iterator[Objection]:
    """Object to resending a completed redrive, whose document may predate a corrected mapping."""
    first = case.profile.steps.get(case.begins_at)
    is_resent = case.state == ExecutionState.COMPLETED and not case.has_letters
    writes = tuple(one.path for one in steps if one.depends_on_order)
    if first and first.rewinds_to and is_resent and case.has_old_mapping and writes:
        reason = "its stored document has the values of an earlier version, which would reach"
        advice = f"to map the input again, use `molecule execution retry {case.origin}`"
        yield Objection(Risk.OVERWRITE, reason, writes, advice)


def _passed_reservations(case: Case, request: RepairRequest) -> Iterator[Objection]:
    """Object if a later execution has dropped the owed rows as duplicates, and saved its cursor."""
    later = case.newer.related or case.newer.running_newer
    if (
        later
        and case.past.reserves_keys
        and case.profile.passes_reserved_rows
        and not case.begins_at
    ):
        reason = f"execution {later} has read past the reserved rows, so a new read may lack them"
        advice = "once the source returns those rows again, use `execution retry --overwrite`"
        yield Objection(Risk.OVERWRITE if request.ways else Risk.IMPOSSIBLE, reason, advice=advice)


def _finished_once_effects(case: Case) -> dict[str, list[str]]:
    """Return the `once` steps whose earlier requests can all be left out, with those requests."""
    if case.state == ExecutionState.COMPLETED and not case.has_letters:
        return {}  # Nothing is owed, so the operator can only mean to send it again.
    former = case.former_profile.steps if case.former_profile else {}
    result = {}
    for path, keys in case.past.once.items():
        step, prefix = case.profile.steps.get(path), f"{case.origin}/{path}/"
        if step is None or path not in former or former[path].outline != step.outline:
            continue
        is_exact = not step.shares_intents or case.past.received[path] == 1
        is_known = all(is_done and key.startswith(prefix) for key, is_done in keys.items())
        if step.can_skip and step.has_stable_keys and is_exact and is_known:
            result[path] = [f"{path} {key.removeprefix(prefix)}" for key in keys]
    owed = _refreshed(case) | _with_refusals(case)
    return {path: entries for path, entries in result.items() if path not in owed}


def _with_refusals(case: Case) -> set[str]:
    """Return the steps whose refused items would be lost if a rerun left out their requests."""
    return case.bulk_steps if case.has_letters else set()


def _refreshed(case: Case) -> set[str]:
    steps = () if case.begins_at else case.profile.steps.values()
    return {one.path for one in steps if one.is_refreshed}


def _skipping_sent_changes(case: Case) -> set[str]:
    """Return the `once` steps for which a rerun is no different from the next ordinary run."""
    if case.begins_at or case.version or not case.profile.reads_current:
        return set()
    steps = case.profile.steps.values()
    return {one.path for one in steps if one.skips_sent_changes} & case.past.recorded


def _repeated_once(
    case: Case, request: RepairRequest, left_out: set[str], keyed: set[str]
) -> Iterator[Objection]:
    harmless = left_out | keyed | _refreshed(case) | _skipping_sent_changes(case)
    once = [one for one in case.profile.steps.values() if one.effect is Effect.ONCE]
    if steps := tuple(path for path in case.past.once if path not in harmless):
        reason = (
            "these steps must not happen twice, may already have had an effect, and would run again"
        )
        yield Objection(Risk.REPEAT, reason, steps, _without_repeating(case, request, steps))
    elif not case.past.is_complete and (
        steps := tuple(one.path for one in once if one.path not in keyed | _refreshed(case))
    ):
        reason = "the timeline is incomplete, so these steps may have had an effect"
        yield Objection(Risk.REPEAT, reason, steps)


def _without_repeating(case: Case, request: RepairRequest, steps: tuple[str, ...]) -> str:
    """Return how an operator can finish an input whose `once` steps have sent some records."""
    if request.ways and case.state == ExecutionState.COMPLETED and not case.has_letters:
        return ""  # This is a retry of finished work, for which a repair would do nothing.
    skip, source = "leave them out with `molecule repair --skip STEP`", case.profile.source
    if case.begins_at or not case.is_load:
        return f"if their work is complete, {skip}"
    is_keyed = source and source.is_polled and not (source.unrepeatable or source.has_other_work)
    if is_keyed and case.repeatable.issuperset(steps):
        return (
            "start a new execution, in which they leave out the records that they have sent; "
            "if the targets then have all rows, use `molecule repair --dismiss`"
        )
    # The flag also leaves out the rows that the source has gained since.
    return f"if their work is complete for every row that the source has now, {skip}"


def _with_same_keys(case: Case, steps: list[StepProfile]) -> Iterator[Objection]:
    past = case.past
    if past.undone:
        reason = (
            "a target would ignore the same effect keys, although an attempt at this input has "
            "compensated these steps (undo)"
        )
        yield Objection(Risk.REPEAT, reason, tuple(past.undone))
    elif not past.is_complete and (case.former_profile or case.profile).undoes:
        reason = "the timeline is incomplete, so it is unknown whether effects were undone"
        yield Objection(Risk.REPEAT, reason)
    is_rewritten = not case.skipped and all(one.is_rewritable for one in steps if one.kind)
    if case.is_input_erased and not is_rewritten:
        reason = (
            "a person's records were erased from the input, so the other records could get each "
            "other's effect keys"
        )
        yield Objection(Risk.REPEAT, reason)
    ran, paths = [one for one in steps if past.may_have_run(one.path)], {s.path for s in steps}
    if removing := {path: None for one in ran for path in one.removed_by if path in paths}:
        reason = "these steps may remove rows that a later write would skip as already written"
        yield Objection(Risk.REPEAT, reason, tuple(removing), "declare their `write_kind`")
    if forgotten := tuple(one.path for one in ran if one.path in case.forgotten):
        reason = (
            "`dedup_window` has passed, so these steps would start their executions a second time"
        )
        advice = (
            "if they have started all of them, leave them out with `molecule repair --skip STEP`; "
            "a step with `once_per` remembers its executions for longer"
        )
        yield Objection(Risk.REPEAT, reason, forgotten, advice)
    keyed = tuple(one.path for one in ran if one.needs_reads)
    # A read is recorded before any of its rows is written.
    has_written = not past.is_complete or any(path in past.affected for path in keyed)
    if keyed and has_written and case.has_read_list and not (case.has_reads or case.begins_at):
        reason = "the source would be read again, but no record is left of the rows of these steps"
        yield Objection(Risk.REPEAT, reason, keyed)
    yield from _moved_writes(case, steps)


def _moved_writes(case: Case, steps: list[StepProfile]) -> Iterator[Objection]:
    """Object if a write that relies on its keys has another path, and so other keys."""
    if not case.version:
        return
    keyed = tuple(one.path for one in steps if one.relies_on_keys and not one.is_refreshed)
    if case.former_profile is None:
        lost = [path for path in case.past.affected if path not in case.profile.steps and keyed]
    else:
        lost = [
            one.path
            for one in case.former_profile.steps.values()
            if one.relies_on_keys and not (one.is_refreshed or one.has_own_key)
            if one.path not in case.profile.steps and case.past.may_have_run(one.path)
        ]
    if lost and (keyed or any(one.effect is Effect.ONCE for one in steps)):
        reason = "these steps were renamed or moved, so their targets would not recognise a repeat"
        yield Objection(Risk.REPEAT, reason, tuple(lost), f"use --version {case.version}")


def _with_new_keys(case: Case, steps: list[StepProfile]) -> Iterator[Objection]:
    if case.has_completed and case.profile.saves_progress:
        reason = "a dedup or diff step may drop the edited input as already processed"
        yield Objection(Risk.REPEAT, reason)
    ran = [
        one
        for one in steps
        if one.effect is Effect.IDEMPOTENT and not one.saves_progress
        if case.past.may_have_run(one.path)
    ]
    if renewed := tuple(one.path for one in ran if not one.has_own_key):
        reason = (
            "these steps may have had an effect, and their targets would treat the new effect "
            "keys as new work"
        )
        yield Objection(Risk.REPEAT, reason, renewed)
    if custom := tuple(one.path for one in ran if one.has_own_key):
        reason = (
            "these steps compute their own effect_key, so their targets may ignore the edited "
            "request unless the edit changes that key"
        )
        yield Objection(Risk.REPEAT, reason, custom)
    yield from _moved_writes(case, steps)
