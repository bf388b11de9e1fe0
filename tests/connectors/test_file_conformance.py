"""The conformance adapters of local and remote folders, object stores and their watches."""

import asyncio
from contextlib import asynccontextmanager, suppress

import aioftp
import pytest
import pytest_asyncio

from molecule.sdk import testing as kit
from tests.connectors import seaweedfs_server
from tests.connectors.file_servers import SERVERS, openssh, samba
from tests.connectors.object.test_object import a_lake, content

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

NAME = f"{kit.SAMPLE_TEXT}.bin"


@asynccontextmanager
async def opened(client):
    await client.open()
    try:
        yield client
    finally:
        await client.close()


class Folder:
    """A connection, and direct access to its files."""

    def __init__(self, connector, client, root):
        self.connector, self.client, self.root = connector, client, root

    async def get(self, name):
        return (self.root / name).read_bytes()

    def run(self, verb, fields, value=None):
        step = f"{{type: {self.connector}.{verb}, connection: c, {fields}}}"
        return kit.run_operation(self.client, step, value or {}, timeout_s=120)

    def write(self, name, body):
        return self.run("write", f'path: "{name}", format: bytes', body)

    async def watch(self, fields, cluster=None):
        context = kit.FakeTriggerContext(cluster or kit.FakeCluster(finished=True), self.client)
        after = "{completed: {move: done/}, failed: {move: failed/}}"
        trigger = f"{{type: {self.connector}.watch, connection: c, after: {after}, {fields}}}"
        with suppress(kit.TriggerIdle):
            await kit.make_trigger(trigger).run(context)
        return context


class Bucket(Folder):
    async def get(self, name):
        return await content(self.root, name)

    def run(self, verb, fields, value=None):
        return super().run({"read": "get", "write": "put"}.get(verb, verb), fields, value)


class FolderRules(kit.Conformance):
    not_applicable = {"gap": "A folder has no sequence in which a missing file would show."}

    async def round_trip(self, folder):
        await folder.write(NAME, kit.SAMPLE_BYTES)
        (listed,) = (await folder.run("list", "pattern: '*.bin'")).values
        (body,) = (await folder.run("read", "path: '${path}', format: bytes", listed)).values
        await folder.write(f"copy/{listed['name']}", body)
        yield kit.RoundTrip(kit.SAMPLE_BYTES, await folder.get(f"copy/{NAME}"))
        context = await folder.watch("pattern: '*.bin', format: bytes")
        copies = [*context.cluster.values(), await folder.get(f"done/{NAME}")]
        yield kit.RoundTrip([kit.SAMPLE_BYTES] * 2, copies)

    async def duplicate(self, folder):
        cluster = kit.FakeCluster(finished=True)
        for _ in range(2):
            await folder.write("same.csv", b"id\n1\n")
            context = await folder.watch("pattern: same.csv, format: csv", cluster)
        yield kit.Duplicate(context)

    async def order(self, folder):
        await folder.write("updates.csv", b"id,state\n1,new\n1,paid\n")
        context = await folder.watch("pattern: updates.csv, format: csv")
        yield kit.Order(context.cluster, ["new", "paid"], lambda row: row["state"])


def without_logins(reason):
    return FolderRules.not_applicable | {"step_login": reason, "trigger_login": reason}


class TestFile(FolderRules):
    connectors, triggers = ("file",), ("file.watch",)
    not_applicable = without_logins("A local folder has no login.")

    @pytest_asyncio.fixture(loop_scope="module")
    async def folder(self, tmp_path):
        async with opened(kit.make_client("file", f"{{root: {tmp_path}}}")) as client:
            yield Folder("file", client, tmp_path)

    async def refusal(self, folder):
        (folder.root / "taken").mkdir()
        yield kit.Refusal(folder.write("taken", b"a"), "directory")


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def store():
    async with seaweedfs_server.running() as server:
        yield server


class TestObject(FolderRules):
    connectors, triggers = ("object",), ("object.watch",)
    not_applicable = without_logins("Requests are signed, and a wrong key locks no account.")

    @pytest_asyncio.fixture(loop_scope="module")
    async def folder(self, store):
        return Bucket("object", await a_lake(store), store)

    async def refusal(self, store):
        reader = await a_lake(store, access_key=seaweedfs_server.READER)
        yield kit.Refusal(Bucket("object", reader, store).write("a", b"a"), "AccessDenied")


class RefusingFtpServer(aioftp.Server):
    """Refuses an upload after `accepted_bytes` or at its end, or else refuses to rename it."""

    accepted_bytes = None

    async def stor(self, connection, rest, mode="wb"):
        if self.accepted_bytes is None:
            return await super().stor(connection, rest, mode)
        connection.response("150", "go on")
        stream = await asyncio.shield(connection.future.data_connection)
        del connection.data_connection
        await stream.read(self.accepted_bytes)
        stream.close()
        connection.response("550", "virus found")
        return True

    async def rnto(self, connection, rest):
        connection.response("550", "virus found")
        return True


@pytest_asyncio.fixture(loop_scope="module", scope="module", params=list(SERVERS))
async def server(request):
    async with SERVERS[request.param]() as server:
        yield server


class TestRemote(FolderRules):
    connectors = tuple(SERVERS)
    triggers = tuple(f"{name}.watch" for name in SERVERS)

    @pytest_asyncio.fixture(loop_scope="module")
    async def folder(self, server):
        async with opened(server.client()) as client:
            yield Folder(server.connector, client, server.root)

    @pytest_asyncio.fixture(loop_scope="module")
    async def stranger(self, server):
        async with opened(server.client(user="stranger")) as client:
            yield Folder(server.connector, client, server.root)

    async def step_login(self, stranger):
        yield kit.RejectedLogin(stranger.write("a", b"a"))

    async def trigger_login(self, stranger):
        yield kit.RejectedLogin(stranger.watch("pattern: '*.csv'"))


class TestSftpRefusal(kit.Conformance):
    connectors = ("sftp",)

    async def refusal(self):
        refusing = openssh(Subsystem="sftp internal-sftp -P close")
        async with refusing as server, opened(server.client()) as client:
            yield kit.Refusal(Folder("sftp", client, None).write("a", b"a"), "Permission denied")
            assert server.names() == []


class TestSmbRefusal(kit.Conformance):
    connectors = ("smb",)

    async def refusal(self):
        async with samba("read only = yes") as server, opened(server.client()) as client:
            yield kit.Refusal(Folder("smb", client, None).write("a", b"a"), "access denied")


class TestFtpRefusal(kit.Conformance):
    connectors = ("ftp",)

    @pytest.mark.parametrize("accepted_bytes", [1, -1, None], ids=["midway", "at close", "rename"])
    async def refusal(self, tmp_path, accepted_bytes):
        server = RefusingFtpServer([aioftp.User("app", "word", base_path=tmp_path)])
        server.accepted_bytes = accepted_bytes
        await server.start("127.0.0.1", 0)
        settings = f"host: 127.0.0.1, port: {server.server_port}, user: app, password: key"
        client = kit.make_client("ftp", f"{{{settings}, tls: 'off'}}", {"key": "word"})
        try:
            async with opened(client):
                body = bytes(12_000_000 if accepted_bytes == 1 else 1)
                yield kit.Refusal(Folder("ftp", client, None).write("a", body), "virus found")
        finally:
            await server.close()
