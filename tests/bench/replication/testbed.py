"""One node, a source server and a target server, with the checks that make a result valid."""

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import duckdb
import psutil

from molecule.cli.client.polling import poll_until
from tests.bench import machine, servers
from tests.bench.bench_cluster import BenchCluster, Disturbed, Layout
from tests.bench.bulk import checksums
from tests.bench.servers import ENVIRONMENT
from tests.components import postgresql_server
from tests.components.postgresql_server import Server

WITHIN_S: Final = 900
_COLUMNS: Final = {
    "id": "bigint",
    "customer": "text",
    "status": "text",
    "quantity": "integer",
    "total": "decimal(12,2)",
    "is_paid": "boolean",
    "due": "date",
    "changed_at": "timestamptz",
}
_OPTIONS: Final = ("shared_buffers=512MB", "max_wal_size=8GB", "wal_retrieve_retry_interval=100ms")
_PROCESS: Final = """
molecule: 2
process: {name}
owner: bench@example.com
trigger: {{type: sql.replicate, connection: source, tables: ["*"], method: cdc, every: {every}}}
steps:
  - {{id: read, type: sql.extract, connection: source}}
  - {{id: write, type: {name}.write, connection: {name}}}
"""


def create(table: str) -> str:
    return f"CREATE TABLE {table} ({', '.join(map(' '.join, _COLUMNS.items()))}, PRIMARY KEY (id))"


def insert(table: str, first: int | str, count: int) -> str:
    return f"""
        INSERT INTO {table} SELECT n, 'customer ' || n % 997, 'open', n % 20, n * 0.07, n % 2 = 0,
            current_date + n % 30, clock_timestamp()
        FROM generate_series({first}, {first} + {count - 1}) n
    """


@dataclass(frozen=True, slots=True)
class Testbed:
    """A process is named after its target's connector, which is `sql` or `iceberg`."""

    site: BenchCluster
    node: str
    source: Server
    target: Server
    lake: Path

    async def deploy(self, *names: str, every: str = "10s") -> None:
        """Start the processes, and wait for their first loads."""
        password = servers.password_file(self.source.folder, postgresql_server.PASSWORD)
        connections = {
            "source": {"url": self.source.url, "password": password, "tls": "off"},
            "sql": {"url": self.target.url, "password": password, "tls": "off"},
            "iceberg": {"url": str(self.lake)},
        }
        processes = {name: _PROCESS.format(name=name, every=every) for name in names}
        connectors = {"source": "sql", "sql": "sql", "iceberg": "iceberg"}
        await servers.apply(self.site, processes, connectors, connections)
        for name in names:
            await self.catch_up(name, 0, may_load=True)

    async def control(self, name: str, action: str) -> None:
        """Pause or resume a trigger."""
        await self.site.post(self.node, f"/triggers/{ENVIRONMENT}/{name}/{action}", {})

    async def catch_up(
        self, name: str, since_s: float, *, count: int = 1, may_load: bool = False
    ) -> None:
        """Wait until the status shows that `count` tables have all changes before a time."""

        async def is_current() -> bool | None:
            allowed_ms = (time.time() - since_s) * 1000
            status = await self.site.send("GET", self.node, f"/replications/{ENVIRONMENT}/{name}")
            for table in status["tables"]:
                if table["state"] == "failing" or (table["state"] == "loading" and not may_load):
                    raise Disturbed(f"the changes were not merged: {table}")
            if status["trigger_error"]:
                raise Disturbed(f"the trigger failed: {status['trigger_error']}")
            lags = [one["lag_ms"] for one in status["tables"] if one["state"] == "replicating"]
            return (len(lags) == len(status["tables"]) >= count and max(lags) <= allowed_ms) or None

        pause_s = max(0.2, count / 250)
        await poll_until(is_current, what=f"{name} to catch up", within_s=WITHIN_S, pause_s=pause_s)

    def cpu_seconds(self) -> Counter[str]:
        """Return the CPU time so far, including that of processes that have exited."""
        pids = {"molecule": list(self.site.pids())}
        for name, server in (("source", self.source), ("target", self.target)):
            assert server.process is not None
            first = psutil.Process(server.process.pid)
            pids[name] = [each.pid for each in (first, *first.children())]
        return Counter({name: machine.cpu_seconds_with_children(pids[name]) for name in pids})

    def cpu_since(self, before: Counter[str]) -> dict[str, float]:
        return {name: round(spent, 2) for name, spent in (self.cpu_seconds() - before).items()}

    async def verify_sql(self, tables: Sequence[str], database: str = "postgres") -> None:
        digest = f"sum(hashtextextended(ROW({', '.join(_COLUMNS)})::text, 0))"
        queries = [f"SELECT count(*), {digest} FROM {table}" for table in tables]
        copied, original = await asyncio.gather(
            self.target.run(*queries, database=database), self.source.run(*queries)
        )
        if copied != original:
            raise Disturbed(f"the target database {database} differs from the source")

    async def verify_iceberg(self, table: str) -> None:
        from pyiceberg.table import StaticTable

        newest = max(self.lake.rglob(f"{table}/metadata/*.metadata.json"))
        with duckdb.connect() as views:
            views.register("lake", StaticTable.from_metadata(str(newest)).scan().to_arrow())
            actual = checksums.of_view(views, "lake", _COLUMNS)
        async with self.source.client() as client:
            expected = await checksums.of_table(client, table, _COLUMNS)
        checksums.require_equal(actual, expected, "the Iceberg table")


@asynccontextmanager
async def running(folder: Path) -> AsyncIterator[Testbed]:
    (folder / "lake").mkdir()
    async with (
        postgresql_server.running(wal_level="logical", options=_OPTIONS) as source,
        postgresql_server.running(options=_OPTIONS) as target,
        BenchCluster(folder / "node", Layout(nodes=1, timing_profile="relaxed")) as site,
    ):
        yield Testbed(site, await site.leader(), source, target, folder / "lake")
