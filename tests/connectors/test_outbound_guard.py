"""Outbound allow lists at connect time, against loopback servers that the tests start."""

import asyncio
import sqlite3
from contextlib import asynccontextmanager, closing
from dataclasses import replace
from functools import partial

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer as Server

from molecule.component.contract import CallContext
from molecule.component.network import Network
from molecule.component.registry import Component, discover
from molecule.config import Limits
from molecule.connector_base.support.outbound_guard import OutboundGuard, guard_of
from molecule.connectors.sql.dialects.sqlite._connection import SqliteFile
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import as_node
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.settings.outbound_list import OutboundList
from molecule.worker.security import outbound_check
from molecule.worker.security.credential_store import Credentials
from tests.fakes import schema_registry

LOOPBACK = ("127.0.0.1", "::1")


def connection(type_, **settings):
    registry = discover()
    component: Component = registry.connector(type_)
    reader = ValueReader(Findings("c.yaml", limit=9), registry.expressions, Limits())
    return Connection("c", component, reader.config(as_node(settings), component.spec.fields, ""))


def restricted(**entries):
    credentials = Credentials()
    credentials.outbound("prod").allowed = OutboundList.parse(entries)
    return credentials


@asynccontextmanager
async def server():
    async def handle(request):
        made.paths.append(request.path)
        if "to" in request.query:
            raise web.HTTPSeeOther(request.query["to"])
        return web.json_response({"access_token": "t"})

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handle)
    async with Server(app, host="127.0.0.1") as made:
        made.paths, made.url = [], f"http://127.0.0.1:{made.port}"
        yield made


@asynccontextmanager
async def http(credentials, **settings):
    client = connection("http", **settings).client(credentials.resolver("prod", "c"))

    async def send(path="/", method="GET"):
        deadline = asyncio.get_running_loop().time() + 30
        body = {"method": method, "path": path, "headers": {}, "content": None, "redirects": True}
        return (await client.send(body, CallContext(EffectKey("k"), 30, deadline, lambda: None)))[0]

    try:
        await client.open()
        yield send
    finally:
        await client.close()


async def refused(call, text):
    with pytest.raises(StepError, match=text) as raised:
        await call
    error = raised.value
    assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, "outbound_refused")


async def test_a_name_needs_its_loopback_range_also_on_an_open_connection():
    credentials = restricted(hosts=["localhost"])
    guard = credentials.outbound("prod")
    async with (
        server() as target,
        http(credentials, base_url=f"http://localhost:{target.port}") as send,
    ):
        await refused(send(), "localhost, which resolves to the loopback address")
        guard.allowed = OutboundList(hosts=("localhost", *LOOPBACK))
        assert await send("/allowed") == 200
        guard.allowed = OutboundList(hosts=("localhost",))
        await refused(send(method="POST"), "resolves to the loopback address")
        assert target.paths == ["/allowed"]


async def test_a_redirect_is_checked_and_a_redirected_write_is_in_doubt():
    async with server() as first, server() as second:
        credentials = restricted(hosts=LOOPBACK, ports=[str(first.port)])
        async with http(credentials, base_url=first.url) as send:
            await refused(send(f"/?to={second.url}"), f"allow prod --port {second.port}`")
            with pytest.raises(StepError, match="outbound allow list") as raised:
                await send(f"/?to={second.url}", "POST")
        assert raised.value.error_class is ErrorClass.TRANSIENT_UNKNOWN
        assert (len(first.paths), second.paths) == (2, [])


@pytest.mark.parametrize("field", ["proxy", "token_url"])
async def test_proxies_and_token_servers_are_checked(field, monkeypatch):
    monkeypatch.setenv("SHOP_KEY", "key")
    async with server() as target, server() as other:
        settings = {"base_url": target.url, field: other.url}
        if field == "token_url":
            auth = {"type": "oauth2.client_credentials", "client": "c"}
            settings |= {"auth": auth, "credential": "env:SHOP_KEY"}
        credentials = restricted(hosts=LOOPBACK, ports=[str(target.port)], secrets=["env:SHOP_*"])
        async with http(credentials, **settings) as send:
            await refused(send(), f"--port {other.port}")
        assert target.paths == other.paths == []


async def test_other_connectors_are_checked_with_their_resolved_addresses():
    redis = connection("redis", url="redis://localhost")
    guard = OutboundGuard("prod", OutboundList(hosts=("localhost",)))
    await refused(outbound_check.require(guard, redis), "resolves to the loopback address")
    guard.allowed = OutboundList(hosts=("localhost", *LOOPBACK))
    await outbound_check.require(guard, redis)


def test_node_secrets_are_refused_also_through_links(tmp_path):
    root = tmp_path / "shop"
    root.mkdir()
    (root / "own").write_text("own")
    (tmp_path / "other").write_text("other")
    (root / "link").symlink_to(tmp_path / "other")
    resolve = restricted(file_roots=[str(root)]).resolver("prod", "c")
    assert resolve(f"file:{root}/own") == "own"
    for reference in (f"file:{root}/link", f"file:{root}/../other", "env:PATH"):
        with pytest.raises(StepError, match="outbound allow list of prod"):
            resolve(reference)


def test_sqlite_attaches_only_files_under_a_root(tmp_path):
    guard = OutboundGuard("prod", OutboundList(file_roots=(f"{tmp_path}/a.db", f"{tmp_path}/b.db")))
    with closing(SqliteFile.guarded_by(guard)(f"{tmp_path}/a.db")) as database:
        database.execute(f"ATTACH '{tmp_path}/b.db' AS b")
        with pytest.raises(sqlite3.DatabaseError, match="not authorized"):
            database.execute(f"ATTACH '{tmp_path}/c.db' AS c")


@pytest.mark.parametrize(
    ("type_", "settings", "expected"),
    [
        ("amqp", {"url": "amqps://u@h/v", "ca": "/ca.pem"}, "h:5671 /ca.pem"),
        ("amqp1", {"url": "amqps://u@h"}, "h:5671"),
        ("data", {"credential": "env:KEY", "previous": "stored"}, "env:KEY"),
        ("file", {"root": "/srv"}, "/srv"),
        ("ftp", {"host": "h", "user": "u", "password": "file:/p"}, "/p h:21"),
        ("http", {"base_url": "https://h/v1", "proxy": "http://u@p:3128"}, "h:443 p:3128"),
        (
            "kafka",
            {"servers": ["a:1", "[fd00::1]:2"], "token_url": "https://t"},
            "a:1 fd00::1:2 t:443",
        ),
        ("mail", {"smtp": "smtp://u@s", "imap": "imaps://u@i"}, "s:587 i:993"),
        ("mqtt", {"url": "mqtts://h"}, "h:8883"),
        ("nats", {"servers": ["h:4222"]}, "h:4222"),
        ("object", {"url": "gs://b"}, "machine:identity storage.googleapis.com:443"),
        ("object", {"url": "s3://b", "endpoint": "https://e:9", "anonymous": True}, "e:9"),
        ("redis", {"url": "redis://primary", "sentinels": ["s:26379"]}, "s:26379"),
        ("sftp", {"host": "h", "user": "u", "known_hosts": "/k"}, "h:22 /k"),
        (
            "snowflake",
            {"account": "A-b", "user": "u", "database": "d"},
            "a-b.snowflakecomputing.com:443",
        ),
        (
            "iceberg",
            {
                "url": "s3://b",
                "endpoint": "https://h:9",
                "catalog": "https://c",
                "vended_credentials": True,
            },
            "h:9 c:443",
        ),
        ("delta", {"url": "s3://b", "endpoint": "https://h:9", "anonymous": True}, "h:9"),
        ("smb", {"root": r"\\H\share\in", "user": "u"}, "h:445"),
        ("smb", {"root": "smb://[fd00::1]/share", "user": "u", "port": 9}, "fd00::1:9"),
        ("sql", {"url": "sqlite:////srv/a.db"}, "/srv/a.db"),
        ("sql", {"url": "postgresql://u@h/d"}, "h:5432"),
    ],
)
def test_the_destinations_of_each_connector(type_, settings, expected):
    found = destinations.of_connection(connection(type_, **settings))
    assert [
        f"{one.name}:{one.port}" if one.port else one.name for one in found if one.kind != "store"
    ] == expected.split()


def test_an_iceberg_catalog_is_a_destination_with_its_own_secret():
    addresses = {"endpoint": "https://s", "catalog": "https://c", "token_url": "https://t"}
    lake = connection("iceberg", url="s3://b", **addresses, credential="a", catalog_credential="b")
    bound = [(name, one.name) for name, one in destinations.of_credentials(lake)]
    assert bound == [("a", "s"), ("b", "c"), ("b", "t")]
    assert [one.name for one in destinations.of_connection(lake)] == [
        "s",
        "c",
        "catalog=https://c endpoint=https://s url=s3://b/",
        "t",
    ]
    local = connection("iceberg", url="/lake", catalog="sqlite:////srv/c.db")
    assert [one.name for one in destinations.of_connection(local)] == ["/lake", "/srv/c.db"]


async def test_a_schema_registry_is_a_destination_with_its_own_secret():
    async with schema_registry.running() as registry:
        settings = {"servers": ["k:1"], "tls": "off", "registry_url": registry.url}
        kafka = connection("kafka", **settings, password="env:A", registry_credential="env:B")
        bound = [(name, one.name) for name, one in destinations.of_credentials(kafka)]
        assert bound == [("env:A", "k"), ("env:B", "127.0.0.1")]
        assert "127.0.0.1" in [one.name for one in destinations.of_connection(kafka)]

        credential = partial(str)
        credential.outbound = OutboundGuard("prod", OutboundList.parse({"hosts": ["k"]}))
        client = kafka.connector.make(connection("kafka", **settings).config, credential)
        await client.open()
        with pytest.raises(StepError, match="outbound"):
            await client.registry.count_subjects()
        await client.close()
        assert not registry.requests


@pytest.mark.parametrize("type_", ["http", "odata", "soap"])
async def test_the_lookup_is_left_to_a_client_that_checks_its_addresses(type_):
    guard = OutboundGuard("prod", OutboundList(hosts=("localhost",)))
    await outbound_check.require(guard, connection(type_, base_url="http://localhost"))


def plug_in_guard(credentials, network):
    """Return the guard that a worker gives to a connector with this declaration."""
    built = connection("mllp", url="mllps://127.0.0.1")
    connector = replace(built.connector, spec=replace(built.spec, network=network))
    return guard_of(credentials.client_resolver("prod", replace(built, connector=connector)))


async def get(guard, target, path, *, how="port", host="127.0.0.1"):
    if how == "socket":
        opening = asyncio.open_connection(sock=await guard.connect_socket(host, target.port))
    else:
        named = {"port": target.port} if how == "port" else {}
        opening = guard.connect(host, lambda at: asyncio.open_connection(at, target.port), **named)
    reader, writer = await opening
    with closing(writer):
        writer.write(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        await reader.read()


@pytest.mark.parametrize("how", ["port", "socket"])
async def test_a_declared_connector_reaches_only_the_allowed_names_and_ports(how):
    async with server() as listed, server() as other:
        credentials = restricted(hosts=LOOPBACK, ports=[str(listed.port)])
        guard = plug_in_guard(credentials, Network())
        await get(guard, listed, "/allowed", how=how)
        await refused(get(guard, other, "/port", how=how), f"--port {other.port}`")
        await refused(get(guard, listed, "/name", how=how, host="localhost"), "--host localhost")
        await refused(get(guard, other, "/unknown", how="no port"), "must pass `port=`")
        credentials.outbound("prod").allowed = OutboundList(hosts=LOOPBACK)
        await get(guard, other, "/any", how="no port")
        assert (listed.paths, other.paths) == (["/allowed"], ["/any"])


@pytest.mark.parametrize("how", ["port", "no port", "socket"])
@pytest.mark.parametrize("network", [None, Network(discovers=lambda _: ["data ports"])])
async def test_a_connector_with_unknown_destinations_reaches_other_ports(network, how):
    async with server() as listed, server() as other:
        credentials = restricted(hosts=LOOPBACK, ports=[str(listed.port)])
        await get(plug_in_guard(credentials, network), other, "/data", how=how)
        assert other.paths == ["/data"]
