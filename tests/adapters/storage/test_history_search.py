"""A search through the block index returns the same rows as filtering and sorting all of them."""

import random
import sqlite3
from contextlib import closing
from dataclasses import replace

import orjson
import pytest

from molecule.config import Limits
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.storage import sql_queries
from molecule.storage.history import history_search
from molecule.storage.history.history_search import SORT_FIELDS, Order
from molecule.storage.history.search_index import BLOCK_ROWS
from molecule.storage.row_types import HistoryQuery, HistoryRow, TextSearch
from molecule.storage.state_store import StateStore
from molecule.vault.storage_key import MemoryKey
from tests.adapters.storage.builders import marked

COUNT = 3 * BLOCK_ROWS + 40
NO_CUTOFFS = dict.fromkeys(RetentionClass, 0)
QUERIES = (
    HistoryQuery(),
    HistoryQuery(environment="prod", states=("FAILED",)),
    HistoryQuery(within=frozenset({"dev/bills"}), ended_from_ms=600, ended_to_ms=1_100),
    HistoryQuery(text=TextSearch("PO-0700")),
    HistoryQuery(text=TextSearch('1 WAS "declined"\n[*?')),
    HistoryQuery(text=TextSearch("declined", readable=frozenset({"dev/bills"}))),
    HistoryQuery(text=TextSearch("nothing")),
    HistoryQuery(track=(("region", "EU"),)),
    HistoryQuery(track=(("region", "EU"), ("order", "PO-0701"))),
    HistoryQuery(part_of="e0050"),
)


def finished(number):
    rng = random.Random(number)
    is_failed = rng.random() < 0.2
    error = {"error_code": "no", "error": f'{number} was "declined"\n[*?]'} if is_failed else {}
    return HistoryRow(
        f"e{number:04}" + ("" if number % 50 else "~1"),
        rng.choice(("orders", "bills")),
        rng.choice(("dev", "prod")),
        "FAILED" if is_failed else "COMPLETED",
        number - rng.randrange(300),
        number + rng.randrange(20),
        1,
        (("order", f"PO-{number + 1:04}"), ("region", "EU" if number % 3 else "US")),
        orjson.dumps(error),
    )


async def write(store, numbers):
    rows = tuple(map(finished, numbers))
    store.stage(marked(store.mark.index + 1, history=rows))
    await store.flush()
    return rows


async def assert_found(store, rows, query, order):
    expected = [row for row in rows if sql_queries.matches_history_query(row, query, "")]
    expected.sort(key=order.key, reverse=order.descending)
    assert await store.reports.sorted_rows(query, order, 5) == expected[:5]
    if expected:
        middle = len(expected) // 2
        later = replace(order, after=order.key(expected[middle]))
        assert await store.reports.sorted_rows(query, later, 5) == expected[middle + 1 :][:5]


def run_sql(path, sql):
    with closing(sqlite3.connect(path)) as connection, connection:
        return connection.execute(sql).fetchall()


def summarized(path):
    return {block for (block,) in run_sql(path, "SELECT block FROM history_summaries")}


@pytest.fixture
async def store(tmp_path, monkeypatch):
    monkeypatch.setattr(history_search, "_RARE_KEY_ROWS", 100)
    opened = await StateStore.create(tmp_path / "state.db", limits=Limits())
    yield opened
    await opened.close()


async def test_every_filter_and_order_finds_the_first_matches(store, tmp_path):
    rows = await write(store, range(COUNT))
    assert summarized(tmp_path / "state.db") == {0, 1, 2}
    for query in QUERIES:
        for number, field in enumerate(SORT_FIELDS):
            await assert_found(store, rows, query, Order(field, descending=bool(number % 2)))
        await assert_found(store, rows, query, Order("accepted", descending=True))


async def test_a_purge_removes_business_keys_from_the_index(store, tmp_path):
    path, rows = tmp_path / "state.db", await write(store, range(COUNT))
    cutoffs = {("dev", "bills"): 900}
    kept = [row for row in rows if row[1:3] != ("bills", "dev") or row.ended_at_ms >= 900]
    key = next(row for row in rows if row not in kept).track[0][1].lower()
    holders = f"SELECT block FROM history_summaries WHERE instr(lines, '{key}')"
    assert run_sql(path, holders)
    for expected_blocks in ({2}, {0, 1, 2}):
        await store.sweep(NO_CUTOFFS, cutoffs, limit=COUNT)
        assert summarized(path) == expected_blocks
        assert not run_sql(path, holders)
        for query in QUERIES:
            await assert_found(store, kept, query, Order("ended", descending=False))


async def test_reused_row_ids_are_found_after_another_release_deleted_rows(store, tmp_path):
    rows = await write(store, range(COUNT))
    run_sql(tmp_path / "state.db", "DELETE FROM history WHERE rowid > 700")
    rows = (*rows[:700], *await write(store, range(5_000, 5_600)))
    for query in (HistoryQuery(), HistoryQuery(text=TextSearch("PO-5003"))):
        await assert_found(store, rows, query, Order("accepted", descending=True))


async def test_an_encrypted_file_without_an_index_gets_an_encrypted_one(tmp_path):
    path, cipher = tmp_path / "state.db", MemoryKey()
    cipher.activate()
    store = await StateStore.create(path, limits=Limits(), cipher=cipher)
    rows = await write(store, range(2 * BLOCK_ROWS))
    await store.close()
    for name in ("TRIGGER history_deleted", "TABLE history_summaries", "TABLE stale_blocks"):
        run_sql(path, f"DROP {name}")
    store = await StateStore.open(path, limits=Limits(), cipher=cipher)
    for query in QUERIES:
        await assert_found(store, rows, query, Order("duration", descending=True))
    await store.close()
    assert summarized(path) == {0, 1}
    assert b"po-0700" not in path.read_bytes().lower()
