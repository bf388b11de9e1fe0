"""Jira Cloud's REST API 3. A wrong token is not refused: its request is treated as anonymous."""

import re
import time

from aiohttp import web

from tests.applications.mock_peer import MockPeer, Refusal, basic_login
from tests.applications.peer import Sample

PAGE_MAX = 10  # Smaller than the vendor's, to keep the tests short.
JQL = re.compile(r'project = "((?:[^"\\]|\\.)*)"(?: AND updated >= (\d+))? ORDER BY key')
LISTS = {
    "issue/OPS-1/comment": ("comments", "comments"),
    "issue/OPS-1/worklog": ("worklogs", "worklogs"),
    "project/OPS/component": ("components", "values"),
    "project/search": ("projects", "values"),
}
ITEMS = {
    "issue": "issues",
    "issue/OPS-1/comment": "comments",
    "issue/OPS-1/worklog": "worklogs",
    "component": "components",
    "project": "projects",
}


def error(status, message):
    return Refusal(status, {"errorMessages": [message], "errors": {}})


def document(text):
    paragraph = {"type": "paragraph", "content": [{"type": "text", "text": text}]}
    return {"type": "doc", "version": 1, "content": [paragraph]}


class Jira(MockPeer):
    origins = ("https://demo.atlassian.net", "https://api.atlassian.com")
    answers = {"address": "https://demo.atlassian.net", "email": "bot@example.com"}
    credentials = {"token": "t0ken"}
    gateway = ""
    """The path before the API, which a token with scopes needs."""
    samples = {
        "issues": Sample(
            lambda n: {
                "fields": {
                    "summary": f"Issue {n}",
                    "duedate": "2026-03-01",
                    "issuetype": {"name": "Task"},
                }
            },
            key="fields.summary",
            change={"fields": {"duedate": "2026-04-01"}},
            count=25,
            params={"project": "OPS"},
        ),
        "comments": Sample(
            lambda n: {
                "body": document("Hello"),
                "visibility": {"type": "group", "value": f"g{n}"},
            },
            key="visibility.value",
            change={"visibility": {"type": "role"}},
            count=25,
            params={"issue": "OPS-1"},
        ),
        "worklogs": Sample(
            lambda n: {
                "started": f"2026-03-01T{n // 60 % 24:02}:{n % 60:02}:00.000+0000",
                "timeSpentSeconds": 600,
            },
            key="started",
            change={"timeSpentSeconds": 1200},
            count=25,
            params={"issue": "OPS-1"},
        ),
        "components": Sample(
            lambda n: {"name": f"Component {n}", "description": "Old"},
            key="name",
            change={"description": "New"},
            count=25,
            params={"project": "OPS"},
        ),
        "projects": Sample(
            lambda n: {"key": f"P{n}", "name": f"Project {n}"},
            key="key",
            change={"name": "Renamed"},
            count=25,
        ),
    }

    def __init__(self):
        super().__init__()
        self.changed_ms = {}
        self.unindexed = set()
        """The IDs of the issues that the search does not show yet."""
        self.insert("projects", {"key": "OPS", "name": "Operations"})
        self.insert("issues", self.samples["issues"].values(-1) | {"key": "OPS-1"})

    def new_id(self, record, number):
        return str(number)

    def touch(self, record, row):
        self.changed_ms[row["id"]] = time.time() * 1000
        if record == "issues":
            row.setdefault("key", f"OPS-{row['id']}")

    async def handle(self, request):
        path = request.path.removeprefix(f"{self.gateway}/rest/api/3/")
        if path.startswith("/"):
            raise error(401, "The token is not valid at this address")
        if basic_login(request) != ("bot@example.com", "t0ken"):
            response = self.anonymous(request, path)
            response.headers["X-Seraph-LoginReason"] = "AUTHENTICATED_FAILED"
            return response
        if path == "search/jql":
            return self.search(request.query, self.tables["issues"])
        if path == "myself":
            return {"accountId": "1"}
        if path == "issue/OPS-1/transitions":
            return await self.transition(request)
        if path in LISTS and request.method == "GET":
            record, name = LISTS[path]
            rows, start = self.tables[record], int(request.query.get("startAt", 0))
            size = min(int(request.query.get("maxResults", 50)), PAGE_MAX)
            return {"startAt": start, "total": len(rows), name: rows[start : start + size]}
        if request.method == "POST":
            return web.json_response(self.create(ITEMS[path], await request.json()), status=201)
        return await self.item(request, *path.rsplit("/", 1))

    def anonymous(self, request, path):
        if path == "search/jql":
            return web.json_response(self.search(request.query, []))
        if path == "project/search":
            return web.json_response({"startAt": 0, "total": 0, "isLast": True, "values": []})
        return error(401 if path == "myself" else 404, "No access").response

    def create(self, record, values):
        if record == "issues" and values["fields"].get("project") != {"key": "OPS"}:
            raise error(400, "Specify a valid project ID or key")
        if record == "components" and values.get("project") != "OPS":
            raise error(400, "Specify a valid project key")
        row = self.insert(record, values)
        return {"id": row["id"], "key": row["key"]} if record == "issues" else row

    async def item(self, request, collection, record_id):
        record = ITEMS[collection]
        if (row := self.find(record, record_id)) is None:
            raise error(404, "It does not exist, or you may not see it")
        if request.method == "DELETE":
            self.tables[record].remove(row)
            return web.Response(status=204)
        if request.method != "GET":
            assert request.method == "PUT"
            self.update(record, row, await request.json())
            if record == "issues" and request.query.get("returnIssue") != "true":
                return web.Response(status=204)
        return row

    async def transition(self, request):
        if request.method == "GET":
            return {"transitions": [{"id": "31", "name": "Done"}]}
        if (await request.json())["transition"] != {"id": "31"}:
            raise error(400, "The transition is not valid")
        self.update("issues", self.tables["issues"][0], {"fields": {"status": {"name": "Done"}}})
        return web.Response(status=204)

    def search(self, query, rows):
        if not (jql := JQL.fullmatch(query["jql"])):
            raise error(400, "The query is unbounded or malformed")
        since = int(jql[2] or 0)
        rows = [row for row in rows if jql[1] == "OPS" and self.changed_ms[row["id"]] >= since]
        rows = [row for row in rows if row["id"] not in self.unindexed]
        start = int(query.get("nextPageToken", "at-0").removeprefix("at-"))
        end = start + min(int(query.get("maxResults", 50)), PAGE_MAX)
        issues = [row if "fields" in query else {"id": row["id"]} for row in rows[start:end]]
        following = {"nextPageToken": f"at-{end}"} if end < len(rows) else {}
        return {"issues": issues, "isLast": not following, **following}


PEER = Jira
