"""Xero's Accounting API: PUT creates, POST updates, bodies are lists, and dates are `/Date(…)/`."""

import re
import time
import uuid
from datetime import UTC, datetime

from aiohttp import web

from tests.applications.mock_peer import MockPeer, Refusal, TokenEndpoint, hmac_sha256, json_bytes
from tests.applications.peer import Delivery, Sample

PAGE_MAX = 10  # Smaller than the vendor's, to keep the tests short.
TENANT = "0b7c1f52-3a55-4d0e-9c11-5d2f6a7e8b90"
RECORDS = {
    "Contacts": "contacts",
    "Invoices": "invoices",
    "CreditNotes": "credit_notes",
    "Payments": "payments",
    "Items": "items",
    "Accounts": "accounts",
}
REQUIRED = {"contacts": "Name", "payments": "Amount", "items": "Code", "accounts": "Type"}
CONTACT = {"ContactID": str(uuid.UUID(int=1001))}
LINES = [{"Description": "Tea", "Quantity": 2, "UnitAmount": 1.2345}]


def refuse(message):
    elements = [{"ValidationErrors": [{"Message": message}]}]
    return Refusal(400, {"ErrorNumber": 10, "Type": "ValidationException", "Elements": elements})


def seconds(text):
    moment = datetime.fromisoformat(text)
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()


def shown(row):
    dates = {
        name: f"/Date({int(seconds(row[name]) * 1000)}+0000)/"
        for name in ("Date", "DueDate", "UpdatedDateUTC")
        if row.get(name)
    }
    return {name: value for name, value in row.items() if value is not None} | dates


class Xero(MockPeer):
    origins = ("https://api.xero.com", "https://identity.xero.com", "https://login.xero.com")
    answers = {"client": "app-1", "tenant": TENANT}
    credentials = {"secret": "s3cret", "refresh": "first"}
    samples = {
        "contacts": Sample(
            lambda n: {"Name": f"O'Neil & Co {n}", "EmailAddress": f"c{n}@example.com"},
            key="Name",
            change={"EmailAddress": "new@example.com"},
            count=25,
            id="ContactID",
        ),
        "invoices": Sample(
            lambda n: {
                "Type": "ACCREC",
                "InvoiceNumber": f"INV-{n}",
                "Contact": CONTACT,
                "DueDate": "2026-03-01",
                "LineItems": LINES,
            },
            key="InvoiceNumber",
            change={"DueDate": "2026-04-01"},
            count=25,
            id="InvoiceID",
        ),
        "credit_notes": Sample(
            lambda n: {"Type": "ACCRECCREDIT", "CreditNoteNumber": f"CN-{n}", "Reference": "Old"},
            key="CreditNoteNumber",
            change={"Reference": "New"},
            count=25,
            id="CreditNoteID",
        ),
        "payments": Sample(
            lambda n: {"Reference": f'"P" {n}', "Amount": 12.5, "Date": "2026-03-01"},
            key="Reference",
            change={"Amount": 14.25},
            count=25,
            id="PaymentID",
        ),
        "items": Sample(
            lambda n: {"Code": f"T-{n}", "Name": "Tea", "SalesDetails": {"UnitPrice": 1.2345}},
            key="Code",
            change={"Name": "Green tea"},
            count=30,
            id="ItemID",
        ),
        "accounts": Sample(
            lambda n: {"Code": f"A{n}", "Name": f"Sales {n}", "Type": "SALES"},
            key="Code",
            change={"Name": "Other sales"},
            count=30,
            id="AccountID",
        ),
    }

    def __init__(self):
        super().__init__()
        self.oauth = TokenEndpoint("app-1", "s3cret", refresh_token="first", rotates=True)
        self.by_key = {}

    def new_id(self, record, number):
        return str(uuid.UUID(int=number))

    def touch(self, record, row):
        row["UpdatedDateUTC"] = datetime.now(UTC).isoformat()

    async def seed(self, record, values):
        await super().seed(record, values)
        if record == "contacts":
            self.tables[record][-1]["ContactStatus"] = "ARCHIVED"

    async def handle(self, request):
        if request.path == "/connect/token":
            return await self.oauth.grant(request)
        if not self.oauth.accepts(request):
            raise Refusal(401, {"Title": "Unauthorized"})
        if request.path == "/connections":
            return [{"tenantId": TENANT, "tenantName": "Demo"}]
        if request.headers.get("xero-tenant-id") != TENANT:
            raise Refusal(403, {"Title": "Forbidden"})
        if request.headers.get("Accept") != "application/json":
            return web.Response(text="<Response/>", content_type="text/xml")
        name, _, record_id = request.path.removeprefix("/api.xro/2.0/").partition("/")
        if name == "Organisation":
            return {"Organisations": [{"Name": "Demo"}]}
        record = RECORDS[name]
        row = self.find(record, record_id)
        if record_id and row is None:
            return web.Response(status=404, text="No such resource")
        if request.method == "GET":
            return {name: [shown(row)]} if row else self.page(name, request)
        if request.method == "DELETE":
            self.tables[record].remove(row)
            return web.Response(status=204)
        key = request.headers.get("Idempotency-Key", str(uuid.uuid4()))
        if len(key) > 128:
            raise refuse("The key is too long")
        key += request.path + await request.text()  # Each execution in a test has the same key.
        expires, answer = self.by_key.get(key, (0, None))
        if expires < time.monotonic():
            answer = {name: [shown(self.write(name, row, request, await request.json()))]}
            self.by_key[key] = (time.monotonic() + 360, answer)
        return answer

    def page(self, name, request):
        record, query = RECORDS[name], request.query
        since = seconds(request.headers.get("If-Modified-Since", "1970-01-01"))
        rows = [
            row
            for row in self.tables[record]
            if seconds(row["UpdatedDateUTC"]) >= since
            and (row.get("ContactStatus") != "ARCHIVED" or query.get("includeArchived") == "true")
        ]
        if "where" in query:
            if not (condition := re.fullmatch(r'(\w+)=="([^"]*)"', query["where"])):
                raise refuse("The filter cannot be parsed")
            rows = [row for row in rows if row.get(condition[1]) == condition[2]]
        rows.sort(key=lambda row: row[query.get("order", "UpdatedDateUTC").split()[0]])
        if record in ("items", "accounts"):
            return {name: list(map(shown, rows))}
        page, size = int(query["page"]), PAGE_MAX
        counts = {"page": page, "pageCount": -(-len(rows) // size), "itemCount": len(rows)}
        return {"pagination": counts, name: list(map(shown, rows[(page - 1) * size :][:size]))}

    def write(self, name, row, request, body):
        record = RECORDS[name]
        assert request.method == ("POST" if row else "PUT"), "a POST to a list may overwrite"
        (values,) = [body] if record == "accounts" and not row else body[name]
        if record in ("invoices", "items") and request.query.get("unitdp") != "4":
            for line in values.get("LineItems", ()):
                line["UnitAmount"] = round(line["UnitAmount"], 2)
            for details in filter(None, [values.get("SalesDetails")]):
                details["UnitPrice"] = round(details["UnitPrice"], 2)
        if record == "items" and "Code" not in values:
            raise refuse("The item's code is missing")
        values = {k: one for k, one in values.items() if k not in ("IsCustomer", "IsSupplier")}
        if row:
            return self.update(record, row, values)
        if REQUIRED.get(record, "Type") in values:
            return self.insert(record, values)
        if request.query.get("summarizeErrors") == "true":
            raise refuse("A required field is missing")
        errors = [{"Message": "A required field is missing"}]
        return values | {self.samples[record].id: str(uuid.UUID(int=0)), "ValidationErrors": errors}

    def delivery(self, webhook, secret, url):
        event = {"resourceId": CONTACT["ContactID"], "eventCategory": "CONTACT", "tenantId": TENANT}
        return self.signed([event], secret)

    def handshake(self, webhook, secret, url):
        return self.signed([], secret, reply=b"")

    def signed(self, events, secret, reply=None):
        sequence = {"firstEventSequence": len(events), "lastEventSequence": len(events)}
        body = json_bytes({"events": events, **sequence, "entropy": "abc"})
        signature = hmac_sha256(secret, body, "base64")
        headers = {"Content-Type": "application/json", "x-xero-signature": signature}
        return Delivery(body, headers, reply=reply)


PEER = Xero
