"""Shopify's GraphQL Admin API 2026-10, for requests without named fragments."""

import json
import re
from datetime import UTC, datetime, timedelta
from typing import Any

from aiohttp import web

from tests.applications.mock_peer import (
    MockPeer,
    Refusal,
    TokenEndpoint,
    hmac_sha256,
    json_bytes,
    now,
)
from tests.applications.peer import Delivery, Record, Sample

_TYPES = {
    "product": "products",
    "productVariant": "variants",
    "customer": "customers",
    "order": "orders",
    "location": "locations",
    "inventoryLevel": "stock_levels",
}
_INPUTS = {"productCreate": "product", "productUpdate": "product", "orderCreate": "order"}
_CLOSED: dict[str, Record] = {
    "products": {"status": "ARCHIVED"},
    "orders": {"closed": True},
    "locations": {"isActive": False},
}
_DIRECTIVE = " @idempotent(key: $key)"
_TOKEN = re.compile(r"\([^)]*\)|\w+:?|[{}]")
_FRAGMENT = re.compile(r"\.\.\. on \w+ \{( \w+ \{[^{}]*\} )\}")
_PARTS = {
    "refund": "refunds",
    "fulfillment": "fulfillments",
    "fulfillmentOrder": "fulfillmentOrders",
}
_ORDER_UPDATES = {"id", "email", "phone", "note", "poNumber", "tags", "shippingAddress"}
_KEYED = ("refundCreate", "inventorySetQuantities")
LOCATION = "gid://shopify/Location/1"
PRODUCT = "gid://shopify/Product/7"


def _parse(tokens: list[str], variables: Record) -> dict[str, tuple[str, Record, Any]]:
    """Consume a selection, and return each field's name, arguments and own selection by alias."""
    fields: dict[str, tuple[str, Record, Any]] = {}
    while (alias := tokens.pop(0)) != "}":
        name = tokens.pop(0) if alias.endswith(":") else alias
        arguments: Record = {}
        if tokens[0][0] == "(":
            for key, text in re.findall(r"(\w+): (\$?\w+)", tokens.pop(0)):
                arguments[key] = variables.get(text[1:]) if text[0] == "$" else text
        has_selection = tokens[0] == "{" and tokens.pop(0)
        inner = _parse(tokens, variables) if has_selection else None
        fields[alias.removesuffix(":")] = name, arguments, inner
    return fields


def _select(value: Any, fields: Any) -> Any:
    if fields is None or value is None:
        return value
    if isinstance(value, list):
        return [_select(one, fields) for one in value]
    selected = {}
    for alias, (name, arguments, inner) in fields.items():
        field = value.get(name)
        selected[alias] = _select(_page(field, arguments) if "first" in arguments else field, inner)
    return selected


def _page(rows: list[Record], arguments: Record) -> Record:
    if (size := int(arguments["first"])) > 250:
        raise Refusal(200, {"errors": [{"message": "first is at most 250"}]})
    # Shopify does not document how a list ends at the limit, so the peer takes the worst case.
    start, rows = int(arguments.get("after") or 0), rows[:25_000]
    info = {"hasNextPage": start + size < len(rows), "endCursor": str(start + size)}
    return {"nodes": rows[start : start + size], "pageInfo": info}


def _refused(message: str, code: str = "INVALID") -> Record:
    return {"userErrors": [{"field": None, "message": message, "code": code}]}


def _level(row: Record) -> Record:
    return {
        "id": row["id"],
        "item": {"id": row["inventoryItemId"], "sku": row["sku"]},
        "location": {"id": LOCATION},
        "quantities": [{"name": x, "quantity": row["available"]} for x in ("available", "on_hand")],
    }


class Shopify(MockPeer):
    origins = ("https://demo.myshopify.com",)
    answers = {"shop": "demo", "client": "app-1"}
    credentials = {"secret": "s3cret"}
    samples = {
        "products": Sample(
            lambda n: {"title": f"Lamp {n}", "handle": f"lamp-{n}", "vendor": "Nord"},
            key="handle",
            change={"title": "Renamed"},
            count=205,
        ),
        "variants": Sample(
            lambda n: {
                "barcode": f"400{n}",
                "price": "19.90",
                "inventoryItem": {"sku": f"L-{n}"},
                "product": {"id": PRODUCT},
            },
            key="inventoryItem.sku",
            change={"price": "24.50"},
            count=205,
        ),
        "customers": Sample(
            lambda n: {"email": f"c+{n}@example.com", "firstName": "Åse", "lastName": "Berg"},
            key="email",
            change={"lastName": "Dahl"},
            count=205,
        ),
        "orders": Sample(
            lambda n: {
                "poNumber": f"PO-{n}",
                "note": "Ring twice",
                "lineItems": [{"title": "Lamp", "quantity": 2}],
            },
            key="poNumber",
            change={"note": "Leave at the door"},
            count=105,
            create_only=["lineItems"],
        ),
        "stock_levels": Sample(
            lambda n: {"sku": f"L-{n}", "available": 5},
            key="sku",
            change={"available": 3},
            count=205,
            params={"location": LOCATION},
        ),
        "locations": Sample(
            lambda n: {"name": f"Depot {n}", "address": {"city": "Oslo"}},
            key="name",
            change={"address": {"city": "Bergen"}},
            count=205,
        ),
    }
    scopes: tuple[str, ...] = ("read_orders", "read_all_orders")
    throttled = 0
    """The number of further requests that exceed the cost limit."""

    def __init__(self) -> None:
        super().__init__()
        self._oauth = TokenEndpoint("app-1", "s3cret")
        self._results: dict[str, Record] = {}

    def new_id(self, record: str, number: int) -> str:
        name = next(name for name, table in _TYPES.items() if table == record)
        return f"gid://shopify/{name[0].upper()}{name[1:]}/{number}"

    def touch(self, record: str, row: Record) -> None:
        row["updatedAt"] = now()
        if record == "variants":
            row.setdefault("product", {"id": PRODUCT})
        if record == "stock_levels":
            row.setdefault("inventoryItemId", row["id"].replace("Level", "Item"))
        if record == "products":
            row.setdefault("status", "ACTIVE")

    async def seed(self, record: str, values: list[Record]) -> None:
        for index, one in enumerate(values):
            self.insert(record, one | (_CLOSED.get(record, {}) if index % 3 == 2 else {}))

    async def handle(self, request: web.BaseRequest) -> Record:
        if request.path == "/admin/oauth/access_token" and "client_id" in await request.post():
            return await self._oauth.grant(request)
        if request.headers.get("X-Shopify-Access-Token") not in self._oauth.tokens:
            raise Refusal(401, {"errors": "The access token is invalid"})
        if (request.method, request.path) != ("POST", "/admin/api/2026-10/graphql.json"):
            raise Refusal(404, {"errors": "Not Found"})
        if self.throttled:
            self.throttled -= 1
            return {"errors": [{"message": "Throttled", "extensions": {"code": "THROTTLED"}}]}
        sent = await request.json()
        tokens = _TOKEN.findall(_FRAGMENT.sub(r"\1", sent["query"].replace(_DIRECTIVE, "")))
        fields = _parse(tokens[tokens.index("{") + 1 :], sent.get("variables", {}))
        resolve = self._mutate if tokens[0] == "mutation" else self._read
        key = sent["variables"].get("key") if _DIRECTIVE in sent["query"] else None
        if not key and any(name in _KEYED for name, _, _ in fields.values()):
            return {"errors": [{"message": "This mutation needs an idempotency key"}]}
        roots = self._results.get(key) or {
            name: resolve(name, arguments) for name, arguments, _ in fields.values()
        }
        if key:
            self._results[key] = roots
        return {"data": _select(roots, fields)}

    def _visible(self, record: str) -> list[Record]:
        if record != "orders" or "read_all_orders" in self.scopes:
            return self.tables[record]
        oldest = (datetime.now(UTC) - timedelta(days=60)).isoformat()
        return [row for row in self.tables[record] if row.get("createdAt", now()) >= oldest]

    def _read(self, name: str, arguments: Record) -> Any:
        if name == "shop":
            return {"name": "Demo"}
        if (name, arguments.get("id")) == ("location", LOCATION):
            return {"inventoryLevels": list(map(_level, self.tables["stock_levels"]))}
        if name in _PARTS:
            rows = [x for order in self.tables["orders"] for x in order.get(_PARTS[name], ())]
            return next((row for row in rows if row["id"] == arguments["id"]), None)
        if name in _TYPES:
            row = next((x for x in self._visible(_TYPES[name]) if x["id"] == arguments["id"]), None)
            return _level(row) if row and name == "inventoryLevel" else row
        if name == "productByIdentifier":
            handle = arguments["identifier"]["handle"]
            return next((x for x in self.tables["products"] if x.get("handle") == handle), None)
        if name == "currentAppInstallation":
            return {"accessScopes": [{"handle": one} for one in self.scopes]}
        if name.endswith("Count"):
            rows = self._read(name.removesuffix("Count"), arguments)
            return {"count": min(len(rows), int(arguments.get("limit", 10_000)))}
        rows, search = self._visible(_TYPES[name.removesuffix("s")]), arguments.get("query") or ""
        if name == "products":
            statuses = re.search(r"status:([\w,]+)", search)
            wanted = statuses[1].split(",") if statuses else ["active"]
            rows = [row for row in rows if row["status"].lower() in wanted]
        if name == "locations" and arguments.get("includeInactive") != "true":
            rows = [row for row in rows if row.get("isActive", True)]
        for event, since in re.findall(r"(created|updated)_at:>=?'([^']+)'", search):
            rows = [row for row in rows if row[f"{event}At"] >= since]
        if term := re.fullmatch(r'(sku|email):(".*")', search):
            # A search also finds longer values.
            field, start = term[1], json.loads(term[2])
            rows = [
                x for x in rows if (x.get("inventoryItem", x).get(field) or "").startswith(start)
            ]
        return rows

    def _set_stock(self, sent: Record) -> Record:
        (one,) = sent["quantities"]
        rows = (x for x in self.tables["stock_levels"] if one["locationId"] == LOCATION)
        if not (
            row := next((x for x in rows if x["inventoryItemId"] == one["inventoryItemId"]), None)
        ):
            return _refused("The location does not stock the item")
        if one["changeFromQuantity"] not in (None, row["available"]):
            return _refused("The quantity has changed", "CHANGE_FROM_QUANTITY_STALE")
        self.update("stock_levels", row, {sent["name"]: one["quantity"]})
        return {"userErrors": []}

    def _fulfill(self, sent: Record) -> Record:
        (part,) = sent["lineItemsByFulfillmentOrder"]
        wanted = self._read("fulfillmentOrder", {"id": part["fulfillmentOrderId"]})
        order = next(x for x in self.tables["orders"] if wanted in x.get("fulfillmentOrders", ()))
        remaining = {line["id"]: line["remainingQuantity"] for line in wanted["lineItems"]}
        shipped = {x["id"]: x["quantity"] for x in part.get("fulfillmentOrderLineItems") or ()}
        lines = []
        for line in wanted["lineItems"]:
            if quantity := (shipped or remaining).get(line["id"]):
                line["remainingQuantity"] -= quantity
                lines.append({"quantity": quantity, "lineItem": {"sku": line["sku"]}})
        new = {
            "id": f"gid://shopify/Fulfillment/{next(self._numbers)}",
            "fulfillmentLineItems": lines,
        }
        order.setdefault("fulfillments", []).append(
            new | {"trackingInfo": [sent.get("trackingInfo")]}
        )
        return {"fulfillment": order["fulfillments"][-1], "userErrors": []}

    def _settle(self, name: str, sent: Record) -> Record:
        if (order := self.find("orders", sent.get("orderId") or sent["id"])) is None:
            return _refused("The order does not exist") | {
                "orderCancelUserErrors": [{"message": "No"}]
            }
        if name == "orderCancel":
            self.update("orders", order, {"cancelledAt": now(), "cancelReason": sent["reason"]})
            return {
                "job": {"id": "gid://shopify/Job/1", "done": False},
                "orderCancelUserErrors": [],
            }
        if name == "orderMarkAsPaid":
            paid = self.update("orders", order, {"displayFinancialStatus": "PAID"})
            return {"order": paid, "userErrors": []}
        for one in sent["transactions"]:
            assert (one["orderId"], one["kind"]) == (order["id"], "REFUND")
            money = {"shopMoney": {"amount": str(one["amount"])}}
            order.setdefault("transactions", []).append({"kind": "REFUND", "amountSet": money})
        refund = {"id": f"gid://shopify/Refund/{next(self._numbers)}", "refundShippingLines": []}
        refund["transactions"] = order.get("transactions", [])[-len(sent["transactions"]) :]
        order.setdefault("refunds", []).append(
            refund | {"refundLineItems": sent.get("refundLineItems", [])}
        )
        return {"refund": refund, "userErrors": []}

    def _mutate(self, name: str, arguments: Record) -> Record:
        if name == "inventorySetQuantities":
            return self._set_stock(arguments["input"])
        if name == "fulfillmentCreate":
            return self._fulfill(arguments["fulfillment"])
        if name in ("refundCreate", "orderMarkAsPaid", "orderCancel"):
            return self._settle(name, arguments.get("input", arguments))
        if name.startswith("productVariantsBulk"):
            (values,) = arguments["variants"]
            assert "product" not in values
            if name.endswith("Create") and arguments["productId"] == PRODUCT:
                return {"productVariants": [self.insert("variants", values)], "userErrors": []}
            if arguments["productId"] != PRODUCT or not (
                row := self.find("variants", values.get("id"))
            ):
                return _refused("The variant does not exist")
            return {"productVariants": [self.update("variants", row, values)], "userErrors": []}
        return self._write(name, arguments)

    def _write(self, name: str, arguments: Record) -> Record:
        kind, action = name[:-6], name[-6:]
        record, values = _TYPES[kind], arguments[_INPUTS.get(name, "input")]
        if action == "Create":
            if not values.get({"product": "title", "order": "lineItems"}.get(kind, "email")):
                return _refused("A required value is blank")
            return {kind: self.insert(record, values), "userErrors": []}
        if (row := self.find(record, values["id"])) is None:
            return _refused(f"The {kind} does not exist")
        if action == "Delete":
            self.tables[record].remove(row)
            return {f"deleted{kind.title()}Id": row["id"], "userErrors": []}
        if kind == "order" and (unknown := values.keys() - _ORDER_UPDATES):
            raise Refusal(200, {"errors": [{"message": f"OrderInput has no {min(unknown)}"}]})
        if "shippingAddress" in values:
            row.pop("shippingAddress", None)
        return {kind: self.update(record, row, values), "userErrors": []}

    def delivery(self, webhook: str, secret: str, url: str) -> Delivery:
        body = json_bytes({"id": 7, "updated_at": "2026-03-01T05:00:00-05:00"})
        headers = {
            "Content-Type": "application/json",
            "X-Shopify-Topic": "orders/updated",
            "X-Shopify-Event-Id": "e-1",
            "X-Shopify-Webhook-Id": "w-1",
            "X-Shopify-Hmac-Sha256": hmac_sha256(secret, body, "base64"),
        }
        return Delivery(body, headers)


PEER = Shopify
