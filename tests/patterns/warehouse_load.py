"""Warehouse load: a CSV file and a table go into PostgreSQL, and from there into a Parquet file."""

import asyncio
import json
import secrets
import tempfile
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success
from tests.components import postgresql_server
from tests.components.postgresql_server import Server
from tests.patterns import folders, warehouse_records

PATTERN: Final = "warehouse-load"
SERVERS: Final = ("postgresql",)
_ROWS_EACH: Final = 1_000_000
_BAD_EACH: Final = 50_000
_WHOLESALE_PIECES: Final = 4
_TABLES: Final = ("sales", "wholesale")
_WITHIN_S: Final = 900
_WAREHOUSE: Final = (
    """CREATE TABLE sales (
        id bigint PRIMARY KEY, channel text NOT NULL, customer text NOT NULL,
        pieces integer NOT NULL CHECK (pieces > 0), total numeric(12,2) NOT NULL, day date NOT NULL,
        rewrites integer NOT NULL DEFAULT 0
    )""",
    """CREATE FUNCTION count_rewrite() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN NEW.rewrites = OLD.rewrites + 1; RETURN NEW; END'""",
    "CREATE TABLE wholesale (LIKE sales INCLUDING ALL)",
    "CREATE VIEW everything AS SELECT * FROM sales UNION ALL SELECT * FROM wholesale",
    *(
        f"CREATE TRIGGER again BEFORE UPDATE ON {name} "
        "FOR EACH ROW EXECUTE FUNCTION count_rewrite()"
        for name in _TABLES
    ),
)
_SHOP: Final = """
    CREATE TABLE orders AS SELECT
        n::bigint AS id, 'Zoë ' || n % 977 AS customer,
        CASE WHEN n % {gap} = {gap} / 2 THEN 0 ELSE 1 + n % 5 END AS pieces,
        ((1 + n % 5) * (n % 9973) / 100.0)::numeric(12,2) AS total,
        date '2026-01-01' + n % 28 AS day, timestamptz '2026-02-01Z' AS updated_at
    FROM generate_series({rows}, 2 * {rows} - 1) AS n
"""
_CHECKSUM: Final = """
    SELECT count(*), sum(id), sum((id % 89 + 1) * (
        pieces + total * 100 + length(customer) + length(channel) + extract(day FROM day)
    )) FROM {}
"""


@dataclass
class Warehouse:
    """The PostgreSQL server with both databases, and the folder with the files."""

    server: Server
    folder: Path
    rows_each: int
    bad_each: int

    def files(self, environment: str = "dev") -> dict[str, str]:
        """Return the files to deploy."""
        connections: dict[str, dict[str, Any]] = {
            name: {
                "url": f"postgresql://tester@127.0.0.1:{self.server.port}/{name}",
                "password": f"file:{self.server.folder / 'word'}",
                "tls": "off",
            }
            for name in ("shop", "warehouse")
        }
        connections["files"] = {"root": str(self.folder)}
        return folders.files(PATTERN, connections, environment=environment)

    def is_bad(self, number: int) -> bool:
        """Return whether the row with this id is one of the evenly spaced bad ones."""
        gap = self.rows_each // self.bad_each
        return number % gap == gap // 2

    @property
    def marked_sale(self) -> int:
        """The id of a bad row in the file, whose customer has a unique name."""
        return next(filter(self.is_bad, range(self.rows_each // 3, self.rows_each)))

    async def fill(self) -> None:
        """Create the file, the shop's orders and the empty warehouse tables."""
        await self.server.run("CREATE DATABASE shop", "CREATE DATABASE warehouse")
        await self.server.run(*_WAREHOUSE, database="warehouse")
        orders = _SHOP.format(rows=self.rows_each, gap=self.rows_each // self.bad_each)
        await self.server.run(orders, database="shop")
        await asyncio.to_thread(self._write_file)

    def _write_file(self) -> None:
        with (self.folder / "store-sales.csv").open("w", encoding="utf-8") as file:
            file.write("sale,customer,quantity,price,day\n")
            file.writelines(self._lines())

    def _lines(self) -> Iterator[str]:
        marked = self.marked_sale
        for n in range(self.rows_each):
            price, quantity = f"{n % 9973 // 100}.{n % 9973 % 100:02}", str(1 + n % 5)
            if self.is_bad(n):
                # One kind fails in the map, and the other in the database.
                is_first_kind = n // (self.rows_each // self.bad_each) % 2
                price, quantity = ("n/a", quantity) if is_first_kind else (price, "0")
            customer = warehouse_records.MARKER if n == marked else f"Zoë {n % 977}"
            yield f"{n},{customer},{quantity},{price},2026-01-{1 + n % 28:02}\n"

    def expected(self, *tables: str) -> tuple[int, int, int]:
        """Calculate the checksum of these tables from the formulas that generated the rows."""
        count = ids = cells = 0
        for n in range(2 * self.rows_each):
            pieces, channel = 1 + n % 5, "store" if n < self.rows_each else "shop"
            table = "wholesale" if channel == "store" and pieces >= _WHOLESALE_PIECES else "sales"
            if table in tables and not self.is_bad(n):
                texts = len(f"Zoë {n % 977}") + len(channel)
                count, ids = count + 1, ids + n
                cells += (n % 89 + 1) * (pieces + pieces * (n % 9973) + texts + 1 + n % 28)
        return count, ids, cells

    async def value(self, query: str) -> Any:
        """Return the first row of a query on the warehouse."""
        (rows,) = await self.server.run(query, database="warehouse")
        return tuple(rows[0])

    def exported(self) -> tuple[Any, ...]:
        """Return the checksum of the Parquet file."""
        import duckdb

        query = _CHECKSUM.format("read_parquet(?)")
        return duckdb.execute(query, [str(self.folder / "sales.parquet")]).fetchall()[0]


@asynccontextmanager
async def external_systems(
    rows_each: int = _ROWS_EACH, bad_each: int = _BAD_EACH
) -> AsyncIterator[Warehouse]:
    """Start PostgreSQL, and generate the sources."""
    with tempfile.TemporaryDirectory(prefix="molecule-warehouse-") as folder:
        async with postgresql_server.running() as server:
            systems = Warehouse(server, Path(folder), rows_each, bad_each)
            await systems.fill()
            yield systems


async def _submit(cluster: Cluster, process: str, environment: str) -> str:
    request = {"process": process, "environment": environment, "input": {}}
    key = f"night-{secrets.token_hex(8)}"
    answer = await retry_until_success(lambda: cluster.post("/api/v1/executions", request, key=key))
    return str(answer.json()["execution"])


async def _kill_halfway(cluster: Cluster, systems: Warehouse, execution: str, row: int) -> str:
    """Kill the execution's node while it writes the row with this id, and return its name."""
    insert = "INSERT INTO sales VALUES ($1, '', '', 1, 0, '2026-01-01')"
    async with systems.server.client("warehouse") as blocker:
        # An uncommitted row with the same key makes the load wait, however fast it is.
        await blocker.execute("BEGIN")
        await blocker.execute(insert, row)

        async def is_waiting() -> bool | None:
            (waits,) = await systems.value("SELECT count(*) FROM pg_locks WHERE NOT granted")
            shown = await cluster.show(execution)
            assert shown["state"] in ("PENDING", "ASSIGNED", "WAITING"), shown
            return bool(waits) or None

        await poll_until(is_waiting, what="the load to be half done", within_s=_WITHIN_S)
        node = str((await cluster.show(execution))["node"])
        await cluster.kill(node)
        await blocker.execute("ROLLBACK")
    return node


async def _completed(cluster: Cluster, execution: str) -> dict[str, Any]:
    ended = await cluster.ended(execution, within_s=_WITHIN_S)
    assert ended["state"] == "COMPLETED", ended
    return ended


async def _rejected(cluster: Cluster, executions: Iterable[str], rows_each: int) -> list[int]:
    """Return the ids of the dead letters' rows, from their positions in their sources."""
    found = []
    for source, execution in enumerate(executions):
        file = await cluster.get(f"/api/v1/executions/{execution}/rejected-rows", format="jsonl")
        positions = (json.loads(line)["record_number"] - 1 for line in file.text.splitlines())
        found += [source * rows_each + position for position in positions]
    return sorted(found)


async def run_scenario(
    cluster: Cluster, systems: Warehouse, log: Callable[[str], None], environment: str = "dev"
) -> None:
    """Run both loads, killing the node of each, then export the table and check everything."""
    each, loads = systems.rows_each, []
    log(f"the file and the shop's table have {each:,} rows each, {systems.bad_each:,} of them bad")
    for first, process in ((0, "load-store-sales"), (each, "load-shop-sales")):
        loads.append(execution := await _submit(cluster, process, environment))
        lost = await _kill_halfway(cluster, systems, execution, first + each // 2 + 1)
        (written,) = await systems.value("SELECT count(*) FROM everything")
        log(f"{process}: killed {lost} with {written:,} rows in the warehouse")
        ended = await _completed(cluster, execution)
        assert ended["attempts"] >= 2, "the load must have moved to another node"
        log(f"{process}: {ended['node']} finished the load")
        await cluster.start(lost)
    await _completed(cluster, await _submit(cluster, "export-sales-table", environment))
    log("export-sales-table: wrote sales.parquet")
    for table in _TABLES:
        expected = await asyncio.to_thread(systems.expected, table)
        assert await systems.value(_CHECKSUM.format(table)) == expected, f"{table} is wrong"
    expected = await asyncio.to_thread(systems.expected, *_TABLES)
    assert await asyncio.to_thread(systems.exported) == expected, "the Parquet file is wrong"
    rewrites = await systems.value("SELECT sum(rewrites) FROM everything")
    assert rewrites == (0,), f"{rewrites[0]} rows were written twice"
    bad = list(filter(systems.is_bad, range(2 * each)))
    assert await _rejected(cluster, loads, each) == bad, "the dead letters must be the bad rows"
    traced = await warehouse_records.check_traces(cluster, systems.server, loads, each)
    log(f"the traces of {traced:,} random rows match their sources, tables and dead letters")
    await warehouse_records.check_balances(cluster, systems.server, loads, each)
    log("the balance of each load equals the warehouse's own counts")
    await warehouse_records.check_erasure(cluster, environment, loads, systems.marked_sale)
    log(f"erased sale {systems.marked_sale} from every node, and no other row changed")
    log(f"all checksums match {expected[0]:,} rows, each written once; {len(bad):,} dead letters")
