"""The disk space of tracked records, and the time to trace one among 20,000,000.

The journals are written directly to the state stores. Half of the records belong to one load, and
the others to loads of 1,000 rows. `./dev bench --loads tracked` measures the CPU cost of tracking.
"""

import random
import time
from collections.abc import Iterator
from typing import Final

from molecule.data.record_journal import id_ranges
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import (
    DIGEST_BYTES,
    Heading,
    JournalWriter,
    Kind,
    Mark,
    key_digest,
)
from molecule.model.runtime.journal_rows import JournalRow
from molecule.storage.row_types import Batch, HistoryQuery
from molecule.storage.state_store import StateStore
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.depth import large_history
from tests.bench.depth.workload import shared_store
from tests.bench.figures import Figures, Goal, Scale

SEARCH: Final = Goal("tracing", "tracing one record among 20,000,000", "ms", worst=1_000)
DISK: Final = Goal("tracing", "a tracked row in each voter's store and log", "bytes", 40)

_SMALL_LOAD_ROWS: Final = 1_000
_BATCH_ROWS: Final = 5_000
_SEARCHES: Final = 5


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    count, source = 2_000_000 if scale.is_quick else 20_000_000, await site.leader()
    async with shared_store(site, source) as store:
        sizes = [count // 2, *[_SMALL_LOAD_ROWS] * (count // 2 // _SMALL_LOAD_ROWS)]
        log_bytes = await fill(store, sizes)
    files = site.folder.glob(f"cluster/{source}/data/**/state.db")
    store_bytes = max(path.stat().st_size for path in files)
    figures.note(DISK, (store_bytes + log_bytes) / count, store=round(store_bytes / count, 1))
    leader, chance = await site.leader(), random.Random(1)
    keys = [(0, row) for row in chance.sample(range(0, sizes[0], _BATCH_ROWS), _SEARCHES)]
    keys += [(load, 0) for load in chance.sample(range(1, len(sizes)), _SEARCHES)]
    async with site.undisturbed():
        for load, row in keys:
            started_s = time.perf_counter()
            trace = await site.send("GET", leader, "/records", **{"track.line": f"{load}-{row}"})
            figures.note(SEARCH, (time.perf_counter() - started_s) * 1_000, load_rows=sizes[load])
            journeys = [(one["outcome"], one["origin"]["row"]) for one in trace["items"]]
            if journeys != [("delivered", row + 1)]:
                raise Disturbed(f"the trace of row {row} in load {load} is wrong: {trace}")


async def fill(store: StateStore, sizes: list[int]) -> int:
    """Store loads of these sizes, and return the bytes that their journals take in the log."""
    await large_history.fill(store, now_ms=time.time_ns() // 1_000_000, count=len(sizes))
    executions: list[str] = []
    cursor, log_bytes = "", 0
    while len(executions) < len(sizes):
        page = await store.history(HistoryQuery(), cursor=cursor, limit=1_000)
        executions, cursor = executions + [row.execution for row in page.rows], page.cursor
    for load, size in enumerate(sizes):
        for row in _journal(executions[load], load, size):
            log_bytes += len(row.content)
            store.stage(Batch(mark=store.mark, journal=[row]))
            if store.staged_rows >= 500:
                await store.flush()
    await store.flush()
    return log_bytes


def _journal(execution: str, load: int, size: int) -> Iterator[JournalRow]:
    """Yield the parts of a load. Only the first row of each batch has a key that is not random."""
    writer, chance = JournalWriter(), random.Random(load)
    writer.add(Heading(Kind.READ, "read", detail="lines.csv"), IdList.of(["0"]))
    for start in range(0, size, _BATCH_ROWS):
        ids = IdList("0", range(start, min(start + _BATCH_ROWS, size)))
        keys = key_digest("line", f"{load}-{start}") + chance.randbytes(
            (len(ids) - 1) * DIGEST_BYTES
        )
        writer.add(Heading(Kind.KEYS, "read", ["read"]), ids, keys=keys)
        writer.add(Heading(Kind.DELIVERED, "keep", ["read"], marks=int(Mark.FINAL)), ids)
        for number, part in enumerate(writer.take()):
            name = (execution, f"1.{start}", number, start + number + 1, "")
            yield JournalRow(*name, *id_ranges.of_part(part.content), len(part.keys), part.content)
