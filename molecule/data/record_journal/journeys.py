"""Follow the records with one business key through a record journal."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from molecule.data.record_journal.id_lists import descends, number_below
from molecule.data.record_journal.journal import Entry, Kind, Mark, entries
from molecule.data.record_journal.outcomes import ERRORS, Event, Journey, Origin
from molecule.data.record_journal.pieces import Pieces

UNREAD: Final = "unread"
"""The id segment between a file and the records of it that could not be parsed."""
_DOCUMENTS_MAX: Final = 100
_Journal = Sequence[tuple[str, Entry]]


def journeys(
    parts: Iterable[tuple[str, bytes]], digest: bytes, *, limit: int | None = None
) -> list[Journey]:
    """Return the journeys of the first `limit` records with a key.

    `parts` has the execution and the content of each part, in commit order, for one execution and
    its retries, resumes and redrives.
    """
    journal = [(execution, entry) for execution, content in parts for entry in entries(content)]
    started = {name for name, one in journal if one.heading.kind in (Kind.INPUT, Kind.REDRIVEN)}
    followers: list[_Follower] = []
    for at, (execution, entry) in enumerate(journal):
        if entry.heading.kind != Kind.KEYS:
            for follower in followers:
                follower.apply(at, is_resumed=execution not in started)
        elif entry.heading.marks & Mark.PIECES:
            for follower in followers:
                follower.add_pieces(at, digest)
            entry.release()
            continue
        names = entry.with_key(digest)
        earlier = [one for one in followers if one.may_continue_in(entry)] if names else []
        for name in names if earlier else names[:limit]:
            is_item = bool(entry.heading.marks & Mark.BY_POSITION)
            carrier = _Carrier(name, frozenset(entry.heading.via), is_item=is_item)
            is_known = any(one.holds(carrier) for one in earlier) or any(
                one.continues_as(execution, carrier) for one in earlier
            )
            if not is_known and (limit is None or len(followers) < limit):
                journey = Journey(name, _origin(journal, at, carrier), execution)
                followers.append(_Follower(journal, journey, carrier, entry.heading.detail))
        entry.release()
    return [follower.journey for follower in followers]


@dataclass(frozen=True, slots=True)
class _Carrier:
    """A document that holds the record, on the paths that have passed the steps `via`."""

    name: str
    via: frozenset[str]
    combined_at: tuple[int, int] | None = None
    """The positions of the entry in the journal and of the member in that entry."""
    is_item: bool = False
    """Whether the record is an item of an array, which is the parent document."""


class _Follower:
    """Builds the journey of one record."""

    def __init__(
        self, journal: _Journal, journey: Journey, carrier: _Carrier, key_name: str
    ) -> None:
        self._journal, self.journey, self._carriers = journal, journey, [carrier]
        self._name, self._key_name = carrier.name, key_name
        self._pieces: dict[tuple[_Carrier, str], Pieces] = {}
        """The pieces of each combined carrier, by the step that has split it."""
        self._latest: dict[tuple[Kind, str], Event] = {}
        self._diverted: dict[str, set[str]] = {}
        self._own_groups: dict[frozenset[str], list[tuple[int, Sequence[int]]]] = {}
        self._opaque: set[str] = set()
        """The steps after which the record can only be recognised by its key."""
        self._ended_at: set[str] = set()
        """The steps that the record's id did not pass, even if their output descends from it."""
        self._enter(journey.execution)

    def may_continue_in(self, entry: Entry) -> bool:
        is_waiting = bool(self._opaque) or not self._carriers
        return is_waiting or any(entry.related(one.name) for one in self._carriers)

    def holds(self, other: _Carrier) -> bool:
        return any(
            descends(other.name, one.name)
            and one.via <= other.via
            and self._ended_at.isdisjoint(other.via - one.via)
            for one in self._carriers
        )

    def continues_as(self, execution: str, carrier: _Carrier) -> bool:
        """Take up a document with the record's key, if the record was waiting for one."""
        if self._carriers and self._opaque.isdisjoint(carrier.via):
            return False
        if not self._carriers:
            self._start_again()
        self._opaque -= carrier.via
        self._carriers.append(carrier)
        self._name = carrier.name
        self._enter(execution)
        return True

    def add_pieces(self, at: int, digest: bytes) -> None:
        execution, entry = self._journal[at]
        for carrier in self._carriers:
            is_split = carrier.combined_at and carrier.via <= set(entry.heading.via)
            if is_split and (indexes := entry.related(carrier.name)):
                name = carrier, entry.heading.step
                if name not in self._pieces or self._pieces[name].execution != execution:
                    self._pieces[name] = Pieces(execution, self._rank(carrier), self._size(carrier))
                self._pieces[name].add(entry, indexes, self._key_name, digest)

    def _pieces_before(self, carrier: _Carrier, entry: Entry) -> Pieces | None:
        steps = entry.heading.via if self._pieces else ()
        return next(filter(None, (self._pieces.get((carrier, step)) for step in steps)), None)

    def apply(self, at: int, *, is_resumed: bool) -> None:
        execution, entry = self._journal[at]
        heading = entry.heading
        if is_resumed and self._carriers:
            self._enter(execution)
        for carrier in list(self._carriers):
            indexes = entry.related(carrier.name)
            if not indexes or heading.kind == Kind.NUMBERED:
                continue
            if heading.kind == Kind.READ:
                if heading.step in carrier.via and entry.ids[indexes[0]] != carrier.name:
                    self._carriers.remove(carrier)  # The id may now belong to another row.
            elif heading.kind == Kind.INPUT:
                if carrier.via:
                    self._carriers.remove(carrier)
                else:
                    self._start_again()
                    self._enter(execution)
            elif descends(entry.parent, carrier.name) and carrier.combined_at is None:
                if self._concerns(carrier, entry, 0):
                    self._record(at, carrier, indexes)
            elif own := [one for one in indexes if self._concerns(carrier, entry, one)]:
                self._record(at, carrier, own)

    def _concerns(self, carrier: _Carrier, entry: Entry, index: int) -> bool:
        heading, name = entry.heading, entry.ids[index]
        passed = set(heading.via)
        if carrier.is_item and name == carrier.name.rpartition(".")[0]:
            return carrier.via <= passed
        if not descends(name, carrier.name) or not carrier.via <= passed:
            if (
                carrier.combined_at
                and self._journal[carrier.combined_at[0]][1].heading.step not in passed
            ):
                return False  # Outside its block, a group's id is that of its first member only.
            inside = f"{heading.step}/"
            is_around = all(step.startswith(inside) for step in carrier.via - passed)
            return (
                is_around
                and heading.kind in (*ERRORS, Kind.REDRIVEN)
                and descends(carrier.name, name)
            )
        # A combined document has the id of its first member.
        if any(one.combined_at and carrier.via < one.via <= passed for one in self._carriers):
            return False
        if (passed - carrier.via) & self._ended_at:
            return False
        if pieces := self._pieces_before(carrier, entry):
            own = pieces.own()
            return own is None or any(descends(name, one) for one in own)
        is_member = heading.marks & Mark.BY_POSITION and name != carrier.name
        if is_member and carrier.combined_at is not None:
            return number_below(carrier.name, name) == self._rank(carrier)
        return True

    def _rank(self, carrier: _Carrier) -> int:
        """Return the record's position in a combined document."""
        at, index = carrier.combined_at or (0, 0)
        step, rank, stop = self._journal[at][1].heading.step, 0, index
        for _, entry in reversed(self._journal[: at + 1]):
            if entry.heading.step == step and entry.into is not None:
                rank += list(entry.into)[: stop if stop >= 0 else None].count(carrier.name)
                stop = -1
                if entry.related(carrier.name):
                    break
        return rank

    def _size(self, carrier: _Carrier) -> int:
        """Return the number of records in a combined document."""
        execution, own = self._journal[(carrier.combined_at or (0, 0))[0]]
        counts = {
            entry.ids[0]: list(entry.into).count(carrier.name)
            for name, entry in self._journal
            if (name, entry.heading.step) == (execution, own.heading.step) and entry.into
        }
        return sum(counts.values())

    def _record(self, at: int, carrier: _Carrier, indexes: Sequence[int]) -> None:
        (execution, entry), events = self._journal[at], self.journey.events
        heading, kind = entry.heading, Kind(entry.heading.kind)
        failed = [one.unresolved for one in events if one.step == heading.step and one.unresolved]
        if kind is Kind.DIVERTED:
            self._diverted.setdefault(heading.step, set()).update(entry.ids.take(indexes))
            return
        if heading.step in self._diverted:
            failed.append(self._diverted[heading.step])
        if failed and kind in (Kind.FILTERED, Kind.COMBINED):
            indexes = [
                index for index in indexes if not any(entry.ids[index] in one for one in failed)
            ]
        if not indexes:
            return
        needs_all = failed or kind in ERRORS or kind is Kind.REDRIVEN
        names = [entry.ids[index] for index in indexes[: None if needs_all else _DOCUMENTS_MAX]]
        is_piece = not descends(carrier.name, names[0])
        if kind is Kind.REDRIVEN:
            self._ended_at.discard(heading.step)
        elif kind in (Kind.FILTERED, Kind.REJECTED, Kind.DROPPED):
            if heading.marks & Mark.COMBINES and not is_piece:
                self._ended_at.add(heading.step)
        elif kind is Kind.COMBINED and entry.into is None:
            self._opaque.add(heading.step)
            if not (is_piece and heading.marks & Mark.KEEPS_IDS):
                self._ended_at.add(heading.step)
        elif entry.into is not None:
            is_own = is_piece and descends(entry.into.parent, carrier.name)
            self._follow_groups(at, indexes, is_own=is_own)
        if kind in (Kind.REDRIVEN, Kind.DELIVERED):
            for unresolved in (
                failed if kind is Kind.DELIVERED else [one.unresolved for one in events]
            ):
                unresolved.difference_update(names)
        self._enter(execution)
        is_shared = carrier.combined_at is not None or not descends(names[0], carrier.name)
        facts = kind, execution, heading.step, heading.detail, heading.link
        last = self._latest.get((kind, heading.step))
        if last is None or (last.kind, last.execution, last.step, last.detail, last.link) != facts:
            last = Event(
                kind,
                execution,
                heading.step,
                heading.at_ms,
                heading.system,
                heading.detail,
                heading.link,
                heading.marks,
                [],
                is_shared,
                is_piece,
            )
            if pieces := self._pieces_before(carrier, entry):
                last.is_certain = pieces.members == 1 or pieces.own() is not None
            events.append(last)
            self._latest[kind, heading.step] = last
        last.count += len(indexes) - len(set(last.documents).intersection(names))
        last.documents = list(dict.fromkeys((*last.documents, *names)))[:_DOCUMENTS_MAX]
        if kind in ERRORS:
            last.unresolved.update(names)

    def _follow_groups(self, at: int, indexes: Sequence[int], *, is_own: bool) -> None:
        """Add a carrier for the group of each member of an entry.

        Groups with an id below the record's own need none, unless the step makes other groups too.
        """
        heading = self._journal[at][1].heading
        via = frozenset((*heading.via, heading.step))
        self._own_groups.setdefault(via, []).append((at, indexes))
        if is_own and not any(one.combined_at and one.via == via for one in self._carriers):
            return
        for position, members in self._own_groups.pop(via):
            if (into := self._journal[position][1].into) is not None:
                self._carriers += (_Carrier(into[one], via, (position, one)) for one in members)

    def _start_again(self) -> None:
        """Mark all errors as taken up again, because the record was read once more."""
        self._latest.clear()
        self._diverted.clear()
        self._own_groups.clear()
        self._ended_at.clear()
        for event in self.journey.events:
            event.unresolved.clear()

    def _enter(self, execution: str) -> None:
        self.journey.execution = execution
        if (execution, self._name) not in self.journey.documents:
            self.journey.documents.append((execution, self._name))


def _origin(journal: _Journal, stop: int, carrier: _Carrier) -> Origin:
    """Return the innermost source of a document that the entry at `stop` introduces."""
    origin, name = Origin(journal[stop][0]), carrier.name
    if (heading := journal[stop][1].heading).marks & Mark.REMOVED:
        return Origin(origin.execution, heading.step, heading.system, at_ms=heading.at_ms)
    file_id = ""
    unread: list[int] = []
    for execution, entry in journal[:stop]:
        heading = entry.heading
        if execution != origin.execution or not carrier.via.issuperset(heading.via):
            continue
        if heading.kind in ERRORS and entry.parent == f"{file_id}.{UNREAD}":
            unread += map(int, entry.ids.entries)
        if heading.kind not in (Kind.INPUT, Kind.REDRIVEN, Kind.READ, Kind.NUMBERED):
            continue
        for index in entry.related(name):
            above = entry.ids[index]
            if heading.kind == Kind.NUMBERED:
                origin.row = entry.rows[index]
            elif heading.kind != Kind.READ:
                origin = Origin(execution, "", heading.system, heading.detail, at_ms=heading.at_ms)
                origin.line = entry.rows[index] if entry.rows else 0
                is_list = len(entry.ids) > 1 and not origin.line and above.isdecimal()
                origin.row = int(above) + 1 if is_list else 0
            elif heading.step in carrier.via and not descends(above, name):
                is_unread = descends(name, f"{above}.{UNREAD}")
                number = number_below(f"{above}.{UNREAD}" if is_unread else above, name)
                source = heading.detail or (origin.name if heading.system == origin.system else "")
                row = 0 if number is None else number + 1
                origin = Origin(
                    execution, heading.step, heading.system, source, row, 0, heading.at_ms
                )
                file_id, unread = "" if is_unread else above, []
    for position in sorted(unread):
        origin.row += position < origin.row
    return origin
