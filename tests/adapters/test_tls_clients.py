"""Every TLS client accepts a private CA that the strict checks of Python 3.13 reject."""

import asyncio
import ipaddress
import ssl
import threading
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

import httpx2
import pytest
import requests
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from molecule.cli.authoring.connectors import description_source
from molecule.hybrid.link import dialler
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.model.settings.vault_settings import VaultSettings
from molecule.node.access.oidc.provider_http import ProviderHttp
from molecule.support import tls_client
from molecule.telemetry import otlp_session
from molecule.vault.vault_client import VaultClient
from tests.tidy.source import sources

BODY = b'{"data": {"data": {"a": "1"}}}'


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", str(len(BODY)))
        self.end_headers()
        self.wfile.write(BODY)

    def log_message(self, *_):
        pass


def issue(subject, key, extension):
    """Return a certificate without key usage or key identifiers."""
    name, issuer = (x509.Name.from_rfc4514_string(f"CN={one}") for one in (subject, "ca"))
    dates = datetime(2020, 1, 1, tzinfo=UTC), datetime(2099, 1, 1, tzinfo=UTC)
    builder = x509.CertificateBuilder(issuer, name, key.public_key(), len(subject), *dates)
    signed = builder.add_extension(extension, critical=True).sign(key, hashes.SHA256())
    return signed.public_bytes(serialization.Encoding.PEM)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder, key = tmp_path_factory.mktemp("tls"), ec.generate_private_key(ec.SECP256R1())
    address = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
    key_pem = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (folder / "ca.pem").write_bytes(issue("ca", key, x509.BasicConstraints(True, None)))
    (folder / "server.pem").write_bytes(issue("server", key, address) + key_pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "server.pem")
    with HTTPServer(("127.0.0.1", 0), Handler) as http:
        http.socket = context.wrap_socket(http.socket, server_side=True)
        thread = threading.Thread(target=http.serve_forever, args=(0.01,))
        thread.start()
        yield SimpleNamespace(
            url=f"https://127.0.0.1:{http.server_port}", ca=str(folder / "ca.pem")
        )
        http.shutdown()
        thread.join()


@pytest.fixture(autouse=True)
def strict_defaults(monkeypatch):
    """Give every Python version the defaults of 3.13."""

    def strict(create):
        def create_strict(*arguments, **options):
            context = create(*arguments, **options)
            context.verify_flags |= ssl.VERIFY_X509_STRICT
            return context

        return create_strict

    for module, name in ((ssl, "create_default_context"), (otlp_session, "create_urllib3_context")):
        monkeypatch.setattr(module, name, strict(getattr(module, name)))
    monkeypatch.setenv("no_proxy", "127.0.0.1")


def test_only_the_strict_checks_are_off(server):
    def get(context, url=server.url):
        return httpx2.get(url, verify=context, trust_env=False).content

    assert get(tls_client.create_context(server.ca)) == BODY
    for context, url in (
        (ssl.create_default_context(cafile=server.ca), server.url),
        (tls_client.create_context(), server.url),
        (tls_client.create_context(server.ca), server.url.replace("127.0.0.1", "localhost")),
    ):
        with pytest.raises(httpx2.ConnectError, match="CERTIFICATE_VERIFY_FAILED"):
            get(context, url)


def test_vault(server, tmp_path):
    (token := tmp_path / "token").write_text("t")
    settings = VaultSettings(address=server.url, ca=server.ca, token_file=str(token))
    assert VaultClient(settings).read_secret("s") == {"a": "1"}


async def test_oidc(server):
    http = ProviderHttp(OidcSettings(issuer=server.url, client_id="m", ca=server.ca))
    assert "data" in await http.get_metadata(server.url)


async def test_the_proxy_of_a_site(server, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", server.ca)
    reader, writer = await dialler._connect_to_proxy(SimpleNamespace(url=server.url))
    writer.write(b"GET / HTTP/1.0\r\n\r\n")
    assert b" 200 " in await asyncio.wait_for(reader.readline(), 60)
    writer.close()


def test_connector_import(server, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", server.ca)
    assert description_source.load(server.url, fetch_references=False).content == BODY


def test_trace_export(server):
    with otlp_session.create_session() as session:
        assert session.get(server.url, verify=server.ca).content == BODY
    with otlp_session.create_session() as session, pytest.raises(requests.exceptions.SSLError):
        session.get(server.url)


def test_no_other_module_creates_a_default_context():
    users = [one.path for one in sources("molecule") if "create_default_context" in one.text]
    assert users == ["molecule/support/tls_client.py"]
