"""Measure `sql.cdc` from writes in a database to the executions that receive them.

Invariant: a result counts only if the executions received exactly the rows that were written.
"""

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from tests.bench import machine, servers
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.components import postgresql_server
from tests.connectors import mariadb_server

CHANGES: Final = Goal(
    "applications", "PostgreSQL changes into executions", "rows/s", 5_000, at_least=True
)

_ROWS_PER_TRANSACTION: Final = 100
_PAIRS: Final = 3
_ORDERS: Final = """
    CREATE TABLE orders (
        id bigint PRIMARY KEY, customer text, status text, quantity integer,
        total numeric(12, 2), is_paid boolean, due date, changed_at {timestamp}
    )
"""
_OFFSETS: Final = (
    "CREATE TABLE offsets (i integer PRIMARY KEY)",
    "INSERT INTO offsets VALUES " + ", ".join(f"({i})" for i in range(_ROWS_PER_TRANSACTION)),
)
_INSERT: Final = """
    INSERT INTO orders
    SELECT n, concat('customer ', n % 997), 'open', n % 20, round(n / 7.0, 2), n % 2 = 0, {times}
    FROM (SELECT i + {first} AS n FROM offsets) numbers
"""
_PROCESS: Final = """
molecule: 2
process: {name}
owner: bench@example.com
trigger: {{type: sql.cdc, connection: {name}, {tables}, slot: bench, every: 50ms}}
steps:
  - {{id: together, type: combine, size: 1000}}
  - id: count
    type: sql.insert
    connection: postgresql
    table: received_{name}
    values: {{row_count: $count($), id_sum: $sum(row.id)}}
    exactly_once: true
"""


@dataclass(slots=True)
class _Source:
    name: str
    settings: Mapping[str, str]
    run: Callable[[str], Awaitable[Any]]
    tables: str
    """The trigger's field that chooses the table."""
    times: str
    """The expressions for the last two columns."""
    rows: int = 0

    async def write(self, count: int) -> None:
        for _ in range(count // _ROWS_PER_TRANSACTION):
            await self.run(_INSERT.format(first=self.rows + 1, times=self.times))
            self.rows += _ROWS_PER_TRANSACTION


async def note_rate(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Record the rate of PostgreSQL alone."""
    async with _postgresql() as postgresql:
        await _deploy(site, postgresql)
        rate, details = await _time(site, postgresql, postgresql, scale)
        figures.note(CHANGES, rate, **details)


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Record the rates of PostgreSQL and of a binary log in alternation, and their ratio."""
    server = "MySQL" if mariadb_server.IS_MYSQL else "MariaDB"
    ratio = Goal(
        "capture", f"{server}'s rate relative to PostgreSQL's", "times", 0.5, at_least=True
    )
    async with _postgresql() as postgresql, _mysql() as mysql:
        await _deploy(site, postgresql, mysql)
        for _ in range(1 if scale.is_quick else _PAIRS):
            rates = []
            for name, source in (("PostgreSQL", postgresql), (server, mysql)):
                rate, details = await _time(site, source, postgresql, scale)
                figures.note(Goal("capture", f"Changes from {name}", "rows/s"), rate, **details)
                rates.append(rate)
            figures.note(ratio, rates[1] / rates[0])


@asynccontextmanager
async def _postgresql() -> AsyncIterator[_Source]:
    async with postgresql_server.running(wal_level="logical") as server, server.client() as client:
        orders = _ORDERS.format(timestamp="timestamptz")
        await server.run(orders, *_OFFSETS, "CREATE PUBLICATION shop FOR TABLE orders")
        password = servers.password_file(server.folder, postgresql_server.PASSWORD)
        settings = {"url": server.url, "password": password, "tls": "off"}
        times = "current_date + n % 30, clock_timestamp()"
        yield _Source("postgresql", settings, client.fetch, "publication: shop", times)


@asynccontextmanager
async def _mysql() -> AsyncIterator[_Source]:
    async with (
        mariadb_server.running(*mariadb_server.BINARY_LOG) as server,
        mariadb_server.session(server.port) as run,
    ):
        await run(_ORDERS.format(timestamp="timestamp(6) NULL"), *_OFFSETS)
        url = f"mysql://tester@127.0.0.1:{server.port}/shop"
        password = servers.password_file(server.folder, mariadb_server.PASSWORD)
        settings = {"url": url, "password": password, "tls": "off"}
        times = "current_date + INTERVAL (n % 30) DAY, sysdate(6)"
        yield _Source("mysql", settings, run, "tables: [orders]", times)


async def _deploy(site: BenchCluster, target: _Source, *others: _Source) -> None:
    """Wait for a small snapshot, which shows that each capture runs and its worker is warm."""
    sources = (target, *others)
    for source in sources:
        await target.run(f"CREATE TABLE received_{source.name} (row_count integer, id_sum bigint)")
        await source.write(_ROWS_PER_TRANSACTION)
    await servers.apply(
        site,
        {each.name: _PROCESS.format(name=each.name, tables=each.tables) for each in sources},
        {each.name: "sql" for each in sources},
        {each.name: each.settings for each in sources},
    )
    for source in sources:
        await _received(source, target)


async def _time(
    site: BenchCluster, source: _Source, target: _Source, scale: Scale
) -> tuple[float, dict[str, Any]]:
    """Time the rows from the first write until the last execution has recorded its batch."""
    count = 20_000 if scale.is_quick else 100_000
    roles = site.pids()
    before, started = machine.cpu_seconds(roles), time.perf_counter()
    await source.write(count)
    written = time.perf_counter()
    await _received(source, target)
    seconds, after = time.perf_counter() - started, machine.cpu_seconds(roles)
    return count / seconds, {
        "cpu_us_each": {role: round((after[role] - before[role]) * 1e6 / count) for role in after},
        "written_per_s": round(count / (written - started)),
        "load_average": machine.load_average(),
    }


async def _received(source: _Source, target: _Source) -> None:
    last = source.rows

    async def check() -> tuple[int, int] | None:
        (totals,) = await target.run(
            f"SELECT sum(row_count), sum(id_sum) FROM received_{source.name}"
        )
        return tuple(totals) if (totals[0] or 0) >= last else None

    totals = await poll_until(check, what=f"{last} rows", within_s=120, pause_s=0.05)
    if totals != (last, last * (last + 1) // 2):
        raise Disturbed(f"expected rows 1 to {last}, but count and sum are {totals}")
