"""A watcher reruns the failed part of a file that arrives again, and reports reader warnings."""

import os
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from molecule.connector_base.file.watch import file_trigger
from molecule.connector_base.file.watch.folder_scanner import FileVersion
from molecule.formats import reading
from tests.components.trigger_fakes import Cluster, Context, Idle
from tests.connectors.file.test_file_watch import a_trigger, live, names


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize("dies_at", [-1, *range(6)])
async def test_only_the_failed_execution_runs_again_and_only_once(
    tmp_path: Path, per: str, dies_at: int
) -> None:
    file = tmp_path / "flights-1.csv"
    file.write_text("a\nx\ny\n")
    cluster = Cluster()
    await live(tmp_path, cluster, a_trigger(per=per))
    first = next(iter(cluster.executions))
    cluster.failed, cluster.finished = {first}, True
    await live(tmp_path, cluster, a_trigger(per=per))
    (tmp_path / "failed" / "flights-1.csv").rename(file)
    await live(tmp_path, cluster, a_trigger(per=per), dies_at=dies_at)
    await live(tmp_path, cluster, a_trigger(per=per))
    assert (names(tmp_path), cluster.reruns, cluster.bad) == (["done/flights-1.csv"], [first], [])


@pytest.mark.parametrize(("per", "reader"), [("document", "read"), ("event", "read_guarded")])
async def test_warnings_of_the_reader_are_reported_with_the_file_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, per: str, reader: str
) -> None:
    def doubting(chunks, options):
        yield from reading.read(chunks, options)
        options.report.warn("set layout.delimiter")

    monkeypatch.setattr(file_trigger, reader, doubting)
    (tmp_path / "flights-1.csv").write_text("a\nx\n")
    client = SimpleNamespace(root=tmp_path, file_bytes_max=1000, record_bytes_max=1000)
    context = Context(Cluster(finished=True), client)
    with suppress(Idle):
        await a_trigger(per=per).run(context)
    assert context.warnings == ["flights-1.csv: set layout.delimiter"]


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize(
    ("fields", "prices", "folder"),
    [
        ({}, "94", "failed"),
        ({"if_duplicate": "skip"}, "94", "done"),
        ({"if_duplicate": "run"}, "949", "done"),
    ],
)
async def test_a_file_that_restores_earlier_content(tmp_path, per, fields, prices, folder):
    for number, price in enumerate("949"):
        (tmp_path / f"flights-{number}.csv").write_text(f"sku,price\nA,{price}\n")
    context = await live(tmp_path, Cluster(finished=True), a_trigger(per=per, **fields))
    assert [row["price"] for row in context.cluster.values()] == list(prices)
    assert names(tmp_path)[-1] == f"{folder}/flights-2.csv"
    assert context.duplicate_count == 3 - len(prices)
    assert ("flights-2.csv: was not processed" in str(context.warnings)) == (not fields)


@pytest.mark.parametrize(("price", "folder"), [("9", "failed"), ("4", "done")])
async def test_a_restarted_trigger_finds_the_latest_file(tmp_path, monkeypatch, price, folder):
    # A test can set the modification time, but not the time of arrival.
    monkeypatch.setattr(FileVersion, "came_at_ms", property(lambda version: version.modified_ns))
    cluster = Cluster(finished=True)
    for number, each in enumerate(("9", "4", price)):
        file = tmp_path / f"flights-{number}.csv"
        file.write_text(f"sku,price\nA,{each}\n")
        os.utime(file, (number, number))
        await live(tmp_path, cluster)
    assert names(tmp_path)[-1] == f"{folder}/flights-2.csv"
