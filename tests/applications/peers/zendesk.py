"""Zendesk's Support API. Its exports lack the last minute."""

import re
import time
from email.utils import formatdate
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

_ROUTE = re.compile(
    r"/api/v2/(tickets|users|organizations|groups)(?:/(\d+)(/comments|/identities)?)?"
)
_BLANK: dict[str, Record] = {
    "tickets": {"status": "new", "priority": None, "external_id": None, "tags": []},
    "users": {"active": True, "role": "end-user", "suspended": False, "phone": None},
    "organizations": {"notes": None, "external_id": None},
    "groups": {"deleted": False, "description": ""},
}
_DELETED: dict[str, Record] = {"users": {"active": False}, "groups": {"deleted": True}}
_PAGE_SIZE = 100
_LAG_S = 60


class Zendesk(MockPeer):
    origins = ("https://demo.zendesk.com",)
    answers = {"subdomain": "demo", "client": "molecule"}
    credentials = {"secret": "s3cret"}
    samples = {
        "tickets": Sample(
            lambda n: {
                "external_id": f"case/{n}",
                "subject": f"Problem {n}",
                "comment": {"body": "It does not start."},
            },
            key="external_id",
            change={"subject": "Renamed"},
            count=205,
            create_only=["comment"],
        ),
        "users": Sample(
            lambda n: {"external_id": f"u/{n}", "name": f"User {n}", "email": f"u{n}@example.com"},
            key="external_id",
            change={"name": "Renamed"},
            count=205,
        ),
        "organizations": Sample(
            lambda n: {"name": f"Firm & Co {n}", "notes": "New"},
            key="name",
            change={"notes": "Key account"},
            count=205,
        ),
        "groups": Sample(
            lambda n: {"name": f"Team {n}", "description": "First line"},
            key="name",
            change={"description": "Second line"},
            count=205,
        ),
    }

    def __init__(self) -> None:
        super().__init__()
        self.now_s = time.time() - 86_400
        """The peer's clock, which a test can advance."""
        self.is_patient = True
        """Whether the lag passes before each request, as the shared suite expects."""
        self.loses_response = False
        self.emailed: list[str] = []
        self.further_addresses: list[str] = []
        self._oauth = TokenEndpoint("molecule", "s3cret")
        self._changed_s: dict[int, float] = {}

    def insert(self, record: str, values: Record) -> Record:
        return super().insert(record, _BLANK[record] | values)

    def touch(self, record: str, row: Record) -> None:
        self.now_s += 0.001
        row["updated_at"], self._changed_s[row["id"]] = now(), self.now_s
        if comment := row.pop("comment", None):
            row.setdefault("description", comment["body"])
            self.tables[f"comments/{row['id']}"].append({"id": next(self._numbers), **comment})

    async def seed(self, record: str, values: list[Record]) -> None:
        """Archive some tickets, which leaves them only in the export."""
        for index, one in enumerate(values):
            is_archived = record == "tickets" and index % 3 == 2
            self.insert(record, one | ({"status": "closed"} if is_archived else {}))

    async def _serve(self, request: web.BaseRequest) -> web.StreamResponse:
        if self.is_patient:
            self.now_s = max(self.now_s, max(self._changed_s.values(), default=0) + _LAG_S + 1)
        response = await super()._serve(request)
        response.headers["Date"] = formatdate(self.now_s, usegmt=True)
        return response

    async def handle(self, request: web.BaseRequest) -> Any:
        if request.path == "/oauth/tokens":
            return await self._grant(request)
        if not self._oauth.accepts(request):
            raise Refusal(401, {"error": "invalid_token"})
        if export := re.fullmatch(r"/api/v2/incremental/(tickets|users)/cursor", request.path):
            return self._export(export[1], request)
        if not (route := _ROUTE.fullmatch(request.path)):
            raise Refusal(404, {"error": "InvalidEndpoint"})
        record, record_id, part = route.groups()
        single = record.removesuffix("s")
        if part == "/identities":
            return self._add_address(self.find(record, record_id), await request.json())
        if part:
            return self._page("comments", self.tables[f"comments/{record_id}"], request)
        if record_id is None and request.method == "GET":
            rows = [row for row in self.tables[record] if row.get("active", True)]
            if wanted := request.query.get("external_id"):
                rows = [row for row in rows if row.get("external_id") == wanted]
            return self._page(
                record, [row for row in rows if row.get("status") != "closed"], request
            )
        if record_id is None:
            values = (await request.json())[single]
            if not values.get("comment" if record == "tickets" else "name"):
                raise Refusal(422, {"error": "RecordInvalid"})
            if not values.pop("skip_verify_email", False) and values.get("email"):
                self.emailed.append(values["email"])
            created = {single: self.insert(record, values)}
            if self.loses_response:
                self.loses_response = False
                raise Refusal(504)
            return web.json_response(created, status=201)
        if (row := self.find(record, record_id)) is None:
            raise Refusal(404, {"error": "RecordNotFound"})
        if request.method == "PUT":
            values = (await request.json())[single]
            if row.get("email") and "email" in values:
                self.further_addresses.append(values.pop("email"))
            self.update(record, row, values)
        elif request.method == "DELETE":
            return self._delete(record, row)
        elif request.method != "GET":
            raise Refusal(404, {"error": "InvalidEndpoint"})
        return {single: row}

    def _add_address(self, user: Any, sent: Record) -> web.Response:
        identity = sent["identity"]
        if identity["value"] in (None, user.get("email"), *self.further_addresses):
            raise Refusal(422, {"error": "RecordInvalid"})
        if not identity.get("skip_verify_email"):
            self.emailed.append(identity["value"])
        self.further_addresses.append(user["email"] if identity["primary"] else identity["value"])
        if identity["primary"]:
            self.update("users", user, {"email": identity["value"]})
        return web.json_response({"identity": {"id": next(self._numbers), **identity}}, status=201)

    async def _grant(self, request: web.BaseRequest) -> web.Response:
        sent = await request.json() if request.content_type == "application/json" else {}
        if (sent.get("client_id"), sent.get("client_secret")) != ("molecule", "s3cret"):
            raise Refusal(401, {"error": "invalid_client"})
        if (sent.get("grant_type"), sent.get("scope")) != ("client_credentials", "read write"):
            raise Refusal(400, {"error": "invalid_request"})
        return web.json_response(self._oauth.issue(), status=201)

    def _delete(self, record: str, row: Record) -> web.Response:
        if record in _DELETED:
            self.update(record, row, _DELETED[record])
        else:
            self.tables[record].remove(row)
            self.tables[f"deleted/{record}"].append(self.update(record, row, {"status": "deleted"}))
        return web.json_response({"user": row}) if record == "users" else web.Response(status=204)

    def _page(self, name: str, rows: list[Record], request: web.BaseRequest) -> Record:
        size = min(int(request.query["page[size]"]), _PAGE_SIZE)
        rows = [row for row in rows if row["id"] > int(request.query.get("page[after]", 0))]
        cursor = str(rows[:size][-1]["id"]) if rows else None
        return {name: rows[:size], "meta": {"has_more": len(rows) > size, "after_cursor": cursor}}

    def _export(self, record: str, request: web.BaseRequest) -> Record:
        after = float(request.query.get("cursor") or request.query["start_time"])
        if "cursor" not in request.query and after > self.now_s - _LAG_S:
            raise Refusal(422, {"error": "StartTimeTooRecent"})
        rows = self.tables[record]
        if request.query.get("exclude_deleted") != "true":
            rows = rows + self.tables[f"deleted/{record}"]
        rows = [row for row in rows if after < self._changed_s[row["id"]] <= self.now_s - _LAG_S]
        rows.sort(key=lambda row: self._changed_s[row["id"]])
        cursor = self._changed_s[rows[:_PAGE_SIZE][-1]["id"]] if rows else after
        return {
            record: rows[:_PAGE_SIZE],
            "after_cursor": str(cursor),
            "after_url": f"{self.url}{request.path}?cursor={cursor}",
            "end_of_stream": len(rows) <= _PAGE_SIZE,
        }

    def delivery(self, webhook: str, secret: str, url: str) -> Delivery:
        body, signed_at = json_bytes({"ticket": 7}), now()
        headers = {
            "Content-Type": "application/json",
            "X-Zendesk-Webhook-Signature": hmac_sha256(secret, signed_at.encode() + body, "base64"),
            "X-Zendesk-Webhook-Signature-Timestamp": signed_at,
        }
        return Delivery(body, headers)


PEER = Zendesk
