"""Keep a repair from putting old data over newer data."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import accumulate
from typing import NamedTuple

from molecule.model.effect import Effect
from molecule.model.runtime.repair_profile import PredictedWrite, RepairProfile, StepProfile
from molecule.repair.facts import Case, DeadLetter, NewerWrite, Objection, RepairRequest, Risk, Way
from molecule.repair.past_effects import PastEffects
from molecule.repair.rewrites import Rewrites


class OrderCheck(NamedTuple):
    """The writes that newer ones have made obsolete, and the conflicts that remain."""

    skipped: list[str]
    objections: list[Objection]
    uncompared: tuple[str, ...]


def check(case: Case, request: RepairRequest, owed: Iterable[StepProfile], way: Way) -> OrderCheck:
    """Compare the steps that would run with the newer work of the process."""
    steps = {one.path: one for one in owed if one.depends_on_order}
    newer, result = case.newer, OrderCheck([], [], _uncompared(case, steps.values()))
    if not steps:
        return result
    conflicts = {
        path: newer.unpredicted
        if step.names_records and newer.writes is not None
        else newer.related
        for path, step in steps.items()
    }
    is_whole = way is not Way.REDRIVE and not (case.begins_at or case.is_part)
    # A resume sends only what its predecessors would have sent next.
    is_in_order = way is Way.RESUME and not (case.former_profile or case.profile).orders_writes
    continued, requests = case.continued if is_in_order else (), defaultdict(list)
    for write, later in (newer.writes or {}).items():
        if write.step in steps and steps[write.step].names_records:
            others = [one for one in later if one.execution not in continued]
            requests[write.step, write.document].append((write, others))
    rewrites, left_out = Rewrites(case, request), {*case.skipped, *request.skipped}
    latest_first = sorted(requests.items(), key=lambda one: one[1][0][0].order, reverse=True)
    for (path, document), writes in latest_first:
        name = f"{path} {document}"
        undone = (one for write, later in writes for one in later if rewrites.loses(one, write))
        lost = next(undone, None)
        may_skip = steps[path].can_skip and (lost is not None or not rewrites.replays)
        if may_skip and all(_is_obsolete(*each) for each in writes):
            result.skipped.append(name)
            continue
        if lost is not None:
            conflicts[path] = lost.execution
        if is_whole and name not in left_out:
            rewrites.add(write for write, _ in writes)
    result.skipped.reverse()
    advice = (
        "check the target, and leave out what is outdated with `molecule repair --skip STEP`, or "
        "everything with --dismiss"
    )
    if paths := tuple(path for path, other in conflicts.items() if other):
        reason = f"execution {conflicts[paths[0]]} had newer data, which these steps may overwrite"
        result.objections.append(Objection(Risk.OVERWRITE, reason, paths, advice))
    elif not newer.is_complete:
        reason = "not all later executions can be compared, so these steps may overwrite newer data"
        result.objections.append(Objection(Risk.OVERWRITE, reason, tuple(steps), advice))
    elif result.uncompared and (case.former_profile or case.profile).orders_writes:
        reason = "its batch cannot be compared, so these steps may overwrite a later message"
        result.objections.append(Objection(Risk.OVERWRITE, reason, result.uncompared, advice))
    if other := newer.running or ("" if request.may_overwrite else newer.running_newer):
        result.objections.append(busy(other))
    return result


def _uncompared(case: Case, steps: Iterable[StepProfile]) -> tuple[str, ...]:
    """Return the steps that may already have written a later document with the same key."""
    if case.is_alone or not (case.letter or case.is_part):
        return ()
    return tuple(
        one.path
        for one in steps
        if case.newer.has_unknown_siblings or not one.names_records
        if case.is_part or case.past.may_have_run(one.path)
    )


def later_reruns(case: Case, owed: Iterable[StepProfile]) -> Iterator[Objection]:
    """Object to sending a document that a rerun of its whole input may also have got."""
    single = tuple(one.path for one in owed if one.effect is Effect.ONCE or one.appends_list)
    if case.has_unclear_rerun and single:
        advice = "if it has, use `molecule repair --dismiss`"
        yield Objection(Risk.REPEAT, "a later run of its input may have performed", single, advice)


def busy(execution: str) -> Objection:
    """Return the objection to racing with an unfinished execution."""
    reason = f"execution {execution} has not finished, and may write the same records"
    return Objection(Risk.BUSY, reason, advice="repeat the command when it has finished")


def _is_obsolete(write: PredictedWrite, later: Iterable[NewerWrite]) -> bool:
    """Return whether newer writes have certainly replaced every field of a write."""
    fields = [one.fields for one in later if one.is_certain and one.fields is not None]
    if not fields or write.fields is None:
        return False
    return () in fields or set(write.fields) <= set().union(*fields)


class Outcome(NamedTuple):
    """A write that an execution may have performed."""

    write: PredictedWrite
    is_certain: bool = False
    is_in_turn: bool = False
    """Whether its step cannot have gone on to a later document without it."""


def performed(
    writes: Iterable[PredictedWrite],
    past: PastEffects,
    profile: RepairProfile,
    letters: Mapping[str, DeadLetter],
    *,
    ran_to_end: bool,
) -> Iterator[Outcome]:
    """Yield the writes that an execution may have performed.

    `letters` holds its dead letters by document.
    """
    indexes = {path: one.index for path, one in profile.steps.items()}
    # A prediction does not know which documents a `dedup` has dropped.
    has_dropped = any(
        one.saves_progress and past.passed[path] < past.received[path]
        for path, one in profile.steps.items()
    )
    longest = max(past.received.values(), default=0)
    for write in writes:
        index, step = indexes[write.step], write.step
        lineage = accumulate(write.document.split("."), "{}.{}".format)
        own = (letters[name] for name in lineage if name in letters)
        stop = next((one for one in own if indexes.get(one.stood_at, 0) <= index), None)
        is_refused = stop is not None and stop.stood_at == stop.failed_at and not stop.may_be_done
        if past.may_have_run(step) and not is_refused:
            is_finished = ran_to_end or past.passed[step] == longest > 0
            is_in_turn = stop is None and not (has_dropped or past.undone)
            yield Outcome(
                write, is_finished and is_in_turn, is_in_turn and not profile.orders_writes
            )
