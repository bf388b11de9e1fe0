"""EDI over AS2: orders, invoices and their 997s flow while the supplier's listening node fails."""

import sqlite3
import tempfile
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success
from tests.connectors.as2.identities import make_identity
from tests.patterns import folders
from tests.ports import free_port

PATTERN: Final = "edi-over-as2"
SERVERS: Final = ()
_SIDES: Final = ("buyer", "supplier")
_ORDERS: Final = 20


@dataclass
class Companies:
    """The keys and the database of both sides, and the port on which each listens."""

    folder: Path
    ports: dict[str, int]

    def files(self) -> dict[str, str]:
        """Return the files to deploy."""
        connections = {"books": {"url": f"sqlite:///{self.folder}/books.db"}}
        for local, partner in (_SIDES, _SIDES[::-1]):
            connections[partner] = {"usage": "test"}
            connections[f"{partner}-as2"] = {
                "base_url": f"http://127.0.0.1:{self.ports[partner]}/",
                "listen": f"127.0.0.1:{self.ports[local]}",
                "identity": f"file:{self.folder}/{local}.pem",
                "partner_certificate": f"file:{self.folder}/{partner}.crt",
            }
        return folders.files(PATTERN, connections)

    def stored(self, table: str) -> list[str]:
        """Return the sorted order numbers in `orders` or `invoices`."""
        with closing(sqlite3.connect(self.folder / "books.db", timeout=60)) as database:
            return sorted(row[0] for row in database.execute(f"SELECT number FROM {table}"))


@asynccontextmanager
async def external_systems() -> AsyncIterator[Companies]:
    """Create the keys and an empty database."""
    with tempfile.TemporaryDirectory(prefix="molecule-edi-") as name:
        folder = Path(name)
        for side in _SIDES:
            identity = make_identity(side)
            (folder / f"{side}.pem").write_text(identity.pem)
            (folder / f"{side}.crt").write_text(identity.certificate)
        with closing(sqlite3.connect(folder / "books.db")) as database:
            database.executescript(folders.text(PATTERN, "databases/books.sql"))
        yield Companies(folder, {side: free_port() for side in _SIDES})


async def _place(cluster: Cluster, number: str) -> None:
    body = {"process": "place-order", "environment": "dev", "input": {"number": number}}
    await retry_until_success(lambda: cluster.post("/api/v1/executions", body, key=number))


async def _exchanges(cluster: Cluster, partner: str) -> list[dict[str, Any]]:
    page = await cluster.read(f"partners/dev/{partner.upper()}", limit="500", fresh="true")
    return list(page["items"])


async def _acknowledged(cluster: Cluster, count: int) -> None:
    async def check() -> bool | None:
        exchanges = [each for side in _SIDES for each in await _exchanges(cluster, side)]
        states = Counter(each["state"] for each in exchanges if each["direction"] == "sent")
        return states["accepted"] >= 2 * count or None

    await poll_until(
        check, what=f"the 997s for {count} orders and invoices", within_s=240, pause_s=1
    )


async def run_scenario(cluster: Cluster, companies: Companies, log: Callable[[str], None]) -> None:
    """Place orders, kill the supplier's listening node halfway, and count on both sides."""
    numbers, half = [f"PO-{number:03}" for number in range(_ORDERS)], _ORDERS // 2
    await _place(cluster, numbers[0])
    await _acknowledged(cluster, 1)
    node = (await cluster.read("processes/take-order"))["deployments"][0]["trigger_node"]
    for number in numbers[1:half]:
        await _place(cluster, number)

    async def has_more_orders() -> bool | None:
        return len(companies.stored("orders")) > 1 or None

    await poll_until(has_more_orders, what="a second order", within_s=120)
    await cluster.kill(node)
    log(
        f"killed {node}, on which the supplier listened, with {half} orders placed and "
        f"{len(companies.stored('invoices'))} invoiced"
    )
    for number in numbers[half:]:
        await _place(cluster, number)
    await _acknowledged(cluster, _ORDERS)
    for process in ("deliver-to-supplier", "take-order", "deliver-to-buyer", "take-invoice"):
        await cluster.quiet(process)

    executions = (await cluster.read("executions", limit="500", fresh="true"))["items"]
    states = Counter(each["state"] for each in executions)
    assert states.keys() == {"COMPLETED"}, states
    resumed = sum(each["attempts"] > 1 for each in executions)
    log(f"{len(executions)} executions completed, {resumed} of them after a failover")
    for table in ("orders", "invoices"):
        assert companies.stored(table) == numbers, f"{table} were lost or doubled"
    log(f"the database has {_ORDERS} orders and {_ORDERS} invoices, without loss or duplicates")
    for sender, receiver in (_SIDES, _SIDES[::-1]):
        sent = _control_numbers(await _exchanges(cluster, receiver), "sent")
        received = _control_numbers(await _exchanges(cluster, sender), "received")
        assert sent == received, f"the {sender} sent {sent}, but {received} arrived"
        assert len(set(sent)) == len(sent) == 2 * _ORDERS, sent
        log(f"the {receiver} received {len(sent)} interchanges, each with its own control number")


def _control_numbers(exchanges: list[dict[str, Any]], direction: str) -> list[int]:
    return sorted(
        int(each["control_number"]) for each in exchanges if each["direction"] == direction
    )
