"""The HTTPS port shows new certificates while it is open, and says when its own has expired."""

import asyncio
import hashlib
import ssl
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509

from molecule.api import server as api_server
from molecule.api.application import build
from molecule.api.certificate_reloader import CertificateReloader
from molecule.config import Limits, TlsFiles
from molecule.rpc.pki import certificates
from molecule.rpc.pki.certificates import KeyPair
from tests.fakes.gateway_service import FakeGatewayService

CA = certificates.create_authority("test")


def issued(**term: datetime) -> KeyPair:
    return certificates.issue_gateway(
        CA, cluster="test", name="n1", addresses=["127.0.0.1"], now=term.get("now")
    )


@pytest.fixture
def files(tmp_path: Path) -> TlsFiles:
    certificates.write(issued(), tmp_path / "c", tmp_path / "k")
    return TlsFiles(ca="unused", certificate=str(tmp_path / "c"), key=str(tmp_path / "k"))


def live(
    files: TlsFiles, now_s: Callable[[], float] | None = None
) -> tuple[CertificateReloader, ssl.SSLContext]:
    context = api_server.tls_context(files, setting="http_tls")
    return CertificateReloader(files, context, **({"now_s": now_s} if now_s else {})), context


async def test_a_new_certificate_is_shown_without_a_restart_and_open_connections_live_on(
    files: TlsFiles,
) -> None:
    certificate, context = live(files)
    listening = api_server.bind("127.0.0.1:0", setting="http")
    port = listening.getsockname()[1]
    server = api_server.create_server(
        build(FakeGatewayService(), Limits()), context, limits=Limits()
    )
    trust = ssl.create_default_context(cadata=CA.certificate_pem.decode())

    async def shown() -> tuple[asyncio.StreamReader, asyncio.StreamWriter, str]:
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=trust)
        der = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
        return reader, writer, hashlib.sha256(der).hexdigest()

    async with asyncio.TaskGroup() as group:
        group.create_task(server.serve(sockets=[listening]))
        reader, writer, first = await shown()
        renewed = issued()
        certificates.write(renewed, Path(files.certificate), Path(files.key))
        assert certificate.reload()
        assert not certificate.reload(), "nothing changed since"
        _, other, second = await shown()
        assert first != second == certificates.fingerprint(renewed.certificate_pem)
        writer.write(b"GET /livez HTTP/1.1\r\nhost: n1\r\n\r\n")
        assert (await reader.readline()).startswith(b"HTTP/1.1 200")
        for each in (writer, other):
            each.close()
        server.stop()


def test_a_certificate_whose_key_is_not_there_yet_is_not_taken(files: TlsFiles) -> None:
    certificate, _ = live(files)
    renewed = issued()
    Path(files.certificate).write_bytes(renewed.certificate_pem)
    assert not certificate.reload()
    Path(files.key).unlink()
    assert not certificate.reload()
    Path(files.key).write_bytes(renewed.key_pem)
    assert certificate.reload()


def test_an_expired_certificate_is_told_with_what_to_do_until_there_is_a_new_one(
    files: TlsFiles,
) -> None:
    now = datetime.now(UTC) + timedelta(days=91)
    times = iter([now - timedelta(days=2), now, now])
    certificate, _ = live(files, lambda: next(times).timestamp())
    assert certificate.expiry_message() == ""
    result = certificate.expiry_message()
    assert result.startswith(f"certificates_expired: {files.certificate} expired at 20")
    assert "molecule ca issue --offline --config" in result
    certificates.write(issued(now=now), Path(files.certificate), Path(files.key))
    assert certificate.reload()
    assert certificate.expiry_message() == ""


@pytest.mark.parametrize("year", [1998, 2049, 2050, 2300])  # From 2050, years have four digits.
def test_the_expiry_is_that_of_the_first_certificate_in_the_file(
    files: TlsFiles, year: int
) -> None:
    pair = issued(now=datetime(year, 1, 2, 3, 4, 5, tzinfo=UTC))
    expires = x509.load_pem_x509_certificate(pair.certificate_pem).not_valid_after_utc
    bundle = b"Bag Attributes\n" + pair.key_pem + pair.certificate_pem + CA.certificate_pem
    Path(files.certificate).write_bytes(bundle.replace(b"\n", b"\r\n"))
    Path(files.key).write_bytes(pair.key_pem)
    certificate, _ = live(files, iter([expires.timestamp() - 1, expires.timestamp()]).__next__)
    assert certificate.expiry_message() == ""
    assert f"expired at {expires:%Y-%m-%d %H:%M:%S}Z" in certificate.expiry_message()
