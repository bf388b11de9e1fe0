"""A watched file is loaded whole, however long its writer pauses."""

import gzip
from contextlib import suppress

import pytest

from molecule.connectors.file.watch.local_folder import LocalFolder
from tests.components.builders import a_client
from tests.components.trigger_fakes import Cluster, Context, Idle
from tests.connectors.file.test_file_watch import a_trigger, live, names
from tests.connectors.file.test_file_watch_changes import NAME, append, assert_tidy, submitted

DONE, FAILED = f"done/{NAME}", f"failed/{NAME}"
COMBINE = "{id: c, type: combine, format: csv}"
WRITE = "{id: w, type: file.write, connection: o, path: '${$trigger.file}', format: bytes}"
SEND = "{id: s, type: dispatch, process: pay, accept_warnings: [missing_once_per]}"


@pytest.fixture
def unseen_writers(monkeypatch):
    """Make the folder behave like a server, which does not show who has a file open."""

    async def has_writer(_folder, _name):
        return False

    monkeypatch.setattr(LocalFolder, "has_writer", has_writer)


async def test_a_file_waits_while_it_is_open_and_blocks_no_other(tmp_path):
    cluster = Cluster(finished=True)
    (tmp_path / "flights-2.csv").write_text("a\n7\n")
    with (tmp_path / NAME).open("wb", buffering=0) as upload:
        upload.write(b"a\n12")
        context = await live(tmp_path, cluster, a_trigger(every="20s"))
        assert submitted(cluster) == ["7"]
        assert ["still has it open" in one for one in context.refusals] == [True]
        upload.write(b"50.75\n")
    await live(tmp_path, cluster)
    assert (submitted(cluster), cluster.bad) == (["7", "1250.75"], [])


@pytest.mark.parametrize(
    ("content", "waits"),
    [("a\n1", False), ("a\n" + "1" * 509 + "\n", False), ("a\n" + "1" * 510, True), ("", True)],
    ids=["no line end", "whole block", "cut at a block", "empty"],
)
async def test_only_a_file_that_seems_cut_off_waits_longer(tmp_path, content, waits):
    (tmp_path / NAME).write_text(content)
    cluster = Cluster(finished=True)
    await live(tmp_path, cluster, rounds=2)
    assert (names(tmp_path) == [NAME]) == waits
    await live(tmp_path, cluster, a_trigger(every="20s"))
    assert names(tmp_path) == [DONE if content else FAILED]


@pytest.mark.usefixtures("unseen_writers")
@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize("pause_polls", [1, 3, 12])
async def test_an_upload_may_pause_at_every_line(tmp_path, per, pause_polls):
    lines = [b"a\n", b"1\n", b"2\n", b"3\n"]

    class Uploading(Context):
        async def wait(self, seconds):
            if lines and self.rounds % pause_polls == 0:
                upload.write(lines.pop(0))
            await super().wait(seconds)

    cluster, client = Cluster(finished=True), a_client("file", f"{{root: {tmp_path}}}")
    with (tmp_path / NAME).open("wb", buffering=0) as upload, suppress(Idle):
        context = Uploading(cluster, client, rounds=pause_polls * 4 + 11)
        await a_trigger(per=per, every="10s").run(context)
    assert submitted(cluster) == ["1", "2", "3"]
    assert_tidy(tmp_path, cluster)


@pytest.mark.usefixtures("unseen_writers")
@pytest.mark.parametrize("per", ["document", "event"])
async def test_each_row_runs_once_whenever_the_trigger_dies(tmp_path, per):
    for dies_at in range(12):
        root, cluster = tmp_path / str(dies_at), Cluster(finished=True)
        root.mkdir()
        with (root / NAME).open("wb", buffering=0) as upload:
            for part in (b"a\n1\n", b"2\n", b"3\n"):
                upload.write(part)
                await live(root, cluster, a_trigger(per=per), dies_at=dies_at)
        await live(root, cluster, a_trigger(per=per), rounds=6)
        assert (submitted(cluster), cluster.bad) == (["1", "2", "3"], []), dies_at
        assert_tidy(root, cluster)


@pytest.mark.parametrize("per", ["document", "event"])
async def test_a_truncated_file_that_is_completed_in_failed_is_loaded(tmp_path, per):
    content = gzip.compress(b"a\n" + b"".join(b"%d\n" % number for number in range(300)))
    cluster, trigger = Cluster(finished=True), a_trigger(per=per, compression="gzip")
    (tmp_path / NAME).write_bytes(content[:400])
    await live(tmp_path, cluster, trigger)
    with (tmp_path / FAILED).open("ab") as upload:
        upload.write(content[400:])
    await live(tmp_path, cluster, trigger, rounds=5)
    assert submitted(cluster) == [str(number) for number in range(300)]
    assert_tidy(tmp_path, cluster)


@pytest.mark.parametrize(
    ("last", "expected", "folder"), [(WRITE, ["1", "1", "2"], DONE), (SEND, ["1"], FAILED)]
)
async def test_a_step_that_needs_the_whole_file_never_gets_its_rest(
    tmp_path, last, expected, folder
):
    cluster, trigger = Cluster(finished=True), a_trigger(per="event", steps=f"{COMBINE}, {last}")
    (tmp_path / NAME).write_text("a\n1\n")
    await live(tmp_path, cluster, trigger)
    append(tmp_path / DONE, "2\n")
    await live(tmp_path, cluster, trigger, rounds=5)
    assert (submitted(cluster), names(tmp_path)) == (expected, [folder])
    assert ["needs the whole file" in why for _, why in cluster.bad] == [True] * (last == SEND)


@pytest.mark.parametrize("per", ["document", "event"])
async def test_an_interrupted_upload_that_is_sent_again_repeats_no_row(tmp_path, per):
    cluster, trigger = Cluster(finished=True), a_trigger(per=per, steps=SEND)
    for content in ("a\n1\n", "a\n1\n2\n", "a\n1\n2\n", "a\n1\n2\n"):
        (tmp_path / NAME).write_text(content)
        await live(tmp_path, cluster, trigger)
    assert (submitted(cluster), cluster.bad) == (["1", "2"], [])
    assert all(name.startswith("done/") for name in names(tmp_path))


async def test_a_grown_file_whose_first_part_failed_runs_in_full_when_it_is_put_back(tmp_path):
    cluster, trigger = Cluster(), a_trigger(per="event")
    (tmp_path / NAME).write_text("a\n1\n")
    await live(tmp_path, cluster, trigger)
    cluster.failed, cluster.finished = set(cluster.executions), True
    await live(tmp_path, cluster, trigger)
    append(tmp_path / FAILED, "2\n")
    await live(tmp_path, cluster, trigger, rounds=5)
    (tmp_path / FAILED).rename(tmp_path / NAME)
    await live(tmp_path, cluster, trigger)
    assert (submitted(cluster), names(tmp_path)) == (["1", "2", "1", "2"], [DONE])


async def test_rows_that_are_appended_to_the_name_of_a_moved_file_fail(tmp_path):
    cluster = Cluster(finished=True)
    for text in ("a,b\nx,y\n", "v,w\n"):
        append(tmp_path / NAME, text)
        await live(tmp_path, cluster)
    assert names(tmp_path) == [DONE, FAILED]
    assert ["may be the rest of that file" in why for _, why in cluster.bad] == [True]


async def test_a_completed_file_that_is_rewritten_is_reported(tmp_path):
    cluster = Cluster(finished=True)
    (tmp_path / NAME).write_text("a\n1\n")
    await live(tmp_path, cluster)
    (tmp_path / DONE).write_text("a\n5\n6\n")
    context = await live(tmp_path, cluster)
    assert ["has changed since it was loaded" in one for one in context.refusals] == [True]
    assert (submitted(cluster), names(tmp_path)) == (["1"], [DONE])


@pytest.mark.parametrize("charset", ["utf-8", "utf-16"])
async def test_a_preallocated_file_waits_until_it_is_filled(tmp_path, charset):
    content, cluster = "a\n1\n1250.75\n".encode(charset), Cluster(finished=True)
    (tmp_path / NAME).write_bytes(content[:-6] + bytes(6))
    context = await live(tmp_path, cluster, a_trigger(every="20s"), rounds=12)
    assert (submitted(cluster), names(tmp_path)) == ([], [NAME])
    assert ["ends in NUL bytes" in one for one in context.refusals] == [True]
    (tmp_path / NAME).write_bytes(content)
    await live(tmp_path, cluster)
    assert (submitted(cluster), cluster.bad, names(tmp_path)) == (["1", "1250.75"], [], [DONE])
