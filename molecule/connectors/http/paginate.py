"""The `http.paginate` operation, which fetches all pages of a list as documents.

Each response determines the next page, so the expressions are evaluated against response bodies and
not against the document.

Invariant: pagination always terminates, and never requests a URL outside the connection.
"""

import asyncio
import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import SplitResult, unquote, urldefrag, urljoin, urlsplit

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.http.connector import Http
from molecule.connectors.http.messages import (
    REQUEST_HEAD_FIELDS,
    RequestHead,
    parse_body_async,
    sanitize_path,
    status_error,
    with_query,
)
from molecule.expression.expression import NOTHING, Expression, data_error, format_value
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_PAGES_MAX: Final = 10_000
_FIRST_MAX: Final = 1_000_000
_BYTES_MAX: Final = 64 * 1024 * 1024
"""The limit on the total size of all pages."""
_LINK: Final = re.compile(r"<([^>]*)>([^<]*)")
_REL: Final = re.compile(r";\s*rel\s*=\s*(?:\"([^\"]*)\"|([^\s;,\"]+))", re.IGNORECASE)
_PORTS: Final = {"http": 80, "https": 443}


@operation(
    "http.paginate",
    Spec(
        summary="Fetch all pages of a paginated list and output its items.",
        fields={
            **REQUEST_HEAD_FIELDS,
            "by": Field.choice(
                "How to find the next page. `link` follows the `Link` header. `next` "
                "follows the URL that the `next` expression returns. `cursor` sends that "
                "expression's result in the query parameter named by `parameter`. `page` "
                "increments that parameter until a page is empty.",
                ("link", "next", "cursor", "page"),
                default="link",
            ),
            "next": Field.expression(
                "Expression on the page body that returns the next URL or cursor. No "
                "value, null, false or an empty string ends the list.",
                required=False,
                of_answer=True,
            ),
            "items": Field.expression(
                "Expression on the page body that returns the page's items. Defaults to "
                "the body itself.",
                required=False,
                of_answer=True,
            ),
            "parameter": Field.text(
                "Query parameter that carries the cursor or page number.", default="page"
            ),
            "first": Field.integer(
                "With `by: page`: the number of the first page.", default=1, maximum=_FIRST_MAX
            ),
            "pages_max": Field.integer(
                "Fail if the list has more than this many pages.",
                default=100,
                minimum=1,
                maximum=_PAGES_MAX,
            ),
        },
        effect=None,
        connection=True,
        reads_outside=True,
        sends_many=True,
        errors=(
            "The same as `http.request` for each page, plus the following. limit: more "
            "than `pages_max` pages or 64 MB. data: the page contains no list. "
            "permanent: the URL of the next page is outside the connection's `base_url`. "
            "A retry after transient.definite or transient.unknown starts at the first "
            "page. The step is not allowed on a connection with a `rate` limit, because "
            "the limit cannot count individual pages."
        ),
        across_failover="All pages are fetched again, and they may have changed.",
        example=Example(
            config="""
                type: http.paginate
                connection: crm
                path: /orders
                query: {since: "${day}"}
                by: cursor
                parameter: after
                next: paging.next
                items: orders
                timeout: 1m
            """,
            given=({"day": "2013-01-01"},),
            gives=(
                (
                    "GET /orders?since=2013-01-01",
                    {
                        "method": "GET",
                        "path": "/orders?since=2013-01-01",
                        "headers": {},
                        "content": None,
                        "redirects": False,
                        "now_ms": 0,
                    },
                ),
            ),
        ),
    ),
)
class HttpPaginate:
    """Fetches all pages of a list. `timeout` applies to all pages together."""

    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._head = RequestHead(config)
        self._by = config.text("by")
        self._next = config.optional_expression("next")
        self._items = config.optional_expression("items")
        self._parameter = config.text("parameter")
        self._first = config.integer("first")
        self._pages_max = config.integer("pages_max")
        if (self._next is not None) != (self._by in ("next", "cursor")):
            raise InvalidConfig(
                "next: is required with `by: next` and `by: cursor`, and not allowed otherwise"
            )
        for expression in (self._next, self._items):
            if expression is not None and expression.program.names:
                name = expression.program.names[0]
                raise InvalidConfig(
                    f"{expression.field}: can refer only to the page body, not to ${name}"
                )

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request for the first page."""
        path = self._head.path(document, context.names)
        if self._by == "page":
            path = _set_query_parameter(path, self._parameter, str(self._first))
        return Request(
            f"GET {path}",
            {
                "method": "GET",
                "path": path,
                "headers": self._head.headers(document, context.names),
                "content": None,
                "redirects": False,
                "now_ms": context.names.now_ms,
            },
        )

    async def perform(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Return the items of all pages in order; never return a partial list."""
        names = Names(now_ms=request.body["now_ms"])
        path, size = request.body["path"], 0
        all_items: list[Any] = []
        for number in range(1, self._pages_max + 1):
            page_request = Request(f"GET {path}", {**request.body, "path": path})
            headers, content = await _fetch_page(client, page_request, call)
            size += len(content)
            if size > _BYTES_MAX:
                raise _limit_error(
                    f"the pages total more than {_BYTES_MAX} bytes", "response_bytes_max"
                )
            body = await parse_body_async(content, headers)
            items = await self._extract_items(body, names)
            all_items += items
            if self._by == "page":
                next_number = str(self._first + number)
                next_path = (
                    _set_query_parameter(path, self._parameter, next_number) if items else None
                )
            else:
                next_path = await self._next_path(client, path, headers, body=body, names=names)
            if next_path is None:
                return Reply(tuple(all_items), f"{number} pages, {len(all_items)} documents")
            path = next_path
        raise _limit_error(
            f"the list has more than {self._pages_max} pages (pages_max)", "pages_max"
        )

    async def _extract_items(self, body: Any, names: Names) -> list[Any]:
        if self._items is None:
            if not isinstance(body, list):
                raise data_error(
                    "items: the page is not a list; set `items` to the expression that selects it"
                )
            return body
        items = await _evaluate(self._items, body, names)
        if items is NOTHING or items is None:
            hint = "use $list(...) to treat a missing value as an empty list"
            raise data_error(
                f"items: {self._items.source} returned no value; {hint}", field="items"
            )
        return items if isinstance(items, list) else [items]

    async def _next_path(
        self, client: Http, path: str, headers: Mapping[str, str], *, body: Any, names: Names
    ) -> str | None:
        """Return the path of the next page, or None after the last page."""
        if self._next is None:
            address = _next_link(headers.get("link", ""))
            return None if address is None else _relative_path(client.base_url, path, address)
        next_value = await _evaluate(self._next, body, names)
        if next_value is NOTHING or next_value is None or next_value is False or next_value == "":
            return None
        if isinstance(next_value, bool) or not isinstance(next_value, str | int):
            raise data_error(
                f"next: must return a string, got {format_value(next_value)}", field="next"
            )
        if self._by == "next":
            return _relative_path(client.base_url, path, str(next_value))
        return _set_query_parameter(path, self._parameter, str(next_value))


async def _fetch_page(
    client: Http, request: Request, call: CallContext
) -> tuple[Mapping[str, str], bytes]:
    status, headers, content = await client.send(request.body, call)
    if status not in range(200, 300):
        raise status_error(request, status, headers, content or b"")
    if content is None:
        limit_text = f"{client.response_bytes_max} bytes (response_bytes_max)"
        raise _limit_error(
            f"{request.target}: the page is larger than {limit_text}", "response_bytes_max"
        )
    return headers, content


async def _evaluate(expression: Expression, body: Any, names: Names) -> Any:
    """Evaluate in a thread, so that a large page does not block the event loop."""
    if not isinstance(body, dict | list):
        raise data_error(
            f"{expression.field}: the page is not a JSON object or array", field=expression.field
        )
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


def _relative_path(base_url: str, path: str, address: str) -> str:
    """Return a next-page URL as a path under `base_url`.

    Raises `StepError` for any URL outside it. Otherwise a response could direct the connection's
    credential to another server.
    """
    base = urlsplit(base_url)
    try:
        resolved = urlsplit(urldefrag(urljoin(base_url + path, address)).url)
        is_same_origin = _origin(resolved) == _origin(base)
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


def _origin(parts: SplitResult) -> tuple[str, str | None, int | None]:
    return parts.scheme, parts.hostname, parts.port or _PORTS.get(parts.scheme)


def _limit_error(message: str, code: str) -> StepError:
    return StepError(message, error_class=ErrorClass.LIMIT, error_code=code)
