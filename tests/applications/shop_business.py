"""A business that sells through a real WooCommerce and keeps its books in a real Odoo.

The checks read both applications directly, and share no calculation with the template.
"""

import random
from collections import Counter
from decimal import Decimal

PRICES = {"TEA": "4.99", "POT": "33.33", "BOOK": "12.49", "CUP-S": "7.77", "CUP-L": "9.77"}
REDUCED = ("TEA", "BOOK")
STOCK = 5_000
ADDRESSES = (
    {"country": "DE", "state": "DE-BY", "city": "München", "postcode": "80331"},
    {"country": "US", "state": "CA", "city": "Fresno", "postcode": "93650"},
    {"country": "FR", "state": "", "city": "Lyon", "postcode": "69001"},
)
TAXES = "shop_rate,erp_tax\nVAT-1 19%,VAT 19%\nVAT-1 7%,VAT 7%\n"


def cents(amount):
    return Decimal(str(amount)).quantize(Decimal("0.01"))


class Business:
    def __init__(self, shop, erp):
        self.shop, self.erp, self._random = shop, erp, random.Random(7)
        self.offers, self.shipped = {}, set()

    async def set_up(self):
        """Create the taxes and the coupons, and the products in Odoo alone."""
        shop, erp = self.shop, self.erp
        for rate, tax_class in (("19", "standard"), ("7", "reduced-rate")):
            await shop.call("POST", "/taxes", rate=rate, name="VAT", **{"class": tax_class})
            await erp.create("account.tax", name=f"VAT {rate}%", amount=int(rate))
        await shop.call("POST", "/coupons", code="tenth", discount_type="percent", amount="10")
        await shop.call("POST", "/coupons", code="three", discount_type="fixed_cart", amount="3")
        for sku in ("TEA", "POT", "BOOK"):
            values = {"default_code": sku, "list_price": float(PRICES[sku]), "is_storable": True}
            await erp.create("product.product", name=f"{sku.title()} & more", **values)
        size = await erp.create("product.attribute", name="Size")
        sizes = [
            await erp.create("product.attribute.value", name=x, attribute_id=size) for x in "SL"
        ]
        line = [0, 0, {"attribute_id": size, "value_ids": sizes}]
        values = {"list_price": 7.77, "is_storable": True, "attribute_line_ids": [line]}
        of_cup = [
            "product_tmpl_id",
            "=",
            await erp.create("product.template", name="Cup", **values),
        ]
        cups = await erp.search("product.product", "id", of_cup)
        for cup, sku in zip(cups, ("CUP-S", "CUP-L"), strict=True):
            await erp.call("product.product", "write", ids=[cup["id"]], vals={"default_code": sku})
        large = (await erp.search("product.template.attribute.value", "id", of_cup))[1]["id"]
        extra = {"price_extra": 2}
        await erp.call("product.template.attribute.value", "write", ids=[large], vals=extra)
        (warehouse,) = await erp.search("stock.warehouse", "lot_stock_id")
        for product in await erp.search("product.product", "id", ["is_storable", "=", True]):
            place = {"product_id": product["id"], "location_id": warehouse["lot_stock_id"]}
            await erp.create("stock.quant", quantity=STOCK, **place)

    async def read_offers(self):
        listed = await self._all("/products?status=any") + await self._all("/variations?status=any")
        self.offers = {one["sku"]: one for one in listed if one["type"] != "variable"}
        return listed

    async def open_shop(self):
        """Publish the drafts with their tax classes, as the shop's owner would."""
        for one in await self.read_offers():
            if one["type"] != "variation":
                tax_class = "reduced-rate" if one["sku"] in REDUCED else ""
                await self.shop.call(
                    "PUT", f"/products/{one['id']}", status="publish", tax_class=tax_class
                )

    def _line(self, sku, quantity):
        offer = self.offers[sku]
        field = "variation_id" if offer["parent_id"] else "product_id"
        return {field: offer["id"], "quantity": quantity}

    async def place(self, at):
        """Place an order with two to four lines. Every third one waits for a bank transfer."""
        chance = self._random
        skus = chance.sample(sorted(PRICES), chance.randint(2, 4))
        address = {"first_name": "Customer", "last_name": f"{at % 7} & Co", "address_1": "Main 1"}
        address |= ADDRESSES[at % 7 % 3]
        email = f"customer{at % 7}@example.com"
        order = await self.shop.call(
            "POST",
            "/orders",
            payment_method="bacs",
            **({"status": "on-hold"} if at % 3 == 2 else {"set_paid": True}),
            billing=address | {"email": email.title() if at % 2 else email},
            shipping=address | {"address_1": f"Side {at % 2}"},
            line_items=[self._line(sku, chance.randint(2, 7)) for sku in skus],
            shipping_lines=[{"method_id": "flat_rate", "method_title": "Post", "total": "4.95"}],
            fee_lines=[{"name": "Wrapping", "total": "1.55"}] if at % 5 == 0 else [],
            coupon_lines=[{"code": code} for code in ([], ["tenth"], ["three"], [])[at % 4]],
        )
        return order["id"]

    async def change(self, at, order_id):
        """Correct, cancel, refund or ship an order. With `place`, that gives 24 combinations."""
        path = f"/orders/{order_id}"
        order = await self.shop.call("GET", path)
        first, second, *_ = order["line_items"]
        is_paid = bool(order["date_paid"])

        async def refund(**values):
            options = {"api_refund": False, "api_restock": False}
            await self.shop.call("POST", f"{path}/refunds", **options, **values)

        match at % 8:
            case 0:
                more = {"id": first["id"], "quantity": 9, "subtotal": "91.11", "total": "91.11"}
                lines = [more, self._line(second["sku"], 1)]
                await self.shop.call("PUT", path, line_items=lines, shipping={"address_1": "New 2"})
            case 1:
                await self.shop.call("PUT", path, line_items=[{"id": first["id"], "quantity": 0}])
            case 2:
                await self.shop.call("PUT", path, status="cancelled")
            case 3:
                await self.shop.call("PUT", path, set_paid=not is_paid)
                (tax,) = (one for one in first["taxes"] if one["total"])
                net, due = (cents(Decimal(x["total"]) / first["quantity"]) for x in (first, tax))
                taxes = [{"id": tax["id"], "refund_total": float(due)}]
                line = {"id": first["id"], "quantity": 1, "refund_total": float(net)}
                await refund(amount=str(net + due), line_items=[line | {"refund_tax": taxes}])
            case 4 if is_paid:
                await self.shop.call("PUT", path, status="refunded")
            case 5 | 6:
                of_order = ["sale_id.client_order_ref", "=", f"SHOP-{order_id}"]
                (delivery,) = await self.erp.search("stock.picking", "id", of_order)
                await self.erp.call("stock.picking", "button_validate", ids=[delivery["id"]])
                self.shipped.add(order_id)
            case 7 if is_paid:
                await refund(amount="2.50")

    async def follow_up(self, at, order_id):
        """Pay what is still open, and revive or correct some orders for a second time."""
        path = f"/orders/{order_id}"
        order = await self.shop.call("GET", path)
        if order["status"] == "on-hold" and at % 8 != 7:
            await self.shop.call("PUT", path, set_paid=True)
        elif at % 16 == 2:
            await self.shop.call("PUT", path, status="processing")
        elif at % 16 == 0:
            line = {"id": order["line_items"][0]["id"], "subtotal": "80.00", "total": "80.00"}
            await self.shop.call("PUT", path, line_items=[line])

    async def _all(self, path):
        records = []
        while page := await self.shop.call("GET", f"{path}&per_page=100&offset={len(records)}"):
            records += page
        return records

    async def check_orders(self, count):
        """Compare each order with its sales order, delivery, invoices and payments."""
        orders, search = await self._all("/orders?status=any"), self.erp.search
        fields = (
            "client_order_ref name state amount_total date_order partner_shipping_id partner_id"
        )
        sales = await search("sale.order", fields)
        lines = await search("sale.order.line", "order_id product_id product_uom_qty qty_invoiced")
        moves = await search("stock.move", "picking_id product_id product_uom_qty state")
        deliveries = await search("stock.picking", "sale_id partner_id state")
        fields = "ref invoice_origin state amount_total_signed amount_tax_signed amount_residual"
        invoices = await search("account.move", fields, ["move_type", "!=", "entry"])
        payments = await search("account.payment", "memo amount payment_type state")
        skus = {x["id"]: x["default_code"] for x in await search("product.product", "default_code")}
        contacts = {x["id"]: x for x in await search("res.partner", "street email state_id")}
        assert len(orders) == len(sales) == count
        assert {one["state"] for one in invoices} == {"posted"}
        assert "draft" not in {one["state"] for one in payments}
        assert len({one["memo"] for one in payments}) == len(payments)
        assert len({one["partner_id"] for one in sales}) == min(count, 7)

        def quantities(rows):
            counted = Counter()
            for row in rows:
                counted[skus[row["product_id"]]] += row["product_uom_qty"]
            return {sku: number for sku, number in counted.items() if number and sku in PRICES}

        for order in orders:
            ref, status = f"SHOP-{order['id']}", order["status"]
            (sale,) = (one for one in sales if one["client_order_ref"] == ref)
            is_open = status not in ("cancelled", "refunded")
            assert sale["state"] == ("sale" if is_open else "cancel"), ref
            assert cents(sale["amount_total"]) == cents(order["total"]), ref
            assert sale["date_order"] == order["date_created_gmt"].replace("T", " "), ref
            address = contacts[sale["partner_shipping_id"]]
            assert address["street"] == order["shipping"]["address_1"], ref
            assert bool(address["state_id"]) == bool(order["shipping"]["state"]), ref

            wanted = Counter()
            for line in order["line_items"]:
                wanted[line["sku"]] += line["quantity"]
            own_lines = [one for one in lines if one["order_id"] == sale["id"]]
            assert quantities(own_lines) == wanted, ref
            live = {
                x["id"]: x
                for x in deliveries
                if x["sale_id"] == sale["id"]
                if x["state"] != "cancel"
            }
            moved = (x for x in moves if x["picking_id"] in live and x["state"] != "cancel")
            assert quantities(moved) == (wanted if is_open else {}), ref
            assert {one["partner_id"] for one in live.values()} <= {address["id"]}, ref
            is_done = order["id"] in self.shipped and bool(order["date_paid"])
            assert (status == "completed") == is_done, ref

            own = [one for one in invoices if one["invoice_origin"] == sale["name"]]
            if not order["date_paid"]:
                assert own == [], ref
                continue
            refunded = sum(cents(one["total"]) for one in order["refunds"])
            invoiced = sum(cents(one["amount_total_signed"]) for one in own)
            assert invoiced == cents(order["total"]) + refunded, ref
            assert all(one["qty_invoiced"] == one["product_uom_qty"] for one in own_lines), ref
            refunds = await self.shop.call("GET", f"/orders/{order['id']}/refunds")
            returned = sum(cents(x["total_tax"]) for one in refunds for x in one["line_items"])
            tax = 0 if status == "refunded" else cents(order["total_tax"]) + returned
            booked = sum(cents(one["amount_tax_signed"]) for one in own)
            assert abs(booked - tax) <= Decimal("0.03"), ref
            for invoice in own:
                if "correction" not in invoice["ref"]:
                    (paid,) = (one for one in payments if one["memo"] == invoice["ref"])
                    sign = 1 if paid["payment_type"] == "inbound" else -1
                    assert sign * paid["amount"] == invoice["amount_total_signed"], ref
                    assert invoice["amount_residual"] == 0, ref

    async def check_products(self):
        """Check that the shop offers whatever its open orders have left."""
        left = dict.fromkeys(PRICES, STOCK)
        for order in await self._all("/orders?status=processing,on-hold,completed"):
            for line in order["line_items"]:
                left[line["sku"]] -= line["quantity"]
        (parent,) = (one for one in await self.read_offers() if one["type"] == "variable")
        assert {sku: one["regular_price"] for sku, one in self.offers.items()} == PRICES
        assert {sku: one["stock_quantity"] for sku, one in self.offers.items()} == left
        assert [(x["name"], x["options"]) for x in parent["attributes"]] == [("Size", ["S", "L"])]
        assert [x["option"] for x in self.offers["CUP-L"]["attributes"]] == ["L"]
