"""Packed timeline events read back like rows of their own, and keep the stored checksum format."""

import pytest

from molecule.config import Limits
from molecule.model.errors import DamagedData
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.storage import row_checksums
from molecule.storage.row_types import Batch
from molecule.storage.state_store import StateStore
from molecule.storage.timeline_packs import event_row
from tests.adapters.storage.builders import a_payload, an_end, an_event, marked
from tests.adapters.storage.test_checksums import flip


def event(index, *, execution="e1", kind="step", detail=""):
    return execution, index, 0, 1_000 + index, kind, "n1", 7, 1, {"detail": detail}


@pytest.fixture
async def store(tmp_path):
    opened = await StateStore.create(tmp_path / "state.db", limits=Limits())
    yield opened
    await opened.close()


async def test_pages_span_single_rows_packs_and_the_buffer(store):
    events = [event(index, detail="x" * (index % 7 * 70)) for index in range(1, 500)]
    rows = tuple(map(event_row, events))
    store.stage(marked(1, timeline=rows[:100], events=[*events[100:480], event(9, execution="e2")]))
    await store.flush()
    store.stage(Batch(events=events[480:]))
    for after, limit in ((0, 999), (0, 1), (97, 9), (103, 300), (475, 10), (499, 5)):
        assert await store.timeline("e1", after=(after, 0), limit=limit) == rows[after:][:limit]
    assert {usage.name: usage.rows for usage in await store.usage()}["timelines"] == 481


async def test_a_flush_that_is_repeated_with_more_events_duplicates_none(store):
    events = [event(index) for index in range(1, 10)]
    for index, count in enumerate((4, 9), 1):
        store.stage(marked(index, events=events[:count]))
        await store.flush()
    for limit in (1, 5, 20):
        assert await store.timeline("e1", limit=limit) == tuple(map(event_row, events[:limit]))


async def test_a_process_purge_keeps_a_pack_that_records_a_compensation(store):
    events = [event(1), event(2, kind="taken_back"), event(3, execution="e2")]
    ends = tuple(an_end(name)._replace(body=b"{}") for name in ("e1", "e2"))
    store.stage(marked(1, events=events, history=ends))
    await store.flush()
    await store.sweep(dict.fromkeys(RetentionClass, 0), {("dev", "orders"): 9_000}, limit=9)
    assert [len(await store.timeline(name, limit=9)) for name in ("e1", "e2")] == [2, 0]


async def test_a_flipped_bit_in_a_pack_is_detected(tmp_path):
    store = await StateStore.create(tmp_path / "state.db", limits=Limits())
    store.stage(marked(1, events=[event(1, detail="happened"), event(2)]))
    await store.flush()
    await store.close()
    flip(tmp_path / "state.db", b"happened")
    store = await StateStore.open(tmp_path / "state.db", limits=Limits())
    with pytest.raises(DamagedData, match="'timeline' does not match its checksum"):
        await store.timeline("e1", limit=9)
    await store.close()


@pytest.mark.parametrize("name", ["e1", "it's \"\u00e9\\\0%r"])
def test_the_specialized_checksums_equal_the_general_one(name):
    checksum = row_checksums.checksum
    assert row_checksums.snapshot_checksum(name, b"k", b"") == checksum((name, b"k", b""))
    assert row_checksums.body_checksum(an_event(name)) == checksum(an_event(name))
    for row in (a_payload(name), a_payload(name, inline=None)._replace(digest="d")):
        assert row_checksums.payload_checksum(row) == checksum(row)
