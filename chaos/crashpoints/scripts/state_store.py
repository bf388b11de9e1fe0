"""Crash-point script for `state.db`, which commits rows and their log position together.

After a crash, the rows must match the stored log position exactly. That position must not be older
than the last acknowledged flush.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from chaos.crashpoints.script_protocol import begin, done, require
from molecule.config import Limits
from molecule.storage.row_types import Batch, Mark, SnapshotRow, TimelineRow
from molecule.storage.state_store import StateStore

STEPS = 16
_FILE = "state.db"
_KEYS = 5


class StateScript:
    """Flushes batches to the state store and shrinks it."""

    def run(self, folder: Path) -> None:
        """Create the store (1), then flush in each step and release free pages periodically."""
        asyncio.run(_run(folder / _FILE))

    def check(self, folder: Path, started: int, done: int) -> None:
        """Open and verify the store, then flush again and reopen it."""
        if not done and not (folder / _FILE).exists():
            asyncio.run(_create_store(folder / _FILE))
        else:
            asyncio.run(_check(folder / _FILE, started, done))


async def _create_store(path: Path) -> None:
    await (await StateStore.create(path, limits=Limits())).close()


async def _run(path: Path) -> None:
    begin(1)
    store = await StateStore.create(path, limits=Limits())
    done(1)
    for step in range(2, STEPS + 1):
        begin(step)
        store.stage(_batch(step))
        await store.flush()
        done(step)
        if step % 6 == 0:
            await store.shrink(pages=8, keep_percent=0)
    await store.close()


async def _check(path: Path, started: int, done: int) -> None:
    async with _opened(path) as store:
        step = max(1, store.mark.index)
        require(max(1, done) <= step <= max(1, started), f"the store is at step {step}")
        await _compare(store, step)
        store.stage(_batch(STEPS + 1))
        await store.flush()
    async with _opened(path) as again:
        require(again.mark == _mark(STEPS + 1), "a flush after recovery is missing")


@asynccontextmanager
async def _opened(path: Path) -> AsyncIterator[StateStore]:
    store = await StateStore.open(path, limits=Limits())
    try:
        yield store
    finally:
        # An open store keeps its thread running, which would prevent this process from exiting.
        await store.close()


async def _compare(store: StateStore, step: int) -> None:
    rows = {row.key: row.value for row in store.snapshot_rows()}
    require(rows == _rows(step), f"the rows are not those of step {step}")
    for number in range(2, STEPS + 1):
        lines = await store.timeline(_execution(number), limit=10)
        require(bool(lines) == (number <= step), f"the timeline does not match step {step}")


def _mark(step: int) -> Mark:
    return Mark(step, 1, step.to_bytes(32, "big"))


def _execution(step: int) -> str:
    return f"e{step}"


def _changes(step: int) -> dict[bytes, bytes | None]:
    """Return a step's changes: one written key, and sometimes one deleted key."""
    changes: dict[bytes, bytes | None] = {f"k{step % _KEYS}".encode(): bytes([step]) * 700}
    if step % 4 == 0:
        changes[f"k{(step + 1) % _KEYS}".encode()] = None
    return changes


def _rows(step: int) -> dict[bytes, bytes]:
    rows: dict[bytes, bytes] = {}
    for number in range(2, step + 1):
        for key, value in _changes(number).items():
            if value is None:
                rows.pop(key, None)
            else:
                rows[key] = value
    return rows


def _batch(step: int) -> Batch:
    return Batch(
        mark=_mark(step),
        rows=tuple(SnapshotRow("executions", key, value) for key, value in _changes(step).items()),
        timeline=(TimelineRow(_execution(step), step, 0, 1_000 + step, "assigned", b"{}"),),
    )
