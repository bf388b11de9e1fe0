"""QuickBooks Online: lists are queries, an update needs a `SyncToken`, and errors are `Fault`s."""

import re

from tests.applications.mock_peer import (
    MockPeer,
    Refusal,
    TokenEndpoint,
    hmac_sha256,
    json_bytes,
    now,
)
from tests.applications.peer import Delivery, Sample

PAGE_MAX = 10  # Smaller than the vendor's, to keep the tests short.
NAME_LISTS = ("customers", "vendors", "items")
INACTIVE = " (deleted)"
REQUIRED = {"items": "Name", "invoices": "Line", "bills": "VendorRef", "payments": "TotalAmt"}
LINES = [{"Amount": 12.5, "DetailType": "SalesItemLineDetail"}]
TEXT = r"'((?:[^'\\]|\\.)*)'"
CONDITION = rf"([\w.]+) (?:IN \(true, ?false\)|(=|>=|>) {TEXT}|IN \({TEXT}, {TEXT}\))"
STATEMENT = re.compile(
    rf"SELECT \* FROM (?P<entity>\w+)(?: WHERE (?P<where>{CONDITION}(?: AND {CONDITION})*))?"
    r"(?: ORDERBY (?P<order>MetaData\.CreateTime))?"
    r" STARTPOSITION (?P<start>[1-9]\d*)(?: MAXRESULTS (?P<size>\d+))?"
)
PARTY_FILTERS = {"Active", "DisplayName", "CompanyName", "GivenName", "FamilyName"}
FILTERS = {
    "Customer": PARTY_FILTERS,
    "Vendor": PARTY_FILTERS,
    "Item": {"Active", "Name"},
    "Invoice": {"DocNumber"},
    "Bill": {"DocNumber"},
    "Payment": set(),
}


def fault(code, message, status=400):
    error = {"Message": message, "Detail": message, "code": code}
    return Refusal(status, {"Fault": {"Error": [error], "type": "ValidationFault"}})


def party(n):
    return {"DisplayName": f"O'Neil \\ Co {n}", "CompanyName": "Old", "BillAddr": {"City": "Oslo"}}


def sample(values, key, change):
    return Sample(values, key=key, change=change, count=25, id="Id")


def document(reference):
    return lambda n: {
        "DocNumber": f"D-{n}",
        reference: {"value": "1"},
        "DueDate": "2026-03-01",
        "Line": LINES,
    }


class QuickBooks(MockPeer):
    origins = (
        "https://quickbooks.api.intuit.com",
        "https://oauth.platform.intuit.com",
        "https://appcenter.intuit.com",
    )
    answers = {"client": "app-1", "company": "4620816365"}
    credentials = {"secret": "s3cret", "refresh": "first"}
    samples = {
        "customers": sample(party, "DisplayName", {"CompanyName": "New"}),
        "vendors": sample(party, "DisplayName", {"CompanyName": "New"}),
        "items": sample(
            lambda n: {"Name": f"Tea {n}", "Type": "Service", "UnitPrice": 2.5},
            "Name",
            {"UnitPrice": 3.75},
        ),
        "invoices": sample(document("CustomerRef"), "DocNumber", {"DueDate": "2026-04-01"}),
        "bills": sample(document("VendorRef"), "DocNumber", {"DueDate": "2026-04-01"}),
        "payments": sample(
            lambda n: {"PaymentRefNum": f"P-{n}", "CustomerRef": {"value": "1"}, "TotalAmt": 12.5},
            "PaymentRefNum",
            {"TotalAmt": 14.25},
        ),
    }

    def __init__(self):
        super().__init__()
        self.oauth = TokenEndpoint("app-1", "s3cret", refresh_token="first", rotates=True)
        self.order_ties = lambda rows, _start: rows
        """Orders the records for the page at a position, as if all had one creation time."""

    def new_id(self, record, number):
        return str(number)

    def touch(self, record, row):
        row["SyncToken"] = str(int(row.get("SyncToken", -1)) + 1)
        row["MetaData"] = {"CreateTime": now(), **row.get("MetaData", {}), "LastUpdatedTime": now()}
        if record in NAME_LISTS:
            name = "Name" if record == "items" else "DisplayName"
            if not (row.setdefault("Active", True) or row[name].endswith(INACTIVE)):
                row[name] += INACTIVE

    async def seed(self, record, values):
        await super().seed(record, values)
        if record in NAME_LISTS and len(values) > 1:
            self.update(record, self.tables[record][-1], {"Active": False})

    async def stored(self, record):
        """Return the records under the names that their users know."""
        rows = await super().stored(record)
        for row in rows:
            for name in row.keys() & {"Name", "DisplayName"}:
                row[name] = row[name] and row[name].removesuffix(INACTIVE)
        return rows

    async def handle(self, request):
        if request.path == "/oauth2/v1/tokens/bearer":
            return await self.oauth.grant(request)
        company, _, path = request.path.removeprefix("/v3/company/").partition("/")
        if not self.oauth.accepts(request) or company != self.answers["company"]:
            raise fault("100", "General Authentication Error", 401)
        assert request.headers.get("Accept") == "application/json", "the answer would be XML"
        assert request.query.get("minorversion") == "75"
        if path == f"companyinfo/{company}":
            return {"CompanyInfo": {"CompanyName": "Demo"}}
        if path == "query":
            return {"QueryResponse": self.query(request.query["query"])}
        name, _, record_id = path.partition("/")
        record = f"{name}s"
        values = await request.json() if request.method == "POST" else {"Id": record_id}
        if "Id" not in values:
            if REQUIRED.get(record, "DisplayName") not in values:
                raise fault("2020", "Required param missing", 200)
            return {name.title(): self.insert(record, values)}
        if (row := self.find(record, values["Id"])) is None:
            raise fault("610", "Object Not Found")
        if request.method == "POST":
            row = self.overwrite(record, row, values, request.query.get("operation"))
        return {name.title(): row}

    def overwrite(self, record, row, values, operation):
        if str(values.pop("SyncToken", None)) != row["SyncToken"]:
            raise fault("5010", "Stale Object Error")
        values["Id"] = row["Id"]
        if operation == "delete":
            self.tables[record].remove(row)
            return {"Id": row["Id"], "status": "Deleted"}
        if row.get("Active") is False and not values.get("Active"):
            raise fault("6000", "An inactive record cannot be changed")
        if not values.pop("sparse", False):
            for name in row.keys() - {"SyncToken"}:
                del row[name]
        return self.update(record, row, values)

    def query(self, text):
        if not (statement := STATEMENT.fullmatch(text)) or int(statement["size"] or 0) > 1000:
            raise fault("4000", "Error parsing query")
        rows = self.tables[f"{statement['entity'].lower()}s"]
        conditions = re.findall(CONDITION, statement["where"] or "")
        if "Active" not in [name for name, *_ in conditions]:
            rows = [row for row in rows if row.get("Active", True)]
        for name, _, *literals in conditions:
            values = [re.sub(r"\\(.)", r"\1", one) for one in literals if one]
            if name == "MetaData.LastUpdatedTime":
                rows = [row for row in rows if row["MetaData"]["LastUpdatedTime"] >= values[0]]
            elif name not in FILTERS[statement["entity"]]:
                raise fault("4001", f"Invalid query: {name} is not queryable")
            elif values:
                rows = [x for x in rows if x.get(name, "").lower() in map(str.lower, values)]
        if not statement["order"]:
            rows = sorted(rows, key=lambda row: row["MetaData"]["LastUpdatedTime"], reverse=True)
        start = int(statement["start"])
        page = self.order_ties(rows, start)[start - 1 :][
            : min(int(statement["size"] or 100), PAGE_MAX)
        ]
        counts = {"startPosition": start, "maxResults": len(page), "totalCount": len(page)}
        return {statement["entity"]: page, **counts} if page else {}

    def delivery(self, webhook, secret, url):
        body = json_bytes({"eventNotifications": [{"realmId": self.answers["company"]}]})
        signature = hmac_sha256(secret, body, "base64")
        return Delivery(body, {"Content-Type": "application/json", "intuit-signature": signature})


PEER = QuickBooks
