"""SFTP on a real server that refuses some requests, like one in front of a bucket."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import asyncssh
import pytest

from molecule.connector_base.file.write import temporary_name
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from tests.components.trigger_fakes import Cluster
from tests.connectors.file_servers import openssh
from tests.connectors.remote.test_remote_files import do, opened
from tests.connectors.remote.test_remote_watch import live

pytestmark = pytest.mark.server


async def test_a_file_is_written_without_setting_attributes() -> None:
    async with openssh(Subsystem="sftp internal-sftp -P setstat,fsetstat") as server:
        client = await opened(server)
        server.put(
            temporary_name("e1/a/0", "again.json"), "the longer upload of an earlier attempt"
        )
        for name in ("again.json", "new.json"):
            await do(client, "write", f"path: {name}", key="e1/a/0")
            assert (server.root / name).read_text() == '{"name":"UA1"}'
        await client.close()
        assert server.names() == ["again.json", "new.json"]


@pytest.mark.parametrize("refused", ["write", "rename,posix-rename"])
async def test_a_failed_write_leaves_no_temporary_file(refused: str) -> None:
    async with openssh(Subsystem=f"sftp internal-sftp -P {refused}") as server:
        client = await opened(server)
        with pytest.raises(StepError, match=r"a\.json"):
            await do(client, "write", "path: a.json")
        await client.close()
        assert server.names() == []


async def test_a_watched_file_is_moved_without_creating_a_folder() -> None:
    async with openssh(Subsystem="sftp internal-sftp -P mkdir") as server:
        client = await opened(server)
        server.put("flights-1.csv", "a\n1\n")
        cluster = Cluster(finished=True)
        with pytest.raises(PermissionError, match="cannot create the folder done"):
            await live(client, cluster)
        server.put("done/earlier.csv", "")
        await live(client, cluster)
        await client.close()
        assert server.names() == [
            ".molecule.dev.late.moved",
            "done/earlier.csv",
            "done/flights-1.csv",
        ]
        assert (cluster.values(), cluster.groups) == ([{"a": "1"}], {})


async def test_a_full_disk_is_an_outage() -> None:
    async with openssh() as server:
        client = await opened(server)
        (server.root / temporary_name("e1/a/0", "a.json")).symlink_to("/dev/full")
        with pytest.raises(StepError, match="free space") as raised:
            await do(client, "write", "path: a.json", key="e1/a/0")
        assert raised.value.blame is Blame.OVERLOAD
        assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
        await do(client, "write", "path: a.json", key="e1/a/0")
        await client.close()
        assert server.names() == ["a.json"]


@pytest.mark.parametrize(("free", "blame"), [(0, Blame.OVERLOAD), (1, None)])
async def test_a_failed_creation_is_an_outage_only_without_space(monkeypatch, free, blame) -> None:
    disk = SimpleNamespace(blocks=9, bavail=9, files=9, favail=free)
    monkeypatch.setattr(asyncssh.SFTPClient, "statvfs", AsyncMock(return_value=disk))
    async with openssh() as server:
        client = await opened(server)
        (server.root / temporary_name("e1/a/0", "a.json")).mkdir()
        with pytest.raises(StepError) as raised:
            await do(client, "write", "path: a.json", key="e1/a/0")
        await client.close()
        assert raised.value.blame is blame
