"""Check the boundaries between the pages of one list, for every reader that pages by position.

The pages overlap if the server allows it, which costs few further requests. Otherwise they are read
again.

Invariant: a record that keeps its place in the list's order during the whole read is output once,
or the read fails.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from typing import Any, Final, Self

from molecule.connector_base.http.lists.changing import positions
from molecule.connector_base.http.lists.changing.known_items import KnownItems
from molecule.connector_base.http.lists.changing.overlaps import Overlaps, Window
from molecule.connector_base.http.lists.changing.positions import Numbering, PageRequest
from molecule.connector_base.http.lists.changing.rereads import Rereads, digest_of
from molecule.connector_base.http.lists.completeness import Page, Progress
from molecule.model.errors import StepError

PAST_THE_END: Final = (400, 404, 416)
_REFUSALS: Final = (*PAST_THE_END, 403, 422)
_PARTS: Final = {"known": KnownItems, "overlaps": Overlaps, "rereads": Rereads}


@dataclass(slots=True)
class Boundaries:
    """The state of one read. Each page goes through `align`, `Progress.advance` and `admit`."""

    name: str
    first: int
    counts_pages: bool
    size_name: str
    """The request's page size, if it may be changed."""
    first_request: PageRequest
    later_request: PageRequest
    """The request from which those for other positions are derived."""
    known: KnownItems
    start: int
    size: int
    overlaps: Overlaps | None = None
    rereads: Rereads | None = None
    latest: list[Any] | None = None
    """The start, size and digest of the latest overlapping page with new items."""
    next_start: int = 0
    """Where the page after that one starts if it does not overlap."""
    is_overlap_proven: bool = False
    may_count_from_one: bool = False
    is_positional: bool = True
    """False once a link has shown that its number is no position."""

    @classmethod
    def of(
        cls,
        request: PageRequest,
        following: PageRequest | None,
        items: Sequence[Any],
        page: Page,
        *,
        numbering: Numbering | None = None,
        key: Sequence[str] = (),
        keeps_versions: bool = False,
    ) -> Self | None:
        """Return the state before the first page, or None if the list needs no check.

        `numbering` is given if the reader counts the pages itself, and has no `following` request.
        """
        if not items or _is_last(page, len(items)):
            return None
        if following is not None:
            numbering = positions.numbering_of(request, following, len(items))
        if numbering is None:
            return None
        later = following or request
        size_name, asked = positions.size_of(later)
        known = KnownItems.of(items, key, keeps_versions=keeps_versions)
        own = cls(*numbering, "", _address(request), _address(later), known, 0, len(items))
        # A server may cap the size. Unless it announces more, a short page is probably the last.
        has_more = following is not None or _has_more(page, len(items))
        is_full = asked == len(items) or (asked > len(items) and has_more)
        names = known.names(items)
        if len(set(names[-2:])) == 2 and (is_full or not own.counts_pages):
            own.size_name = size_name if own.counts_pages else ""
            own.overlaps = Overlaps(own.counts_pages, len(items), 0, "", "")
        else:
            own.rereads = Rereads(len(items), 0)
        return own

    @classmethod
    def restore(cls, state: Mapping[str, Any] | None) -> Self | None:
        """Return the object whose `state` a request carries, if it has one."""
        if not state:
            return None
        parts = {name: part(**_copied(state[name])) for name, part in _PARTS.items() if state[name]}
        return cls(**{**state, **parts})

    def state(self) -> dict[str, Any] | None:
        """Return the JSON value that the next request carries."""
        if not self.is_positional:
            return None
        return _values(self) | {x: _values(one) for x in _PARTS if (one := getattr(self, x))}

    @property
    def page_number(self) -> int:
        """The number of pages before the requested one, if the list counts pages."""
        return self.start // self.size

    @property
    def is_rereading(self) -> bool:
        """Whether the response to the request belongs to `reread`."""
        return self.rereads is not None and self.rereads.passes > 0

    def request(
        self, place: Callable[[PageRequest, int], PageRequest] | None = None
    ) -> PageRequest:
        """Return the path and body to request next. `place` sets a declared parameter."""
        if not self.start and not self.size_name:
            return self.first_request
        position = self.first + (self.page_number if self.counts_pages else self.start)
        request = self.later_request
        if self.size_name:
            request = positions.with_number(request, self.size_name, self.size)
        if self.name or place is None:
            return positions.with_number(request, self.name, position)
        return place(request, position)

    def recovers_from(self, error: StepError) -> bool:
        """Return whether the server has only refused an overlap, so that `request` has another."""
        status = error.facts.get("status")
        if self.overlaps is None or status not in _REFUSALS or not self.start:
            return False
        # The list may have shrunk. If that is not the cause, the server limits the depth.
        is_repeated = self.overlaps.searches and not self.overlaps.is_searching
        if status in PAST_THE_END and self.is_overlap_proven and not is_repeated:
            self._step_back(self.overlaps)
        else:
            self._stop_overlaps()
        return True

    def align(
        self, items: list[Any], page: Page, following: PageRequest | None, progress: Progress
    ) -> tuple[list[Any], Page] | None:
        """Return a page without its overlap, or None if `request` must be sent instead."""
        window, next_start = Window(self.start, self.size), self._start_of(following, len(items))
        if self.size_name and self.start:  # The stated number of pages depends on the size.
            page, progress.page_count = replace(page, page_count=None), None
        if self.overlaps is not None:
            return self._overlapping(self.overlaps, items, page, next_start, progress)
        if self.rereads is not None:
            # No server has pages of one item unless it is asked to.
            is_alone = len(items) == 1 and not (self.start or page.more or self.name)
            is_last = _is_last(page, self.start + len(items)) or is_alone
            self.rereads.record(window, items, self.known, is_last=is_last)
            self.start = next_start
        return items, page

    def admit(self, items: list[Any], progress: Progress) -> list[Any]:
        """Return those of the items that `progress` has passed which are to be output."""
        if self.rereads is None:
            self.known.add(items)
            return items
        if not (self.name or self.counts_pages):
            self.start = progress.offset
        return self.rereads.admit(items, self.known)

    def needs_rereads(self) -> bool:
        """Note that the list has ended, and return whether `request` must still be sent."""
        if self.rereads is None or not self.is_positional:
            return False
        self.rereads.finish_first_pass()
        self.start, self.size = self.rereads.window
        return not self.rereads.is_complete

    def reread(self, items: Sequence[Any]) -> tuple[list[Any], bool]:
        """Return the records that were missed, and whether `request` must still be sent."""
        if (rereads := self.rereads) is None:
            return [], False
        step = self.size if self.counts_pages else rereads.page_size
        new = rereads.reread(items, self.known, step=step)
        if not rereads.is_complete:
            self.start, self.size = rereads.window
        return new, not rereads.is_complete

    def _start_of(self, following: PageRequest | None, length: int) -> int:
        """Return where the next page would start without an overlap."""
        step = self.size if self.counts_pages else length
        if following is None:
            return self.start + step
        position = positions.numbers(following).get(self.name, -1) - self.first
        start = position * self.size if self.counts_pages else position
        step_max = max(self.size, length, positions.size_of(following)[1])
        self.is_positional = 0 < start - self.start <= step_max
        self.later_request = _address(following)
        return start

    def _overlapping(
        self, overlaps: Overlaps, items: list[Any], page: Page, next_start: int, progress: Progress
    ) -> tuple[list[Any], Page] | None:
        window, former = Window(self.start, self.size), replace(overlaps)
        digest = digest_of(self.known.names(items))
        is_same_page = self.latest and digest == self.latest[2] and len(items) > 1
        is_resized = not self.size_name or len(items) <= self.size
        # A server may round the offset, ignore the size, or hide all items of a page.
        is_ignored = self.start and not self.is_overlap_proven and (is_same_page or not is_resized)
        is_unsupported = is_ignored or (not items and _has_more(page, window.start))
        if is_unsupported or (new := overlaps.new_items(window, items, self.known)) is None:
            self.is_positional = True  # The link of a page that is not used says nothing.
            if is_unsupported:
                self._stop_overlaps()
            else:
                self._step_back(overlaps)
            return None
        if not self.latest:
            overlaps.furthest_item = overlaps.last_item
        elif not former.is_searching:
            self._count_repeats(len(items) - len(new) - (former.end - window.start), progress)
        self.is_overlap_proven |= bool(new and window.start)
        if new or self.counts_pages:
            self.latest, self.next_start = [*window, digest], next_start
        has_moved = bool(items) and (former.is_searching or overlaps.end > former.end)
        is_last = _is_last(page, overlaps.end)
        # The positions of the items that a server hides would have no known record.
        has_hidden = next_start != overlaps.end or (
            not (new or has_moved) and _has_more(page, overlaps.end)
        )
        following = overlaps.next_window()
        is_stopped = page.has_next and (has_hidden or following is None)
        if is_stopped:
            self._stop_overlaps(items if new or self.counts_pages else None, is_last=is_last)
        elif following is not None:
            self.start, self.size = following
        if not new and not is_last and (is_stopped or has_moved) and self.is_positional:
            return None
        return new, replace(page, end=overlaps.end if window.start else None)

    def _count_repeats(self, count: int, progress: Progress) -> None:
        """Report the known items that a page has beyond its overlap, as after an insertion."""
        is_explained = self.may_count_from_one and count == 1 and not self.is_overlap_proven
        if count > 0 and not is_explained:
            progress.note_repeats(count)

    def _step_back(self, overlaps: Overlaps) -> None:
        # If a declared offset never leads to a known record, it probably counts something else.
        may_be_unsupported = self.name or (self.counts_pages and not self.is_overlap_proven)
        if may_be_unsupported and overlaps.searches > 1 and not overlaps.is_searching:
            self._stop_overlaps()
        else:
            self.start, self.size = overlaps.step_back(Window(self.start, self.size))

    def _stop_overlaps(self, items: Sequence[Any] | None = None, *, is_last: bool = False) -> None:
        """Continue after the latest page, whose `items` are given if it has just been read."""
        start, size, digest = self.latest or (0, self.size, "")
        self.overlaps, self.rereads = None, Rereads(size, self.known.forgotten)
        if items is None:
            self.rereads.reads.append([start, size, digest, 0])
        else:
            self.rereads.record(Window(start, size), items, self.known, is_last=is_last)
        self.start, self.size = self.next_start, size


def _is_last(page: Page, end: int) -> bool:
    is_counted_out = page.total == end and page.more is None
    return not page.has_next or page.is_stopped or page.is_marked_last or is_counted_out


def _has_more(page: Page, end: int) -> bool:
    return page.more is not None or (page.total or 0) > end


def _address(request: PageRequest) -> PageRequest:
    return {name: request[name] for name in ("path", "value") if name in request}


def _values(state: Any) -> dict[str, Any]:
    # `asdict` would copy the entry of every earlier page for each page.
    return {one.name: getattr(state, one.name) for one in fields(state)}


def _copied(state: Mapping[str, Any]) -> dict[str, Any]:
    """Copy the collections, because a retry starts from the same request."""
    return {name: x.copy() if isinstance(x, list | dict) else x for name, x in state.items()}
