"""Empty values, keys, decimals and single bad values, between a table and a REST application."""

import pytest

from molecule.expression.expression import data_error
from molecule.steps.sync.contradictions import new_copies
from tests.adapters.worker.sync.test_fields import FROM_API, messages
from tests.connectors.http.sync.application import SHORT, thing

pytestmark = pytest.mark.slow


async def test_an_undeclared_false_does_not_become_a_text_or_a_match_value(sync):
    sync.app.things = {1: thing(1, name=False), 2: thing(2, name="Ann"), 3: thing(3, code=False)}
    await sync.deploy(**FROM_API)
    await sync.run()
    assert sync.names() == ["Ann"]
    text = " ".join(await messages(sync))
    assert "`empty: {source: false}`" in text
    assert "`code` is empty" in text


async def test_a_field_that_is_always_false_is_written_with_a_warning(sync):
    sync.app.things = {1: thing(1, name=False), 2: thing(2, name=False)}
    await sync.deploy(**FROM_API)
    execution = await sync.run()
    assert (sync.names(), await messages(sync)) == (["0", "0"], [])  # As SQLite spells false.
    assert "`empty: {source: false}`" in str(await sync.node.read("timeline", execution["id"]))


async def test_a_boolean_may_become_a_text(sync):
    sync.app.things = {number: thing(number, name=number > 11) for number in range(1, 13)}
    await sync.deploy(**FROM_API)
    await sync.run()
    assert (len(sync.names()), await messages(sync)) == (12, [])


@pytest.mark.parametrize(
    "settings",
    [
        {"source": SHORT | {"empty": False}},
        {"fields": {"name": {"from": "name", "empty": {"source": False}}}},
    ],
)
async def test_a_declared_false_is_read_and_written_as_nothing(sync, settings):
    sync.app.things = {1: thing(1, name=False), 2: thing(2, name="Ann")}
    await sync.deploy(**FROM_API | settings, direction="both")
    await sync.run()
    assert sync.names() == [None, "Ann"]
    sync.sql("UPDATE b SET name = NULL")
    await sync.run()
    assert [one["name"] is False for one in sync.app.things.values()] == [True, True]
    assert await messages(sync) == []


async def test_a_side_s_false_is_refused_for_a_field_that_can_be_true(sync):
    sync.app.things = {1: thing(1, name=True)}
    await sync.deploy(**FROM_API | {"source": SHORT | {"empty": False}})
    await sync.run()
    assert "`empty: {source: null}`" in (await messages(sync))[0]


async def test_a_side_s_zero_means_no_parent_and_leaves_quantities(sync):
    sync.sql("ALTER TABLE b ADD parent INTEGER")
    sync.sql("ALTER TABLE b ADD stock INTEGER")
    sync.app.things = {1: thing(1, parent=0, stock=0), 2: thing(2, parent=1, stock=0)}
    fields = {"parent": {"from": "parent", "ref": "things"}, "stock": "stock"}
    await sync.deploy(**FROM_API, fields=fields)
    await sync.run()
    assert "`empty: {source: 0}`" in (await messages(sync))[0]
    await sync.deploy(**FROM_API | {"source": SHORT | {"empty": 0}}, fields=fields)
    await sync.run()
    assert list(sync.sql("SELECT parent, stock FROM b ORDER BY code")) == [(None, 0), (1, 0)]


async def test_a_key_that_the_target_has_assigned_is_not_written(sync):
    sync.app.things = {7: thing(7)}
    await sync.deploy(to="api", fields={"name": "name", "id": "id"})
    await sync.run()
    sync.sql("UPDATE a SET name = 'Eve'")
    await sync.run()
    assert [(one["id"], one["name"]) for one in sync.app.things.values()] == [
        *((7, "old"), (8, "Eve"), (9, "Eve"))
    ]
    assert ["is the key of the target's" in one for one in await messages(sync)] == [True, True]


@pytest.mark.parametrize(("answer", "ids"), [("source", (1, 1)), ("target", (1, 9))])
async def test_no_answer_to_a_conflict_overwrites_a_key(sync, answer, ids):
    sync.sql("ALTER TABLE b ADD erp_id INTEGER")
    sync.sql("INSERT INTO b VALUES (1, 'c1', 'Ada', 9)")
    await sync.deploy(fields={"erp_id": "id"}, direction="both")
    await sync.run()
    await sync.command(action="answer", record="things", side="source", id=1, answer=answer)
    await sync.node.settle()
    query = "SELECT a.id, erp_id FROM a JOIN b USING (code) WHERE code = 'c1'"
    assert list(sync.sql(query)) == [ids]


async def test_a_key_that_came_from_the_source_follows_it(sync):
    await sync.deploy(side={"key": "code"}, fields={"name": "name", "id": "id"})
    await sync.run()
    sync.sql("UPDATE a SET code = 'c0' WHERE id = 2")
    await sync.run()
    assert list(sync.sql("SELECT id, code FROM b")) == [(1, "c1"), (2, "c0")]
    assert await messages(sync) == []


@pytest.mark.parametrize(("edited", "other"), [("a", "b"), ("b", "a")])
async def test_an_unlisted_value_stops_only_its_own_field(sync, edited, other):
    for table in "ab":
        sync.sql(f"ALTER TABLE {table} ADD tier TEXT DEFAULT 'x'")
    fields = {"name": "name", "tier": {"from": "tier", "values": {"x": "x", "y": "y"}}}
    await sync.deploy(fields=fields, direction="both")
    await sync.run()
    sync.sql(f"UPDATE {edited} SET name = 'Eve', tier = 'z' WHERE id = 1")
    await sync.run()
    assert list(sync.sql(f"SELECT name, tier FROM {other} WHERE id = 1")) == [("Eve", "x")]
    assert "lists only x, y" in (await messages(sync))[0]
    sync.sql(f"UPDATE {edited} SET tier = 'y' WHERE id = 1")
    await sync.run()
    assert list(sync.sql(f"SELECT tier FROM {other} WHERE id = 1")) == [("y",)]
    assert await messages(sync) == []


async def test_each_new_record_gets_its_own_random_value(sync):
    await sync.deploy(to="api", side={"on_create": {"secret": "$random()"}})
    await sync.run()
    assert len({one["secret"] for one in sync.app.things.values()}) == 2


def ignore_unknown_fields(sync):
    def ignore(_request, body, act):
        if body:
            body.pop("actve", None)
        act()

    sync.disturb(ignore)


async def test_a_create_that_lacks_a_value_of_on_create_fails_and_stops_the_next(sync):
    ignore_unknown_fields(sync)
    await sync.deploy(to="api", side={"on_create": {"actve": "true"}})
    failed = await sync.run()
    assert failed["error_code"] == "not_stored"
    assert "things 1 must be corrected" in failed["error"]
    assert "`write_only: [actve]`" in failed["error"]
    assert (await sync.run())["error_code"] == "unsynchronized"
    assert sync.api_names() == ["Ada"]
    await sync.deploy(to="api", side={"on_create": {"actve": "true"}, "write_only": ["actve"]})
    assert ((await sync.run())["state"], sync.api_names()) == ("COMPLETED", ["Ada", "Bob"])
    await sync.node.close_covered_failures()
    assert failed["id"] in str(await sync.node.read("failures"))


async def test_a_create_fails_if_the_application_keeps_its_default_for_a_value_of_on_create(sync):
    sync.disturb(lambda _request, body, act: (body and body.update(status="draft"), act())[0])
    await sync.deploy(to="api", side={"on_create": {"status": "'publish'"}})
    assert "has ignored or changed `status`" in (await sync.run())["error"]


async def test_an_ignored_mark_is_refused_and_written_after_its_correction(sync):
    ignore_unknown_fields(sync)
    await sync.deploy(to="api", deletes={"set": {"actve": False}})
    await sync.run()
    sync.sql("DELETE FROM a WHERE id = 1")
    failed = await sync.run()
    assert (failed["error_code"], "`actve`" in failed["error"]) == ("unsynchronized", True)
    await sync.deploy(to="api", deletes={"set": {"active": False}})
    assert (await sync.run())["state"] == "COMPLETED"
    assert [one.get("active") for one in sync.app.things.values()] == [False, None]


async def test_a_run_fails_if_the_application_ignores_a_mapped_value(sync):
    await sync.deploy(to="api")
    await sync.run()
    sync.disturb(lambda _request, body, act: (body and body.update(name="Ada"), act())[0])
    sync.sql("UPDATE a SET name = 'Cy' WHERE id = 1")
    failed = await sync.run()
    assert (failed["error_code"], "`name`" in failed["error"]) == ("unsynchronized", True)


async def test_expressions_calculate_exactly_with_a_table_s_decimals(sync):
    sync.sql("ALTER TABLE a ADD net DECIMAL(9,2) DEFAULT 0.1")
    sync.sql("ALTER TABLE a ADD tax DECIMAL(9,2) DEFAULT 0.2")
    await sync.deploy(to="api", fields={"gross": "net + tax", "is_paid": "net + tax = 0.3"})
    await sync.run()
    assert [(one["gross"], one["is_paid"]) for one in sync.app.things.values()] == [(0.3, True)] * 2


async def test_creates_fill_their_batch_and_updates_follow_their_reads(sync):
    sizes = []

    def create_many(request, body, act):
        if request.path != "/bulk":
            return act()
        sizes.append(len(body))
        added = {at: one | {"id": at} for at, one in enumerate(body, len(sync.app.things) + 1)}
        sync.app.things |= added
        return sync.app.respond(list(added.values()))

    for number in range(3, 63):
        sync.sql(f"INSERT INTO a VALUES ({number}, 'c{number}', 'Ada')")
    sync.app.fill(12)
    sync.disturb(create_many)
    create = {"path": "/bulk", "body": "${values}", "batch": 50, "atomic": True}
    await sync.deploy(to="api", side={"create": create})
    await sync.run()
    assert (sizes, sync.api_names()) == ([38, 12], sorted(sync.names("a")))
    methods = "".join(one.method[:2] for one in sync.app.requests)
    assert "PA" * 11 not in methods


async def test_expressions_calculate_exactly_with_an_application_s_numbers(sync):
    for column in ("gross", "cents", "total", "rounded", "first"):
        sync.sql(f"ALTER TABLE b ADD {column} REAL")
    parts = [{"price": 0.1}, {"price": 0.2}]
    sync.app.things = {1: thing(1, net=0.1, tax=0.2, price={"net": 19.99}, parts=parts, count=3)}
    fields = {"gross": "net + tax", "cents": "$floor(price.net * 100)"}
    fields |= {"total": "$sum(parts.price)", "rounded": "count * 1.1"}
    await sync.deploy(**FROM_API, side={"on_create": {"first": "net * 3"}}, fields=fields)
    await sync.run()
    rows = sync.sql("SELECT gross, cents, total, rounded, first FROM b")
    assert list(rows) == [(0.3, 1999, 0.3, 3.3, 0.3)]


async def test_a_tiny_number_does_not_become_zero(sync):
    sync.sql("ALTER TABLE b ADD twice REAL")
    sync.app.things = {1: thing(1, mass=1e-200)}
    await sync.deploy(**FROM_API, fields={"twice": "mass * 2"})
    await sync.run()
    assert list(sync.sql("SELECT twice FROM b")) == [(2e-200,)]


async def test_a_number_equals_the_text_that_spells_it(sync):
    sync.app.things = {1: thing(1, level=5)}
    await sync.deploy(**FROM_API, fields={"name": "level = '5' ? 'equal' : 'other'"})
    await sync.run()
    assert sync.names() == ["equal"]


@pytest.mark.parametrize("kind", ["DECIMAL(9,2)", "REAL"])
async def test_expressions_calculate_exactly_with_the_numbers_of_lines(sync, kind):
    sync.sql(f"CREATE TABLE parts (id INTEGER PRIMARY KEY, a_id INTEGER, sku TEXT, net {kind})")
    sync.sql("INSERT INTO parts VALUES (1, 1, 'A', 19.99)")
    lines = {"source": {"table": "parts", "parent": "a_id"}, "target": "items"}
    lines |= {"match": {"sku": "sku"}, "fields": {"cents": "$floor(net * 100)"}}
    await sync.deploy(to="api", children={"lines": lines})
    await sync.run()
    assert sync.app.things[1]["items"] == [{"sku": "A", "cents": 1999}]


async def test_an_undeclared_false_does_not_become_the_text_of_a_line(sync):
    sync.sql("CREATE TABLE parts (id INTEGER PRIMARY KEY, b_id INTEGER, sku TEXT, note TEXT)")
    notes = ("fragile", False)
    sync.app.things = {n: thing(n, items=[{"sku": "A", "note": notes[n - 1]}]) for n in (1, 2)}
    lines = {"source": "items", "target": {"table": "parts", "parent": "b_id"}}
    lines |= {"match": {"sku": "sku"}, "fields": {"note": "note"}}
    await sync.deploy(**FROM_API, children={"lines": lines})
    await sync.run()
    assert list(sync.sql("SELECT note FROM parts")) == [("fragile",)]
    assert "`items[].note` is false at the source" in (await messages(sync))[0]
    lines["fields"] = {"note": {"from": "note", "empty": {"source": False}}}
    await sync.deploy(**FROM_API, children={"lines": lines})
    await sync.run()
    assert list(sync.sql("SELECT note FROM parts ORDER BY id")) == [("fragile",), (None,)]


@pytest.mark.parametrize(
    ("other", "stored", "warns"),
    [("false", "false", True), ("false", False, False), ("true", "false", False)],
)
@pytest.mark.parametrize("is_line", [False, True])
async def test_a_run_warns_if_an_application_stores_a_false_as_text(
    sync, other, stored, warns, is_line
):
    def convert(_request, body, act):
        for values in (body["items"] if is_line else [body]) if body else ():
            values["note"] = stored if values["note"] is False else values["note"]
        act()

    sync.sql("ALTER TABLE a ADD data JSON")
    for key, value in ((1, "false"), (2, other)):
        data = f'{{"note": {value}, "cart": [{{"sku": "A", "note": {value}}}]}}'
        sync.sql("UPDATE a SET data = ? WHERE id = ?", (data, key))
    sync.disturb(convert)
    lines = {"source": "data.cart", "target": "items", "match": {"sku": "sku"}}
    children = {"children": {"lines": lines | {"fields": {"note": "note"}}}}
    await sync.deploy(to="api", **children if is_line else {"fields": {"note": "data.note"}})
    execution = await sync.run()
    timeline = await sync.node.read("timeline", execution["id"])
    assert (len(sync.app.things), "`empty: {source: false}`" in str(timeline)) == (2, warns)


async def test_the_timeline_names_a_copied_change_that_may_be_a_restore(sync):
    await sync.deploy(direction="both")
    await sync.run()
    sync.sql("UPDATE a SET name = 'Eve' WHERE id = 1")
    await sync.run()
    sync.sql("UPDATE b SET name = 'Ada' WHERE code = 'c1'")
    execution = (await sync.run())["id"]
    assert f"--execution {execution} --record" in str(await sync.node.read("timeline", execution))
    sync.node.node.at_ms += 60_000
    await sync.command(action="undo", execution=execution, record="things", id="1")
    await sync.node.settle()
    assert "warning" not in str(await sync.node.read("timeline", (await sync.run())["id"]))
    assert sync.names("a") == sync.names() == ["Eve", "Bob"]


async def test_a_quotient_keeps_the_digits_of_a_float(sync):
    sync.sql("ALTER TABLE b ADD third REAL")
    sync.app.things = {1: thing(1, mass=10)}
    await sync.deploy(**FROM_API, fields={"third": "mass / 3", "name": "$string(mass / 3)"})
    await sync.run()
    assert list(sync.sql("SELECT third, name FROM b")) == [(10 / 3, "3." + "3" * 33)]


@pytest.mark.parametrize(
    ("condition", "net", "written"),
    [
        ("net > 100", "20.00", "no"),
        ("net > 100", "120.00", "yes"),
        ("net != 0", "0.00", "no"),
        ("parts[net > 100]", "20.00", "no"),
        ('net = "7"', "007", "no"),
    ],
)
async def test_an_amount_in_a_string_compares_with_a_number(sync, condition, net, written):
    sync.app.things = {1: thing(1, net=net, parts=[{"net": net}, {"net": "100"}])}
    await sync.deploy(**FROM_API, fields={"name": f"({condition}) ? 'yes' : 'no'"})
    await sync.run()
    assert sync.names() == [written]


async def test_a_failed_run_names_the_copied_change_that_may_be_a_restore(sync, monkeypatch):
    async def fail(*_):
        raise data_error("the end of the poll has failed")

    await sync.deploy(direction="both")
    await sync.run()
    sync.sql("UPDATE a SET name = 'Eve' WHERE id = 1")
    await sync.run()
    sync.sql("UPDATE b SET name = 'Ada' WHERE code = 'c1'")
    monkeypatch.setattr(new_copies, "warn", fail)
    execution = await sync.run()
    assert sync.names("a") == ["Ada", "Bob"]
    assert "has failed; warning: the target shows values" in str(execution)
    assert f"--execution {execution['id']} --record things" in str(execution)
