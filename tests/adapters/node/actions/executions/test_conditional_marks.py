"""A row that changes during its delivery stays unmarked, and the next run sends it."""

import re
from pathlib import Path

import pytest
import yaml

from molecule.config import Limits
from tests.fakes.billing import open_billing

pytestmark = pytest.mark.slow

PAGE = Path(__file__).parents[5] / "docs/reference/record-guarantees.md"
QUERY = "SELECT id, name FROM customers WHERE NOT synced"
READ = f"{{id: read, type: sql.query, connection: db, statement: '{QUERY}'}}"
SEND = "{id: send, type: sql.upsert, connection: crm, table: contacts, match: id}"
MARK = (
    "{id: mark, type: sql.upsert, connection: db, table: customers, match: id, "
    "values: {id: id, synced: 'true'}}"
)
UPDATE = (
    "{id: mark, type: sql.execute, connection: db, parameters: {id: id}, effect: idempotent, "
    "statement: 'UPDATE customers SET synced = true WHERE id = :id'}"
)
ADD = "{id: send, type: sql.insert, connection: crm, table: contacts, once_per: {contact: %s}}"
COPY = SEND.replace("crm", "db")
SOURCE = (
    "CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT, synced BOOLEAN)",
    "INSERT INTO customers VALUES (1, 'a', false), (2, NULL, false), (3, 'c', false)",
    f"CREATE VIEW pending AS {QUERY}",
    # Counting takes some milliseconds, so that no two reads have the same time.
    (
        "CREATE VIEW stamped AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n "
        "WHERE i < 30000) SELECT *, strftime('%Y-%m-%d %H:%M:%f') AS sent_at FROM pending "
        "WHERE (SELECT count(*) FROM n)"
    ),
)
SENT = [(1, "new"), (2, None), (3, "c")]


@pytest.fixture(params=[1000, 2], ids=["short", "long"])
async def shop(tmp_path, request):
    async with open_billing(tmp_path, Limits(batch_rows=request.param)) as shop:
        shop.connections["crm"] = shop.connections["db"]
        for statement in SOURCE:
            shop.sql(statement)
        yield shop


def change_during_delivery(shop, change="name = 'new', synced = false", key="PRIMARY KEY"):
    shop.sql(f"CREATE TABLE contacts (id INTEGER {key}, name TEXT)")
    shop.sql(
        "CREATE TRIGGER meanwhile AFTER INSERT ON contacts WHEN new.name = 'a' "
        f"BEGIN UPDATE customers SET {change} WHERE id = 1; END"
    )


def unmarked(shop):
    return [number for number, _ in shop.sql(QUERY)]


@pytest.mark.parametrize(
    ("steps", "left"),
    [
        ((READ, SEND, MARK), [1]),
        ((READ, SEND, UPDATE), [1]),
        ((READ, COPY, MARK), [1]),
        ((READ, COPY, UPDATE), [1]),
        ((READ.replace(QUERY, "SELECT * FROM pending"), COPY, MARK), [1]),
        ((READ, COPY, f"{{id: both, type: transaction, connection: db, steps: [{MARK}]}}"), [1]),
        ((READ.replace(QUERY, f"{QUERY} ORDER BY name LIMIT 2"), SEND, MARK), [1, 3]),
        ((READ, f"{{id: each, type: foreach, steps: [{SEND}, {MARK}]}}"), [1]),
        (
            (READ, "{id: all, type: combine}, {id: rows, type: split, path: $}", SEND, MARK),
            [1, 2, 3],
        ),
    ],
    ids=["upsert", "update", "copy", "copy-update", "view", "block", "limit", "loop", "combined"],
)
async def test_a_change_between_the_read_and_the_mark_arrives(shop, steps, left):
    change_during_delivery(shop)
    await shop.apply(*steps, options="")
    name = await shop.run()
    assert (unmarked(shop), await shop.dead_letters()) == (left, [])
    assert (await shop.node.read("balance", name))["totals"]["unexplained"] == 0
    assert "stays unmarked" in await shop.timeline(name)
    await shop.run()
    assert (shop.rows("contacts"), unmarked(shop)) == (SENT, [])


@pytest.mark.parametrize(
    "query", ["SELECT *, random() AS sent_at FROM pending", "SELECT * FROM stamped"]
)
async def test_a_column_that_differs_in_each_read_is_no_change(shop, query):
    mark = UPDATE.replace("{id: id}", "{id: id, at: sent_at}").replace("true", ":at IS NOT NULL")
    change_during_delivery(shop)
    shop.sql("ALTER TABLE contacts ADD sent_at")
    await shop.apply(READ.replace(QUERY, query), SEND, mark, options="")
    await shop.run()
    assert unmarked(shop) == [1]
    assert "stays unmarked" not in await shop.timeline(await shop.run())
    assert ([row[:2] for row in shop.rows("contacts")], unmarked(shop)) == (SENT, [])


@pytest.mark.parametrize(
    ("steps", "left"),
    [((), [1]), (("{id: all, type: combine}, {id: rows, type: split, path: $}",), [1, 2, 3])],
    ids=["rows", "combined"],
)
async def test_a_redrive_marks_only_the_rows_that_a_new_read_confirms(shop, steps, left):
    change_during_delivery(shop)
    shop.sql("CREATE TRIGGER refuse BEFORE INSERT ON contacts BEGIN SELECT RAISE(ABORT, 'no'); END")
    await shop.apply(READ, *steps, SEND[:-1] + ", on_error: dead_letter}", MARK, options="")
    await shop.run()
    shop.sql("DROP TRIGGER refuse")
    for one in (await shop.node.read("deadletters", ""))["items"]:
        await shop.node.act("redrive", one["id"])
        await shop.node.settle()
    assert (len(shop.rows("contacts")), unmarked(shop)) == (3, left)


async def test_a_change_of_every_row_is_still_a_change(shop):
    change_during_delivery(shop)
    shop.sql("DELETE FROM customers WHERE id > 1")
    await shop.apply(READ, SEND, MARK, options="")
    await shop.run()
    assert unmarked(shop) == [1]


@pytest.mark.parametrize(
    ("key", "sent"), [("id", ["a"]), ("'[id, name]'", ["a", "new"])], ids=["record", "version"]
)
async def test_a_changed_row_is_added_again_only_if_its_key_has_changed(shop, key, sent):
    change_during_delivery(shop, key="")
    shop.sql("DELETE FROM customers WHERE id = 2")
    await shop.apply(READ, ADD % key, MARK, options="")
    for _ in range(2):
        await shop.run()
    assert [name for number, name in shop.rows("contacts") if number == 1] == sent
    assert unmarked(shop) == []


async def test_a_row_that_has_left_the_read_is_still_marked(shop):
    change_during_delivery(shop, "name = 'gone'")
    read = READ.replace(QUERY, f"{QUERY} AND coalesce(length(name), 0) < 2")
    await shop.apply(read, SEND, MARK, options="")
    await shop.run()
    assert unmarked(shop) == []


async def test_a_failed_second_read_fails_the_run_and_marks_nothing(shop):
    change_during_delivery(shop, "name = '{'")
    read = READ.replace(QUERY, f"{QUERY} AND (unicode(name) IS NOT 123 OR json(name))")
    await shop.apply(read, SEND, MARK, options="")
    await shop.run(state="FAILED")
    assert unmarked(shop) == [1, 2, 3]


async def test_the_manuals_conditional_mark_needs_no_second_read(shop):
    (example,) = re.findall(r"```yaml\n(- id: mark\n.*?)```", PAGE.read_text(), re.DOTALL)
    mark = yaml.safe_load(example)[0] | {"connection": "db", "accept_warnings": ["stale_record"]}
    change_during_delivery(shop)
    await shop.apply(READ, SEND, yaml.safe_dump(mark, default_flow_style=True), options="")
    assert "stays unmarked" not in await shop.timeline(await shop.run())
    await shop.run()
    assert (shop.rows("contacts"), unmarked(shop)) == (SENT, [])
