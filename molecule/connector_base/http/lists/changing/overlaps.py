"""Request each page so that it starts with a record of the previous one.

A page is a snapshot, so nothing is hidden between two pages that share a record. An offset starts
one record early. A numbered page gets a slightly smaller size, which moves its start.

Invariant: a page is used only if it is the first, or has a record that was already output.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from math import lcm
from typing import Any, Final, NamedTuple

from molecule.connector_base.http.lists import recent_items
from molecule.connector_base.http.lists.changing.known_items import KnownItems
from molecule.connector_base.http.lists.completeness import incomplete_list

ADVICE: Final = "read it again, or check `by` and `parameter`, and sort the list by its ID"
_SEARCHES_MAX: Final = 5
_IDLE_PAGES_MAX: Final = 1_000


class Window(NamedTuple):
    """A part of the list. `start` is the number of items before it."""

    start: int
    size: int


@dataclass(slots=True)
class Overlaps:
    """The position of a reader in a list that may shift."""

    counts_pages: bool
    page_size: int
    end: int
    """The number of items up to the end of the latest page that was used."""
    last_item: str
    """The name of that page's last item."""
    furthest_item: str
    """The name of the item after which all items are new."""
    is_searching: bool = False
    searches: int = 0
    """The number of times that the reader has stepped back since its last new item."""
    idle_pages: int = 0
    has_volatile_fields: bool = False

    def next_window(self) -> Window | None:
        """Return the window that reaches furthest and has the last item, if one goes beyond it."""
        if not self.counts_pages:
            return Window(self.end - 1, self.page_size)
        sizes = range(self.page_size, self.page_size // 2, -1)
        # No window crosses a position that is a multiple of every size.
        dead_end = lcm(*sizes[:64])
        windows = (Window((self.end - 1) // size * size, size) for size in sizes)
        useful = (one for one in windows if sum(one) > self.end and sum(one) % dead_end)
        return max(useful, key=sum, default=None)

    def step_back(self, window: Window) -> Window:
        """Return the window before one that has no known item. Raises `StepError`."""
        self.searches += not self.is_searching
        self.is_searching = True
        self._count_idle_page()
        size = self.page_size
        start = (window.start - 1) // size * size if self.counts_pages else window.start - size
        return Window(max(start, 0), size)

    def new_items(
        self, window: Window, items: Sequence[Any], known: KnownItems
    ) -> list[Any] | None:
        """Move to the end of a page and return its new items, or None if it cannot be used."""
        names, at = known.names(items), self.end - 1 - window.start
        is_in_place = not self.is_searching and at >= 0 and names[at : at + 1] == [self.last_item]
        is_edited = is_in_place and recent_items.digests([items[at]])[0] not in known.contents
        is_in_place &= not is_edited or len(set(names)) == len(names)
        if is_in_place:
            self.has_volatile_fields = is_edited
        elif not (known.repeats(items) if self.has_volatile_fields else known.unchanged(items)):
            if window.start:
                return None
            if known.forgotten and items:
                raise incomplete_list(f"most items were replaced while it was read; {ADVICE}")
        if is_in_place and self.last_item == self.furthest_item:
            new, has_caught_up = list(items[at + 1 :]), True
        else:
            has_caught_up = self.furthest_item in names
            passed = names.index(self.furthest_item) + 1 if has_caught_up else len(items)
            repeats = known.repeats(items[:passed])
            new = [one for index, one in enumerate(items) if index not in repeats]
        self.end, self.is_searching = window.start + len(items), False
        self.last_item = names[-1] if names else ""
        self.furthest_item = self.last_item if has_caught_up else self.furthest_item
        if new:
            self.searches = self.idle_pages = 0
        self._count_idle_page()
        return new

    def _count_idle_page(self) -> None:
        self.idle_pages += 1
        if self.searches > _SEARCHES_MAX or self.idle_pages > _IDLE_PAGES_MAX:
            raise incomplete_list(f"the pages keep shifting; {ADVICE}")
