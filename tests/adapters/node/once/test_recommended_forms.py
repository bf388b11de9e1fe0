"""The fixes that the warnings about single records name work at the target."""

import re
from pathlib import Path

import pytest
import yaml

from tests.fakes.billing import MARK, post

UNPAID = (
    "{id: read, type: sql.query, connection: db, "
    "statement: SELECT * FROM invoices WHERE id NOT IN (SELECT id FROM marks)}"
)
KEY = "once_per: {payment: id}"


async def open_dead_letters(shop):
    await shop.node._bulks.covered.tick()
    items = (await shop.node.read("deadletters", ""))["items"]
    return sum(one["state"] == "open" for one in items)


@pytest.mark.parametrize(
    ("on_error", "state"), [("dead_letter", "COMPLETED"), ("fail_document", "FAILED")]
)
async def test_the_other_invoices_are_paid_and_marked_once(shop, on_error, state):
    await shop.apply(UNPAID, post(more=f"{KEY}, on_error: {on_error}"), MARK, options="")
    shop.refused = {("pay", 2)}
    for _ in range(4):
        shop.node.node.at_ms += 60_000
        await shop.run(state=state)
    assert shop.sent() == [1, 3, 4, 5]
    assert shop.rows("marks") == [(1, 1), (3, 2), (4, 3), (5, 4)]
    assert await open_dead_letters(shop) == 1

    shop.refused = set()
    shop.node.node.at_ms += 60_000
    await shop.run()
    await shop.repair()
    assert (shop.sent(), await open_dead_letters(shop)) == ([1, 3, 4, 5, 2], 0)


async def test_with_fail_no_run_sends_the_postings_after_a_refused_one(shop):
    """A ledger needs its postings in order, and its file looks like one that pays invoices."""
    await shop.apply(UNPAID, post(more=f"{KEY}, on_error: fail"), MARK, options="")
    shop.refused = {("pay", 2)}
    for _ in range(3):
        await shop.run(state="FAILED")
    shop.refused = set()
    await shop.run()
    assert shop.sent() == [1, 2, 3, 4, 5]


@pytest.mark.parametrize(
    ("page", "name"),
    [("pay-each-invoice-once", "pay-invoices"), ("wait-for-an-approval", "pay-approved")],
)
async def test_a_guide_marks_the_other_rows_if_one_breaks_a_constraint(shop, page, name):
    text = (Path(__file__).parents[4] / f"docs/how-to/{page}.md").read_text()
    text = re.search(rf"# processes/{name}.yaml\n(.*?)```", text, re.DOTALL)[1]
    text = text.replace("connection: erp", "connection: db").replace("'approved'", "'due'")
    steps = yaml.safe_load(text.replace("number", "id").replace("reference", "id"))["steps"]
    shop.sql("DROP TABLE invoices")
    shop.sql(
        "CREATE TABLE invoices (id integer PRIMARY KEY, cents integer, state text DEFAULT 'due', "
        "paid integer DEFAULT 0, CHECK (NOT (paid AND id = 2)))"
    )
    shop.sql("INSERT INTO invoices (id, cents) VALUES (1, 1), (2, 2), (3, 3)")
    await shop.apply(yaml.safe_dump(steps, default_flow_style=True).strip()[1:-1], options="")
    for invoice in (4, 5):
        shop.sql(f"INSERT INTO invoices (id, cents) VALUES ({invoice}, 1)")
        await shop.node.submit({})
        await shop.node.settle()
        for one in (await shop.node.read("approvals", ""))["items"]:
            await shop.node.act("decide", one["id"], choice="approve")
            await shop.node.settle()
    assert sorted(shop.sent("payments")) == [1, 2, 3, 4, 5]
    assert shop.sql("SELECT id FROM invoices WHERE paid ORDER BY id") == [(1,), (3,), (4,), (5,)]


async def test_the_approval_guide_pays_only_approved_rows_that_are_unchanged(shop):
    page = (Path(__file__).parents[4] / "docs/how-to/wait-for-an-approval.md").read_text()
    text = re.search(r"# processes/pay-approved.yaml\n(.*?)```", page, re.DOTALL)[1]
    steps = yaml.safe_load(text.replace("connection: erp", "connection: db"))["steps"]
    shop.sql("ALTER TABLE invoices RENAME n TO cents")
    shop.sql("ALTER TABLE invoices ADD state DEFAULT 'due'")
    shop.sql("ALTER TABLE invoices ADD paid integer DEFAULT 0")
    await shop.apply(yaml.safe_dump(steps, default_flow_style=True).strip()[1:-1], options="")
    await shop.run(state="WAITING")

    shop.sql("UPDATE invoices SET state = 'cancelled' WHERE id = 2")
    shop.sql("UPDATE invoices SET cents = 30 WHERE id = 3")
    for one in (await shop.node.read("approvals", ""))["items"]:
        choice = "reject" if one["show"]["invoice"] == 4 else "approve"
        await shop.node.act("decide", one["id"], choice=choice)
        await shop.node.settle()
    assert sorted(shop.sent("payments")) == [1, 5]
    assert shop.sql("SELECT id FROM invoices WHERE paid ORDER BY id") == [(1,), (5,)]
    assert await shop.dead_letters() == ["row_changed"] * 2


def example(page, heading):
    text = (Path(__file__).parents[4] / f"docs/reference/{page}.md").read_text()
    text = re.search(rf"# {heading}\n.*?```yaml\n(.*?)```", text, re.DOTALL)[1]
    text = text.replace("connection: erp", "connection: db")
    steps = yaml.safe_load(text.replace("connection: shop", "connection: bank"))
    return yaml.safe_dump(steps, default_flow_style=True).strip()[1:-1]


async def test_an_order_with_a_refused_line_is_set_aside_and_marked_only_when_complete(lists):
    lists.sql("CREATE TABLE sent_orders (id integer PRIMARY KEY)")
    unsent = UNPAID.replace("marks)", "sent_orders) AND id < 4")
    lines = ", ".join(f'{{"id": id * 10 + {at}, "order": id}}' for at in (1, 2, 3))
    shape = f"{{id: shape, type: map, to: {{id: id, lines: '[{lines}]'}}}}"
    await lists.apply(unsent, shape, example("errors", "Records with several parts"), options="")
    lists.refused = {("lines", 22)}
    await lists.run(state="FAILED")
    assert lists.rows("sent_orders") == [(1,), (3,)]
    assert await lists.dead_letters() == ["http_422"]

    lists.refused = set()
    await lists.run()
    assert lists.rows("sent_orders") == [(1,), (2,), (3,)]
    assert sorted(lists.sent("lines")) == [11, 12, 13, 21, 22, 23, 31, 32, 33]


async def test_a_declared_overwrite_takes_each_change_and_a_keyed_increment_only_the_first(shop):
    shop.sql("CREATE TABLE orders AS SELECT 7 AS number, '' AS error")
    shop.sql("CREATE TABLE customers AS SELECT 1 AS id, 0 AS orders")
    await shop.apply(example("once-per-record", "Effect keys"), options="")
    for error in ("first", "second", "first"):
        await shop.run({"number": 7, "customer": 1, "error": error})
        assert (shop.rows("orders"), shop.rows("customers")) == ([(7, error)], [(1, 1)])


async def test_the_steps_for_an_error_and_for_success_both_write_in_later_runs(shop):
    shop.sql("ALTER TABLE invoices ADD state DEFAULT 'due'")
    update = (
        "{id: %s, type: sql.execute, connection: db, parameters: {id: id, state: %s}, "
        "statement: 'UPDATE invoices SET state = :state WHERE id = :id', "
        "exactly_once: true, write_kind: overwrite}"
    )
    mark, note = update % ("mark", "'\"paid\"'"), update % ("note", "$error.code")
    await shop.apply(
        "{id: read, type: sql.query, connection: db, "
        "statement: SELECT id FROM invoices WHERE state <> 'paid'}",
        f"{{id: t, type: try, each: true, body: [{post(more=KEY)}, {mark}], "
        f"catch: [{{steps: [{note}]}}]}}",
        options="",
    )
    for refused, state in (({("pay", 2)}, "http_422"), (set(), "paid")):
        shop.refused = refused
        await shop.run()
        assert shop.sql("SELECT state FROM invoices WHERE id < 3") == [("paid",), (state,)]
    assert shop.sent() == [1, 3, 4, 5, 2]
