"""`object.*` and its trigger on a real S3 server: what is written once, and a server that dies."""

import contextlib
import gzip
from collections.abc import AsyncIterator
from pathlib import Path
from textwrap import dedent
from typing import IO, Any

import pytest
import pytest_asyncio

from molecule.component.triggering import Trigger
from molecule.config import Limits
from molecule.connector_base.file import read as file_read
from molecule.connectors.object import get, range_reader
from molecule.connectors.object.connector import ObjectClient
from molecule.data.lists.document_lists import reference_of
from molecule.definition.process.parser import parse_process
from molecule.model.document import DocumentRef, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import MoleculeError, StaleToken, StepError
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import destinations
from tests.components.builders import REGISTRY, Fence, a_client, performed
from tests.components.trigger_fakes import Cluster, Context, Died, Idle
from tests.connectors import seaweedfs_server, tcp_proxy
from tests.connectors.seaweedfs_server import KEY, READER, SECRETS, Server
from tests.fakes.long_reads import read_with_builder

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

PUT = "{type: object.put, connection: lake, path: 'late/${$raw(name)}.json'%s}"
NEW = PUT % ", if_exists: fail"
GET = "{type: object.get, connection: lake, path: '${path}'%s}"
LIST = "{type: object.list, connection: lake, path: '${$raw(path)}'%s}"
DELETE = "{type: object.delete, connection: lake, path: '${path}', stamp: '${stamp}'}"
ROW = {"name": "UA1"}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Server]:
    async with seaweedfs_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Server) -> AsyncIterator[ObjectClient]:
    bucket = server.bucket()
    async for some in bucket.list():
        await bucket.delete_async([meta["path"] for meta in some])
    made = await a_lake(server)
    yield made
    await made.close()


async def a_lake(server: Server, **settings: Any) -> ObjectClient:
    made: ObjectClient = a_client("object", server.settings(**settings), SECRETS)
    await made.open()
    return made


async def content(server: Server, name: str) -> bytes:
    return bytes(await (await server.bucket().get_async(name)).bytes_async())


async def test_a_document_is_put_listed_read_and_deleted(
    client: ObjectClient, server: Server
) -> None:
    assert (await performed(client, PUT % "", ROW)).detail == "late/UA1.json: 14 bytes"
    assert await content(server, "late/UA1.json") == b'{"name":"UA1"}'
    await performed(client, PUT % "", {"name": ".hidden"})
    await performed(client, PUT % "", {"name": "older/UA0"})
    (found,) = (await performed(client, LIST % "", {"path": "late"})).values
    assert found["path"] == "late/UA1.json"
    assert (found["name"], found["size"]) == ("UA1.json", 14)
    assert (await performed(client, GET % "", found)).values == (ROW,)
    for _ in range(2):
        await performed(client, DELETE, found)
    assert (await performed(client, LIST % ", rows: all", {"path": "late"})).values == ([],)


async def test_a_later_object_of_the_same_name_is_not_deleted(client: ObjectClient) -> None:
    await performed(client, PUT % "", ROW)
    (found,) = (await performed(client, LIST % "", {"path": "late"})).values
    await performed(client, PUT % ", content: another", ROW)
    reply = await performed(client, DELETE, found)
    assert reply.values == ({"deleted": False},)
    assert reply.detail == "late/UA1.json: not deleted, stamp differs"


async def test_an_object_that_is_replaced_after_the_check_is_not_deleted(client, server) -> None:
    class Overtaken(Fence):
        def __call__(self) -> None:
            server.bucket().put("late/UA1.json", b"newer")

    await performed(client, PUT % "", ROW)
    (found,) = (await performed(client, LIST % "", {"path": "late"})).values
    reply = await performed(client, DELETE, found, fence=Overtaken())
    assert reply.values == ({"deleted": False},)
    assert await content(server, "late/UA1.json") == b"newer"


async def test_another_object_is_replaced_skipped_or_an_error(
    client: ObjectClient, server: Server
) -> None:
    await performed(client, NEW, ROW, key="first")
    with pytest.raises(StepError, match="the object already exists") as raised:
        await performed(client, NEW, ROW, key="second")
    assert raised.value.error_class is ErrorClass.PERMANENT
    skip = PUT % ", if_exists: skip, content: another"
    assert (await performed(client, skip, ROW, key="third")).values == ({"written": False},)
    assert await content(server, "late/UA1.json") == b'{"name":"UA1"}'
    await performed(client, PUT % ", content: another", ROW, key="fourth")
    assert await content(server, "late/UA1.json") == b"another"


async def test_an_object_created_between_the_check_and_the_write_is_not_replaced(
    client: ObjectClient, server: Server
) -> None:
    class Overtaken(Fence):
        def __call__(self) -> None:
            server.bucket().put("late/UA1.json", b"of another")

    with pytest.raises(StepError, match="the object already exists"):
        await performed(client, NEW, ROW, fence=Overtaken())
    assert await content(server, "late/UA1.json") == b"of another"


async def test_a_repeat_knows_what_it_had_written_when_the_answer_was_lost(
    client: ObjectClient, server: Server
) -> None:
    async with tcp_proxy.proxy_to(server.program.port) as line:
        behind = await a_lake(server, endpoint=f"http://127.0.0.1:{line.port}")

        class Cut(Fence):
            def __call__(self) -> None:
                line.cuts_answers = True

        with pytest.raises(StepError) as raised:
            await performed(behind, NEW, ROW, fence=Cut())
        assert raised.value.error_class is ErrorClass.TRANSIENT_UNKNOWN
        assert line.lost.is_set()
        await behind.close()
    reply = await performed(client, NEW, ROW)
    assert reply.detail == "late/UA1.json: already written"


async def test_a_slow_answer_is_unknown_and_nothing_more_is_sent(
    client: ObjectClient, server: Server
) -> None:
    async with tcp_proxy.proxy_to(server.program.port) as line:
        behind = await a_lake(server, endpoint=f"http://127.0.0.1:{line.port}")
        line.loses_answers = True
        with pytest.raises(StepError, match="timed out, after sending") as raised:
            await line.outlast(performed(behind, PUT % "", ROW))
        assert raised.value.error_class is ErrorClass.TRANSIENT_UNKNOWN
        with pytest.raises(StepError, match="timed out") as raised:
            await performed(behind, NEW, ROW, timeout_s=0.5)
        assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE  # it only looked
        await behind.close()


async def test_nothing_is_written_behind_a_fence_that_is_down(
    client: ObjectClient, server: Server
) -> None:
    for config in (PUT % "", NEW):
        with pytest.raises(StaleToken):
            await performed(client, config, ROW, fence=Fence(down=True))
    assert server.bucket().list().collect() == []


async def test_a_large_object_goes_in_parts(client: ObjectClient, server: Server) -> None:
    large = bytes(range(256)) * 40_000
    put = "{type: object.put, connection: lake, path: large, format: bytes}"
    await performed(client, put, large)
    tag = (await server.bucket().head_async("large"))["e_tag"]
    assert tag is not None
    assert "-" in tag, "S3's sign of parts"
    assert await content(server, "large") == large


async def test_a_large_object_is_stored_part_by_part(
    client: ObjectClient, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(get, "PART_BYTES", 4)
    await server.bucket().put_async("a", b"a\n1\n2\n")
    kept: list[bytes] = []

    async def keep(content: bytes) -> DocumentRef:
        kept.append(content)
        return reference_of(content)

    read = GET % ", format: bytes, large: true"
    reply = await performed(client, read, {"path": "a"}, keep=keep)
    assert kept == [b"a\n1\n", b"2\n"]
    assert reply.values == (Stored("a", map(reference_of, kept)),)

    async def replace(content: bytes) -> DocumentRef:
        await server.bucket().put_async("a", b"b\n1\n2\n")
        return reference_of(content)

    # The second part may arrive before the first is stored, so only a third sees the change.
    monkeypatch.setattr(get, "PART_BYTES", 2)
    with pytest.raises(StepError, match="a: the file changed while it was being read") as raised:
        await performed(client, read, {"path": "a"}, keep=replace)
    assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
    monkeypatch.setattr(file_read, "_PARTS_MAX", 1)
    with pytest.raises(StepError, match="a: larger than"):
        await performed(client, read, {"path": "a"}, keep=keep)


async def test_an_object_is_read_in_its_format(client: ObjectClient, server: Server) -> None:
    await server.bucket().put_async("a.csv.gz", gzip.compress(b"a,b\n1,2\n3\n"))
    with pytest.raises(
        StepError, match=r"a.csv.gz:3: the row has 1 fields, but the header has 2"
    ) as raised:
        await performed(client, GET % ", format: csv, compression: gzip", {"path": "a.csv.gz"})
    assert raised.value.error_class is ErrorClass.DATA
    parquet = "{type: object.put, connection: lake, path: a.parquet, format: parquet}"
    await performed(client, parquet, [{"a": 1}, {"a": 2}])
    reply = await performed(client, GET % ", format: parquet", {"path": "a.parquet"})
    assert reply.values == ({"a": 1}, {"a": 2})


async def test_a_long_object_is_parsed_range_by_range(
    client: ObjectClient, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.connectors.object.get.DOWNLOAD_BYTES_MAX", 10)
    monkeypatch.setattr("molecule.connectors.object.get.PART_BYTES", 3_001)
    await server.bucket().put_async("a.csv", b"a,b\n" + b"1,2\n" * 2_000)
    values = await read_with_builder(client, "object.get", "a.csv")
    assert values == [{"a": "1", "b": "2"}] * 2_000


async def test_too_large_an_object_and_too_many_are_errors(
    server: Server, client: ObjectClient
) -> None:
    small = await a_lake(server, file_bytes_max=3)
    await server.bucket().put_async("a", b"1234")
    await server.bucket().put_async("b", b"1")
    with pytest.raises(StepError, match=r"larger than 3 bytes \(file_bytes_max\)") as raised:
        await performed(small, GET % "", {"path": "a"})
    assert raised.value.error_class is ErrorClass.LIMIT
    with pytest.raises(StepError, match=r"more than 1 files match \(files_max\)"):
        await performed(client, LIST % ", files_max: 1", {"path": ""})


async def test_a_missing_object_or_denied_access_is_permanent(
    client: ObjectClient, server: Server
) -> None:
    stranger = await a_lake(server, credential="env:WRONG")
    reader = await a_lake(server, access_key=READER)
    for asked, config, result in (
        (client, GET % "", "no such object"),
        (stranger, GET % "", "access denied: SignatureDoesNotMatch"),
        (reader, PUT % "", "access denied: AccessDenied"),
    ):
        with pytest.raises(StepError, match=result) as raised:
            await performed(asked, config, {"path": "none", "name": "none"})
        assert raised.value.error_class is ErrorClass.PERMANENT
        assert not any(secret in raised.value.message for secret in SECRETS.values())


async def test_a_connection_tests_its_bucket(client: ObjectClient, server: Server) -> None:
    assert await client.test() == "lake responded; there are no objects under in/"
    stranger = await a_lake(server, credential="env:WRONG")
    with pytest.raises(StepError, match="SignatureDoesNotMatch"):
        await stranger.test()


def a_watch() -> Trigger:
    text = """
        molecule: 2
        process: late
        trigger:
          type: object.watch
          connection: lake
          pattern: flights-*.csv
          per: document
          after: {completed: {move: done/}, failed: {move: failed/}}
        steps: [{id: a, type: stop}]
    """
    parsed = parse_process(dedent(text).encode(), "p.yaml", REGISTRY, Limits())
    assert parsed.definition is not None, [str(finding) for finding in parsed.findings]
    made: Trigger = parsed.definition.trigger.component
    return made


async def live(client: ObjectClient, cluster: Cluster, **context: Any) -> Context:
    """One life of the trigger, until it idles or dies."""
    found = Context(cluster, client, **context)
    with contextlib.suppress(Idle, Died):
        await a_watch().run(found)
    return found


def names(server: Server) -> list[str]:
    paths = {meta["path"] for meta in server.bucket().list().collect()}
    return sorted(paths - {".molecule/dev.late/moved"})


async def test_a_watch_that_dies_at_any_call_doubles_and_loses_nothing(
    client: ObjectClient, server: Server
) -> None:
    for dies_at in range(40):
        text = f"a\n{dies_at}\nx\n"
        await server.bucket().put_async("flights-1.csv", text.encode())
        cluster = Cluster(finished=True)
        first = await live(client, cluster, dies_at=dies_at, rounds=2)
        await live(client, cluster, rounds=2)
        assert cluster.values() == [{"a": str(dies_at)}, {"a": "x"}]
        assert names(server) == ["done/flights-1.csv"]
        assert cluster.groups == {}
        await server.bucket().delete_async("done/flights-1.csv")
        if first.calls < dies_at:
            break
    else:
        pytest.fail("the life has more calls than were tried")


async def test_a_move_that_broke_off_behind_its_copy_is_finished_by_the_successor(
    client: ObjectClient, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    await server.bucket().put_async("flights-1.csv", b"a\nx\n")

    async def dies(name: str, version: Any) -> bool:
        raise Died

    cluster = Cluster(finished=True)
    with monkeypatch.context() as patched:
        patched.setattr(client, "delete_version", dies)
        await live(client, cluster)
    assert names(server)[2:] == ["done/flights-1.csv", "flights-1.csv"]
    await live(client, cluster)
    assert names(server) == ["done/flights-1.csv"]
    assert (cluster.values(), len(cluster.settled)) == ([{"a": "x"}], 1)


async def test_an_object_that_is_replaced_while_it_is_moved_is_not_lost(
    client: ObjectClient, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    await server.bucket().put_async("flights-1.csv", b"a\nx\n")
    delete, later = client.delete_version, [b"a\ny\n"]

    async def replace_and_delete(name: str, version: Any) -> bool:
        if later:
            await server.bucket().put_async(name, later.pop())
        return await delete(name, version)

    monkeypatch.setattr(client, "delete_version", replace_and_delete)
    cluster = Cluster(finished=True)
    await live(client, cluster)
    assert later == []
    assert cluster.values() == [{"a": "x"}, {"a": "y"}]
    assert len(names(server)) == 2


async def test_an_object_that_is_too_large_for_a_copy_goes_to_failed(
    client: ObjectClient, server: Server
) -> None:
    small = await a_lake(server, copy_bytes_max=4)
    await server.bucket().put_async("flights-1.csv", b"a\nx\ny\n")
    cluster = Cluster(finished=True)
    await live(small, cluster)
    assert cluster.bad == [
        ("flights-1.csv", "the object has 6 bytes, which exceeds copy_bytes_max (4)")
    ]
    assert names(server) == ["failed/flights-1.csv"]


async def test_a_watch_reports_denied_access(server: Server) -> None:
    stranger = await a_lake(server, credential="env:WRONG")
    with pytest.raises(StepError, match="access denied: SignatureDoesNotMatch"):
        await live(stranger, Cluster())


async def test_a_dead_server_is_definite_and_a_new_one_is_found(
    client: ObjectClient, server: Server
) -> None:
    await performed(client, PUT % "", ROW)
    await server.program.kill()
    for _ in range(2):  # the first one may still find the old connection
        with pytest.raises(StepError) as raised:
            await performed(client, PUT % "", ROW)
    assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
    await server.program.start()
    assert (await performed(client, GET % "", {"path": "late/UA1.json"})).values == (ROW,)


async def test_backups_lie_in_a_bucket_whole_or_not_at_all(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("BACKUP_SECRET", SECRETS["env:S3_SECRET"])
    place = destinations.open_destination(
        BackupSettings(
            to="s3://lake/backups",
            server=server.endpoint,
            tls="off",
            access_key=KEY,
            credential="env:BACKUP_SECRET",
        )
    )

    async def pieces(*, breaks: bool) -> AsyncIterator[bytes]:
        for _ in range(6):
            yield bytes(1024 * 1024)
        if breaks:
            raise StepError("the disk broke", error_class=ErrorClass.PERMANENT)

    with pytest.raises(Exception, match="broke"):
        await place.write("one.backup", pieces(breaks=True))
    assert await place.list_names() == []
    size = await place.write("two.backup", pieces(breaks=False))
    await place.write("two.log", pieces(breaks=False))
    assert (await place.list_names(), await place.list_names(".log")) == (
        ["two.backup"],
        ["two.log"],
    )
    fetched = await place.fetch("two.backup", tmp_path)
    assert fetched.stat().st_size == size == 6 * 1024 * 1024
    read: list[int] = []

    def through(file: IO[bytes]) -> None:
        while piece := file.read(5_000_000):
            read.append(len(piece))

    monkeypatch.setattr(range_reader, "_RANGE_BYTES", 1_000_000)
    await place.read("two.backup", through)
    assert read == [5_000_000, size - 5_000_000]
    with pytest.raises(MoleculeError):
        await place.read("none.backup", through)
    await place.remove("two.backup")
    assert await place.list_names() == []
