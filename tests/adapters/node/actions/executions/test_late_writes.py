"""A late write to an application leaves the newer value there."""

import contextlib
import json
import sqlite3

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.definition.imported import file_writer
from tests.connectors.openapi import shop
from tests.fakes import hubspot, salesforce
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository

pytestmark = pytest.mark.slow

ITEMS = """
openapi: 3.0.3
info: {title: Items, version: "1"}
paths:
  /items/{item}:
    parameters: [{name: item, in: path, required: true, schema: {type: string}}]
    put: {operationId: put, requestBody: {content: {application/json: {schema: {type: object}}}}}
    patch: {operationId: set, requestBody: {content: {application/json: {schema: {type: object}}}}}
    delete: {operationId: delete}
"""
ENTITY = {"entity_set": "Items", "key": {"id": "${id}"}}
UPSERT = {"type": "salesforce.upsert", "object": "Account", "external_id": "No__c"}
CONTACTS = {"type": "hubspot.upsert", "object": "contacts", "id_property": "no"}
IF_GONE, UNLESS_GONE = {"when": "$exists(gone)"}, {"when": "$not($exists(gone))"}


@contextlib.asynccontextmanager
async def job(folder, connection, *steps):
    listed = [{"id": f"s{at}", "connection": "app"} | one for at, one in enumerate(steps)]
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}, "steps": listed}
    files = repository([process], {"app": connection})
    if connection[0] == "http":
        files["connectors/shop.yaml"] = file_writer.write(shop.imported(ITEMS).file)
    async with working_node(folder) as node:
        await node.apply(files)
        yield node


async def run(node, value):
    name = await node.submit(value)
    await node.settle()
    return name


async def run_late(node, old, new):
    """Run both inputs, and then the older one again."""
    first = await run(node, old)
    await run(node, new)
    await node.retry(first)
    await node.settle()
    assert not (await node.read("failures"))["items"]


async def run_backlog(node, *values):
    """Let the newest input go first, if it may."""
    await node.act("pause", "job")
    for value in values:
        await node.submit(value)
    await node.act("resume", "job")
    await node.settle()
    assert not (await node.read("failures"))["items"]


@pytest.fixture
async def api():
    """A server that stores one object for each address."""

    async def handle(request):
        if request.method == "GET":
            return web.json_response({})
        if server.is_refusing:
            return web.json_response({}, status=400)
        address = request.headers.get("Company", "") + request.path_qs
        old = server.records.pop(address, {})
        if request.method != "DELETE":
            kept = old if request.method == "PATCH" else {}
            server.records[address] = kept | await request.json()
        return web.json_response(server.records.get(address, {}))

    async with RawTestServer(handle) as server:
        server.records, server.is_refusing = {}, False
        server.settings = {"base_url": f"http://127.0.0.1:{server.port}"}
        yield server


@pytest.fixture
async def crm(monkeypatch):
    monkeypatch.setenv("CRM_SECRET", salesforce.CLIENT_SECRET)
    auth = {"type": "oauth2.client_credentials", "client": salesforce.CLIENT_ID}
    async with salesforce.running() as fake:
        settings = {"base_url": fake.url, "credential": "env:CRM_SECRET", "auth": auth}
        yield fake.org, ("salesforce", settings)


@pytest.fixture
async def hub(monkeypatch):
    monkeypatch.setenv("CRM_SECRET", hubspot.TOKEN)
    async with hubspot.running() as fake:
        yield fake, ("hubspot", {"base_url": fake.url, "credential": "env:CRM_SECRET"})


@pytest.mark.parametrize(
    ("kind", "step", "kept"),
    [
        ("odata", {"type": "odata.update"} | ENTITY, {"name": "Ada"}),
        ("odata", {"type": "odata.upsert", "output": "replace"} | ENTITY, {"name": "Ada"}),
        ("http", {"type": "shop.set", "item": "${id}"}, {"name": "Ada"}),
        ("http", {"type": "shop.put", "item": "${id}"}, {}),
        ("fhir", {"type": "fhir.update"}, {}),
        ("fhir", {"type": "fhir.update", "where": {"identifier": "${id}"}}, {}),
    ],
)
async def test_a_repair_sets_only_what_no_newer_write_has_set(tmp_path, api, kind, step, kept):
    one, other = ({"resourceType": "Patient", "id": id_, "n": 1} for id_ in "78")
    async with job(tmp_path, (kind, api.settings), step) as node:
        api.is_refusing = True
        await run(node, one | {"name": "Ada"})
        await run(node, other)
        api.is_refusing = False
        await run(node, one | {"n": 2})
        await node.bulk("repair")
        assert not (await node.read("failures"))["items"]
    assert [api.records[path] for path in sorted(api.records)] == [one | {"n": 2} | kept, other]


@pytest.mark.parametrize(
    ("kind", "write", "delete", "fields"),
    [
        ("odata", "odata.upsert", "odata.delete", ENTITY),
        ("http", "shop.put", "shop.delete", {"item": "${id}"}),
    ],
)
async def test_deletions_keep_their_place(tmp_path, api, *, kind, write, delete, fields):
    steps = {"type": write} | fields | UNLESS_GONE, {"type": delete} | fields | IF_GONE
    async with job(tmp_path, (kind, api.settings), *steps) as node:
        await run_late(node, {"id": "7", "gone": True}, {"id": "7"})
        await run_late(node, {"id": "8"}, {"id": "8", "gone": True})
    assert list(api.records.values()) == [{"id": "7"}]


@pytest.mark.parametrize(
    "step",
    [
        {"type": "http.request", "method": "PUT", "path": "/items/${id}"},
        {"type": "shop.put", "item": "${id}"},
    ],
)
async def test_another_tenants_write_does_not_replace_a_failed_one(tmp_path, api, step):
    step = step | {"headers": {"Company": "${company}"}}
    async with job(tmp_path, ("http", api.settings), step) as node:
        api.is_refusing = True
        await run(node, {"id": "7", "company": "a"})
        api.is_refusing = False
        await run(node, {"id": "7", "company": "b"})
        await node.bulk("repair", overwrite=True)
    assert sorted(api.records) == ["a/items/7", "b/items/7"]


async def test_an_entity_of_another_company_is_another_record(tmp_path, api):
    update = {"type": "odata.update"} | ENTITY
    steps = [update | {"when": f'to = "{x}"', "headers": {"Company": x}} for x in "ab"]
    async with job(tmp_path, ("odata", api.settings), *steps) as node:
        api.is_refusing = True
        await run(node, {"id": 7, "to": "a"})
        api.is_refusing = False
        await run(node, {"id": 7, "to": "b"})
        await node.bulk("repair", overwrite=True)
    assert sorted(one["to"] for one in api.records.values()) == ["a", "b"]


async def test_a_late_deletion_keeps_the_newer_file(tmp_path):
    path = {"path": "${id}.json"}
    steps = {"type": "file.write"} | path | UNLESS_GONE, {"type": "file.delete"} | path | IF_GONE
    async with job(tmp_path, ("file", {"root": str(tmp_path)}), *steps) as node:
        await run_late(node, {"id": 7, "gone": True}, {"id": 7})
    assert json.loads((tmp_path / "7.json").read_text()) == {"id": 7}


@pytest.mark.parametrize("output", ["keep", "replace"])
async def test_a_late_list_keeps_newer_salesforce_records_in_every_batch(tmp_path, crm, output):
    org, connection = crm
    old = [{"No__c": n, "Name": "old"} for n in range(450)]
    old[250]["City"] = "Oslo"
    new = [{"No__c": n, "Name": "new"} for n in (*range(201), 250, 400)]
    async with job(tmp_path, connection, UPSERT | {"output": output}) as node:
        await run_backlog(node, old, new)
    stored = {row["No__c"]: row for row in org.records("Account")}
    assert {n: row["Name"] for n, row in stored.items()} == {
        x["No__c"]: x["Name"] for x in old + new
    }
    assert stored[250]["City"] == "Oslo"


async def test_a_rejected_salesforce_record_replaces_nothing(tmp_path, crm):
    org, connection = crm
    old = [{"No__c": 1, "Name": "old"}, {"No__c": 2, "Name": "old"}]
    new = [{"Name": "no key"}, {"No__c": 1, "Name": ""}, {"No__c": 2, "Name": "new"}]
    async with job(tmp_path, connection, UPSERT | {"on_error": "drop"}) as node:
        await run_backlog(node, old, new)
    assert {row["No__c"]: row["Name"] for row in org.records("Account")} == {1: "old", 2: "new"}


async def test_a_redriven_item_does_not_replace_a_later_one_of_its_list(tmp_path, crm):
    org, connection = crm
    rows = [(1, ""), (1, "last"), (2, "first"), (2, "")]
    async with job(tmp_path, connection, UPSERT | {"on_error": "dead_letter"}) as node:
        await run(node, [{"No__c": n, "Name": name} for n, name in rows])
        org.required.clear()
        await node.bulk("redrive")
    assert {row["No__c"]: row["Name"] for row in org.records("Account")} == dict(rows)


async def test_a_late_salesforce_update_is_left_out(tmp_path, crm):
    org, connection = crm
    first, second = (org.put("Account", {"Name": "Acme"}) for _ in range(2))
    update = {"type": "salesforce.update", "object": "Account"} | UNLESS_GONE
    delete = {"type": "salesforce.delete", "object": "Account"} | IF_GONE
    async with job(tmp_path, connection, update, delete) as node:
        await run_late(node, {"Id": first, "Name": "old"}, {"Id": first, "Name": "new"})
        await run_late(node, {"Id": second, "Name": "old"}, {"Id": second, "gone": True})
    assert [row["Name"] for row in org.records("Account")] == ["new"]


async def test_a_repair_asks_if_steps_name_records_by_different_keys(tmp_path, crm):
    org, connection = crm
    id_ = org.put("Account", {"No__c": 1, "Name": "Acme"})
    delete = {"type": "salesforce.delete", "object": "Account"} | IF_GONE
    async with job(tmp_path, connection, UPSERT | UNLESS_GONE, delete) as node:
        await run(node, {"No__c": 1, "Name": ""})
        await run(node, {"Id": id_, "gone": True})
        org.required.clear()
        assert "had newer data" in str(await node.bulk("repair"))
    assert not org.records("Account")


@pytest.mark.parametrize("multi_status", [False, True])
async def test_a_late_list_keeps_what_hubspot_has_accepted(tmp_path, hub, multi_status):
    fake, connection = hub
    fake.multi_status = multi_status
    old = [{"no": str(n), "email": "old@example.com"} for n in range(120)]
    old[3]["city"] = "Oslo"
    new = [{"no": str(n), "email": "new@example.com"} for n in (2, 3, 100)]
    async with job(tmp_path, connection, CONTACTS | {"on_error": "drop"}) as node:
        await run_backlog(node, old, [{"no": "1", "email": "invalid"}, *new])
    stored = {row["no"]: row for row in fake.objects["contacts"].values()}
    assert {n: row["email"] for n, row in stored.items()} == {
        x["no"]: x["email"] for x in old + new
    }
    assert stored["3"]["city"] == "Oslo"


async def test_a_backlog_of_merges_takes_turns(tmp_path):
    merge = {"type": "sql.write", "table": "t", "key": ["id"]}
    async with job(tmp_path, ("sql", {"url": f"sqlite:///{tmp_path}/db"}), merge) as node:
        await run_backlog(node, [{"id": 1, "n": 1}, {"id": 2, "n": 1}], {"id": 1, "n": 2})
    with contextlib.closing(sqlite3.connect(tmp_path / "db")) as database:
        assert sorted(database.execute("SELECT id, n FROM t")) == [(1, 2), (2, 1)]
