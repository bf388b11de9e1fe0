"""Query how many rows of its long lists an execution has read, written and rejected.

A running execution's counts come from its last checkpoint, and a finished one's from its timeline.
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Final

import orjson

from molecule.model.encoding import load_progress
from molecule.model.encoding.load_progress import LoadProgress
from molecule.model.errors import NotFound
from molecule.model.operations.executions import GET_PROGRESS
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View, handles_read
from molecule.storage.state_store import StateStore

_EVENTS_PER_READ: Final = 100


class ProgressQueries:
    """Reads the progress of loads. `execution` returns an execution's view or raises `NotFound`."""

    def __init__(
        self,
        *,
        store: StateStore,
        payloads: PayloadStore,
        execution: Callable[[str, Mapping[str, str]], Awaitable[View]],
        balance: Callable[[str, Mapping[str, str]], Awaitable[View]],
    ) -> None:
        self._balance = balance
        self._store, self._payloads, self._execution = store, payloads, execution

    @handles_read(GET_PROGRESS)
    async def _progress(self, name: str, _query: Mapping[str, str]) -> View:
        execution = await self._execution(name, {})
        if execution["state"] in TERMINAL:
            load = await self._final_counts(name)
        else:
            load = await read_checkpointed(self._store, self._payloads, name)
        rows = None if load is None else rows_view(load, execution)
        if rows is not None:
            rows = _with_balance(rows, await self._balance(name, {}))
        return {"execution": name, "state": execution["state"], "progress": rows}

    async def _final_counts(self, name: str) -> LoadProgress | None:
        """Return the counts in the log entry that finished the execution, if it has any."""
        ended = await self._store.history_one(name)
        if ended is None:
            return None
        after = (ended.log_index, -1)
        while rows := await self._store.timeline(name, after=after, limit=_EVENTS_PER_READ):
            for row in rows:
                if row.event == load_progress.EVENT:
                    facts = orjson.loads(row.body)["facts"]
                    return LoadProgress(read=facts["rows_read"], written=facts["rows_written"])
            after = (rows[-1].log_index, rows[-1].position)
        return None


async def read_checkpointed(
    store: StateStore, payloads: PayloadStore, execution: str
) -> LoadProgress | None:
    """Return the progress in an execution's last checkpoint, if there is any."""
    row = await store.payload(execution, "position")
    if row is None:
        return None
    try:
        return load_progress.from_checkpoint(await payloads.read_row(row))
    except NotFound:
        return None  # A newer checkpoint has just replaced this one.


def rows_view(load: LoadProgress, execution: View) -> View:
    """Return the counts, with the rate of the latest step or, once finished, of the whole run."""
    read, written = load.totals
    if execution["state"] in TERMINAL:
        ended_at_ms = execution.get("ended_at_ms") or execution["changed_at_ms"]
        rate = _per_second(max(read, written), ended_at_ms - execution["started_at_ms"])
    else:
        rate = _per_second(load.done, load.at_ms - load.started_at_ms)
    left = load.total - load.done
    is_running = execution["state"] == ExecutionState.ASSIGNED
    return {
        "read": read,
        "written": written,
        "left_out": 0,
        "rejected": execution["dead_letters"],
        "step": load.step,
        "done": load.done,
        "total": load.total if load.total and left >= 0 else None,
        "total_is_estimate": load.is_reading,
        "rows_per_second": None if rate is None else round(rate, 1),
        "time_left_ms": round(left / rate * 1000) if is_running and rate and left > 0 else None,
    }


def _with_balance(rows: View, balance: View) -> View:
    """Return the counts of the balance, which lags behind a read that is still in progress."""
    totals = balance["totals"]
    if totals["uncounted"]:
        return rows
    read = totals["read"] + totals["redriven"]
    return {
        **rows,
        "read": read if balance["state"] in TERMINAL else max(read, rows["read"]),
        "written": totals["delivered"] if balance["state"] in TERMINAL else rows["written"],
        "left_out": totals["filtered"],
        "rejected": max(totals["rejected"], rows["rejected"]),
    }


def _per_second(count: int, duration_ms: int) -> float | None:
    return count * 1000 / duration_ms if count and duration_ms > 0 else None
