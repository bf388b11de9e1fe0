"""Fixtures that serve a gateway over TLS in this process, with a fake node process behind it."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

import httpx2
import pytest

from molecule.api import server as api_server
from molecule.api.application import build
from molecule.config import Limits, TlsFiles
from molecule.rpc.pki import certificates
from tests.fakes.gateway_service import TOKEN, FakeGatewayService
from tests.ports import free_ports


@dataclass(frozen=True)
class Authority:
    """The files of a development CA and of one gateway certificate."""

    folder: Path
    files: TlsFiles

    def trust(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.files.ca)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        return context


@pytest.fixture(scope="session")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    folder = tmp_path_factory.mktemp("tls")
    pair = certificates.create_authority("test")
    certificates.write(pair, folder / "ca.pem", folder / "ca.key")
    front = certificates.issue_gateway(
        pair, cluster="test", name="n1", addresses=["127.0.0.1", "localhost"]
    )
    certificates.write(front, folder / "gateway.pem", folder / "gateway.key")
    files = TlsFiles(
        ca=str(folder / "ca.pem"),
        certificate=str(folder / "gateway.pem"),
        key=str(folder / "gateway.key"),
    )
    return Authority(folder, files)


@pytest.fixture
def node_client() -> FakeGatewayService:
    return FakeGatewayService()


@pytest.fixture
def limits() -> Limits:
    return Limits()


@pytest.fixture
async def port(
    node_client: FakeGatewayService, limits: Limits, authority: Authority
) -> AsyncIterator[int]:
    context = api_server.tls_context(authority.files, setting="http_tls")
    listening = api_server.bind("127.0.0.1:0", setting="http")
    server = api_server.create_server(build(node_client, limits), context, limits=limits)
    async with asyncio.TaskGroup() as group:
        group.create_task(server.serve(sockets=[listening]))
        yield listening.getsockname()[1]
        server.stop()


@pytest.fixture
async def http(port: int, authority: Authority) -> AsyncIterator[httpx2.AsyncClient]:
    async with httpx2.AsyncClient(
        base_url=f"https://127.0.0.1:{port}",
        verify=authority.trust(),
        trust_env=False,
        headers={"authorization": f"Bearer {TOKEN}"},
    ) as client:
        yield client


@pytest.fixture
def free_port() -> int:
    return free_ports(1)[0]
