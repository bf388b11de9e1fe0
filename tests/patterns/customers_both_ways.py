"""Two-way synchronisation of customers between a database and a CRM."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.components import postgresql_server
from tests.components.postgresql_server import Server
from tests.patterns import crm, folders
from tests.patterns.crm import Crm

PATTERN: Final = "customers-both-ways"
SERVERS: Final = ("postgresql",)
_DATABASE: Final = "customers"

Customers = dict[str, tuple[str, str]]
"""Name and e-mail address by customer number."""


@dataclass
class CustomerSystems:
    """The database and the CRM, with the changes that users make in them."""

    server: Server
    crm: Crm

    def files(self, environment: str = "dev") -> dict[str, str]:
        """Return the files to deploy."""
        key = self.server.folder / "crm-key"
        key.write_text(crm.KEY)
        connections = {
            "crm": {"base_url": self.crm.url},
            "crm-key": {"credential": f"file:{key}"},
            "customers": {
                "url": f"postgresql://tester@127.0.0.1:{self.server.port}/{_DATABASE}",
                "password": f"file:{self.server.folder / 'word'}",
                "tls": "off",
            },
        }
        return folders.files(PATTERN, connections, environment=environment)

    @asynccontextmanager
    async def webhooks(self, cluster: Cluster, environment: str = "dev") -> AsyncIterator[None]:
        """Send the CRM's webhooks to any node that responds."""
        urls = [f"{node.url}/in/{environment}/customers" for node in cluster.local.files.nodes]
        async with cluster.local.client(timeout_s=30) as client:
            del client.headers["authorization"]  # webhooks authenticate by signature only
            sender = asyncio.create_task(self.crm.send_webhooks(client, urls))
            try:
                yield
            finally:
                sender.cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await sender

    async def run(self, *statements: str) -> list[list[Any]]:
        """Run SQL statements in the customer database."""
        return await self.server.run(*statements, database=_DATABASE)

    async def in_database(self) -> Customers:
        """Return the customers in the database."""
        ((*rows,),) = await self.run("SELECT number, name, mail FROM customers")
        return {number: (name, mail) for number, name, mail in rows}

    def in_crm(self) -> Customers:
        """Return the customers in the CRM. One without a number gets the database's `C<id>`."""
        rows = self.crm.customers.values()
        found = {row["number"] or f"C{row['id']}": (row["name"], row["mail"]) for row in rows}
        assert len(found) == len(rows), "the CRM has a duplicate customer"
        return found

    async def add_customers(self) -> Customers:
        """Add 20 customers to the database and 5 to the CRM."""
        expected = {f"{number}": (f"Ada {number}", "ada@example.com") for number in range(20)}
        for number, (name, mail) in expected.items():
            await self.run(f"INSERT INTO customers VALUES ('{number}', '{name}', '{mail}')")
        for other in range(5):
            person = (f"Bob {other}", "bob@example.com")
            expected[f"C{self.crm.write(name=person[0], mail=person[1])}"] = person
        return expected

    async def change(self, expected: Customers) -> None:
        """Change customer 7 in the database and customer 8 in the CRM, and update `expected`."""
        await self.run("UPDATE customers SET mail = 'ada@example.org' WHERE number = '7'")
        expected["7"] = ("Ada 7", "ada@example.org")
        (id_,) = [row["id"] for row in self.crm.customers.values() if row["number"] == "8"]
        self.crm.write(id_, name="Ada L.")
        expected["8"] = ("Ada L.", "ada@example.com")

    async def add_rejected_customer(self, cluster: Cluster, expected: Customers) -> str:
        """Add a customer that the CRM rejects, correct it, and return the dead letter's code."""
        await self.run("INSERT INTO customers VALUES ('99', 'Cy', 'nonsense')")

        async def dead_letter_code() -> str | None:
            listed = await cluster.get("/api/v1/deadletters", process="match-customer")
            return next((str(each["error_code"]) for each in listed.json()["items"]), None)

        code = await poll_until(dead_letter_code, what="a dead letter", within_s=120)
        await self.run("UPDATE customers SET mail = 'cy@example.com' WHERE number = '99'")
        expected["99"] = ("Cy", "cy@example.com")
        return code

    async def wait_for(self, expected: Customers, *, within_s: float = 120) -> None:
        """Wait until both systems contain exactly these customers."""

        async def equal() -> bool | None:
            return (await self.in_database() == expected == self.in_crm()) or None

        await poll_until(equal, what="the same customers on both sides", within_s=within_s)


async def kill_active_node(cluster: Cluster, systems: CustomerSystems) -> str:
    """Kill the node that runs the trigger once synchronisation has started; return its name."""

    async def under_way() -> str | None:
        shown = await cluster.read("processes/match-customer")
        found = str(shown["deployments"][0]["trigger_node"])  # empty while it moves
        return found or None if len(systems.crm.sent) > 2 else None

    node = await poll_until(under_way, what="the first matches", within_s=120)
    await cluster.kill(node)
    return node


@asynccontextmanager
async def external_systems() -> AsyncIterator[CustomerSystems]:
    """Start an empty database and an empty CRM."""
    async with postgresql_server.running() as server, crm.running() as other:
        await server.run(f"CREATE DATABASE {_DATABASE}")
        async with server.client(_DATABASE) as client:
            await client.execute(folders.text(PATTERN, f"databases/{_DATABASE}.sql"))
        yield CustomerSystems(server, other)


async def run_scenario(
    cluster: Cluster, systems: CustomerSystems, log: Callable[[str], None]
) -> None:
    """Add and change customers in both systems while a node fails."""
    async with systems.webhooks(cluster):
        expected = await systems.add_customers()
        log("added 20 customers to the database and 5 to the CRM")
        log(f"killed {await kill_active_node(cluster, systems)}, which was synchronising them")
        await systems.wait_for(expected)
        log(f"both systems have the same {len(expected)} customers, without duplicates")
        await systems.change(expected)
        log("changed customer 7's e-mail address in the database and customer 8's name in the CRM")
        await systems.wait_for(expected)
        await cluster.quiet("match-customer")
        log(f"both systems have the changes; the CRM received {systems.crm.sent.total()} writes")
        assert systems.crm.sent.total() == 21, "a change was echoed back to the CRM"
        code = await systems.add_rejected_customer(cluster, expected)
        log(f"the CRM rejected customer 99 (dead letter with {code}); corrected the address")
        await systems.wait_for(expected)
        log("both systems now have customer 99")
