"""An operator has a watcher read a failed file again, and sees each execution's file."""

import hashlib

import pytest

from molecule.component.triggering import GroupRecord
from molecule.expression.expression import data_error
from molecule.model.runtime import trigger_offsets
from tests.components.trigger_fakes import Cluster
from tests.connectors.file.test_file_watch import a_trigger, live, names

NAME = "flights-1.csv"
LATIN = "city\nKöln\n".encode("iso-8859-1")
GROUP = trigger_offsets.rereads_group("dev", "late")
FIXED = {"per": "event", "charset": "iso-8859-1"}


def request(cluster, file):
    cluster.groups[GROUP] = GroupRecord(GROUP, trigger_offsets.with_reread("", file), 1, False)


async def refuse(root, cluster, content=LATIN):
    (root / NAME).write_bytes(content)
    await live(root, cluster, a_trigger(per="event"))
    assert (NAME not in names(root), cluster.executions) == (True, {})
    cluster.bad.clear()


@pytest.mark.parametrize("dies_at", [-1, *range(6)])
async def test_a_refused_file_is_read_once_with_the_corrected_settings(tmp_path, dies_at):
    cluster = Cluster(finished=True)
    await refuse(tmp_path, cluster)
    request(cluster, NAME)
    await live(tmp_path, cluster, a_trigger(**FIXED), dies_at=dies_at)
    await live(tmp_path, cluster, a_trigger(**FIXED))
    assert (cluster.values(), cluster.bad, cluster.groups) == ([{"city": "Köln"}], [], {})
    assert names(tmp_path) == [f"done/{NAME}"]
    assert [one.file for one in cluster.executions.values()] == [NAME]


async def test_a_digest_chooses_among_failed_files_of_one_name(tmp_path):
    cluster = Cluster(finished=True)
    second = "city\nZürich\n".encode("iso-8859-1")
    for content in (LATIN, second, "city\nMalmö\n".encode("iso-8859-1")):
        await refuse(tmp_path, cluster, content)
    request(cluster, hashlib.sha256(second).hexdigest())
    await live(tmp_path, cluster, a_trigger(**FIXED))
    assert cluster.values() == [{"city": "Zürich"}]


@pytest.mark.parametrize(
    ("obstacle", "reason"),
    [
        ("unknown", "it is not among the last 1,000 files"),
        ("deleted", "it is no longer in the `failed` folder"),
        ("taken", "the watched folder has another file of its name"),
    ],
)
async def test_a_file_that_cannot_return_leaves_a_dead_letter(tmp_path, obstacle, reason):
    cluster = Cluster(finished=True)
    await refuse(tmp_path, cluster)
    if obstacle == "deleted":
        (tmp_path / "failed" / NAME).unlink()
    elif obstacle == "taken":
        (tmp_path / NAME).write_text("city\nOslo\n")
    request(cluster, "other.csv" if obstacle == "unknown" else NAME)
    await live(tmp_path, cluster, a_trigger(**FIXED))
    ((_, text),) = cluster.bad
    assert text.startswith(f"the file was not read again, because {reason}")
    assert cluster.values() == ([{"city": "Oslo"}] if obstacle == "taken" else [])
    assert not cluster.groups


async def test_a_completed_file_stays_where_it_is(tmp_path):
    cluster = Cluster(finished=True)
    (tmp_path / NAME).write_bytes(LATIN)
    await live(tmp_path, cluster, a_trigger(**FIXED))
    request(cluster, NAME)
    context = await live(tmp_path, cluster, a_trigger(**FIXED))
    assert context.warnings == [f"{NAME}: was not read again, because it has completed"]
    assert (context.duplicates, cluster.bad) == ([], [])


async def test_a_file_whose_keys_cannot_be_computed_fails(tmp_path):
    class Refusing:
        def stamp(self, _documents, **_):
            raise data_error("options.track.order must return a string or a number")

    (tmp_path / NAME).write_text("city\nOslo\n")
    await live(tmp_path, Cluster(finished=True), a_trigger(per="event"), stamper=Refusing())
    assert names(tmp_path) == [f"failed/{NAME}"]
