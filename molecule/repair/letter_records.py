"""Decide whether the dead letters of different executions stand for the same record.

A dead letter closes in these cases:

1. A newer input has an equal dead letter at the same step. Every owed write must have a key, or the
   row must stay in its source until it is marked.
2. A newer run that selects its rows in the same way has a dead letter with the same keys.
3. A later execution has used all its `once_per` keys. If every run selects its rows in the same
   way, the keys of the write log count too.

The mark is not among the owed writes. Cases 2 and 3 exclude a key that depends on a response, and a
write that a condition bypasses.

After each execution, the leader examines up to 20,000 open dead letters of its process.

Invariant: a record is named by the keys of all the writes that its dead letter owes. One key is not
enough, because two orders may share the key of the step that creates their customer.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import NamedTuple

from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile
from molecule.repair.facts import DeadLetter
from molecule.repair.row_comparison import PlannedWrite, Preview


class Input(NamedTuple):
    """The positions of an execution's origin, and of the attempt that has read its rows."""

    accepted: tuple[int, int]
    read: tuple[int, int]

    def is_newer_than(self, other: Input) -> bool:
        """Return whether both its input and its rows are newer."""
        return self.accepted > other.accepted and self.read > other.read


class Candidate(NamedTuple):
    """A dead letter, and a value that is equal for those of the same record."""

    name: str
    source: Input
    record: Hashable


def owed_writes(profile: RepairProfile, letter: DeadLetter) -> list[StepProfile]:
    """Return the writes that a dead letter owes, or none if only a person may close it."""
    held = profile.steps.get(letter.stood_at)
    if held is None or letter.needs_review or profile.undoes:
        return []
    steps = (one for one in profile.steps.values() if one.kind and one.index >= held.index)
    owed = [one for one in steps if one.path not in held.alternatives]
    # The key of such a request says nothing about its single items or rows.
    return [] if any(one.reports_items or one.joins_rows for one in owed) else owed


def reads_whole_rows(profile: RepairProfile) -> bool:
    """Return whether a later run's row has all the present values of its record."""
    return profile.source is not None and profile.source.is_shared


def is_named_by_content(
    profile: RepairProfile, letter: DeadLetter, owed: Sequence[StepProfile]
) -> bool:
    """Return whether equal documents are one record. Two equal payments may both be meant."""
    is_keyed = all(one.has_once_per or one.logged_key for one in owed)
    return bool(owed) and (is_keyed or (_stays_in_source(profile) and not letter.may_be_done))


def naming_steps(profile: RepairProfile, owed: Sequence[StepProfile]) -> set[str]:
    """Return the writes whose keys name a record, or none if one of them lacks a key."""
    mark = profile.source.mark if profile.source and _stays_in_source(profile) else ""
    # A mark often needs the target's response, and a row without it comes again anyway.
    steps = [one for one in owed if one.path != mark or one.has_once_per]
    # A later input may set other fields of a record, so only a whole row replaces an overwrite.
    is_whole = reads_whole_rows(profile)
    is_keyed = all(one.has_once_per or (is_whole and one.logged_key) for one in steps)
    return {one.path for one in steps} if is_keyed else set()


def naming_writes(profile: RepairProfile, steps: set[str], preview: Preview) -> list[PlannedWrite]:
    """Return the requests of those steps, or none if the preview lacks one of them or its key."""
    mark = profile.source.mark if profile.source and reads_whole_rows(profile) else ""
    writes = [x for x in preview.writes if x.step in steps or (x.step == mark and x.logged)]
    has_keys = all(x.key if profile.steps[x.step].has_once_per else x.logged for x in writes)
    is_complete = not preview.problem and {one.step for one in writes} >= steps
    return writes if has_keys and is_complete else []


def superseded(candidates: Iterable[Candidate]) -> Iterator[tuple[str, str]]:
    """Yield each dead letter for whose record the newest input has another, with that one."""
    groups = defaultdict[Hashable, list[Candidate]](list)
    for one in candidates:
        groups[one.record].append(one)
    for group in groups.values():
        newest = max(one.source for one in group)
        heirs, matched = [one.name for one in group if one.source == newest], Counter[Input]()
        for one in group:
            # Equal rows of one read are separate records, so each needs its own counterpart.
            if newest.is_newer_than(one.source) and matched[one.source] < len(heirs):
                yield one.name, heirs[matched[one.source]]
                matched[one.source] += 1


def _stays_in_source(profile: RepairProfile) -> bool:
    """Return whether each run gets a row again until it is delivered."""
    source = profile.source
    if source is None or source.early_marks:
        return False
    return source.is_shared and source.is_worklist and source.offers_again and source.resends
