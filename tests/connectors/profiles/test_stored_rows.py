"""A profile's lists store one predictable shape in a field."""

import json

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.connectors.profiles.desk import (
    DESK,
    ERP,
    build,
    installed_components,
    load,
    repository,
    run,
    serving,
)
from tests.fakes.loads import Load

FIND = "type: app.tickets.find, value: x"
LISTS = [
    (FIND, "tickets", DESK),
    ("type: app.tickets.list", "tickets", DESK),
    ("type: app.search, text: x", "hits", DESK),
    ("type: app.items.find, match: {Name: x}", "value", ERP),
    ("type: app.items.list", "value", ERP),
    ("type: app.named, name: x", "value", ERP),
]
each_list = pytest.mark.parametrize(("step", "items", "profile"), LISTS, ids=[x[0] for x in LISTS])


def records(count):
    return [{"id": n} for n in range(1, count + 1)]


def process(server, *steps):
    connections = {"app": ("http", json.dumps({"base_url": server.url, "tls": "off"}))}
    text = "steps:\n" + "".join(f"  - {{id: s{n}, {one}}}\n" for n, one in enumerate(steps))
    return Load(text, connections, {}, files={"connectors/app.yaml": DESK})


@each_list
@pytest.mark.parametrize(("rows", "count"), [("", 0), ("", 1), ("rows: all, ", 2)])
async def test_the_field_is_always_a_list(step, items, profile, rows, count):
    step += f", {rows}output: {{into: found}}"
    outcome, _ = await run(step, {items: records(count)}, profile=profile)
    assert [{"id": one["id"]} for one in outcome.values[0]["found"]] == records(count)


@each_list
@pytest.mark.parametrize("rows", ["one", "one_or_null"])
async def test_one_refuses_records_from_several_pages(step, items, profile, rows):
    async with serving() as server:
        link = f"{server.url}/next"
        first = {items: records(1), "@odata.nextLink": link}
        server.responses += [(200, first, {"Link": f'<{link}>; rel="next"'}), {items: [{"id": 2}]}]
        step += f", rows: {rows}, output: {{into: found}}"
        outcome = await load(server, step, profile=profile).outcome()
    assert f"rows: {rows}, but the step found 2 records" in outcome.error


@each_list
async def test_only_one_or_null_accepts_a_missing_record(step, items, profile):
    step += ", output: {into: found}, rows: one"
    required, _ = await run(step, {items: []}, profile=profile)
    assert "found no record; if the record may be missing, set `rows: one_or_" in required.error
    optional, _ = await run(f"{step}_or_null", {items: []}, profile=profile)
    assert optional.values == [{"found": None}]


@pytest.mark.parametrize(("codes", "written", "missing"), [("[]", [], []), ("[1, 2]", [7], [1])])
async def test_a_mandatory_lookup_fails_only_the_document_without_a_record(codes, written, missing):
    async with serving({"tickets": []}, {"tickets": [{"id": 7}]}, {}) as server:
        outcome = await process(
            server,
            f"""type: split, path: '[{codes}.{{"code": $}}]'""",
            f"{FIND}, connection: app, rows: one, on_error: dead_letter, output: {{into: found}}",
            "type: http.request, connection: app, method: POST, path: /x, body: '${found.id}'",
        ).outcome()
    assert outcome.state == "COMPLETED"
    assert [body for method, _, body in server.requests if method == "POST"] == written
    assert [document.value["code"] for document, _, _ in outcome.dead_letters] == missing


@pytest.mark.parametrize("count", [0, 1, 2])
async def test_each_child_and_nothing_else_is_written(count):
    async with serving({"tickets": records(count)}, {}, {}) as server:
        job = process(
            server,
            f"{FIND}, connection: app, output: {{into: lines}}",
            """type: map, to: {"ids[]": 'lines.{"id": id}'}""",
            "type: split, path: ids",
            "type: http.request, connection: app, method: POST, path: /lines",
        )
        assert not (await job.outcome()).error
    assert [body for _, _, body in server.requests[1:]] == records(count)


@pytest.mark.parametrize(("count", "methods", "ticket"), [(0, ["GET", "POST"], 9), (1, ["GET"], 1)])
async def test_look_up_or_create(count, methods, ticket):
    async with serving({"tickets": records(count)}, {"ticket": {"id": 9}}) as server:
        shared = "connection: app, output: {into: found}"
        create = f"type: app.tickets.create, when: found = null, values: {{subject: x}}, {shared}"
        outcome = await process(server, f"{FIND}, rows: one_or_null, {shared}", create).outcome()
    assert [method for method, _, _ in server.requests] == methods
    assert outcome.values[0]["found"]["id"] == ticket


@pytest.mark.parametrize(("rows", "warns"), [("", True), ("rows: one, ", 0), ("rows: all, ", 0)])
def test_lint_asks_for_rows(rows, warns):
    steps = f"steps: [{{id: it, connection: app, {FIND}, {rows}output: {{into: found}}}}]"
    result = lint(repository(steps, DESK), installed_components(), Limits())
    assert not result.faults
    assert any("set `rows: one`" in str(one) for one in result.warnings) == warns


@pytest.mark.parametrize("rows", ["all", "one", "one_or_null"])
def test_lint_refuses_rows_without_a_field(rows):
    (finding,) = build(f"steps: [{{id: it, connection: app, {FIND}, rows: {rows}}}]").findings
    assert "output: {into: NAME}" in str(finding)


@pytest.mark.parametrize(("lines", "values"), [(None, []), ([None], [None])])
async def test_a_split_of_null_has_no_items(lines, values):
    job = Load("steps: [{id: it, type: split, path: lines}]", {}, {"lines": lines})
    assert (await job.outcome()).values == values
