"""One record type during a run, and the attempt for one of its records."""

from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import SyncPage, SyncRecord, SyncSide, SyncWrite
from molecule.component.sync.values import all_stored
from molecule.model.effect import Blame
from molecule.model.errors import StepError
from molecule.model.sync.history import BYTES_MAX
from molecule.model.sync.links import (
    SIDE_NAMES,
    SIDES,
    SOURCE,
    Intent,
    Link,
    LinkStore,
    RecordId,
    State,
    Values,
    is_retired,
)
from molecule.steps.sync.children.entries import with_lines
from molecule.steps.sync.children.labels import labelled
from molecule.steps.sync.children.references import referred_ids
from molecule.steps.sync.contradictions.blocked_fields import read_partly
from molecule.steps.sync.contradictions.evidence import Evidence
from molecule.steps.sync.contradictions.listed_records import confirm_absence
from molecule.steps.sync.contradictions.side_effects import SentWrite
from molecule.steps.sync.contradictions.suspicions import Suspicions
from molecule.steps.sync.contradictions.unstored_values import UnstoredValues
from molecule.steps.sync.decision import Decision, Parents, relinked_fields

_LIST_PASSES_MAX: Final = 4


@dataclass(slots=True)
class Pairing:
    """The rules, sides and links of one record type."""

    rules: RecordRules
    sides: tuple[SyncSide, SyncSide]
    store: LinkStore
    now_ms: Callable[[], int]
    execution: str = ""
    history_bytes_max: int = BYTES_MAX
    addresses: tuple[str, ...] = ()
    """A digest of the place to which each side's connection leads."""
    evidence: Evidence = field(default_factory=Evidence)
    suspicions: Suspicions = field(default_factory=Suspicions)
    unstored: UnstoredValues = field(default_factory=UnstoredValues)

    @property
    def keeps_history(self) -> bool:
        """Whether writes keep the values that they replace."""
        return self.rules.keep_history_ms > 0

    @property
    def batch_size(self) -> int:
        """The number of records that are read and then written together."""
        return min(side.batch_size for side in self.sides)

    def create_batch_size(self, side: int) -> int:
        """Return the number of a side's unlinked records that are matched and copied together."""
        size, origin = self.sides[1 - side].create_batch_size or 0, self.sides[side]
        return max(
            self.batch_size, size if origin.create_batch_size else min(size, origin.batch_size)
        )

    async def links(self, side: int, ids: Sequence[RecordId]) -> list[Link | None]:
        """Return the stored link of each ID."""
        return await self.store.links(self.rules.name, side, ids) if ids else []

    async def pages(self, side: int, cursor: Any = None) -> AsyncIterator[SyncPage]:
        """Yield the pages of a side's list."""
        page = await self.sides[side].list_page(cursor, None)
        yield page
        while page.next is not None:
            page = await self.sides[side].list_page(cursor, page.next)
            yield page

    async def all_pages(self, side: int) -> AsyncIterator[SyncPage]:
        """Yield each record of a side once, for a search that must not miss any.

        A deletion between two pages can hide another record, so the list is read again until it
        still has every record of the previous pass.
        """
        yielded, previous = IdSet(), None
        for _ in range(_LIST_PASSES_MAX):
            current, pages, kept = IdSet(), 0, 0
            async for page in self.pages(side):
                records = [one for one in page.records if current.add(one.id)]
                pages += 1
                kept += sum(one.id in previous for one in records) if previous else 0
                yield page._replace(records=[one for one in records if yielded.add(one.id)])
            if pages == 1 or (previous and kept == previous.count):
                return
            previous = current

    async def get(self, side: int, ids: Sequence[RecordId]) -> list[SyncRecord | StepError | None]:
        """Return what a side shows for each ID. A retired ID is not requested."""
        current = [one for one in ids if not is_retired(one)]
        found = iter(await self.sides[side].get(current) if current else ())
        return [None if is_retired(one) else next(found) for one in ids]

    async def read(self, side: int, links: Sequence[Link]) -> list[SyncRecord | StepError | None]:
        """Return each link's current record on one side, or None if its deletion is confirmed."""
        results = await self.get(side, [one.ids[side] for one in links])
        absent = {
            at: link
            for at, link in enumerate(links)
            if results[at] is None and not is_retired(link.ids[side])
        }
        if absent:
            checked = await confirm_absence(
                self.sides[side], self.rules, self.evidence, side, list(absent.values())
            )
            for at, result in zip(absent, checked, strict=True):
                results[at] = result
        for result in results:
            if isinstance(result, StepError) and is_outage(result):
                raise result
        return results

    async def hidden(self, side: int, links: Sequence[Link]) -> bool:
        """Return whether any of these records counts as deleted on a side, but still exists."""
        ids = [one.ids[side] for one in links if not is_retired(one.ids[side])]
        return bool(ids and self.sides[side].can_hide and await self.sides[side].hidden(ids))

    async def queue(self, *states: State | None) -> AsyncIterator[list[Link]]:
        """Yield the links in these states, page by page."""
        counts = await self.store.counts(self.rules.name)
        for state in states:
            has_more, after = state is None or bool(counts.get(state)), ""
            while has_more:
                links, after = await self.store.page(self.rules.name, state, after)
                has_more = bool(after)
                yield links

    async def parents(
        self, records: Sequence[Sequence[Values | None]], planned: Parents | None = None
    ) -> dict[tuple[str, int, str], RecordId]:
        """Return the counterparts of the parents in both sides' values. `planned` ones win."""
        parents = {}
        for reference in self.rules.references:
            is_scanned = reference.ref not in self.evidence.unscanned
            for side in SIDES:
                values = (shown for one in records if (shown := one[side]))
                ids = sorted({str(x) for one in values for x in referred_ids(reference, one)})
                links = await self.store.links(reference.ref, side, ids) if ids else []
                for parent, link in zip(ids, links, strict=True):
                    key = (reference.ref, side, parent)
                    if planned is not None and key in planned:
                        parents[key] = planned[key]
                    elif link and link.names_record(1 - side) and is_scanned:
                        parents[key] = link.ids[1 - side]
        return parents

    async def relinked(self, links: Sequence[Link], planned: Parents | None = None) -> list[Link]:
        """Return the links that refer to a parent which was created or matched again."""
        parents = await self.parents([one.agreed for one in links], planned)
        return [
            one
            for one in links
            if parents and relinked_fields(with_lines(self.rules, *one.agreed), one, parents)
        ]

    def shown_by(self, side: int, record: SyncRecord) -> Values | None:
        """Return a record's value for each field, or None if an expression fails."""
        try:
            return self.rules.read(side, record.values)
        except StepError:
            return None

    def may_join(self, side: int, record: SyncRecord) -> bool:
        """Return whether the direction and `when` may admit a listed record without a link."""
        if side != SOURCE and not self.rules.is_two_way:
            return False
        try:
            return (when := self.rules.when[side]) is None or bool(when(record.values))
        except StepError:
            return True  # The attempt reports the error.

    def differs(self, link: Link, side: int, record: SyncRecord) -> bool:
        """Return whether a listed record differs from what the last attempt saw."""
        shown, seen = self.shown_by(side, record), link.last_seen(side)
        if shown and link.is_unmatched:
            shown = {name: shown[name] for name in self.rules.match}
        elif self.rules.children and shown is not None:
            shown = labelled(self.rules, link, side, shown)
        return shown != seen and _differs_as_stored(shown, seen)

    async def unsettled(self, side: int, records: Sequence[SyncRecord]) -> Sequence[SyncRecord]:
        """Leave out the listed records that still show the values of a link without a question.

        Most records of a poll are like that, and this check needs only a part of their links.
        """
        if self.rules.children or not records:
            return records
        settled = await self.store.settled(self.rules.name, side, [one.id for one in records])
        others = []
        for record, agreed in zip(records, settled, strict=True):
            if agreed is None or (
                (shown := self.shown_by(side, record)) != agreed
                and _differs_as_stored(shown, agreed)
            ):
                others.append(record)
        return others


def _differs_as_stored(shown: Values | None, seen: Values | None) -> bool:
    return shown is None or all_stored(shown) != seen


@dataclass(slots=True)
class Attempt:
    """The working state of one record. `link` replaces `stored` at the next commit."""

    stored: Link | None
    link: Link
    records: list[SyncRecord | None] = field(default_factory=lambda: [None, None])
    shown: list[Values | None] = field(default_factory=lambda: [None, None])
    is_read: list[bool] = field(default_factory=lambda: [False, False])
    decision: Decision | None = None
    is_dropped: bool = False
    """Whether the record is gone or excluded, so that it needs no link."""
    has_sent: bool = False
    is_written: bool | None = None
    """Whether the side has accepted the last write, or None if that is unknown."""
    replaced: tuple[int, Values] | None = None
    """The side and the record from which the last write took its former values."""
    overtaken: Mapping[str, tuple[Any, Any]] | None = None
    """The two values of each unsent field that changed between the last write and its read-back."""
    sent_write: SentWrite | None = None
    erased: tuple[SyncWrite, list[str]] | None = None
    """The update that has replaced nested objects, and their paths."""
    unreadable: tuple[Mapping[str, str], Mapping[str, str]] = ({}, {})
    """For each side, the error of each field whose value the mapping cannot compute."""
    has_displaced: bool = False
    """Whether one of this attempt's writes has changed another field that the sync must restore."""
    is_atomic: bool = False
    """Whether the record of the intent's side came with the write's response."""
    absorbed: Link | None = None
    """The former link of the record that this one has just matched."""
    candidates: tuple[tuple[RecordId, Values], ...] = ()
    refusals: dict[int, str] = field(default_factory=dict)
    stale_write: tuple[Intent, SyncRecord | None, StepError] | None = None
    """The last write, the record that it relied on and its response, if that may be a refusal."""
    extra_writes: int = 0
    """The writes that the attempt gets back, because one side has refused all of them."""
    ignored: tuple[str, ...] = ()
    unclear: tuple[Values, ...] = ()
    """The unexpected values after each try of the write that is being repeated."""

    @classmethod
    def of(cls, stored: Link | None, side: int, record_id: RecordId) -> Attempt:
        """Start from a record's link, or from its ID if it has none."""
        return cls(stored, stored.copy() if stored else Link.of(side, record_id))

    @property
    def is_open(self) -> bool:
        """Whether the attempt still needs a decision."""
        return self.decision is None and not self.is_dropped

    def stop(self, state: State, message: str) -> None:
        """End the attempt without a write."""
        self.decision = Decision(self.link.agreed, (), state, message)

    def take(self, rules: RecordRules, side: int, record: SyncRecord | StepError | None) -> None:
        """Use the result of reading one side."""
        self.is_read[side], self.records[side], self.shown[side] = True, None, None
        if isinstance(record, StepError):
            self.is_read[side] = False
            message = f"The record cannot be read at the {SIDE_NAMES[side]}: {record.message}"
            self.stop(State.REFUSED, message)
        elif record is not None:
            self.records[side], self.link.ids[side] = record, record.id
            try:
                shown = self._read(rules, side, record.values)
                self.shown[side] = (
                    labelled(rules, self.link, side, shown) if rules.children else shown
                )
            except StepError as error:
                self.stop(State.REFUSED, error.message)

    def _read(self, rules: RecordRules, side: int, record: Values) -> Values:
        errors: dict[str, str] = {}
        try:
            shown = rules.read(side, record)
        except StepError:
            shown, errors = read_partly(rules, side, self.link, record)
        if errors or self.unreadable[side]:
            self.unreadable = (self.unreadable[0], errors) if side else (errors, self.unreadable[1])
        return shown


def is_outage(error: StepError) -> bool:
    """Return whether other records would get the same error."""
    return error.blame in (Blame.TARGET, Blame.CREDENTIAL, Blame.OVERLOAD)


def batches[T](items: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    """Yield consecutive parts of at most `size` items."""
    return (items[start : start + size] for start in range(0, len(items), size))


class IdSet:
    """A set of IDs that needs eight bytes for each."""

    def __init__(self) -> None:
        self._buckets: dict[int, bytearray] = {}
        self.count = 0

    def add(self, record_id: RecordId) -> bool:
        """Add an ID, and return whether it is new."""
        digest = hash(str(record_id))
        bucket = self._buckets.setdefault(digest & 0x3FFF, bytearray())
        if (entry := digest.to_bytes(8, signed=True)) in bucket:
            return False
        bucket += entry
        self.count += 1
        return True

    def __contains__(self, record_id: RecordId) -> bool:
        digest = hash(str(record_id))
        return digest.to_bytes(8, signed=True) in self._buckets.get(digest & 0x3FFF, b"")
