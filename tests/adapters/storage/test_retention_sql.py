"""Rows before a retention cutoff are deleted in batches by class, and the file shrinks."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from molecule.config import Limits
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.storage.row_types import DeadLetterQuery, HistoryQuery, HistoryRow
from molecule.storage.state_store import StateStore
from tests.adapters.storage.builders import a_dead_letter, a_payload, an_end, an_event, marked

NONE = dict.fromkeys(RetentionClass, 0)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[StateStore]:
    opened = await StateStore.create(tmp_path / "state.db", limits=Limits())
    yield opened
    await opened.close()


async def _fill(store: StateStore, count: int = 6) -> None:
    """Executions e1, e2, … that ended at 1000, 2000, …; every third FAILED, with all rows."""
    names = [f"e{number}" for number in range(1, count + 1)]
    store.stage(
        marked(
            1,
            history=tuple(
                an_end(
                    name,
                    ended_at_ms=1_000 * number,
                    state="FAILED" if number % 3 == 0 else "COMPLETED",
                    track=(("order", name),),
                )
                for number, name in enumerate(names, 1)
            ),
            payloads=tuple(a_payload(name) for name in names),
            timeline=tuple(an_event(name) for name in names),
            dead_letters=(a_dead_letter(execution="e1"),),
        )
    )
    await store.flush()


async def _swept(store: StateStore, limit: int = 2, **horizons: int) -> list[dict[str, int]]:
    recorded = []
    asked = {**NONE, **{RetentionClass(name): at_ms for name, at_ms in horizons.items()}}
    while slice_ := await store.sweep(asked, limit=limit):
        recorded.append(slice_)
    return recorded


async def _with_payload(store: StateStore) -> list[str]:
    names = [f"e{number}" for number in range(1, 7)]
    return [name for name in names if await store.payload(name, "input") is not None]


async def test_documents_go_by_class_and_slice(store: StateStore) -> None:
    await _fill(store)
    assert await _swept(store, completed_documents=5_001) == [
        {"completed_documents": 2},
        {"completed_documents": 2},
    ]
    assert await _with_payload(store) == ["e3", "e6"]
    assert await _swept(store, failed_documents=4_000) == [{"failed_documents": 1}]
    assert await _with_payload(store) == ["e6"]
    assert len(await store.timeline("e1", limit=10)) == 1


async def test_a_class_that_was_swept_is_not_walked_again(store: StateStore) -> None:
    await _fill(store)
    await _swept(store, timelines=3_000)
    assert await _swept(store, timelines=3_000) == []
    assert await _swept(store, timelines=4_000) == [{"timelines": 1}]


async def test_with_history_everything_goes_but_dead_letters(store: StateStore) -> None:
    await _fill(store)
    await _swept(store, history=3_001)
    assert await _with_payload(store) == ["e4", "e5", "e6"]
    assert await store.timeline("e1", limit=10) == ()
    assert await store.history_one("e2") is None
    found = await store.history(HistoryQuery(track=(("order", "e1"),)), limit=10)
    assert found.rows == ()
    letters = await store.dead_letters(DeadLetterQuery(execution="e1"), limit=10)
    assert letters.rows == (a_dead_letter(execution="e1"),)


async def test_executions_that_have_not_ended_are_never_swept(store: StateStore) -> None:
    store.stage(marked(1, payloads=(a_payload("live"),), timeline=(an_event("live"),)))
    await store.flush()
    await _swept(store, **dict.fromkeys(RetentionClass, 10**15))
    assert await store.payload("live", "input") is not None
    assert len(await store.timeline("live", limit=10)) == 1


async def test_the_sweep_position_survives_a_restart(store: StateStore, tmp_path: Path) -> None:
    await _fill(store)
    await _swept(store, timelines=3_000)
    await store.close()
    again = await StateStore.open(tmp_path / "state.db", limits=Limits())
    assert await _swept(again, timelines=3_000) == []
    await again.close()


async def test_usage_counts_what_each_class_takes(store: StateStore) -> None:
    await _fill(store)
    store.stage(marked(2, payloads=(a_payload("live", inline=b"x" * 10),)))
    await store.flush()
    used = {usage.name: (usage.rows, usage.size_bytes) for usage in await store.usage()}
    assert used["completed_documents"] == (4, 20)
    assert used["failed_documents"] == (2, 10)
    assert used["live_documents"] == (1, 10)
    assert used["history"][0] == used["timelines"][0] == 6
    assert used["dead_letters"][0] == 1


async def test_oldest_and_ended_count_respect_the_retention_class_and_time_range(
    store: StateStore,
) -> None:
    await _fill(store)
    completed, failed = RetentionClass.COMPLETED_DOCUMENTS, RetentionClass.FAILED_DOCUMENTS
    assert await store.oldest(completed, from_ms=0, before_ms=10**9, count=3) == 4_000
    assert await store.oldest(failed, from_ms=0, before_ms=10**9, count=9) == 6_000
    assert await store.oldest(failed, from_ms=6_001, before_ms=10**9, count=9) is None
    assert await store.ended_count(completed, from_ms=0, before_ms=2_001) == 2
    assert await store.ended_count(RetentionClass.HISTORY, from_ms=0, before_ms=10**9) == 6


async def test_cancelled_executions_have_the_retention_of_failed_ones(store: StateStore) -> None:
    ends = tuple(
        an_end(name, ended_at_ms=at_ms, state=state)
        for name, at_ms, state in (("e1", 1_000, "FAILED"), ("e2", 2_000, "CANCELLED"))
    )
    store.stage(marked(1, history=ends, payloads=(a_payload("e1"), a_payload("e2"))))
    await store.flush()
    failed = RetentionClass.FAILED_DOCUMENTS
    assert await store.oldest(failed, from_ms=0, before_ms=10**9, count=9) == 2_000
    assert await store.ended_count(failed, from_ms=0, before_ms=10**9) == 2
    assert await _swept(store, completed_documents=10**9) == []
    slices = await _swept(store, failed_documents=2_001)
    assert sum(result["failed_documents"] for result in slices) == 2
    assert await _with_payload(store) == []


async def test_the_file_becomes_smaller_after_a_purge(store: StateStore, tmp_path: Path) -> None:
    names = [f"e{number}" for number in range(400)]
    store.stage(
        marked(
            1,
            history=tuple(an_end(name) for name in names),
            payloads=tuple(a_payload(name, inline=b"x" * 8_000) for name in names),
        )
    )
    await store.flush()
    await _swept(store, limit=100, history=10**9)
    while await store.shrink(pages=100, keep_percent=0):
        pass
    await store.shrink(pages=100, keep_percent=0)
    left = sum(path.stat().st_size for path in tmp_path.glob("state.db*"))
    assert left < 400 * 8_000 // 10


async def test_a_sweep_keeps_the_timeline_of_a_compensated_execution(store: StateStore) -> None:
    """By itself, or by another try: the documents go, the lines that say so do not."""
    rows = [an_end(f"e{number}")._replace(body=b"{}") for number in (1, 2, 3)]
    lines = (
        an_event("e1")._replace(event="taken_back"),
        an_event("e2")._replace(event="step", body=b'{"detail":"takes back pay"}'),
        an_event("e3"),
    )
    payloads = tuple(a_payload(row.execution) for row in rows)
    store.stage(marked(1, history=tuple(rows), payloads=payloads, timeline=lines))
    await store.flush()
    while await store.sweep(NONE, {("dev", "orders"): 9_999}, limit=9):
        pass
    assert await _with_payload(store) == []
    kept = [row.execution for row in rows if await store.timeline(row.execution, limit=9)]
    assert kept == ["e1", "e2"]
    assert [await store.history_one(row.execution) is not None for row in rows] == [1, 1, 0]


async def test_a_process_is_swept_alone_but_for_what_left_dead_letters(store: StateStore) -> None:
    def end(
        name: str, at_ms: int, body: bytes = b"{}", of: tuple[str, str] = ("dev", "orders")
    ) -> HistoryRow:
        row = an_end(name, ended_at_ms=at_ms, environment=of[0], process=of[1])
        return row._replace(body=body)

    rows = (
        end("e1", 1_000),
        end("e2", 2_000, of=("prod", "orders")),
        end("e3", 3_000, b'{"dead_letters":1}'),
        end("e4", 4_000, of=("dev", "other")),
        end("e5", 5_000, b'{"dead_letters":0}'),
        end("e6", 6_000),
    )
    payloads = tuple(a_payload(row.execution) for row in rows)
    store.stage(marked(1, history=rows, payloads=payloads))
    await store.flush()
    own = {("dev", "orders"): 6_000}
    recorded = []
    while slice_ := await store.sweep(NONE, own, limit=2):
        recorded.append(slice_)
    assert recorded == [{"history": 1}, {"history": 1}]
    assert await _with_payload(store) == ["e2", "e3", "e4", "e6"]
    assert await store.history_one("e5") is None
    history = RetentionClass.HISTORY
    last = await store.oldest(history, from_ms=0, before_ms=9_999, count=9, process="other")
    assert last == 4_000
