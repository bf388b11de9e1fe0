"""The order-to-cash template follows the settings and habits of a real WooCommerce and Odoo."""

from decimal import Decimal
from typing import ClassVar

import pytest

from tests.applications.order_flow.books import Books
from tests.applications.order_flow.odoo import Database
from tests.applications.order_flow.template import Template, cents
from tests.applications.peers.woocommerce_real import RealWooCommerce

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.soak]

ADDRESS = {"first_name": "Ada", "address_1": "Main 1", "city": "Bonn", "country": "DE"}


class Store(RealWooCommerce):
    name, values, method = "woocommerce", {}, "bacs"
    taxes: ClassVar = {7: "DE-VAT-1 7%", 19: "DE-VAT-1 19%"}

    async def set_up(self):
        call = self.server.call
        await call("DELETE", f"/orders/{self.ids['order']}?force=true")
        await call("PUT", "/settings/general/woocommerce_default_country", value="DE:DE-BY")
        await call("PUT", "/settings/general/woocommerce_currency", value="EUR")
        for country, rate, group in (("FR", 20, ""), ("DE", 19, ""), ("DE", 7, "reduced-rate")):
            values = {"country": country, "rate": str(rate), "class": group or "standard"}
            await call("POST", "/taxes", name="VAT", **values)
        self.tea = await call("POST", "/products", name="Tea", sku="TEA", tax_class="reduced-rate")

    async def prices(self):
        call = self.server.call
        offers = await call("GET", "/products?status=any") + await call("GET", "/variations")
        return {one["sku"]: one["regular_price"] for one in offers if one["type"] != "variable"}

    async def place(self, quantity, **values):
        return await self.server.call(
            "POST",
            "/orders",
            payment_method="bacs",
            set_paid=True,
            billing=ADDRESS | {"email": "ada@example.com"},
            shipping=ADDRESS,
            line_items=[{"product_id": self.tea["id"], "quantity": quantity}],
            **values,
        )


@pytest.fixture
async def trading(tmp_path):
    shop, erp = Store(), Database()
    for name in ("shop", "erp"):
        (tmp_path / name).mkdir()
    async with shop.running(tmp_path / "shop"), erp.running(tmp_path / "erp"):
        await shop.set_up()
        await erp.set_up()
        yield shop, erp, Template(shop, erp)


async def test_prices_may_include_tax_on_either_side(trading):
    shop, erp, template = trading
    call, odoo = shop.server.call, erp.server
    await call("PUT", "/settings/tax/woocommerce_prices_include_tax", value="yes")
    await template.run("publish-products")
    gross = {"TEA": "5.34", "POT": "39.66", "CUP/S": "9.25", "CUP/L": "9.25"}
    assert await shop.prices() == gross

    (tax,) = await odoo.search("account.tax", "id", ["name", "=", "VAT 7%"])
    included = {"price_include_override": "tax_included"}
    await odoo.call("account.tax", "write", ids=[tax["id"]], vals=included)
    (tea,) = await odoo.search("product.product", "id", ["default_code", "=", "TEA"])
    await odoo.call("product.product", "write", ids=[tea["id"]], vals={"taxes_id": [tax["id"]]})
    await template.run("publish-products")
    assert await shop.prices() == gross | {"TEA": "4.99"}

    order = await shop.place(3)
    await template.run("take-orders")
    books = await erp.books(order["id"])
    assert (books.ordered, books.billed, books.received) == (Decimal("14.97"),) * 3
    assert books.tax == cents(order["total_tax"]) == Decimal("0.98")

    await call("PUT", "/settings/tax/woocommerce_prices_include_tax", value="no")
    await template.run("publish-products")
    assert await shop.prices() == {
        "TEA": "4.6636",
        "POT": "33.33",
        "CUP/S": "7.77",
        "CUP/L": "7.77",
    }


async def test_nothing_is_dropped_or_overwritten(trading):
    shop, erp, template = trading
    call, odoo = shop.server.call, erp.server
    other = await call("POST", "/products", name="Another pot", sku="pot", regular_price="1")
    twin = await odoo.create("product.product", name="Twin", default_code="CUP/S", list_price=99)
    (error,) = await template.errors_of("publish-products")
    assert "the SKU POT is spelled pot in the shop" in error
    assert 'SKU "CUP/S": several products' in error
    assert await shop.prices() == {"TEA": "4.99", "pot": "1", "CUP/L": "7.77"}
    await odoo.call("product.product", "unlink", ids=[twin])
    kept = await call("GET", f"/products/{other['id']}")
    assert (kept["name"], kept["status"], kept["regular_price"]) == ("Another pot", "publish", "1")

    short = await shop.place(3, customer_note="Ring twice & wait")
    whole = await shop.place(1)
    await template.run("take-orders")
    notes = await odoo.search("sale.order.line", "name", ["display_type", "=", "line_note"])
    assert [one["name"] for one in notes] == ["Ring twice & wait"]
    (recipient,) = {
        one["partner_id"]
        for one in await odoo.search(
            "account.move", "partner_id", ["move_type", "=", "out_invoice"]
        )
    }
    (contact,) = await odoo.search("res.partner", "email", ["id", "=", recipient])
    assert contact["email"] == "ada@example.com"

    of_order = ["picking_id.sale_id.client_order_ref", "=", f"SHOP-{short['id']}"]
    (move,) = await odoo.search("stock.move", "picking_id", of_order)
    await odoo.call("stock.move", "write", ids=[move["id"]], vals={"quantity": 2})
    no_rest = {"skip_backorder": True, "picking_ids_not_to_backorder": [move["picking_id"]]}
    await odoo.call("stock.picking", "button_validate", ids=[move["picking_id"]], context=no_rest)
    await erp.ship(whole["id"])
    await template.run("report-deliveries")
    before = await erp.state()
    template.forget_cursors()
    await template.run("take-orders")
    assert await erp.state() == before
    orders = [await call("GET", f"/orders/{one['id']}") for one in (short, whole)]
    assert [one["status"] for one in orders] == ["processing", "completed"]

    await call("DELETE", f"/products/{other['id']}?force=true")
    orphan = await shop.place(2)
    await template.run("take-orders")
    await call("DELETE", f"/products/{shop.tea['id']}")
    await template.run("publish-products")
    assert (await shop.prices()).keys() == {"POT", "CUP/S", "CUP/L"}
    await call("DELETE", f"/products/{shop.tea['id']}?force=true")
    await call("PUT", f"/orders/{orphan['id']}", status="refunded")
    await template.run("take-orders")
    assert await erp.books(orphan["id"]) == Books()


async def test_late_changes_follow_or_name_the_remedy(trading):
    shop, erp, template = trading
    call, odoo = shop.server.call, erp.server
    await template.run("publish-products")
    renamed, trashed, refunded, locked = [(await shop.place(2))["id"] for _ in range(4)]
    refund = await call("POST", f"/orders/{refunded}/refunds", amount="1", api_refund=False)
    await template.run("take-orders")

    await call("PUT", f"/orders/{renamed}", billing={"email": "bo@example.com", "first_name": "Bo"})
    await call("DELETE", f"/orders/{trashed}")
    await call("DELETE", f"/orders/{refunded}/refunds/{refund['id']}?force=true")
    await call("PUT", f"/orders/{refunded}", customer_note="No refund after all")
    (sale,) = await odoo.search("sale.order", "id", ["client_order_ref", "=", f"SHOP-{locked}"])
    await odoo.call("sale.order", "action_lock", ids=[sale["id"]])
    await call("PUT", f"/orders/{locked}", status="cancelled")
    deleted, refused = await template.errors_of("take-orders")
    assert f"a refund of order {refunded} was deleted in the shop; cancel RINV" in deleted
    assert "is locked; unlock it" in refused
    sales = await odoo.search("sale.order", "state partner_id")
    assert [one["state"] for one in sales] == ["sale", "cancel", "sale", "sale"]
    assert len({one["partner_id"] for one in sales}) == 1

    # The order's own handler gets the failure of an invoice, so a repair reads the order again.
    (bank,) = await odoo.search("account.journal", "id", ["code", "=", "BNK1"])
    await odoo.call("account.journal", "write", ids=[bank["id"]], vals={"code": "BANK"})
    unpaid = await shop.place(1)
    (error,) = await template.errors_of("take-orders")
    assert "BNK1" in error
    assert template.dead_letters == [{"id": unpaid["id"]}]
