"""Compare the predicted writes of a failure that is older than the write log with newer ones.

Releases before 0.7.0 recorded no keys. Without a prediction, the planner would have to ask about
each of their failures that any execution has followed.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping

from molecule.model.runtime.versions.repair_profile import PredictedWrite, StepProfile
from molecule.repair.facts import Case, NewerWrite, Way


def compare(
    case: Case, steps: Mapping[str, StepProfile], way: Way
) -> tuple[list[str], dict[str, str]]:
    """Return the requests to leave out and, by step, an execution that the others would undo."""
    # Unless a row was set aside, a list goes on in order from the row at which it stopped.
    is_in_order = way is Way.RESUME or not (case.letter or case.is_part or case.has_letters)
    requests = defaultdict(list)
    for write, later in case.newer.predicted.items():
        if (step := steps.get(write.step)) and step.names_records:
            is_resent = way is Way.RERUN and step.reapplies_writes and not case.is_part
            restores_siblings = is_in_order or (is_resent and not _is_obsolete(write, later))
            others = [one for one in later if not (one.is_sibling and restores_siblings)]
            requests[step.path, write.document].append((write, others))
    skipped, conflicts = [], {}
    for (path, document), writes in requests.items():
        if steps[path].can_skip and all(_is_obsolete(*each) for each in writes):
            skipped.append(f"{path} {document}")
        elif lost := [one for write, later in writes for one in later if _overlaps(write, one)]:
            conflicts[path] = lost[-1].execution
    return skipped, conflicts


def _is_obsolete(write: PredictedWrite, later: Iterable[NewerWrite]) -> bool:
    """Return whether newer writes have certainly replaced every field of a write."""
    fields = [one.fields for one in later if one.is_certain and one.fields is not None]
    if not fields or write.fields is None:
        return False
    return () in fields or set(write.fields) <= set().union(*fields)


def _overlaps(write: PredictedWrite, newer: NewerWrite) -> bool:
    return not (write.fields and newer.fields) or not set(write.fields).isdisjoint(newer.fields)
