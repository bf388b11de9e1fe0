"""Iceberg tables in SeaweedFS and its REST catalog, behind a gateway with logins and faults."""

import random
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.sdk import testing
from molecule.sdk.warehouses import DELETED
from tests.connectors import certificates, seaweedfs_server
from tests.connectors.iceberg_lakes import Lake, new_lake, opened, rest_settings
from tests.connectors.iceberg_races import Races
from tests.connectors.seaweedfs_server import Server

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

WRITE = "{type: iceberg.write, connection: lake, table: %s, mode: append}"
READ = "{type: iceberg.read, connection: lake, table: %s}"
CLIENT_SECRET = "a:client&secret"


class Gateway:
    def __init__(self, server: Server) -> None:
        self.server = server
        self.url = ""
        self.token = "first-token"
        self.logins = 0
        self.overrides: dict[str, str] = {}
        self.commit_status = 0
        """The status that replaces the response to the next commit, after it is applied."""

    def client(self, secret: str = "first-token", **more: Any) -> Any:
        settings = rest_settings(self.server, catalog_credential="login")
        return opened(settings | {"catalog": self.url} | more, login=secret)

    async def handle(self, request: web.BaseRequest) -> web.Response:
        if request.path == "/v1/oauth/tokens":
            self.logins += 1
            form = await request.post()
            if form["client_secret"] != CLIENT_SECRET or "Authorization" in request.headers:
                return web.json_response({"error": "invalid_client"}, status=401)
            return web.json_response({"access_token": self.token, "token_type": "bearer"})
        if request.headers.get("Authorization") != f"Bearer {self.token}":
            return web.Response(status=401)
        if request.path == "/v1/config":
            return web.json_response({"defaults": {}, "overrides": self.overrides})
        url, body = self.server.catalog + request.path_qs, await request.read()
        async with aiohttp.request(request.method, url, data=body) as response:
            if b"add-snapshot" in body and (status := self.commit_status):
                self.commit_status = 0
                return web.Response(status=status)
            return web.Response(status=response.status, body=await response.read())


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Server]:
    async with seaweedfs_server.running(iceberg=True) as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def lake(server: Server) -> AsyncIterator[Lake]:
    async with new_lake(rest_settings(server)) as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def gateway(server: Server) -> AsyncIterator[Gateway]:
    found = Gateway(server)
    async with RawTestServer(found.handle) as listener:
        found.url = str(listener.make_url(""))
        yield found


class TestRaces(Races):
    pass


class TestIceberg(testing.Conformance):
    connectors = ("iceberg",)

    async def round_trip(self, lake: Lake) -> AsyncIterator[testing.RoundTrip]:
        numbers = {f"n{index}": [value] for index, value in enumerate(testing.SAMPLE_NUMBERS)}
        await lake.write(
            "append", {"text": [testing.SAMPLE_TEXT], "bytes": [testing.SAMPLE_BYTES], **numbers}
        )
        (row,) = (await testing.run_operation(lake.client, READ % lake.name, {})).values
        await testing.run_operation(lake.client, WRITE % lake.name, row)
        yield testing.RoundTrip(*lake.rows())

    async def refusal(self, server: Server, lake: Lake) -> AsyncIterator[testing.Refusal]:
        async with opened(rest_settings(server, access_key=seaweedfs_server.READER)) as client:
            attempt = testing.run_operation(client, WRITE % lake.name, {"id": 1})
            yield testing.Refusal(attempt, "Access Denied")

    async def step_login(self, gateway: Gateway) -> AsyncIterator[testing.RejectedLogin]:
        for more in ({}, {"client_id": "molecule"}):
            async with gateway.client("wrong-word", **more) as client:
                attempt = testing.run_operation(client, WRITE % "t", {"id": 1})
                yield testing.RejectedLogin(attempt, lambda: gateway.logins, "wrong-word")


async def test_an_expired_access_token_is_renewed(gateway: Gateway, lake: Lake) -> None:
    async with gateway.client(CLIENT_SECRET, client_id="molecule") as lake.client:
        assert "namespaces in the catalog" in await lake.client.test()
        gateway.token = "second-token"
        await lake.write("append", {"id": [1]})
    assert (lake.rows(), gateway.logins) == ([(1,)], 2)


async def test_a_commit_whose_response_is_lost_happens_once(gateway: Gateway, lake: Lake) -> None:
    async with gateway.client() as lake.client:
        gateway.commit_status = 409
        assert not await lake.write("append", {"id": [1]})
        gateway.commit_status = 504
        with pytest.raises(StepError) as caught:
            await lake.write("append", {"id": [2]}, "key")
        assert caught.value.error_class is ErrorClass.TRANSIENT_UNKNOWN
        assert not await lake.write("append", {"id": [2]}, "key")
    assert lake.rows() == [(1,), (2,)]


async def test_the_token_goes_only_to_the_configured_catalog(gateway: Gateway) -> None:
    gateway.overrides = {"uri": gateway.server.catalog}
    async with gateway.client() as client:
        with pytest.raises(StepError, match="if you trust that address"):
            await client.test()


async def test_the_catalogs_certificate_is_verified(gateway: Gateway, tmp_path: Path) -> None:
    files = certificates.create_files(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.certificate, files.key)
    listener = RawTestServer(gateway.handle)
    await listener.start_server(ssl=context)
    async with listener:
        gateway.url = str(listener.make_url(""))
        async with gateway.client(ca=str(files.ca)) as client:
            assert "namespaces in the catalog" in await client.test()
        async with gateway.client(ca=str(files.other_ca)) as client:
            with pytest.raises(StepError, match="is not trusted"):
                await client.test()


async def test_catalog_requests_use_the_proxy(gateway: Gateway, tmp_path: Path) -> None:
    settings = {"url": str(tmp_path), "catalog": gateway.server.catalog, "tls": "off"}
    async with opened(settings | {"proxy": gateway.url}) as client:
        with pytest.raises(StepError, match="responded with 401"):
            await client.test()


async def test_a_table_outside_the_url_is_refused(gateway: Gateway, lake: Lake) -> None:
    async with gateway.client(url="s3://warehouse/def") as lake.client:
        with pytest.raises(StepError, match="outside s3://warehouse/def; set"):
            await lake.write("append", {"id": [1]})


async def test_large_files_in_a_bucket_with_sqlite(server: Server, tmp_path: Path) -> None:
    settings = {"url": "s3://lake/in", "catalog": f"sqlite:///{tmp_path}/tables.db"}
    large = random.Random(1).randbytes(1_500_000)
    async with new_lake(rest_settings(server) | settings) as lake:
        await lake.write("append", {"id": [1, 2], "v": [large, b""]})
        await lake.write("merge", {"id": [2], "v": [b""], DELETED: [True]})
        assert (await lake.maintain())["deleted_files"] == 3
        assert lake.rows() == [(1, large)]
