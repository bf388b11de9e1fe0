"""Repair a process that reads its own source, whose failed runs may all hold the same records.

One new run repairs all failed runs with the same input, if the source offers undelivered rows
again. Without `once_per`, a run that has sent some rows is resumed first. A run with a cursor
cannot be resumed, so the planner asks.

Any other source may have different rows by now. If every write overwrites, or follows a query and
has a key, a repair sends each failed run's stored rows, and leaves out what newer runs have
written. If no later run has read other rows, it reads the source again after a deployment, a data
error or a second failure. With other writes, it sends the rows of one run and asks about the
others.

A later run with the same input closes a failure if one of these facts is known:

* The failed run did not advance its cursor, bookmark or `diff`.
* Both runs have the same `read_digest` in their timelines.
* The later run has replaced the whole target.
* The failure owes only one write, and the later run has written that record.

Any other failure stays open until a repair, which may accept the later run as its new read.

Invariant: a repair sends stored rows to an unrepeatable write only if no other run may have sent
them, and reads again only if no open failure has sent rows that the source still offers.

Invariant: only a recorded or declared fact closes a failure without an operator. The same query or
path may give other rows tomorrow.
"""

from collections.abc import Iterable, Iterator

from molecule.model.runtime.versions.repair_profile import StepProfile
from molecule.repair.facts import Case, Objection, RepairRequest, Risk, Rows, Way
from molecule.repair.other_runs import has_performed


def comes_again(case: Case) -> bool:
    """Return whether a new run may get everything that the case still owes."""
    former = case.former_profile or case.profile
    source, past = former.source, case.past
    if source is None or case.profile.source is None or source.has_other_work:
        return False
    if case.letter is not None and case.letter.needs_review:
        return False
    has_items = case.letter or case.is_part or case.has_letters
    if has_items and any(case.profile.steps[path].once_key for path in case.bulk_steps):
        return False  # A new run leaves out the whole request, including its refused items.
    has_rows = past.passed[source.step] or past.once or case.is_part or case.has_completed
    if past.is_complete and not (past.was_interrupted or has_rows):
        # It has read nothing, so its repair could do nothing that another run does not.
        return source.offers_again or (source.is_shared and case.letter is None)
    if not (source.offers_again and case.profile.source.offers_again) or past.reserves_keys:
        return False
    if any(map(past.may_have_run, source.early_marks)) or has_moved_bookmark(case):
        return False
    resends = source.resends and (past.offers_again or not source.reports_resending)
    return resends or not case.has_completed


def has_moved_bookmark(case: Case) -> bool:
    """Return whether a step has stored a bookmark, which a failure does not take back."""
    profile = case.former_profile or case.profile
    return any(one.stores_bookmark and case.past.passed[one.path] for one in profile.steps.values())


def needs_stored_rows(case: Case) -> bool:
    """Return whether the source may have lost the case's rows, and sending them does no harm."""
    source = (case.former_profile or case.profile).source
    if source is None or source.is_certain or source.is_worklist or source.unrepeatable:
        return False
    # A create is not in the write log, so a stored row could overwrite what a later run created.
    steps = case.profile.steps.values()
    if not comes_again(case) or any(one.is_refreshed or one.decided_by for one in steps):
        return False
    is_stored = case.past.passed[source.step] and not case.position.refusal
    # The fix may be in the source or in the mapping. Once another run has read, that was tried.
    may_be_corrected = case.has_bad_data or case.version or case.is_resumed or case.is_part
    has_rows = bool(case.letter or case.is_part or is_stored)
    return has_rows and (case.others.has_moved_on or not may_be_corrected)


def should_read_again(case: Case) -> bool:
    """Return whether a new read is right. A run that has sent rows must finish them instead."""
    return may_read_again(case) and not needs_stored_rows(case)


def may_read_again(case: Case) -> bool:
    """Return whether an ordinary new run would repeat nothing that the case has sent."""
    former, past = case.former_profile or case.profile, case.past
    if former.source is None or not comes_again(case) or case.others.own.sent:
        return False
    recognised = case.guarded | (frozenset() if case.version else past.recorded)
    unknown = (path for path in former.source.adding if path not in recognised)
    return not any(has_performed(former, past, path) for path in unknown)


def successor(case: Case, request: RepairRequest) -> str:
    """Return the later run that has delivered the case's rows or now owes them, if any."""
    source, others = case.profile.source, case.others
    if source is None or not comes_again(case):
        return ""
    is_retry = Way.RERUN in request.ways and not (request.has_new_keys or case.has_completed)
    if request.ways and not (is_retry and source.unrepeatable):
        return ""
    if needs_stored_rows(case) or (request.rows is Rows.STORED and not source.is_certain):
        return others.same_read or others.same_failure
    return others.finished_read or ("" if others.own.unmarked else others.later_read)


def proven_successor(case: Case) -> str:
    """Return the later run that closes a failure without an operator, if any."""
    source = case.profile.source
    if source is None or not (source.offers_again and comes_again(case)):
        return ""
    former = (case.former_profile or case.profile).source or source
    # A dead letter may be the last copy of a row that has left a source without a worklist.
    is_certain = source.is_certain and former.is_certain and (source.is_worklist or not case.letter)
    return case.others.finished_read if is_certain else case.others.same_read


def is_assumed(case: Case, later: str) -> bool:
    """Return whether only the operator can know that a later run has read the case's rows."""
    source, others = case.profile.source, case.others
    if source is None or source.is_certain or others.same_read or later == others.same_failure:
        return False
    return bool(later) and later in (others.finished_read, others.later_read)


def may_miss_rows(case: Case) -> bool:
    """Return whether only the operator can know that a new read has the rows of the failed one."""
    source = case.profile.source
    return source is not None and not source.is_certain


def must_run_next(case: Case) -> bool:
    """Return whether a plan relies on having seen no unfinished run of the same source."""
    source = case.profile.source
    is_exposed = source is not None and source.is_shared and bool(source.unrepeatable)
    return is_exposed and comes_again(case) and not case.others.running


def check(
    case: Case, request: RepairRequest, owed: Iterable[StepProfile], way: Way
) -> Iterator[Objection]:
    """Object to sending rows that another run of the same source may have sent."""
    source, others = case.profile.source, case.others
    if source is None or not (case.is_load or source.is_worklist):
        return
    is_reading, is_offered = way is Way.RERUN and not case.begins_at, comes_again(case)
    if not is_offered and _has_own_rows(case, request, is_reading=is_reading):
        return
    paths = [one.path for one in owed]
    single = tuple(path for path in paths if path in source.unrepeatable)
    if others.running and (single or (is_offered and not request.ways)):
        reason = f"execution {others.running} has not finished, and may have the same rows"
        yield Objection(Risk.BUSY, reason, advice="repeat the command when it has finished")
        return  # Its outcome decides the rest.
    # A worklist no longer offers what other runs have finished.
    sent = {} if is_reading and is_offered and source.offers_again else others.sent_since
    if steps := tuple(path for path in paths if path in sent):
        reason = (
            f"execution {sent[steps[0]]} has read the source since or at the same position, and "
            "may have sent the same rows to"
        )
        advice = "check the target, and if it has these rows, use `molecule repair --dismiss`"
        if not is_offered:
            advice += "; if it has none of them, use `execution resume` or `deadletter redrive`"
        yield Objection(Risk.REPEAT, reason, steps, advice)
    elif steps := tuple(path for path in paths if path in others.unmarked):
        other = others.unmarked[steps[0]]
        reason = f"the source still offers rows that the failed execution {other} has sent to"
        advice = f"first run `molecule repair {other}`"
        if others.own.unmarked:
            advice += (
                "; if that names this execution in turn, both have sent rows, so complete the "
                "target by hand or by another run, and use `molecule repair --dismiss`"
            )
        yield Objection(Risk.REPEAT, reason, steps, advice)
    elif single and not others.is_complete:
        reason = "too many runs have followed to tell whether one has sent the same rows to"
        yield Objection(Risk.REPEAT, reason, single, "check the target")


def _has_own_rows(case: Case, request: RepairRequest, *, is_reading: bool) -> bool:
    """Return whether no other run has the rows of a case that the source will not offer again."""
    profile = case.profile
    if (case.has_completed and profile.saves_progress) or has_moved_bookmark(case):
        return True
    if profile.source is not None and profile.source.is_worklist:
        return request.ways == (Way.RESUME,)
    is_claimed = any(s.consumes_source and case.past.passed[s.path] for s in profile.steps.values())
    is_claimed &= profile.source is not None and bool(profile.source.early_marks)
    # An operator who asks for the stored rows, or for a named source, knows that they are missing.
    is_shared = profile.source is not None and profile.source.is_shared
    is_retry = is_shared and (is_reading or (Way.RERUN in request.ways and not case.begins_at))
    return is_claimed or (bool(request.ways) and not is_retry)
