"""No connector sends data to a server whose certificate is for another host."""

import asyncio
import json
import re
import ssl
from pathlib import Path

import pytest

from molecule.model.errors import StepError
from molecule.rpc.pki import certificates
from tests.components.builders import a_client

SECRETS = {"env:WORD": "s3cret-word"}
INFO = (
    b'INFO {"server_id":"a","version":"2.10.0","max_payload":1048576,"tls_required":true,'
    b'"headers":true,"host":"h","port":1,"proto":1}\r\n'
)
SERVERS = {
    "redis": ("redis", "url: 'rediss://u@{at}'", ()),
    "amqp": ("amqp", "url: 'amqps://u@{at}'", ()),
    "amqp1": ("amqp1", "url: 'amqps://u@{at}'", ()),
    "mqtt": ("mqtt", "url: 'mqtts://u@{at}'", ()),
    "kafka": ("kafka", "servers: ['{at}'], user: u", ()),
    "nats": ("nats", "servers: ['{at}'], user: u", (INFO, 0)),
    "smtp": ("mail", "smtp: 'smtps://u@{at}'", ()),
    "imap": ("mail", "imap: 'imaps://u@{at}'", ()),
    "ftp": ("ftp", "host: 127.0.0.1, port: {port}, user: u", (b"220 hi\r\n", 10, b"234 go\r\n")),
    "postgresql": ("sql", "url: 'postgresql://u@{at}/d'", (b"", 8, b"S")),
    "oracle": ("sql", "url: 'oracle://u@{at}/d'", ()),
}
"""Connector, settings, and what is said in clear text before TLS: texts, and bytes to be read."""


@pytest.mark.parametrize("form", ["path", "text"])
@pytest.mark.parametrize("name", list(SERVERS))
async def test_a_certificate_of_another_name_is_refused(
    name: str, form: str, tmp_path: Path
) -> None:
    if name == "oracle":
        pytest.importorskip("oracledb", reason="the extra oracle is not installed")
    authority = certificates.create_authority("tests")
    issued = certificates.issue_gateway(
        authority, cluster="tests", name="server", addresses=("other.example.com",)
    )
    files = [tmp_path / part for part in ("server.pem", "server.key", "ca.pem")]
    certificates.write(issued, files[0], files[1])
    files[2].write_bytes(authority.certificate_pem)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(files[0], files[1])
    type_, settings, greeting = SERVERS[name]
    shaken: list[bool] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            for part in greeting:
                if isinstance(part, int):
                    await reader.readexactly(part)
                else:
                    writer.write(part)
            await writer.start_tls(tls)
            shaken.append(bool(await reader.read(1)))
        except OSError:
            shaken.append(False)
        finally:
            writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with server:
        port = server.sockets[0].getsockname()[1]
        written = settings.format(at=f"127.0.0.1:{port}", port=port)
        ca = files[2] if form == "path" else json.dumps(files[2].read_text())
        client = a_client(type_, f"{{{written}, password: 'env:WORD', ca: {ca}}}", SECRETS)
        await client.open()
        try:
            with pytest.raises(StepError) as raised:
                await client.test()
        finally:
            await client.close()
    assert raised.value.error_code == "certificate"
    assert re.search("not valid for|does not match", raised.value.message)
    assert not any(shaken)
