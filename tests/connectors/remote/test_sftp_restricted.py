"""SFTP on a real server that refuses some requests, like one in front of a bucket."""

import pytest

from molecule.connectors.file.write import temporary_name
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
        assert server.names() == ["done/earlier.csv", "done/flights-1.csv"]
        assert (cluster.values(), cluster.groups) == ([{"a": "1"}], {})
