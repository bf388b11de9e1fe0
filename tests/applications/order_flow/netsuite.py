"""A mock account whose tax engine takes each line's rate from its item."""

from typing import ClassVar

from tests.applications.order_flow.books import Books, quantities_of, tax_by_rate
from tests.applications.order_flow.template import PRICES, STOCK, cents, percent_of
from tests.applications.peers.netsuite import TYPES, NetSuite, error

_CHARGES = {"ROUNDING": 0, "REFUND": 0, "REFUND-7": 7, "REFUND-19": 19, "SHIPPING-19": 19}
_SIGNS = {"customer_deposits": 1, "customer_payments": 1, "customer_refunds": -1}


class Account(NetSuite):
    name, method, taxes = "netsuite", "31", {7: "7", 19: "19"}
    values: ClassVar = {
        "netsuite_subsidiary": "1",
        "netsuite_location": "1",
        "netsuite_currency": "EUR",
    }
    has_variant_stock = pays_refunds = True
    invoices_on_payment = False

    async def set_up(self):
        cup = self.insert("inventory_items", {"itemId": "CUP", "matrixType": "PARENT", "price": 1})
        for sku, price in PRICES.items():
            family = {"parent": {"id": cup["id"]}, "matrixType": "CHILD"} if "/" in sku else {}
            values = {"itemId": sku, "price": float(price), "percent": percent_of(sku)}
            self.insert("inventory_items", values | family)
        for ending, percent in _CHARGES.items():
            values = {"itemId": f"SHOP-{ending}", "itemType": "NonInvtPart", "percent": percent}
            self.insert("inventory_items", values)

    def database(self):
        database = super().database()
        database.create_function("NVL", 2, lambda value, other: other if value is None else value)
        database.executescript(
            "CREATE TABLE currency (id, symbol);"
            "INSERT INTO currency VALUES (1, 'USD'), (4, 'EUR');"
            "CREATE TABLE pricing (item INTEGER, currency, pricelevel, priceqty, unitprice);"
            'CREATE TABLE transactionline ("transaction" INTEGER, createdfrom INTEGER);'
        )
        orders = self.tables["sales_orders"]
        lines = [x for one in orders for x in one["item"]["items"] if not x["isClosed"]]
        for item in self.tables["inventory_items"]:
            if price := item.get("price"):
                prices = [(4, 1, 1, price), (1, 1, 1, 99), (4, 2, 1, 98), (4, 1, 10, 97)]
                rows = [(item["id"], *one) for one in prices]
                database.executemany("INSERT INTO pricing VALUES (?, ?, ?, ?, ?)", rows)
                left = STOCK - sum(x["quantity"] for x in lines if x["item"]["id"] == item["id"])
                statement = "INSERT INTO aggregateitemlocation VALUES (?, '1', ?, NULL)"
                database.execute(statement, (item["id"], left))
        for row in (*self.tables["invoices"], *self.tables["item_fulfillments"]):
            links = [(row["id"], row["createdFrom"]["id"])] * len(row["item"]["items"])
            database.executemany("INSERT INTO transactionline VALUES (?, ?)", links)
        return database

    def write(self, record, row, values, *, replaces_lines):
        taken = (x.get("externalId") for kind in TYPES for x in self.tables[kind])
        if row is None and record in TYPES and values["externalId"] in taken:
            raise error(400, "The external ID exists")
        if record in _SIGNS:
            values |= {"total": values.get("payment") or self._refunded(values)}
        if order := values.get("salesOrder"):
            lines = self.find("sales_orders", order["id"])["item"]["items"]
            assert not any(x["isClosed"] or x["quantityBilled"] for x in lines)
        if "item" in values:
            stored = row["item"]["items"] if row else []
            if replaces_lines and any(one["quantityFulfilled"] for one in stored):
                raise error(400, "A fulfilled line cannot be removed")
            values |= self._with_totals([] if replaces_lines else stored, values["item"]["items"])
        values = {"tranId": f"T{next(self._numbers)}"} | values if row is None else values
        return super().write(record, row, values, replaces_lines=replaces_lines)

    def _refunded(self, refund):
        is_deposit = "deposit" in refund
        (line,) = refund["deposit" if is_deposit else "apply"]["items"]
        source = self.find("customer_deposits" if is_deposit else "credit_memos", line["doc"]["id"])
        source["used"] = float(cents(source.get("used", 0) + line["amount"]))
        if source["used"] > source["total"]:
            raise error(400, "The amount exceeds the balance")
        return line["amount"]

    def _with_totals(self, stored, sent):
        """Update the lines that have a number, and add the others."""
        lines = {one["line"]: one for one in stored}
        for one in sent:
            number = one.get("line", len(lines) + 1)
            new = {"line": number, "isClosed": False, "quantityFulfilled": 0, "quantityBilled": 0}
            lines[number] = lines.get(number, new) | one
        nets = []
        for one in lines.values():
            item = self.find("inventory_items", one["item"]["id"])
            one["item"] = {"id": item["id"], "refName": item["itemId"]}
            nets.append((item["percent"], cents(one["amount"])))
        tax = tax_by_rate(nets)
        total = float(tax + sum(net for _, net in nets))
        return {"item": {"items": list(lines.values())}, "taxTotal": float(tax), "total": total}

    def _own(self, record, number):
        ref = f"SHOP-{number}-"
        return [x for x in self.tables[record] if f"{x.get('externalId')}-".startswith(ref)]

    async def ship(self, number, status="Shipped"):
        """Fulfill the order, and invoice it, which uses up its deposit."""
        (order,) = self._own("sales_orders", number)
        for line in order["item"]["items"]:
            line["quantityFulfilled"] = line["quantityBilled"] = line["quantity"]
        copy = {name: order[name] for name in ("entity", "item", "total", "taxTotal")}
        copy |= {"createdFrom": {"id": order["id"]}}
        self.insert("item_fulfillments", copy | {"status": {"refName": status}})
        self.insert("invoices", copy)
        for deposit in self._own("customer_deposits", number):
            deposit["used"] = deposit["total"]

    async def books(self, number):
        books, invoices = Books(), []
        for order in self._own("sales_orders", number):
            invoices = [x for x in self.tables["invoices"] if x["createdFrom"]["id"] == order["id"]]
            if lines := [one for one in order["item"]["items"] if not one["isClosed"]]:
                books.ordered, books.street = (
                    cents(order["total"]),
                    order["shippingAddress"]["addr1"],
                )
                books.quantities = quantities_of(
                    (x["item"]["refName"], x["quantity"]) for x in lines
                )
        for documents, sign in ((invoices, 1), (self._own("credit_memos", number), -1)):
            books.billed += sign * sum(cents(one["total"]) for one in documents)
            books.tax += sign * sum(cents(one["taxTotal"]) for one in documents)
        for record, sign in _SIGNS.items():
            assert all(one["account"] == {"id": "31"} for one in self.tables[record])
            books.received += sign * sum(cents(one["total"]) for one in self._own(record, number))
        return books
