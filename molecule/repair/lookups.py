"""Repeat the lookups on which a failed step depends, because "not found" may be out of date.

A redrive starts at the earliest lookup whose result reaches the failed step, and leaves out the
writes in between. The document cannot go back past these steps:

* A step that replaces the document, or overwrites a field that is read on the way.
* A block that the document has left, a wait, or a step that takes the whole list.
* A write with `when`, `undo` or `verify.result`.

It does not go back at all if an earlier step sets a variable or fills a cache, or if the failed
request may have arrived.

If a lookup decides whether a step creates a record, such failures are repaired one at a time. If a
newer input may have created the record, the planner asks. With `options.track`, only inputs with
the same business key count.
"""

from collections.abc import Iterator, Sequence

from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile
from molecule.repair.facts import Case, Objection, Risk


def stale(profile: RepairProfile, start: str) -> list[StepProfile]:
    """Return the writes that a document at `start` may reach with a stored lookup result."""
    first = profile.steps.get(start)
    return [
        one
        for one in profile.steps.values()
        if first and one.decided_by
        if profile.steps[one.decided_by].index < first.index <= one.index
    ]


def redrive_start(profile: RepairProfile, stood_at: str) -> str:
    """Return the deciding lookup if the stored document can go back to it, or else `stood_at`."""
    lookups = (profile.steps[one.decided_by] for one in stale(profile, stood_at))
    usable = (one for one in lookups if one.index >= profile.steps[stood_at].rewinds_to)
    return next((one.path for one in usable if not one.entry), stood_at)


def fresh_start(case: Case, stood_at: str) -> str:
    """Return the earlier step from which a refused document may get other values, if any."""
    steps, former = case.profile.steps, (case.former_profile or case.profile).steps
    if stood_at not in steps or stood_at not in former:
        return ""
    held, is_changed = steps[stood_at], is_remapped(case, stood_at)
    # The stored document has the form that the earlier version has given it.
    fitting = (path for path in held.sources if path in former[stood_at].sources)
    return next((path for path in fitting if is_changed or steps[path].is_lookup), "")


def restart(case: Case, stood_at: str, *, is_remapped: bool) -> StepProfile | None:
    """Return the failed step if its document's row should start again at `restarts_at`."""
    held = case.profile.steps.get(stood_at)
    if held is None or not held.restarts_at or case.row_place != held.row_place:
        return None
    return held if is_remapped or held.has_lost_lookup else None


def is_remapped(case: Case, path: str) -> bool:
    """Return whether the repair's version gives a step other documents than the failed one did."""
    held = case.profile.steps.get(path)
    former = (case.former_profile or case.profile).steps.get(path)
    return bool(held and former and held.mapping != former.mapping)


def needs_input(case: Case, failed: str) -> bool:
    """Return whether only running the input again repeats the lookups of a failed step."""
    if (step := case.profile.steps.get(failed)) is None:
        return False
    if case.letter is not None:
        return step.has_lost_lookup and not case.letter.may_be_done
    has_lookup = any(case.profile.steps[path].is_lookup for path in step.sources)
    return case.has_bad_data and (has_lookup or step.has_lost_lookup)


def check(case: Case, start: str, owed: Sequence[StepProfile]) -> Iterator[Objection]:
    """Object if another execution may have created the record since it was looked up."""
    others, creating = case.others, [one for one in owed if one.decided_by]
    if not creating:
        return
    outdated = [one for one in stale(case.profile, start) if one in creating]
    # An unfinished run of the same source goes first, and the stored lookup would miss its records.
    is_shared = case.profile.source is not None and case.profile.source.is_shared
    if rival := others.creating or (others.running if outdated and is_shared else ""):
        reason = f"execution {rival} has not finished, and may create the same record"
        yield Objection(Risk.BUSY, reason, advice="repeat the command when it has finished")
        return
    advice = "if the target has the record, use `molecule repair --dismiss`"
    if outdated and others.created_since:
        reason = (
            f"execution {others.created_since} may have created the record since step "
            f"{outdated[0].decided_by} looked for it, so these steps may create a second one"
        )
        yield Objection(Risk.REPEAT, reason, tuple(one.path for one in outdated), advice)
    # A create has no key, so the write itself cannot notice that its update is the older one.
    updates = tuple(one.path for one in owed if any(one.path in each.updates for each in creating))
    if updates and others.created_newer:
        reason = (
            f"execution {others.created_newer} may have created the record from newer data, "
            "which these steps may overwrite"
        )
        yield Objection(Risk.OVERWRITE, reason, updates, advice)
