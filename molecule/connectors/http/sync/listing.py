"""Read all pages of a list that may change meanwhile.

A record that the pages hide would be created a second time. If the pages may have shifted, the list
is therefore read in a further pass, and a list that stays incomplete is an error.
"""

from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.sync.sides import SyncRecord, SyncSide
from molecule.connector_base.http.lists.completeness import Progress, fingerprints, incomplete_list
from molecule.connector_base.http.lists.evidence import is_positional
from molecule.connector_base.http.lists.record_progress import REPEATS_ADVICE
from molecule.connector_base.http.paginate import PageRules
from molecule.connectors.http.sync.endpoint import Endpoint, Message, Response
from molecule.connectors.http.sync.records import record_of
from molecule.model.errors import StepError
from molecule.model.sync.links import RecordId

_PASSES_MAX: Final = 5
_USUAL_CAPS: Final = (10, 15, 20, 25, 30, 50, 100, 200, 250, 500, 1_000, 2_000, 5_000, 10_000)
_USUAL_WINDOW: Final = 500
"""A server that limits all pages of a list together ends it at a multiple of this."""


class ListEndpoint(Endpoint):
    """A request whose response has pages."""

    def __init__(self, side: Config, name: str) -> None:
        super().__init__(side, name)
        self.fails_on_repeats = bool(side.anything("fail_on_repeats"))

    def _configure(self, config: Config) -> None:
        super()._configure(config)
        self.paging = PageRules(config)
        self.paging.expect_all_records()
        self.paging.rules = replace(
            self.paging.rules,
            rereads=True,
            total_advice="check `by` and the sort order, or set `total`",
        )


@dataclass(slots=True)
class _Pass:
    """One reading from the first page to the last."""

    message: Message
    known_before: int = 0
    number: int = 1
    ids: set[RecordId] = field(default_factory=set)
    progress: Progress = field(default_factory=Progress)
    offset: int = 0
    length: int = 0
    """The position of the last listed record, which counts the list without a stated total."""
    anchor: RecordId | None = None
    """The previous page's last record, with which the next must start if nothing has shifted."""
    has_shifted: bool = False
    has_unchecked_boundary: bool = False


class Listing:
    """The progress through one list. A further pass returns only records that are new."""

    def __init__(self, side: SyncSide, endpoint: ListEndpoint, inputs: dict[str, Any]) -> None:
        self._side, self.endpoint, self._paging = side, endpoint, endpoint.paging
        try:
            self._first = self._paging.with_first_position(endpoint.message(inputs, side.names))
        except StepError as error:
            # Without inputs, the message quotes no record, so a deployment may show it.
            if not (inputs or endpoint.inputs):
                problem = f"its request cannot be built: {error.message}"
                error.facts = {**error.facts, "problem": problem}
            raise
        self._pass = _Pass(self._first)
        self._known: set[RecordId] = set()
        self.is_done = False
        self.total: int | None = None

    @property
    def is_assumed_whole(self) -> bool:
        """Whether a finished list is one response without a total."""
        return self._paging.by == "none" and self.total is None

    @property
    def may_be_capped(self) -> bool:
        """Whether a finished list is one response of a usual page size, without a total."""
        return self.is_assumed_whole and len(self._known) in _USUAL_CAPS

    def may_be_filtered(self, *, has_filter: bool) -> bool:
        """Return whether a finished list that lacks a readable record can still be whole."""
        count = len(self._known)
        if self._paging.by == "none":
            is_whole = has_filter and not self.may_be_capped
        else:
            is_whole = count == 0 or count % _USUAL_WINDOW != 0
        return is_whole or self.total is not None

    @property
    def warning(self) -> str:
        """The reason why a finished list may lack records, or ""."""
        if not self.may_be_capped:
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
        if items and (failure := self._paging.failure(response.client, response.body)):
            raise incomplete_list(failure)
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
        state, paging = self._pass, self._paging
        progress, skipped = state.progress, state.progress.skipped
        facts, following = await paging.inspect(
            response.client,
            state.message,
            response.headers,
            body=response.body,
            names=self._side.names,
            items=ids,
            progress=progress,
            number=progress.pages,
        )
        has_news = not state.ids.issuperset(ids)
        further = self._observe(ids)
        keys = fingerprints([{"id": one} for one in ids]) if further else []
        facts = replace(facts, size=len(further), keys=keys, has_news=has_news, notes={})
        verdict = progress.advance(facts, paging.rules)
        if verdict.problem:
            raise response.unexpected(verdict.problem)
        self.total = self.total if facts.total is None else facts.total
        state.anchor = ids[-1] if paging.by == "offset" and len(ids) > 1 else None
        state.offset += progress.skipped - skipped - (state.anchor is not None)
        if progress.skipped > skipped:
            state.offset -= len(ids)  # The skipped page started at the overlap.
            state.has_unchecked_boundary = True
        if verdict.continues:
            state.message = following or paging.at(state.message, progress.pages, state.offset)
        return verdict.continues

    def _observe(self, ids: list[RecordId]) -> list[RecordId]:
        """Look for signs of a shift, and return the page's IDs without the intended overlap."""
        state, by = self._pass, self._paging.by
        further = ids[1:] if ids[:1] == [state.anchor] else ids
        if state.anchor is not None:
            state.has_shifted |= further is ids
        elif state.progress.pages and (
            by in ("page", "offset") or is_positional(state.message["path"])
        ):
            state.has_unchecked_boundary = True
        state.has_shifted |= not state.ids.isdisjoint(further)
        state.ids.update(ids)
        state.offset += len(ids)
        if ids:
            state.length = state.offset - state.progress.skipped
        return further

    def _is_complete(self, response: Response) -> bool:
        state, count = self._pass, len(self._known)
        progress = state.progress
        is_log = self.endpoint.name == "changes" and progress.pages == 1
        shortage = progress.shortage(progress.items if is_log else count, self._paging.rules)
        is_short = bool(shortage)
        if self.endpoint.fails_on_repeats and count < state.length:
            # Each pass may hide the same record, so one without new records proves nothing.
            if state.number < _PASSES_MAX:
                return False
            raise response.unexpected(
                f"the pages hold only {count:,} of {state.length:,} records, because they repeat "
                f"others; {REPEATS_ADVICE}"
            )
        if state.number == 1:
            # Even a constant total can hide one deletion and one insertion.
            is_suspect = state.has_shifted or state.has_unchecked_boundary
            return not (is_short or is_suspect or progress.has_total_moved)
        has_grown = count > state.known_before
        # A busy list grows during every pass, so its total decides after the third.
        if not is_short and (
            not has_grown or (progress.last_total is not None and state.number > 2)
        ):
            return True
        if is_short and not has_grown:
            raise response.unexpected(shortage)
        if state.number == _PASSES_MAX:
            raise response.unexpected("the pages keep shifting; sort the list by its ID")
        return False
