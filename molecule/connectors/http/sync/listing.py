"""Read all pages of a list that may change meanwhile.

A record that the pages hide would be created a second time. If the pages may have shifted, the list
is therefore read in a further pass, and a list that stays incomplete is an error.
"""

import re
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.sync.sides import SyncRecord, SyncSide
from molecule.connectors.http.paginate import PageRules
from molecule.connectors.http.responses import body_errors
from molecule.connectors.http.sync.endpoint import Endpoint, Message, Response
from molecule.connectors.http.sync.records import record_of, value_at
from molecule.model.sync.links import RecordId

_PASSES_MAX: Final = 5
_FRUITLESS_PAGES_MAX: Final = 100
_USUAL_CAPS: Final = (10, 15, 20, 25, 30, 50, 100, 200, 250, 500, 1_000, 2_000, 5_000, 10_000)
_TOTAL_HEADERS: Final = ("x-total-count", "x-wp-total", "x-total", "content-range")
_ENVELOPES: Final = ("meta", "links", "_links", "paging", "pagination", "meta.pagination")
_TOTALS: Final = ("totalcount", "totalelements", "totalitems", "totalresults")
_VAGUE_TOTALS: Final = ("total", "count")
"""Some APIs give these names to the size of the page."""
_CONTINUATION: Final = re.compile(
    r"has(more|next).*|(@odata\.)?next(page)?(cursor|token|link|url)?"
)
_POSITIONAL: Final = re.compile(r"[?&][^=&]*(page|offset|skip|start)[^=&]*=\d+(&|$)", re.IGNORECASE)


class ListEndpoint(Endpoint):
    """A request whose response has pages."""

    def _configure(self, config: Config) -> None:
        super()._configure(config)
        self.paging = PageRules(config)
        self._total = body_errors.body_expression(config, "total")

    def total(self, response: Response, page_size: int) -> int | None:
        """Return the number of records on all pages, if the response states it."""
        if self._total is not None:
            return _count(body_errors.evaluate(self._total, response.body))
        envelope = _envelope(response.body)
        stated: list[Any] = [
            response.headers.get(name, "").rpartition("/")[2] for name in _TOTAL_HEADERS
        ]
        stated += [envelope.get(name) for name in _TOTALS]
        is_last = not envelope.get("next", True)
        vague = (_count(envelope.get(name)) for name in _VAGUE_TOTALS)
        stated += [one for one in vague if one and (one > page_size or is_last)]
        return next((one for one in map(_count, stated) if one is not None), None)


@dataclass(slots=True)
class _Pass:
    """One reading from the first page to the last."""

    message: Message
    known_before: int = 0
    number: int = 1
    ids: set[RecordId] = field(default_factory=set)
    totals: set[int] = field(default_factory=set)
    previous: list[RecordId] = field(default_factory=list)
    pages: int = 0
    fruitless_pages: int = 0
    offset: int = 0
    anchor: RecordId | None = None
    """The previous page's last record, with which the next must start if nothing has shifted."""
    has_shifted: bool = False
    has_unchecked_boundary: bool = False


class Listing:
    """The progress through one list. A further pass returns only records that are new."""

    def __init__(self, side: SyncSide, endpoint: ListEndpoint, inputs: dict[str, Any]) -> None:
        self._side, self.endpoint, self._paging = side, endpoint, endpoint.paging
        self._first = self._paging.with_first_position(endpoint.message(inputs, side.names))
        self._pass = _Pass(self._first)
        self._known: set[RecordId] = set()
        self.is_done = self._has_total = False

    @property
    def cap_warning(self) -> str:
        """A warning if a finished list without pages looks like the server's default page."""
        if self._paging.by != "none" or self._has_total or len(self._known) not in _USUAL_CAPS:
            return ""
        return (
            "the list has as many records as a usual page; if the server caps it, hidden records "
            "are created again, so set `by`, `total` or `find`"
        )

    async def read(self) -> tuple[list[SyncRecord], Response]:
        """Return the new records of the next page. Raises `StepError`."""
        response = await self.endpoint.send(self._side, self._pass.message)
        records = [] if response.is_missing else await self._records(response)
        # A log of changes can name a record again, with newer values.
        may_repeat = self._pass.number == 1 and self.endpoint.name == "changes"
        new = {one.id: one for one in records if may_repeat or one.id not in self._known}
        self._known.update(new)
        if response.is_missing or not await self._advance(response, [one.id for one in records]):
            self.is_done = self._is_complete(response)
            self._pass = _Pass(self._first, len(self._known), self._pass.number + 1)
        return list(new.values()), response

    async def _records(self, response: Response) -> list[SyncRecord]:
        items = await self._paging.extract_items(response.body, self._side.names)
        if items is None:
            raise response.unexpected("the response has no list; check `items`")
        name = self.endpoint.id_field
        records = [record for one in items if (record := record_of(one, name))]
        if len(records) < len(items):
            raise response.unexpected(
                f"a record has no `{name}`; check `id` and `items`",
                is_key_wrong=not records and len(items) > 1,
            )
        by_id = {one.id: one for one in records}
        if self.endpoint.name != "changes" and any(one != by_id[one.id] for one in records):
            raise response.unexpected(f"several records have the same `{name}`; check `id`")
        return records

    async def _advance(self, response: Response, ids: list[RecordId]) -> bool:
        """Take note of a page, and return whether this pass has another."""
        state, paging, names = self._pass, self._paging, self._side.names
        is_counted = paging.by in ("page", "offset")
        is_repeated = bool(ids) and ids == state.previous
        if (is_repeated and state.pages == 1) or state.fruitless_pages > _FRUITLESS_PAGES_MAX:
            raise response.unexpected("the pages repeat; check `by` and `parameter`, or set `more`")
        further = self._observe(ids)
        if (total := self.endpoint.total(response, len(ids))) is not None:
            state.totals.add(total)
            self._has_total = True
        # A short page is not the last, because a server may cap or filter its pages.
        if is_counted and (not further or is_repeated or state.offset == total):
            return False
        if not await paging.has_more(response.body, names):
            return False
        state.anchor = ids[-1] if paging.by == "offset" and len(ids) > 1 else None
        state.offset -= state.anchor is not None
        page = {**state.message, "pages": state.pages, "items": state.offset}
        following = await paging.next_page(
            response.client, page, response.headers, body=response.body, names=names
        )
        if following is not None:
            state.message = following
        elif paging.by in ("none", "link") and _announces_more(response.body):
            raise response.unexpected("the list has further pages; set `by` and `next`")
        return following is not None

    def _observe(self, ids: list[RecordId]) -> list[RecordId]:
        """Look for signs of a shift, and return the page's IDs without the intended overlap."""
        state, by = self._pass, self._paging.by
        further = ids[1:] if ids[:1] == [state.anchor] else ids
        if state.anchor is not None:
            state.has_shifted |= further is ids
        elif state.pages and (
            by in ("page", "offset") or _POSITIONAL.search(state.message["path"])
        ):
            state.has_unchecked_boundary = True
        state.has_shifted |= not state.ids.isdisjoint(further)
        state.fruitless_pages = state.fruitless_pages + 1 if state.ids.issuperset(ids) else 0
        state.ids.update(ids)
        state.previous, state.pages, state.offset = ids, state.pages + 1, state.offset + len(ids)
        return further

    def _is_complete(self, response: Response) -> bool:
        state, count = self._pass, len(self._known)
        is_log = self.endpoint.name == "changes" and state.pages == 1
        is_short = (state.offset if is_log else count) < min(state.totals, default=0)
        if state.number == 1:
            # Even a constant total can hide one deletion and one insertion.
            is_suspect = state.has_shifted or state.has_unchecked_boundary or len(state.totals) > 1
            return not (is_short or is_suspect)
        has_grown = count > state.known_before
        # A busy list grows during every pass, so its total decides after the third.
        if not is_short and (not has_grown or (state.totals and state.number > 2)):
            return True
        if is_short and not has_grown:
            raise response.unexpected(
                f"the pages hold only {count:,} of {min(state.totals):,} records; check `by` and "
                "the sort order, or set `total`"
            )
        if state.number == _PASSES_MAX:
            raise response.unexpected("the pages keep shifting; sort the list by its ID")
        return False


def _count(value: Any) -> int | None:
    return int(value) if isinstance(value, str | int) and str(value).isdecimal() else None


def _envelope(body: Any) -> dict[str, Any]:
    """Return the fields around a page's items, by their names without case or underscores."""
    holders = (*(value_at(body, name) for name in _ENVELOPES), body)
    return {
        name.lower().replace("_", ""): value
        for holder in holders
        if isinstance(holder, dict)
        for name, value in holder.items()
    }


def _announces_more(body: Any) -> bool:
    return any(value and _CONTINUATION.fullmatch(name) for name, value in _envelope(body).items())
