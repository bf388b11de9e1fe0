"""Decide after each page whether a list continues, is complete, or cannot be completed.

Invariant: a list never ends quietly while its pages announce more. If a sign can have another
meaning, the error names the setting that overrules it.
"""

import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from enum import IntEnum, auto
from functools import partial
from typing import Any, Final, NamedTuple, Self

import orjson

from molecule.connector_base.http.lists import recent_items
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_EMPTY_PAGES_MAX: Final = 100
_PROBES_MAX: Final = 10
"""The number of empty pages that are passed on uncertain evidence."""
_TAIL_LENGTH: Final = 8
_NOTES_MAX: Final = 100
_encode: Final = partial(
    orjson.dumps, default=lambda one: float(one) if isinstance(one, float) else str(one)
)


class Certainty(IntEnum):
    """How far a sign of further items can be trusted."""

    POSSIBLE = auto()
    """The author's own condition holds, which is no statement of the server."""
    LIKELY = auto()
    """The server uses a common name, which the step does not declare."""
    CERTAIN = auto()
    """The step or the protocol declares the field."""


class Sign(NamedTuple):
    """Evidence that a page is not the last."""

    description: str
    certainty: Certainty


@dataclass(frozen=True, slots=True, kw_only=True)
class Page:
    """The facts of one page that bear on the rest of its list."""

    size: int
    keys: Sequence[int] = ()
    """The `fingerprints` of the items, if they can be told apart."""
    repeats: int = 0
    """The number of leading items that the reader knows to be those of the previous page."""
    has_news: bool = True
    """False if the reader knows by their IDs that the earlier pages had all of the items."""
    has_next: bool
    """Whether there is a request for a further page. A number or an offset always gives one."""
    links_to_itself: bool = False
    more: Sign | None = None
    is_stopped: bool = False
    """Whether the step's `more` is false, which ends the list whatever else the page says."""
    is_marked_last: bool = False
    """Whether an undeclared field says that nothing follows."""
    total: int | None = None
    page_count: int | None = None
    items: Sequence[Any] | None = None
    """The items, if they are to be compared with those of all recent pages."""
    notes: Mapping[int, Sign] = field(default_factory=dict)
    """The fields that would announce a failure if only an empty page had them, by a digest."""
    earlier: Sign | None = None
    """Evidence that pages precede this one, although it was requested as the first."""
    omission: str = ""
    """How the server says that its result lacks items, as after a search that timed out."""
    end: int | None = None
    """The number of items up to the end of a page whose intended overlap was removed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """The settings of one reader."""

    is_counted: bool = False
    """Whether the reader computes the page numbers or offsets, so that the server marks no end."""
    is_offset: bool = False
    has_declared_total: bool = False
    ignores_totals: bool = False
    deletes: bool = False
    """Whether missing items would be deleted, so that a mere suspicion is an error too."""
    rereads: bool = False
    """Whether the reader has IDs, and reads the list again if its pages may have shifted."""
    start: int = 0
    """The number of items that the author skips."""
    limit: int | None = None
    """The largest number of items that the author asks for."""
    next_advice: str = "narrow the query"
    total_advice: str = "narrow the query"


class Verdict(NamedTuple):
    """The decision about one page."""

    continues: bool = False
    repeats: int = 0
    """The number of items at the start of the page that the previous page had too."""
    problem: str = ""
    """Why the list is incomplete, and what to do about it."""

    def check(self) -> None:
        """Raise `StepError` if the list is incomplete."""
        if self.problem:
            raise incomplete_list(self.problem)


def incomplete_list(problem: str) -> StepError:
    """Return the error for a list that lacks items."""
    return StepError(
        f"the list is incomplete: {problem}",
        error_class=ErrorClass.DATA,
        error_code="incomplete_list",
    )


@dataclass(slots=True)
class Progress:
    """The state of one reading. Its fields are JSON values, so that a checkpoint can hold them."""

    pages: int = 0
    items: int = 0
    """The number of items that were received, including `repeats`."""
    repeats: int = 0
    skipped: int = 0
    """The number of offsets that empty pages have covered."""
    empty_pages: int = 0
    """The number of pages since the last one with new items."""
    largest_size: int = 0
    last_size: int = 0
    last_digest: int | None = None
    tail: list[int] = field(default_factory=list)
    """The last keys of the latest page with items."""
    lowest_total: int | None = None
    highest_total: int | None = None
    last_total: int | None = None
    has_gap: bool = False
    """Whether items followed `skipped` offsets."""
    is_end_announced: bool = False
    """Whether the latest page gave reason to expect no further one."""
    filled_pages: int = 0
    """The number of the latest page with items."""
    page_count: int | None = None
    is_filtered: bool = False
    """Whether items followed a short or empty page, so that a total may count hidden ones."""
    notes: list[int] = field(default_factory=list)
    """The keys of `Page.notes` on the pages with items."""
    recent: str = ""
    """The packed digests of the latest items."""
    recurrences: int = 0
    """The number of items that were kept although an earlier page had them."""
    has_equal_records: bool = False
    """Whether different records of this list can be equal."""
    rewound: int = 0
    """The number of offsets by which the items that were read have moved towards the start."""

    @classmethod
    def restore(cls, state: Mapping[str, Any]) -> Self:
        """Return the progress that a checkpoint holds."""
        return cls(**{one.name: state[one.name] for one in fields(cls) if one.name in state})

    @property
    def count(self) -> int:
        """The number of items without the repeated ones."""
        return self.items - self.repeats

    @property
    def offset(self) -> int:
        """The offset of the next page."""
        return self.items + self.skipped - self.rewound

    @property
    def has_short_end(self) -> bool:
        """Whether only the latest page is shorter than the others."""
        return self.last_size < self.largest_size and not (self.is_filtered or self.empty_pages)

    @property
    def has_total_moved(self) -> bool:
        """Whether the pages have stated different totals."""
        return self.lowest_total != self.highest_total

    def advance(self, page: Page, rules: Rules, *, may_probe: bool = True) -> Verdict:
        """Record a page, and decide what follows it.

        `may_probe` is false if the reader may not request another page.
        """
        digests = recent_items.digests(page.items) if page.items else []
        known = recent_items.positions(self.recent, digests) if digests else []
        is_repeat = page.end is None and self._is_repeat(page, rules)
        was_short = self.last_size < self.largest_size
        repeats = page.size if is_repeat else page.repeats or self._overlap(page, rules)
        was_over = was_short or self.is_end_announced
        self._record(page, repeats)
        if page.items:
            self._remember(page.items, digests, repeats, sum(at >= repeats for at in known))
        if is_repeat:
            return self._after_repeat(page, rules, was_short=was_short)._replace(repeats=repeats)
        verdict = self._decide(page, rules, may_probe=may_probe)
        doubt = self._check_edges(page, rules, may_have_failed=not (verdict.continues or was_over))
        return (doubt if doubt.problem else verdict)._replace(repeats=repeats)

    def without_repeats(self, items: list[Any]) -> list[Any]:
        """Return the latest page's new items. Without IDs, equal items may be different records."""
        return items

    def whole_pages(self, latest: Page) -> int:
        """Return the number of pages that count towards a limit, which overlaps must not raise."""
        return self.pages - (latest.end is not None and self.last_size < self.largest_size)

    def note_found(self, count: int) -> None:
        """Count items that were found between the pages, after the last one."""
        self.items += count
        self.rewound += count

    def note_repeats(self, count: int) -> None:
        """Count items that were listed again, and left out before `advance`."""
        self.recurrences += count if self.last_total is None else 0

    def _check_edges(self, page: Page, rules: Rules, *, may_have_failed: bool) -> Verdict:
        """Check that the first page is the start, and that an empty last one is no failure."""
        if page.omission and not rules.ignores_totals:
            return Verdict(
                problem=f"the server has left items out ({page.omission}); read the list again, "
                "narrow the query, or set `total: false` if a part is enough"
            )
        if page.earlier is not None:
            return Verdict(
                problem=f"page 1 is not the first ({page.earlier.description}); set `first: 0`, "
                "or `first: 1` to confirm it"
            )
        if page.size or not may_have_failed or self.count + rules.start == self.last_total != 0:
            return Verdict()
        new = [sign for key, sign in page.notes.items() if key not in self.notes]
        sign = max(new, key=lambda one: one.certainty, default=None)
        # Many servers remark on the end of a list, so another field matters only to a deletion.
        if sign is None or (
            sign.certainty is Certainty.POSSIBLE and not (self.items and rules.deletes)
        ):
            return Verdict()
        return Verdict(
            problem=f"page {self.pages} is empty, but {sign.description}, so it may report a "
            "failure; if the API always ends its lists like this, set `detect_errors: false`"
        )

    def _decide(self, page: Page, rules: Rules, *, may_probe: bool) -> Verdict:
        # Some servers cap their totals, so only an exact match shows the end.
        has_all = self.count + rules.start == self.last_total or self.count == rules.limit
        has_removed_too = self.has_total_moved and self.offset + rules.start == self.last_total
        self.is_end_announced = has_all or has_removed_too or page.is_marked_last
        if page.is_stopped or (has_all and rules.rereads and rules.is_counted and not page.more):
            return self.finish(rules)
        # A short page is not the last, because a server may cap or filter its pages.
        is_drained = page.links_to_itself and page.more is None  # A scroll ID stays the same.
        if page.has_next and (page.size or not (rules.is_counted or is_drained)):
            if rules.rereads and self.empty_pages > _EMPTY_PAGES_MAX:
                return _repeating(rules)
            return Verdict(continues=True)
        if page.more is None or has_all:
            return self.finish(rules)
        if not page.has_next:
            return self._unfinished(page.more, "names no next page", rules.next_advice, rules)
        is_certain = page.more.certainty is Certainty.CERTAIN
        if may_probe and self.empty_pages <= (_EMPTY_PAGES_MAX if is_certain else _PROBES_MAX):
            self.skipped += max(self.largest_size, 1) if rules.is_offset else 0
            self.is_end_announced = False
            return Verdict(continues=True)
        advice = rules.total_advice
        return self._unfinished(page.more, "is empty", advice, rules)

    def finish(self, rules: Rules) -> Verdict:
        """Check a list that has no further page against its totals."""
        if rules.rereads or rules.ignores_totals:
            return Verdict()  # A reader with IDs calls `shortage` with the items of all its passes.
        # Items that are added before the current page, or removed after it, are never read.
        change = (self.highest_total or 0) - (self.lowest_total or 0)
        return Verdict(
            problem=self._missing_pages(rules)
            or self.shortage(self.count, rules, tolerance=change)
            or self._recurrences(rules)
            or self._gap(rules)
        )

    def shortage(self, count: int, rules: Rules, *, tolerance: int = 0) -> str:
        """Describe how a number of items falls short of the lowest total that a page has stated."""
        if self.lowest_total is None:
            return ""
        expected = self.lowest_total - rules.start
        if rules.limit is not None:
            expected = min(expected, rules.limit)
        if count + tolerance >= expected:
            return ""
        return f"the pages hold only {count:,} of {expected:,} items; {rules.total_advice}"

    def _recurrences(self, rules: Rules) -> str:
        if not self.recurrences or self.has_equal_records:
            return ""
        count, total = self.count + rules.start, self.lowest_total
        # If the total is reached only with the repeats, each has taken the place of another item.
        if not (rules.deletes if total is None else count - self.recurrences < total <= count):
            return ""
        return (
            f"{self.recurrences:,} of the items are on more than one page, so others may be on "
            "none; sort the list by its ID, or set `total: false` if its items can be equal"
        )

    def _missing_pages(self, rules: Rules) -> str:
        if not (self.page_count and self.count):
            return ""
        # A filter leaves short pages too, whereas a failure empties one among full ones.
        room = (self.filled_pages - 1) * self.largest_size + self.last_size - self.count
        empty, hidden = divmod(max(room, 0), self.largest_size)
        filled = self.filled_pages - empty
        if hidden or filled >= self.page_count or self.count == self.last_total:
            return ""
        if self.is_filtered and (self.has_total_moved or not rules.deletes):
            return ""
        return (
            f"only {filled:,} of {self.page_count:,} pages have items; set `first: 0` if they are "
            f"numbered from 0, or else {rules.total_advice}"
        )

    def _gap(self, rules: Rules) -> str:
        if not (self.has_gap and rules.deletes and self.last_total is None):
            return ""
        return (
            "an empty page was skipped, and no total confirms that it hid no items; set `total`, "
            "or `total: false` if the server filters its pages"
        )

    def _unfinished(self, sign: Sign, obstacle: str, advice: str, rules: Rules) -> Verdict:
        if sign.certainty is Certainty.POSSIBLE:
            return self.finish(rules)
        return Verdict(
            problem=f"there may be further pages after {self.count:,} items ({sign.description}), "
            f"but page {self.pages} {obstacle}; {advice}"
        )

    def _is_repeat(self, page: Page, rules: Rules) -> bool:
        if page.is_stopped or not (rules.is_counted or page.links_to_itself):
            return False
        # Without IDs, a page of equal items may rightly follow another.
        is_telling = rules.rereads or page.links_to_itself or len(set(page.keys)) > 1
        return bool(page.keys) and is_telling and _digest(page.keys) == self.last_digest

    def _after_repeat(self, page: Page, rules: Rules, *, was_short: bool) -> Verdict:
        """Tell a server that repeats its last page from one that ignores the position."""
        has_all = self.count + rules.start == self.last_total or page.is_marked_last
        may_be_last = page.more is None and (was_short or (rules.rereads and self.pages > 2))
        if has_all or (rules.is_counted and may_be_last):
            return self.finish(rules)
        return _repeating(rules)

    def _overlap(self, page: Page, rules: Rules) -> int:
        """Return how many of a page's first items are certainly those of the previous page."""
        is_plain = rules.is_counted and not rules.rereads and page.end is None
        if not is_plain or not self.tail or self.tail[-1] not in page.keys:
            return 0
        length = page.keys.index(self.tail[-1]) + 1
        compared = min(length, len(self.tail))
        is_distinct = len(set(page.keys)) == page.size and len(set(self.tail)) == len(self.tail)
        if not is_distinct or list(page.keys[length - compared : length]) != self.tail[-compared:]:
            return 0
        # Two records can be equal, so a repeat needs a cause: a filtered page, or an insertion.
        is_filtered = rules.is_offset and self.last_size < max(self.largest_size, page.size)
        has_grown = self.last_total is not None and (page.total or 0) > self.last_total
        is_surplus = page.total is not None and self.count + page.size - length == page.total
        if is_filtered or has_grown or is_surplus:
            return length
        return 0

    def _remember(self, items: Sequence[Any], digests: list[str], repeats: int, known: int) -> None:
        self.recent = recent_items.remember(self.recent, digests[repeats:])
        self.recurrences += known
        self.has_equal_records |= len(set(digests)) < len(digests) or (
            known > 0 and not recent_items.have_identifier(items)
        )

    def _record_total(self, total: int) -> None:
        stated = [one for one in (total, self.lowest_total, self.highest_total) if one is not None]
        self.lowest_total, self.highest_total, self.last_total = min(stated), max(stated), total

    def _record(self, page: Page, repeats: int) -> None:
        # A server that counts along with the rows states zero after the last page.
        if page.total is not None and (page.total or not self.items):
            self._record_total(page.total)
        self.page_count = page.page_count or self.page_count
        if page.size > repeats and self.pages and page.end is None:
            is_after_short = self.last_size < max(self.largest_size, page.size)
            self.is_filtered |= self.empty_pages > 0 or is_after_short
        self.pages += 1
        self.items += page.size
        self.repeats += repeats
        self.empty_pages = 0 if page.size and page.has_news else self.empty_pages + 1
        if page.size:
            self.has_gap, self.filled_pages = self.skipped > 0, self.pages
            self.notes = list({*self.notes, *page.notes})[:_NOTES_MAX]
            self.last_size, self.largest_size = page.size, max(self.largest_size, page.size)
            self.last_digest, self.tail = _digest(page.keys), list(page.keys[-_TAIL_LENGTH:])
        if page.size and page.end is not None:  # Count the pages as if they did not overlap.
            self.pages = self.filled_pages = -(-page.end // self.largest_size)
            self.last_size = page.end - (self.pages - 1) * self.largest_size
            self.rewound = self.items + self.skipped - page.end


def fingerprints(items: Sequence[Any]) -> list[int]:
    """Return a number for each item, or none for plain values, which often repeat rightly."""
    if not items or not isinstance(items[0], dict):
        return []
    try:
        return list(map(zlib.crc32, map(_encode, items)))
    except orjson.JSONEncodeError:  # An integer has more than 64 bits.
        return [zlib.crc32(ascii(one).encode()) for one in items]


def _digest(keys: Sequence[int]) -> int:
    return zlib.crc32(orjson.dumps(keys))


def _repeating(rules: Rules) -> Verdict:
    return Verdict(problem=f"the pages repeat; {rules.next_advice}")
