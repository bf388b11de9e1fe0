"""The parts that the mocks of Microsoft's services share: Entra ID, OData lists and webhooks."""

import itertools
import json
import operator
import re
import uuid
from abc import abstractmethod
from typing import Any, Final

from aiohttp import web

from tests.applications.mock_peer import MockPeer, Refusal, TokenEndpoint, json_bytes
from tests.applications.peer import Delivery, Record

LOGIN: Final = "https://login.microsoftonline.com"
TENANT: Final = "example.onmicrosoft.com"
PAGE_SIZE: Final = 10
"""A service may return smaller pages than the client prefers, which keeps the tests short."""
_COMPARISON: Final = re.compile(r"(\w+) (eq|gt|ge) ('(?:[^']|'')*'|[\w:.+-]+)")
_PREFIX: Final = re.compile(r"startswith\((\w+), ?'([^']*)'\)")
_UNQUOTED: Final = re.compile(r"[0-9a-f-]{36}|\d{4}-\d\d-\d\dT.*")


def error(status: int, code: str, message: str = "refused") -> Refusal:
    return Refusal(status, {"error": {"code": code, "message": message}})


class MicrosoftPeer(MockPeer):
    """An API below `root` that needs a token for `scope`."""

    root: str
    scope: str

    def __init__(self) -> None:
        super().__init__()
        self.credentials = {"secret": "s3cret"}
        self.oauth = TokenEndpoint("app-1", "s3cret")
        self.versions = itertools.count(1)

    @abstractmethod
    async def api(self, request: web.BaseRequest, path: str) -> Any:
        """Answer an authenticated request. `path` is below `root`."""

    def new_id(self, record: str, number: int) -> Any:
        return str(uuid.uuid5(uuid.NAMESPACE_OID, str(number)))

    async def handle(self, request: web.BaseRequest) -> Any:
        if request.path == f"/{TENANT}/oauth2/v2.0/token":
            return await self.oauth.grant(request, scope=self.scope)
        if not self.oauth.accepts(request):
            raise error(401, "Unauthorized")
        if not request.path.startswith(f"{self.root}/"):
            raise error(404, "NotFound")
        return await self.api(request, request.path.removeprefix(f"{self.root}/"))

    def existing(self, record: str, record_id: str) -> Record:
        if (row := self.find(record, record_id)) is None:
            raise error(404, "NotFound")
        return row

    def page(self, request: web.BaseRequest, rows: list[Record]) -> Record:
        """Apply the query options, and link to the next page."""
        query = request.query
        if condition := query.get("$filter"):
            rows = [row for row in rows if _matches(condition, row)]
        if order := query.get("$orderby"):
            name, _, direction = order.partition(" ")
            rows = sorted(rows, key=operator.itemgetter(name), reverse=direction == "desc")
        page: Record = {"@odata.count": len(rows)} if query.get("$count") == "true" else {}
        rows, start = rows[: int(query.get("$top", len(rows)))], int(query.get("$skiptoken", 0))
        page["value"] = [selected(request, row) for row in rows[start : start + PAGE_SIZE]]
        if start + PAGE_SIZE < len(rows):
            link = request.rel_url.update_query({"$skiptoken": start + PAGE_SIZE})
            page["@odata.nextLink"] = f"{self.url}{link}"
        return page


class Subscriptions:
    """The webhooks of Microsoft Graph and Business Central."""

    def delivery(self, webhook: str, secret: str, url: str) -> Delivery:
        change = {"subscriptionId": "s1", "clientState": secret, "changeType": "updated"}
        body = {"value": [change | {"resource": "first"}, change | {"resource": "second"}]}
        return Delivery(json_bytes(body), {"Content-Type": "application/json"})

    def handshake(self, webhook: str, secret: str, url: str) -> Delivery:
        token = "Validation: a+b & c"
        headers = {"Content-Type": "text/plain; charset=utf-8"}
        return Delivery(headers=headers, query={"validationToken": token}, reply=token.encode())


def selected(request: web.BaseRequest, row: Record) -> Record:
    if "$select" not in request.query:
        return row
    annotations = {name: value for name, value in row.items() if name.startswith("@")}
    return annotations | {name: row.get(name) for name in request.query["$select"].split(",")}


def _matches(condition: str, row: Record) -> bool:
    def compared(match: re.Match[str]) -> str:
        name, how, literal = match.groups()
        if literal.startswith("'"):
            value = literal[1:-1].replace("''", "'")
            if name.endswith(("id", "DateTime")):
                raise error(400, "BadRequest", f"{name} is no string")
        else:
            value = literal if _UNQUOTED.fullmatch(literal) else json.loads(literal)
        return str(int(row.get(name) is not None and getattr(operator, how)(row[name], value)))

    text = _PREFIX.sub(lambda call: str(int(row.get(call[1], "").startswith(call[2]))), condition)
    text = _COMPARISON.sub(compared, text)
    while text not in ("0", "1"):
        shorter = re.sub(r"\(([01])\)", r"\1", text)
        if shorter == text:
            shorter = re.sub(r"([01]) and ([01])", lambda both: min(both.groups()), text)
        if shorter == text:
            shorter = re.sub(r"([01]) or ([01])", lambda both: max(both.groups()), text)
        if shorter == text:
            raise error(400, "BadRequest", f"invalid filter: {condition}")
        text = shorter
    return text == "1"
