"""Nested collections and types of OData, in every spelling, against scripted responses."""

import json
from urllib.parse import unquote

import pytest

from molecule import sdk
from molecule.sdk import testing
from tests.connectors.odata.test_odata_fake import METADATA, failure, run, step
from tests.connectors.odata_servers import Imported, fake_service

V2_METADATA = """<edmx:Edmx Version="1.0" xmlns:edmx="e"><edmx:DataServices>
<Schema Namespace="S" xmlns="m">
  <ComplexType Name="Price"><Property Name="Net" Type="Edm.Decimal"/></ComplexType>
  <EntityType Name="Line"><Key><PropertyRef Name="No"/></Key><Property Name="No" Type="Edm.Int64"/>
    <Property Name="Price" Type="S.Price"/><Property Name="Note" Type="Edm.String"/></EntityType>
  <EntityType Name="Order"><Key><PropertyRef Name="No"/></Key><Property Name="No" Type="Edm.Int32"/>
    <NavigationProperty Name="Lines" Relationship="S.Has" ToRole="line"/></EntityType>
  <Association Name="Has"><End Role="line" Type="S.Line" Multiplicity="*"/></Association>
  <EntityContainer Name="All"><EntitySet Name="Orders" EntityType="S.Order"/></EntityContainer>
</Schema></edmx:DataServices></edmx:Edmx>"""


@pytest.fixture(params=["v2", "v4"])
async def fake(request):
    async with fake_service(request.param) as service:
        service.is_v2 = request.param == "v2"
        yield service


@pytest.fixture
async def v2():
    async with fake_service("v2") as service:
        yield service


@pytest.fixture
async def v4():
    async with fake_service() as service:
        yield service


def nested(fake, name, items, link=None):
    if fake.is_v2:
        return {name: {"results": items} | ({"__next": link} if link else {})}
    return {name: items} | ({f"{name}@odata.nextLink": link} if link else {})


def page(fake, items, link=None, delta=None):
    if fake.is_v2:
        return {"d": {"results": items, "__next": link, "__delta": delta}}
    return {"value": items, "@odata.nextLink": link, "@odata.deltaLink": delta}


@pytest.mark.parametrize("verb", ["query", "get", "function", "watch"])
async def test_expanded_collections_are_read_to_their_end(fake, verb):
    order = nested(fake, "Lines", [{"No": 1}], "Lines?p=2")
    single = {"d": order} if fake.is_v2 else order
    fake.respond(single if verb in ("get", "function") else page(fake, [order], delta="Items?d=1"))
    fake.respond(page(fake, [{"No": 2}], "Lines?p=3"))
    fake.respond(page(fake, [{"No": 3} | nested(fake, "Parts", [], "Parts?p=1")]))
    fake.respond(page(fake, [{"No": 4}]))
    if verb == "watch":
        values = (await testing.run_trigger(fake.client, step(verb, entity_set="Items"))).values()
    else:
        fields = {"get": {"key": 1}, "function": {"name": "Latest"}}.get(verb, {})
        values = list((await run(fake, verb, **fields)).values)
    assert values == [{"Lines": [{"No": 1}, {"No": 2}, {"No": 3, "Parts": [{"No": 4}]}]}]


@pytest.mark.parametrize("verb", ["query", "get"])
async def test_a_decimal_property_is_a_number_in_expressions(fake, verb):
    order = {"Open": "0.00", "Code": "000"} | nested(
        fake, "Lines", [{"Net": "0.10"}, {"Net": "0.20"}]
    )
    fake.respond(page(fake, [order]) if verb == "query" else {"d": order} if fake.is_v2 else order)
    types = dict.fromkeys(("Open", "Lines/Net"), "Decimal")
    reply = await run(fake, verb, types=types, **({"key": 1} if verb == "get" else {}))
    document = testing.make_document(reply.values[0]).with_value(reply.values[0], reply.types)
    mapping = testing.make_step("{type: map, to: '[Open ? 1 : 0, Code ? 1 : 0, $sum(Lines.Net)]'}")
    result = mapping.component.process(document, testing.make_context()).document
    assert result.value == [0, 1, 0.3]


async def test_an_expansion_is_bounded_and_stays_under_the_service_root(fake):
    fake.respond(page(fake, [nested(fake, "Lines", [], "Lines?p=2")]))
    fake.respond(page(fake, [{}], "Lines?p=3"))
    assert (await failure(fake, "query", pages_max=2)).error_code == "pages_max"
    fake.respond(page(fake, [nested(fake, "Lines", [], "/other/Lines")]))
    assert (await failure(fake, "query")).error_code == "page_elsewhere"


@pytest.mark.parametrize(
    ("fields", "fails"), [({}, True), ({"top": 2}, False), ({"options": {"$skip": 3}}, False)]
)
async def test_a_query_is_checked_against_its_count(fake, fields, fails):
    first = page(fake, [{"No": 1}], "Items?p=2")
    (first["d"] if fake.is_v2 else first)["__count" if fake.is_v2 else "@odata.count"] = "5"
    fake.respond(first)
    fake.respond(page(fake, [{"No": 2}]))
    if fails:
        assert "the pages hold only 2 of 5" in (await failure(fake, "query")).message
    else:
        assert (await run(fake, "query", **fields)).values == ({"No": 1}, {"No": 2})


async def test_a_query_whose_pages_repeat_fails(fake):
    for _ in range(2):
        fake.respond(page(fake, [{"No": 1}], "Items?p=2"))
    assert (await failure(fake, "query")).error_code == "incomplete_list"


async def test_a_next_link_without_an_at_sign_is_followed(v4):
    v4.respond({"value": [{"No": 1}], "odata.nextLink": "Items?p=2"})
    v4.respond({"value": [{"No": 2}]})
    assert (await run(v4, "query")).values == ({"No": 1}, {"No": 2})


async def test_a_function_result_is_read_to_its_end(fake):
    fake.respond(page(fake, [1], "All?p=2") if fake.is_v2 else {"value": [1], "@nextLink": "A?p=2"})
    fake.respond(page(fake, [2]))
    reply = await run(fake, "function", name="All")
    assert reply.values == ([1, 2] if fake.is_v2 else {"value": [1, 2]},)


async def test_the_partial_result_of_a_write_keeps_its_link(fake):
    order = nested(fake, "Lines", [1], "Lines?p=2")
    fake.respond({"d": order} if fake.is_v2 else order)
    assert (await run(fake, "create")).values == (
        {"Lines": [1], "Lines@odata.nextLink": "Lines?p=2"},
    )
    fake.respond({"d": {"results": [1], "__next": "n"}} if fake.is_v2 else page(fake, [1], "n"))
    (result,) = (await run(fake, "action", name="Post")).values
    assert (result["value"], result["@odata.nextLink"]) == ([1], "n")


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        ({"Test": {"results": [1], "Passed": True}}, {"Test": {"results": [1], "Passed": True}}),
        ({"A": {"__metadata": {"type": "Collection(Edm.Int32)"}, "results": [1]}}, {"A": [1]}),
        ({"results": {"__metadata": {"etag": "1"}, "No": 1}}, {"No": 1, "_etag": "1"}),
        ({"A": [{"B": {"At": "/Date(0)/"}}]}, {"A": [{"B": {"At": "1970-01-01T00:00:00Z"}}]}),
    ],
)
async def test_only_v2_envelopes_are_removed(v2, content, expected):
    v2.respond({"d": content})
    assert (await run(v2, "get", key=1)).values == (expected,)


@pytest.mark.parametrize("wrap", [lambda lines: lines, lambda lines: {"results": lines}])
@pytest.mark.parametrize("prefix", ["Lines", "Lines/results", None])
async def test_a_v2_deep_insert_is_typed_in_both_spellings(v2, wrap, prefix):
    order = {"Lines": wrap([{"No": 1, "Price": {"Net": 2.5}}])}
    v2.respond({"d": {}})
    if prefix:
        types = {f"{prefix}/No": "Int64", f"{prefix}/Price/Net": "Decimal"}
        await run(v2, "create", order, types=types)
    else:
        await Imported(V2_METADATA.encode()).run(v2.client, "Orders.create", {}, body=order)
    assert json.loads(v2.bodies[0]) == {"Lines": wrap([{"No": "1", "Price": {"Net": "2.5"}}])}


async def test_a_v2_string_that_looks_like_a_date_is_kept(v2):
    v2.respond({"d": {"results": [{"Lines": {"results": [{"Note": "/Date(0)/"}]}}]}})
    values = await Imported(V2_METADATA.encode()).run(v2.client, "Orders.query", {})
    assert values == ({"Lines": [{"Note": "/Date(0)/"}]},)


async def test_structured_function_parameters_are_typed(v4):
    v4.respond({})
    await run(v4, "function", name="F", parameters={"p": [{"N": "1.5"}]}, types={"p/N": "Decimal"})
    assert v4.requests[0].query["@p"] == '[{"N":1.5}]'


async def test_a_filter_is_typed_inside_a_lambda(v4):
    v4.respond({"value": []})
    condition = "Lines/any(l: l/Parts/all(p:p/Due eq ${day}))"
    await run(
        v4, "query", {"day": "2030-01-02"}, filter=condition, types={"Lines/Parts/Due": "Date"}
    )
    assert unquote(v4.requests[0].query["$filter"]).endswith("p/Due eq 2030-01-02))")


async def test_v4_values_keep_their_precision(v4):
    v4.respond({})
    entity = {"At": "2030-01-02T04:00:00.1234567+01:00", "X": "-INF"}
    await run(v4, "create", entity, types={"At": "DateTimeOffset", "X": "Double"})
    assert json.loads(v4.bodies[0]) == {"At": "2030-01-02T03:00:00.1234567Z", "X": "-INF"}


def test_names_in_any_script_stay_distinct():
    sets = "".join(
        f'<EntitySet Name="{name}" EntityType="s.account"/>'
        for name in ("List_Товары", "List_Склады", "कील", "कुल")
    )
    imported = Imported(METADATA.replace("<FunctionImport", f"{sets}<FunctionImport").encode())
    for name in ("List_Товары", "List_Склады", "कील", "कुल"):
        assert imported.result.api.operations[f"{name}.get"].binding["entity_set"] == name
        config = json.dumps({"type": f"erp.{name}.query", "connection": "erp"})
        operation = testing.make_step(config, registry=imported.registry).component
        assert operation.resource.entity_set == name


async def test_a_name_with_a_slash_is_refused(v4):
    with pytest.raises(sdk.StepError, match="not a valid property name"):
        await run(v4, "get", key={"a/b": 1})
