"""Server verification and authentication of `sftp` and `ftp` connections."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aioftp
import asyncssh
import pytest
import pytest_asyncio

from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from tests.components.builders import a_client, performed
from tests.connectors.file_servers import WORD, FileServer, openssh, vsftpd
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def ssh() -> AsyncIterator[FileServer]:
    async with openssh() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def ftp() -> AsyncIterator[FileServer]:
    async with vsftpd() as found:
        yield found


async def asked(client: Any) -> str:
    """What the connection says of its target."""
    await client.open()
    try:
        return str(await client.test())
    finally:
        await client.close()


async def refusal(client: Any) -> tuple[ErrorClass, str, str]:
    with pytest.raises(StepError) as raised:
        await asked(client)
    assert WORD not in raised.value.message
    return raised.value.error_class, raised.value.error_code, raised.value.message


async def test_a_server_with_another_key_is_refused(ssh: FileServer) -> None:
    other = " ".join((ssh.program.folder / "other.pub").read_text().split()[:2])
    host = ssh.fields["known_hosts"].removeprefix("127.0.0.1 ")
    for lines in (f"127.0.0.1 {other}", f"elsewhere {host}", "# nobody"):
        error_class, code, result = await refusal(ssh.client(known_hosts=lines))
        assert (error_class, code) == (ErrorClass.PERMANENT, "host_key"), lines
        assert "known_hosts" in result
    port = ssh.program.port
    kept = ssh.program.folder / "known_hosts"
    kept.write_text(f"elsewhere {other}\n[127.0.0.1]:{port} {host}\n")
    assert "logged in" in await asked(ssh.client(known_hosts=kept))


async def test_without_keys_of_the_server_there_is_no_connection(ssh: FileServer) -> None:
    with pytest.raises(AssertionError, match="known_hosts"):
        ssh.client(known_hosts=None)
    with pytest.raises(InvalidConfig, match="known_hosts: must not be empty"):
        ssh.client(known_hosts=" ")
    for lines in ("files.example.com", "/no/such/file"):
        with pytest.raises(InvalidConfig, match="known_hosts: "):
            await ssh.client(known_hosts=lines).open()


async def test_a_private_key_or_a_password_is_needed(ssh: FileServer) -> None:
    for more in ({"key": None}, {"password": "env:WORD"}):
        with pytest.raises(InvalidConfig, match="exactly one of password and key"):
            ssh.client(**more)
    with pytest.raises(InvalidConfig, match="key: must be a private key") as raised:
        await ssh.client(key="env:WORD").open()
    assert WORD not in raised.value.message


async def test_a_credential_that_is_rejected_is_said_to_be(
    ssh: FileServer, ftp: FileServer
) -> None:
    for client in (ssh.client(key=None, password="env:WORD"), ftp.client(password="env:OTHER")):
        error_class, code, result = await refusal(client)
        assert (error_class, code) == (ErrorClass.PERMANENT, "credential")
        assert "rejected the credentials of" in result


async def test_a_server_that_allows_one_try_has_refused_the_credential() -> None:
    """It hangs up instead of saying that it knows no other way."""
    async with openssh(MaxAuthTries="1") as server:
        other = (server.program.folder / "other").read_text()
        for more in ({"key": "env:OTHER"}, {"key": None, "password": "env:WORD"}):
            client = server.client(**more)
            client._credential = {"env:OTHER": other, "env:WORD": WORD}.__getitem__
            assert (await refusal(client))[:2] == (ErrorClass.PERMANENT, "credential"), more


async def test_sftp_logs_in_with_a_password(tmp_path: Path) -> None:
    class Asked(asyncssh.SSHServer):
        def password_auth_supported(self) -> bool:
            return True

        def validate_password(self, username: str, password: str) -> bool:
            return (username, password) == ("flights", WORD)

    key = asyncssh.generate_private_key("ssh-ed25519")
    server = await asyncssh.listen(
        "127.0.0.1", 0, server_factory=Asked, server_host_keys=[key], sftp_factory=True
    )
    settings = (
        f"{{host: 127.0.0.1, port: {server.get_port()}, user: flights, password: 'env:WORD', "
        f"root: {tmp_path}, known_hosts: '127.0.0.1 {key.export_public_key().decode().strip()}'}}"
    )
    assert "logged in" in await asked(a_client("sftp", settings, {"env:WORD": WORD}))
    server.close()
    await server.wait_closed()


async def test_a_certificate_of_a_stranger_is_refused(ftp: FileServer) -> None:
    error_class, code, result = await refusal(ftp.client(ca=ftp.program.folder / "other.pem"))
    assert (error_class, code) == (ErrorClass.PERMANENT, "certificate")
    assert "certificate" in result


async def test_without_tls_only_when_it_is_said(ftp: FileServer) -> None:
    assert "logged in" in await asked(ftp.client(tls="off", ca=None))


async def test_file_operations_work_on_a_server_with_mlsd_and_no_tls(tmp_path: Path) -> None:
    """Another kind than vsftpd: it knows `MLSD`, and no TLS."""
    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "a.csv").write_text("a\n1\n")
    user = aioftp.User("flights", WORD, base_path=tmp_path)
    server, port = aioftp.Server([user]), free_port()
    await server.start("127.0.0.1", port)
    settings = f"host: 127.0.0.1, port: {port}, user: flights, password: 'env:WORD', root: /in"
    try:
        secrets = {"env:WORD": WORD}
        _, code, result = await refusal(a_client("ftp", f"{{{settings}}}", secrets))
        assert (code, "does not support TLS" in result) == ("certificate", True)
        client = a_client("ftp", f"{{{settings}, tls: off}}", secrets)
        await client.open()
        (listed,) = (await performed(client, "{type: ftp.list, connection: i}", {})).values
        assert (listed["name"], listed["size"]) == ("a.csv", 4)
        moved = "{type: ftp.move, connection: i, path: a.csv, to: b/}"
        assert (await performed(client, moved, {})).detail == "a.csv: moved"
        read = "{type: ftp.read, connection: i, path: b/a.csv, format: csv}"
        assert (await performed(client, read, {})).values == ({"a": "1"},)
        # It has no renaming over another file.
        write = "{type: ftp.write, connection: i, path: b/a.csv}"
        await performed(client, write, {"a": 1})
        assert (tmp_path / "in" / "b" / "a.csv").read_text() == '{"a":1}'
        assert [path.name for path in (tmp_path / "in" / "b").iterdir()] == ["a.csv"]
        await client.close()
    finally:
        await server.close()
