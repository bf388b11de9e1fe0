"""The base class of the operations that fetch all pages of a list as documents.

Each response determines the next page, so the expressions are evaluated against response bodies and
not against the document. Each call fetches one page and returns the next request. The engine
checkpoints that request with the items so far, and applies retries and rate limits to each page.

Invariant: pagination always terminates, and never requests a URL outside the connection.
"""

import asyncio
import hashlib
import re
from collections.abc import Iterable, Mapping
from copy import copy
from dataclasses import asdict, replace
from http import HTTPStatus
from typing import Any, Final, Self
from urllib.parse import parse_qsl, unquote, urldefrag, urljoin, urlsplit

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import (
    CallContext,
    FailedRecord,
    NormalizesRequests,
    Reply,
    Request,
    StepContext,
)
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.failed_records import BAD_RECORD
from molecule.component.spec import Field
from molecule.connector_base.http import incremental
from molecule.connector_base.http.foreign_urls import origin
from molecule.connector_base.http.lists import probes
from molecule.connector_base.http.lists.changing.boundaries import PAST_THE_END, Boundaries
from molecule.connector_base.http.lists.changing.positions import Numbering
from molecule.connector_base.http.lists.completeness import (
    Certainty,
    Page,
    Progress,
    Rules,
    Sign,
    fingerprints,
    incomplete_list,
)
from molecule.connector_base.http.lists.evidence import Evidence, count_of
from molecule.connector_base.http.lists.statements import with_position
from molecule.connector_base.http.messages import (
    REQUEST_HEAD_FIELDS,
    HttpSender,
    RequestHead,
    sanitize_path,
    with_query,
    without_entries,
)
from molecule.connector_base.http.responses import body_errors, common_errors, web_pages
from molecule.connector_base.http.responses.error_responses import (
    BODY_ERROR,
    client_status_error,
    summarize,
)
from molecule.connector_base.http.responses.protocol_errors import Refusal
from molecule.connector_base.http.responses.response_bodies import (
    format_by_content,
    parse_body_async,
)
from molecule.connector_base.support import saved_cursors
from molecule.connector_base.support.cursor_values import NUMBER
from molecule.expression.expression import NOTHING, Expression, data_error, format_value
from molecule.expression.names import Names
from molecule.formats.http.body_encoding import BodyEncoder, rendered_body
from molecule.formats.schema_field import record_schema, schema_of
from molecule.formats.schemas.json_schema import Schema
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_PAGES_MAX: Final = 10_000_000
_FIRST_MAX: Final = 1_000_000
_BYTES_MAX: Final = 64 * 1024 * 1024
"""The limit on the total size of all pages, unless they are held in batches."""
_LINK: Final = re.compile(r"<([^>]*)>([^<]*)")
_REL: Final = re.compile(r";\s*rel\s*=\s*(?:\"([^\"]*)\"|([^\s;,\"]+))", re.IGNORECASE)
_FIELD_PATH: Final = re.compile(r"\w+(?:\.\w+)+")
_NAME: Final = r"(?:[^\W\d]\w*|`[^`]+`)"
_FIELD: Final = re.compile(rf"(?!(?:true|false|null)$){_NAME}(?:\.{_NAME})*")
_NO_LIST: Final = (ErrorClass.PERMANENT, ErrorClass.LIMIT)
_NO_POSITION: Final = ("0", "-1")
"""The cursors that some APIs return on the last page, and that lead to the first one."""
_ERROR_KEYS: Final = ("error", "errors")
_Page = dict[str, Any]
"""The request for one page, with the `pages`, `items`, `bytes` and other `progress` before it."""
_NEXT_ADVICE: Final = {
    "none": "set `by` and `next`",
    "link": "it has no `Link` header, so set `by` as the API pages, or `more: false` for one page",
    "next": "check `next`, or set `more` if you want only a part",
    "cursor": "check `next` and `parameter`, or set `more` if you want only a part",
}
PAGING_FIELDS: Final = {
    "by": Field.choice(
        "How to find the next page. `link` follows the `Link` header. `next` "
        "follows the URL that the `next` expression returns. `cursor` sends that "
        "expression's result in `parameter`. `page` increments that parameter, and "
        "`offset` advances it by the number of items, until a page is empty. If this is not "
        "set, the first page must have a `Link` header or show that it is the last.",
        ("link", "next", "cursor", "page", "offset"),
        default="link",
    ),
    "next": Field.expression(
        "Expression on the page body that returns the next URL or cursor. No "
        "value, null, false or an empty string ends the list.",
        required=False,
        of_answer=True,
    ),
    "more": Field.expression(
        "Condition on the page body. If it is false, the page is the last one. While it is true, "
        "an empty page does not end the list.",
        required=False,
        of_answer=True,
    ),
    "total": Field.expression(
        "Expression on the page body for the number of items on all pages. A shorter list is an "
        "error. `false` ignores the totals that the pages state.",
        required=False,
        of_answer=True,
    ),
    "items": Field.expression(
        "Expression on the page body that returns the page's items. Defaults to the body itself.",
        required=False,
        of_answer=True,
    ),
    "parameter": Field.text(
        "Name of the parameter that carries the cursor, page number or offset. In a body, "
        "dots separate nested fields. Defaults to `offset` with `by: offset`, else `page`.",
        required=False,
    ),
    "parameter_in": Field.choice(
        "Where to send `parameter` and `cursor_parameter`. Defaults to `query` for GET and "
        "`body` for POST.",
        ("query", "body"),
        required=False,
    ),
    "parameter_after": Field.text(
        "For a position inside a query language: the text that precedes it in the value of "
        "`parameter`, such as `OFFSET`. The number after its last occurrence is replaced.",
        required=False,
    ),
    "first": replace(
        Field.integer(
            "First page number (default 1) or first offset (default 0).", maximum=_FIRST_MAX
        ),
        required=False,
    ),
}
"""The fields that `PageRules` reads, with `method` and `body`."""
FIELDS: Final = {
    "method": Field.choice(
        "HTTP method. A POST must only read, because pages are retried.",
        ("GET", "POST"),
        default="GET",
    ),
    **REQUEST_HEAD_FIELDS,
    "body": Field.template(
        "Body of each POST, encoded as in `http.request`. Defaults to `{}`.", required=False
    ),
    **PAGING_FIELDS,
    "pages_max": Field.integer(
        "Fail if the list has more than this many pages.",
        default=100,
        minimum=1,
        maximum=_PAGES_MAX,
    ),
    "end_status": replace(
        Field.integer(
            "With `by: page` or `by: offset`: the status, such as 404, with which the API refuses "
            "the page after its last one.",
            minimum=400,
            maximum=499,
        ),
        required=False,
    ).added_in("0.9.0"),
    **incremental.FIELDS,
    "schema": Field.schema(
        "Schema of one item, which gives its fields their types and order. An item that "
        "does not fit fails alone. See [formats](formats.md#schemas)."
    ),
    **body_errors.FIELDS,
}
"""The fields that `BasePaginate` reads."""


class BasePaginate(CoreCapabilities, NormalizesRequests):
    """Fetches a list, one page per call. `timeout` and `retry` apply to each page."""

    path_settings: tuple[str, ...] | None = ("path",)
    effect = Effect.PURE
    default_output = "replace"
    is_paged = True
    _key: tuple[str, ...] = ()
    """The fields that identify an item, if they are declared."""

    def __init__(self, config: Config) -> None:
        self._head = RequestHead(config)
        self._method = config.text("method")
        self._body = config.optional_template("body")
        self._encoder = BodyEncoder()
        self._paging = PageRules(config)
        self._errors = body_errors.BodyCheck.read(config)
        is_incremental = saved_cursors.is_incremental(config, "cursor_parameter")
        self.cursor: incremental.ApiCursor | None = (
            incremental.ApiCursor(config) if is_incremental else None
        )
        schema = schema_of(config)
        self.record_schema = None if schema is None else record_schema(schema, None)
        self.fails_alone = self._converts_cursor = schema is not None
        if self.record_schema is not None:
            self.output_shape = self.record_schema.shape
        self._pages_max = config.integer("pages_max")
        self._end_status = config.anything("end_status") if "end_status" in config else None
        if self._end_status and not self._paging.rules.is_counted:
            raise InvalidConfig("end_status: needs `by: page` or `by: offset`")
        if (
            self._paging.by not in ("link", "next")
            and self.cursor
            and self.cursor.parameter == self._paging.parameter
        ):
            raise InvalidConfig(
                "cursor_parameter: must differ from `parameter`, which selects the page"
            )
        self.data_flow = DataFlow(
            Extent.CHANGES if self.cursor else Extent.WHOLE,
            Records.SPLITS,
            reads_document=False,
            is_list=True,
        )

    def for_repeat(self, rows: Iterable[Any]) -> Self:
        """Return a copy that reads at least these rows, and ignores the saved cursor."""
        again = copy(self)
        if self.cursor is not None:
            # A converted value may have a form that the API does not understand.
            again.cursor = self.cursor.for_repeat(() if self._converts_cursor else rows)
        return again

    def require_whole_list(self) -> None:
        """Also fail if the pages only suggest that items are missing, as they would be deleted."""
        self._paging.rules = replace(self._paging.rules, deletes=True)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request for the first page."""
        page: _Page = {
            "method": self._method,
            "path": self._head.path(document, context.names),
            "headers": self._head.headers(document, context.names),
            "content": None,
            "redirects": False,
            "now_ms": context.names.now_ms,
        }
        if self._method == "POST":
            body, names = self._body, context.names
            page["value"] = rendered_body(body, document, names, page["headers"]) if body else {}
        if self.cursor is not None:
            identity = payload.encode_value([page["path"], page["headers"], page.get("value")])
            page["load"] = {
                "step": context.step,
                "request_digest": hashlib.sha256(identity).hexdigest(),
            }
        return _request_for(self._paging.with_first_position(page))

    def normalize_request(self, request: Request) -> Request:
        """Leave out the time, which only the expressions that read the response use."""
        return without_entries(request, "now_ms")

    async def perform(self, client: HttpSender, request: Request, call: CallContext) -> Reply:
        """Return the items of one page, and the request for the next page if there is one."""
        page, cursor = request.body, self.cursor
        if cursor is None:
            return await self._read_page(client, request, call)
        load = incremental.Progress(**page["load"])
        if "pages" not in page:
            source = f"{client.base_url} {self._paging.items.source if self._paging.items else ''}"
            await cursor.start(load, source, call)
            if cursor.parameter and load.bound is not None:
                text = cursor.requested(load.bound)
                is_number = self._paging.is_in_body and NUMBER.fullmatch(text)
                value = lossless_json.loads_stored(text.encode()) if is_number else text
                request = _request_for(self._paging.with_parameter(page, value, cursor.parameter))
        reply = await self._read_page(client, request, call, load)
        if reply.next_request is None:
            return replace(reply, detail=f"{reply.detail}; {await cursor.finish(load, call)}")
        following = {**reply.next_request.body, "load": asdict(load)}
        return replace(reply, next_request=_request_for(following))

    async def _read_page(
        self,
        client: HttpSender,
        request: Request,
        call: CallContext,
        load: incremental.Progress | None = None,
    ) -> Reply:
        page = request.body
        counts = {name: page.get(name, 0) for name in ("pages", "items")}
        progress = self._progress(page.get("progress", {}) | counts)
        boundaries = Boundaries.restore(page.get("boundaries"))
        if boundaries and boundaries.is_rereading:
            return await self._reread(
                client, page, call, load, progress=progress, boundaries=boundaries
            )
        if "probes" in page:
            await self._probe(client, page, progress, call)
            reply = await self._reply([], {}, progress, call=call, load=load)
            return _followed_by_probes(reply, page, page["probes"][1:])
        if page.get("checks_offsets"):
            probed = await self._items_at(client, page, 1, call)
            repeats = int(probes.counts_from_one(probed, page["start"], progress))
            page = {**page, "checks_offsets": False, "repeats": repeats}
            return await self._again(page, call, load, progress)
        request = self._encoded(request)
        try:
            response = await self._fetch_page(client, request, call)
        except StepError as error:
            if boundaries and boundaries.recovers_from(error):
                return await self._again(self._aligned(page, boundaries), call, load, progress)
            self._require_end(error, progress)
            progress.finish(self._paging.rules).check()
            if boundaries:
                boundaries.align([], Page(size=0, has_next=False), None, progress)
            reply = await self._reply([], {}, progress, call=call, load=load)
            return self._ended(client, reply, page, progress, boundaries)
        return await self._use_page(
            client, request, response, call, load, progress=progress, boundaries=boundaries
        )

    async def _use_page(
        self,
        client: HttpSender,
        request: Request,
        response: body_errors.RawResponse,
        call: CallContext,
        load: incremental.Progress | None,
        *,
        progress: Progress,
        boundaries: Boundaries | None,
    ) -> Reply:
        """Return the items of a page, and the request that follows it."""
        page, rules = request.body, self._paging.rules
        _, response_headers, received = response
        size = page.get("bytes", 0) + len(received)
        if size > _BYTES_MAX and not call.takes_long_lists:
            raise _limit_error(
                f"the pages total more than {_BYTES_MAX} bytes", "response_bytes_max"
            )
        body, items = await self._parsed(client, request, response)
        facts, following = await self._paging.inspect(
            client,
            page,
            response_headers,
            body=body,
            names=Names(now_ms=page["now_ms"]),
            items=items,
            progress=progress,
            number=boundaries.page_number if boundaries else progress.pages,
        )
        start = page.get("start") if "pages" in page else _start_of(items, following, rules)
        if start and page.get("may_restart") and _restarts(start, items, following):
            progress.finish(rules).check()
            return await self._reply([], {}, progress, call=call, load=load)
        # The responses of a test case, and those that a draft pins for one, are only the pages.
        is_live = not getattr(client, "skips_probes", False)
        if "pages" not in page and is_live and not call.is_once:
            boundaries = self._boundaries(page, following, items, facts)
        may_check = is_live and "repeats" not in page
        if self._paging.assumes_offset and may_check:
            is_plain_second = progress.pages == 1 and not (boundaries and boundaries.overlaps)
            if "pages" not in page:
                start = (start or {}) | probes.offset_marks(items)
            elif is_plain_second and probes.may_count_from_one(items, start or {}):
                return await self._again({**page, "checks_offsets": True}, call, load, progress)
        page = {**page, "start": start}
        if boundaries:
            if (aligned := boundaries.align(items, facts, following, progress)) is None:
                return await self._again(self._aligned(page, boundaries), call, load, progress)
            items, facts = aligned
        is_second_repeated = progress.pages == 1 and probes.may_count_from_one(items, start or {})
        is_checked = rules.deletes or rules.has_declared_total or facts.total is not None
        facts = replace(
            facts,
            size=len(items),
            keys=fingerprints(items),
            repeats=page.get("repeats", 0) if is_second_repeated else 0,
            items=items if is_checked else None,
            notes=facts.notes if self._errors.detects else {},
        )
        verdict = progress.advance(facts, rules, may_probe=progress.pages + 1 < self._pages_max)
        verdict.check()
        if verdict.continues and rules.is_counted and items == [{}] and self._paging.items:
            raise data_error(
                f"items: page {progress.pages} has an empty object instead of a list; if the items "
                f"are keyed by their IDs, set `items: $list({self._paging.items.source}.*)`",
                field="items",
            )
        items = progress.without_repeats(items[verdict.repeats :])
        items = boundaries.admit(items, progress) if boundaries else items
        reply = await self._reply(items, response_headers, progress, call=call, load=load)
        if not verdict.continues:
            progress.is_end_announced |= facts.is_stopped
            return self._ended(client, reply, page, progress, boundaries)
        if progress.whole_pages(facts) >= self._pages_max:
            raise _limit_error(
                f"the list has more than {self._pages_max} pages (pages_max)", "pages_max"
            )
        following = following or self._paging.at(page, progress.pages, progress.offset)
        following = self._aligned(following, boundaries) if boundaries else following
        following |= {**_state_of(progress), "bytes": size, "start": start}
        return replace(reply, next_request=_request_for(following))

    def _boundaries(
        self, page: _Page, following: _Page | None, items: list[Any], facts: Page
    ) -> Boundaries | None:
        boundaries = Boundaries.of(
            page,
            following,
            items,
            facts,
            numbering=self._paging.numbering,
            key=self._key,
            keeps_versions=self.data_flow.extent is Extent.CHANGES,
        )
        if boundaries:
            boundaries.may_count_from_one = self._paging.assumes_offset
        return boundaries

    def _aligned(self, page: _Page, boundaries: Boundaries) -> _Page:
        """Return the request that the check of the boundaries needs next."""
        state = boundaries.state()
        address = boundaries.request(self._paging.with_parameter) if state else {}
        return {**page, **address, "boundaries": state}

    async def _reread(
        self,
        client: HttpSender,
        page: _Page,
        call: CallContext,
        load: incremental.Progress | None,
        *,
        progress: Progress,
        boundaries: Boundaries,
    ) -> Reply:
        """Read a page again, and return the records that have moved between two pages."""
        request = self._encoded(_request_for(page))
        items: list[Any] = []
        headers: Mapping[str, str] = {}
        try:
            response = await self._fetch_page(client, request, call)
        except StepError as error:
            ends = (*PAST_THE_END, self._end_status or HTTPStatus.NOT_FOUND)
            if not boundaries.start or error.facts.get("status") not in ends:
                raise
        else:
            headers, (_, items) = response[1], await self._parsed(client, request, response)
        items, continues = boundaries.reread(items)
        progress.note_found(len(items))
        reply = await self._reply(items, headers, progress, call=call, load=load)
        if not continues:
            return self._before_probes(client, reply, page, progress, boundaries)
        following = self._aligned(page, boundaries) | _state_of(progress)
        return replace(reply, next_request=_request_for(following))

    async def _parsed(
        self, client: HttpSender, request: Request, response: body_errors.RawResponse
    ) -> tuple[Any, list[Any]]:
        """Return the body and the items of a page. Raises `StepError` if it reports an error."""
        _, headers, received = response
        body = await parse_body_async(received, headers, format_by_content(received))
        await self._errors.check(client, request, response, body)
        web_pages.refuse(received)
        items = await self._paging.extract_items(body, Names(now_ms=request.body["now_ms"]))
        if not items and self._errors.detects and holds_only_error(body):
            refusal = Refusal(BODY_ERROR, summarize(body))
            raise body_errors.refusal_error(client, request, response, refusal)
        if items is None:
            raise self._paging.no_list_error(client.redact_token(summarize(body).encode()).decode())
        if items and (failure := self._paging.failure(client, body)):
            raise incomplete_list(failure)
        return body, items

    async def _again(
        self, page: _Page, call: CallContext, load: incremental.Progress | None, progress: Progress
    ) -> Reply:
        """Output nothing, so that the next request has a call of its own for the rate limit."""
        reply = await self._reply([], {}, progress, call=call, load=load)
        return replace(reply, next_request=_request_for(page | _state_of(progress)))

    def _encoded(self, request: Request) -> Request:
        page = request.body
        if "value" not in page:
            return request
        content, headers = self._encoder.encode(page["value"], page["headers"])
        return Request(request.target, {**page, "content": content, "headers": headers})

    def _require_end(self, error: StepError, progress: Progress) -> None:
        """Raise `error`, unless the API has only refused the page after its last one."""
        status = error.facts.get("status")
        if not (self._paging.rules.is_counted and progress.pages):
            raise error
        is_usual = status in PAST_THE_END
        # A server that limits how deep a list can be read answers 400.
        is_after_short = is_usual and status != HTTPStatus.BAD_REQUEST and progress.has_short_end
        is_declared = status is not None and status == self._end_status
        if is_declared or is_after_short or (is_usual and progress.is_end_announced):
            return
        if is_usual:
            error.message += (
                "; if the API refuses the page after its last one like this, set `more`, or "
                f"`end_status: {status}` in `http.paginate`"
            )
        raise error

    def _ended(
        self,
        client: HttpSender,
        reply: Reply,
        page: _Page,
        progress: Progress,
        boundaries: Boundaries | None,
    ) -> Reply:
        """Return the reply for the last page, followed by the requests that check the list."""
        if not (boundaries and boundaries.needs_rereads()):
            return self._before_probes(client, reply, page, progress, boundaries)
        following = self._aligned(page, boundaries) | _state_of(progress)
        return replace(reply, next_request=_request_for(following))

    def _before_probes(
        self,
        client: HttpSender,
        reply: Reply,
        page: _Page,
        progress: Progress,
        boundaries: Boundaries | None,
    ) -> Reply:
        paging = self._paging
        planned = probes.plan(progress, paging.rules, assumes_first=paging.assumes_first)
        if not planned or not page.get("start") or getattr(client, "skips_probes", False):
            return reply
        page = {**page, **boundaries.first_request, "boundaries": None} if boundaries else page
        after_end = paging.at(page, progress.pages, progress.offset) | _state_of(progress)
        return _followed_by_probes(reply, after_end, list(map(list, planned)))

    async def _probe(
        self, client: HttpSender, page: _Page, progress: Progress, call: CallContext
    ) -> None:
        """Raise `StepError` if the next probe finds items that the list lacks."""
        position, problem = page["probes"][0]
        items = await self._items_at(client, page, position, call)
        if probes.finds_others(items, page["start"]["items"], progress):
            raise incomplete_list(problem)

    async def _items_at(
        self, client: HttpSender, page: _Page, position: int, call: CallContext
    ) -> list[Any]:
        """Return the items at a position, or none if the API refuses it."""
        request = self._encoded(_request_for(self._paging.at(page, position, position)))
        try:
            _, headers, content = await self._fetch_page(client, request, call)
        except StepError as error:
            status = error.facts.get("status")
            # Page 0 often gives 500, because its offset is negative, and sometimes all items.
            is_refused = error.error_class in _NO_LIST and status != HTTPStatus.UNAUTHORIZED
            if is_refused or status == HTTPStatus.INTERNAL_SERVER_ERROR:
                return []
            raise
        try:
            body = await parse_body_async(content, headers, format_by_content(content))
            items = await self._paging.extract_items(body, Names(now_ms=page["now_ms"]))
        except StepError:
            return []  # The body is the API's way to refuse the position.
        return items or []

    def _progress(self, state: Mapping[str, Any]) -> Progress:
        return Progress.restore(state)

    async def _reply(
        self,
        items: list[Any],
        headers: Mapping[str, str],
        progress: Progress,
        *,
        call: CallContext,
        load: incremental.Progress | None,
    ) -> Reply:
        """Return the documents of the page that `progress` has recorded last."""
        unit = "documents"
        if self.cursor is not None and load is not None:
            items = await asyncio.to_thread(self.cursor.changed, load, items, headers)
            unit = "items fetched"
        repeats = f", without {progress.repeats} repeated ones" if progress.repeats else ""
        reply = Reply(tuple(items), f"{progress.pages} pages, {progress.count} {unit}{repeats}")
        if self.record_schema is None:
            return reply
        return await asyncio.to_thread(
            _conformed, reply, self.record_schema, progress, rejects=call.rejects_records
        )

    async def _fetch_page(
        self, client: HttpSender, request: Request, call: CallContext
    ) -> body_errors.RawResponse:
        request = self._head.with_connection_type(request, client)
        status, headers, content = await client.send(request.body, call)
        if status not in range(200, 300):
            raise client_status_error(client, request, status, headers, content)
        if content is None:
            limit_text = f"{client.response_bytes_max} bytes (response_bytes_max)"
            raise _limit_error(
                f"{request.target}: the page is larger than {limit_text}", "response_bytes_max"
            )
        return status, headers, content


class PageRules:
    """Finds the items of a page, what it says about the list, and the request for the next one."""

    def __init__(self, config: Config) -> None:
        self.by = config.text("by")
        self._next = body_errors.body_expression(config, "next", "page")
        self._more = body_errors.body_expression(config, "more", "page")
        self._total = body_errors.body_expression(config, "total", "page")
        self.items = body_errors.body_expression(config, "items", "page")
        source = self.items.source if self.items else ""
        self._items_path = source.split(".") if _FIELD_PATH.fullmatch(source) else []
        self._items_words = set(re.findall(r"\w+", source))
        self._detects_errors = bool(config.anything("detect_errors")) and not config.has("error_if")
        is_offset = self.by == "offset"
        self.parameter = config.optional_text("parameter") or ("offset" if is_offset else "page")
        self._after = config.text("parameter_after") if config.has("parameter_after") else ""
        if self._after and self.by not in ("cursor", "page", "offset"):
            raise InvalidConfig("parameter_after: needs `by: cursor`, `by: page` or `by: offset`")
        self._first = config.integer("first") if config.has("first") else 0 if is_offset else 1
        is_post = config.text("method") == "POST"
        location = config.optional_text("parameter_in") or ("body" if is_post else "query")
        self.is_in_body = location == "body"
        if not is_post and (config.has("body") or self.is_in_body):
            raise InvalidConfig("method: must be POST with `body` or `parameter_in: body`")
        if (self._next is not None) != (self.by in ("next", "cursor")):
            raise InvalidConfig(
                "next: is required with `by: next` and `by: cursor`, and not allowed otherwise"
            )
        # `more: false` asks for one page, so only a total that the step names applies.
        stated = self._total or self._more
        ignores_totals = stated is not None and stated.source.strip() == "false"
        self.rules = Rules(
            is_counted=self.by in ("page", "offset"),
            is_offset=is_offset,
            has_declared_total=self._total is not None and not ignores_totals,
            ignores_totals=ignores_totals,
            # An API may count its offsets from 1.
            start=self._first if is_offset and self._first > 1 else 0,
            next_advice=_NEXT_ADVICE.get(self.by, "check `by` and `parameter`, or set `more`"),
            total_advice="check `by`, `first` and the sort order, narrow the query if the server "
            "limits it, or set `total: false` if that number is no count or you want only a part",
        )
        is_counted = self.rules.is_counted
        self.numbering = Numbering("", self._first, not is_offset) if is_counted else None
        self._assumes_link = config.is_omitted("by") and not (
            self._more or self.rules.has_declared_total
        )
        self.assumes_first = self.by == "page" and not config.has("first")
        self.assumes_offset = is_offset and not config.has("first")
        self._skips_pages = self.by == "page" and self._first > 1
        """Whether the list starts after an unknown number of items, so that no total applies."""

    def expect_all_records(self) -> None:
        """Take any total for the number of all records, wherever the pages start."""
        self._skips_pages = False
        self.rules = replace(self.rules, start=0, has_declared_total=True)

    def with_first_position(self, page: _Page) -> _Page:
        """Add the first page number or offset to a request."""
        return self.with_parameter(page, self._first) if self.rules.is_counted else page

    def at(self, page: _Page, pages: int, offset: int) -> _Page:
        """Return the request for the page after so many pages or items, whichever `by` counts."""
        return self.with_parameter(page, self._first + (offset if self.rules.is_offset else pages))

    async def extract_items(self, body: Any, names: Names) -> list[Any] | None:
        """Return the items of a page, or None if it has no list."""
        if self.items is None:
            return body if isinstance(body, list) else None
        items = await _evaluate(self.items, body, names)
        if items is NOTHING or items is None:
            return [] if _crosses_empty_list(self.items.source, body) else None
        return items if isinstance(items, list) else [items]

    def failure(self, client: HttpSender, body: Any) -> str:
        """Describe the error that a page reports beside its items, or return ""."""
        if not (self._detects_errors and isinstance(body, dict)):
            return ""
        around = {name: value for name, value in body.items() if name not in self._items_words}
        if not (signs := common_errors.beside_items(around)):
            return ""
        shown = client.redact_token(summarize(signs).encode()).decode()
        return (
            f"a page reports an error beside its items: {shown}; read the list again, or set "
            '`error_if: "false"` if such a page is whole'
        )

    def no_list_error(self, page: str) -> StepError:
        """Return the error for a page without a list, given its summary."""
        problem = (
            f"{self.items.source} returned no value" if self.items else "the page is not a list"
        )
        return data_error(
            f"items: {problem}; set `items` to the expression that selects the list, or `error_if` "
            f"if this page reports an error: {page}",
            field="items",
        )

    async def inspect(
        self,
        client: HttpSender,
        page: _Page,
        headers: Mapping[str, str],
        *,
        body: Any,
        names: Names,
        items: list[Any],
        progress: Progress,
        number: int,
    ) -> tuple[Page, _Page | None]:
        """Return the facts of the page after `number` others, and the request that it names."""
        evidence = Evidence(body, headers, self._items_path)
        more = await self._declared_more(body, names)
        following = position = None
        if more is not False and not self.rules.is_counted:
            position = await self._next_position(headers, body, names)
            following = self._page_at(position, page, client.base_url)
        flag, wording = evidence.flag()
        pages = None if self.by != "page" or self._skips_pages else evidence.page_count(len(items))
        if flag is None and pages is not None:
            flag, wording = number + 1 < pages, f"the list has {pages} pages"
            flag = None if flag and self.rules.ignores_totals else flag
        if flag is None and not self.rules.ignores_totals and (cut := evidence.truncation()):
            flag, wording = True, cut
        if flag is None and not (self.rules.is_counted or progress.pages):
            name = evidence.next_field()
            flag, wording = (True, f"`{name}` has a value") if name else (None, "")
        sign = None
        if self._more and _is_field(self._more):
            sign = Sign(f"`{self._more.source}` is true", Certainty.CERTAIN) if more else None
        elif flag:
            sign = Sign(wording, Certainty.LIKELY)
        elif more and flag is None:
            sign = Sign("`more` is true", Certainty.POSSIBLE)
        is_absent = position is NOTHING and items and not progress.pages and flag is not False
        if sign is None and is_absent and self._next and _is_field(self._next):
            sign = evidence.instead_of(self._next.source.strip())
        is_only_page = self._assumes_link and items and not (following or progress.pages)
        if sign is None and is_only_page and not evidence.shows_end(len(items)):
            sign = Sign("`by` is not set, and nothing marks the end", Certainty.LIKELY)
        facts = Page(
            size=len(items),
            has_next=self.rules.is_counted or following is not None,
            links_to_itself=following == page,
            more=sign,
            is_stopped=more is False,
            is_marked_last=flag is False and sign is None,
            total=await self._stated_total(body, names, evidence, items, progress),
            page_count=pages,
            omission=evidence.omission(),
            notes=evidence.notes(is_only_page=not (items or progress.items)),
            earlier=evidence.earlier_page() if self.assumes_first and not progress.pages else None,
        )
        if following is not None and self.by == "cursor":
            is_open = evidence.flag()[0] or (sign and sign.certainty is Certainty.CERTAIN)
            following["may_restart"] = not is_open and str(position) in _NO_POSITION
        return facts, following

    async def _declared_more(self, body: Any, names: Names) -> bool | None:
        if self._more is None:
            return None
        more = await _evaluate(self._more, body, names)
        if not isinstance(more, bool):
            raise data_error(
                f"more: must return true or false, got {format_value(more)}", field="more"
            )
        return more

    async def _stated_total(
        self, body: Any, names: Names, evidence: Evidence, items: list[Any], progress: Progress
    ) -> int | None:
        if self._total is None:
            return None if self._skips_pages else evidence.total(len(items))
        value = await asyncio.to_thread(self._total.of, body, {}, names)
        total = count_of(value)
        # Some APIs state the total only on the first page, or omit it from an empty list.
        is_expected = items and not progress.pages and not self.rules.rereads
        if total is None and value is not False and is_expected:
            raise data_error(
                f"total: must return a whole number or false, got {format_value(value)}",
                field="total",
            )
        return total

    async def _next_position(self, headers: Mapping[str, str], body: Any, names: Names) -> Any:
        if self._next is None:
            return _next_link(headers.get("link", ""))
        return await _evaluate(self._next, body, names)

    def _page_at(self, position: Any, page: _Page, base_url: str) -> _Page | None:
        """Return the request for a link or a cursor, or None if `position` marks the end."""
        if position is NOTHING or position is None or position is False or position == "":
            return None
        takes_any_value = self.by == "cursor" and self.is_in_body
        if position is True or not (takes_any_value or isinstance(position, str | int)):
            raise data_error(
                f"next: must return a string, got {format_value(position)}", field="next"
            )
        if self.by == "cursor":
            return self.with_parameter(page, position)
        return {**page, "path": relative_path(base_url, page["path"], str(position))}

    def with_parameter(self, page: _Page, value: Any, name: str = "") -> _Page:
        """Set a parameter of a request, by default the one that selects the page."""
        if self._after and not name:
            value = with_position(self._statement(page), self._after, value)
        name = name or self.parameter
        if self.is_in_body:
            return {**page, "value": _set_field(page["value"], name.split("."), value)}
        return {**page, "path": _set_query_parameter(page["path"], name, str(value))}

    def _statement(self, page: _Page) -> Any:
        """Return the value that a request has for the parameter that selects the page."""
        if not self.is_in_body:
            return dict(parse_qsl(page["path"].partition("?")[2])).get(self.parameter)
        value = page["value"]
        for name in self.parameter.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        return value


def _start_of(items: list[Any], following: _Page | None, rules: Rules) -> dict[str, str]:
    """Return the digests by which a later response is recognized as the first page."""
    start = {"items": probes.opening(items)} if rules.deletes or following else {}
    if following and not following.get("may_restart"):
        start["next"] = _position_of(following)
    return start


def _position_of(page: _Page) -> str:
    return hashlib.sha256(payload.encode_value([page["path"], page.get("value")])).hexdigest()


def _restarts(start: Mapping[str, str], items: list[Any], following: _Page | None) -> bool:
    """Return whether a page is the first one again."""
    has_same_next = following is not None and _position_of(following) == start.get("next")
    return has_same_next or (bool(items) and probes.opening(items) == start["items"])


def _state_of(progress: Progress) -> _Page:
    """Return the entries with which a request carries the progress."""
    state = asdict(progress)
    return {"pages": state.pop("pages"), "items": state.pop("items"), "progress": state}


def _followed_by_probes(reply: Reply, page: _Page, pending: list[Any]) -> Reply:
    """Give each probe a call of its own, so that the rate limit and the retries apply to it."""
    following = _request_for({**page, "probes": pending}) if pending else None
    return replace(reply, next_request=following)


def _is_field(expression: Expression) -> bool:
    """Return whether an expression only repeats the server's value, so that it sets no limit."""
    return _FIELD.fullmatch(expression.source.strip()) is not None


def _conformed(reply: Reply, schema: Schema, progress: Progress, *, rejects: bool) -> Reply:
    """Return a page with typed items. An item that does not fit is rejected, or else raises."""
    values, failed = [], []
    before = progress.count - len(reply.values)
    for index, item in enumerate(reply.values):
        try:
            values.append(schema.conform(item))
        except StepError as error:
            error.message = f"page {progress.pages}, item {index + 1}: {error.message}"
            if not rejects:
                raise
            details = {"column": str(error.facts["path"])}
            failed.append(FailedRecord(before + index, item, BAD_RECORD, error.message, details))
    # A reply's types also apply to earlier pages, so they must not depend on this page's values.
    types = schema.conformer.shared_types or {}
    return replace(reply, values=tuple(values), types=types, failed_records=failed)


def _crosses_empty_list(path: str, value: Any) -> bool:
    """Return whether a path such as `edges.node` has no value because a list on it is empty."""
    if not _FIELD_PATH.fullmatch(path):
        return False
    for name in path.split("."):
        if isinstance(value, dict):
            value = value.get(name)
    return isinstance(value, list) and not value


def holds_only_error(body: Any) -> bool:
    """Return whether a page without items reports a failure, instead of being the last one."""
    if not isinstance(body, dict):
        return False
    if body.get("ok") is False or body.get("success") is False or body.get("status") == "error":
        return True
    others = {name: value for name, value in body.items() if name not in _ERROR_KEYS}
    return any(map(body.get, _ERROR_KEYS)) and not _has_list(others)


def _has_list(value: Any) -> bool:
    if isinstance(value, dict):
        return any(map(_has_list, value.values()))
    return isinstance(value, list)


def _request_for(page: _Page) -> Request:
    """Return the request that sends a page's method and path."""
    return Request(f"{page['method']} {page['path']}", page)


def _set_field(body: Any, names: list[str], value: Any) -> dict[str, Any]:
    """Return a copy of `body` with `value` at the path `names`."""
    if not isinstance(body, dict):
        raise data_error(f"body: must be a map, to hold the parameter {names[0]}", field="body")
    name, *rest = names
    return {**body, name: _set_field(body.get(name) or {}, rest, value) if rest else value}


async def _evaluate(expression: Expression, body: Any, names: Names) -> Any:
    """Evaluate in a thread, so that a large page does not block the event loop."""
    if not isinstance(body, dict | list):
        raise data_error(
            f"{expression.field}: the page is not a JSON object or array", field=expression.field
        )
    name = expression.copied_field
    if name is not None and isinstance(body, dict) and name in body:
        value = body[name]
        if isinstance(value, bool) or (type(value) is list and set(map(type, value)) == {dict}):
            return value
        body = {name: value}
    return await asyncio.to_thread(expression.of, body, {}, names)


def _set_query_parameter(path: str, name: str, value: str) -> str:
    """Return `path` with the query parameter `name` set to `value`."""
    plain, _, query = path.partition("?")
    kept = [part for part in query.split("&") if part and unquote(part.partition("=")[0]) != name]
    return with_query(f"{plain}?{'&'.join(kept)}" if kept else plain, {name: value})


def _next_link(header: str) -> str | None:
    """Return the `rel=next` URL of a `Link` header, or None."""
    for address, parameters in _LINK.findall(header):
        rel = _REL.search(parameters)
        if rel is not None and "next" in (rel[1] or rel[2] or "").lower().split():
            return str(address)
    return None


def relative_path(base_url: str, path: str, address: str) -> str:
    """Return a next-page URL as a path under `base_url`.

    Raises `StepError` for any URL outside it. Otherwise a response could direct the connection's
    credential to another server.
    """
    base = urlsplit(base_url)
    try:
        resolved = urlsplit(urldefrag(urljoin(base_url + path, address)).url)
        is_same_origin = origin(resolved) == origin(base)
    except ValueError:
        is_same_origin = False
    if not is_same_origin or not f"{resolved.path}/".startswith(f"{base.path}/"):
        raise StepError(
            f"the next page is outside the connection's base_url: {address[:200]}",
            error_class=ErrorClass.PERMANENT,
            error_code="page_elsewhere",
        )
    relative = resolved.path.removeprefix(base.path) or "/"
    return sanitize_path(f"{relative}?{resolved.query}" if resolved.query else relative)


def _limit_error(message: str, code: str) -> StepError:
    return StepError(message, error_class=ErrorClass.LIMIT, error_code=code)
