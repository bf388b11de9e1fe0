"""Iceberg tables in SeaweedFS and its REST catalog, behind a gateway with logins and faults."""

import random
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio
from aiohttp.test_utils import RawTestServer

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.sdk import testing
from molecule.sdk.warehouses import DELETED
from tests.connectors import certificates, seaweedfs_server
from tests.connectors.iceberg.catalog_gateways import (
    CLIENT_SECRET,
    BigLake,
    Gateway,
    Glue,
    Horizon,
    Polaris,
)
from tests.connectors.iceberg_lakes import Lake, new_lake, opened, rest_settings
from tests.connectors.iceberg_races import Races
from tests.connectors.seaweedfs_server import Server

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

WRITE = "{type: iceberg.write, connection: lake, table: %s, mode: append}"
READ = "{type: iceberg.read, connection: lake, table: %s}"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Server]:
    async with seaweedfs_server.running(iceberg=True) as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def lake(server: Server) -> AsyncIterator[Lake]:
    async with new_lake(rest_settings(server)) as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def gateway(request: pytest.FixtureRequest, server: Server) -> AsyncIterator[Gateway]:
    found = getattr(request, "param", Gateway)(server)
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


@pytest.mark.parametrize("gateway", [Glue], indirect=True)
async def test_glue(gateway: Glue, lake: Lake, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    settings = rest_settings(
        gateway.server, catalog_auth="sigv4", region="us-east-1", warehouse="1"
    )
    settings |= {"client_id": seaweedfs_server.KEY, "catalog_credential": "env:S3_SECRET"}
    with monkeypatch.context() as patch:
        for name in ("PROFILE", "ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN"):
            patch.setenv(f"AWS_{name}", "of-the-machine")
        async with opened(settings | {"catalog": gateway.url}) as lake.client:
            assert await lake.write("merge", {"id": [1]}, "key")
            assert not await lake.write("merge", {"id": [1]}, "key")
    assert lake.rows() == [(1,)]
    gateway.overrides = {"uri": gateway.server.catalog}
    async with opened(settings | {"catalog": gateway.url}) as client:
        with pytest.raises(StepError, match="if you trust that address"):
            await client.test()


@pytest.mark.parametrize("gateway", [Polaris], indirect=True)
async def test_polaris_with_vended_credentials(gateway: Polaris, lake: Lake) -> None:
    async with gateway.client(CLIENT_SECRET, client_id="m") as client:
        with pytest.raises(StepError, match="set `scope`, such as PRINCIPAL_ROLE:ALL"):
            await client.test()
    login = {"client_id": "m", "scope": "PRINCIPAL_ROLE:ALL", "catalog_credential": "login"}
    settings = rest_settings(
        gateway.server, access_key=None, credential=None, vended_credentials=True, **login
    )
    async with opened(settings | {"catalog": gateway.url}, login=CLIENT_SECRET) as lake.client:
        assert lake.client._storage.bucket.access.is_anonymous
        assert "namespaces in the catalog" in await lake.client.test()
        await lake.write("append", {"id": [1]})
        gateway.expired_grants = 1
        await lake.write("merge", {"id": [1, 2]})
        gateway.expired_grants = 99
        with pytest.raises(StepError, match="access denied"):
            await lake.write("append", {"id": [9]})
    gateway.grants = 0
    async with gateway.client(CLIENT_SECRET, **login) as lake.client:
        await lake.write("append", {"id": [3]})
    assert (lake.rows(), gateway.grants) == ([(1,), (2,), (3,)], 0)


async def test_missing_vended_credentials_are_reported(gateway: Gateway, lake: Lake) -> None:
    async with gateway.client(vended_credentials=True) as lake.client:
        with pytest.raises(StepError, match="vends no credentials"):
            await lake.write("append", {"id": [1]})


@pytest.mark.parametrize("gateway", [Horizon], indirect=True)
async def test_horizon(gateway: Horizon) -> None:
    async with gateway.client("pat", catalog_auth="oauth2", scope="session:role:R") as client:
        assert "namespaces in the catalog" in await client.test()


@pytest.mark.parametrize("gateway", [BigLake], indirect=True)
async def test_biglake(gateway: BigLake) -> None:
    settings = {
        "catalog_auth": "google",
        "token_url": f"{gateway.url}/v1/oauth/tokens",
        "catalog_headers": {"x-goog-user-project": "sales"},
    }
    async with gateway.client(gateway.key_file, **settings) as client:
        assert "namespaces in the catalog" in await client.test()
    async with gateway.client("a token", **settings) as client:
        with pytest.raises(StepError, match="JSON key file"):
            await client.test()
    assert gateway.logins == 1


async def test_a_catalog_cannot_change_the_login_or_hide_snapshots(
    gateway: Gateway, lake: Lake
) -> None:
    gateway.overrides = {
        "auth": {"type": "custom", "impl": "no.such.Class"},
        "py-io-impl": "no.such.Class",
        "snapshot-loading-mode": "refs",
    }
    async with gateway.client() as lake.client:
        await lake.write("append", {"id": [1]})
    assert lake.rows() == [(1,)]
    assert not any("snapshots=" in each for each in gateway.requests)
