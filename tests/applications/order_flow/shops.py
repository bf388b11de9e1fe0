"""Mock shops whose owner takes, edits and refunds orders. Each rounds the tax of every line."""

from decimal import Decimal
from typing import ClassVar

from tests.applications.mock_peer import now
from tests.applications.order_flow.template import PRICES, cents, percent_of
from tests.applications.peers.shopify import LOCATION, Shopify
from tests.applications.peers.woocommerce import WooCommerce

POSTAGE = Decimal("4.95")


def amounts(sku, quantity, discount):
    """Return the net amount and the tax of a line. Shipping has no SKU."""
    net = cents(Decimal(PRICES[sku]) * quantity * (100 - discount) / 100) if sku else POSTAGE
    return net, cents(net * percent_of(sku) / 100)


def money(amount):
    return {"shopMoney": {"amount": str(amount), "currencyCode": "EUR"}}


def sum_of(rows, field):
    return sum(Decimal(row[field]["shopMoney"]["amount"]) for row in rows)


class ShopifyStore(Shopify):
    name, values, method = "shopify", {"shopify_location": "Depot"}, "shopify_payments"
    taxes: ClassVar = {7: "DE MwSt 7%", 19: "DE MwSt 19%"}

    def __init__(self):
        super().__init__()
        self.tables["locations"].append({"id": LOCATION, "name": "Depot", "isActive": True})

    def new_id(self, record, number):
        return super().new_id(record, 5_000_000_000_000 + number)

    def _mutate(self, name, arguments):
        if name == "productSet":
            values = dict(arguments["input"])
            (variant,) = values.pop("variants")
            assert not self._read("productByIdentifier", arguments)
            product = self.insert("products", values)
            self._add_variant(product, variant, "quantity")
            return {"product": product, "userErrors": []}
        if name == "productVariantsBulkCreate":
            product = self.find("products", arguments["productId"])
            variant = self._add_variant(product, *arguments["variants"], "availableQuantity")
            return {"productVariants": [variant], "userErrors": []}
        if name == "productVariantsBulkUpdate":
            (values,) = arguments["variants"]
            variant = self.find("variants", values["id"])
            assert variant["product"]["id"] == arguments["productId"]
            return {"productVariants": [self.update("variants", variant, values)], "userErrors": []}
        return super()._mutate(name, arguments)

    def _add_variant(self, product, values, quantity_field):
        options = [one["name"] for one in product["productOptions"]]
        assert [one["optionName"] for one in values["optionValues"]] == options
        (stock,) = values.get("inventoryQuantities", [{"locationId": LOCATION, quantity_field: 0}])
        assert stock["locationId"] == LOCATION
        sku = values["inventoryItem"]["sku"]
        level = self.insert("stock_levels", {"sku": sku, "available": stock[quantity_field]})
        variant = self.insert("variants", values | {"product": {"id": product["id"]}})
        variant["inventoryItem"]["id"] = level["inventoryItemId"]
        return variant

    def offers(self):
        """Return the price, the stock and the product of each SKU."""
        stock = {one["sku"]: one["available"] for one in self.tables["stock_levels"]}
        return {
            item["sku"]: (
                str(one["price"]),
                stock[item["sku"]] if item["tracked"] else None,
                one["product"]["id"],
            )
            for one in self.tables["variants"]
            if (item := one["inventoryItem"])
        }

    def order(self, number):
        return self.find("orders", f"gid://shopify/Order/{number}")

    def place(self, quantities, *, discount=0, email="ada@example.com"):
        address = {"firstName": "Ada", "lastName": "Berg & Co", "company": None, "phone": None}
        address |= {"address1": "Main 1", "address2": "", "zip": "80331", "city": "München"}
        address |= {"provinceCode": None, "countryCodeV2": "DE"}
        lists = {name: [] for name in ("agreements", "refunds", "transactions")}
        values = {"email": email, "createdAt": now(), "test": False, "discount": discount, **lists}
        order = self.insert(
            "orders", values | dict.fromkeys(("billingAddress", "shippingAddress"), address)
        )
        order["shippingAddress"] = dict(address)
        number = int(order["id"].rpartition("/")[2])
        order["name"] = f"#{number % 10_000}"
        line = {"id": f"gid://x/{number}", "sku": "", "remainingQuantity": 1}
        part = {"id": f"gid://shopify/FulfillmentOrder/{number}", "status": "OPEN"}
        order["fulfillmentOrders"] = [part | {"lineItems": [line]}]
        self.agree(order, "ORDER", [self._sale(order, *x) for x in (*quantities.items(), ("", 1))])
        return number

    def _sale(self, order, sku, quantity):
        net, tax = amounts(sku, quantity, order["discount"])
        rate = {"title": "DE MwSt", "ratePercentage": float(percent_of(sku))}
        return {
            "lineType": "PRODUCT" if sku else "SHIPPING",
            "quantity": quantity if sku else None,
            "totalAmount": money(net + tax),
            "totalTaxAmount": money(tax),
            "taxes": [{"amount": money(tax), "taxLine": rate}],
            "lineItem": {"id": f"gid://x/{sku}", "sku": sku, "name": sku.title()} if sku else None,
            "shippingLine": None if sku else {"title": "Post"},
        }

    def _sales(self, order):
        return [sale for one in order["agreements"] for sale in one["sales"]]

    def _paid(self, order, kind):
        done = (x for x in order["transactions"] if (x["kind"], x["status"]) == (kind, "SUCCESS"))
        return sum_of(done, "amountSet")

    def agree(self, order, reason, sales, refund=None):
        agreement = {"id": f"gid://x/{next(self._numbers)}", "reason": reason, "happenedAt": now()}
        order["agreements"].append(agreement | {"sales": sales, "refund": refund})
        self.total_up(order)

    def total_up(self, order):
        total = sum_of(self._sales(order), "totalAmount")
        received, refunded = self._paid(order, "SALE"), self._paid(order, "REFUND")
        status = "PAID" if received >= total else "PARTIALLY_PAID"
        if refunded:
            status = "REFUNDED" if refunded == received else "PARTIALLY_REFUNDED"
        totals = {
            "displayFinancialStatus": status if received else "PENDING",
            "currentTotalPriceSet": money(total),
            "totalReceivedSet": money(received),
            "totalRefundedSet": money(refunded),
        }
        self.update("orders", order, totals)

    def _transact(self, order, kind, amount):
        transaction = {"kind": kind, "status": "SUCCESS", "gateway": self.method}
        order["transactions"].append(
            transaction | {"processedAt": now(), "amountSet": money(amount)}
        )
        return order["transactions"][-1]

    def pay(self, number):
        order = self.order(number)
        self._transact(order, "SALE", order["currentTotalPriceSet"]["shopMoney"]["amount"])
        self.total_up(order)

    def correct(self, number, sku, added, street=None):
        order = self.order(number)
        order["shippingAddress"]["address1"] = street or order["shippingAddress"]["address1"]
        self.agree(order, "ORDER_EDIT", [self._sale(order, sku, added)])

    def _reverse(self, order, sales, amount):
        sent = [self._transact(order, "REFUND", amount)] if amount else []
        refund_id = f"gid://shopify/Refund/{900_000_000_000 + next(self._numbers)}"
        order["refunds"].append({"id": refund_id, "processedAt": now(), "transactions": sent})
        self.agree(order, "REFUND", sales, {"id": refund_id})

    def refund_unit(self, number, sku):
        order = self.order(number)
        sales = [self._sale(order, sku, -1)]
        self._reverse(order, sales, -sum_of(sales, "totalAmount"))

    def refund_amount(self, number, amount):
        amounts = {"totalAmount": money(f"-{amount}"), "totalTaxAmount": money(0)}
        self._reverse(
            self.order(number), [{"lineType": "ADJUSTMENT", "taxes": [], **amounts}], amount
        )

    def cancel(self, number):
        """Cancel an order, and refund whatever was paid."""
        order = self.order(number)
        order["cancelledAt"], order["fulfillmentOrders"][0]["status"] = now(), "CLOSED"
        sales = [
            one
            | {x: money(-sum_of([one], x)) for x in ("totalAmount", "totalTaxAmount")}
            | {"quantity": one.get("quantity") and -one["quantity"], "shippingLine": None}
            for one in self._sales(order)
        ]
        self._reverse(order, sales, self._paid(order, "SALE") - self._paid(order, "REFUND"))

    def _fulfill(self, sent):
        (part,) = sent["lineItemsByFulfillmentOrder"]
        stored = self._read("fulfillmentOrder", {"id": part["fulfillmentOrderId"]})
        assert stored["status"] == "OPEN"
        stored["status"] = "CLOSED"
        return super()._fulfill(sent)

    def is_shipped(self, number):
        return bool(self.order(number).get("fulfillments"))


class WooCommerceStore(WooCommerce):
    name, values, method = "woocommerce", {}, "bacs"
    taxes: ClassVar = {7: "DE-VAT-1 7%", 19: "DE-VAT-1 19%"}

    def insert(self, record, values):
        return super().insert(record, {"attributes": [], "manage_stock": False} | values)

    def offers(self):
        rows = (*self.tables["products"], *self.tables["variations"])
        return {
            one["sku"]: (
                str(one["regular_price"]),
                one["stock_quantity"] if one["manage_stock"] else None,
                one.get("parent_id") or one["id"],
            )
            for one in rows
            if one["type"] != "variable"
        }

    def _line(self, order, sku, quantity):
        net, tax = amounts(sku, quantity, order["discount"])
        line = {"total": str(net), "taxes": [{"id": percent_of(sku), "total": str(tax)}]}
        if not sku:
            return line | {"method_title": "Post"}
        return line | {"sku": sku, "name": sku.title(), "quantity": quantity}

    def _gross(self, lines):
        return sum(Decimal(x["total"]) + Decimal(x["taxes"][0]["total"]) for x in lines)

    def _set_lines(self, order, quantities):
        lines = [self._line(order, *one) for one in quantities.items() if one[1]]
        post = [self._line(order, "", 1)]
        total = str(self._gross(lines + post))
        self.update("orders", order, {"line_items": lines, "shipping_lines": post, "total": total})

    def place(self, quantities, *, discount=0, email="ada@example.com"):
        address = {"first_name": "Ada", "last_name": "Berg & Co", "company": "", "phone": ""}
        address |= {"address_1": "Main 1", "address_2": "", "postcode": "80331", "city": "München"}
        address |= {"state": "", "country": "DE"}
        rates = [{"rate_id": x, "rate_code": "DE-VAT-1", "rate_percent": x} for x in self.taxes]
        values = {"status": "on-hold", "currency": "EUR", "payment_method": self.method}
        values |= {"billing": address | {"email": email or ""}, "shipping": address}
        values |= {"tax_lines": rates, "fee_lines": [], "refunds": [], "discount": discount}
        order = self.insert("orders", values | {"date_created_gmt": now("%Y-%m-%dT%H:%M:%S")})
        order["number"] = str(order["id"])
        self._set_lines(order, quantities)
        return order["id"]

    def pay(self, number):
        dates = dict.fromkeys(("date_paid", "date_paid_gmt"), now("%Y-%m-%dT%H:%M:%S"))
        self.update("orders", self.find("orders", number), dates | {"status": "processing"})

    def correct(self, number, sku, added, street=None):
        order = self.find("orders", number)
        order["shipping"]["address_1"] = street or order["shipping"]["address_1"]
        quantities = {one["sku"]: one["quantity"] for one in order["line_items"]}
        self._set_lines(order, quantities | {sku: quantities.get(sku, 0) + added})

    def refund_amount(self, number, amount, lines=()):
        values = {"parent_id": number, "amount": str(amount), "line_items": list(lines)}
        values |= {"shipping_lines": [], "fee_lines": [], "date_created": now("%Y-%m-%dT%H:%M:%S")}
        summary = {"id": self.insert("refunds", values)["id"], "total": f"-{amount}"}
        order = self.find("orders", number)
        self.update("orders", order, {"refunds": [*order["refunds"], summary]})

    def refund_unit(self, number, sku):
        lines = [self._line(self.find("orders", number), sku, -1)]
        self.refund_amount(number, -self._gross(lines), lines)

    def cancel(self, number):
        order = self.find("orders", number)
        if is_paid := order.get("date_paid"):
            left = Decimal(order["total"]) + sum(Decimal(x["total"]) for x in order["refunds"])
            self.refund_amount(number, left)
        self.update("orders", order, {"status": "refunded" if is_paid else "cancelled"})

    def is_shipped(self, number):
        return self.find("orders", number)["status"] == "completed"
