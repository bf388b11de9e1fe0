"""A list of changes follows the fields that change without a record's change time."""

import json

import pytest

from molecule.definition.imported import catalog
from tests.connectors.profiles import desk

ODOO, TRYTON = (catalog.content(name).decode() for name in ("odoo", "tryton"))
FIELDS = {
    "name": {"type": "char", "store": True},
    "qty_available": {"type": "float", "store": False},
    "x_score": {"type": "float", "store": False},
    "write_date": {"type": "datetime", "store": True},
    "id": {"type": "integer", "store": True},
}
pytestmark = pytest.mark.slow
LIST = "type: app.products.list, fields: [name, qty_available, x_score, write_date]"
SINCE = "since: '2026-01-02T00:00:00Z'"


class Catalog:
    def __init__(self, server):
        self.server, self.store, self.baselines = server, {}, {}
        self.rows = [
            {"id": n, "name": "A", "qty_available": 7, "x_score": 1, "write_date": at}
            for n, at in enumerate(["2026-01-01 10:00:00", "2026-01-03 10:00:00"], 1)
        ]
        self.step, self.domains = LIST, []
        server.responses = [self.respond]

    def respond(self, _request):
        _, path, body = self.server.requests[-1]
        if path.endswith("fields_get"):
            return FIELDS
        self.domains.append(body["domain"])
        since = body["domain"][0][2] if body["domain"] else ""
        return [one for one in self.rows if one["write_date"] >= since][body["offset"] :]

    async def outcome(self, settings, field):
        steps = (
            f"steps:\n  - {{id: a, connection: app, {self.step}, {settings}}}\n"
            f"  - {{id: b, type: map, to: {{id: id, value: {field}}}}}\n"
        )
        connections = {"app": ("http", json.dumps({"base_url": self.server.url, "tls": "off"}))}
        load = desk.Load(steps, connections, files={"connectors/app.yaml": ODOO})
        load.node.store, load.node.baselines = self.store, self.baselines
        return await load.outcome()

    async def changes(self, settings, field):
        outcome = await self.outcome(settings, field)
        assert outcome.state == "COMPLETED", outcome.error
        return {one["id"]: one["value"] for one in outcome.values}


@pytest.fixture
async def odoo():
    async with desk.serving() as server:
        yield Catalog(server)


@pytest.mark.parametrize(("field", "value"), [("qty_available", 7), ("x_score", 1)])
async def test_a_cursor_outputs_each_change_of_a_computed_field_once(odoo, field, value):
    cursor = f"cursor: write_date, {SINCE}"
    assert await odoo.changes(cursor, field) == {2: value}
    for new in (6, value):
        odoo.rows[0][field] = new
        assert await odoo.changes(cursor, field) == {1: new}
    assert await odoo.changes(cursor, field) == {}


async def test_a_cursor_follows_a_computed_field_of_a_record_that_is_read_and_used_whole(odoo):
    odoo.step = "type: app.records.list, model: x_locker, fields: []"
    await odoo.changes("cursor: write_date", "$")
    odoo.rows[0]["x_score"] = 2
    assert (await odoo.changes("cursor: write_date", "$"))[1]["x_score"] == 2


async def test_a_cursor_asks_only_for_changes_if_no_such_field_is_used(odoo):
    await odoo.changes("cursor: write_date", "name")
    assert await odoo.changes("cursor: write_date", "name") == {}
    assert odoo.domains[-1][0][:2] == ["write_date", ">="]


async def test_since_fails_for_a_field_that_only_the_application_knows_as_computed(odoo):
    assert "replace this line with `cursor: write_date`" in (
        (await odoo.outcome(SINCE, "x_score")).error
    )
    assert await odoo.changes(SINCE, "name") == {2: "A"}


@pytest.mark.parametrize(
    ("profile", "read", "later", "field"),
    [
        (ODOO, LIST, "type: filter, if: qty_available > 0", "qty_available"),
        (TRYTON, "type: app.sales.list", "type: map, to: {a: total_amount}", "total_amount"),
        (TRYTON, "type: app.sales.list", "type: app.sale_lines.create, connection: app", "amount"),
        (TRYTON, "type: app.sales.list", "type: map, to: {a: number}", ""),
        (
            TRYTON,
            "type: app.sales.list, output: {into: sales}",
            "type: map, to: {a: $sum(sales.total_amount)}",
            "amount",
        ),
    ],
    ids=["stock", "total", "whole record", "other field", "stored list"],
)
def test_since_is_refused_if_the_process_uses_such_a_field(profile, read, later, field):
    steps = f"steps: [{{id: a, connection: app, {read}, {SINCE}}}, {{id: b, {later}}}]"
    findings = str(desk.build(f"trigger: {{type: manual}}\n{steps}", profile).findings)
    assert ("would miss changes" in findings) == bool(field)
    assert not field or f"{field}`, which the process uses" in findings
