"""The order-to-cash template keeps a real WooCommerce and a real Odoo in agreement through faults.

MOLECULE_TEST_ORDERS sets the number of orders. 24 cover every combination of the scenario.
"""

import asyncio
import os
import re

import pytest

from tests.applications.servers import odoo, woocommerce
from tests.applications.shop_business import TAXES, Business
from tests.cluster.cluster import Cluster
from tests.cluster.how_to import molecule
from tests.cluster.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.soak]

ORDERS = int(os.environ.get("MOLECULE_TEST_ORDERS", "24"))
WITHIN_S = 300 + 30 * ORDERS
OUTAGE_S = 10


class OneNode(Cluster):
    async def apply(self):
        """Deploy nothing at the start."""

    async def deploy(self, folder, shop, erp):
        """Follow the template's page, but leave the triggers off: the test starts each run."""
        command = (
            "process template order-to-cash --shop woocommerce --erp odoo "
            f"--set woocommerce.address={shop.url} --set woocommerce.key={woocommerce.KEY} "
            f"--set odoo.address={erp.url} --set odoo.database={odoo.DATABASE}"
        )
        await asyncio.to_thread(molecule, *command.split(), "-f", str(folder))
        files = {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*.*")}
        files["tables/taxes.csv"] = TAXES
        files["tables/payment-methods.csv"] += "bacs,BNK1\ncheque,BNK1\ncod,BNK1\n"
        settings = "environments/dev.yaml"
        files[settings] = re.sub(r"triggers:\n(  .*\n)*", "", files[settings])
        for name, value in (("odoo-key", erp.key), ("woocommerce-secret", woocommerce.SECRET)):
            (await self.put(f"/api/v1/credentials/dev/{name}", {"value": value})).raise_for_status()
        response = await self.post("/api/v1/apply", {"files": files}, environment="dev")
        assert response.is_success, response.text

    async def run(self, process, *faults, expected="COMPLETED", **fields):
        execution = await self.accepted(process, self.name(process), **fields)
        for fault in faults:
            await fault()
        ended = await self.ended(execution, within_s=WITHIN_S)
        assert ended["state"] == expected, (ended["error"], await self.read("deadletters"))
        return ended


async def test_orders_agree_to_the_cent_through_a_node_kill_and_outages(tmp_path):
    for name in ("shop", "erp"):
        (tmp_path / name).mkdir()
    async with (
        woocommerce.running(tmp_path / "shop") as shop,
        odoo.running(tmp_path / "erp") as erp,
        OneNode(tmp_path, nodes=1) as node,
    ):
        business = Business(shop, erp)

        def after(model, count, fault):
            async def is_reached():
                await asyncio.sleep(2)  # Frequent polls would slow Odoo down.
                return await erp.call(model, "search_count", domain=[]) >= count or None

            async def inject():
                await wait_for(is_reached, f"{count} records of {model}", WITHIN_S, lambda: "")
                await fault()

            return inject

        async def kill_node():
            await node.kill("n1")
            await node.start("n1")

        async def interrupt(program):
            await program.kill()
            await asyncio.sleep(OUTAGE_S)
            await program.start()

        await business.set_up()
        await node.deploy(tmp_path / "repository", shop, erp)
        await node.run("publish-products")
        await business.check_products()
        await business.open_shop()

        orders = [await business.place(at) for at in range(ORDERS)]
        await node.run(
            "take-orders",
            after("sale.order", ORDERS // 4, kill_node),
            after("sale.order", ORDERS // 2, lambda: interrupt(shop.site.program)),
            after("sale.order", ORDERS * 3 // 4, lambda: interrupt(erp.program)),
        )
        await node.run("take-orders")  # This run takes the orders that met an outage.
        await business.check_orders(ORDERS)

        for change in (business.change, business.follow_up):
            for at, order in enumerate(orders):
                await change(at, order)
            await node.run("take-orders")
            await node.run("report-deliveries")
            await business.check_orders(ORDERS)
        await node.run("publish-products")
        await business.check_products()
        await node.run("check-totals", quiet_minutes=0)

        of_order = ["order_id.client_order_ref", "=", f"SHOP-{orders[1]}"]
        post = await erp.search("sale.order.line", "id", of_order, ["name", "=", "Post"])
        await erp.call("sale.order.line", "write", ids=[post[0]["id"]], vals={"price_unit": 4.97})
        missing = await business.place(0)
        failed = await node.run("check-totals", expected="FAILED", quiet_minutes=0)
        assert re.findall(r"order (\d+):", failed["error"]) == [str(orders[1]), str(missing)]
