"""ServiceNow's Table API: all values are strings, and access rules hide rows after paging."""

import re

from aiohttp import web

from tests.applications.mock_peer import MockPeer, Refusal, basic_login, now
from tests.applications.peer import Sample

PAGE_MAX = 10  # Smaller than the vendor's, to keep the tests short.
TABLES = {
    "incident": "incidents",
    "problem": "problems",
    "sys_user": "users",
    "cmdb_ci": "configuration_items",
    "u_locker": "rows",
}
REFERENCES = ("assigned_to", "company")
TASKS = Sample(
    lambda n: {"correlation_id": f"a^ORb {n}", "short_description": "Old", "assigned_to": "f" * 32},
    key="correlation_id",
    change={"short_description": "New"},
    count=25,
    id="sys_id",
)


def error(status, message):
    return Refusal(status, {"error": {"message": message}, "status": "failure"})


def sample(key, other, **params):
    return Sample(
        lambda n: {key: f"key-{n}", other: "Old"},
        key=key,
        change={other: "New"},
        count=25,
        id="sys_id",
        params=params,
    )


class ServiceNow(MockPeer):
    origins = ("https://demo.service-now.com",)
    answers = {"address": "https://demo.service-now.com", "user": "molecule"}
    credentials = {"password": "s3cret"}
    samples = {
        "incidents": TASKS,
        "problems": TASKS,
        "users": sample("user_name", "first_name"),
        "configuration_items": sample("serial_number", "name"),
        "rows": sample("u_code", "u_floor", table="u_locker"),
    }

    def __init__(self):
        super().__init__()
        self.hidden = [{"sys_id": f"{1002:031x}", "sys_updated_on": "9999"}]
        """Rows that every table has, and that the user may not read."""
        self.cancelled_pages = 0
        """The number of further pages that exceed the time limit after their first row."""

    def new_id(self, record, number):
        return f"{number:031x}0"

    def touch(self, record, row):
        row["sys_updated_on"] = now("%Y-%m-%d %H:%M:%S")
        row.setdefault("description", "")

    async def handle(self, request):
        if basic_login(request) != ("molecule", "s3cret"):
            raise error(401, "User Not Authenticated")
        path = re.fullmatch(r"/api/now/(?:v2/)?table/(\w+)(?:/(\w+))?", request.path)
        if not path or path[1] not in TABLES:
            raise error(400, "Invalid table")
        record = TABLES[path[1]]
        row = self.find(record, path[2])
        if path[2] and row is None:
            raise error(404, "No Record found")
        if request.method == "DELETE":
            self.tables[record].remove(row)
            return web.Response(status=204)
        if request.method == "GET":
            return {"result": self.shown(row, request)} if row else self.page(record, request)
        # Only the empty string clears a field.
        values = {k: str(v) for k, v in (await request.json()).items() if v is not None}
        written = self.update(record, row, values) if row else self.insert(record, values)
        body = {"result": self.shown(written, request)}
        return web.json_response(body, status=200 if row else 201)

    def shown(self, row, request):
        if request.query.get("sysparm_exclude_reference_link") == "true":
            return row
        return row | {k: {"link": self.url, "value": row[k]} for k in REFERENCES if row.get(k)}

    def page(self, record, request):
        rows = [*reversed(self.tables[record]), *self.hidden]
        for term in re.findall(r"(?:\^\^|[^^])+", request.query.get("sysparm_query", "")):
            assert "=javascript:" not in term, "the instance would run this value as a script"
            name, _, value = term.replace("^^", "^").partition("=")
            if name == "ORDERBYsys_id":
                rows.sort(key=lambda row: row["sys_id"])
            elif name == "sys_updated_on>":
                rows = [row for row in rows if row["sys_updated_on"] >= value]
            elif any(name in row for row in self.tables[record]):  # Other terms are ignored.
                rows = [row for row in rows if row.get(name) == value]
        start = int(request.query.get("sysparm_offset", 0))
        end = start + min(int(request.query.get("sysparm_limit", 10_000)), PAGE_MAX)
        headers = {"X-Total-Count": str(len(rows))}
        if end < len(rows):
            following = request.rel_url.update_query(sysparm_offset=end)
            headers["Link"] = f'<{self.url}{following}>;rel="next"'
        result = [self.shown(row, request) for row in rows[start:end] if row not in self.hidden]
        body = {"result": result}
        if self.cancelled_pages and len(result) > 1:
            self.cancelled_pages -= 1
            body = {
                "result": [result[0], ""],
                "error": {"message": "Too slow"},
                "status": "failure",
            }
        return web.json_response(body, headers=headers)


PEER = ServiceNow
