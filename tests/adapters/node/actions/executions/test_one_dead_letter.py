"""A record has one dead letter, which its later delivery closes."""

import pytest

from tests.adapters.node.actions.executions.test_everyday_repairs import LOOK_UP
from tests.adapters.node.actions.executions.test_repair_by_reading import (
    ALL,
    CURSOR,
    MARK,
    PAY_ONCE,
    PUT,
    READ,
    SET_ASIDE,
    UNPAID,
    with_,
)
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

JOBS = {
    "worklist": lambda setting: [UNPAID, with_(PAY_ONCE, setting), MARK],
    "whole table": lambda setting: [READ, with_(PAY_ONCE, setting)],
    "overwrite and mark": lambda setting: [UNPAID, with_(PUT, setting), MARK],
}
SETTINGS = [SET_ASIDE, "timeout: 30s"]
"""With the second one, `on_error` has its default, and each run with a bad record fails."""


@pytest.fixture
async def billing(tmp_path):
    async with open_billing(tmp_path) as opened:
        yield opened


async def open_letters(billing):
    """Let the leader close what it can, and return the documents of the remaining dead letters."""
    for _ in range(3):
        await billing.node.close_covered_failures()
    listed = (await billing.node.read("deadletters", "", state="open"))["items"]
    letters = [await billing.node.read("deadletter", one["id"]) for one in reversed(listed)]
    return [one["documents"][0]["value"] for one in letters]


async def fail_in_three_runs(billing):
    """Each run reads other rows, and the last one has another price for the refused invoice."""
    for number in (5, 6, 7):
        billing.sql("INSERT INTO invoices (id) VALUES (?)", (number,))
        billing.sql("UPDATE invoices SET price = ? WHERE id = 2", (number // 7 + 10,))
        await billing.run(refused=[2])
        assert await open_letters(billing) == [{"id": 2, "price": number // 7 + 10}]


@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("job", JOBS)
async def test_the_run_that_delivers_a_corrected_row_closes_its_one_dead_letter(
    billing, job, setting
):
    await billing.deploy(*JOBS[job](setting))
    await fail_in_three_runs(billing)
    billing.sql("UPDATE invoices SET price = 12 WHERE id = 2")
    await billing.run()
    assert await open_letters(billing) == []
    assert (billing.paid, await billing.open_failures()) == ([*ALL, 5, 6, 7], 0)


@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("job", JOBS)
async def test_a_repair_delivers_the_record_that_each_run_has_set_aside(billing, job, setting):
    await billing.deploy(*JOBS[job](setting))
    await fail_in_three_runs(billing)
    assert await billing.repair() == []
    assert {"id": 2, "price": 11} in billing.records
    assert (billing.paid, await billing.open_failures()) == ([*ALL, 5, 6, 7], 0)


async def test_a_later_input_closes_the_dead_letter_of_its_record(billing):
    await billing.deploy(with_(PAY_ONCE, SET_ASIDE))
    await billing.run({"id": 1, "price": 0}, {"id": 2, "price": 0}, refused=[1, 2])
    await billing.run({"id": 2, "price": 5})
    assert await open_letters(billing) == [{"id": 1, "price": 0}]


async def test_a_row_that_the_cursor_has_passed_keeps_its_dead_letter(billing):
    await billing.deploy(CURSOR, PAY_ONCE)
    await billing.run(refused=[2])
    billing.sql("INSERT INTO invoices (id) VALUES (5)")
    await billing.run()
    assert await open_letters(billing) == [{"id": 2, "price": 10}]
    assert (await billing.repair(), billing.paid) == ([], [*ALL, 5])
    assert await billing.open_failures() == 0


@pytest.mark.parametrize("refused", [[], [1]])
async def test_a_record_that_shares_only_one_key_closes_nothing(billing, refused):
    order = """{id: order, type: sql.execute, connection: db, once_per: {order: price},
      statement: 'INSERT INTO ledger VALUES (:id, :price)', parameters: {id: id, price: price}}"""
    await billing.deploy(READ, with_(PAY_ONCE, f"{SET_ASIDE}, output: keep"), order)
    billing.sql("DELETE FROM invoices WHERE id > 1")
    await billing.run(refused=[1])
    billing.sql("UPDATE invoices SET price = 11")
    await billing.run(refused=refused)
    assert (await open_letters(billing))[0] == {"id": 1, "price": 10}


async def test_equal_inputs_without_a_key_stay_separate(billing):
    await billing.deploy(
        f"{{id: pay, type: http.request, connection: api, method: POST, path: /, {SET_ASIDE}}}"
    )
    for _ in range(2):
        await billing.run({"id": 1}, refused=[1])
    assert await open_letters(billing) == [{"id": 1}, {"id": 1}]


async def test_a_row_that_fails_before_its_write_has_one_dead_letter(billing):
    check = f"{{id: check, type: raise, code: bad, when: 'id = 2 and price = 10', {SET_ASIDE}}}"
    await billing.deploy(UNPAID, check, PAY_ONCE, MARK)
    for number in (5, 6, 7):
        billing.sql("INSERT INTO invoices (id) VALUES (?)", (number,))
        await billing.run()
        assert await open_letters(billing) == [{"id": 2, "price": 10}]
    billing.sql("UPDATE invoices SET price = 11 WHERE id = 2")
    await billing.run()
    assert (await billing.repair(rows="current"), billing.paid) == ([], [*ALL, 5, 6, 7])
    assert await billing.open_failures() == 0


@pytest.mark.parametrize("delivery", ["run", "repair"])
async def test_an_order_with_a_refused_line_has_one_dead_letter(billing, delivery):
    order = '{id: order, type: map, to: {order: id, lines: \'[{"id": id}, {"id": -id}]\'}}'
    lines = "{id: lines, type: split, path: lines}"
    await billing.deploy(
        UNPAID, order, lines, PAY_ONCE, MARK.replace("{id: id}", "{id: $parent.order}")
    )
    for number in (5, 6, 7):
        billing.sql("INSERT INTO invoices (id) VALUES (?)", (number,))
        await billing.run(refused=[-2])
        assert [one["order"] for one in await open_letters(billing)] == [2]
    billing.sql("INSERT INTO invoices (id) VALUES (8)")
    await getattr(billing, delivery)()
    assert (await open_letters(billing), await billing.open_failures()) == ([], 0)
    assert (billing.paid.count(2), billing.paid.count(-2)) == (1, 1)


async def test_a_repair_repeats_the_lookup_of_a_record_that_has_failed_by_default(billing):
    billing.sql("INSERT INTO prices VALUES (1, 7), (3, 7)")
    price = "{id: row, type: map, merge: true, to: {price: '$require(product.price, \"unknown\")'}}"
    await billing.deploy(CURSOR, LOOK_UP, price, PAY_ONCE)
    name = await billing.run()
    assert (await billing.node.read("execution", name))["state"] == "FAILED"
    billing.sql("INSERT INTO prices VALUES (2, 8)")
    assert (await billing.repair(), billing.paid) == ([], [1, 2, 3])
    assert await billing.open_failures() == 1
    billing.sql("INSERT INTO prices VALUES (4, 8)")
    assert (await billing.repair(), billing.paid) == ([], ALL)
    assert await billing.open_failures() == 0
