"""Request and response: an API in front of a price database and a stock database."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final

import httpx2

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.placement import local_ports
from tests.cluster.polling import wait_for
from tests.components import postgresql_server
from tests.components.postgresql_server import Server
from tests.patterns import folders

PATTERN: Final = "price-and-stock"
SERVERS: Final = ("postgresql",)
DATABASES: Final = ("prices", "stock")
_WAITS_FOR_A_LOCK: Final = (
    "SELECT client_port FROM pg_stat_activity"
    " WHERE wait_event_type = 'Lock' AND datname = current_database()"
)


@dataclass
class Databases:
    """The PostgreSQL server with both databases."""

    server: Server

    def files(self, environment: str = "dev") -> dict[str, str]:
        """Return the files to deploy."""
        connections = {
            name: {
                "url": f"postgresql://tester@127.0.0.1:{self.server.port}/{name}",
                "password": f"file:{self.server.folder / 'word'}",
                "tls": "off",
            }
            for name in DATABASES
        }
        return folders.files(PATTERN, connections, environment=environment)

    async def stock(self) -> dict[str, tuple[int, list[int]]]:
        """Return, per article, the remaining quantity and the quantity of each reservation."""
        left, reserved = await self.server.run(
            "SELECT article, pieces FROM stock",
            "SELECT article, pieces FROM reservations ORDER BY number",
            database="stock",
        )
        return {
            article: (pieces, [taken for of, taken in reserved if of == article])
            for article, pieces in left
        }

    async def kill_active_node(self, cluster: Cluster, database: str, table: str) -> str:
        """Lock a table, kill the next node that waits for it, and return that node's name."""
        async with self.server.client(database) as locking, locking.transaction():
            await locking.execute(f"LOCK TABLE {table} IN ACCESS EXCLUSIVE MODE")
            async with self.server.client(database) as observer:

                async def waiting_port() -> int | None:
                    port = await observer.fetchval(_WAITS_FOR_A_LOCK)
                    return None if port is None else int(port)

                port = await poll_until(
                    waiting_port, what=f"a query that waits for {table}", within_s=120
                )
            node = _node_at(cluster, port)
            await cluster.kill(node)
        return node


def _node_at(cluster: Cluster, port: int) -> str:
    """Return the node whose worker has a connection from this port."""
    for node in NODES:
        for worker in cluster.members(node, "worker"):
            if port in local_ports(worker.pid):
                return node
    message = f"no worker calls from port {port}"
    raise AssertionError(message)


@asynccontextmanager
async def external_systems() -> AsyncIterator[Databases]:
    """Start PostgreSQL and create both databases from the pattern's SQL files."""
    async with postgresql_server.running() as server:
        for name in DATABASES:
            await server.run(f"CREATE DATABASE {name}")
            async with server.client(name) as client:
                await client.execute(folders.text(PATTERN, f"databases/{name}.sql"))
        yield Databases(server)


async def run_scenario(cluster: Cluster, databases: Databases, log: Callable[[str], None]) -> None:
    """Request a quote and make a reservation while a node fails."""

    last_response = ""

    async def quote() -> httpx2.Response | None:
        nonlocal last_response
        answer = await cluster.get("/in/dev/articles/A-1")
        last_response = f"{answer.status_code} {answer.text}"
        return answer if answer.is_success else None  # connections are made within the deadline

    answer = await wait_for(quote, "a quote", 120, lambda: last_response)
    log(f"GET articles/A-1: {answer.status_code} {answer.text}")
    answer = await cluster.get("/in/dev/articles/B-7")
    log(f"GET articles/B-7: {answer.status_code} {answer.text}")

    wanted = {"article": "A-1", "pieces": 3}
    request = asyncio.create_task(cluster.post("/in/dev/reservations", wanted, key="basket-4711"))
    lost = await databases.kill_active_node(cluster, "stock", "stock")
    log(f"POST reservations {json.dumps(wanted)}: killed {lost} during its database query")
    answer = await request
    body = answer.text if answer.is_success else answer.json()["title"]
    log(f"the caller receives: {answer.status_code} {body}")

    async def reserved() -> httpx2.Response | None:
        again = await cluster.post("/in/dev/reservations", wanted, key="basket-4711")
        return again if again.is_success else None

    again = await poll_until(reserved, what="the reservation", within_s=120)
    log(f"a retry with the same idempotency key receives: {again.status_code} {again.text}")
    stock = await databases.stock()
    assert stock == {"A-1": (1, [3])}, stock
    log("the database has one reservation of 3 pieces, and 1 is left")
