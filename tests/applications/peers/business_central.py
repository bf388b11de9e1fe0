"""A mock of one company in the API v2.0 of Business Central online."""

import re

from aiohttp import web

from tests.applications.microsoft_peer import (
    LOGIN,
    TENANT,
    MicrosoftPeer,
    Subscriptions,
    error,
    selected,
)
from tests.applications.mock_peer import now
from tests.applications.peer import Sample

_ORIGIN = "https://api.businesscentral.dynamics.com"
_COMPANY = "0b7c1d52-5f0e-4c7e-9d55-3f6f2a1c8e01"
_PARENTS = {
    "sales_order_lines": "documentId",
    "sales_credit_memo_lines": "documentId",
    "customer_payments": "journalId",
}
_POSTED = ("sales_shipments", "item_ledger_entries", "general_ledger_entries")
_CODED = (
    *("customer_payment_journals", "payment_methods", "shipment_methods"),
    *("tax_groups", "tax_areas", "locations"),
)
_PATH = re.compile(r"(\w+)(?:\((?:\w*id=)?([0-9a-f-]{36})\))?(?:/Microsoft\.NAV\.(\w+))?")
NO_ID = "00000000-0000-0000-0000-000000000000"
_PARTY = {"email": "", "city": "", "website": "", "paymentTermsId": NO_ID}
_BLANK = {
    "customers": _PARTY,
    "vendors": _PARTY,
    "items": {"gtin": "", "blocked": False, "inventory": 0},
    "sales_orders": {"requestedDeliveryDate": "0001-01-01", "status": "Draft"},
    "sales_invoices": {"dueDate": "0001-01-01", "status": "Draft"},
}


def _party(n):
    return {"number": f"P{n}", "displayName": f"O'Neill {n}", "email": f"p{n}@example.com"}


def _documents(lines, date):
    return Sample(
        lambda n: {
            "externalDocumentNumber": f"PO-{n}",
            "customerNumber": "P1",
            date: "2026-03-01",
            lines: [{"lineType": "Item", "lineObjectNumber": "I1", "quantity": 2}],
        },
        key="externalDocumentNumber",
        change={date: "2026-04-02"},
        count=25,
        create_only=[lines],
    )


def _children(parent, amount):
    return Sample(
        lambda n: {parent: f"{n + 1:08}{NO_ID[8:]}", amount: 2.5},
        key=parent,
        change={amount: 4.25},
        count=25,
    )


def _named(key, other):
    return Sample(lambda n: {key: f"K{n}", other: "Old"}, key=key, change={other: "New"}, count=25)


class BusinessCentral(Subscriptions, MicrosoftPeer):
    origins = (_ORIGIN, LOGIN)
    answers = {"tenant": TENANT, "environment": "sandbox", "company": _COMPANY, "client": "app-1"}
    root, scope = f"/v2.0/{TENANT}/sandbox/api/v2.0", f"{_ORIGIN}/.default"
    samples = {
        "customers": Sample(_party, key="number", change={"city": "Oslo"}, count=25),
        "vendors": Sample(_party, key="email", change={"displayName": "Renamed"}, count=25),
        "items": Sample(
            lambda n: {"number": f"I{n}", "displayName": f"Item {n}", "unitPrice": 12.5},
            key="number",
            change={"unitPrice": 14.25},
            count=25,
        ),
        "sales_orders": _documents("salesOrderLines", "orderDate"),
        "sales_invoices": _documents("salesInvoiceLines", "invoiceDate"),
        "sales_credit_memos": _documents("salesCreditMemoLines", "creditMemoDate"),
        "sales_order_lines": _children("documentId", "quantity"),
        "sales_credit_memo_lines": _children("documentId", "quantity"),
        "general_ledger_entries": _named("documentNumber", "accountNumber"),
        "customer_payments": _children("journalId", "amount"),
        "sales_shipments": _named("number", "shipToName"),
        "item_variants": _named("code", "description"),
        "item_ledger_entries": _named("documentNumber", "itemNumber"),
        **dict.fromkeys(_CODED, _named("code", "displayName")),
    }

    def insert(self, record, values):
        header = {name: one for name, one in values.items() if not name.endswith("Lines")}
        return super().insert(record, _BLANK.get(record, {}) | header)

    def touch(self, record, row):
        row["lastModifiedDateTime"] = now()
        row["@odata.etag"] = f'W/"{next(self.versions)}"'

    async def api(self, request, path):
        match = _PATH.fullmatch(path)
        if not match or (record := re.sub("([A-Z])", r"_\1", match[1]).lower()) not in self.samples:
            raise error(404, "BadRequest_NotFound")
        if request.query.getall("company", []) != [_COMPANY]:
            raise error(400, "Internal_CompanyNotFound")
        values = await request.json() if request.can_read_body else {}
        if None in values.values() or values.keys() & {"lastModifiedDateTime", "inventory"}:
            raise error(400, "BadRequest_InvalidOperation")
        if record in _POSTED and request.method != "GET":
            raise error(405, "BadRequest_MethodNotAllowed")
        if not match[2]:
            named = f"{request.query.get('$filter')} {values}"
            if _PARENTS.get(record, "") not in named:
                raise error(400, "Application_DialogException", "name the document or the journal")
            if request.method == "POST":
                return web.json_response(self.insert(record, values), status=201)
            if re.search(r"\bid g[te] ", request.query.get("$filter", "")):
                raise error(400, "BadRequest", "no source confirms that GUIDs can be compared")
            return self.page(request, self.listed(record, request.query.get("$expand")))
        row = self.existing(record, match[2])
        if request.method == "GET":
            return selected(request, row)
        if request.method == "POST":
            return self.act(record, row, match[3])
        if "If-Match" not in request.headers:
            raise error(400, "BadRequest_InvalidToken")
        if request.headers["If-Match"] not in ("*", row["@odata.etag"]):
            raise error(409, "Request_EntityChanged")
        if request.method == "PATCH":
            return self.update(record, row, values)
        self.remove(record, row)
        return web.Response(status=204)

    def listed(self, record, expanded):
        return self.tables[record]

    def remove(self, record, row):
        self.tables[record].remove(row)

    def act(self, record, row, action):
        if record in ("sales_invoices", "sales_credit_memos") and action in ("post", "cancel"):
            self.update(record, row, {"status": "Open" if action == "post" else "Canceled"})
        elif (record, action) == ("sales_invoices", "makeCorrectiveCreditMemo"):
            self.insert("sales_credit_memos", {"invoiceId": row["id"], "status": "Draft"})
        elif (record, action) == ("sales_orders", "shipAndInvoice"):
            self.insert("sales_shipments", {"orderNumber": row.get("number", "")})
            self.insert("sales_invoices", {"orderId": row["id"], "status": "Open"})
        else:
            raise error(404, "BadRequest_NotFound")
        return web.Response(status=204)


PEER = BusinessCentral
