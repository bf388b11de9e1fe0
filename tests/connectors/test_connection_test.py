"""`Connector.test`: what is seen of a target that is there, and the reason when it is not."""

import asyncio
import contextlib
import os
import socket
import sqlite3
import ssl
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from molecule.connector_base.support.unreachable import unreachable
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import a_client, performed
from tests.ports import free_port

SECRETS = {"env:KEY": "hunter2-hunter2", "env:BAD": "hunter2-hunter2"}


async def seen(type_: str, settings: str, **secrets: str) -> str:
    """What a fresh client tells of its target."""
    client: Any = a_client(type_, settings, SECRETS | secrets)
    await client.open()
    try:
        async with asyncio.timeout(60):
            return str(await client.test())
    finally:
        await client.close()


async def refusal(type_: str, settings: str, **secrets: str) -> tuple[str, str]:
    """Code and words of the reason; no secret is among them."""
    with pytest.raises(StepError) as raised:
        await seen(type_, settings, **secrets)
    assert "hunter2" not in f"{raised.value}{raised.value.facts}"
    return raised.value.error_code, raised.value.message


@asynccontextmanager
async def a_site(trust: ssl.SSLContext | None = None) -> AsyncIterator[int]:
    """Answers with the status that the path names."""

    async def answer(request: web.Request) -> web.Response:
        assert request.method in ("HEAD", "GET")
        return web.Response(status=int(request.path.strip("/") or 200))

    app = web.Application()
    app.router.add_route("*", "/{rest:.*}", answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    listening = socket.create_server(("127.0.0.1", 0))
    await web.SockSite(runner, listening, ssl_context=trust).start()
    try:
        yield listening.getsockname()[1]
    finally:
        await runner.cleanup()


async def test_any_answer_of_an_http_service_shows_that_it_is_there() -> None:
    async with a_site() as port:
        url = f"http://127.0.0.1:{port}"
        assert await seen("http", f'{{base_url: "{url}"}}') == f"responded with 200 to HEAD {url}"
        assert "responded with 404" in await seen("http", f'{{base_url: "{url}/404"}}')


@pytest.mark.parametrize("status", [403, 404, 405, 500])
async def test_an_error_status_passes_but_says_what_it_has_not_shown(status: int) -> None:
    async with a_site() as port:
        result = await seen("http", f'{{base_url: "http://127.0.0.1:{port}/{status}"}}')
    assert "is reachable, but this does not show that it accepts" in result
    assert result.startswith("warning: responded with 500") is (status == 500)


async def test_a_service_says_that_it_is_not_ready_or_does_not_know_the_credential() -> None:
    async with a_site() as port:
        base = f'base_url: "http://127.0.0.1:{port}'
        assert (await refusal("http", f'{{{base}/503"}}'))[0] == "not_ready"
        code, result = await refusal("http", f'{{{base}/401"}}')
        assert (code, "a credential is required" in result) == ("credential", True)
        known = 'auth: {type: bearer}, credential: "env:KEY"'
        code, result = await refusal("http", f'{{{base}/401", {known}}}')
        assert (code, "was rejected" in result) == ("credential", True)


async def test_each_reason_not_to_reach_a_service_is_told_apart() -> None:
    port = free_port()
    for host in ("127.0.0.1", "localhost"):
        code, result = await refusal("http", f'{{base_url: "http://{host}:{port}"}}')
        assert (code, f"{host}:{port}" in result) == ("refused", True)
    code, result = await refusal("http", '{base_url: "http://nobody.invalid"}')
    assert (code, "DNS" in result) == ("unknown_host", True)


async def test_a_certificate_that_nobody_trusts_is_the_reason(tmp_path: Path) -> None:
    async with a_site(_self_signed(tmp_path)) as port:
        settings = f'{{base_url: "https://127.0.0.1:{port}"}}'
        code, result = await refusal("http", settings)
        with pytest.raises(StepError) as raised:
            await _asked(settings)
    assert (code, "self-signed" in result) == ("certificate", True)
    assert raised.value.error_class is ErrorClass.PERMANENT, "no fault of the document"
    async with a_site() as port:
        code, _ = await refusal("http", f'{{base_url: "https://127.0.0.1:{port}"}}')
    assert code == "certificate", "it speaks no TLS at all"


async def test_a_sqlite_file_is_looked_at_and_never_made(tmp_path: Path) -> None:
    path = tmp_path / "late.db"
    settings = f'{{url: "sqlite:///{path}"}}'
    assert (await refusal("sql", settings))[0] == "storage"
    assert not path.exists()
    path.touch()
    assert await seen("sql", settings) == "SELECT 1 succeeded"
    path.write_bytes(b"flight,minutes\n" * 9)
    assert "not a SQLite database" in (await refusal("sql", settings))[1]


def _insert_from_another_process(path: Path, number: int) -> str:
    program = (
        "import sqlite3, sys; file = sqlite3.connect(sys.argv[1], timeout=0); "
        "file.execute('INSERT INTO t VALUES (?)', sys.argv[2:]); file.commit(); file.close()"
    )
    command = [sys.executable, "-c", program, str(path), str(number)]
    return subprocess.run(command, capture_output=True, text=True, check=False).stderr


async def test_a_sqlite_test_loses_no_commit_of_the_workers_other_connections(
    tmp_path: Path,
) -> None:
    """A process that sees no other's lock deletes the write-ahead log when it disconnects."""
    path = tmp_path / "late.db"
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as pooled:
        pooled.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t (n INTEGER)")
        await seen("sql", f'{{url: "sqlite:///{path}"}}')
        assert not _insert_from_another_process(path, 1)
        pooled.execute("INSERT INTO t VALUES (2)")
        assert not _insert_from_another_process(path, 3)

    with contextlib.closing(sqlite3.connect(path)) as reader:
        assert reader.execute("SELECT n FROM t").fetchall() == [(1,), (2,), (3,)]


async def test_a_sqlite_test_keeps_the_write_lock_of_a_running_step(tmp_path: Path) -> None:
    path = tmp_path / "late.db"
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as pooled:
        pooled.executescript("CREATE TABLE t (n INTEGER); BEGIN IMMEDIATE")
        await seen("sql", f'{{url: "sqlite:///{path}"}}')

        assert "database is locked" in _insert_from_another_process(path, 1)


async def test_a_folder_test_reports_its_permissions(tmp_path: Path) -> None:
    assert await seen("file", f"{{root: {tmp_path}}}") == f"{tmp_path} is readable and writable"
    assert (await refusal("file", f"{{root: {tmp_path}/none}}"))[0] == "not_found"
    (tmp_path / "file").touch()
    assert (await refusal("file", f"{{root: {tmp_path}/file}}"))[0] == "not_allowed"
    (tmp_path / "sealed").mkdir(mode=0o500)
    result = await seen("file", f"{{root: {tmp_path}/sealed}}")
    assert result.endswith("but not writable") == (os.geteuid() != 0), "root may write everywhere"


async def test_keys_are_read_as_they_are_written() -> None:
    assert await seen("data", '{credential: "env:KEY"}') == "the key can be read"
    both = '{credential: "env:KEY", previous: "env:BAD"}'
    assert await seen("data", both) == "both keys can be read"
    assert (await refusal("data", '{credential: "env:KEY", encoding: hex}'))[0] == "bad_key"
    pem = "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"
    assert (await refusal("data", '{credential: "env:KEY"}', **{"env:KEY": pem}))[0] == "bad_key"


def test_an_error_that_wraps_itself_ends() -> None:
    error = ValueError("odd")
    error.args = (error, "odd")
    found = unreachable(error, "desk:1")
    assert (found.error_code, found.message[:7]) == ("unreachable", "desk:1:")


async def _asked(settings: str) -> None:
    client = a_client("http", settings)
    await client.open()
    try:
        await performed(client, "{type: http.request, connection: c, method: GET, path: /}", {})
    finally:
        await client.close()


def _self_signed(folder: Path) -> ssl.SSLContext:
    import datetime as dt

    from cryptography import x509
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "127.0.0.1")])
    now = dt.datetime.now(dt.UTC)
    made = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(now - dt.timedelta(days=1))
        .not_valid_after(now + dt.timedelta(days=1))
        .sign(key, hashes.SHA256())
    )
    file = folder / "pair.pem"
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    file.write_bytes(made.public_bytes(Encoding.PEM) + private)
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    trust.load_cert_chain(file)
    return trust
