"""A repair delivers a record after its master data or its mapping was corrected."""

import pytest

from tests.adapters.node.actions.executions.test_repair_by_reading import (
    ALL,
    CURSOR,
    PAY_ONCE,
    SET_ASIDE,
    with_,
)
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

LOOK_UP = """{id: product, type: sql.query, connection: db, rows: all, output: {into: product},
  statement: 'SELECT price FROM prices WHERE id = :id', parameters: {id: id}}"""
PRICE = """{id: row, type: map, merge: true, to: {price: '$require(product.price, "unknown")'},
  on_error: dead_letter}"""
BOOK = """{id: book, type: sql.execute, connection: db, once_per: {entry: id}, output: keep,
  statement: 'INSERT INTO ledger VALUES (:id, 0)', parameters: {id: id}}"""
COPY = """{id: copy, type: sql.execute, connection: db, effect: idempotent, output: keep,
  write_kind: append, statement: 'INSERT INTO ledger VALUES (:id, 0)', parameters: {id: id}}"""
DECIDE = f"""{{id: by, type: decision, if: '$exists(product.price)',
  then: [{PRICE}], else: [{{id: unknown, type: raise, code: unknown, {SET_ASIDE}}}]}}"""
STORE = """{id: store, type: sql.execute, connection: db, effect: idempotent, write_kind: append,
  statement: 'INSERT INTO locked SELECT json(:price)', output: keep, on_error: dead_letter,
  parameters: {price: 'product.price ?? "unknown"'}}"""
SHAPES = {
    "mapping": [LOOK_UP, PRICE],
    "decision": [LOOK_UP, DECIDE],
    "refused write": [LOOK_UP, STORE, PRICE],
    "once write in between": [LOOK_UP, BOOK, PRICE],
    "repeatable write in between": [LOOK_UP, COPY, PRICE],
}


@pytest.fixture
async def billing(tmp_path):
    async with open_billing(tmp_path) as opened:
        opened.sql("INSERT INTO prices VALUES (1, 7), (3, 7), (4, 7)")
        yield opened


def prices_paid(billing):
    return sorted((one["id"], one["price"]) for one in billing.records)


@pytest.mark.parametrize("shape", SHAPES)
async def test_a_repair_repeats_the_lookup_and_no_write(billing, shape):
    await billing.deploy(CURSOR, *SHAPES[shape], PAY_ONCE)
    await billing.run()
    assert (await billing.repair(), billing.paid) == ([], [1, 3, 4])
    billing.sql("INSERT INTO prices VALUES (2, 8)")
    assert await billing.repair() == []
    assert prices_paid(billing) == [(1, 7), (2, 8), (3, 7), (4, 7)]
    assert [id_ for id_, _ in billing.rows("ledger")] == (ALL if "between" in shape else [])
    assert await billing.open_failures() == 0


async def test_each_item_reports_whether_its_record_has_arrived(billing):
    await billing.deploy(CURSOR, with_(PAY_ONCE, SET_ASIDE))
    await billing.run(refused=[2, 3])
    billing.refused = [3]
    name = await billing.node.begin_bulk("repair")
    await billing.node.tick_bulks()
    started = (await billing.node.read("bulk_items", name))["items"]
    assert {one["result"] for one in started} <= {"running", "waiting"}
    await billing.node.settle()
    items = (await billing.node.read("bulk_items", name))["items"]
    results = [(one["result"], one.get("record")) for one in items]
    assert results == [("arrived", None), ("failed_again", "payment 3")]


@pytest.mark.parametrize("on_error", ["dead_letter", "fail"])
async def test_the_input_runs_again_if_the_stored_document_lacks_the_lookups_key(billing, on_error):
    rename = "{id: rename, type: map, to: {number: id, found: product}}"
    price = f"""{{id: row, type: map, on_error: {on_error},
      to: {{id: number, price: '$require(found.price, "unknown")'}}}}"""
    await billing.deploy(LOOK_UP, rename, price, PAY_ONCE)
    await billing.run({"id": 2})
    billing.sql("INSERT INTO prices VALUES (2, 8)")
    assert (await billing.repair(), prices_paid(billing)) == ([], [(2, 8)])


async def test_a_mapping_that_has_replaced_its_own_input_is_not_applied_twice(billing):
    double = "{id: row, type: map, merge: true, to: {price: price + product.price}}"
    await billing.deploy(CURSOR, LOOK_UP, double, with_(PAY_ONCE, SET_ASIDE))
    await billing.run(refused=[1])
    assert await billing.repair() == []
    assert prices_paid(billing)[0] == (1, 17)


async def test_a_redrive_gets_the_values_of_a_corrected_mapping(billing):
    def steps(factor):
        total = f"{{id: row, type: map, merge: true, to: {{total: price * {factor}}}}}"
        body = "body: {id: '${id}', price: '${total}'}"
        return CURSOR, total, with_(PAY_ONCE, f"{body}, {SET_ASIDE}")

    await billing.deploy(*steps(-1))
    await billing.run(refused=ALL[:1])
    await billing.deploy(*steps(2))
    assert await billing.repair() == []
    assert prices_paid(billing)[0] == (1, 20)


async def test_a_corrected_version_takes_over_a_request_that_is_still_resent(billing):
    verify = """verify: {steps: [{id: ask, type: http.request, connection: api, path: '/${id}'}],
      done_if: $count(body) > 0, not_done_if: $count(body) = 0}"""

    def pay(number):
        return with_(PAY_ONCE, f"body: {{id: '${{{number}}}'}}, {verify}, {SET_ASIDE}")

    node, state = billing.node, billing.node.node.state
    billing.refused, billing.refusal_status = [-2], 500
    await billing.deploy(pay("-id"))
    name = await node.submit({"id": 2})
    for _ in range(3):
        await node._run(state.executions[name])
    assert state.executions[name].state == "PENDING"
    await billing.deploy(pay("id"))
    assert "still waits for `verify`" in (await billing.plan())["effects"][0]
    await node._run(state.executions[name])
    assert (await billing.repair(), billing.paid) == ([], [2])
