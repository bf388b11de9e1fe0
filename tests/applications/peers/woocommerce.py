"""The REST API v3 of a WooCommerce store whose time zone is two hours behind UTC.

It answers as WooCommerce 11.4 was seen to. `woocommerce_real` runs the real one.
"""

import html
import re
from datetime import datetime, timedelta
from typing import Any

from aiohttp import web

from tests.applications.mock_peer import (
    MockPeer,
    Refusal,
    basic_login,
    hmac_sha256,
    json_bytes,
    now,
)
from tests.applications.peer import Delivery, Record, Sample

PATHS = {
    **{one: f"/{one}" for one in ("products", "variations", "customers", "orders", "refunds")},
    **{one: f"/{one}" for one in ("coupons", "taxes")},
    "categories": "/products/categories",
    "tax_classes": "/taxes/classes",
    "payment_methods": "/payment_gateways",
    "countries": "/data/countries",
}
PARENTS = {"variations": "products", "refunds": "orders"}
"""The record types that are written only under the path of their parent."""
_ROUTE = re.compile(
    r"/wp-json/wc/v3(?:/(?:products|orders)/(\d+)(?=/))?(/[a-z_/]+?)(?:/([\dA-Z]+))?"
)
_UNPAGED = ("tax_classes", "payment_methods", "countries")
_ESCAPED = {
    "products": ("name",),
    "categories": ("name",),
    "customers": ("first_name", "last_name"),
    "coupons": ("code",),
}
_BLANK: dict[str, Record] = {
    "products": {
        "type": "simple",
        "status": "publish",
        "sku": "",
        "description": "",
        "stock_quantity": None,
    },
    "variations": {"status": "publish", "sku": "", "sale_price": "", "type": "variation"},
    "categories": {"parent": 0, "description": ""},
    "customers": {"role": "customer", "last_name": "", "billing": {"city": "", "phone": ""}},
    "orders": {"status": "pending", "customer_id": 0, "customer_note": "", "line_items": []},
    "coupons": {"discount_type": "fixed_cart", "description": ""},
}
_REQUIRED = {"customers": "email", "coupons": "code", "categories": "name"}
_CLOSED = {
    "products": {"status": "draft"},
    "orders": {"status": "cancelled"},
    "customers": {"role": "subscriber"},
}


def _error(status: int, code: str) -> Refusal:
    return Refusal(status, {"code": code, "message": code, "data": {"status": status}})


def samples(ids: Record, count: int) -> dict[str, Sample]:
    """Return the samples of the mock and of the real server. `ids` has the referenced records."""
    return {
        "products": Sample(
            lambda n: {"name": f"Lamp {n}", "sku": f"L-{n}", "regular_price": "19.90"},
            key="sku",
            change={"regular_price": "24.50"},
            count=count,
        ),
        "variations": Sample(
            lambda n: {"sku": f"V-{n}", "regular_price": "5.00", "parent_id": ids["product"]},
            key="sku",
            change={"regular_price": "6.00"},
            count=count,
        ),
        "categories": Sample(
            lambda n: {"name": f"Shelf {n}", "slug": f"shelf-{n}"},
            key="slug",
            change={"name": "Renamed"},
            count=count,
        ),
        "customers": Sample(
            lambda n: {
                "email": f"c+{n}@example.com",
                "first_name": "Åse",
                "billing": {"city": "Oslo"},
            },
            key="email",
            change={"first_name": "Kari", "billing": {"city": "Bodø"}},
            count=count,
        ),
        "orders": Sample(
            lambda n: {"transaction_id": f"T-{n}", "customer_note": "Ring twice"},
            key="transaction_id",
            change={"customer_note": "Leave at the door"},
            count=count,
        ),
        "refunds": Sample(
            lambda n: (
                {"reason": f"Broken {n}", "amount": "1.50", "parent_id": ids["order"]}
                | {"api_refund": False}
            ),
            key="reason",
            change={},
            count=count,
            create_only=["api_refund"],
        ),
        "coupons": Sample(
            lambda n: {"code": f"spring-{n}", "amount": "10.00"},
            key="code",
            change={"amount": "15.00"},
            count=count,
        ),
        "taxes": Sample(
            lambda n: {"name": f"VAT {n}", "rate": "19.0000", "country": "DE"},
            key="name",
            change={"country": "AT"},
            count=count,
        ),
        "tax_classes": Sample(lambda n: {"name": f"Class {n}"}, "name", {}, 3, id="slug"),
        "payment_methods": Sample(lambda n: {"title": f"Card {n}"}, "title", {}, 3),
        "countries": Sample(lambda n: {"code": f"X{n}"}, "code", {}, 3, id="code"),
    }


class WooCommerce(MockPeer):
    origins = ("https://shop.example.com",)
    answers = {"address": "https://shop.example.com", "key": "ck_0123"}
    credentials = {"secret": "cs_4567"}
    samples = samples({"product": 7, "order": 8}, count=205)

    def new_id(self, record: str, number: int) -> Any:
        return f"X{number}" if record in _UNPAGED else number

    def insert(self, record: str, values: Record) -> Record:
        return self.update(record, super().insert(record, _BLANK.get(record, {})), values)

    def touch(self, record: str, row: Record) -> None:
        for name in row.keys() & _ESCAPED.get(record, ()):
            row[name] = row[name] and html.escape(html.unescape(row[name]), quote=False)
        if record == "refunds":
            row.setdefault("date_created_gmt", now("%Y-%m-%dT%H:%M:%S"))
        elif record not in ("categories", "taxes", *_UNPAGED):
            row["date_modified_gmt"] = now("%Y-%m-%dT%H:%M:%S")

    async def seed(self, record: str, values: list[Record]) -> None:
        for index, one in enumerate(values):
            self.insert(record, one | (_CLOSED.get(record, {}) if index % 3 == 2 else {}))

    async def handle(self, request: web.BaseRequest) -> Any:
        if basic_login(request) != ("ck_0123", "cs_4567"):
            raise _error(401, "woocommerce_rest_cannot_view")
        if request.path.endswith("/settings/tax/woocommerce_prices_include_tax"):
            return {"value": "no"}
        if not (route := _ROUTE.fullmatch(request.path)):
            raise _error(404, "rest_no_route")
        parent, path, record_id = route.groups()
        record = next(name for name, one in PATHS.items() if one == path)
        if record_id is None and request.method == "GET":
            return self.tables[record] if record in _UNPAGED else self._page(record, request)
        if record in PARENTS and parent is None:
            raise _error(404, "rest_no_route")
        values = await request.json() if request.method in ("POST", "PUT") else {}
        if None in (*values.get("billing", {}).values(), *values.get("shipping", {}).values()):
            raise _error(400, "rest_invalid_param")
        if record_id is None:
            if record in _REQUIRED and not values.get(_REQUIRED[record]):
                raise _error(400, "rest_missing_callback_param")
            if record == "refunds" and values.pop("api_refund", True):
                message = "The payment gateway for this order does not exist."
                code = "woocommerce_rest_cannot_create_order_refund"
                raise Refusal(500, {"code": code, "message": message, "data": 500})
            values |= {"parent_id": int(parent)} if parent else {}
            return web.json_response(self.insert(record, values), status=201)
        row = self.find(record, record_id)
        if row is None or (parent and row["parent_id"] != int(parent)):
            raise _error(404, "woocommerce_rest_invalid_id")
        if record == "categories" and not values.get("name", True):
            raise _error(500, "empty_term_name")
        if request.method == "PUT":
            self.update(record, row, values)
        elif request.method == "DELETE" and request.query.get("force") == "true":
            self.tables[record].remove(row)
        elif request.method == "DELETE" and record in ("products", "orders", "coupons"):
            self.update(record, row, {"status": "trash"})
        elif request.method != "GET":
            raise _error(400, "woocommerce_rest_unsupported")
        return row

    def _page(self, record: str, request: web.BaseRequest) -> web.Response:
        query = request.query
        if (size := int(query.get("per_page", 10))) > 100:
            raise _error(400, "rest_invalid_param")
        is_trash = query.get("status") == "trash"
        rows = [row for row in self.tables[record] if (row.get("status") == "trash") == is_trash]
        if record == "products" and "sku" in query:
            rows += self.tables["variations"]
        if record == "variations" and query.get("parent"):
            rows = [row for row in rows if str(row["parent_id"]) == query["parent"]]
        if "include" in query:
            rows = [row for row in rows if str(row["id"]) in query["include"].split(",")]
        if record == "customers" and (role := query.get("role", "customer")) != "all":
            rows = [row for row in rows if row["role"] == role]
        for name in {"sku", "email", "code", "slug"} & set(query):
            rows = [row for row in rows if row.get(name) == query[name]]
        for name, field in (("modified_after", "date_modified_gmt"), ("after", "date_created_gmt")):
            if name in query and record not in ("categories", "customers", "taxes"):
                shift = timedelta(hours=0 if query.get("dates_are_gmt") == "true" else 2)
                after = (datetime.fromisoformat(query[name]) + shift).isoformat()
                rows = [row for row in rows if row[field] > after]
        if query.get("order") != "asc":
            rows.reverse()
        start = (int(query.get("page", 1)) - 1) * size
        if record != "categories":
            start = int(query.get("offset", start))
        total = len(rows)
        if record == "variations" and "sku" in query:
            total += sum(row["sku"] == query["sku"] for row in self.tables["products"])
        totals = {"X-WP-Total": str(total), "X-WP-TotalPages": str(-(-total // size))}
        return web.json_response(rows[start : start + size], headers=totals)

    def delivery(self, webhook: str, secret: str, url: str) -> Delivery:
        body = json_bytes({"id": 7, "date_modified_gmt": now("%Y-%m-%dT%H:%M:%S")})
        headers = {
            "Content-Type": "application/json",
            "X-WC-Webhook-Resource": "order",
            "X-WC-Webhook-Topic": "order.updated",
            "X-WC-Webhook-Signature": hmac_sha256(secret, body, "base64"),
        }
        return Delivery(body, headers)

    def handshake(self, webhook: str, secret: str, url: str) -> Delivery:
        return Delivery(b"webhook_id=12", {"Content-Type": "application/x-www-form-urlencoded"})


PEER = WooCommerce
