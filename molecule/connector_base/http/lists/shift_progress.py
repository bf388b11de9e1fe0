"""Find the records that a changing list has moved to a position that was already read.

Offset pages overlap by one record, which proves that nothing is between them. Other numbered pages
cannot overlap, so each is read again after its successor.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from molecule.connector_base.http.lists import recent_items
from molecule.connector_base.http.lists.completeness import Rules, incomplete_list
from molecule.connector_base.http.lists.record_progress import RecordProgress, id_of

_EARLIER_MAX: Final = 16
_STALLS_MAX: Final = 3
_ADVICE: Final = "read it again, or check `by` and `parameter`, and sort the list by its ID"


class EarlierPage(NamedTuple):
    """A page that may have to be read again."""

    position: Any
    """The page's path, or the number of the pages or items before it."""
    last_id: str
    """The digest of its last record's ID, or "" if it was empty."""
    is_first: bool


@dataclass(slots=True)
class ShiftProgress(RecordProgress):
    """The state of one reading of a list whose pages may be selected by position."""

    last_id: str = ""
    page_size: int = 0
    """The size of the largest page with its overlap."""
    overlaps: bool = False
    """Whether the current request starts one record early."""
    is_overlap_refused: bool = False
    is_searching: bool = False
    """Whether the current request steps back to look for a known record."""
    stalls: int = 0
    """The number of searches that have found neither new records nor a shorter list."""
    searched_count: int = 0
    searched_offset: int = 0
    earlier: list[Any] = field(default_factory=list)
    """The latest pages as `EarlierPage`, the oldest first."""
    is_joined: bool = True
    """Whether the latest page has a record of the earlier ones."""
    is_aligned: bool = False
    """Whether this call has received a page of the list, and not a probe."""

    @property
    def is_one_page(self) -> bool:
        """Whether the first page had as many records as the list, so that none can be hidden."""
        return self.filled_pages == 1 and self.count == self.last_total == self.highest_total

    def _last_id_of(self, items: Sequence[Any]) -> str:
        """Return the digest of the last item's ID, or "" if it has none."""
        value = id_of(items[-1], self.id_field) if items else None
        return "" if value is None else recent_items.digests([value])[0]

    def _known_positions(self, items: Sequence[Any], recent: str, last_id: str) -> list[int]:
        """Return the positions of the records that were read before, and have not moved."""
        # A record that has changed may have moved to the end, so an ID alone proves nothing.
        known = recent_items.positions(recent, recent_items.digests(items)) if items else []
        return [0, *known] if last_id and self._last_id_of(items[:1]) == last_id else known

    def align(self, items: list[Any], *, may_be_filtered: bool) -> list[Any] | None:
        """Return a page without its overlap, or None if another offset must be read instead."""
        known = self._known_positions(items, self.recent, self.last_id)
        last_id = self._last_id_of(items)
        if not known and (self.overlaps or (self.is_searching and self.offset)):
            self._step_back()
            return None
        # An API may round an offset down to a whole page, or hide the rest of the page.
        if self.overlaps and last_id == self.last_id and (len(items) > 1 or may_be_filtered):
            self.overlaps, self.is_overlap_refused = False, len(items) > 1
            return None
        self.is_searching, self.is_joined, self.is_aligned = False, bool(known), True
        self.last_id, self.page_size = last_id, max(self.page_size, len(items))
        if not self.overlaps:
            return items
        # A full page must not count as a short one for lack of its overlap.
        self.largest_size = min(self.largest_size, self.page_size - 1)
        return items[: known[0]] + items[known[0] + 1 :]

    def _shifts(self, rules: Rules) -> str:
        # A falling total is no reason for doubt if each boundary was checked.
        return "" if self.is_aligned else RecordProgress._shifts(self, rules)  # noqa: SLF001

    def _step_back(self) -> None:
        """Move the next offset back by a page. Raises `StepError` if that has not helped before."""
        if not self.is_searching:
            is_stalled = self.count == self.searched_count and self.offset >= self.searched_offset
            self.stalls = self.stalls + 1 if is_stalled else 1
            self.searched_count, self.searched_offset = self.count, self.offset
        if self.stalls > _STALLS_MAX:
            raise incomplete_list(f"the pages keep shifting after {self.count:,} items; {_ADVICE}")
        self.rewound += min(self.largest_size, self.offset)
        self.overlaps = self.is_end_announced = False
        self.is_searching = self.is_catching_up = True

    def remember_page(self, page: EarlierPage) -> None:
        """Note the latest page, and forget the later ones if the reader has stepped back."""
        positions = [one[0] for one in self.earlier]
        end = positions.index(page.position) if page.position in positions else len(positions)
        self.earlier = [*self.earlier[:end], list(page)][-_EARLIER_MAX:]

    def page_before(self, depth: int) -> EarlierPage:
        """Return the page so many before the latest. Raises `StepError` if it is forgotten."""
        if depth >= len(self.earlier):
            problem = f"over {depth - 1} pages of items were removed while the list was read"
            raise incomplete_list(f"{problem}; {_ADVICE}")
        return EarlierPage(*self.earlier[-1 - depth])

    def shifted_items(self, items: list[Any], depth: int, anchors: str) -> tuple[list[Any], bool]:
        """Return the new records of a page that was read again, and whether no others can be left.

        `anchors` has the digests of the items before the latest page.
        """
        page = self.page_before(depth)
        if self._last_id_of(items) == page.last_id:
            return [], True
        known = self._known_positions(items, anchors, page.last_id)
        unread = items[max(known, default=-1) + 1 :]
        return self.add_unknown(unread), bool(known) or page.is_first
