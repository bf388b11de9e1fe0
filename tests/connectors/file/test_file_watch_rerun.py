"""A watcher reruns the failed part of a file that arrives again, and reports reader warnings."""

from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from molecule.connector_base.file.watch import file_trigger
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
        ({}, "949", "done"),
        ({"if_duplicate": "set_aside"}, "94", "failed"),
        (
            {"steps": "{id: a, type: dispatch, process: pay, accept_warnings: [missing_once_per]}"},
            "94",
            "failed",
        ),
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
    assert ("flights-2.csv: was not processed" in str(context.warnings)) == (folder == "failed")


def prices(cluster):
    return "".join(row["price"] for row in cluster.values())


def deliver(path, price):
    path.write_text(f"sku,price\nA,{price}\n")


SEQUENCES = [("949", "949"), ("944", "94"), ("994", "94"), ("94994", "9494"), ("9497", "9497")]


@pytest.mark.parametrize("per", ["document", "event"])
@pytest.mark.parametrize(("sent", "ran"), SEQUENCES)
async def test_each_change_of_a_snapshot_runs_across_restarts(tmp_path, per, sent, ran):
    cluster = Cluster(finished=True)
    for price in sent:
        deliver(tmp_path / "flights-1.csv", price)
        await live(tmp_path, cluster, a_trigger(per=per))
    assert prices(cluster) == ran
    assert all(name.startswith("done/") for name in names(tmp_path))


@pytest.mark.parametrize(
    ("fields", "ran", "folder"),
    [({}, "99", "done"), ({"if_duplicate": "set_aside"}, "9", "failed")],
)
async def test_a_file_is_no_resend_once_it_is_read_differently(tmp_path, fields, ran, folder):
    cluster = Cluster(finished=True)
    for number, layout in enumerate(["{}", "{kinds: {price: text}}", "{kinds: {price: text}}"]):
        deliver(tmp_path / f"flights-{number}.csv", 9)
        await live(tmp_path, cluster, a_trigger(layout=layout, **fields))
    assert prices(cluster) == ran
    assert f"{folder}/flights-1.csv" in names(tmp_path)


@pytest.mark.parametrize(("sent", "ran"), SEQUENCES)
async def test_a_backlog_of_snapshots_ends_with_its_last_file(tmp_path, sent, ran):
    for number, price in enumerate(sent):
        deliver(tmp_path / f"flights-{number}.csv", price)
    cluster = Cluster()
    await live(tmp_path, cluster)
    cluster.finished = True
    await live(tmp_path, cluster, rounds=9)
    assert prices(cluster) == ran
    assert names(tmp_path) == [f"done/flights-{number}.csv" for number in range(len(sent))]


@pytest.mark.parametrize("dies_at", range(12))
async def test_a_restored_snapshot_runs_once_whenever_the_trigger_dies(tmp_path, dies_at):
    cluster = Cluster(finished=True)
    for price in "94":
        deliver(tmp_path / "flights-1.csv", price)
        await live(tmp_path, cluster)
    deliver(tmp_path / "flights-1.csv", "9")
    await live(tmp_path, cluster, dies_at=dies_at)
    await live(tmp_path, cluster)
    assert (prices(cluster), cluster.groups) == ("949", {})


async def test_a_snapshot_that_is_overwritten_twice_during_its_run_ends_right(tmp_path):
    sent = list("949")

    class Overwriting(Context):
        async def wait(self, seconds):
            if self.rounds % 3 == 0 and sent:
                deliver(tmp_path / "flights-1.csv", sent.pop(0))
            self.cluster.finished = self.rounds < 8
            await super().wait(seconds)

    client = SimpleNamespace(root=tmp_path, file_bytes_max=1000, record_bytes_max=1000)
    context = Overwriting(Cluster(), client, rounds=18)
    with suppress(Idle):
        await a_trigger().run(context)
    assert (prices(context.cluster), names(tmp_path)) == ("949", ["done/flights-1.csv"])
