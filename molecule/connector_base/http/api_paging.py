"""Run the paginated reads of a `JsonApi` with the code of `http.paginate`."""

import time
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, asdict, dataclass, replace
from functools import cache
from typing import Any, Final, Literal

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request
from molecule.config import Limits
from molecule.connector_base.http.api_operations import READ_SPEC, ApiStep
from molecule.connector_base.http.json_api import JsonApi
from molecule.connector_base.http.lists import completeness
from molecule.connector_base.http.paginate import FIELDS, BasePaginate
from molecule.connector_base.http.responses import body_errors
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.expression.engine import Engine
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import compile_one
from molecule.expression.template import Template
from molecule.model.errors import InvalidConfig

_PAGES_MAX: Final = 10_000


@dataclass(frozen=True, slots=True)
class Paging:
    """How an API paginates. The attributes are the fields of `http.paginate`."""

    by: Literal["link", "next", "cursor", "page", "offset"]
    _: KW_ONLY
    items: str | None = None
    """A JSONata expression that selects the items of a page. Defaults to the whole page."""
    next: str | None = None
    """For `next` and `cursor`: an expression that returns the next URL or cursor."""
    more: str | None = None
    """A condition that is false on the last page."""
    parameter: str | None = None
    """The parameter for the cursor, page number or offset. Defaults to `page` or `offset`."""
    parameter_in: Literal["query", "body"] = "query"
    """Where to send `parameter`. A body must be a JSON object."""
    first: int | None = None
    """The first page number (default 1) or offset (default 0)."""
    total: str | None = None
    """An expression for the number of items on all pages, or `false` to ignore stated totals."""


class PagedRead(ApiStep):
    """Outputs each item of a paginated list. `prepare` builds the request for the first page.

    Each page has its own timeout, retries and rate-limit permit, and a long list is held in
    batches. The step has the field `pages_max`, which defaults to 10,000.
    """

    paging: Paging
    is_paged = True
    _base_spec = replace(
        READ_SPEC,
        fields={"pages_max": replace(FIELDS["pages_max"], default=_PAGES_MAX)},
        across_failover="The step continues after the last page that was checkpointed.",
    )

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        pages_max = config.integer("pages_max") if "pages_max" in config else _PAGES_MAX
        name = f"{type(self).__name__}.paging"
        if not hasattr(self, "paging"):
            raise InvalidConfig(f"{name} is missing; set it to a `Paging`")
        try:
            self._pages = _Pages(self.paging, pages_max)
        except (InvalidConfig, ExpressionError) as error:
            raise InvalidConfig(f"{name} is invalid: {error}") from None

    def require_whole_list(self) -> None:
        """Also fail on a suspicion of missing items. The parser calls this if it is needed."""
        self._pages.require_whole_list()

    async def perform(self, client: JsonApi, request: Request, call: CallContext) -> Reply:
        """Return the items of one page, and the request for the next page if there is one."""
        if "pages" not in request.body:
            request = replace(request, body=self._pages.first_page(request.body))
        reply = await self._pages.perform(client, request, call)
        if reply.next_request is None:
            return reply
        return replace(reply, next_request=replace(reply.next_request, target=request.target))


class PageCheck:
    """Detects an incomplete list in a read that follows its own links, without `PagedRead`.

    The advice is for a page that links to itself, and for fewer items than the stated total.
    """

    def __init__(self, *, next_advice: str, total_advice: str) -> None:
        self._rules = completeness.Rules(next_advice=next_advice, total_advice=total_advice)

    def advance(
        self,
        state: Mapping[str, Any],
        items: Sequence[Any],
        *,
        has_next: bool,
        links_to_itself: bool,
        total: int | None,
    ) -> tuple[Sequence[Any], dict[str, Any] | None]:
        """Return a page's new items and the next `state`.

        `state` is JSON for the next request's body. It is empty for the first page, and None after
        the last. Raises a data error if the list is incomplete.
        """
        progress = completeness.Progress.restore(state)
        page = completeness.Page(
            size=len(items),
            keys=completeness.fingerprints(items),
            has_next=has_next,
            links_to_itself=links_to_itself,
            total=total,
        )
        verdict = progress.advance(page, self._rules)
        verdict.check()
        following = asdict(progress) if verdict.continues else None
        return items[verdict.repeats :], following


class _Pages(BasePaginate):
    """Starts from a prepared request, and lets the client explain its errors."""

    def __init__(self, paging: Paging, pages_max: int) -> None:
        values = asdict(paging)
        for name in ("by", "parameter_in"):
            if values[name] not in FIELDS[name].choices:
                raise InvalidConfig(f"{name}: must be one of {', '.join(FIELDS[name].choices)}")
        for name in ("items", "next", "more", "total"):
            values[name] = (
                compile_one(values[name], _engine(), field=name) if values[name] else None
            )
        # The prepared request has its own method, head and body. POST permits every option.
        unused = dict.fromkeys(("path", "query", "headers"), Template("/", "path", fixed=True))
        values |= {**unused, "method": "POST", "body": None, "pages_max": pages_max}
        super().__init__(Config(body_errors.DEFAULTS | values))

    def first_page(self, message: Mapping[str, Any]) -> dict[str, Any]:
        """Return the first page of a request that `api_request` built."""
        page = {"headers": {}, "now_ms": time.time_ns() // 1_000_000, **message}
        if self._paging.is_in_body:
            page["value"] = parse_body(page.pop("content", b"{}"), {}, strict=True, format_="json")
        return self._paging.with_first_position(page)

    async def _fetch_page(
        self, client: Any, request: Request, call: CallContext
    ) -> body_errors.RawResponse:
        response = await client.fetch(request, call)
        return response.status, response.headers, response.content


@cache
def _engine() -> Engine:
    return create_engine("paging", Limits())
