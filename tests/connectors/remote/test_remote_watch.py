"""The watch triggers on file servers, with a cluster in memory and a trigger that dies."""

import contextlib
import os
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from molecule.component.triggering import Trigger
from molecule.config import Limits
from molecule.connector_base.remote.connector import RemoteFiles
from molecule.definition.process.parser import parse_process
from molecule.model.errors import StepError, Unavailable
from tests.components.builders import REGISTRY
from tests.components.trigger_fakes import Cluster, Context, Died, Idle
from tests.connectors.file_servers import SERVERS, FileServer
from tests.connectors.watcher_group import WatcherGroup

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

CSV = "carrier,delay\n" + "".join(f"UA,{number}\n" for number in range(1100))


@pytest_asyncio.fixture(loop_scope="module", scope="module", params=list(SERVERS))
async def started(request: pytest.FixtureRequest) -> AsyncIterator[FileServer]:
    async with SERVERS[request.param]() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def client(started: FileServer) -> AsyncIterator[RemoteFiles]:
    made: RemoteFiles = started.client()
    await made.open()
    yield made
    await made.close()


@pytest.fixture
def server(started: FileServer) -> FileServer:
    started.clear()
    return started


def a_trigger(connector: str, **fields: str) -> Trigger:
    wanted = {
        "pattern": "flights-*.csv",
        "per": "document",
        "after": "{completed: {move: done/}, failed: {move: failed/}}",
        **fields,
    }
    body = "\n".join(f"  {name}: {value}" for name, value in wanted.items())
    text = (
        f"molecule: 2\nprocess: late\ntrigger:\n  type: {connector}.watch\n"
        f"  connection: inbox\n{body}\nsteps: [{{id: a, type: stop}}]\n"
    )
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    assert parsed.definition is not None, [str(finding) for finding in parsed.findings]
    made: Trigger = parsed.definition.trigger.component
    return made


async def live(
    client: RemoteFiles, cluster: Cluster, trigger: Trigger | None = None, **context: Any
) -> Context:
    """One life of the trigger, until it idles or dies."""
    found = Context(cluster, client, **context)
    with contextlib.suppress(Idle, Died):
        await (trigger or a_trigger(type(client).__name__.lower())).run(found)
    return found


async def other_life(server: FileServer, cluster: Cluster, **settings: Any) -> None:
    """The same with other settings of the connection."""
    client = server.client(**settings)
    await client.open()
    try:
        await live(client, cluster)
    finally:
        await client.close()


def notes(server: FileServer) -> list[str]:
    markers = (server.root / ".molecule").rglob("*")
    return [path.name for path in markers if path.is_file() and path.name != "moved"]


async def test_records_of_a_file_are_executions_and_it_is_moved_when_they_are_over(
    server: FileServer, client: RemoteFiles
) -> None:
    server.put("flights-1.csv", CSV)
    server.put("other.csv", CSV)
    (server.root / "flights-link.csv").symlink_to("other.csv")
    cluster = Cluster()
    await live(client, cluster)
    assert [int(value["delay"]) for value in cluster.values()] == list(range(1100))
    first = next(iter(cluster.executions.values())).documents[0]
    assert first.properties["trigger"] == {
        "name": f"{server.connector}.watch",
        "file": "flights-1.csv",
        "record": 0,
        "line": 2,
    }
    assert "flights-1.csv" in server.names()
    cluster.finished = True
    await live(client, cluster)
    assert server.names() == ["done/flights-1.csv", "flights-link.csv", "other.csv"]
    assert (len(cluster.settled), notes(server)) == (1, [])


async def test_a_name_that_is_not_utf8_holds_up_nothing(
    server: FileServer, client: RemoteFiles
) -> None:
    odd = os.fsdecode(b"flights-Z\xfcrich.csv")
    server.put(odd, "a\n1\n")
    server.put("flights-2.csv", "a\n2\n")
    cluster = Cluster(finished=True)
    await live(client, cluster)
    if server.connector == "smb":  # Samba does not serve a file with such a name.
        assert server.names() == ["done/flights-2.csv", odd]
        return
    assert cluster.values() == [{"a": "2"}, {"a": "1"}]
    assert server.names() == ["done/flights-2.csv", f"done/{odd}"]


async def test_a_name_that_no_command_can_have_holds_up_nothing(
    server: FileServer, client: RemoteFiles
) -> None:
    server.put("flights-1\n.csv", "a\n1\n")
    server.put("flights-2.csv", "a\n2\n")
    cluster = Cluster(finished=True)
    await live(client, cluster)
    assert cluster.values() == [{"a": "2"}]
    assert server.names() == ["done/flights-2.csv", "flights-1\n.csv"]


async def test_a_trigger_that_dies_at_any_call_doubles_and_loses_nothing(
    server: FileServer, client: RemoteFiles
) -> None:
    for dies_at in range(40):
        server.clear()
        server.put("flights-1.csv", "a\n1\n2\n")
        cluster = Cluster(finished=True)
        first = await live(client, cluster, dies_at=dies_at)
        await live(client, cluster)
        assert cluster.values() == [{"a": "1"}, {"a": "2"}]
        assert server.names() == ["done/flights-1.csv"]
        assert (cluster.groups, notes(server)) == ({}, [])
        if first.calls < dies_at:
            break
    else:
        pytest.fail("the life has more calls than were tried")


async def test_a_second_file_of_the_same_name_does_not_replace_the_first(
    server: FileServer, client: RemoteFiles
) -> None:
    cluster = Cluster(finished=True)
    for content in ("a\nx\n", "a\ny\n", "a\ny\n"):
        server.put("flights-1.csv", content)
        await live(client, cluster)
    assert len(server.names()) == 2
    assert cluster.values() == [{"a": "x"}, {"a": "y"}]


async def test_a_file_that_changed_since_it_was_read_is_another_one(
    server: FileServer, client: RemoteFiles
) -> None:
    path = server.put("flights-1.csv", "a\nx\n")
    cluster = Cluster()
    await live(client, cluster)
    path.write_text("a\nother\n")
    cluster.finished = True
    await live(client, cluster, rounds=9)
    assert cluster.values() == [{"a": "x"}, {"a": "other"}]
    assert (server.root / "done/flights-1.csv").read_text() == "a\nother\n"


async def test_a_file_overwritten_with_the_same_size_and_time_is_read(
    server: FileServer, client: RemoteFiles
) -> None:
    path = server.put("flights-1.csv", "a\nx\n")
    modified_ns = path.stat().st_mtime_ns

    class Overwriting(Cluster):
        def take(self, submissions: Any, group: Any) -> None:
            super().take(submissions, group)
            path.write_text("a\ny\n")
            os.utime(path, ns=(modified_ns, modified_ns))

    cluster = Overwriting(finished=True)
    await live(client, cluster)
    assert cluster.values() == [{"a": "x"}, {"a": "y"}]
    assert (server.names(), cluster.groups) == (["done/flights-1.csv"], {})


async def test_a_successor_finds_markers_that_have_no_folder(
    server: FileServer, client: RemoteFiles
) -> None:
    server.put(".molecule", "blocks the folder")
    cluster = Cluster()
    for content in ("a\n1\n", "a\n1\n2\n"):
        server.put("flights-1.csv", content)
        await live(client, cluster)
    cluster.finished = True
    await live(client, cluster, dies_at=7)
    await live(client, cluster)
    assert cluster.values() == [{"a": "1"}, {"a": "2"}]
    assert server.names() == [".molecule.dev.late.moved", "done/flights-1.csv"]
    assert cluster.groups == {}


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize("first", ["", "a\n1\n"])
async def test_an_upload_that_continues_after_its_move_is_loaded_whole(
    server: FileServer, client: RemoteFiles, per: str, first: str
) -> None:
    cluster, trigger = Cluster(finished=True), a_trigger(server.connector, per=per, every="8s")
    with server.put("flights-1.csv", first).open("a") as upload:
        await live(client, cluster, trigger, rounds=7)
        assert server.names() == [f"{'done' if first else 'failed'}/flights-1.csv"]
        upload.write("a\n1\n2\n".removeprefix(first))
    await live(client, cluster, trigger, rounds=5)
    assert cluster.values() == [{"a": "1"}, {"a": "2"}]
    assert (server.names(), cluster.groups, notes(server)) == (["done/flights-1.csv"], {}, [])


async def test_a_file_that_is_too_large_to_copy_goes_to_failed_and_holds_up_nothing(
    server: FileServer, client: RemoteFiles
) -> None:
    server.put("flights-1.csv", CSV)
    server.put("flights-2.csv", "a\nx\n")
    cluster = Cluster(finished=True)
    await other_life(server, cluster, copy_bytes_max=100)
    assert cluster.values() == [{"a": "x"}]
    assert server.names() == ["done/flights-2.csv", "failed/flights-1.csv"]
    ((place, reason),) = cluster.bad
    assert (place, "exceeds copy_bytes_max (100)" in reason) == ("flights-1.csv", True)
    assert (cluster.groups, notes(server)) == ({}, [])


async def test_a_file_that_may_not_be_read_holds_up_nothing(
    server: FileServer, client: RemoteFiles
) -> None:
    if os.geteuid() == 0 and server.connector != "ftp":
        server.put("flights-1.csv/folder")  # there is nothing that root may not read
    else:
        path = server.put("flights-1.csv", "a\nx\n")
        path.chmod(0)
    server.put("flights-2.csv", "a\ny\n")
    cluster = Cluster(finished=True)
    await live(client, cluster)
    assert cluster.values() == [{"a": "y"}]


async def test_without_the_server_or_its_folder_the_trigger_fails_and_says_why(
    server: FileServer, client: RemoteFiles
) -> None:
    with pytest.raises(StepError, match="root none does not exist"):
        await other_life(server, Cluster(), root=server.missing_root)
    await server.program.kill()
    # The client may notice the end of its session before or during the listing.
    with pytest.raises(Unavailable, match=r"cannot be reached: (127\.0\.0\.1|[Cc]onnection lost)"):
        await live(client, Cluster())
    with pytest.raises(Unavailable, match=r"reached: [\d.:]+: the connection was refused$"):
        await live(client, Cluster())
    await server.program.start()
    await live(client, Cluster())


async def test_a_file_rests_for_a_second_at_least(server: FileServer) -> None:
    with pytest.raises(AssertionError, match="stable_for: must be at least 1s"):
        a_trigger(server.connector, stable_for="500ms")


async def test_a_shared_listing_has_the_files_of_every_pattern(
    server: FileServer, client: RemoteFiles
) -> None:
    async with WatcherGroup() as group:
        for name in "abc":
            server.put(f"{name}-1.csv", f"n\n{name}\n")
            group.start(a_trigger(server.connector, pattern=f"{name}-*.csv"), client, "inbox")
        await group.advance(1_100)
    assert group.values() == [[{"n": name}] for name in "abc"]


async def test_starting_triggers_share_a_login_although_they_have_no_markers(server, monkeypatch):
    client, logins = server.client(), []
    log_in = client.log_in
    monkeypatch.setattr(client, "log_in", lambda: logins.append(1) or log_in())
    await client.open()
    try:
        for _ in range(3):
            await live(client, Cluster())
    finally:
        await client.close()
    assert len(logins) == 1
