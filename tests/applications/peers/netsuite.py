"""NetSuite's REST web services: SuiteQL reads lists, and a write answers 204 with a `Location`."""

import base64
import json
import re
import sqlite3
from contextlib import closing
from functools import cache

from aiohttp import web
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from tests.applications.mock_peer import MockPeer, Refusal, TokenEndpoint, now
from tests.applications.peer import Sample

PAGE_MAX = 10  # Smaller than the vendor's, to keep the tests short.
TOKEN_PATH = "/services/rest/auth/oauth2/v1/token"
RECORDS = {
    "customer": "customers",
    "vendor": "vendors",
    "salesorder": "sales_orders",
    "invoice": "invoices",
    "purchaseorder": "purchase_orders",
    "itemfulfillment": "item_fulfillments",
    "customerpayment": "customer_payments",
    "customerdeposit": "customer_deposits",
    "creditmemo": "credit_memos",
    "customerrefund": "customer_refunds",
    "inventoryitem": "inventory_items",
    "location": "locations",
    "salestaxitem": "tax_codes",
}
TYPES = {
    "sales_orders": "SalesOrd",
    "invoices": "CustInvc",
    "purchase_orders": "PurchOrd",
    "item_fulfillments": "ItemShip",
    "customer_payments": "CustPymt",
    "customer_deposits": "CustDep",
    "credit_memos": "CustCred",
    "customer_refunds": "CustRfnd",
}
TRANSFORMS = ("salesorder/itemfulfillment", "salesorder/invoice", "invoice/creditmemo")
COMMON = "id INTEGER, externalid, lastmodifieddate"
PARTY = f"{COMMON}, entityid, companyname, email, phone, isinactive"
TRANSACTION = f"{COMMON}, type, tranid, trandate, entity, memo, status, foreigntotal"
TABLES = {
    "customers": ("customer", PARTY),
    "vendors": ("vendor", PARTY),
    "inventory_items": (
        "item",
        f"{COMMON}, itemtype, itemid, displayname, upccode, parent, matrixtype, isinactive",
    ),
    "locations": ("location", "id INTEGER, name, isinactive"),
    "tax_codes": ("salestaxitem", "id INTEGER, name, description, isinactive"),
    "stock_levels": (
        "aggregateitemlocation",
        "item INTEGER, location, quantityavailable, quantityonhand",
    ),
    **dict.fromkeys(TYPES, ('"transaction"', TRANSACTION)),
}


@cache
def private_key(_name):
    return rsa.generate_private_key(65537, 2048)


def pem(name):
    form = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8)
    return private_key(name).private_bytes(*form, serialization.NoEncryption()).decode()


def error(status, detail):
    return Refusal(status, {"status": status, "o:errorDetails": [{"detail": detail}]})


def column(value):
    if isinstance(value, bool):
        return "T" if value else "F"
    return value["id"] if isinstance(value, dict) else value


def columns_of(record, row):
    values = {name.lower(): one for name, one in row.items()}
    sign = -1 if record in ("credit_memos", "customer_refunds", "purchase_orders") else 1
    return values | {
        "type": TYPES.get(record),
        "itemtype": row.get("itemType", "InvtPart"),
        "item": row["id"],
        "entity": row.get("entity") or row.get("customer"),
        "status": row.get("status", {}).get("refName"),
        "foreigntotal": sign * row["total"] if "total" in row else None,
    }


def text_of(value):
    """Spell a value as SuiteQL does, which leaves out the zero before a point."""
    return re.sub(r"^(-?)0\.", r"\1.", str(value)) if isinstance(value, float) else str(value)


def named(key, other, old="Old", new="New", **params):
    return Sample(
        lambda n: {key: f"K-{n}", other: old}, key=key, change={other: new}, count=25, params=params
    )


PAYMENTS = Sample(
    lambda n: {"externalId": f"P-{n}", "customer": {"id": "7"}, "memo": "Old"},
    key="externalId",
    change={"memo": "New"},
    count=25,
)
PARTIES = Sample(
    lambda n: {"externalId": f"O'N-{n}", "companyName": f"Company {n}", "email": "old@example.com"},
    key="externalId",
    change={"email": "new@example.com"},
    count=25,
)
TRANSACTIONS = Sample(
    lambda n: {
        "externalId": f"T-{n}",
        "entity": {"id": "7"},
        "tranDate": "2026-03-01",
        "memo": "Old",
        "item": {"items": [{"item": {"id": "9"}, "rate": 10}]},
    },
    key="externalId",
    change={"memo": "New"},
    count=25,
)


class NetSuite(MockPeer):
    origins = ("https://123456-sb1.suitetalk.api.netsuite.com",)
    answers = {"account": "123456-sb1", "client": "app-1", "certificate": "cert-1"}
    samples = {
        **dict.fromkeys(("customers", "vendors"), PARTIES),
        **dict.fromkeys(TYPES, TRANSACTIONS),
        **dict.fromkeys(("customer_payments", "customer_deposits", "customer_refunds"), PAYMENTS),
        "inventory_items": named("itemId", "displayName"),
        "locations": named("name", "isInactive", old=False, new=True),
        "tax_codes": named("name", "description"),
        "stock_levels": named("itemId", "quantityAvailable", -0.5, 7.25, location="1"),
    }
    results_max = 100_000

    def __init__(self):
        super().__init__()
        self.credentials = {"key": pem("right")}
        self.oauth = TokenEndpoint("app-1", "")

    def wrong_credentials(self):
        return {"key": pem("wrong")}

    def new_id(self, record, number):
        return str(number)

    def touch(self, record, row):
        row["lastModifiedDate"] = now()
        if record == "stock_levels":
            row.setdefault("location", "1")
        elif record not in TYPES:
            row.setdefault("isInactive", False)

    async def handle(self, request):
        if request.path == TOKEN_PATH:
            return self.grant(await request.post())
        if not self.oauth.accepts(request):
            raise error(401, "Invalid login attempt")
        if request.path == "/services/rest/query/v1/suiteql":
            if request.headers.get("Prefer") != "transient":
                raise error(400, "The Prefer header is missing")
            return self.query(request, await request.json())
        name, _, record_id = request.path.removeprefix("/services/rest/record/v1/").partition("/")
        record = RECORDS[name.lower()]
        record_id, _, target = record_id.partition("/!transform/")
        row = self.find(record, record_id)
        values = await request.json() if request.can_read_body else {}
        if target and row:
            assert f"{name}/{target}".lower() in TRANSFORMS
            values = {"createdFrom": {"id": row["id"]}, "entity": row["entity"], **values}
            name, record, record_id, row = target, RECORDS[target.lower()], "", None
        elif (request.method, record) == ("POST", "item_fulfillments"):
            raise error(400, "A fulfillment is created from its order")
        if request.method == "PUT":
            values["externalId"] = key = record_id.removeprefix("eid:")
            row = next((one for one in self.tables[record] if one.get("externalId") == key), None)
        elif record_id and row is None:
            raise error(404, "The record does not exist")
        if request.method == "GET":
            shown = {name: value for name, value in row.items() if value is not None}
            is_folded = "item" in shown and request.query.get("expandSubResources") != "true"
            body = shown | ({"item": {"links": []}} if is_folded else {})
            return web.json_response(body, content_type="application/vnd.oracle.resource+json")
        if request.method == "DELETE":
            self.tables[record].remove(row)
            return web.Response(status=204)
        row = self.write(record, row, values, replaces_lines=request.query.get("replace") == "item")
        location = f"{self.url}/services/rest/record/v1/{name}/{row['id']}"
        return web.Response(status=204, headers={"Location": location})

    def write(self, record, row, values, *, replaces_lines):
        return self.update(record, row, values) if row else self.insert(record, values)

    def grant(self, form):
        signed, _, signature = form["client_assertion"].rpartition(".")
        head, claims = (json.loads(base64.urlsafe_b64decode(f"{x}==")) for x in signed.split("."))
        scheme = padding.PSS(padding.MGF1(hashes.SHA256()), 32)
        try:
            private_key("right").public_key().verify(
                base64.urlsafe_b64decode(f"{signature}=="), signed.encode(), scheme, hashes.SHA256()
            )
        except InvalidSignature:
            raise Refusal(400, {"error": "invalid_grant"}) from None
        assert form["grant_type"] == "client_credentials"
        assert (head["typ"], head["alg"], head["kid"]) == ("JWT", "PS256", "cert-1")
        assert (claims["iss"], claims["scope"]) == ("app-1", "rest_webservices")
        assert claims["aud"] == self.url + TOKEN_PATH
        assert claims["exp"] - claims["iat"] < 3600
        return self.oauth.issue()

    def query(self, request, body):
        limit, offset = int(request.query.get("limit", 1000)), int(request.query.get("offset", 0))
        limit = min(limit, PAGE_MAX)
        if offset % limit:
            raise error(400, "The offset must be divisible by the limit")
        text = re.sub(r"\btransaction\b", '"transaction"', body["q"]).replace("BUILTIN.", "")
        with closing(self.database()) as database:
            try:
                rows = database.execute(text, body.get("params", ())).fetchmany(self.results_max)
            except sqlite3.Error as problem:
                raise error(400, str(problem)) from None
        items = [
            {"links": []} | {k.lower(): text_of(v) for k, v in dict(row).items() if v is not None}
            for row in rows[offset : offset + limit]
        ]
        has_more = offset + limit < len(rows)
        href = f"{self.url}{request.path}?limit={limit}&offset={offset + limit}"
        links = [{"rel": "next", "href": href}] if has_more else []
        counts = {"count": len(items), "offset": offset, "totalResults": len(rows)}
        return {"links": links, "items": items, "hasMore": has_more, **counts}

    def database(self):
        database = sqlite3.connect(":memory:")
        database.row_factory = sqlite3.Row
        for function in ("TO_CHAR", "TO_DATE"):
            database.create_function(
                function, 2, lambda value, form: value if "HH24" in form else value and value[:10]
            )
        database.create_function("SYS_EXTRACT_UTC", 1, lambda value: value)
        database.create_function("DF", 1, lambda status: status and f"Transaction : {status}")
        for record, (table, definitions) in TABLES.items():
            database.execute(f"CREATE TABLE IF NOT EXISTS {table} ({definitions})")
            columns = definitions.replace(" INTEGER", "").split(", ")
            for row in reversed(self.tables[record]):
                values = columns_of(record, row)
                statement = f"INSERT INTO {table} VALUES ({', '.join('?' * len(columns))})"
                database.execute(statement, [column(values.get(one)) for one in columns])
        for row in self.tables["stock_levels"]:
            database.execute("INSERT INTO item (id, itemid) VALUES (:id, :itemId)", row)
        return database


PEER = NetSuite
