"""Submit the list of a `diff` step, and work out which entries its target holds. This blocks.

Invariant: an entry is in doubt unless all lists whose changes may have been written agree on it.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain, islice
from typing import Any

from molecule.component.batches.external_sort import ExternalSort
from molecule.data.lists.list_builder import SHORT_LIST_MAX, Spilled
from molecule.model.document import DocumentRef
from molecule.model.encoding import sent_changes
from molecule.model.encoding.sent_changes import Changes
from molecule.model.encoding.uncertain_baselines import (
    AMEND,
    MERGE,
    RENAMED,
    UncertainBaseline,
    is_uncertain,
)
from molecule.model.records.record_keys import ChangeMarking
from molecule.steps.lists import diff_entries, diff_repeats
from molecule.steps.lists.diff_entries import DOUBT, KEY, VALUE, Difference, Entry, differences


@dataclass(frozen=True, slots=True)
class Comparison:
    """One run of a `diff` step, with its access to storage."""

    compared_item: int
    spill: Callable[[bytes], Spilled]
    keep: Callable[[bytes], DocumentRef]
    fetch: Callable[[DocumentRef], bytes]
    amend: Callable[[bytes, Sequence[DocumentRef], str], bytes]

    def store(
        self, copies: list[Spilled], *, is_long: bool = False
    ) -> tuple[bytes, list[DocumentRef]]:
        """Return the content of a set, and its stored parts if it is long."""
        if not is_long:
            first = list(islice(entries_of(copies), SHORT_LIST_MAX + 1))
            if len(first) <= SHORT_LIST_MAX:
                return diff_entries.encode_short(first), []
        parts = [self.keep(copy.read()) for copy in copies]
        return diff_entries.encode_index(parts), parts

    def previous(
        self, baseline: bytes, marking: ChangeMarking | None = None
    ) -> Callable[[], Iterator[Entry]]:
        """Return a reader of the entries to compare with, after merging an uncertain baseline."""
        if not is_uncertain(baseline):
            return partial(diff_entries.in_key_order, baseline, self.fetch)
        sets = UncertainBaseline.decode(baseline)
        merged = self._first_of_each_key(
            chain(self._entries_in_doubt(sets, marking), self._read(sets.settled))
        )
        self.amend(*self.store(merged), MERGE)
        return partial(entries_of, merged)

    def with_rejected(
        self, copies: list[Spilled], previous: Iterable[Entry], rejected: Collection[str]
    ) -> tuple[list[Spilled], int]:
        """Add and count the previous entries of rejected documents, which were not removed.

        A document without a key may be any of those that are missing.
        """
        count = 0

        def kept() -> Iterator[Entry]:
            nonlocal count
            for new, old in differences(entries_of(copies), previous, KEY):
                if new is None and old is not None and ("" in rejected or old[KEY] in rejected):
                    count += 1
                    yield old

        completed = self._first_of_each_key(chain(entries_of(copies), kept()))
        if count:
            self.amend(*self.store(completed), AMEND)
        return completed, count

    def changes(
        self, new: Iterable[Entry], previous: Iterable[Entry]
    ) -> Iterator[list[Difference]]:
        """Yield batches of the differences between entries in key order, in output order."""
        pairs = differences(new, previous, self.compared_item)
        return diff_entries.in_output_order(pairs, self.spill)

    def _entries_in_doubt(
        self, sets: UncertainBaseline, marking: ChangeMarking | None
    ) -> Iterator[Entry]:
        previous, settled = (marking.previous_index, marking.settled_index) if marking else (-1, -1)
        if undelivered := set(sets.undelivered):
            last = self.changes(self._read(sets.settled), self._read(sets.previous))
            numbered = enumerate(chain.from_iterable(last))
            yield from (
                _in_doubt(pair, previous) for position, pair in numbered if position in undelivered
            )
        for other, report in zip(sets.unsettled, sets.sent, strict=True):
            base, _, encoded = report.partition(" ")
            sent, marks = sent_changes.decode(encoded), [RENAMED] if report == RENAMED else []
            if base != (sets.settled.digest if sets.settled else ""):
                # A concurrent execution has replaced the list that the positions refer to.
                sent = dict.fromkeys(sent, Changes(in_doubt=sent_changes.ALL))
            pairs = chain.from_iterable(self.changes(self._read(other), self._read(sets.settled)))
            for position, pair in enumerate(pairs):
                requests = diff_repeats.requests(pair.new, self.compared_item, position, sent)
                yield *_in_doubt(pair, settled), *marks, *requests

    def _read(self, stored: DocumentRef | None) -> Iterator[Entry]:
        return diff_entries.in_key_order(self.fetch(stored) if stored else b"", self.fetch)

    def _first_of_each_key(self, entries: Iterable[Entry]) -> list[Spilled]:
        ordered, copies = ExternalSort(self.spill), []
        for number, entry in enumerate(entries):
            ordered.add(((entry[KEY], number, entry),), len(entry[VALUE]))
        first: list[list[Any]] = []
        for part in ordered.parts():
            if complete := first[:-1]:  # The last key may continue in this part.
                copies.append(self.spill(diff_entries.encode_part(complete)))
            del first[:-1]
            for key, _, entry in part:
                if not first or first[-1][KEY] != key:
                    first.append(list(entry))
                else:
                    first[-1] += [one for one in entry[DOUBT + 1 :] if one not in first[-1][DOUBT:]]
        if first:
            copies.append(self.spill(diff_entries.encode_part(first)))
        return copies


def entries_of(copies: Iterable[Spilled]) -> Iterator[Entry]:
    """Yield the entries of spilled parts."""
    return chain.from_iterable(diff_entries.decode_part(copy.read()) for copy in copies)


def _in_doubt(pair: Difference, settled_index: int) -> Entry:
    """Return the entry for a change that may or may not have been written."""
    new, old = pair
    since = [f"{diff_repeats.SINCE}{settled_index}"] if settled_index >= 0 else []
    if old is None:
        return (*(new or ())[:DOUBT], "added", *since)
    return old if len(old) > DOUBT else (*old, "changed", *since)
