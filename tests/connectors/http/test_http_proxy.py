"""The `http` and `object` connectors through a real forward proxy (tinyproxy)."""

import asyncio
import json
import os
import ssl
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from aiohttp import web

from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.sdk.testing import make_client, run_operation
from tests.connectors import certificates
from tests.connectors.programs import running
from tests.ports import free_port

pytestmark = pytest.mark.server
PASSWORD = "proxy-secret-1"
SECRETS = {"env:TEST_PROXY_PASSWORD": PASSWORD, "env:TEST_WRONG_PASSWORD": "wrong-secret-2"}
POST = "{type: http.request, connection: api, method: POST, path: /orders}"


@pytest.fixture(autouse=True)
def _no_proxy_variables(monkeypatch):
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)


@pytest.fixture
async def site(tmp_path):
    """A target on a plain and a TLS port, and a proxy that tunnels only to the TLS port."""
    files = certificates.create_files(tmp_path)
    seen = []

    async def respond(request):
        seen.append(request)
        if "list-type" in request.query:
            return web.Response(text="<ListBucketResult/>")
        return web.json_response({"access_token": "token-12345678"})

    app = web.Application()
    app.router.add_route("*", "/{rest:.*}", respond)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.certificate, files.key)
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
    (_, plain), (_, secure) = runner.addresses

    def arguments(folder, port):
        (folder / "proxy.conf").write_text(
            f"Port {port}\nListen 127.0.0.1\nConnectPort {secure}\nBasicAuth ada {PASSWORD}\n"
            f'LogFile "{folder}/proxy.log"\nLogLevel Connect\nMaxClients 20\nTimeout 60\n'
        )
        return ["-d", "-c", str(folder / "proxy.conf")]

    async def accepts(port):
        _, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.close()
        return True

    async with running("tinyproxy", "tinyproxy", arguments, accepts) as proxy:
        yield SimpleNamespace(
            http=f"http://127.0.0.1:{plain}",
            https=f"https://127.0.0.1:{secure}",
            proxy=f"127.0.0.1:{proxy.port}",
            log=(proxy.folder / "proxy.log").read_text,
            ca=str(files.ca),
            seen=seen,
        )
    await runner.cleanup()


@asynccontextmanager
async def connected(site, base_url, **settings):
    client = make_client(
        "http", json.dumps({"base_url": base_url, "ca": site.ca, **settings}), SECRETS
    )
    await client.open()
    try:
        yield client
    finally:
        await client.close()


def login(site, credential="env:TEST_PROXY_PASSWORD"):
    return {"proxy": f"http://ada@{site.proxy}", "proxy_credential": credential}


@pytest.mark.parametrize(("scheme", "logged"), [("http", "POST http://"), ("https", "CONNECT 127")])
async def test_a_step_and_its_token_request_use_the_proxy(site, scheme, logged):
    url = getattr(site, scheme)
    oauth2 = {
        "auth": {"type": "oauth2.client_credentials", "client": "shop"},
        "credential": "env:TEST_WRONG_PASSWORD",
        "token_url": f"{url}/token",
    }
    async with connected(site, url, **login(site), **oauth2) as client:
        await run_operation(client, POST, {"id": 1})
    assert [request.path for request in site.seen] == ["/token", "/orders"]
    assert site.log().count(logged) == 2
    assert not any("Proxy-Authorization" in request.headers for request in site.seen)


@pytest.mark.parametrize("scheme", ["http", "https"])
async def test_a_demand_to_log_in_is_a_permanent_proxy_error(site, scheme):
    async with connected(site, getattr(site, scheme), proxy=f"http://{site.proxy}") as client:
        with pytest.raises(StepError, match=r"407.*user and password") as raised:
            await run_operation(client, POST, {})
        with pytest.raises(StepError, match="the proxy"):
            await client.test()
    assert (raised.value.error_class, raised.value.error_code) == (ErrorClass.PERMANENT, "proxy")
    assert site.proxy in raised.value.message
    assert not site.seen


async def test_a_wrong_password_is_reported_without_the_password(site):
    async with connected(site, site.https, **login(site, "env:TEST_WRONG_PASSWORD")) as client:
        with pytest.raises(StepError, match="user and password") as raised:
            await run_operation(client, POST, {})
    assert "wrong-secret" not in raised.value.message


async def test_a_forbidden_tunnel_is_a_permanent_error(site):
    async with connected(site, site.http.replace("http", "https"), **login(site)) as client:
        with pytest.raises(StepError, match=r"403.*allow the target") as raised:
            await run_operation(client, POST, {})
    assert raised.value.error_class is ErrorClass.PERMANENT


async def test_an_unreachable_proxy_is_a_definite_error(site):
    async with connected(site, site.https, proxy=f"http://127.0.0.1:{free_port()}") as client:
        with pytest.raises(StepError, match=r"the proxy 127\.0\.0\.1:\d+ refused") as raised:
            await run_operation(client, POST, {})
    assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE


async def test_the_environment_proxy_is_used_unless_the_target_is_loopback(site, monkeypatch):
    monkeypatch.setenv("HTTP_PROXY", f"http://ada:{PASSWORD}@{site.proxy}")
    async with connected(site, site.http) as client:
        await run_operation(client, POST, {})
    assert "Via" not in site.seen[0].headers
    # The test has only loopback targets, so treat this one as remote.
    monkeypatch.setattr("ipaddress.IPv4Address.is_loopback", False)
    for settings in ({}, {"proxy": "none"}):
        async with connected(site, site.http, **settings) as client:
            await run_operation(client, POST, {})
    assert ["Via" in request.headers for request in site.seen] == [False, True, False]


async def test_object_storage_uses_the_same_settings_and_variables(site, monkeypatch):
    async def is_proxied(**proxy):
        bucket = {"url": "s3://lake", "endpoint": site.http, "tls": "off", "anonymous": True}
        client = make_client("object", json.dumps(bucket | proxy), SECRETS)
        await client.open()
        await client.test()
        await client.close()
        return "Via" in site.seen.pop().headers

    assert await is_proxied(**login(site))
    monkeypatch.setenv("HTTP_PROXY", f"http://ada:{PASSWORD}@{site.proxy}")
    assert not await is_proxied(proxy="none")
    assert not await is_proxied()
    monkeypatch.setattr("ipaddress.IPv4Address.is_loopback", False)
    assert await is_proxied()


@pytest.mark.parametrize(
    "settings",
    [
        {"proxy": "http://ada:hunter22@proxy:3128"},
        {"proxy": "socks5://proxy:1080"},
        {"proxy": "http://proxy:port"},
        {"proxy": "http://proxy:3128", "proxy_credential": "env:TEST_PROXY_PASSWORD"},
    ],
)
def test_bad_proxy_settings_are_refused_without_quoting_them(settings):
    with pytest.raises(InvalidConfig, match="proxy") as raised:
        make_client("http", json.dumps({"base_url": "https://api.example", **settings}))
    assert "hunter22" not in raised.value.message
