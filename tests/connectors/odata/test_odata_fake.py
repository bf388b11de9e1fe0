"""The OData features that mock-sap lacks, against scripted responses."""

import json

import pytest
from aiohttp import web

from molecule import sdk
from molecule.sdk import testing
from tests.connectors.odata_servers import Imported, fake_service

GUID = "0a1b2c3d-0000-4000-8000-00000000abcd"
REQUIRED = {"status": 403, "headers": {"x-csrf-token": "Required"}}
METADATA = """<?xml version="1.0" encoding="utf-8"?>
<edmx:Edmx Version="4.0" xmlns:edmx="http://docs.oasis-open.org/odata/ns/edmx"><edmx:DataServices>
<Schema Namespace="Shop.Sales" Alias="s" xmlns="http://docs.oasis-open.org/odata/ns/edm">
  <EntityType Name="base"><Key><PropertyRef Name="id"/></Key>
    <Property Name="id" Type="Edm.Guid" Nullable="false"/></EntityType>
  <EntityType Name="account" BaseType="s.base">
    <Property Name="größe" Type="Edm.Decimal"/>
    <Property Name="site" Type="Edm.GeographyPoint"/>
    <NavigationProperty Name="parent" Type="s.account"/></EntityType>
  <Action Name="Charge" IsBound="true"><Parameter Name="it" Type="s.account"/>
    <Parameter Name="amount" Type="Edm.Decimal" Nullable="false"/></Action>
  <Function Name="Due"><Parameter Name="on" Type="Edm.Date"/>
    <ReturnType Type="Edm.Int32"/></Function>
  <EntityContainer Name="All"><EntitySet Name="accounts" EntityType="s.account"/>
    <FunctionImport Name="Due" Function="s.Due"/></EntityContainer>
  <Annotations Target="s.All/accounts"><Annotation Term="Capabilities.DeleteRestrictions">
    <Record><PropertyValue Property="Deletable" Bool="false"/></Record></Annotation></Annotations>
</Schema></edmx:DataServices></edmx:Edmx>"""


def step(verb, **fields):
    return json.dumps({"type": f"odata.{verb}", "connection": "erp", **fields})


async def run(fake, verb, value=None, **fields):
    fields = fields if "name" in fields else {"entity_set": "Items", **fields}
    return await testing.run_operation(fake.client, step(verb, **fields), value or {})


async def failure(fake, verb, value=None, **fields):
    with pytest.raises(sdk.StepError) as raised:
        await run(fake, verb, value, **fields)
    return raised.value


@pytest.fixture
async def fake():
    async with fake_service() as service:
        yield service


@pytest.fixture
async def fake_v2():
    async with fake_service("v2") as service:
        yield service


async def test_v2_pages_are_followed(fake_v2):
    fake_v2.respond({"d": {"results": [{"At": "/Date(-1)/"}], "__next": "Items?$skiptoken='a b'"}})
    fake_v2.respond({"d": {"results": [{"At": "/Date(1000+0060)/"}]}})
    reply = await run(fake_v2, "query")
    assert reply.values == ({"At": "1969-12-31T23:59:59.999Z"}, {"At": "1970-01-01T00:00:01Z"})
    assert fake_v2.requests[1].query == {"$skiptoken": "'a b'"}


async def test_v4_paging_is_bounded_and_stays_under_the_service_root(fake):
    for link in (f"{fake.root}/Items?p=2", f"{fake.root}/Items?p=3", "/other/Items"):
        fake.respond({"value": [{}], "@odata.nextLink": link})
    assert (await failure(fake, "query", pages_max=2, page_size=1)).error_code == "pages_max"
    assert fake.requests[1].headers["Prefer"] == "odata.maxpagesize=1"
    assert (await failure(fake, "query")).error_code == "page_elsewhere"


async def test_an_expired_csrf_session_is_replaced(fake_v2):
    for token in ("one", "two"):
        fake_v2.respond(**REQUIRED)
        cookies = [("Set-Cookie", f"S={token}; path=/"), ("Set-Cookie", "client=100; HttpOnly")]
        fake_v2.respond({}, headers=[("x-csrf-token", token), *cookies])
        fake_v2.respond({"d": {}}, 201)
        fake_v2.respond({"d": {}}, 201)
        for _ in range(2):
            await run(fake_v2, "create")
            sent = fake_v2.requests[-1].headers
            assert (sent["x-csrf-token"], sent["Cookie"]) == (token, f"S={token}; client=100")
    assert [request.method for request in fake_v2.requests] == ["POST", "GET", "POST", "POST"] * 2


async def test_a_failed_token_fetch_does_not_put_the_write_in_doubt(fake):
    fake.respond(**REQUIRED)
    fake.respond(status=502)
    error = await failure(fake, "create")
    assert (error.error_code, error.error_class) == ("csrf", sdk.ErrorClass.TRANSIENT_DEFINITE)


async def test_a_filter_among_the_unquoted_options_is_refused(fake):
    with pytest.raises(AssertionError, match="use `filter`"):
        await run(fake, "query", options={"$filter": "Name eq '${name}'"})


async def test_throttling_names_the_cause_and_the_delay(fake):
    body = {"error": {"code": "0x80072322", "message": "Too many requests."}}
    fake.respond(body, 429, {"Retry-After": "7"})
    error = await failure(fake, "create")
    assert error.error_class is sdk.ErrorClass.TRANSIENT_DEFINITE
    assert error.facts["retry_after_ms"] == 7000
    assert "Too many requests. (0x80072322); the service's request limit" in error.message


async def test_v2_bodies_and_function_imports_use_v2_formats(fake_v2):
    types = {"At": "DateTime", "Net": "Decimal", "Id": "Guid"}
    values = {"At": "1970-01-01T01:00:01+01:00", "Net": 0.00005, "Id": GUID}
    fake_v2.respond({"d": {}})
    await run(fake_v2, "create", values | {"_etag": "1"}, types=types)
    assert json.loads(fake_v2.bodies[0]) == {"At": "/Date(1000)/", "Net": "0.00005", "Id": GUID}
    fake_v2.respond({"d": {"results": [1]}})
    reply = await run(fake_v2, "action", name="Post", parameters=values, types=types)
    assert reply.values == ([1],)
    assert fake_v2.requests[1].query == {
        "At": "datetime'1970-01-01T00:00:01'",
        "Id": f"guid'{GUID}'",
        "Net": "0.00005M",
    }


@pytest.mark.parametrize("type_", ["Guid", "Int32", "Decimal", "DateTime", "Date", "Boolean"])
async def test_a_value_of_the_wrong_type_is_not_sent(fake, type_):
    error = await failure(fake, "query", {"v": "1 or true"}, filter="A eq ${v}", types={"A": type_})
    assert (error.error_class, fake.requests) == (sdk.ErrorClass.DATA, [])


async def test_upsert_fails_if_the_service_assigns_its_own_key(fake):
    fake.respond(status=404)
    fake.respond({"No": "1001"}, 201)
    fake.respond(status=404)
    assert (await failure(fake, "upsert", key={"No": "A"})).error_code == "key_not_kept"


async def test_the_creation_of_an_upsert_does_not_reuse_the_steps_idempotency_key(fake):
    fake.respond(status=404)
    fake.respond({"No": "A"}, 201)
    await run(fake, "upsert", key={"No": "A"}, headers={"Idempotency-Key": "a-7"})
    assert [one.headers["Idempotency-Key"] for one in fake.requests] == ["a-7", "a-7.create"]


async def test_a_batch_that_stops_early_or_is_cut_off(fake):
    part = "--b\r\nContent-Type: application/http\r\n\r\nHTTP/1.1 400 Bad\r\n\r\n{}\r\n"
    headers = {"Content-Type": "multipart/mixed; boundary=b"}
    for status, text in ((400, f"{part}--b--"), (200, part)):
        fake.responses.append(web.Response(status=status, body=text.encode(), headers=headers))
    reply = await run(fake, "batch", [{}, {}], action="create")
    assert [record.code for record in reply.failed_records] == ["http_400", "not_attempted"]
    error = await failure(fake, "batch", [{}, {}], action="create")
    assert error.error_class is sdk.ErrorClass.TRANSIENT_UNKNOWN


async def test_watch_resumes_between_pages_and_survives_an_expired_link(fake):
    first, second = ({"id": number, "@odata.etag": "1"} for number in (1, 2))
    deletion = {"@odata.context": "$metadata#Items/$deletedEntity", "id": GUID}
    fake.respond({"value": [first], "@odata.nextLink": "Items?page=2"})
    fake.respond({"value": [deletion], "@odata.deltaLink": "Items?delta=1"})
    fake.respond(status=410)
    fake.respond({"value": [first, second], "@odata.deltaLink": "Items?delta=2"})
    cluster = None
    for _ in range(3):
        cluster = await testing.run_trigger(fake.client, step("watch", entity_set="Items"), cluster)
    assert [request.query_string for request in fake.requests] == ["", "page=2", "delta=1", ""]
    assert [value["id"] for value in cluster.values()] == [1, GUID, 2]


async def test_watch_submits_a_large_page_completely(fake):
    entities = [{"id": number} for number in range(450)]
    fake.respond({"value": entities, "@odata.deltaLink": "Items?delta=1"})
    cluster = await testing.run_trigger(fake.client, step("watch", entity_set="Items"))
    assert cluster.values() == entities


async def test_watch_explains_a_service_without_delta_links(fake):
    fake.respond({"value": []})
    with pytest.raises(sdk.StepError, match="set the trigger's `timestamp`"):
        await testing.run_trigger(fake.client, step("watch", entity_set="Items"))


async def test_imported_calls_are_typed(fake):
    imported = Imported(METADATA.encode())
    fake.respond({})
    amount = "12345678901234567.89"
    await imported.run(fake.client, "accounts.Charge", {}, key=GUID, parameters={"amount": amount})
    assert fake.requests[0].path == f"/data/accounts({GUID})/Shop.Sales.Charge"
    assert fake.bodies[0] == b'{"amount":"12345678901234567.89"}'
    fake.respond({"@odata.context": "x", "value": 3})
    due = await imported.run(fake.client, "Due", {}, parameters={"on": "2030-01-02"})
    assert due == ({"value": 3},)
    assert fake.requests[1].raw_path == "/data/Due(on=@on)?@on=2030-01-02"


def test_import_follows_restrictions_and_lists_what_it_skips():
    result = Imported(METADATA.encode()).result
    effects = {name: one.effect.value for name, one in result.api.operations.items()}
    assert (effects["accounts.create"], effects["accounts.Charge"]) == ("once", "once")
    assert (effects["accounts.update"], effects["Due"]) == ("idempotent", "pure")
    assert "accounts.delete" not in effects
    assert [one.location for one in result.unsupported] == ["line 8, Property site"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "iso-8859-1"])
def test_import_does_not_depend_on_the_encoding(encoding):
    text = METADATA.replace("utf-8", encoding.removesuffix("-sig")).replace("\n", "\r\n")
    assert Imported(text.encode(encoding)).result == Imported(METADATA.encode()).result


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (METADATA[:400], "not well-formed"),
        (METADATA.replace("?>", '?><!DOCTYPE x [<!ENTITY e "text">]>'), "DOCTYPE"),
        (METADATA.replace('BaseType="s.base"', 'BaseType="s.account"'), "inherits from itself"),
    ],
    ids=["truncated", "doctype", "cycle"],
)
def test_malformed_metadata_is_refused(text, message):
    with pytest.raises(sdk.InvalidConfig, match=message):
        Imported(text.encode())
