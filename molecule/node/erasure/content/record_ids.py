"""Derive the document ids of a person's records from a record journal."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, pairwise

from molecule.data.lists.packed_lists import packed_id
from molecule.data.record_journal import journal
from molecule.data.record_journal.journal import Kind, Mark
from molecule.data.record_journal.journeys import journeys


@dataclass(slots=True)
class RecordIds:
    """The ids of a person's records in one execution. Their descendants are the person's too."""

    own: set[str] = field(default_factory=set)
    is_unique: bool = False
    """False if another step may have given the same ids to other documents."""
    inputs: set[str] = field(default_factory=set)
    """The ids that certainly are the person's in the execution's input."""
    rejected: set[tuple[str, str]] = field(default_factory=set)
    """The failed step and the id of each of the person's dead letters."""
    combined: set[str] = field(default_factory=set)
    """The documents into which a step has combined the records."""
    handovers: list[Mapping[str, str]] = field(default_factory=list)
    """The links of the `dispatch` and queue effects that carried only one of these records."""
    is_indexed: bool = False
    """Whether the journal has this key for every record, so that no other record is theirs."""
    has_others: bool = False
    """Whether the journal shows other people in the input."""
    key_fields: frozenset[str] = frozenset()
    """The fields that may hold the key in a nested record, or in one that the journal lacks."""
    lists_removals: bool = False
    """Whether the journal has the keys of the records that `diff` has found missing."""
    change_lists: set[str] = field(default_factory=set)
    """The parents of the changes from `diff`. They descend from one record, but are not its own."""

    def ancestry(self, name: str) -> list[str]:
        """Return an id and those of its ancestors that stand for the same record."""
        names = list(lineage(name))
        starts = (at + 1 for at, one in enumerate(names) if one in self.change_lists)
        return names[max(starts, default=0) :]


def of_other_people(contents: Iterable[bytes], name: str) -> RecordIds:
    """Return what a journal shows about the business key with this name, whatever its value."""
    ids = RecordIds()
    for entry in (entry for content in contents for entry in journal.entries(content)):
        heading = entry.heading
        if heading.kind == Kind.KEYS and heading.detail == name:
            ids.is_indexed = True
            if not heading.marks & Mark.PIECES:
                ids.key_fields |= {name, *(heading.link or {}).values()}
            ids.lists_removals |= bool(heading.marks & Mark.REMOVED)
    return ids


def lineage(name: str) -> Iterator[str]:
    """Yield the ancestors of an id, and the id itself."""
    return accumulate(name.split("."), "{}.{}".format)


def by_execution(parts: Sequence[tuple[str, bytes]], digest: bytes) -> dict[str, RecordIds]:
    """Return the ids in each execution of a family that has had a record with this key."""
    found: defaultdict[str, RecordIds] = defaultdict(RecordIds)
    for journey in journeys(parts, digest):
        for execution, name in journey.documents:
            found[execution].own.add(name)
        for event in journey.events:
            ids = found[event.execution]
            if event.kind is Kind.REJECTED and not event.is_shared:
                ids.rejected.update((event.step, name) for name in event.documents)
            elif event.link and not event.is_shared:
                ids.handovers.append(event.link)
            elif event.kind is Kind.REDRIVEN:
                (ids.combined if event.is_shared else ids.inputs).update(event.documents)
    paths, is_renumbered = set(), False
    for execution, content in parts:
        for entry in journal.entries(content):
            paths.add(frozenset(entry.heading.via))
            is_renumbered |= entry.heading.kind in (Kind.COMBINED, Kind.NUMBERED)
            if execution in found:
                _add_entry(found[execution], entry, digest)
    is_one_path = all(short < long for short, long in pairwise(sorted(paths, key=len)))
    for ids in found.values():
        ids.is_indexed = True
        ids.is_unique = is_one_path and not is_renumbered
    return dict(found)


def _add_entry(ids: RecordIds, entry: journal.Entry, digest: bytes) -> None:
    if entry.heading.marks & Mark.REMOVED:
        ids.change_lists.add(entry.parent)
    elif entry.heading.system == "diff":
        ids.change_lists.add(packed_id(entry.ids[0], entry.heading.step))
    if entry.heading.kind == Kind.KEYS and not entry.heading.step:
        ids.inputs.update(names := entry.with_key(digest))
        ids.has_others |= 0 < len(names) < len(entry.ids)
    elif entry.heading.link in ids.handovers and len(entry.ids) > 1:
        ids.handovers = [link for link in ids.handovers if link != entry.heading.link]
    elif entry.heading.kind == Kind.COMBINED:
        indexes = [index for name in ids.own | ids.combined for index in entry.related(name)]
        if indexes and entry.into is not None:
            ids.combined.update(map(entry.into.__getitem__, indexes))
