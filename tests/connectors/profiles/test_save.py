"""`save` creates or updates a record with its lines, and never doubles either."""

import asyncio
import json

import pytest
from aiohttp import web

from molecule.config import Limits
from molecule.connector_base.http.saving.changes import is_unchanged
from molecule.rehearsal import suite
from molecule.sdk.testing.builders import installed_components
from tests.connectors.profiles import desk
from tests.connectors.profiles.erp import PROFILE, SAVE, running

TEA, POT = {"sku": "TEA", "quantity": 2, "rate": 7}, {"sku": "POT", "quantity": 1, "rate": 19}
WRITES = [("POST", "customers"), ("POST", "orders"), ("POST", "lines"), ("POST", "lines")]


@pytest.fixture
async def erp():
    async with running() as server:
        yield server


def order(number="1001", lines=(TEA, POT), email="ada@example.com"):
    return {"number": number, "email": email, "name": "Ada", "lines": list(lines)}


def assert_stored_once(erp):
    ((customer, *address),) = erp.rows("customers", "id", "email", "name", "country")
    assert address == ["ada@example.com", "Ada", erp.germany]
    ((parent, *head),) = erp.rows("orders", "id", "number", "customer")
    assert head == ["1001", customer]
    assert erp.rows("lines", "order", "product", "quantity", "taxes") == [
        (parent, erp.tea, 2, [erp.low]),
        (parent, erp.pot, 1, [erp.high]),
    ]
    assert not erp.locks


def product_step(values):
    return (
        "steps: [{id: save, type: erp.products.save, connection: erp, match: {sku: CUP}, "
        f"values: {values}}}]"
    )


async def test_a_new_order_gets_its_customer_and_lines_and_is_then_left_alone(erp):
    (first,) = (await erp.save(order())).values
    assert erp.writes == WRITES
    assert [line["product"] for line in first["lines"]] == [erp.tea, erp.pot]
    assert (await erp.save(order(lines=(POT, TEA)))).values == [first]
    assert erp.writes == []
    assert_stored_once(erp)


async def test_a_correction_updates_adds_and_removes_lines(erp):
    cup = erp.add("products", sku="CUP")
    await erp.save(order(lines=(TEA, TEA | {"quantity": 9}, POT)))
    first, second, _ = erp.tables["lines"]
    lines = (TEA | {"quantity": 5}, TEA, POT | {"sku": "CUP"})
    assert (await erp.save(order(lines=lines))).state == "COMPLETED"
    assert erp.writes == [("DELETE", "lines"), ("PATCH", "lines"), ("POST", "lines")]
    assert erp.rows("lines", "product", "quantity") == [(erp.tea, 2), (erp.tea, 5), (cup, 1)]
    assert list(erp.tables["lines"])[:2] == [first, second]


async def test_each_code_is_looked_up_once_for_a_list(erp):
    outcome = await erp.save(*(order(str(n), lines=[TEA]) for n in range(5)))
    searched = [table for method, table, _ in erp.requests if method == "GET"]
    assert (outcome.state, len(erp.rows("lines")), len(erp.rows("customers"))) == (
        "COMPLETED",
        5,
        1,
    )
    assert [searched.count(table) for table in ("products", "taxes", "countries")] == [1, 1, 1]


async def test_an_unknown_code_fails_its_record_until_the_product_exists(erp):
    bad = order("1000", [TEA, POT | {"sku": "CUP"}])
    outcome = await erp.save(bad, order())
    ((document, _, error),) = outcome.dead_letters
    assert 'values.lines[1].product: `products` has no record with `sku` "CUP"' in error
    assert_stored_once(erp)
    cup = erp.add("products", sku="CUP")
    assert (await erp.save(document.value)).values[0]["lines"][1]["product"] == cup


@pytest.mark.parametrize(
    ("table", "values", "message"),
    [
        ("products", {"sku": "TEA"}, '`products` has 3 records with `sku` "TEA"'),
        ("orders", {"number": "1001"}, '`orders` has 2 records with `number` "1001"'),
    ],
)
async def test_an_ambiguous_code_or_key_writes_no_order(erp, table, values, message):
    for _ in range(2):
        erp.add(table, **values)
    assert message in (await erp.save(order())).error
    assert (erp.writes, erp.locks) == ([("POST", "customers")], [])


@pytest.mark.parametrize(
    ("document", "message"),
    [
        (order(number=""), "match.number: must not be null or empty"),
        (order(email=""), "values.customer: is required, but its code is empty"),
        (order(lines=()), "returned no value"),
        (order(lines=[{"quantity": 1}]), "values.lines[0].product: has no code"),
    ],
)
async def test_a_missing_key_or_code_writes_no_order(erp, document, message):
    assert message in (await erp.save(document)).error
    assert not erp.rows("orders")


@pytest.mark.parametrize("at", range(len(WRITES)))
@pytest.mark.parametrize("arrival", ["at once", "late", "never"])
async def test_a_lost_response_doubles_nothing(erp, at, arrival):
    """A late request arrives after the step's first search for it."""
    late = []

    async def arrive_after_search(apply, count):
        while len(erp.requests) < count + 1:  # noqa: ASYNC110
            await asyncio.sleep(0.005)
        await asyncio.sleep(0.02)
        apply()

    async def lose(_method, _table, apply):
        if len(erp.writes) != at + 1:
            return apply()
        if arrival == "late":
            late.append(asyncio.create_task(arrive_after_search(apply, len(erp.requests))))
        elif arrival == "at once":
            apply()
        return web.Response(status=500)

    erp.on_write = lose
    steps = SAVE + "    retry: {max: 3, first: 1ms, errors: [transient.unknown]}\n"
    profile = PROFILE.replace("50ms", "400ms") if arrival == "late" else PROFILE
    outcome = await erp.save(order(), steps=steps, profile=profile)
    await asyncio.gather(*late)
    assert outcome.state == "COMPLETED", outcome.error
    erp.tables["lines"] = dict(sorted(erp.tables["lines"].items(), key=lambda x: x[1]["product"]))
    assert_stored_once(erp)


async def test_a_write_that_always_gets_a_server_error_fails_its_record(erp):
    async def fail(_method, _table, _apply):
        return web.Response(status=500)

    erp.on_write = fail
    steps = SAVE + "    retry: {max: 3, first: 1ms, errors: [transient.unknown]}\n"
    assert "sent 4 times, and not stored" in (await erp.save(order(), steps=steps)).error
    erp.on_write = None
    assert (await erp.save(order())).state == "COMPLETED"
    assert_stored_once(erp)


@pytest.mark.parametrize("at", range(len(WRITES)))
async def test_a_crash_during_any_write_doubles_nothing(erp, at):
    load = erp.load(order(), timeout="500ms")

    async def crash(_method, _table, apply):
        if len(erp.writes) == at + 1:
            load.stop()
        return apply()

    erp.on_write = crash
    assert (await load.outcome()).state == "COMPLETED"
    assert (erp.writes, load.attempts > 1) == (WRITES, True)
    assert_stored_once(erp)


async def test_concurrent_executions_create_one_order_and_one_customer(erp):
    outcomes = await asyncio.gather(*(erp.load(order()).outcome() for _ in range(4)))
    assert {one.state for one in outcomes} == {"COMPLETED"}
    assert erp.writes == WRITES
    assert_stored_once(erp)


async def test_a_record_that_the_search_does_not_show_yet_is_not_created_again(erp):
    erp.unindexed = {"orders", "customers"}
    for _ in range(2):
        assert (await erp.save(order())).state == "COMPLETED"
    assert erp.writes == []
    erp.unindexed = set()
    await erp.save(order())
    assert (erp.writes, len(erp.rows("orders")), len(erp.rows("customers"))) == ([], 1, 1)


async def test_a_value_that_was_not_stored_is_reported_and_a_repair_sets_it(erp):
    async def limit(_method, table, apply):
        response = apply()
        for line in erp.tables["lines"].values() if table == "lines" else ():
            line["quantity"] = 1
        return response

    erp.on_write = limit
    error = (await erp.save(order())).error
    assert "created, but in `lines[0]`, the application has ignored or changed `quantity`" in error
    erp.on_write = None
    await erp.save(order())
    assert erp.writes == [("PATCH", "lines")]
    assert_stored_once(erp)


async def test_a_list_of_objects_is_updated_only_if_the_application_replaces_it(erp):
    await erp.save(steps=product_step("{images: [{src: a}], tags: [{name: a}]}"))
    await erp.save(steps=product_step("{images: [{src: a}], tags: [{name: b}]}"))
    assert erp.requests[-2] == ("PATCH", "products", {"tags": [{"name": "b"}]})
    outcome = await erp.save(steps=product_step("{images: [{src: b}]}"))
    assert ("declare `replaced: true`" in outcome.error, erp.writes) == (True, [])


async def test_a_write_only_field_is_sent_only_with_a_new_record(erp):
    await erp.save(steps=product_step("{note: New, price: 1}"))
    assert erp.rows("products", "note")[-1] == ("New",)
    await erp.save(steps=product_step("{note: Again, price: 2}"))
    assert erp.rows("products", "note", "price")[-1] == ("New", 2)
    for cost, writes in ((2, []), (3, [("PATCH", "products")])):
        await erp.save(steps=product_step(f"{{cost: {cost}}}"))
        assert erp.writes == writes


async def test_the_values_default_to_the_document(erp):
    steps = "steps: [{id: a, type: erp.products.save, connection: erp, match: {sku: '${sku}'}}]"
    await erp.save({"sku": "TEA", "price": 4}, {"sku": "CUP", "price": 2}, steps=steps)
    assert erp.rows("products", "sku", "price") == [("TEA", 4), ("POT", None), ("CUP", 2)]


async def test_an_odata_record_is_updated_with_its_etag():
    item = {"id": "5b1f6c1e-0000-4000-8000-000000000001", "Name": "Tea", "@odata.etag": 'W/"1"'}
    step = "type: app.items.save, match: {Name: Tea}, values: {Until: null}, output: replace"
    stored = item | {"Until": "0001-01-01"}
    before = item | {"Until": "2026-01-01"}
    profile = desk.ERP.replace("    changed: Modified\n", "    batch: false\n")
    async with running() as erp, desk.serving({"value": [before]}, before, stored) as server:
        connections = {"app": ("odata", f"{{base_url: '{server.url}', tls: 'off'}}")}
        text, files = (
            f"steps: [{{id: a, connection: app, {step}}}]",
            {"connectors/app.yaml": profile},
        )
        outcome = await erp.history.load(text, connections, files=files).outcome()
    assert [(method, body) for method, _, body in server.requests][1:] == [
        ("GET", None),
        ("PATCH", {"Until": "0001-01-01"}),
    ]
    assert outcome.values[0]["Until"] is None


@pytest.mark.parametrize(
    ("wanted", "stored", "expected"),
    [
        (33.333333, 33.33, True),
        ("19.90", 19.9, True),
        ([2, 1], [1, 2], True),
        ("Ada@example.com", "ada@example.com", True),
        (24.4, "24", False),
        (1.004, 1, False),
        ("Smith", "SMITH", False),
        ([1], [1, 2], False),
        (False, True, False),
    ],
)
def test_a_small_correction_counts_as_a_change(wanted, stored, expected):
    assert is_unchanged(wanted, stored) is expected


@pytest.mark.parametrize(
    ("settings", "profile", "message"),
    [
        ("match: {id: 1}, values: {}", PROFILE, "match.id: is read-only"),
        ("match: {number: A}, values: {id: 1}", PROFILE, "values.id: the field is read-only"),
        (
            "match: {note: A}, values: {}",
            PROFILE.replace('"${match}"', '{number: "${match.number}"}'),
            "can search only by `number`",
        ),
        ("", PROFILE.replace("refers_to: taxes", "refers_to: taxs"), "did you mean taxes"),
        ("", PROFILE.replace("refers_to: taxes", "refers_to: lines"), "lines needs `list`, `get`"),
    ],
)
def test_lint_refuses(settings, profile, message):
    step = f"{{id: a, type: app.orders.save, connection: app, {settings}}}"
    built = desk.build(f"trigger: {{type: manual}}\nsteps: [{step}]", profile)
    assert message in " ".join(map(str, built.findings))


async def test_a_test_case_needs_no_answers_and_shows_the_codes():
    files = desk.repository(SAVE.replace("erp", "app").replace("TIMEOUT", "5s"), PROFILE)
    values = {
        "customer": {"email": "a@b.c", "or_create": {"name": "Ada", "country": {"code": "DE"}}},
        "lines": {"product": {"sku": "TEA"}, "quantity": 2, "taxes": {"rate": 7}},
    }
    files["processes/p.yaml"] = files["processes/p.yaml"].replace(b"    output: replace\n", b"")
    effect = {"step": "save", "sent": {"match": {"number": "1001"}, "values": values}}
    case = {"name": "new", "input": [order(lines=[TEA], email="a@b.c")]}
    case |= {"crash": {"during": "save"}, "expect": {"effects": [effect]}}
    files["tests/p.yaml"] = json.dumps({"process": "p", "cases": [case]}).encode()
    report = await suite.run(files, installed_components(), Limits())
    assert not report.findings
    assert [result.problems for result in report.results] == [()]
