"""`molecule console` proxies to mock nodes over TLS, and keeps the credential to itself."""

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

import httpx2
import pytest
from aiohttp import web

from molecule.cli.console import proxy, upstream
from molecule.client.context_file import Context
from molecule.rpc.pki import certificates
from tests.adapters.gateway.conftest import Authority

TOKEN = "mol_the-credential"


@dataclass
class Node:
    url: str = ""
    failure: str = ""
    requests: list[tuple[str, str, str]] = field(default_factory=list)
    killed: asyncio.Event = field(default_factory=asyncio.Event)
    runner: web.ServerRunner = field(init=False)

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        credential = request.headers.get("authorization", "")
        self.requests.append((request.method, request.raw_path, credential))
        if self.failure == "frozen":
            await self.killed.wait()
        if self.failure == "draining":
            return web.json_response({"code": "draining", "definite": True}, status=503)
        if request.path == "/api/v1/events":
            stream = web.StreamResponse(headers={"content-type": "text/event-stream"})
            await stream.prepare(request)
            await stream.write(b"data: first\n\n")
            await self.killed.wait()
        if self.failure == "crash" or self.killed.is_set():
            request.transport.abort()
        return web.json_response({"node": self.url, "body": await request.text()})


@pytest.fixture
async def nodes(authority: Authority) -> AsyncIterator[list[Node]]:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(authority.files.certificate, authority.files.key)
    started = [Node(), Node()]
    for node in started:
        node.runner = web.ServerRunner(web.Server(node.handle), shutdown_timeout=0.1)
        await node.runner.setup()
        await web.TCPSite(node.runner, "127.0.0.1", 0, ssl_context=tls).start()
        node.url = f"https://127.0.0.1:{node.runner.addresses[0][1]}"
    yield started
    for node in started:
        node.killed.set()
        await node.runner.cleanup()


@contextlib.asynccontextmanager
async def signed_in(context: Context, links: list[str]) -> AsyncIterator[httpx2.AsyncClient]:
    async with proxy.serving(lambda: context, on_new_link=links.append) as link:
        links.append(link)
        base_url = link.partition("/open")[0]
        async with httpx2.AsyncClient(base_url=base_url, trust_env=False, verify=False) as client:
            await client.get(link)
            yield client


@pytest.fixture
def links() -> list[str]:
    return []


@pytest.fixture
async def browser(
    nodes: list[Node], authority: Authority, links: list[str]
) -> AsyncIterator[httpx2.AsyncClient]:
    context = Context(
        "test", tuple(node.url for node in nodes), authority.folder / "ca.pem", None, bearer=TOKEN
    )
    async with signed_in(context, links) as client:
        yield client


async def test_only_api_requests_carry_the_credential(browser, nodes) -> None:
    assert (await browser.put("/api/v1/tables/a%2Fb?x=%26", content="1")).json()["body"] == "1"
    await browser.get("/executions")
    assert nodes[0].requests == [
        ("PUT", "/api/v1/tables/a%2Fb?x=%26", f"Bearer {TOKEN}"),
        ("GET", "/executions", ""),
    ]
    assert TOKEN not in str(browser.cookies)


async def test_a_signed_in_browser_learns_a_live_address(browser, nodes, authority) -> None:
    nodes[0].failure = "crash"
    await browser.get("/api/v1/cluster")
    node = (await browser.get("/api/v1/auth/methods")).json()["node"]
    assert node == {"url": nodes[1].url, "ca_file": str(authority.folder / "ca.pem")}
    browser.cookies.clear()
    assert (await browser.get("/api/v1/auth/methods")).json()["node"] is None


async def test_the_link_works_once(browser, nodes, links) -> None:
    browser.cookies.clear()
    for link in (links[0], "/open?code=", "/open?code=é"):
        assert "set-cookie" not in (await browser.get(link)).headers
    assert (await browser.get("/api/v1/cluster")).status_code == 401
    assert not nodes[0].requests


@pytest.mark.parametrize(
    ("path", "headers", "status"),
    [
        ("/api/v1/cluster", {"host": "rebound.example"}, 403),
        ("/api/v1/cluster", {"origin": "http://127.0.0.1:1"}, 403),
        ("/api/v1/cluster", {"sec-fetch-site": "same-site"}, 403),
        ("/in/orders", {}, 404),
        ("/%69n/orders", {}, 404),
        ("/api/v1/%2e%2e/%2e%2e/in/orders", {}, 404),
    ],
)
async def test_refused_requests_reach_no_node(browser, nodes, path, headers, status) -> None:
    for method in ("GET", "POST"):
        assert (await browser.request(method, path, headers=headers)).status_code == status
    assert not nodes[0].requests


async def test_signing_out_leaves_the_cli_signed_in(browser, nodes, links) -> None:
    cookies = httpx2.Cookies(browser.cookies)
    await browser.post("/api/v1/auth/logout")
    browser.cookies = cookies
    assert (await browser.get("/api/v1/auth/methods")).json()["signed_in"] is False
    assert not nodes[0].requests
    await browser.get(links[1])
    assert (await browser.get("/api/v1/cluster")).status_code == 200


@pytest.mark.parametrize(
    ("method", "failure"),
    [("GET", "crash"), ("GET", "frozen"), ("POST", "stopped"), ("POST", "draining")],
)
async def test_a_request_that_is_safe_to_repeat_moves_on(
    browser, nodes, method, failure, monkeypatch
) -> None:
    await browser.request(method, "/api/v1/cluster")
    nodes[0].failure = failure
    if failure == "stopped":
        await next(iter(nodes[0].runner.sites)).stop()
    if failure == "frozen":
        monkeypatch.setattr(upstream, "_PROBE_AFTER_S", 0.05)
        monkeypatch.setattr(upstream, "_PROBE_TIMEOUT_S", 0.5)
    assert (await browser.request(method, "/api/v1/cluster")).json()["node"] == nodes[1].url


@pytest.mark.parametrize("method", ["POST", "PUT", "DELETE"])
async def test_a_change_with_an_unknown_outcome_is_not_repeated(browser, nodes, method) -> None:
    nodes[0].failure = "crash"
    problem = (await browser.request(method, "/api/v1/executions")).json()
    assert (problem["code"], problem["definite"]) == ("outcome_unknown", False)
    assert [len(node.requests) for node in nodes] == [1, 0]


async def test_events_are_streamed_until_the_node_dies(browser, nodes) -> None:
    async with browser.stream("GET", "/api/v1/events") as response:
        async for chunk in response.aiter_bytes():
            assert chunk == b"data: first\n\n"
            nodes[0].killed.set()
    assert (await browser.get("/api/v1/cluster")).json()["node"] == nodes[1].url


async def test_a_node_of_another_ca_gets_nothing(nodes, tmp_path) -> None:
    (tmp_path / "ca.pem").write_bytes(certificates.create_authority("other").certificate_pem)
    context = Context("test", (nodes[0].url,), tmp_path / "ca.pem", None, bearer=TOKEN)
    async with signed_in(context, []) as browser:
        problem = (await browser.get("/api/v1/cluster")).json()
    assert "the certificate is not trusted" in problem["detail"]
    assert not nodes[0].requests
