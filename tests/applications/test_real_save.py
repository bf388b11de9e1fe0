"""`save` writes to the real Odoo and WooCommerce. The step for orders is the documented one."""

import asyncio
import re
import uuid

import pytest
import yaml

from molecule.connectors.http.sync.endpoint import Endpoint
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.tidy.source import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.soak]

PAGE = (ROOT / "docs/reference/saving-records.md").read_text(encoding="utf-8")
STEP = yaml.safe_load(re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[0])["steps"][1]
RATES = [{"rate_id": 1, "rate_percent": 7}, {"rate_id": 2, "rate_percent": 19}]


def line(sku, quantity, total, rate_id):
    taxes = [{"id": one, "total": "1" if one == rate_id else ""} for one in (1, 2)]
    return {"sku": sku, "quantity": quantity, "total": total, "taxes": taxes}


TEA, POT = line("TEA", 3, "10.00", 1), line("POT", 1, "40.00", 2)


def order(number, *lines, email="ada@example.com"):
    return {
        "number": number,
        "billing": {"email": email, "first_name": "Ada", "last_name": "& Co", "country": "DE"},
        "line_items": list(lines),
        "shipping_lines": [{"total": "5.00", "taxes": [{"id": 2, "total": "0.95"}]}],
        "tax_lines": RATES,
    }


class Shop:
    """Saves orders, and can lose the response to Odoo's next write."""

    def __init__(self, profile, monkeypatch):
        self.profile, self.odoo = profile, profile.peer.server
        self.writes, self.lost = [], set()
        send = Endpoint.send

        async def recording_send(endpoint, side, message):
            response = await send(endpoint, side, message)
            if endpoint.name in ("create", "update", "delete"):
                self.writes.append(path := message["path"])
                if path in self.lost:
                    self.lost.remove(path)
                    raise StepError("injected", error_class=ErrorClass.TRANSIENT_UNKNOWN)
            return response

        monkeypatch.setattr(Endpoint, "send", recording_send)

    async def save(self, *orders):
        self.writes.clear()
        return await self.profile.load([STEP], *orders).outcome()

    async def stored(self, number):
        """Return the total of the only order with this number, and its lines."""
        (head,) = await self.odoo.search(
            "sale.order", "amount_total", ["client_order_ref", "=", number]
        )
        fields = "product_id product_uom_qty price_subtotal tax_ids"
        lines = await self.odoo.search("sale.order.line", fields, ["order_id", "=", head["id"]])
        return head["amount_total"], [tuple(map(one.get, fields.split())) for one in lines]


@pytest.mark.xdist_group("odoo")
@pytest.mark.parametrize("name", ["odoo"])
async def test_orders_arrive_once_and_follow_their_corrections(profile, monkeypatch):
    shop = Shop(profile, monkeypatch)
    odoo = shop.odoo

    async def product(code):
        return await odoo.create("product.product", name=code, default_code=code, list_price=99)

    tea, pot, shipping = [await product(code) for code in ("TEA", "POT", "SHIPPING")]
    low, high = [await odoo.create("account.tax", name=f"VAT {x}", amount=x) for x in (7, 19)]
    lines = [(tea, 3, 10, [low]), (pot, 1, 40, [high]), (shipping, 1, 5, [high])]

    shop.lost = {"/res.partner/create", "/sale.order/create"}
    unknown = order("2", line("CUP", 2, "8.00", None), email="Ada@Example.com")
    outcome = await shop.save(order("1", TEA, POT), unknown)
    ((_, _, error),) = outcome.dead_letters
    assert '`products` has no record with `default_code` "CUP"' in error
    assert shop.writes == ["/res.partner/create", "/sale.order/create"]
    assert await shop.stored("1") == (64.25, lines)
    (customer,) = await odoo.search("res.partner", "name country_id", ["email", "ilike", "ada@"])
    (germany,) = await odoo.search("res.country", "code", ["code", "=", "DE"])
    assert (customer["name"], customer["country_id"]) == ("Ada & Co", germany["id"])

    cup = await product("CUP")
    assert (await shop.save(order("1", POT, TEA), unknown)).state == "COMPLETED"
    assert shop.writes == ["/sale.order/create"]
    assert await shop.stored("2") == (13.95, [(cup, 2, 8, []), lines[2]])

    shop.lost = {"/sale.order.line/create"}
    corrected = order("1", line("TEA", 6, "20.00", 2), line("CUP", 1, "4.00", 1))
    outcome = await shop.save(corrected)
    assert outcome.state == "COMPLETED", outcome.error
    assert shop.writes == [f"/sale.order.line/{one}" for one in ("unlink", "write", "create")]
    assert await shop.stored("1") == (34.03, [(tea, 6, 20, [high]), lines[2], (cup, 1, 4, [low])])

    new = order("3", TEA, POT, email="grace@example.com")
    outcomes = await asyncio.gather(*(shop.save(new) for _ in range(3)))
    assert {one.state for one in outcomes} == {"COMPLETED"}
    assert await shop.stored("3") == (64.25, lines)
    assert len(await odoo.search("res.partner", "name", ["email", "ilike", "grace@"])) == 1

    (confirmed,) = await odoo.search("sale.order", "name", ["client_order_ref", "=", "3"])
    await odoo.call("sale.order", "action_confirm", ids=[confirmed["id"]])
    assert (await shop.save(new)).state == "COMPLETED"
    assert "/sale.order.line/unlink" in (await shop.save(order("3", TEA))).error
    assert await shop.stored("3") == (64.25, lines)

    for quantity in (1, 1, 2):
        item = {"product_id": {"default_code": "POT"}, "quantity": quantity, "price_unit": 40}
        item["tax_ids"] = [{"name": "VAT 19"}]
        values = {"partner_id": {"email": "ada@example.com"}, "invoice_line_ids": [item]}
        await profile.run(
            "invoices.save", match={"ref": "1", "move_type": "out_refund"}, values=values
        )
        (refund,) = await odoo.search("account.move", "amount_total", ["ref", "=", "1"])
        assert refund["amount_total"] == 47.6 * quantity


@pytest.mark.xdist_group("woocommerce")
@pytest.mark.parametrize("name", ["woocommerce"])
async def test_woocommerce_replaces_the_lists_that_its_profile_says_it_does(profile):
    shop = profile.peer.server
    for size in ("S", "L", "L"):
        group = await shop.call("POST", "/products/categories", name=uuid.uuid4().hex)
        values = {"name": "R&D", "type": "variable", "categories": [{"id": group["id"]}]}
        values["attributes"] = [{"name": "Size", "variation": True, "options": [size]}]
        await profile.run("products.save", match={"sku": "SHIRT"}, values=values)
        (stored,) = await shop.call("GET", "/products?sku=SHIRT")
        assert [one["id"] for one in stored["categories"]] == [group["id"]]
        assert [one["options"] for one in stored["attributes"]] == [[size]]

        values = {"regular_price": 9.5, "attributes": [{"name": "Size", "option": size}]}
        settings = {"product": stored["id"], "match": {"sku": "SHIRT-1"}, "values": values}
        await profile.run("variations.save", **settings)
        (variation,) = await shop.call("GET", f"/products/{stored['id']}/variations")
        assert [one["option"] for one in variation["attributes"]] == [size]
