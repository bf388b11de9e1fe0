"""Catch up with a backlog of mixed changes, paired with a native subscription."""

import time
from pathlib import Path
from typing import Final

from molecule.cli.client.polling import poll_until
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.replication import testbed
from tests.components.postgresql_server import PASSWORD, Server

NAME: Final = "replica-backlog"
_TARGETS: Final = {"sql": "PostgreSQL", "iceberg": "Iceberg"}
# Multiplying by a large prime scatters the keys over the table, and yields no key twice.
_CHANGES: Final = """
    DO $$ BEGIN
        SET synchronous_commit = off;
        FOR at IN 0..{rows} - 1 BY 100 LOOP
            UPDATE orders SET status = 'paid', total = total + 1, changed_at = clock_timestamp()
            WHERE id = ANY(ARRAY(
                SELECT n * 2654435761 % {rows} FROM generate_series(at, at + 39) n
            ));
            DELETE FROM orders WHERE id = ANY(ARRAY(
                SELECT n * 2654435761 % {rows} FROM generate_series(at + 40, at + 59) n
            ));
            {insert};
            COMMIT;
        END LOOP;
    END $$
"""


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Let each consumer in turn read the same log into a table that has as many rows as changes."""
    rows = max(1, scale.share_of(1_000_000) // 100) * 100
    async with testbed.running(folder) as bed:
        await _prepare(bed, rows)
        before, started_s = bed.cpu_seconds(), time.time()
        await bed.target.run("ALTER SUBSCRIPTION native ENABLE", database="native")
        await _until(bed.target, f"SELECT FROM orders WHERE id = {2 * rows - 100}", "native")
        native_s, title = time.time() - started_s, f"{rows:,} changes"
        goal = Goal(NAME, f"{title}, native subscription", "s")
        figures.note(goal, native_s, cpu_s=bed.cpu_since(before))
        for name, target in _TARGETS.items():
            before, started_s = bed.cpu_seconds(), time.time()
            await bed.control(name, "resume")
            await bed.catch_up(name, started_s - native_s / 2)
            seconds = time.time() - started_s
            goal = Goal(NAME, f"{title} into {target}", "s")
            figures.note(goal, seconds, cpu_s=bed.cpu_since(before))
            await bed.control(name, "pause")
            ratio = Goal(NAME, f"{goal.name}, relative to the subscription", "times", 2)
            figures.note(ratio, seconds / native_s)
            await (bed.verify_sql(["orders"]) if name == "sql" else bed.verify_iceberg("orders"))
        await bed.verify_sql(["orders"], "native")


async def _prepare(bed: testbed.Testbed, rows: int) -> None:
    table, publication = testbed.create("orders"), "CREATE PUBLICATION native FOR TABLE orders"
    await bed.source.run(table, testbed.insert("orders", 0, rows), publication)
    await bed.target.run("CREATE DATABASE native")
    url = f"{bed.source.url}?password={PASSWORD}"
    subscription = f"CREATE SUBSCRIPTION native CONNECTION '{url}' PUBLICATION native"
    await bed.target.run(table, subscription, database="native")
    await bed.deploy(*_TARGETS)
    await _until(bed.target, "SELECT FROM pg_subscription_rel WHERE srsubstate = 'r'", "native")
    await bed.target.run("ALTER SUBSCRIPTION native DISABLE", database="native")
    for name in _TARGETS:
        await bed.control(name, "pause")
    await _until(bed.source, "SELECT FROM pg_replication_slots HAVING NOT bool_or(active)")
    inserts = testbed.insert("orders", f"{rows} + at", 40)
    await bed.source.run(_CHANGES.format(rows=rows, insert=inserts))
    for server, name in (
        (bed.source, "postgres"),
        (bed.target, "postgres"),
        (bed.target, "native"),
    ):
        await server.run("VACUUM ANALYZE orders", "CHECKPOINT", database=name)


async def _until(server: Server, query: str, database: str = "postgres") -> None:
    async with server.client(database) as client:

        async def has_row() -> bool | None:
            return bool(await client.fetch(query)) or None

        await poll_until(has_row, what=query, within_s=testbed.WITHIN_S, pause_s=0.05)
