"""Full scans do not delay the leader when it reads the inputs of new executions."""

import asyncio
import threading
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from molecule.config import Limits
from molecule.storage import retention_sql, sql_queries
from molecule.storage.row_types import HistoryQuery
from molecule.storage.state_store import StateStore
from tests.adapters.storage.builders import a_payload, marked


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[StateStore]:
    made = await StateStore.create(tmp_path / "state.db", limits=Limits())
    made.stage(marked(1, payloads=(a_payload(),)))
    await made.flush()
    yield made
    await made.close()


@pytest.mark.parametrize("question", ["usage", "history"])
async def test_work_does_not_wait_for_them(
    store: StateStore, monkeypatch: pytest.MonkeyPatch, question: str
) -> None:
    asked, is_over = threading.Semaphore(0), threading.Event()

    def slowly() -> None:
        asked.release()
        is_over.wait()

    for reader in store._readers:
        await reader.create_function("slowly", 0, slowly)
    monkeypatch.setattr(retention_sql, "USAGE", "SELECT 'history', 0, 0 WHERE slowly()")
    monkeypatch.setattr(sql_queries, "history", lambda *_: ("SELECT 1 WHERE slowly()", ()))

    def ask() -> asyncio.Future[object]:
        result = store.usage() if question == "usage" else store.history(HistoryQuery(), limit=1)
        return asyncio.ensure_future(result)

    asking = [ask() for _ in range(2)]
    try:
        for _ in asking:
            await asyncio.to_thread(asked.acquire)
        async with asyncio.timeout(30):
            for _ in range(4):
                assert await store.payload("e1", "input") == a_payload()
                assert await store.payloads([("e1", "input")])
    finally:
        is_over.set()
        await asyncio.gather(*asking)
