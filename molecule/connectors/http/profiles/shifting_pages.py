"""Read the pages of a list whose records have IDs, so that no removal hides another record."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final, override

from molecule.component.contract import CallContext, Reply, Request
from molecule.connector_base.http import incremental
from molecule.connector_base.http.lists.completeness import Page, Progress
from molecule.connector_base.http.lists.evidence import is_positional
from molecule.connector_base.http.lists.shift_progress import EarlierPage, ShiftProgress
from molecule.connector_base.http.messages import HttpSender
from molecule.connector_base.http.paginate import PAST_THE_END, request_for, state_of
from molecule.connectors.http.paginate import HttpPaginate
from molecule.model.errors import StepError

_RENEWED: Final = ("progress", "load")
"""The large entries of a request, which each call writes again."""


class _OtherPositionError(Exception):
    """A page cannot be used, and the progress names the offset to request instead."""


class ShiftingPages(HttpPaginate):
    """Checks each boundary between two pages, if the list's progress is a `ShiftProgress`."""

    @override
    async def _read_next(
        self,
        client: HttpSender,
        request: Request,
        call: CallContext,
        load: incremental.Progress | None,
        progress: Progress,
    ) -> Reply:
        if not (isinstance(progress, ShiftProgress) and self._checks_boundaries(client)):
            return await super()._read_next(client, request, call, load, progress)
        page, progress.is_aligned = request.body, False
        if "recheck" in page:
            return await self._recheck(client, request, call, load, progress)
        anchors, steps_back, rules = progress.recent, progress.steps_back, self._paging.rules
        before = progress.offset if rules.is_offset else progress.pages
        try:
            reply = await super()._read_next(client, request, call, load, progress)
        except _OtherPositionError:
            return await self._again(self._at_offset(page, progress), call, load)
        following = reply.next_request.body if reply.next_request else None
        if not progress.is_aligned or (following and following.get("checks_offsets")):
            return reply
        progress.overlaps = False
        if progress.steps_back != steps_back + 1:  # A fallen total has not discarded the page.
            position = before if rules.is_counted else page["path"]
            progress.remember_page(EarlierPage(position, progress.last_id, is_first=not before))
            if self._must_recheck(page, progress):
                later = following and {k: x for k, x in following.items() if k not in _RENEWED}
                check = {"depth": 1, "anchors": anchors, "following": later}
                return replace(reply, next_request=self._recheck_request(page, progress, check))
            progress.overlaps = bool(following) and self._can_overlap(progress)
        if following is None or "probes" in following:
            return reply
        following = self._at_offset(following, progress) if progress.overlaps else following
        return replace(reply, next_request=request_for(following | state_of(progress)))

    def _checks_boundaries(self, client: HttpSender) -> bool:
        # The responses of a test case, and those that a draft pins for one, are only the pages.
        is_live = not getattr(client, "skips_probes", False)
        return is_live and self._paging.by in ("offset", "page", "link", "next")

    def _can_overlap(self, progress: ShiftProgress) -> bool:
        is_possible = self._paging.rules.is_offset and not progress.is_overlap_refused
        has_anchor = bool(progress.last_id) and progress.page_size > 1
        return is_possible and has_anchor and not progress.is_one_page

    def _must_recheck(self, page: Mapping[str, Any], progress: ShiftProgress) -> bool:
        is_numbered = self._paging.rules.is_counted or is_positional(page["path"])
        is_proven = progress.is_joined or progress.is_one_page
        has_ids = bool(progress.recent_ids)
        return is_numbered and has_ids and not is_proven and len(progress.earlier) > 1

    def _at_offset(self, page: Mapping[str, Any], progress: ShiftProgress) -> dict[str, Any]:
        offset = progress.offset - progress.overlaps
        return self._paging.at(dict(page), progress.pages, offset) | state_of(progress)

    @override
    def _aligned(
        self, client: HttpSender, items: list[Any], facts: Page, progress: Progress
    ) -> list[Any]:
        if not (isinstance(progress, ShiftProgress) and self._checks_boundaries(client)):
            return items
        may_be_filtered = facts.more is not None or progress.count < (facts.total or 0)
        if (aligned := progress.align(items, may_be_filtered=may_be_filtered)) is None:
            raise _OtherPositionError
        return aligned

    @override
    def _require_end(self, error: StepError, progress: Progress) -> None:
        if not (isinstance(progress, ShiftProgress) and progress.overlaps):
            return super()._require_end(error, progress)
        if error.facts.get("status") not in PAST_THE_END:
            raise error
        # The list has shrunk, or the API takes only a multiple of its page size.
        progress.overlaps, progress.is_overlap_refused = False, True
        raise _OtherPositionError

    def _recheck_request(
        self, page: Mapping[str, Any], progress: ShiftProgress, check: dict[str, Any]
    ) -> Request:
        position = progress.page_before(check["depth"]).position
        if self._paging.rules.is_counted:
            earlier = self._paging.at(dict(page), position, position)
        else:
            earlier = {**page, "path": position}
        return request_for({**earlier, **state_of(progress), "recheck": check})

    async def _recheck(
        self,
        client: HttpSender,
        request: Request,
        call: CallContext,
        load: incremental.Progress | None,
        progress: ShiftProgress,
    ) -> Reply:
        """Read an earlier page again, and return the records that have moved onto it."""
        page, request = request.body, self._encoded(request)
        check, response = page["recheck"], await self._fetch_page(client, request, call)
        _, items = await self._parsed(client, request, response)
        items, is_done = progress.shifted_items(items, check["depth"], check["anchors"])
        reply = await self._reply(items, response[1], progress, call=call, load=load)
        if not is_done:
            deeper = check | {"depth": check["depth"] + 1}
            return replace(reply, next_request=self._recheck_request(page, progress, deeper))
        if (following := check["following"]) is None:
            return reply
        return replace(reply, next_request=request_for(following | state_of(progress)))
