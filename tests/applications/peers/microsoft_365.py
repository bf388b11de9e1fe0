"""A mock of Microsoft Graph, with one SharePoint list and a directory."""

from aiohttp import web

from tests.applications.microsoft_peer import (
    LOGIN,
    TENANT,
    MicrosoftPeer,
    Subscriptions,
    error,
    selected,
)
from tests.applications.peer import Sample

_ORIGIN = "https://graph.microsoft.com"
SITE = "example.sharepoint.com,1f0c,77ab"
_COLUMNS = {"Title", "Color", "Quantity"}
_REQUIRED = {
    "users": {
        "accountEnabled",
        "displayName",
        "mailNickname",
        "userPrincipalName",
        "passwordProfile",
    },
    "groups": {"displayName", "mailEnabled", "mailNickname", "securityEnabled"},
}


class Microsoft365(Subscriptions, MicrosoftPeer):
    origins = (_ORIGIN, LOGIN)
    answers = {"tenant": TENANT, "client": "app-1"}
    root, scope = "/v1.0", f"{_ORIGIN}/.default"
    samples = {
        "list_items": Sample(
            lambda n: {"Title": f"Part {n}", "Color": "Red", "Quantity": n},
            key="Title",
            change={"Color": "Green"},
            count=25,
            params={"site": SITE, "list": "parts"},
        ),
        "users": Sample(
            lambda n: {
                "userPrincipalName": f"o'neill{n}@example.com",
                "displayName": f"User {n}",
                "mailNickname": f"user{n}",
                "accountEnabled": n % 2 == 0,
                "passwordProfile": {"password": "a-test-only-password"},
            },
            key="userPrincipalName",
            change={"department": "Sales"},
            count=25,
            create_only=["passwordProfile"],
        ),
        "groups": Sample(
            lambda n: {
                "displayName": f"Ada's team {n}",
                "mailNickname": f"team{n}",
                "mailEnabled": False,
                "securityEnabled": True,
            },
            key="displayName",
            change={"description": "Buyers"},
            count=25,
        ),
    }

    def __init__(self):
        super().__init__()
        self.subscription = {"id": "s1", "expirationDateTime": "2026-03-01T10:00:00Z"}
        self.late_reads = 0
        """How often a written user or group is read as it was before the write."""
        self._former = {}

    def new_id(self, record, number):
        return str(number) if record == "list_items" else super().new_id(record, number)

    def touch(self, record, row):
        row.pop("passwordProfile", None)
        if record == "list_items":
            row["_etag"] = f'"{row["id"]},{next(self.versions)}"'

    async def api(self, request, path):
        match path.split("/"):
            case ["sites", "root"] | ["sites", "example.sharepoint.com:", "sites", "shop"]:
                return {"id": SITE}
            case ["sites", site, "lists"] if site == SITE:
                return self.page(request, [{"id": "parts"}])
            case ["sites", site, "lists", "parts", "items", *rest] if site == SITE:
                return await self._items(request, *rest)
            case ["groups", group, "members"]:
                self.existing("groups", group)
                return self.page(request, self.tables["users"])
            case [("users" | "groups") as record, *rest]:
                return await self._directory(request, record, *rest)
            case ["subscriptions", "s1"] if request.method == "PATCH":
                self.subscription |= await request.json()
                return self.subscription
        raise error(404, "itemNotFound")

    async def _items(self, request, item_id="", part=""):
        def shown(row):
            item = {"id": row["id"], "eTag": row["_etag"]}
            return item | ({"fields": _columns(row)} if "expand" in request.query else {})

        if not item_id and request.method == "GET":
            return self.page(request, list(map(shown, self.tables["list_items"])))
        if not item_id:
            row = self.insert("list_items", _checked((await request.json())["fields"]))
            return web.json_response(shown(row), status=201)
        row = self.existing("list_items", item_id)
        if request.method == "GET":
            return shown(row)
        if (request.method, part) != ("PATCH", "fields"):
            raise error(400, "invalidRequest")
        if request.headers.get("If-Match", row["_etag"]) != row["_etag"]:
            raise error(412, "resourceModified")
        return _columns(self.update("list_items", row, _checked(await request.json())))

    async def _directory(self, request, record, record_id=""):
        if request.method == "GET":
            # Only some properties are returned by default.
            if "$select" not in request.query:
                raise error(400, "BadRequest", "the mock needs $select")
            if former := self._former.get(record_id):
                if (row := former.pop()) is None:
                    raise error(404, "Request_ResourceNotFound")
                return selected(request, row)
            if record_id:
                return selected(request, self.existing(record, record_id))
            return self.page(request, self.tables[record])
        values = await request.json()
        if request.method == "PATCH":
            row = self.existing(record, record_id)
            self._former[record_id] = [dict(row)] * self.late_reads
            self.update(record, row, values)
            return web.Response(status=204)
        if missing := _REQUIRED[record] - values.keys():
            raise error(400, "Request_BadRequest", f"missing: {missing}")
        row = self.insert(record, values)
        self._former[row["id"]] = [None] * self.late_reads
        return web.json_response({name: row[name] for name in ("id", "displayName")}, status=201)


def _columns(row):
    shown = {*_COLUMNS, "id"}
    return {name: value for name, value in row.items() if name in shown and value is not None}


def _checked(values):
    if unknown := values.keys() - _COLUMNS:
        raise error(400, "invalidRequest", f"unknown columns: {unknown}")
    return values


PEER = Microsoft365
