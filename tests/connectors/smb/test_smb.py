"""The Windows side of `smb`, on Samba. The tests that it shares with SFTP are `test_remote_*`."""

import asyncio
import os
import threading
import uuid
from contextlib import asynccontextmanager, contextmanager

import pytest
import pytest_asyncio
from smbprotocol.connection import Connection
from smbprotocol.file_info import FileAttributes
from smbprotocol.open import CreateDisposition, ImpersonationLevel, Open, ShareAccess
from smbprotocol.open import FilePipePrinterAccessMask as Access
from smbprotocol.session import Session
from smbprotocol.tree import TreeConnect

from molecule.cli.client.polling import poll_until
from molecule.connectors.smb._transport import SocketTransport
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.network.connection_stages import stage_of
from tests.components.trigger_fakes import Cluster
from tests.connectors import tcp_proxy
from tests.connectors.file_servers import SHARE, WORD, samba
from tests.connectors.remote.test_remote_files import do, error_of, opened
from tests.connectors.remote.test_remote_watch import a_trigger, live, notes

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def started():
    # Without the last option, Samba waits a moment before it reports each lock.
    async with samba(
        "server signing = mandatory",
        "server smb encrypt = required",
        "defer sharing violations = no",
    ) as server:
        yield server


@pytest.fixture
def server(started):
    started.clear()
    return started


@asynccontextmanager
async def connected(server, **settings):
    client = await opened(server, **settings)
    try:
        yield client
    finally:
        await client.close()


@pytest_asyncio.fixture(loop_scope="module")
async def client(server):
    async with connected(server) as client:
        yield client


@contextmanager
def held_open(server, name, access=Access.GENERIC_WRITE, attributes=0):
    """Open or create a file as a Windows program does, which lets others only read it."""
    connection = Connection(uuid.uuid4(), "127.0.0.1", server.program.port)
    connection.connect()
    try:
        session = Session(connection, "molecule", WORD, auth_protocol="ntlm")
        session.connect()
        tree = TreeConnect(session, SHARE)
        tree.connect()
        file = Open(tree, rf"home\{name}")
        file.create(
            ImpersonationLevel.Impersonation,
            access,
            attributes,
            ShareAccess.FILE_SHARE_READ,
            CreateDisposition.FILE_OPEN_IF,
            0,
        )
        yield file
    finally:
        connection.disconnect()


async def listed(client, fields=""):
    return [file["path"] for file in (await do(client, "list", fields)).values]


@pytest.mark.parametrize(
    ("root", "user", "path"),
    [
        (rf"{SHARE.upper()}\HOME" + "\\", r"corp\Molecule", "a"),
        ("//127.0.0.1/read only$/home", "molecule@corp.example.com", "a"),
        ("smb://127.0.0.1/files", "molecule", "home/a"),
    ],
)
async def test_the_spellings_of_a_root_and_a_user(server, root, user, path):
    server.put("a", "1")
    async with connected(server, root=root, user=user) as client:
        assert (await do(client, "read", f"path: {path}")).values == (1,)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"root": r"Z:\inbox"}, "must be a UNC path"),
        ({"root": r"\\127.0.0.1"}, "must be a UNC path"),
        ({"root": "smb://u@127.0.0.1:1/files"}, "user or port"),
        ({"root": rf"{SHARE}\..\other"}, "not a valid path"),
        ({"user": "CORP\tmolecule"}, "no double quotes"),
        ({"user": r"CORP\\molecule"}, "one backslash"),
        ({"password": None}, "password: is required"),
    ],
)
async def test_invalid_settings(server, settings, message):
    with pytest.raises(InvalidConfig, match=message):
        server.client(**settings)


@pytest.mark.parametrize(
    ("settings", "stage", "message"),
    [
        ({"password": "env:OTHER"}, "sign_in", r"credentials of CORP\molecule: check"),
        ({"user": "unknown"}, "sign_in", "credentials of unknown"),
        ({"root": "//127.0.0.1/none"}, "settings", r"share \\127.0.0.1\none does not exist"),
        ({"root": "//127.0.0.1/closed"}, "permission", "the share's permissions"),
        ({"root": "//127.0.0.1/read only$"}, "permission", "access denied"),
    ],
)
async def test_a_refusal_is_permanent_and_names_its_cause(server, settings, stage, message):
    async with connected(server, **settings) as client:
        error = await error_of(client, "write", "path: a")
    assert error.error_class is ErrorClass.PERMANENT, error
    assert stage_of(error.error_code, error.message) == stage
    assert message in error.message


async def test_either_slash_and_any_case_name_the_same_file(server, client):
    await do(client, "write", r"path: 'In\Zürich 📁\${name}.JSON'")
    assert await listed(client, r"path: in\ZÜRICH 📁, pattern: 'ua*.Json'") == [
        "in/ZÜRICH 📁/UA1.JSON"
    ]
    await do(client, "move", r"path: in\zürich 📁\ua1.json, to: 'done\'")
    await do(client, "move", r"path: done\ua1.json, to: done\Ua1.json, if_exists: replace")
    assert server.names() == ["done/Ua1.json"]
    await do(client, "write", r"path: DONE\UA1.json, content: new")
    assert (await do(client, "read", r"path: done\ua1.json, format: text")).values == ("new",)
    await do(client, "delete", r"path: Done\uA1.json")
    assert server.names() == []


async def test_names_that_windows_forbids_are_data_errors(server, client):
    for name in ("at 12:30.json", "a?", "a.", "a /b", r"..\a", r"\a", rf"{SHARE}\a", r"C:\a"):
        error = await error_of(client, "write", f"path: '{name}'")
        assert error.error_class is ErrorClass.DATA, name
    assert (await error_of(client, "list", r"pattern: 'in\*'")).error_class is ErrorClass.DATA
    assert server.names() == []
    with pytest.raises(AssertionError, match=r"after\.failed: .* not a valid path"):
        a_trigger("smb", after=r"{completed: {move: done}, failed: {move: 'C:\failed'}}")


async def test_a_folder_or_an_overlong_name_cannot_be_written(server, client):
    server.put("folder/a")
    for name in ("folder", "folder/a/b", "x" * 300):
        error = await error_of(client, "write", f"path: {name}")
        assert error.error_class is ErrorClass.PERMANENT, error
    assert server.names() == ["folder/a"]


async def test_a_list_is_complete_apart_from_hidden_files(server, client):
    names = [f"{number:0100}" for number in range(300)]  # More than one response holds.
    for name in (*names, "~$book.xlsx"):
        server.put(name)
    with held_open(server, "Thumbs.db", attributes=FileAttributes.FILE_ATTRIBUTE_HIDDEN):
        assert await listed(client) == names


async def test_concurrent_writes_share_a_new_folder(server, client):
    names = [f"new/folder/{number:02}" for number in range(12)]
    await asyncio.gather(*(do(client, "write", f"path: {name}") for name in names))
    assert await listed(client, "path: new/folder") == names


async def test_a_locked_file_fails_a_step_only_until_it_is_closed(server, client):
    path = server.put("a", "1")
    server.put("b", "2")
    steps = [
        ("read", "path: a"),
        ("write", "path: a"),
        ("move", "path: b, to: a, if_exists: replace"),
        ("move", "path: a, to: c"),
        ("delete", "path: a"),
    ]
    with held_open(server, "a"):
        for step in steps:
            error = await error_of(client, *step)
            assert (error.error_class, error.error_code) == (
                ErrorClass.TRANSIENT_DEFINITE,
                "locked",
            )
            assert "another program has" in error.message
        assert (server.names(), path.read_text()) == (["a", "b"], "1")
    for step in steps:
        await do(client, *step)
    assert server.names() == ["c"]


async def test_the_trigger_waits_for_locked_files_and_takes_the_others(server, client):
    for name in ("copying", "viewed", "free"):
        server.put(f"FLIGHTS-{name}.CSV", f"a\n{name}\n")
    trigger = a_trigger("smb", after=r"{completed: {move: 'old\ok\'}, failed: {move: failed}}")
    cluster = Cluster(finished=True)
    with (
        held_open(server, "flights-copying.csv") as copying,
        held_open(server, "flights-viewed.csv", Access.GENERIC_READ),
    ):
        context = await live(client, cluster, trigger)
        assert [value["a"] for value in cluster.values()] == ["free", "viewed"]
        assert [warning.partition(",")[0] for warning in context.warnings] == [
            "FLIGHTS-copying.CSV: cannot be read",
            "FLIGHTS-viewed.CSV: cannot be moved",
        ]
        copying.write(b"finished\n", 2)
    await live(client, cluster, trigger)
    assert [value["a"] for value in cluster.values()] == ["free", "viewed", "finished"]
    assert server.names() == [
        f"old/ok/FLIGHTS-{name}.CSV" for name in ("copying", "free", "viewed")
    ]
    assert (cluster.groups, notes(server)) == ({}, [])


async def test_a_dfs_root_works_and_its_links_are_explained(server):
    (server.program.folder / "namespace/link").symlink_to(r"msdfs:127.0.0.1\files")
    async with connected(server, root="//127.0.0.1/namespace") as client:
        await do(client, "write", "path: a")
        assert await listed(client) == ["a"]
    async with connected(server, root="//127.0.0.1/namespace/link/home") as client:
        with pytest.raises(StepError, match="DFS links are not followed"):
            await client.test()


@pytest.mark.parametrize(
    ("option", "encrypts"),
    [
        ("server max protocol = SMB3_11", True),
        ("server max protocol = SMB3_00", True),
        ("server max protocol = SMB2_02", False),
        ("server smb encrypt = off", False),
    ],
)
async def test_files_are_encrypted_unless_the_connection_allows_less(option, encrypts):
    async with samba(option) as server, tcp_proxy.proxy_to(server.program.port) as line:
        if not encrypts:
            async with connected(server) as client:
                assert "`encryption: optional`" in (await error_of(client, "list")).message
        content = server.put("large", os.urandom(200_000)).read_bytes()
        async with connected(
            server, port=line.port, encryption=None if encrypts else "optional"
        ) as client:
            await do(client, "write", "path: a, content: confidential")
            assert (await do(client, "read", "path: large, format: bytes")).values == (content,)
        assert (b"confidential" not in line.sent) is encrypts


async def test_a_guest_session_and_an_unsigned_response_are_rejected(monkeypatch):
    receive, flags_at, signed = SocketTransport.recv, 16, 0x08

    def without_signature(transport, timeout_s):
        message = bytearray(receive(transport, timeout_s))
        if b"confidential" in message:
            message[flags_at] &= ~signed
        return bytes(message)

    monkeypatch.setattr(SocketTransport, "recv", without_signature)
    async with samba("server smb encrypt = off") as server:
        server.put("a", "confidential")
        async with connected(server, encryption="optional") as client:
            assert "signature" in (await error_of(client, "read", "path: a, format: text")).message
        async with connected(server, encryption="optional", user="unknown") as client:
            assert "offered guest access" in (await error_of(client, "list")).message


@pytest.mark.parametrize("greeting", [b"SSH-2.0-server\r\n", b"\0\0\0\3abc", b""])
async def test_another_protocol_is_reported(server, greeting):
    def greet(_, writer):
        writer.write(greeting)
        writer.close()

    async with (
        await asyncio.start_server(greet, "127.0.0.1", 0) as other,
        connected(server, port=other.sockets[0].getsockname()[1]) as client,
    ):
        with pytest.raises(StepError, match="did not answer as an SMB 2 or 3 server"):
            await client.test()


async def test_a_server_that_hangs_up_before_the_first_request_is_reported(server, monkeypatch):
    def send(_self, _message):
        raise BrokenPipeError(32, "Broken pipe")

    monkeypatch.setattr(SocketTransport, "send", send)
    async with connected(server) as client:
        with pytest.raises(StepError, match="did not answer as an SMB 2 or 3 server"):
            await client.test()


async def test_a_timeout_leaves_no_thread_waiting(server):
    before = set(threading.enumerate())
    async with (
        tcp_proxy.proxy_to(server.program.port) as line,
        connected(server, port=line.port) as client,
    ):
        await client.test()
        threads = [
            each for each in set(threading.enumerate()) - before if "asyncio" not in each.name
        ]
        assert threads
        line.loses_answers = True
        assert (await line.outlast(error_of(client, "list"))).error_code == "timed_out"

        async def have_ended():
            return not any(thread.is_alive() for thread in threads) or None

        await poll_until(have_ended, what="the threads to end", within_s=60)
