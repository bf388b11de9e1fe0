"""A watched file that grows, is overwritten or cannot be read loses and repeats no record."""

import errno
import os

import pytest

from molecule.connector_base.file.watch import file_trigger
from molecule.connector_base.file.watch.folder_scanner import FileVersion
from molecule.connectors.file.watch import local_folder
from molecule.connectors.file.watch.local_folder import LocalFolder
from molecule.formats import reading
from tests.components.builders import a_client
from tests.components.trigger_fakes import Cluster, Context, Died, Idle
from tests.connectors.file.test_file_watch import a_trigger, live, names, notes

NAME = "flights-1.csv"


def submitted(cluster):
    return [value["a"] for value in cluster.values()]


def assert_tidy(root, cluster, expected=(f"done/{NAME}",)):
    assert (names(root), cluster.groups, notes(root)) == (list(expected), {}, [])


def append(path, text):
    with path.open("a") as file:
        file.write(text)


@pytest.mark.parametrize("fields", [{}, {"per": "event"}])
async def test_only_the_new_records_of_a_grown_file_run_whenever_the_trigger_dies(tmp_path, fields):
    for dies_at in range(14):
        root, cluster = tmp_path / str(dies_at), Cluster()
        root.mkdir()
        for text in ("a\n1\n2\n", "3\n"):
            append(root / NAME, text)
            await live(root, cluster, a_trigger(**fields), dies_at=dies_at, rounds=2)
        append(root / NAME, "4\n")
        cluster.finished = True
        await live(root, cluster, a_trigger(**fields), dies_at=dies_at, rounds=3)
        await live(root, cluster, a_trigger(**fields), rounds=3)
        assert (submitted(cluster), cluster.bad) == (["1", "2", "3", "4"], []), dies_at
        assert_tidy(root, cluster)


async def test_a_file_may_grow_at_any_moment_before_its_move(tmp_path):
    class Growing(Context):
        def _maybe_crash(self):
            super()._maybe_crash()
            if self.calls == grows_at:
                append(root / NAME, "3\n")

    for grows_at in range(1, 6):
        root, cluster = tmp_path / str(grows_at), Cluster(finished=True)
        root.mkdir()
        (root / NAME).write_text("a\n1\n2\n")
        with pytest.raises(Idle):
            await a_trigger().run(Growing(cluster, a_client("file", f"{{root: {root}}}"), rounds=6))
        assert (submitted(cluster), cluster.bad) == (["1", "2", "3"], []), grows_at
        assert_tidy(root, cluster)


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize("is_moved", [False, True])
@pytest.mark.parametrize(
    ("added", "expected", "places"),
    [("3\n4\n", ["1", "2", "23", "4"], [f"{NAME}:3"]), ("\n3\n", ["1", "2", "3"], [])],
)
async def test_a_record_that_ran_while_cut_off_runs_again_and_is_reported(
    tmp_path, *, per, is_moved, added, expected, places
):
    cluster = Cluster(finished=is_moved)
    (tmp_path / NAME).write_text("a\n1\n2")
    await live(tmp_path, cluster, a_trigger(per=per))
    append(tmp_path / ("done" if is_moved else "") / NAME, added)
    cluster.finished = True
    await live(tmp_path, cluster, a_trigger(per=per), rounds=5)
    assert (submitted(cluster), [place for place, _ in cluster.bad]) == (expected, places)
    assert_tidy(tmp_path, cluster)


async def test_a_longer_file_with_another_start_is_a_new_file(tmp_path):
    cluster = Cluster()
    for text in ("a\n1\n2\n", "a\n1\n5\n3\n"):
        (tmp_path / NAME).write_text(text)
        await live(tmp_path, cluster)
    cluster.finished = True
    await live(tmp_path, cluster)
    assert submitted(cluster) == ["1", "2", "1", "5", "3"]
    assert_tidy(tmp_path, cluster)


async def test_a_grown_file_fails_if_an_earlier_record_failed(tmp_path):
    cluster = Cluster()
    for text in ("a\n1\n", "2\n"):
        append(tmp_path / NAME, text)
        await live(tmp_path, cluster)
    cluster.failed, cluster.finished = {next(iter(cluster.executions))}, True
    await live(tmp_path, cluster)
    assert_tidy(tmp_path, cluster, [f"failed/{NAME}"])


@pytest.fixture
def overwrite_at_move(tmp_path, monkeypatch):
    """Make the folder behave like a server, and overwrite the file just before its rename."""
    stat, move = local_folder._stat, LocalFolder.move

    def coarse(path):
        version = stat(path)
        return version and FileVersion(version.size, 0)

    def arrange(after_move=lambda: None):
        async def overwritten(folder, name, to, _version):
            monkeypatch.setattr(LocalFolder, "move", move)
            (tmp_path / NAME).write_text("a\n2\n")
            await move(folder, name, to, None)
            after_move()

        monkeypatch.setattr(local_folder, "_stat", coarse)
        monkeypatch.setattr(LocalFolder, "move", overwritten)
        (tmp_path / NAME).write_text("a\n1\n")

    return arrange


@pytest.mark.parametrize("dies", [False, True])
async def test_a_file_overwritten_just_before_its_move_is_read(tmp_path, overwrite_at_move, dies):
    def after_move():
        if dies:
            raise Died

    overwrite_at_move(after_move)
    cluster = Cluster(finished=True)
    await live(tmp_path, cluster)
    if dies:
        await live(tmp_path, cluster)
    assert submitted(cluster) == ["1", "2"]
    assert_tidy(tmp_path, cluster)


async def test_an_unread_file_whose_name_is_taken_again_is_reported(tmp_path, overwrite_at_move):
    overwrite_at_move(lambda: (tmp_path / NAME).write_text("a\n3\n"))
    cluster = Cluster(finished=True)
    await live(tmp_path, cluster)
    assert submitted(cluster) == ["1", "3"]
    assert (tmp_path / "failed" / NAME).read_text() == "a\n2\n"
    assert [f"move failed/{NAME} into" in reason for _, reason in cluster.bad] == [True]
    assert_tidy(tmp_path, cluster, [f"done/{NAME}", f"failed/{NAME}"])


@pytest.mark.parametrize(("per", "reader"), [("document", "read"), ("event", "read_guarded")])
async def test_a_transient_read_error_is_retried(tmp_path, monkeypatch, per, reader):
    errors = [OSError(errno.ESTALE, os.strerror(errno.ESTALE))] * 2

    def flaky(chunks, options):
        def failing():
            yield from chunks
            if errors:
                raise errors.pop()

        return reading.read(failing(), options)

    monkeypatch.setattr(file_trigger, reader, flaky)
    (tmp_path / NAME).write_text("a\n1\n2\n")
    cluster = Cluster(finished=True)
    context = await live(tmp_path, cluster, a_trigger(per=per), rounds=5)
    assert (submitted(cluster), cluster.bad) == (["1", "2"], [])
    assert ["Stale file handle" in one for one in context.warnings] == [True]
    assert context.refusals == context.warnings
    assert_tidy(tmp_path, cluster)


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize(("content", "count"), [("<r><o><a>1</a></o></r>", 1), ("<r/>", 0)])
async def test_a_file_with_only_other_elements_is_reported(tmp_path, per, content, count):
    (tmp_path / NAME).write_text(content)
    trigger = a_trigger(per=per, format="xml", layout={"record": "r/order"})
    context = await live(tmp_path, Cluster(finished=True), trigger, rounds=5)
    assert ["no element matches" in one for one in context.refusals] == [True] * count
