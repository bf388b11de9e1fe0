"""Count the work of typical executions on one node: `python -m tests.bench.work_counts`.

The clocks are stopped, so the counts depend on neither the machine's speed nor its load. Work that
a timer starts is therefore not counted. To count the work of a release, run this file by its path,
with the release's source as `PYTHONPATH` and with `PYTHONSAFEPATH=1`.
"""

import asyncio
import contextlib
import gc
import json
import sqlite3
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from types import FrameType
from typing import Any, Final

import structlog
from aiohttp import web

if __name__ == "__main__":
    # This precedes Molecule's imports, because default arguments keep the clock functions.
    _NOW_S = 1_800_000_000
    time.time = time.monotonic = time.perf_counter = lambda: float(_NOW_S)
    time.time_ns = time.monotonic_ns = time.perf_counter_ns = lambda: _NOW_S * 10**9
    time.clock_gettime_ns = lambda _: _NOW_S * 10**9

import molecule
from molecule.cluster.apply import StateMachine
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository
from tests.ports import free_port

_WARM_UP_RUNS: Final = 35
"""Enough for every cache to fill, and for the expressions to be compiled."""
_FILE_WARM_UP_RUNS: Final = 5
_COUNTED_RUNS: Final = 5
_ROWS: Final = 2_000
_PACKAGE: Final = str(Path(molecule.__file__).parent)

_MAP: Final = {"id": "row", "type": "map", "to": {"id": "id", "name": "$uppercase(name)"}}
_UPSERT: Final = {"id": "save", "type": "sql.upsert", "connection": "db", "table": "t"}
_UPSERT |= {"match": ["id"]}
_CALL: Final = {"type": "http.request", "connection": "api", "path": "/orders/${id}"}
JOBS: Final[dict[str, list[dict[str, Any]]]] = {
    "one map step": [_MAP],
    "one row to a table": [_MAP, _UPSERT],
    "three HTTP calls": [
        _CALL | {"id": "find", "output": {"into": "found"}},
        _CALL | {"id": "pay", "method": "POST", "once_per": {"payment": "id"}},
        _CALL | {"id": "mark", "method": "PUT"},
    ],
    "a file to a table": [
        {
            "id": "read",
            "type": "file.read",
            "connection": "files",
            "path": "t.csv",
            "format": "csv",
        },
        _MAP,
        _UPSERT,
    ],
}
_GROUP: Final = 16
_FIND: Final = {"id": "find", "type": "sql.query", "connection": "db", "parameters": {"id": "id"}}
_FIND |= {"statement": "SELECT id, name FROM t WHERE id = :id"}
GROUPS: Final[dict[str, list[dict[str, Any]]]] = {
    f"{_GROUP} webhooks together": [_MAP | {"partial": False}, _UPSERT],
    f"{_GROUP} lookups together": [_FIND],
}


class _CallCounter:
    """Counts the calls of Molecule's own functions, in all threads."""

    def __init__(self) -> None:
        self.calls = count()

    def __call__(self, frame: FrameType, event: str, _: object) -> None:
        code = frame.f_code
        if event == "call" and code.co_filename.startswith(_PACKAGE):
            # How often a coroutine resumes depends on timing. The RESUME of a first entry has 0.
            is_first_entry = code.co_code[frame.f_lasti + 1] & 3 == 0
            if is_first_entry:
                next(self.calls)


@contextlib.contextmanager
def counting_commits() -> Iterator[Counter[str]]:
    """Count the log entries that the nodes of this process commit, and their bytes."""
    apply_entry, counts = StateMachine.apply_entry, Counter[str]()

    def counted(self: Any, index: int, term: int, entry: bytes) -> Any:
        counts.update({"commits": 1, "log bytes": len(entry)})
        return apply_entry(self, index, term, entry)

    StateMachine.apply_entry = counted
    try:
        yield counts
    finally:
        StateMachine.apply_entry = apply_entry


async def _count(folder: Path, port: int, job: str, counter: _CallCounter) -> dict[str, int]:
    connections = {
        "db": ("sql", {"url": f"sqlite:///{folder}/shop.db"}),
        "api": ("http", {"base_url": f"http://127.0.0.1:{port}"}),
        "files": ("file", {"root": str(folder)}),
    }
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}, "steps": JOBS[job]}
    (folder / "t.csv").write_text("id,name\n" + "".join(f"{n},name {n}\n" for n in range(_ROWS)))
    with contextlib.closing(sqlite3.connect(folder / "shop.db")) as database:
        database.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)")
    (folder / "node").mkdir()
    runs = []
    async with working_node(folder / "node") as node:
        await node.apply(repository([process], connections))
        warm_up_runs = _FILE_WARM_UP_RUNS if "file" in job else _WARM_UP_RUNS
        for number in range(warm_up_runs + _COUNTED_RUNS):
            with counting_commits() as counts:
                first_call = next(counter.calls)
                name = await node.submit({"id": 1_000 + number, "name": "Ada"})
                await node.settle()
                if number >= warm_up_runs - 1:
                    gc.collect()  # Each counted run pays for its own finalizers.
                counts["function calls"] = next(counter.calls) - first_call
            assert (await node.read("execution", name))["state"] == "COMPLETED"
            runs.append(counts)
    return {name: max(run[name] for run in runs[-_COUNTED_RUNS:]) for name in sorted(runs[0])}


async def _count_group(folder: Path, job: str, counter: _CallCounter) -> dict[str, int]:
    from tests.fakes.sharing_node import sharing_node

    trigger, is_read = {"type": "http.listen", "path": "/job"}, "lookups" in job
    process = {"molecule": 2, "process": "job", "trigger": trigger, "steps": GROUPS[job]}
    with contextlib.closing(sqlite3.connect(folder / "shop.db", autocommit=True)) as database:
        database.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)")
        database.executemany("INSERT INTO t VALUES (?, 'Ada')", zip(range(_GROUP)))
    (folder / "node").mkdir()
    runs = []
    async with sharing_node(folder / "node") as node:
        await node.apply(
            repository([process], {"db": ("sql", {"url": f"sqlite:///{folder}/shop.db"})})
        )
        for _ in range(_WARM_UP_RUNS + _COUNTED_RUNS):
            values = [{"id": number, "name": "Ada"} for number in range(_GROUP)]
            with counting_commits() as counts:
                first_call = next(counter.calls)
                await node.post_all(values, wait_ms=30_000 * is_read)
                assert is_read or not await node.run_assigned()
                counts["function calls"] = next(counter.calls) - first_call
            assert not node.unfinished()
            runs.append(counts)
    return {name: min(run[name] for run in runs[-_COUNTED_RUNS:]) for name in sorted(runs[0])}


async def _count_all(counter: _CallCounter) -> dict[str, dict[str, int]]:
    async def respond(_: web.Request) -> web.Response:
        return web.json_response({"id": "A-1"})

    application, port, counts = web.Application(), free_port(), {}
    application.router.add_route("*", "/orders/{id}", respond)
    await (server := web.AppRunner(application, access_log=None)).setup()
    await web.TCPSite(server, "127.0.0.1", port).start()
    try:
        for job in JOBS:
            with tempfile.TemporaryDirectory() as folder:
                counts[job] = await _count(Path(folder), port, job, counter)
        for job in GROUPS:
            with tempfile.TemporaryDirectory() as folder:
                counts[job] = await _count_group(Path(folder), job, counter)
    finally:
        await server.cleanup()
    return counts


def main() -> None:
    """Print the counts of one execution of each job, as JSON."""
    structlog.configure(logger_factory=structlog.PrintLoggerFactory(sys.stderr))
    gc.disable()
    gc.freeze()
    counter = _CallCounter()
    threading.setprofile(counter)
    sys.setprofile(counter)
    counts = asyncio.run(_count_all(counter))
    sys.setprofile(None)
    sys.stdout.write(json.dumps(counts, indent=2) + "\n")


if __name__ == "__main__":
    main()
