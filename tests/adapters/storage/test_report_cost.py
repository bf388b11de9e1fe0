"""The reports that open consoles repeat are exact, and do not read every new history row."""

import sqlite3
from collections import Counter
from contextlib import closing

import orjson
import pytest

from molecule.config import Limits
from molecule.model.naming import part_ids
from molecule.storage.history import history_reports
from molecule.storage.row_types import HistoryRow
from molecule.storage.state_store import StateStore
from tests.adapters.storage.builders import marked


@pytest.fixture
async def store(tmp_path):
    opened = await StateStore.create(tmp_path / "state.db", limits=Limits())
    yield opened
    await opened.close()


def stage(store, index, numbers, origin=""):
    rows = []
    for n in numbers:
        name = f"e{n}{part_ids.SEPARATOR}1" if n % 50 == 49 else f"e{n}"
        view = {"id": name, "origin": origin or name, "accepted_at_ms": n, "ended_at_ms": n}
        state = "COMPLETED" if n % 7 else "FAILED"
        rows.append(HistoryRow(name, "orders", "dev", state, n, n, index, (), orjson.dumps(view)))
    store.stage(marked(index, history=tuple(rows)))
    return rows


def expected(rows, *, since_ms, bucket_ms):
    return Counter(
        (row.ended_at_ms // bucket_ms * bucket_ms, row.state)
        for row in rows
        if row.ended_at_ms >= since_ms and part_ids.SEPARATOR not in row.execution
    )


def total(counts):
    return Counter((each.start_ms, each.state) for each in counts for _ in range(each.executions))


@pytest.mark.parametrize(("since_ms", "bucket_ms"), [(0, 10_000), (600, 10_000), (0, 1_300)])
async def test_outcomes_count_each_execution_once(store, tmp_path, since_ms, bucket_ms):
    window = {"since_ms": since_ms, "bucket_ms": bucket_ms}
    rows, stored, last_row = [], [], 0
    for index, count in enumerate((1_023, 1, 1_300, 900, 5), start=1):
        rows += stage(store, index, range(len(rows) + 1, len(rows) + 1 + count))
        new = await store.reports.outcomes(**window, after_row=last_row)
        stored, last_row = stored + new.stored, new.last_row
        assert total(stored + new.buffered) == expected(rows, **window)
        await store.flush()
    with closing(sqlite3.connect(tmp_path / "state.db")) as connection, connection:
        connection.execute("DELETE FROM history WHERE execution = ?", [rows.pop(1_100).execution])
    recount = await store.reports.outcomes(**window, after_row=0)
    assert total(recount.stored) == expected(rows, **window)


async def test_outcomes_ignore_the_summaries_of_a_concurrent_flush(store, monkeypatch):
    rows, scan = stage(store, 1, range(1, 1_600)), store.reports._scan

    async def flush_and_scan(sql, values):
        await store.flush()
        return await scan(sql, values)

    monkeypatch.setattr(store.reports, "_scan", flush_and_scan)
    counts = await store.reports.outcomes(since_ms=0, bucket_ms=10_000, after_row=0)
    assert total(counts.stored + counts.buffered) == expected(rows, since_ms=0, bucket_ms=10_000)


async def test_repeated_reports_take_fewer_sqlite_instructions_than_there_are_new_rows(store):
    stage(store, 1, range(1, 512))
    await store.flush()
    await store.reports.successors(after_index=-1)
    rows = stage(store, 2, range(512, 8_192)) + stage(store, 3, [8_192], origin="e7")
    await store.flush()
    hundreds = []
    for reader in store._readers:
        await reader.set_progress_handler(lambda: hundreds.append(1), 100)
    counts = await store.reports.outcomes(since_ms=0, bucket_ms=10_000, after_row=511)
    successors = await store.reports.successors(after_index=1)
    assert total(counts.stored) == expected(rows, since_ms=0, bucket_ms=10_000)
    assert [each.execution for each in successors.stored] == ["e8192"]
    assert 0 < 100 * len(hundreds) < len(rows)


@pytest.mark.parametrize("kept_max", [1, 100])
async def test_no_successor_is_lost_to_an_overflow_or_a_repeated_read(store, monkeypatch, kept_max):
    monkeypatch.setattr(history_reports, "_RECENT_SUCCESSORS_MAX", kept_max)
    first = await store.reports.successors(after_index=-1)
    for index in (1, 2, 3):
        stage(store, index, [index], origin="failed")
        await store.flush()
    for _ in range(2):
        new = await store.reports.successors(after_index=first.log_index)
        assert [each.execution for each in new.stored] == ["e1", "e2", "e3"]
