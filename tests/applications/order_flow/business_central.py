"""A mock company that totals its documents, and whose staff posts them."""

from decimal import Decimal
from typing import ClassVar

from tests.applications.microsoft_peer import error
from tests.applications.order_flow.books import Books, quantities_of, tax_by_rate
from tests.applications.order_flow.template import PRICES, STOCK, cents
from tests.applications.peers.business_central import NO_ID, BusinessCentral

_PERCENTS = {"STANDARD": 19, "REDUCED": 7, "NO VAT": 0}
_LINES = {
    "sales_orders": "sales_order_lines",
    "sales_invoices": "sales_invoice_lines",
    "sales_credit_memos": "sales_credit_memo_lines",
}
_DOCUMENTS = {lines: document for document, lines in _LINES.items()}


def _refusal(message):
    return error(400, "Application_DialogException", message)


class Company(BusinessCentral):
    name, values, method = "business-central", {"business_central_no_tax": "NO VAT"}, "SHOP"
    taxes: ClassVar = {7: "REDUCED", 19: "STANDARD"}
    has_variant_stock = pays_refunds = invoices_on_payment = False

    async def set_up(self):
        for number, price in {sku.partition("/")[0]: x for sku, x in PRICES.items()}.items():
            values = {"number": number, "displayName": number.title(), "unitPrice": float(price)}
            item = self.insert("items", values | {"type": "Inventory", "inventory": STOCK})
        for code in "SL":
            self.insert("item_variants", {"itemId": item["id"], "code": code, "description": ""})
        for kind in ("SHIPPING", "REFUND", "ROUNDING"):
            self.insert("items", {"number": f"SHOP-{kind}", "type": "Service", "unitPrice": 0})
        self.insert("customer_payment_journals", {"code": "SHOP"})

    def _rows(self, record, **match):
        return [row for row in self.tables[record] if match.items() <= row.items()]

    def listed(self, record, expanded):
        children, parent = ("item_variants", "itemId")
        if record != "items":
            children, parent = _LINES.get(record), "documentId"
        return [
            row | ({expanded: self._rows(children, **{parent: row["id"]})} if expanded else {})
            for row in self.tables[record]
        ]

    def insert(self, record, values):
        if record in _DOCUMENTS:
            self._check_open(record, values)
            if self._rows(record, documentId=values["documentId"], sequence=values["sequence"]):
                raise _refusal("The line exists")
            if not self._rows("items", number=values["lineObjectNumber"], blocked=False):
                raise _refusal("The item is blocked, or does not exist")
            # A line shows the VAT identifier instead of the group that was written.
            percent = _PERCENTS[values["taxCode"]]
            values |= {"taxCode": f"VAT{percent}", "taxPercent": percent, "shippedQuantity": 0}
        elif record in _LINES or record == "customers":
            values = {"number": f"N{next(self._numbers)}", "status": "Draft"} | values
        row = super().insert(record, values)
        self._total(record, row)
        return row

    def remove(self, record, row):
        if record in _DOCUMENTS:
            self._check_open(record, row)
        lines = self._rows(_LINES[record], documentId=row["id"]) if record in _LINES else []
        if any(one.get("shippedQuantity") for one in (row, *lines)):
            raise _refusal("A shipped quantity has not been invoiced")
        if record == "sales_credit_memos" and row["status"] != "Draft":
            raise _refusal("The document is posted")
        for line in lines:
            super().remove(_LINES[record], line)
        super().remove(record, row)
        self._total(record, row)

    def _check_open(self, record, line):
        if self.existing(_DOCUMENTS[record], line["documentId"])["status"] != "Draft":
            raise _refusal("The document is released or posted")

    def _total(self, record, row):
        if record in _DOCUMENTS:
            record, row = _DOCUMENTS[record], self.find(_DOCUMENTS[record], row["documentId"])
        if record in _LINES:
            nets = [
                (one["taxPercent"], cents(one["quantity"] * Decimal(str(one["unitPrice"]))))
                for one in self._rows(_LINES[record], documentId=row["id"])
            ]
            tax = tax_by_rate(nets)
            total = tax + sum(net for _, net in nets)
            totals = {"totalTaxAmount": float(tax), "totalAmountIncludingTax": float(total)}
            self.update(record, row, totals)

    def act(self, record, row, action):
        if row["status"] != "Draft":
            raise _refusal("Only a draft can be posted")
        return super().act(record, row, action)

    async def ship(self, number):
        """Post the order's shipment and invoice, which removes the order."""
        (order,) = self._rows("sales_orders", externalDocumentNumber=f"SHOP-{number}")
        header = {name: value for name, value in order.items() if name != "id"}
        self.insert("sales_shipments", header)
        invoice = self.insert("sales_invoices", header | {"status": "Open"})
        for line in self._rows("sales_order_lines", documentId=order["id"]):
            self.tables["sales_invoice_lines"].append(line | {"documentId": invoice["id"]})
            (item,) = self._rows("items", number=line["lineObjectNumber"])
            item["inventory"] -= line["quantity"]
        self._total("sales_invoices", invoice)
        self.remove("sales_orders", order)

    def post_journal(self):
        for line in self.tables.pop("customer_payments", []):
            self.post(line["documentNumber"], line["documentNumber"], -line["amount"])

    def post(self, document, order, amount):
        """Post an amount to the bank account."""
        entry = {"documentNumber": document, "description": order, "debitAmount": float(amount)}
        self.insert("general_ledger_entries", entry)

    def _sku(self, line):
        if line["itemVariantId"] == NO_ID:
            return line["lineObjectNumber"]
        variant = self.existing("item_variants", line["itemVariantId"])
        return f"{line['lineObjectNumber']}/{variant['code']}"

    async def books(self, number):
        self.post_journal()
        ref, books = f"SHOP-{number}", Books()
        for record in ("sales_orders", "sales_invoices"):
            for one in self._rows(record, externalDocumentNumber=ref):
                lines = self._rows(_LINES[record], documentId=one["id"])
                books.ordered += cents(one["totalAmountIncludingTax"])
                books.quantities = quantities_of((self._sku(x), x["quantity"]) for x in lines)
                books.street = one["shipToAddressLine1"]
        for record, sign in (("sales_invoices", 1), ("sales_credit_memos", -1)):
            for one in self._rows(record, status="Open"):
                if one["externalDocumentNumber"].split()[0] == ref:
                    books.billed += sign * cents(one["totalAmountIncludingTax"])
                    books.tax += sign * cents(one["totalTaxAmount"])
        entries = self._rows("general_ledger_entries", description=ref)
        books.received = sum(cents(one["debitAmount"]) for one in entries)
        return books
