"""OAuth2 tokens and client certificates of `http`, against real servers on free ports."""

import asyncio
import base64
import json
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from molecule.component.http.hmac_signatures import Signature
from molecule.component.http.listener_protocols import RawRequest
from molecule.connector_base.http.connector import Http
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError, Unauthenticated
from molecule.rpc.pki import certificates
from tests.components.builders import Fence, a_client, performed

SECRETS = {"env:WORD": "a/secret+word"}
AUTH = {"type": "oauth2.client_credentials", "client": "shop", "scope": "orders"}
POST = "{type: http.request, connection: desk, method: POST, path: /late}"


@dataclass
class Site:
    """A token server and what it guards: takes the tokens that it gave and has not taken back."""

    url: str = ""
    asked: list[dict[str, str]] = field(default_factory=list)
    queries: list[str] = field(default_factory=list)
    media_types: list[str] = field(default_factory=list)
    headers: list[str] = field(default_factory=list)
    valid: set[str] = field(default_factory=set)
    applied: list[str] = field(default_factory=list)
    status: int = 200
    said: dict[str, Any] = field(default_factory=lambda: {"expires_in": "3600"})
    takes_back: bool = False
    """No token that it gives holds for a moment."""
    came: list[RawRequest] = field(default_factory=list)
    hold: asyncio.Event = field(default_factory=asyncio.Event)

    async def token(self, request: web.Request) -> web.Response:
        self.media_types.append(request.content_type)
        is_json = request.content_type == "application/json"
        form = await (request.json() if is_json else request.post())
        self.queries.append(request.query_string)
        self.asked.append({name: str(value) for name, value in form.items()})
        self.headers.append(request.headers.get("Authorization", ""))
        await self.hold.wait()
        if self.status != 200:
            return web.json_response(self.said, status=self.status)
        token = f"t{len(self.asked)}"
        self.valid.add(token)
        return web.json_response({"access_token": token, "token_type": "Bearer", **self.said})

    async def late(self, request: web.Request) -> web.Response:
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        if token not in self.valid or self.takes_back:
            return web.json_response({"said": f"no to {token}"}, status=401)
        self.applied.append(token)
        return web.json_response({"ok": True})

    async def heard(self, request: web.Request) -> web.Response:
        headers = {name.lower(): text for name, text in request.headers.items()}
        self.came.append(RawRequest(headers, await request.read()))
        return web.json_response({})


@asynccontextmanager
async def a_site(tls: ssl.SSLContext | None = None) -> AsyncIterator[Site]:
    site = Site()
    site.hold.set()
    app = web.Application()
    app.router.add_post("/token", site.token)
    app.router.add_route("*", "/late", site.late)
    app.router.add_post("/heard", site.heard)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    listening = web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls)
    await listening.start()
    assert isinstance(listening._server, asyncio.Server)
    port = listening._server.sockets[0].getsockname()[1]
    site.url = f"{'https' if tls else 'http'}://127.0.0.1:{port}"
    try:
        yield site
    finally:
        site.hold.set()
        await runner.cleanup()


@asynccontextmanager
async def a_desk(
    site: Site, secrets: dict[str, str] = SECRETS, **settings: Any
) -> AsyncIterator[Http]:
    known = {"base_url": site.url, "token_url": f"{site.url}/token", "credential": "env:WORD"}
    given = {**known, "auth": AUTH, **settings}
    written = json.dumps({name: value for name, value in given.items() if value is not None})
    made: Http = a_client("http", written, secrets)
    await made.open()
    yield made
    await made.close()


@pytest.mark.parametrize(
    ("form", "media_type"),
    [("json", "application/json"), ("form", "application/x-www-form-urlencoded")],
)
async def test_the_client_secret_is_sent_in_the_chosen_body(form: str, media_type: str) -> None:
    async with a_site() as site, a_desk(site, auth={**AUTH, "as": form}) as desk:
        await performed(desk, POST, {})
        client = {"client_id": "shop", "client_secret": "a/secret+word"}
        assert site.asked == [{"grant_type": "client_credentials", "scope": "orders", **client}]
        assert (site.media_types, site.headers, site.applied) == ([media_type], [""], ["t1"])


async def test_one_token_serves_all_calls_of_a_connection() -> None:
    async with a_site() as site, a_desk(site) as desk:
        await asyncio.gather(*(performed(desk, POST, {"n": n}) for n in range(5)))
        assert site.applied == ["t1"] * 5
        assert site.asked == [{"grant_type": "client_credentials", "scope": "orders"}]
        pair = base64.b64decode(site.headers[0].removeprefix("Basic ")).decode()
        assert pair == "shop:a%2Fsecret%2Bword"


async def test_a_token_url_keeps_its_query() -> None:
    async with a_site() as site, a_desk(site, token_url=f"{site.url}/token?p=sign_in") as desk:
        await performed(desk, POST, {})
        assert (site.queries, site.applied) == (["p=sign_in"], ["t1"])


async def test_client_and_secret_may_stand_in_the_form() -> None:
    auth = {**AUTH, "as": "form", "audience": "desk"}
    async with a_site() as site, a_desk(site, auth=auth) as desk:
        await performed(desk, POST, {})
        (asked,) = site.asked
        assert asked.items() >= {"client_secret": "a/secret+word", "audience": "desk"}.items()
        assert site.headers == [""]


async def test_a_token_that_is_refused_is_renewed_once_and_the_write_sent_again() -> None:
    async with a_site() as site, a_desk(site) as desk:
        await performed(desk, POST, {})
        site.valid.clear()
        fence = Fence()
        await performed(desk, POST, {}, fence=fence)
        assert (site.applied, fence.asked) == (["t1", "t2"], 2)
        site.takes_back = True
        with pytest.raises(StepError, match="POST /late -> 401") as raised:
            await performed(desk, POST, {})
        assert raised.value.error_class is ErrorClass.PERMANENT
        assert len(site.asked) == 3


async def test_a_token_echoed_by_the_target_is_redacted(tmp_path: Path) -> None:
    async with a_site() as site, a_desk(site) as desk:
        site.said, site.takes_back = {"access_token": "opaque-1234567"}, True
        with pytest.raises(StepError, match=r"no to \[token\]"):
            await performed(desk, POST, {})
        files = a_client("file", f"{{root: {tmp_path}}}")
        await files.open()
        get = "{type: http.download, connection: desk, path: /late, to_connection: f, to: a}"
        with pytest.raises(StepError, match=r"no to \[token\]"):
            await performed((desk, files), get, {})
        await files.close()


async def test_a_token_is_renewed_ahead_and_serves_to_its_end_while_that_fails() -> None:
    async with a_site() as site, a_desk(site) as desk:
        await performed(desk, POST, {})
        tokens = desk._tokens
        assert tokens is not None
        assert tokens._token is not None
        assert tokens._token.expires_at - tokens._token.renew_at == pytest.approx(60)
        now = asyncio.get_running_loop().time()
        tokens._token = replace(tokens._token, renew_at=now)
        site.status = 503
        await performed(desk, POST, {})
        assert (site.applied, len(site.asked)) == (["t1", "t1"], 2)
        tokens._token = replace(tokens._token, renew_at=now, expires_at=now)
        with pytest.raises(StepError, match="responded with 503") as raised:
            await performed(desk, POST, {})
        assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
        site.status = 200
        await performed(desk, POST, {})
        assert site.applied[2:] == ["t4"]


@pytest.mark.parametrize(
    ("status", "said", "told"),
    [
        (401, {"error": "invalid_client", "error_description": "a/secret+word"}, "invalid_client"),
        (400, {"error": "a/secret+word"}, "no token"),
        (200, {"access_token": "a b"}, "no token"),
    ],
)
async def test_without_a_token_nothing_is_sent_and_no_secret_is_told(
    status: int, said: dict[str, str], told: str
) -> None:
    async with a_site() as site, a_desk(site) as desk:
        site.status, site.said = status, said
        fence = Fence()
        with pytest.raises(StepError, match=f"responded with {status}: {told}$") as raised:
            await performed(desk, POST, {}, fence=fence)
        assert raised.value.error_class is ErrorClass.PERMANENT
        assert fence.asked == 0
        assert "secret" not in f"{raised.value}{raised.value.facts}"


async def test_a_token_server_that_is_away_or_slow_is_definite() -> None:
    async with a_site() as site:
        async with a_desk(site, token_url="http://127.0.0.1:1/token") as desk:
            with pytest.raises(StepError, match="refused the connection") as raised:
                await performed(desk, POST, {})
            assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
        async with a_desk(site) as desk:
            site.hold.clear()
            with pytest.raises(
                StepError, match="timed out waiting for an access token, before sending"
            ) as raised:
                await performed(desk, POST, {}, timeout_s=0.2)
            assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
            site.hold.set()
            await performed(desk, POST, {})
    assert len(site.applied) == 1


@pytest.mark.parametrize(
    ("settings", "told"),
    [
        ({"token_url": None}, "requires a token_url"),
        ({"credential": None}, "requires a credential"),
        ({"auth": {"type": "bearer"}}, "token_url: applies only to auth of type"),
        ({"auth": {"type": "oauth2.client_credentials"}}, "auth.client is missing"),
        (
            {"auth": {**AUTH, "as": "query"}},
            "auth.as: must be header, form, json or private_key_jwt",
        ),
        ({"auth": {"type": "api_key", "as": "form"}}, "auth.as: must be user"),
        ({"auth": {"type": "api_key", "as": "user", "header": "K"}}, "auth.header: has no effect"),
        ({"token_url": "https://shop:word@id"}, "token_url: must be"),
        ({"token_url": "https://id/token?client_secret=x"}, "the query has the secret"),
        ({"base_url": "https://desk/?v=2"}, "or a query string"),
    ],
)
def test_settings_that_make_no_sense_are_refused(settings: dict[str, Any], told: str) -> None:
    known = {"base_url": "https://desk", "token_url": "https://id", "credential": "env:WORD"}
    given = {**known, "auth": AUTH, **settings}
    with pytest.raises(InvalidConfig, match=told):
        a_client("http", json.dumps({name: each for name, each in given.items() if each}))


@pytest.mark.parametrize("timestamp", ["", "x-signed-at"])
async def test_a_signed_request_passes_the_signature_check_of_a_listener(timestamp: str) -> None:
    auth = {"type": "hmac", "signature": "X-Signature", "prefix": "sha256=", "timestamp": timestamp}
    async with a_site() as site, a_desk(site, auth=auth, token_url=None) as desk:
        await performed(desk, POST.replace("/late", "/heard"), {"n": 1})
    (came,) = site.came
    signature = Signature("x-signature", prefix="sha256=", timestamp=timestamp)
    now_ms = int(came.headers.get("x-signed-at", 0)) * 1000
    assert came.body == b'{"n":1}'
    signature.check(came, [b"a/secret+word"], now_ms=now_ms, tolerance_ms=0)
    assert ("x-signed-at" in came.headers) == bool(timestamp)


async def test_method_and_path_can_be_signed() -> None:
    signed = "{:method} {:path} {body}"
    auth = {"type": "hmac", "signature": "x-signature", "signed": signed}
    async with a_site() as site, a_desk(site, auth=auth, token_url=None) as desk:
        await performed(desk, POST.replace("/late", "/heard?a=b%20c"), {"n": 1})
    (came,) = site.came
    signature = Signature("x-signature", signed=signed)
    for path in ("/heard?a=b%20c", "/heard?a=d"):
        asked = RawRequest({**came.headers, ":method": "POST", ":path": path}, came.body)
        with nullcontext() if "b%20c" in path else pytest.raises(Unauthenticated):
            signature.check(asked, [b"a/secret+word"], now_ms=0, tolerance_ms=0)


@pytest.mark.parametrize(
    ("more", "told"),
    [
        ({}, "auth.signature is missing"),
        ({"signature": "x-s", "encoding": "octal"}, "auth.encoding: must be"),
        (
            {"signature": "x-s", "signed": "{x-id}{body}"},
            "the timestamp is the only header that can be signed",
        ),
        ({"signature": "x-s", "header": "x"}, "unknown field header"),
    ],
)
def test_a_signature_that_could_not_be_made_is_refused(more: dict[str, str], told: str) -> None:
    auth = {"type": "hmac", **more}
    settings = {"base_url": "https://desk", "credential": "env:WORD", "auth": auth}
    with pytest.raises(InvalidConfig, match=told):
        a_client("http", json.dumps(settings))


@pytest.mark.parametrize("word", ["ca", "ca_file"])
async def test_a_client_shows_its_certificate_to_a_server_that_asks(
    tmp_path: Path, word: str
) -> None:
    authority = certificates.create_authority("tests")
    (tmp_path / "ca.pem").write_bytes(authority.certificate_pem)
    server = certificates.issue_gateway(
        authority, cluster="tests", name="desk", addresses=("127.0.0.1",)
    )
    certificates.write(server, tmp_path / "server.pem", tmp_path / "server.key")
    mine = certificates.issue_node(authority, cluster="tests", node="shop")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=str(tmp_path / "ca.pem"))
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.load_cert_chain(tmp_path / "server.pem", tmp_path / "server.key")
    secrets = {**SECRETS, "file:me": (mine.certificate_pem + mine.key_pem).decode()}
    trust: dict[str, Any] = {word: str(tmp_path / "ca.pem")}
    async with a_site(tls) as site:
        plain: dict[str, Any] = {"auth": {"type": "bearer"}, "token_url": None}
        async with a_desk(site, **trust, **plain) as desk:
            with pytest.raises(StepError):
                await performed(desk, POST, {})
        async with a_desk(site, secrets, certificate="file:me", **trust) as desk:
            await performed(desk, POST, {})
    assert site.applied == ["t1"]


async def test_a_certificate_without_its_key_is_refused_and_not_repeated() -> None:
    settings = '{base_url: "https://desk", certificate: "env:WORD"}'
    with pytest.raises(InvalidConfig, match="certificate: must contain") as raised:
        await a_client("http", settings, SECRETS).open()
    assert "secret" not in raised.value.message
