"""The daily sums count each posting once."""

import asyncio

import pytest

from molecule.config import Limits
from molecule.model.records.balance_sheets import DAY_MS, DAYS_KEPT, TOTAL, Posting
from molecule.node.monitoring.conservation_check import ConservationCheck
from molecule.storage.row_types import Batch, Mark
from molecule.storage.snapshot_stream import SnapshotSink
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from tests.fakes.tallies import load_tally

NAME = (20_000, "prod", "orders")
LOAD = Posting(*NAME, "COMPLETED", load_tally(sent=10, accepted=9))


@pytest.fixture
async def store(tmp_path):
    opened = await StateStore.create(tmp_path / "state.db", limits=Limits())
    yield opened
    await opened.close()


def post(store, index, *postings):
    store.stage(Batch(Mark(index, 1, b""), postings=postings, log_index=index))


async def total(store):
    return (await store.balances.of_day(NAME[0])).days[NAME][TOTAL]


async def test_a_flush_whose_result_was_lost_adds_nothing_twice(store, monkeypatch):
    write = store._write

    async def interrupted(statements):
        await write(statements)
        raise asyncio.CancelledError

    post(store, 1, LOAD)
    with monkeypatch.context() as patch:
        patch.setattr(store, "_write", interrupted)
        with pytest.raises(asyncio.CancelledError):
            await store.flush()
    post(store, 2, LOAD, LOAD)
    assert (await total(store))["read"] == 30
    await store.flush()
    assert (await total(store))["read"] == 30


async def test_the_sums_are_in_snapshots_until_they_expire(store, tmp_path):
    post(store, 1, LOAD, Posting(*NAME, set_aside=2), LOAD._replace(packed_tally=b"damaged"))
    await store.flush()
    sink = SnapshotSink(tmp_path / "copy.db")
    async with store.snapshot() as reader:
        async for chunk in reader.chunks():
            await sink.write(chunk)
    await sink.finish()
    copy = await StateStore.open(tmp_path / "copy.db", limits=Limits())
    copied = await total(copy)
    await copy.close()
    assert copied == {
        "executions": 2,
        "uncounted": 1,
        "read": 12,
        "rejected": 2,
        "delivered": 9,
        "unexplained": 1,
    }
    post(store, 2, LOAD._replace(day=LOAD.day + DAYS_KEPT))
    await store.flush()
    assert not await total(store)


async def test_a_difference_is_published_on_its_day_and_the_next(store):
    metrics = NodeMetrics(software="0", limits=Limits())
    check = ConservationCheck(replica=None, metrics=metrics)
    post(store, 1, LOAD, LOAD)
    await store.flush()
    labels = {"environment": "prod", "process": "orders"}
    for day, expected in enumerate((2, 2, None), LOAD.day):
        await check.check_records(store, day * DAY_MS)
        assert metrics.registry.get_sample_value("molecule_records_unexplained", labels) == expected
