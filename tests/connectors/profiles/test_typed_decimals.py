"""A value that its source types as a decimal is sent in the profile's form, at any depth."""

import json

import pytest

from molecule.definition.imported import catalog
from tests.connectors.profiles.desk import DESK, ERP, serving
from tests.fakes.loads import Load

ORDERS = """\
steps:
  - {id: read, type: split, format: csv, layout: {kinds: {qty: integer, price: decimal}}}
  - {id: group, type: aggregate, by: {ref: order}, list: {lines: '%s'}}
"""
LINE = '{"quantity": qty, "unit_price": price}'


async def sent(step, profile, line=LINE):
    async with serving({"id": 1, "ticket": {"id": 1}}) as server:
        connections = {"app": ("http", json.dumps({"base_url": server.url, "tls": "off"}))}
        steps = f"{ORDERS % line}  - {{id: it, connection: app, {step}}}\n"
        content = "order,qty,price\nA,2,19.90\nA,1,5\n"
        job = Load(steps, connections, content, files={"connectors/app.yaml": profile})
        assert not (await job.outcome()).error
    return server.requests[0][2]


def desk(form):
    return DESK.replace("defaults: {", f"defaults: {{decimals: {form}, ")


async def test_tryton_gets_the_prices_of_nested_lines_as_strings():
    values = '{company: 1, party: 2, lines: [[create, "${lines}"]]}'
    body = await sent(
        f"type: app.sales.create, values: {values}", catalog.content("tryton").decode()
    )
    lines = [{"quantity": 2, "unit_price": "19.90"}, {"quantity": 1, "unit_price": "5"}]
    assert body == {"company": 1, "party": 2, "lines": [["create", lines]]}


@pytest.mark.parametrize(("form", "prices"), [("string", ["19.90", "5"]), ("number", [19.9, 5])])
async def test_the_document_as_values(form, prices):
    body = await sent("type: app.tickets.create", desk(form))
    assert [one["unit_price"] for one in body["ticket"]["lines"]] == prices


async def test_a_calculated_decimal_is_converted_and_its_neighbours_are_not():
    step = 'type: app.tickets.create, values: {subject: x, sums: ["${lines[0].total}", 3]}'
    body = await sent(step, desk("string"), '{"total": qty * price}')
    assert body["ticket"]["sums"] == ["39.8", 3]


async def test_the_inputs_of_an_operation():
    profile = desk("string").replace("result: ticket", "body: {a: '${lines}'}")
    profile = profile.replace("{ticket: {required: true}}", "{ticket: {required: true}, lines: {}}")
    body = await sent('type: app.close, ticket: 1, lines: "${lines}"', profile)
    assert [one["unit_price"] for one in body["a"]] == ["19.90", "5"]


@pytest.mark.parametrize(("version", "price"), [("v2", "19.90"), ("v4", 19.9)])
@pytest.mark.parametrize("values", ["", ', values: {Name: "${Name}", Price: "${Price}"}'])
async def test_an_odata_step_sends_an_undeclared_decimal_as_its_version_requires(
    version, price, values
):
    async with serving({"d": {}}) as server:
        settings = {"base_url": server.url, "tls": "off", "version": version}
        steps = (
            "steps: [{id: read, type: split, format: csv, layout: {kinds: {Name: decimal, "
            f"Price: decimal}}}}}}, {{id: it, connection: app, type: app.items.create{values}}}]"
        )
        connections, files = {"app": ("odata", json.dumps(settings))}, {"connectors/app.yaml": ERP}
        await Load(steps, connections, "Name,Price\n1.5,19.90\n", files=files).outcome()
    assert [one[2] for one in server.requests if one[0] == "POST"] == [
        {"Name": "1.5", "Price": price}
    ]
