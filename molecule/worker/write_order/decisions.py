"""Decide what remains of a write, given the logged writes of its records. No I/O.

Data is ordered by the acceptance of its input, its read or its due time, and then by its row.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from molecule.definition.process.model import OrderedWrite
from molecule.model.records import source_versions
from molecule.model.records.write_claims import split_digests
from molecule.wire.v1.write_log_pb2 import WriteEntry
from molecule.worker.write_order import write_entries
from molecule.worker.write_order.write_entries import CHILD, Author, Fields, Records


class Action(Enum):
    """What happens to a record that cannot simply be written."""

    SKIP = auto()
    NARROW = auto()
    REFUSE = auto()
    """It would replace newer data, but it can be neither left out nor narrowed."""
    UNCLEAR = auto()
    """It may or may not replace newer data."""


class Verdict(NamedTuple):
    """An action, the execution with the newer data, and the fields that `NARROW` leaves out."""

    action: Action
    newer: str
    replaced: frozenset[str] = frozenset()
    is_older: bool = False
    """Whether the record's source version, and not its arrival, shows that it is outdated."""


class Logged(NamedTuple):
    """One record of a logged request."""

    entry: WriteEntry
    author: Author
    document: str
    fields: Fields
    spelling: str
    values: Sequence[int]
    version: str | None
    """None if its step has no source version."""
    source: str = ""


History = dict[bytes, list[Logged]]
Spellings = Mapping[tuple[bytes, str], str]
"""By digest and spelling, a name that is equal for the keys of one stored row."""


def combined(by_arrival: dict[int, Verdict], by_version: dict[int, Verdict]) -> dict[int, Verdict]:
    """Return the verdicts that leave out whatever either order finds outdated."""
    result = by_arrival | by_version
    for at in by_arrival.keys() & by_version.keys():
        if by_version[at].action is Action.NARROW:
            replaced = by_arrival[at].replaced | by_version[at].replaced
            result[at] = by_arrival[at]._replace(replaced=replaced)
    return result


def history(entries: Iterable[WriteEntry], digests: Iterable[bytes]) -> History:
    """Return the logged writes of these records, in log order."""
    wanted, result = set(digests), defaultdict(list)
    numbers = set(memoryview(b"".join(wanted)).cast("Q"))
    for entry in entries:
        if numbers.isdisjoint(memoryview(entry.records).cast("Q")):
            continue
        author, own = write_entries.decode(entry)
        for at, digest in enumerate(split_digests(entry.records)):
            if digest in wanted:
                facts = (own.documents[at], own.fields[at], own.spellings[at], own.values[at])
                version = own.versions[at] if own.versions else None
                result[digest].append(Logged(entry, author, *facts, version, own.source))
    return result


@dataclass(frozen=True, slots=True)
class LateWrite:
    """A step's part of a request."""

    plan: OrderedWrite
    author: Author
    records: Records
    origin: str
    set_aside_from: str
    stored: Spellings

    def verdicts(self, logged: History) -> dict[int, Verdict]:
        """Return the verdicts by the index of the record. The other records are written."""
        records, result = self.records, {}
        # The fields that later rows of this transaction set, so that old values do not last.
        restored: dict[tuple[bytes, str], set[str]] = defaultdict(set)
        for at in reversed(range(len(records.digests))):
            digest, spelling = records.digests[at], records.spellings[at]
            # After a deletion, the table cannot show whether two spellings are one key.
            same = [x for x in logged.get(digest, ()) if x.fields == () or self._has_key(at, x)]
            if records.versions:
                same = [one for one in same if self._is_ordered_by_arrival(at, one)]
            if not same:
                continue
            verdict = self._verdict(at, same)
            if verdict is None:
                if self.plan.is_tabular and self._will_be_applied(at, same):
                    restored[digest, spelling].update(records.fields[at] or ())
            elif not (verdict.replaced and verdict.replaced <= restored[digest, spelling]):
                result[at] = verdict
        return result

    def _is_ordered_by_arrival(self, at: int, other: Logged) -> bool:
        """Return whether the source's versions cannot say which of two writes is newer."""
        if other.version is None:
            return self.plan.version_column not in (other.fields or ()) or other.fields == CHILD
        if other.source != self.records.source:
            return True
        return source_versions.are_equal(self.records.versions[at], other.version)

    def _has_key(self, at: int, other: Logged) -> bool:
        digest, own = self.records.digests[at], self.records.spellings[at]
        theirs = self.stored.get((digest, other.spelling), other.spelling)
        return self.stored.get((digest, own), own) == theirs

    def _will_be_applied(self, at: int, same: list[Logged]) -> bool:
        sent = [one for one in self._tries(at, same) if one.entry.outcome != WriteEntry.REFUSED]
        # The target may have seen an effect key of the user's in another document.
        return self.plan.reapplies or not (self.plan.step.effect_key or sent)

    def _tries(self, at: int, same: list[Logged]) -> list[Logged]:
        """Return the earlier requests with this very document."""
        own = (self.author.step, self.records.documents[at])
        return [x for x in same if (x.author.step, x.document) == own and self._is_sibling(x)]

    def _is_sibling(self, other: Logged) -> bool:
        # An operator may have corrected a redriven row, which no rerun then restores.
        is_corrected = other.author.is_redrive and not self.plan.follows_list
        is_lasting = (self.plan.skips_written or is_corrected) and not other.entry.is_newer
        return other.entry.origin == self.origin and (
            is_lasting or other.author.reading == self.author.reading
        )

    def _verdict(self, at: int, same: list[Logged]) -> Verdict | None:
        tries = self._tries(at, same)
        ranks: dict[str, int] = {}
        for one in filter(self._is_sibling, same if self.plan.is_reordered else ()):
            ranks.setdefault(one.document, len(ranks))
        later = [
            (one, is_later is True)
            for one in same
            if one.entry.outcome != WriteEntry.REFUSED and one.fields != CHILD
            if (is_later := self._is_later(at, one, tries, ranks)) is not False
        ]
        verdict = self._compare(at, later)
        if verdict is None or verdict.action in (Action.SKIP, Action.NARROW):
            return verdict
        was_sent = any(one.entry.outcome != WriteEntry.REFUSED for one in tries)
        if not self.author.is_redrive and (was_sent or self.plan.reapplies):
            # This run goes on to repeat the later rows. A target applies both repeats, or neither.
            others = [x for x in later if x[0].author.is_redrive or not self._is_sibling(x[0])]
            return self._compare(at, others)
        return verdict

    def _is_later(
        self, at: int, other: Logged, tries: list[Logged], ranks: dict[str, int]
    ) -> bool | None:
        """Return whether a logged write has newer data, or None if that is unknown."""
        plan, document = self.plan, self.records.documents[at]
        if not self._is_sibling(other):
            is_same_file = bool(self.set_aside_from) and other.entry.group == self.set_aside_from
            return None if is_same_file else other.entry.is_newer
        if other.entry.due_ms and other.entry.is_newer:
            return True
        # In a run of the whole list, each step follows all rows of the steps before it.
        is_by_step = not (plan.is_interleaved or plan.block)
        is_earlier_step = is_by_step and other.author.step_index < plan.index
        is_same_request = any(one.entry is other.entry for one in tries)
        if plan.takes_list or (not self.author.is_redrive and (is_earlier_step or is_same_request)):
            return False
        if not plan.is_reordered:
            own = _row_number(document)
            is_renumbered = plan.follows_list and other.author.reading != self.author.reading
            is_after = _row_number(other.document)[: len(own)] > own
            return None if is_after and is_renumbered and not tries else is_after
        if document in ranks:
            return ranks[other.document] > ranks[document]
        return None if self.author.is_redrive else False

    def _compare(self, at: int, later: list[tuple[Logged, bool]]) -> Verdict | None:
        if not later:
            return None
        plan, fields = self.plan, self.records.fields[at]
        certain = [
            one
            for one, is_certain in later
            if is_certain and fields is not None and one.fields is not None
            if self._has_key(at, one)
        ]
        own = frozenset(fields or ()) - plan.key - {plan.version_column}
        replaced = own & {name for one in certain for name in one.fields or own}
        if certain and replaced == own and plan.can_skip:
            return Verdict(Action.SKIP, certain[-1].entry.origin, replaced)
        if not (conflicts := [one for one, _ in later if self._differs(at, one)]):
            return None
        newer, known = conflicts[-1].entry.origin, set(map(id, certain))
        if not known.issuperset(map(id, conflicts)):
            return Verdict(Action.UNCLEAR, newer)
        if plan.is_tabular and plan.can_skip:
            return Verdict(Action.NARROW, newer, replaced)
        if (plan.step.writes.without_fields or plan.step.writes.items) and replaced < own:
            # An API may require a field that both have set to one value, such as the record's id.
            changed = frozenset().union(*(self._changed(at, one) for one in conflicts))
            return Verdict(Action.NARROW, newer, changed)
        return Verdict(Action.REFUSE, newer)

    def _differs(self, at: int, other: Logged) -> bool:
        """Return whether the write may change anything that the other one has set."""
        fields, values = self.records.fields[at], self.records.values[at]
        if not (fields and other.fields):
            return fields != other.fields or not values or list(values) != list(other.values)
        return bool(self._changed(at, other))

    def _changed(self, at: int, other: Logged) -> set[str]:
        fields, values = self.records.fields[at] or (), self.records.values[at]
        theirs = set(zip(other.fields or (), other.values, strict=False))
        equal = {name for name, _ in theirs.intersection(zip(fields, values, strict=False))}
        return (set(fields) - self.plan.key - equal).intersection(other.fields or ())


def _row_number(document: str) -> tuple[int, ...]:
    numbers = (part.partition("~")[0] for part in document.split("."))
    return tuple(int(number) for number in numbers if number.isdecimal())
