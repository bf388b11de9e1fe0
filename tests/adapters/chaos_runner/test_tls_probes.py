"""What confirms a fault of certificates can be absent: a good one is shown, trusted and let in."""

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from chaos.runner import tls_probes
from molecule.cli.local.cluster_folder import HOST
from molecule.rpc.pki import certificates
from tests.ports import free_port

AUTHORITY = certificates.create_authority("local")


def a_node(folder: Path, *, age_days: int = 0) -> Path:
    """A folder with the certificate of a node that was made so long ago."""
    made_at = datetime.now(UTC) - timedelta(days=age_days)
    pair = certificates.issue_node(
        AUTHORITY, cluster="local", node="n1", addresses=[HOST], now=made_at
    )
    folder.mkdir()
    certificates.write(pair, folder / "node.pem", folder / "node.key")
    return folder


def trust() -> ssl.SSLContext:
    """Of a caller."""
    return ssl.create_default_context(cadata=AUTHORITY.certificate_pem.decode())


@contextlib.asynccontextmanager
async def port(folder: Path) -> AsyncIterator[str]:
    """The address of one that demands a certificate and speaks first, as an internal port does."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "node.pem", folder / "node.key")
    context.load_verify_locations(cadata=AUTHORITY.certificate_pem.decode())
    context.verify_mode = ssl.CERT_REQUIRED

    def greet(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"hello")
        writer.close()

    async with await asyncio.start_server(greet, HOST, 0, ssl=context) as server:
        yield f"{HOST}:{server.sockets[0].getsockname()[1]}"


@pytest.mark.parametrize(("age_days", "objection"), [(0, ""), (91, "certificate has expired")])
async def test_a_port_shows_its_certificate_and_callers_object_once_it_has_expired(
    tmp_path: Path, age_days: int, objection: str
) -> None:
    node = a_node(tmp_path / "n1", age_days=age_days)

    async with port(node) as address:
        assert await tls_probes.presented_certificate(address) == (node / "node.pem").read_bytes()
        assert await tls_probes.verification_error(address, trust()) == objection


@pytest.mark.parametrize(("age_days", "is_let_in"), [(0, True), (91, False)])
async def test_a_port_lets_in_only_whose_certificate_is_good(
    tmp_path: Path, *, age_days: int, is_let_in: bool
) -> None:
    caller = tls_probes.node_client_context(a_node(tmp_path / "caller", age_days=age_days))

    async with port(a_node(tmp_path / "n1")) as address:
        assert await tls_probes.accepts_client(address, caller) is is_let_in


async def test_probes_of_a_closed_port_return_no_result(tmp_path: Path) -> None:
    address = f"{HOST}:{free_port()}"

    assert await tls_probes.presented_certificate(address) is None
    assert await tls_probes.verification_error(address, trust()) is None
    assert (
        await tls_probes.accepts_client(
            address, tls_probes.node_client_context(a_node(tmp_path / "n1"))
        )
        is None
    )
