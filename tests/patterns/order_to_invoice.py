"""Order to invoice: mock-edi buys from a real Tryton ERP while the working node fails."""

import tempfile
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any, Final

import aiohttp

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.connectors import programs
from tests.patterns import folders, tryton
from tests.ports import free_port
from tests.tidy.source import ROOT

PATTERN: Final = "order-to-invoice"
SERVERS: Final = ("mock-edi", "tryton")
_PRICES: Final = {"WIDGET-001": "12.50", "00417": "0.10", "GEAR-7": "1999.99"}
_ORDERS: Final = {
    f"PO-{number:03}": dict.fromkeys(list(_PRICES)[: 1 + number % 3], number + 3)
    for number in range(6)
}
"""The quantity of each product, by order."""
_UNKNOWN: Final = "PO-UNKNOWN"
_SUPPLIER: Final = "NORTHWIND"


@dataclass
class Companies:
    """The supplier's ERP, and the control API of the buyer."""

    erp: tryton.Tryton
    session: aiohttp.ClientSession
    buyer_url: str
    port: int
    key_file: Path

    def files(self) -> dict[str, str]:
        """Return the files to deploy."""
        as2 = {"base_url": f"{self.buyer_url}/as2", "listen": f"127.0.0.1:{self.port}"}
        plain = {"sign": "none", "encrypt": "none", "receipt": "unsigned"}
        optional = {"require_signature": False, "require_encryption": False}
        erp = {"base_url": f"{self.erp.url}/rest/model", "credential": f"file:{self.key_file}"}
        connections = {"buyer": {"usage": "test"}, "buyer-as2": as2 | plain | optional}
        return folders.files(PATTERN, {**connections, "erp": erp})

    async def buyer(self, path: str, body: Any = None, method: str = "POST") -> Any:
        """Call the buyer's control API. Without a body, the call is a GET."""
        method, url = "GET" if body is None else method, f"{self.buyer_url}/_mock/{path}"
        async with self.session.request(method, url, json=body) as response:
            assert response.ok, await response.text()
            return await response.json()

    async def order(self, number: str, quantities: dict[str, int]) -> None:
        """Make the buyer send an order."""
        lines = [
            {"sku": sku, "quantity": str(count), "uom": "EA", "price": _PRICES.get(sku, "1")}
            for sku, count in quantities.items()
        ]
        await self.buyer("purchase", {"partner": _SUPPLIER, "po_number": number, "lines": lines})

    async def received(self, code: str) -> list[dict[str, Any]]:
        """Return the buyer's received documents of a type. It also repeats its failed sends."""
        await self.buyer("advance?failed", {})
        documents = await self.buyer("documents?limit=1000")
        return [each for each in documents if (each["direction"], each["code"]) == ("in", code)]


@asynccontextmanager
async def external_systems() -> AsyncIterator[Companies]:
    """Start Tryton and mock-edi."""
    async with AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="molecule-erp-")))
        erp = await stack.enter_async_context(tryton.running(folder))
        await erp.set_up("MOCKEDI", list(_PRICES))
        (folder / "key").write_text(erp.key)
        port, program = free_port(), str(ROOT / ".servers/mock-edi/bin/mock-edi")
        command = [program, "--host", "127.0.0.1", "--port", str(port), "--deliver-to", "127.0.0.1"]
        buyer = programs.Program(command, folder, port, programs.accepts)
        stack.push_async_callback(buyer.kill)
        await buyer.start()
        session = await stack.enter_async_context(aiohttp.ClientSession())
        url = f"http://127.0.0.1:{port}"
        companies = Companies(erp, session, url, free_port(), folder / "key")
        address = {"as2_url": f"http://127.0.0.1:{companies.port}/"}
        await companies.buyer(f"partners/{_SUPPLIER}", address, "PATCH")
        yield companies


async def run_scenario(cluster: Cluster, companies: Companies, log: Callable[[str], None]) -> None:
    """Place the orders, kill the node that enters one, and count in the ERP and at the buyer."""

    async def executions() -> list[dict[str, Any]]:
        items = (await cluster.read("executions", limit="500", fresh="true"))["items"]
        for each in items:
            is_expected = each["track"].get("order") == _UNKNOWN
            assert is_expected or each["state"] not in ("FAILED", "IN_DOUBT"), each
        return items

    async def invoiced(count: int) -> None:
        async def check() -> bool | None:
            await executions()
            return len(await companies.received("810")) >= count or None

        await poll_until(check, what=f"{count} invoices", within_s=300, pause_s=1)

    async def working_node() -> str | None:
        if len(await companies.erp.search("sale.sale", "id")) < 2:
            return None
        running = (each for each in await executions() if each["state"] == "ASSIGNED")
        return next((each["node"] for each in running if each["process"] == "fulfil-order"), None)

    first, *others = _ORDERS.items()
    await companies.order(*first)
    await invoiced(1)
    sent = next(each for each in await companies.buyer("outbox") if each["code"] == "850")
    await companies.buyer(f"outbox/{sent['id']}/resend", {})
    log(f"{first[0]} was invoiced, and the buyer sent it a second time")
    for order in ((_UNKNOWN, {"NOT-SOLD": 1}), *others):
        await companies.order(*order)
    node = await poll_until(working_node, what="a second sale", within_s=120)
    await cluster.kill(node)
    log(f"killed {node} while it entered an order")
    await invoiced(len(_ORDERS))
    for process in ("fulfil-order", "deliver-to-buyer", "receive-edi"):
        await cluster.quiet(process)
    finished = await executions()
    resumed = sum(each["attempts"] > 1 for each in finished)
    assert resumed, "the kill interrupted no execution"
    log(f"{len(finished)} executions finished, {resumed} of them after a failover")
    (letter,) = (await cluster.read("deadletters", fresh="true"))["items"]
    assert "all products are in the ERP" in letter["error"], letter
    log(f"{_UNKNOWN}, for a product that the ERP lacks, is the only dead letter")
    await _check_erp(companies.erp)
    log(f"Tryton has {len(_ORDERS)} sales, each with one posted invoice of the right amount")
    await _check_buyer(companies)
    log("the buyer has one 997, 855 and 810 for each, with the ordered quantities and prices")


async def _check_erp(erp: tryton.Tryton) -> None:
    sales = await erp.search("sale.sale", "reference invoices.state invoices.total_amount")
    assert sorted(sale["reference"] for sale in sales) == list(_ORDERS), sales
    assert len(await erp.search("account.invoice", "id")) == len(_ORDERS)
    for sale in sales:
        (invoice,) = sale["invoices."]
        lines = _ORDERS[sale["reference"]].items()
        total = sum(Decimal(_PRICES[sku]) * count for sku, count in lines)
        assert (invoice["state"], Decimal(invoice["total_amount"]["decimal"])) == ("posted", total)


async def _check_buyer(companies: Companies) -> None:
    assert len(await companies.received("997")) == len(_ORDERS) + 1
    for code in ("855", "810"):
        documents = await companies.received(code)
        assert sorted(each["reference"] for each in documents) == list(_ORDERS), documents
        assert all(each["accepted"] and not each["findings"] for each in documents), documents
    findings = Counter(each["rule"] for each in await companies.buyer("disagreements"))
    assert findings == {"billed-before-shipped": len(_ORDERS)}, findings
    for number, quantities in _ORDERS.items():
        lines = (await companies.buyer(f"orders/{number}"))["reconciliation"]
        for stage in ("confirmed", "billed"):
            assert [Decimal(line[stage]) for line in lines] == list(quantities.values()), lines
