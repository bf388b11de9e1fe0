"""The cost of a key, memory and failover with 10,000,000 stored keys, relative to 10,000.

The keys are `dedup` claims, which are written directly into the state stores of stopped voters.
"""

import asyncio
import hashlib
import sqlite3
import time
from contextlib import closing
from statistics import median
from typing import Final, NamedTuple
from zlib import crc32

from molecule.node.replication import storage_rows
from molecule.node.wiring.startup import restore_state_machine
from molecule.storage.row_types import Batch, SnapshotRow
from molecule.storage.state_store import StateStore
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.depth.workload import shared_store
from tests.bench.figures import Figures, Goal, Scale

NAME: Final = "stored-keys"
SETTINGS: Final = {"MOLECULE_LIMITS__CLAIMS_MAX": "400"}
"""Sends all but 200 claims to the keyed store."""

COST: Final = Goal(NAME, "voters' CPU time per claimed key, relative", "times", 1.5)
STORE_COST: Final = Goal(NAME, "CPU time per key of the store alone, relative", "times", 1.5)
MEMORY: Final = Goal(NAME, "additional node process memory (PSS)", "MB", 100)
FAILOVER: Final = Goal(NAME, "leader killed, next accepted submission, relative", "times", 1)

_SPACE: Final = "claim"
_VALUE: Final = bytes(46)
_HOUR_MS: Final = 3_600_000
_LIST_KEYS: Final = 150
_STORE_KEYS: Final = 5_000
_FILL_ROWS: Final = 10_000
_FILL: Final = "INSERT OR FAIL INTO keyed SELECT column1, ?, '', ?, column2 FROM (VALUES {})"
_PROCESS: Final = """steps:
  - {id: rows, type: split, path: rows}
  - {id: new, type: dedup, key: key}
"""


class _Sample(NamedTuple):
    store_us: float
    cluster_us: float
    memory_mb: float
    failovers_ms: list[int]


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    await site.apply({"claiming": _PROCESS})
    count = 200_000 if scale.is_quick else 10_000_000
    few, many = [await _sample(site, size, scale) for size in (10_000, count)]
    for goal, before, after in (
        (COST, few.cluster_us, many.cluster_us),
        (STORE_COST, few.store_us, many.store_us),
    ):
        figures.note(goal, after / before, keys=count, few_us=round(before), many_us=round(after))
    figures.note(MEMORY, many.memory_mb - few.memory_mb, few_mb=round(few.memory_mb))
    ratio = median(many.failovers_ms) / median(few.failovers_ms)
    figures.note(FAILOVER, ratio, few_ms=few.failovers_ms, many_ms=many.failovers_ms)


async def _sample(site: BenchCluster, count: int, scale: Scale) -> _Sample:
    async with shared_store(site, await site.leader()) as store:
        await fill(store, count - _STORE_KEYS)
        store_us = await _store_us(store, count)
    await _claim(site, f"warm {count}", lists=2)
    roles, lists = site.pids(), 2 if scale.is_quick else 8
    before_s = machine.cpu_seconds(roles)["node"]
    await _claim(site, str(count), lists=lists)
    cluster_us = (machine.cpu_seconds(roles)["node"] - before_s) * 1e6 / (lists * _LIST_KEYS)
    memory_mb = max(machine.pss_mb(pid) for pid, role in roles.items() if role == "node")
    failovers_ms = [await _failover_ms(site) for _ in range(1 if scale.is_quick else 3)]
    await _claim(site, str(count), lists=1, expected=0)
    return _Sample(store_us, cluster_us, memory_mb, failovers_ms)


async def fill(store: StateStore, count: int) -> None:
    """Add evenly spread keys in ascending order, which is fastest, until `count` exist."""
    state = (await restore_state_machine(store)).state
    added, until_ms = count - state.keyed.count(_SPACE), state.time_ms + _HOUR_MS
    prefix, step = f"{_SPACE}\0".encode(), 2**128 // (added + 1)
    checked = b"\0%d\0''\0%b" % (until_ms, _VALUE)  # The rest of `row_checksums.checksum`.
    with closing(sqlite3.connect(store._path)) as connection:
        connection.execute("PRAGMA synchronous=OFF")
        for start in range(1, added + 1, _FILL_ROWS):
            numbers, values = range(start, min(start + _FILL_ROWS, added + 1)), [until_ms, _VALUE]
            for number in numbers:
                key = prefix + (number * step).to_bytes(16)
                values += key, crc32(key + checked)
            with connection:
                connection.execute(_FILL.format(",".join(["(?,?)"] * len(numbers))), values)
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    store.keyed.read(prefix + step.to_bytes(16))  # Verifies the checksum.
    total = SnapshotRow("keyed_counts", _SPACE.encode(), b"%d" % count)
    store.stage(Batch(mark=store.mark, rows=(total,)))
    await store.flush()


async def _store_us(store: StateStore, seed: int) -> float:
    """Return the CPU time of looking up, adding and flushing a new key, in flushes of 100."""
    restored = await restore_state_machine(store)
    keyed, until_ms = restored.state.keyed, restored.state.time_ms + 2 * _HOUR_MS
    started_s = time.process_time()
    for start in range(0, _STORE_KEYS, 100):
        for number in range(start, start + 100):
            key = hashlib.sha256(f"{seed} {number}".encode()).digest()[:16]
            if keyed.get(_SPACE, key) is None:
                keyed.put(_SPACE, key, _VALUE, expires_at_ms=until_ms)
        restored.apply_entry(store.mark.index, store.mark.term, b"")
        rows = storage_rows.snapshot_batch(restored.take_dirty()).rows
        store.stage(Batch(mark=store.mark, rows=rows))
        keyed.release((await store.flush()).index)
    return (time.process_time() - started_s) * 1e6 / _STORE_KEYS


async def _claim(site: BenchCluster, name: str, *, lists: int, expected: int = _LIST_KEYS) -> None:
    leader = await site.leader()
    for number in range(lists):
        rows = [{"key": f"{name}/{number}/{row}"} for row in range(_LIST_KEYS)]
        body = {"process": "claiming", "input": {"rows": rows}}
        answer = await site.post(leader, "/executions", body, wait="60s")
        if answer["state"] != "COMPLETED" or len(answer["documents"]) != expected:
            raise Disturbed(f"expected {expected} new keys: {str(answer)[:300]}")
    await asyncio.sleep(1.5)  # The voters flush the last keys.


async def _failover_ms(site: BenchCluster) -> int:
    leader, survivor = await site.leader(), (await site.followers())[0]
    started_s = time.monotonic()
    site.kill(leader)
    await site.post(survivor, "/executions", {"process": "noop", "input": {}})
    elapsed_ms = round((time.monotonic() - started_s) * 1_000)
    await site.until_gone(leader)
    await site.until_calm()
    return elapsed_ms
