"""Read pages that cannot overlap again, until nothing can be hidden between any two of them.

Two pages are *joined* if no lasting record lies between them. That is proven in one of three ways:

* They share a record.
* The list is sorted by whole numbers, and one page continues the other's without a gap.
* All pages before the later one are the same in the next pass. Their records were then in the list
  when the later page was read, so none of the following ones had moved before its start.

A constant total proves nothing, because one record may have been removed and another added.

Invariant: the list is complete when its start is joined with its end.
"""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, Final, NamedTuple

from molecule.connector_base.http.lists import recent_items
from molecule.connector_base.http.lists.changing.known_items import KnownItems
from molecule.connector_base.http.lists.changing.overlaps import Window
from molecule.connector_base.http.lists.completeness import incomplete_list
from molecule.connector_base.http.lists.record_progress import id_of

_START: Final = 0
_END: Final = 1
_PASSES_MAX: Final = 8
_ITEMS_MAX: Final = 50_000
"""The digests of all items are checkpointed with each page."""
_ADVICE: Final = (
    "read it again, or put the page size into the request, as in `query: {per_page: 100}`, or "
    "page it by offsets or by a cursor"
)


class _Read(NamedTuple):
    """The latest response for one window."""

    start: int
    size: int
    digest: str
    group: int


@dataclass(slots=True)
class Rereads:
    """The pages of a list, as a union-find structure of the groups that are joined."""

    page_size: int
    forgotten: int
    """The number of items before these pages that can no longer be recognized."""
    reads: list[Any] = field(default_factory=list)
    parents: list[int] = field(default_factory=lambda: [_START, _END])
    outputs: list[int] = field(default_factory=lambda: [0, 0])
    """For each group, the number of items that were output before its page."""
    withheld: dict[str, list[str]] = field(default_factory=dict)
    """By page, the names of the items that are either repeats, or equal to other records."""
    last_group: int | None = None
    """The latest page with items, if it seemed to be the last."""
    has_short_page: bool = False
    is_filtered: bool = False
    """Whether items followed a short page, so that a short page does not show the end."""
    direction: int | None = 0
    """1 or -1 while the items are sorted by whole numbers, 0 until that is known, or None."""
    last_number: int | None = None
    consecutive: list[int] = field(default_factory=list)
    """The groups whose first number follows the last one of the previous page."""
    passes: int = 0
    next_read: int = 0
    is_unchanged: bool = True
    """Whether this pass has found each page as it was."""

    @property
    def window(self) -> Window:
        """The window to read again."""
        return Window(*self.reads[self.next_read][:2])

    @property
    def is_complete(self) -> bool:
        """Whether no further page needs to be read again."""
        return self._root(_END) == _START and not (self.withheld and self.is_unchanged)

    def record(
        self, window: Window, items: Sequence[Any], known: KnownItems, *, is_last: bool
    ) -> None:
        """Note a page of the first pass. The first one that is noted must be joined already."""
        group = self._new_group(known) if self.reads else _START
        self.reads.append([*window, digest_of(known.names(items)), group])
        self.is_filtered |= bool(items) and (self.has_short_page or len(items) > self.page_size)
        self.page_size = max(self.page_size, len(items))
        self.has_short_page |= len(items) < self.page_size
        if items:
            self.last_group = group if is_last or self._is_short(items) else None
            self._note_order(items, known, group)
        else:
            self.last_number = None

    def admit(self, items: list[Any], known: KnownItems) -> list[Any]:
        """Return the items of the latest page to output, without those that an insertion repeats.

        If the next pass finds the same pages, the repeats are different records, and follow then.
        """
        seen = known.unchanged(items)
        is_suspect = seen and (known.is_id or (0 in seen and recent_items.have_identifier(items)))
        if is_suspect and len(set(names := known.names(items))) == len(names):
            repeats = known.repeats(items[: max(seen) + 1])
            self.withheld[str(len(self.reads) - 1)] = [names[at] for at in repeats]
            items = [one for at, one in enumerate(items) if at not in repeats]
        self._remember(items, known)
        return items

    def finish_first_pass(self) -> None:
        """Join the pages for which the first pass has evidence."""
        self._join(_END, self.reads[-1][-1])
        if self.last_group is not None:
            self._join(_END, self.last_group)
        consecutive = set(self.consecutive if self.direction else ())
        for earlier, later in pairwise(one[-1] for one in self.reads):
            if later in consecutive:
                self._join(earlier, later)
        self.consecutive, self.passes = [], 1

    def reread(self, items: Sequence[Any], known: KnownItems, *, step: int) -> list[Any]:
        """Return the new items of `window`, and move on. Raises `StepError`.

        `step` is the distance between two windows.
        """
        at, names = self.next_read, known.names(items)
        read, digest = _Read(*self.reads[at]), digest_of(names)
        withheld = self.withheld.pop(str(at), ())
        self.is_unchanged &= digest == read.digest
        if digest != read.digest:
            new = self._replace(at, items, digest, known)
        elif self.is_unchanged:
            new = [one for one, name in zip(items, names, strict=True) if name in withheld]
            if at + 1 < len(self.reads):
                self._join(read.group, self.reads[at + 1][-1])
        else:
            new = []
        if not self.is_unchanged:
            self.withheld.clear()
        self._move_on(items, known, step)
        return new

    def _replace(self, at: int, items: Sequence[Any], digest: str, known: KnownItems) -> list[Any]:
        if known.forgotten > self.forgotten:
            problem = f"its more than {_ITEMS_MAX:,} items have changed while they were read"
            raise incomplete_list(f"{problem}; {_ADVICE}")
        read, group = _Read(*self.reads[at]), self._new_group(known)
        self.reads[at] = list(read._replace(digest=digest, group=group))
        for output in known.unchanged(items).values():
            owner = bisect_right(self.outputs, output) - 1
            self._join(group, _START if owner == _END else owner)
        if not read.start:
            self._join(group, _START)
        if self._is_short(items) or (not items and at + 1 == len(self.reads)):
            self._join(group, _END)
        repeats = known.repeats(items)
        new = [one for index, one in enumerate(items) if index not in repeats]
        self._remember(new, known)
        return new

    def _move_on(self, items: Sequence[Any], known: KnownItems, step: int) -> None:
        self.next_read += 1
        if self.next_read < len(self.reads) or self.is_complete:
            return
        last = _Read(*self.reads[-1])
        is_repeat = len(self.reads) > 1 and last.digest == _Read(*self.reads[-2]).digest
        if items and not (is_repeat or self._is_short(items)) and known.count < _ITEMS_MAX:
            self.reads.append([last.start + step, last.size, "", self._new_group(known)])
            return
        self.passes, self.next_read, self.is_unchanged = self.passes + 1, 0, True
        if self.passes >= _PASSES_MAX:
            raise incomplete_list(f"it has changed during each of {self.passes} reads; {_ADVICE}")

    def _remember(self, items: Sequence[Any], known: KnownItems) -> None:
        has_all = known.count + len(items) - self.forgotten <= _ITEMS_MAX
        known.add(items, _ITEMS_MAX if has_all else recent_items.ITEMS_MAX)

    def _is_short(self, items: Sequence[Any]) -> bool:
        return len(items) < self.page_size and not self.is_filtered

    def _note_order(self, items: Sequence[Any], known: KnownItems, group: int) -> None:
        if self.direction is None:
            return
        numbers = [id_of(one, known.fields[0]) for one in items] if len(known.fields) == 1 else []
        if set(map(type, numbers)) != {int}:
            self.direction = None
            return
        if self.last_number is not None:
            self.consecutive += [group] * (abs(numbers[0] - self.last_number) == 1)
            numbers.insert(0, self.last_number)
        directions = {(later > one) - (later < one) for one, later in pairwise(numbers)}
        directions |= {self.direction} - {0}
        is_sorted = len(directions) < 2 and 0 not in directions
        self.direction = sum(directions) if is_sorted else None
        self.last_number = numbers[-1]

    def _new_group(self, known: KnownItems) -> int:
        self.parents.append(len(self.parents))
        self.outputs.append(known.count)
        return self.parents[-1]

    def _root(self, group: int) -> int:
        while (parent := self.parents[group]) != group:
            self.parents[group], group = self.parents[parent], parent
        return group

    def _join(self, one: int, other: int) -> None:
        root, joined = sorted((self._root(one), self._root(other)))
        self.parents[joined] = root


def digest_of(names: Sequence[str]) -> str:
    """Return a digest of a page, given the names of its items."""
    return recent_items.digests([names])[0]
