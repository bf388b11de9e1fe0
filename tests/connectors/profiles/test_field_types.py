"""The reads of a profile carry the declared types of their fields."""

import json

import pytest

from tests.components import postgresql_server
from tests.connectors.profiles import desk
from tests.connectors.profiles.desk import DESK, ERP, run
from tests.fakes.loads import Load

FIELDS = ("due: date", "at: timestamptz", "total: decimal", "owner.since: date")
TYPED = DESK.replace("urgent: boolean", "\n      ".join(FIELDS))
TICKET = {"id": 1, "due": "2026-03-01", "at": "2026-03-01T10:00:00Z", "total": "1.50"}
NEXT = {"Link": "</tickets?after=t2>; rel=next"}


@pytest.mark.parametrize(
    ("step", "response"),
    [
        ("list", {"tickets": [TICKET]}),
        ("find, value: x", {"tickets": [TICKET]}),
        ("get, record_id: 1", {"ticket": TICKET}),
        ("create, values: {subject: x}, output: replace", {"ticket": TICKET}),
    ],
)
async def test_a_record_has_its_declared_types(step, response):
    outcome, _ = await run(f"type: app.tickets.{step}", response, profile=TYPED)
    (record,) = outcome.documents
    assert record.value.items() >= TICKET.items()
    expected = {"due": "date", "at": "timestamptz", "total": "numeric", "owner": '{"since":"date"}'}
    assert record.types.items() >= expected.items()


@pytest.mark.parametrize("misfit", ["soon", "2026-02-30", 5, {"on": "2026-03-01"}])
@pytest.mark.parametrize("page", [0, 1, 2])
async def test_a_value_that_does_not_fit_is_kept_on_any_page(page, misfit):
    dates = [misfit if n == page else "2026-03-01" for n in range(3)]
    links = [{"Link": f"</tickets?after=t{n}>; rel=next"} for n in (2, 3)] + [{}]
    pages = [(200, {"tickets": [{"id": n, "due": dates[n]}]}, links[n]) for n in range(3)]
    outcome, _ = await run("type: app.tickets.list", *pages, profile=TYPED)
    assert [one["due"] for one in outcome.values] == dates
    types = outcome.documents[page].types
    assert (types["at"], types.get("due")) == ("timestamptz", None)


@pytest.mark.parametrize(("until", "declared"), [("2026-03-01", "date"), ("soon", None)])
async def test_an_odata_list_has_its_declared_types(until, declared):
    first = {"value": [{"id": 1, "Until": until}], "@odata.nextLink": "Items?$skiptoken=k1"}
    outcome, _ = await run("type: app.items.list", first, {"value": [{"id": 2}]}, profile=ERP)
    record = outcome.documents[0]
    assert (record.value["Until"], record.types.get("Until")) == (until, declared)


@pytest.mark.server
async def test_a_created_table_has_the_declared_types():
    steps = """steps:
      - {id: read, type: app.tickets.list, connection: app}
      - {id: save, type: sql.upsert, connection: db, table: tickets, match: [id], create: true}
    """
    pages = (200, {"tickets": [TICKET | {"total": "n/a"}]}, NEXT), {"tickets": [TICKET | {"id": 2}]}
    async with postgresql_server.running() as database, desk.serving(*pages) as server:
        connections = {
            "app": ("http", json.dumps({"base_url": server.url, "tls": "off"})),
            "db": ("sql", database.settings()),
        }
        outcome = await Load(steps, connections, files={"connectors/app.yaml": TYPED}).outcome()
        assert outcome.error == ""
        (rows,) = await database.run(
            "SELECT pg_typeof(due)::text, pg_typeof(at)::text, total FROM tickets ORDER BY id"
        )
    types = ("date", "timestamp with time zone")
    assert list(map(tuple, rows)) == [(*types, "n/a"), (*types, "1.50")]


LISTS = DESK.replace(
    "urgent: boolean", "tags: {type: array, empty: []}\n      extra: object\n      extra.name: any"
)


@pytest.mark.server
async def test_a_list_or_an_object_gets_a_json_column_before_it_has_a_value():
    steps = """steps:
      - {id: read, type: app.tickets.list, connection: app}
      - id: row
        type: map
        to: {id: id, tags: "tags ?? null", extra: extra, name: "extra.name ?? null"}
      - {id: save, type: sql.upsert, connection: db, table: tickets, match: [id], create: true}
    """
    types = ", ".join(f"pg_typeof({name})::text" for name in ("tags", "extra", "name"))
    select = f"SELECT {types}, tags ->> 1 FROM tickets"
    pages = [{"tickets": [{"id": 1, "tags": tags}]} for tags in ([], [32, 33], [])]
    async with postgresql_server.running() as database, desk.serving(*pages) as server:
        connections = {
            "app": ("http", json.dumps({"base_url": server.url, "tls": "off"})),
            "db": ("sql", database.settings()),
        }
        for second_tag in (None, "33", None):
            outcome = await Load(steps, connections, files={"connectors/app.yaml": LISTS}).outcome()
            assert outcome.error == ""
            (rows,) = await database.run(select)
            assert list(map(tuple, rows)) == [("jsonb", "jsonb", "text", second_tag)]


SELECTING = DESK.replace(
    "wrap: ticket", "wrap: ticket\n    params: {fields: {default: ''}}\n    filters: [fields]"
)


@pytest.mark.parametrize(
    ("step", "responses"),
    [
        (
            "list, query: {fields: 'id,subject'}",
            [(200, {"tickets": [{"id": 2}]}, NEXT), {"tickets": [{"id": 1}]}],
        ),
        ("get, record_id: 1, fields: [id, subject]", [{"ticket": {"id": 1}}]),
    ],
)
async def test_a_field_that_was_not_selected_is_not_null(step, responses):
    outcome, _ = await run(f"type: app.tickets.{step}", *responses, profile=SELECTING)
    assert outcome.values[-1] == {"id": 1, "subject": None}


@pytest.mark.parametrize("selection", ["select: [id, Name]", "options: {$select: 'id,Name'}"])
async def test_an_odata_field_that_was_not_selected_is_not_null(selection):
    first = {"value": [{"id": 1}], "@odata.nextLink": "Items?$skiptoken=k1"}
    step = f"type: app.items.list, {selection}"
    outcome, _ = await run(step, first, {"value": [{"id": 2}]}, profile=ERP)
    assert outcome.values == [{"id": 1, "Name": None}, {"id": 2, "Name": None}]
