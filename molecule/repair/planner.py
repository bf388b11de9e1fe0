"""Choose the way in which a failure is repaired.

The planner lists the ways with the objections to each, and takes the first safe one. Where it lacks
evidence, it asks. The state machine then starts the new execution and closes the failure in one
command, unless another repair has overtaken the plan.

Invariant: a plan starts an execution only if each objection to it is a risk that the operator has
accepted. A way without any risk is preferred to one with an accepted risk.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace
from typing import Final

from molecule.model.effect import Effect
from molecule.model.runtime.execution_states import ExecutionState
from molecule.repair import (
    continuations,
    lookups,
    newer_inputs,
    reruns,
    shared_source,
    source_changes,
)
from molecule.repair.facts import Case, Objection, Plan, RepairRequest, Risk, Rows, Way

_CHANGED_SOURCE: Final = Objection(
    Risk.REPEAT,
    "the source has changed since the first attempt, so its sent rows cannot be recognised",
    advice="restore the source and use `execution retry`, or use --dismiss once a later run has "
    "delivered the rows",
)
_PARTLY_REFUSED: Final = "the target may have written a part of the failed request of"
_CHECK_ITEMS: Final = "check the target, add what it lacks, and use `molecule repair --dismiss`"
_OVERTAKEN: Final = (
    "a step's own code may mix the old input into the new read, so the values of a later run "
    "would stay in"
)
_KEEP_LATER: Final = "if they should stay, use `molecule repair --dismiss`"


def plan(case: Case, request: RepairRequest) -> Plan:
    """Return what the case still owes, and the safe way to deliver it."""
    chosen = _choose(case, request)
    step, starts = case.partly_refused, chosen.way in (Way.RESUME, Way.REDRIVE, Way.RERUN)
    if step and starts and not (request.may_repeat or step in request.skipped):
        doubt = Objection(Risk.REPEAT, _PARTLY_REFUSED, (step,), _CHECK_ITEMS)
        return Plan(way=Way.ASK, execution=case.execution, objections=(doubt,), duplicating=(step,))
    if case.overtaken and source_changes.unclear_writes(case, chosen):
        if not request.may_overwrite:
            stale = Objection(Risk.OVERWRITE, _OVERTAKEN, case.overtaken, _KEEP_LATER)
            return Plan(way=Way.ASK, execution=case.execution, objections=(stale,))
        chosen = replace(chosen, is_current=True)
    if case.outdated and newer_inputs.exposed_steps(case, request, chosen):
        return _without_outdated_input(case, request, chosen)
    if (objection := source_changes.objection(case, request, chosen)) is None:
        if gap := source_changes.missing_evidence(case, request, chosen):
            return Plan(way=Way.ASK, execution=case.execution, objections=(gap,))
        return replace(chosen, has_all_rows=bool(case.difference and not case.difference.unknown))
    # A script that always trusts the source must not give up the rows that its process has marked.
    if request.rows is Rows.CURRENT and not source_changes.possible_mark(case):
        if reread := _new_read(case, request):
            return reread
        if outdated := source_changes.without_outdated_rows(case):
            return replace(chosen, skipped=(*chosen.skipped, *outdated), drops_rows=True)
        objection = objection._replace(advice=source_changes.NO_NEW_READ)
    return Plan(way=Way.ASK, execution=case.execution, objections=(objection,))


def _without_outdated_input(case: Case, request: RepairRequest, chosen: Plan) -> Plan:
    """Leave out the records that have a newer input if the operator has chosen so, or else ask."""
    objection, left_out = newer_inputs.objection(case.outdated), newer_inputs.without_outdated(case)
    if not left_out:
        objection = objection._replace(advice=newer_inputs.CHECK_BY_HAND)
    elif request.rows is Rows.CURRENT:
        return replace(chosen, skipped=(*chosen.skipped, *left_out))
    return Plan(way=Way.ASK, execution=case.execution, objections=(objection,))


def _new_read(case: Case, request: RepairRequest) -> Plan | None:
    """Return the plan that reads the whole input again, if it has no risk."""
    whole = case.whole if case.letter or case.is_part else case
    if whole is None or (request.ways and Way.RERUN not in request.ways):
        return None
    if whole is not case and (whole.bulk_steps or not reruns.covers_parts(whole)):
        return None
    plan_of = reruns.new_run if shared_source.may_read_again(whole) else reruns.rerun
    reread = plan_of(whole, request)
    if any(one.risk is not Risk.BUSY for one in reread.objections):
        return None
    return replace(reread, way=Way.WAIT) if reread.objections else reread


def _choose(case: Case, request: RepairRequest) -> Plan:
    if case.taken_over_by is not None:
        return Plan(way=Way.NOTHING, execution=case.taken_over_by)
    if later := shared_source.successor(case, request):
        return Plan(way=Way.NOTHING, execution=later)
    if not request.ways:
        if case.ran_to_end and case.letter is None:
            return Plan(way=Way.NOTHING)
        if case.has_changed_source and not (case.letter or shared_source.should_read_again(case)):
            if not request.may_repeat:
                return _question(case, request, Plan(way=Way.RERUN, objections=(_CHANGED_SOURCE,)))
            request = replace(request, ways=(Way.RERUN,), has_new_keys=True)
    candidates = list(_candidates(case, request))
    if request.rows is Rows.STORED and (case.is_load or case.profile.lookup):
        stored = filter(source_changes.uses_stored_rows, candidates)
        candidates = [one for one in stored if not _severity(one)[0]] or candidates
    given = ((Risk.REPEAT, request.may_repeat), (Risk.OVERWRITE, request.may_overwrite))
    accepted = {risk for risk, is_accepted in given if is_accepted}
    for allowed in (set(), accepted):
        for candidate in candidates:
            open_ = tuple(one for one in candidate.objections if one.risk not in allowed)
            if not open_:
                return replace(candidate, may_overwrite=request.may_overwrite)
            if all(one.risk is Risk.BUSY for one in open_):
                return replace(candidate, way=Way.WAIT, objections=open_)
    needs_correction = (one for one in candidates if one.objections == (continuations.UNREADABLE,))
    best = next(needs_correction, None) or min(candidates, key=_severity)
    open_ = tuple(one for one in best.objections if one.risk not in accepted)
    return _question(case, request, replace(best, objections=open_))


def _question(case: Case, request: RepairRequest, refused: Plan) -> Plan:
    first = case.profile.steps.get(refused.begins_at.partition("/")[0])
    duplicating = tuple(
        one.path
        for one in case.profile.steps.values()
        if (first is None or one.index >= first.index) and one.path not in request.skipped
        if one.effect is Effect.ONCE or one.appends_list or one.relies_on_keys
        if first is not None or not one.is_refreshed
    )
    return replace(refused, way=Way.ASK, duplicating=duplicating)


def needs_whole(case: Case, request: RepairRequest) -> bool:
    """Return whether the plan depends on `Case.whole`, which takes longer to gather."""
    if request.ways or case.refused_write or not (case.letter or case.is_part):
        return False
    own, wants_current = _choose(case, request), request.rows is Rows.CURRENT
    return own.way is not Way.NOTHING and (
        wants_current or bool(own.objections) or _prefers_rerun(case)
    )


def explain(refused: Plan) -> str:
    """Return the reasons of a plan that starts nothing, and what the operator can do."""
    if refused.way is Way.NOTHING:
        later = refused.execution
        return f"its input was already run again as {later}" if later else "it is no longer open"
    objections = refused.objections
    final = [one for one in objections if one.risk is Risk.IMPOSSIBLE] or objections
    advice = filter(None, (*(one.advice for one in final), *_consents(refused, final)))
    reasons, actions = "; ".join(map(str, final)), "; ".join(dict.fromkeys(advice))
    return f"{reasons}. {actions[0].upper()}{actions[1:]}" if actions else reasons


def named_records(refused: Plan) -> str:
    """Return a sentence to append to an error, with the keys of the rows in question."""
    records = ", ".join(record for one in refused.objections for record in one.records)
    return f". In the stored data, {records}" if records else ""


def _consents(refused: Plan, objections: Collection[Objection]) -> Iterator[str]:
    """Describe the flags that accept the objections, each with the condition that makes it safe."""
    risks = {one.risk for one in objections} - {one.risk for one in objections if one.loses_data}
    if Risk.REPEAT in risks and refused.duplicating:
        yield (
            f"with --repeat, {_steps(refused.duplicating)} would send delivered records a second "
            "time, so use it only if none has arrived, or all are removed first"
        )
    elif Risk.REPEAT in risks:
        yield "if that does no harm, add --repeat"
    if Risk.OVERWRITE in risks:
        yield "if the data is still current and complete, add --overwrite"


def summary(chosen: Plan) -> str:
    """Describe a plan in words that follow a count."""
    start = f"step {chosen.begins_at}" if chosen.begins_at else "the first step"
    source = ", with the source as it is now" if chosen.reads_again else ""
    parts = [
        {
            Way.RESUME: f"to resume at {start}",
            Way.REDRIVE: f"to redrive from {start}",
            Way.RERUN: f"to run again from {start}{source}",
            Way.WAIT: "to repair when a running execution has finished",
        }.get(chosen.way, "to close, because nothing is owed any more")
    ]
    left_out = dict.fromkeys(entry.partition(" ")[0] for entry in chosen.skipped)
    if chosen.drops_rows:
        left_out = dict.fromkeys(entry for entry in chosen.skipped if " " not in entry)
        parts.append(
            "rows that have changed or left the source are left out, and only a later run that "
            "reads them delivers them"
        )
    if chosen.unconfirmed_input:
        parts.append(chosen.unconfirmed_input)
    described = {*left_out, *chosen.rewritten, *chosen.uncorrected}
    resent = [path for path in chosen.resent if path not in described]
    how = "as new work" if chosen.has_new_keys else "without a second effect"
    clauses = (
        (left_out, "will leave out the records that are done or outdated"),
        (chosen.rewritten, "will write all records again, as the current version maps them"),
        (chosen.uncorrected, "will not correct the records that an earlier version has sent"),
        (resent, f"will send the same records again, {how}"),
    )
    parts += (f"{_steps(paths)} {clause}" for paths, clause in clauses if paths)
    at_risk = (one.steps for one in chosen.objections if one.risk is Risk.OVERWRITE)
    if steps := dict.fromkeys(path for each in at_risk for path in each):
        parts.append(f"{_steps(steps)} may overwrite other data")
    elif chosen.uncompared:
        parts.append(warning(chosen))
    return "; ".join(parts)


def warning(chosen: Plan) -> str:
    """Return the risk of a plan that has `uncompared` writes."""
    paths = ", ".join(chosen.uncompared)
    return f"if its input has a later row with the same key, step {paths} overwrites that row"


def _steps(paths: Collection[str]) -> str:
    return f"{'step' if len(paths) == 1 else 'steps'} {', '.join(paths)}"


def _candidates(case: Case, request: RepairRequest) -> Iterator[Plan]:
    ways = request.ways or ((Way.REDRIVE,) if case.letter else (Way.RESUME, Way.RERUN))
    of_whole = []
    reads_again = shared_source.should_read_again(case)
    # A rerun would repeat a bulk request's accepted items, or leave out its refused ones.
    if case.whole is not None and (
        reads_again or (reruns.covers_parts(case.whole) and not case.whole.bulk_steps)
    ):
        of_whole = [_rerun(case.whole, request)]
    if not request.ways and _prefers_rerun(case):
        ways = ways[::-1]
        yield from of_whole
    elif case.past.once and not case.is_load:
        ways = tuple(sorted(ways, key=lambda way: way is not Way.RESUME))
    for way in ways:
        if way is Way.RERUN:
            yield from _reruns_of_row(case, request)
            yield _rerun(case, request)
        elif case.letter is not None:
            yield from continuations.redrives(case, case.letter, request)
        else:
            yield continuations.resume(case, request)
    yield from of_whole


def _reruns_of_row(case: Case, request: RepairRequest) -> Iterator[Plan]:
    """Yield the rerun that maps the row of a failed redrive again, if that may help."""
    failed = lookups.restart(case, case.begins_at, is_remapped=case.has_old_mapping)
    # A request that may have arrived must stay the same, and a new start would undo an edit.
    is_owed = case.state == ExecutionState.FAILED and not (case.past.once or request.has_new_keys)
    if failed and is_owed and case.past.is_complete:
        without = replace(request, skipped=(*request.skipped, *failed.restart_writes))
        yield reruns.rerun(replace(case, begins_at=failed.restarts_at), without)


def _rerun(case: Case, request: RepairRequest) -> Plan:
    """Plan a rerun. One that repeats effects gets new keys, so that no target skips a part."""
    needs_new_keys = bool(case.past.once) and not (request.has_new_keys or request.may_repeat)
    if (
        (needs_new_keys or not request.ways)
        and not case.is_part
        and shared_source.should_read_again(case)
    ):
        return reruns.new_run(case, request)
    result = reruns.rerun(case, request)
    # A completed execution owes nothing, so the operator can only mean to send it again.
    is_resent = bool(request.ways) and case.state == ExecutionState.COMPLETED
    repeats = is_resent or any(one.risk is Risk.REPEAT for one in result.objections)
    if request.may_repeat and repeats:
        return reruns.rerun(case, replace(request, has_new_keys=True))
    return result


def _prefers_rerun(case: Case) -> bool:
    """Return whether the fix is probably before the failed step, in the source or the process."""
    if shared_source.needs_stored_rows(case):
        return False
    if shared_source.should_read_again(case):
        return True
    if case.letter is not None:
        # The stored document has the values that the earlier version has mapped.
        held = case.profile.steps.get(case.letter.stood_at)
        is_remapped = bool(case.version and held and held.rewinds_to)
        if case.is_load:
            # Running a whole load again is worth it only for a row that cannot arrive otherwise.
            is_changed = lookups.is_remapped(case, case.letter.stood_at)
            is_remapped &= is_changed and not lookups.fresh_start(case, case.letter.stood_at)
        return case.is_part or is_remapped or lookups.needs_input(case, case.letter.stood_at)
    step = case.position.step
    if lookups.stale(case.profile, step) or lookups.needs_input(case, step):
        return True
    was_tried = case.is_resumed or case.is_part
    return bool(case.version) or was_tried or (case.has_bad_data and case.is_load)


def _severity(candidate: Plan) -> tuple[bool, int, bool]:
    risks = {one.risk for one in candidate.objections}
    overwriting = sum(len(x.steps) or 1 for x in candidate.objections if x.risk is Risk.OVERWRITE)
    return Risk.IMPOSSIBLE in risks, overwriting, candidate.way is Way.RESUME
