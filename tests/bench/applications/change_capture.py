"""Measure `sql.cdc` from writes in PostgreSQL to the executions that receive them.

Invariant: a result counts only if the executions received exactly the rows that were written.
"""

import time
from typing import Final

from molecule.cli.client.polling import poll_until
from tests.bench import machine, servers
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.components import postgresql_server

CHANGES: Final = Goal(
    "applications", "PostgreSQL changes into executions", "rows/s", 5_000, at_least=True
)

_ROWS_PER_TRANSACTION: Final = 100
_TABLES: Final = (
    """CREATE TABLE orders (
        id bigint PRIMARY KEY, customer text, status text, quantity integer,
        total numeric(12, 2), is_paid boolean, due date, changed_at timestamptz
    )""",
    "CREATE TABLE received (row_count integer, id_sum bigint)",
    "CREATE PUBLICATION shop FOR TABLE orders",
)
_INSERT: Final = """
    INSERT INTO orders
    SELECT n, 'customer ' || n % 997, 'open', n % 20, n / 7.0, n % 2 = 0,
        current_date + n % 30, clock_timestamp()
    FROM generate_series($1::integer, $2::integer) n
"""
_PROCESS: Final = """
molecule: 1
process: capture
owner: bench@example.com
trigger: {type: sql.cdc, connection: database, publication: shop, slot: bench, every: 50ms}
steps:
  - {id: together, type: combine, size: 1000}
  - id: count
    type: sql.insert
    connection: database
    table: received
    values: {row_count: $count($), id_sum: $sum(row.id)}
    exactly_once: true
"""


async def note_rate(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Time the rows from the first write until the last execution has recorded its batch."""
    count = 20_000 if scale.is_quick else 100_000
    async with postgresql_server.running(wal_level="logical") as database:
        await database.run(*_TABLES)
        password = servers.password_file(database.folder, postgresql_server.PASSWORD)
        settings = {"url": database.url, "password": password, "tls": "off"}
        async with database.client() as client:

            async def received(last: int) -> None:
                async def check() -> tuple[int, int] | None:
                    totals = await client.fetchrow(
                        "SELECT sum(row_count), sum(id_sum) FROM received"
                    )
                    return tuple(totals) if (totals[0] or 0) >= last else None

                totals = await poll_until(check, what=f"{last} rows", within_s=120, pause_s=0.05)
                if totals != (last, last * (last + 1) // 2):
                    raise Disturbed(f"expected rows 1 to {last}, but count and sum are {totals}")

            # The snapshot of one row shows that the slot exists and the worker is warm.
            await client.execute(_INSERT, 1, 1)
            await servers.apply(
                site, {"capture": _PROCESS}, {"database": "sql"}, {"database": settings}
            )
            await received(1)
            roles = site.pids()
            before = machine.cpu_seconds(roles)
            started = time.perf_counter()
            for first in range(2, count + 2, _ROWS_PER_TRANSACTION):
                await client.execute(_INSERT, first, first + _ROWS_PER_TRANSACTION - 1)
            written = time.perf_counter()
            await received(count + 1)
            seconds, after = time.perf_counter() - started, machine.cpu_seconds(roles)
            figures.note(
                CHANGES,
                count / seconds,
                cpu_us_each={
                    role: round((after[role] - before[role]) * 1e6 / count) for role in after
                },
                written_per_s=round(count / (written - started)),
                load_average=machine.load_average(),
            )
