"""Unusual or malformed files do not block `file.watch`."""

import gzip
import hashlib
import os
from pathlib import Path

import pytest

from molecule.component.triggering import GroupRecord
from molecule.connectors.file.watch.local_folder import LocalFolder
from molecule.formats import reading
from tests.components.trigger_fakes import Cluster
from tests.connectors.file.test_file_watch import CSV, a_trigger, live, names, notes


async def test_a_name_that_is_not_utf8_holds_up_nothing(tmp_path: Path) -> None:
    found_names = (b"flights-1-Z\xfcrich.csv", b"flights-2.csv")
    for name in found_names:
        Path(os.fsdecode(os.fsencode(tmp_path) + b"/" + name)).write_bytes(b"carrier\n" + name[:9])
    cluster = Cluster(finished=True)
    await live(tmp_path, cluster)
    found = [one.documents[0].properties["trigger"] for one in cluster.executions.values()]
    assert [one["file"] for one in found] == ["flights-1-Z\\udcfcrich.csv", "flights-2.csv"]
    assert names(tmp_path) == [f"done/{os.fsdecode(one)}" for one in found_names]


@pytest.mark.parametrize("note", [b"", b"[]", b"{}", b"\0\0"])
async def test_a_note_that_lost_its_words_holds_up_nothing(tmp_path: Path, note: bytes) -> None:
    (tmp_path / "flights-1.csv").write_text(CSV)
    cluster = Cluster(finished=True)
    kept = tmp_path / ".molecule" / "dev.late" / hashlib.sha256(CSV.encode()).hexdigest()
    kept.parent.mkdir(parents=True)
    kept.write_bytes(note)
    await live(tmp_path, cluster)
    assert (names(tmp_path), len(cluster.executions)) == (["done/flights-1.csv"], 2500)
    assert notes(tmp_path) == []


async def test_a_leftover_note_of_a_moved_file_hides_no_later_file(tmp_path: Path) -> None:
    digest = hashlib.sha256(CSV.encode()).hexdigest()
    cluster = Cluster(finished=True)
    group = f"dev/late/{digest}"
    cluster.groups[group] = GroupRecord(group, "flights-1.csv", 2500, closed=True)
    kept = tmp_path / ".molecule" / "dev.late" / digest
    kept.parent.mkdir(parents=True)
    kept.write_bytes(b"")
    (tmp_path / "flights-2.csv").write_text("a\nx\n")
    await live(tmp_path, cluster)
    assert group in cluster.settled


async def test_a_link_that_took_the_place_of_a_file_leads_nowhere(tmp_path: Path) -> None:
    (tmp_path / "secret").write_text("of somebody else")
    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "flights-1.csv").symlink_to(tmp_path / "secret")
    os.mkfifo(tmp_path / "in" / "flights-2.csv")
    with pytest.raises(OSError, match="symbolic links"):
        await LocalFolder(tmp_path / "in").open("flights-1.csv")
    with await LocalFolder(tmp_path / "in").open("flights-2.csv") as pipe:
        assert pipe.read() == b""


@pytest.mark.parametrize("per", ["document", "event"])
async def test_a_failed_file_with_once_effects_fails_again_and_names_the_retry(
    tmp_path: Path, per: str
) -> None:
    file = tmp_path / "flights-1.csv"
    file.write_text("a\nx\ny\n")
    cluster = Cluster()
    await live(tmp_path, cluster, a_trigger(per=per))
    first = next(iter(cluster.executions))
    cluster.failed, cluster.unrepeatable, cluster.finished = {first}, {first}, True
    await live(tmp_path, cluster, a_trigger(per=per))
    (tmp_path / "failed" / "flights-1.csv").rename(file)
    await live(tmp_path, cluster, a_trigger(per=per))
    assert names(tmp_path) == ["failed/flights-1.csv"]
    ((place, result),) = cluster.bad
    assert (place, result.endswith(f"molecule execution retry {first}")) == ("flights-1.csv", True)


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize("dies_at", range(12))
async def test_a_failed_file_that_is_brought_again_fails_whenever_its_trigger_dies(
    tmp_path: Path, per: str, dies_at: int
) -> None:
    file = tmp_path / "flights-1.csv"
    file.write_text("a\nx\ny\n")
    cluster = Cluster()
    await live(tmp_path, cluster, a_trigger(per=per))
    cluster.failed, cluster.finished = {next(iter(cluster.executions))}, True
    cluster.unrepeatable = set(cluster.failed)
    await live(tmp_path, cluster, a_trigger(per=per))
    (tmp_path / "failed" / "flights-1.csv").rename(file)
    await live(tmp_path, cluster, a_trigger(per=per), dies_at=dies_at)
    await live(tmp_path, cluster, a_trigger(per=per))
    assert names(tmp_path) == ["failed/flights-1.csv"]


async def test_per_event_a_packed_bomb_goes_to_failed_before_it_fills_the_memory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reading.MEMORY_LIMIT, "bytes_max", 2_000_000)
    (tmp_path / "flights-1.csv").write_bytes(gzip.compress(b"a\n" + b"x\n" * 10_000))
    cluster = Cluster(finished=True)
    await live(tmp_path, cluster, a_trigger(per="event", compression="gzip"))
    assert (cluster.executions, names(tmp_path)) == ({}, ["failed/flights-1.csv"])
    assert "decompression bomb" in cluster.bad[0][1]


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize(
    ("rows", "folder"), [("1,2,3\n4,5,6\n", "failed"), ("1,2,3\n4,5\n", "done"), ("", "done")]
)
async def test_a_file_with_only_bad_rows_fails(tmp_path, per, rows, folder):
    (tmp_path / "flights-1.csv").write_text(f"a,b\n{rows}")
    await live(tmp_path, Cluster(finished=True), a_trigger(per=per))
    assert names(tmp_path) == [f"{folder}/flights-1.csv"]


@pytest.mark.parametrize(
    ("pattern", "loaded"), [("*", "a.csv"), ("*.csv", "a.csv"), ("*.tmp", "d.tmp")]
)
async def test_a_temporary_file_stays_unless_the_pattern_names_it(
    tmp_path: Path, pattern: str, loaded: str
) -> None:
    files = {"a.csv", "b.csv.filepart", "c.csv.CRDOWNLOAD", "d.tmp", "e.part", "~$f.csv"}
    for name in files:
        (tmp_path / name).write_text(f"carrier\n{name}\n")
    cluster = Cluster(finished=True)
    await live(tmp_path, cluster, a_trigger(pattern=repr(pattern)))
    assert set(names(tmp_path)) == files - {loaded} | {f"done/{loaded}"}
    assert len(cluster.executions) == 1


@pytest.mark.parametrize("per", ["event", "document"])
@pytest.mark.parametrize(
    "body",
    [
        '{"error":"token expired"}\n',
        '{\n  "error": "token expired"\n}',
        "<!DOCTYPE html>\n<title>502</title>\n",
        "<Error>\n<Code>AccessDenied</Code>\n</Error>\n",
    ],
)
async def test_an_error_body_is_no_table(tmp_path: Path, body: str, per: str) -> None:
    (tmp_path / "flights-1.csv").write_text(body)
    (tmp_path / "flights-2.csv").write_text("<TICKER>,[day]\nA,x\n")
    cluster = Cluster(finished=True)
    await live(tmp_path, cluster, a_trigger(per=per))
    assert names(tmp_path) == ["done/flights-2.csv", "failed/flights-1.csv"]
    assert len(cluster.executions) == 1


async def test_a_watch_does_not_create_a_root_that_has_vanished(tmp_path):
    folder = LocalFolder(tmp_path / "share")
    with pytest.raises(FileNotFoundError):
        await folder.move("orders.csv", "done/orders.csv", None)
    with pytest.raises(FileNotFoundError):
        await folder.write("failed/orders.csv.error", b"")
    assert list(tmp_path.iterdir()) == []
