"""`http.paginate` against a real server that gives pages, breaks in the middle or never ends."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Any

import pytest
from aiohttp import web

from molecule.connector_base.http.connector import Http
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StaleToken, StepError
from tests.components.builders import Fence, a_client, a_step, performed
from tests.components.faults import faults_of

LINK = "{type: http.paginate, connection: d, path: /link, query: {of: '${of}'}}"
NEXT = "{type: http.paginate, connection: d, path: /next, by: next, next: more.at, items: list}"
CURSOR = (
    "{type: http.paginate, connection: d, path: '/cursor?size=2', by: cursor, parameter: after, "
    "next: cursor, items: list}"
)
PAGE = "{type: http.paginate, connection: d, path: /page, by: page, first: 0}"
OFFSET = "{type: http.paginate, connection: d, path: /page, by: offset}"
ITEMS = [{"n": n} for n in range(5)]


@dataclass
class Shelf:
    """Five items, two on a page."""

    url: str = ""
    asked: list[str] = field(default_factory=list)
    posted: list[tuple[str, Any]] = field(default_factory=list)
    """The idempotency key and the body of each POST."""
    links: list[str] = field(default_factory=list)
    """Sent as they are with each page of /odd."""
    breaks: list[Any] = field(default_factory=list)
    """What happens at the next requests for another page than the first: a status, or a reset."""

    async def answer(self, request: web.Request) -> web.StreamResponse:
        self.asked.append(request.raw_path)
        query = request.query
        if request.method == "POST":
            body = await request.json()
            self.posted.append((request.headers["Idempotency-Key"], body))
            query = {**query, **body.get("variables", {})}
        at = int(
            query.get("after")
            or query.get("at")
            or query.get("offset")
            or 2 * int(query.get("page", 0))
        )
        if at and self.breaks:
            status = self.breaks.pop(0)
            if status == "reset" and request.transport is not None:
                request.transport.abort()
            return web.json_response([], status=503 if status == "reset" else status)
        items, more = ITEMS[at : at + 2], at + 2 if at + 2 < len(ITEMS) else None
        match request.path.removeprefix("/v1"):
            case "/link":
                last = ("Link", f'<{self.url}/v1/link?at=4>; title="next"; rel=last')
                following = ("Link", f'</v1/link?of=x&at={more}>; rel="prefetch next"')
                return web.json_response(items, headers=[following, last] if more else [last])
            case "/next":
                return web.json_response({"list": items, "more": {"at": more and f"?at={more}"}})
            case "/cursor":
                return web.json_response({"list": items, "cursor": more})
            case "/odd":
                return web.json_response(items, headers=[("Link", link) for link in self.links])
            case "/endless":
                return web.json_response([1], headers={"Link": "<?page=1>; rel=next"})
        return web.json_response(items)


@pytest.fixture
async def shelf() -> AsyncIterator[Shelf]:
    found = Shelf()
    app = web.Application()
    app.router.add_route("*", "/{rest:.*}", found.answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    assert isinstance(site._server, asyncio.Server)
    found.url = f"http://127.0.0.1:{site._server.sockets[0].getsockname()[1]}"
    yield found
    await runner.cleanup()


@pytest.fixture
async def client(shelf: Shelf) -> AsyncIterator[Http]:
    made: Http = a_client("http", f'{{base_url: "{shelf.url}/v1", response_bytes_max: 500}}')
    await made.open()
    yield made
    await made.close()


@pytest.mark.parametrize(
    ("config", "asked"),
    [
        (LINK, ["/link?of=x", "/link?of=x&at=2", "/link?of=x&at=4"]),
        (NEXT, ["/next", "/next?at=2", "/next?at=4"]),
        (CURSOR, ["/cursor?size=2", "/cursor?size=2&after=2", "/cursor?size=2&after=4"]),
        (PAGE, ["/page?page=0", "/page?page=1", "/page?page=2", "/page?page=3"]),
        (OFFSET, [f"/page?offset={offset}" for offset in (0, 1, 2, 3, 4)]),
        (
            OFFSET.replace("/page", "/cursor, items: list, more: cursor != null"),
            [f"/cursor?offset={offset}" for offset in (0, 1, 2, 3)],
        ),
        (
            OFFSET.replace("/page", "/page, method: POST, parameter_in: query"),
            [f"/page?offset={offset}" for offset in (0, 1, 2, 3, 4)],
        ),
    ],
)
async def test_the_items_of_all_pages_become_documents(
    shelf: Shelf, client: Http, config: str, asked: list[str]
) -> None:
    step = a_step(config)
    assert (step.effect, step.component.default_output) == (Effect.PURE, "replace")
    assert (await performed(client, config, {"of": "x"})).values == tuple(ITEMS)
    assert shelf.asked == [f"/v1{path}" for path in asked]


@pytest.mark.parametrize(
    ("breaks", "error_class"),
    [
        (503, ErrorClass.TRANSIENT_DEFINITE),
        (500, ErrorClass.TRANSIENT_UNKNOWN),
        (404, ErrorClass.PERMANENT),
        ("reset", ErrorClass.TRANSIENT_UNKNOWN),
    ],
)
async def test_a_service_that_breaks_in_the_middle_gives_nothing_until_it_is_asked_again(
    shelf: Shelf, client: Http, breaks: Any, error_class: ErrorClass
) -> None:
    shelf.breaks = [breaks] * 2 if breaks == "reset" else [breaks]  # the library asks once more
    with pytest.raises(StepError) as raised:
        await performed(client, CURSOR, {})
    assert raised.value.error_class is error_class
    shelf.breaks.clear()
    assert (await performed(client, CURSOR, {})).values == tuple(ITEMS)


async def test_a_post_sends_the_cursor_in_its_body_under_a_key_per_page(shelf, client):
    config = CURSOR.replace(
        "parameter: after",
        "method: POST, parameter: variables.after, body: {variables: {of: '${of}'}}",
    )
    assert (await performed(client, config, {"of": "x"}, key="k")).values == tuple(ITEMS)
    assert shelf.posted == [
        ("k", {"variables": {"of": "x"}}),
        ("k.page2", {"variables": {"of": "x", "after": 2}}),
        ("k.page3", {"variables": {"of": "x", "after": 4}}),
    ]


async def test_a_service_that_always_has_more_ends_at_the_bound(shelf: Shelf, client: Http) -> None:
    config = "{type: http.paginate, connection: d, path: /endless, pages_max: 7}"
    with pytest.raises(StepError, match=r"7 pages \(pages_max\)") as raised:
        await performed(client, config, {})
    assert (raised.value.error_class, raised.value.error_code) == (ErrorClass.LIMIT, "pages_max")
    assert len(shelf.asked) == 7


@pytest.mark.parametrize(
    "address",
    [
        "http://elsewhere.invalid/v1/odd",
        "//elsewhere.invalid/v1/odd",
        "/v2/odd",
        "/v10/odd",
        "../v2",
        "http://[odd/",
        "file:///etc/passwd",
    ],
)
async def test_a_next_page_outside_of_the_connection_is_not_asked_for(
    shelf: Shelf, client: Http, address: str
) -> None:
    shelf.links = [f"<{address}>; rel=next"]
    with pytest.raises(StepError, match="outside the connection") as raised:
        await performed(client, LINK.replace("/link", "/odd"), {"of": "x"})
    assert raised.value.error_class is ErrorClass.PERMANENT
    assert len(shelf.asked) == 1


async def test_a_next_page_cannot_climb_by_an_encoded_way(shelf: Shelf, client: Http) -> None:
    shelf.links = ["</v1/%2e%2e/v2>; rel=next"]
    with pytest.raises(StepError, match=r"must not contain `.` or `..` segments"):
        await performed(client, LINK.replace("/link", "/odd"), {"of": "x"})


@pytest.mark.parametrize(
    ("config", "told"),
    [
        (NEXT.replace("items: list", "items: lost"), "lost returned no value"),
        (NEXT.replace(", items: list", ""), "the page is not a list"),
        (NEXT.replace("more.at", "more"), "must return a string"),
        (NEXT.replace("more.at", "true"), "must return a string"),
    ],
)
async def test_a_page_that_is_not_as_it_should_be_is_a_data_error(
    client: Http, config: str, told: str
) -> None:
    with pytest.raises(StepError, match=told) as raised:
        await performed(client, config, {})
    assert raised.value.error_class is ErrorClass.DATA


async def test_pages_are_bounded_in_size_together(
    shelf: Shelf, client: Http, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.connector_base.http.paginate._BYTES_MAX", 30)
    with pytest.raises(StepError, match="total more than 30 bytes") as raised:
        await performed(client, PAGE, {})
    assert raised.value.error_class is ErrorClass.LIMIT
    assert len(shelf.asked) == 2


async def test_the_fence_is_asked_before_each_page(shelf: Shelf, client: Http) -> None:
    class Falls(Fence):
        def __call__(self) -> None:
            self.down = self.asked == 2
            super().__call__()

    with pytest.raises(StaleToken):
        await performed(client, PAGE, {}, fence=Falls())
    assert len(shelf.asked) == 2


@pytest.mark.parametrize(
    ("more", "told"),
    [
        ("by: next", "next: is required with"),
        ("body: {a: 1}", "must be POST"),
        ("next: a", "next: is required with"),
        ("items: $parent.a", "can refer only to the page body, not to $parent"),
    ],
)
def test_settings_that_make_no_sense_are_found_before_anything_runs(more: str, told: str) -> None:
    faults = faults_of(f"{{id: it, type: http.paginate, connection: d, {more}}}")
    assert any(told in fault for fault in faults), faults
