"""Sorting and searching stored history, with and without encryption at rest."""

import orjson
import pytest

from molecule.config import Limits
from molecule.storage.history.history_search import Order
from molecule.storage.row_types import HistoryQuery, HistoryRow, TextSearch
from molecule.storage.state_store import StateStore
from molecule.vault.storage_key import MemoryKey
from tests.adapters.storage.builders import marked


def failure(number):
    """Return executions whose order of ending differs from their order of acceptance."""
    body = orjson.dumps({"step": "send", "error_code": "x", "error": f"C:\\in\\{number:02}.csv"})
    ended_ms, track = number + number * 7 % 23, (("order", f"PO-{number:02}"),)
    return HistoryRow(f"e{number:02}", "orders", "dev", "FAILED", number, ended_ms, 1, track, body)


@pytest.fixture(params=["plain", "encrypted"])
async def store(tmp_path, request):
    cipher = MemoryKey()
    if request.param == "encrypted":
        cipher.activate()
    opened = await StateStore.create(tmp_path / "state.db", limits=Limits(), cipher=cipher)
    opened.stage(marked(1, history=tuple(map(failure, range(40)))))
    await opened.flush()
    yield opened
    await opened.close()


async def test_the_last_accepted_are_found_although_others_ended_later(store):
    order, accepted = Order("accepted", descending=True), []
    while rows := await store.reports.sorted_rows(HistoryQuery(), order, 3):
        accepted += [row.submitted_at_ms for row in rows]
        order = Order("accepted", descending=True, after=order.key(rows[-1]))
    assert accepted == list(reversed(range(40)))


async def test_errors_and_business_keys_are_searched_and_grouped(store):
    for text in ("PO-17", "in\\17"):
        page = await store.history(HistoryQuery(text=TextSearch(text)), limit=5)
        assert [row.execution for row in page.rows] == ["e17"]
    (group,) = await store.reports.failures(HistoryQuery())
    assert (group.step, group.executions, group.latest) == ("send", 40, "e39")


async def test_successors_are_read_once_and_without_originals(store):
    def row(name, origin):
        body = orjson.dumps({"id": name, "origin": origin, "accepted_at_ms": 50, "ended_at_ms": 60})
        return HistoryRow(name, "orders", "dev", "COMPLETED", 50, 60, 2, (), body)

    store.stage(marked(2, history=(row("original", "original"), row("retry", "e17"))))
    await store.flush()
    first = await store.reports.successors(after_index=-1)
    assert [(each.execution, each.origin) for each in first.stored] == [("retry", "e17")]
    assert not (await store.reports.successors(after_index=first.log_index)).stored
