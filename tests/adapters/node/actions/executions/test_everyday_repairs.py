"""A repair delivers a record after its master data or its mapping was corrected."""

import pytest

from tests.adapters.node.actions.executions.test_repair_by_reading import (
    ALL,
    CURSOR,
    PAY_ONCE,
    SET_ASIDE,
    priced,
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
    (listed,) = (await billing.node.read("bulks", ""))["items"]
    assert (listed["done"], listed["results"]) == (2, {"arrived": 1, "failed_again": 1})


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


@pytest.mark.parametrize("is_corrected", [False, True])
@pytest.mark.parametrize("on_error", ["dead_letter", "fail_document"])
async def test_no_repair_is_offered_for_a_row_of_a_file_that_must_not_exist(
    billing, on_error, is_corrected
):
    def steps(price):
        row = f"{{id: row, type: map, merge: true, to: {{price: {price}}}, on_error: {on_error}}}"
        write = """{id: write, type: file.write, connection: files, path: out.csv, format: csv,
          if_exists: fail, accept_warnings: [missing_once_per]}"""
        return row, "{id: all, type: combine}", write

    await billing.deploy(*steps("$number(price)"))
    await billing.run({"id": 1, "price": "7"}, {"id": 2, "price": "eight"})
    if is_corrected:
        await billing.deploy(*steps("price"))
    file, plan = billing.folder / "out.csv", await billing.plan()
    assert plan["refused"] == plan["items"] > 0, plan["effects"]
    assert "with --repeat" in " ".join(plan["effects"])
    assert await billing.repair()
    assert file.read_text().split() == ["id,price", "1,7"]
    if is_corrected:
        file.unlink()
        assert await billing.repair(repeat=True) == []
        assert file.read_text().split() == ["id,price", "1,7", "2,eight"]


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


SEND_PRICE = with_(PAY_ONCE, "body: {id: '${id}', price: '${$require(price, \"no price\")}'}")
WITHOUT_PRICE = "{id: row, type: map, to: {id: id}}"
DOUBLED = priced("price * 2")
WATCH = {"type": "file.watch", "connection": "files", "pattern": "*.csv", "format": "csv"}
WATCH |= {"after": {x: {"move": f"{x}/"} for x in ("completed", "failed")}}
WATCH |= {"stable_for": "0s", "if_same_name": "correction"}
WATCH |= {"layout": {"kinds": {"id": "integer", "price": "integer"}}}
AFTER_MAPPING = {
    "request": [SEND_PRICE],
    "dead letter": [with_(SEND_PRICE, SET_ASIDE)],
    "steps in between": [
        "{id: due, type: filter, if: id > 0}",
        "{id: order, type: sort, by: id}",
        "{id: check, type: validate, fields: {id: {type: integer}}}",
        "{id: note, type: set, set: {number: id}}",
        "{id: show, type: log, message: sending}",
        SEND_PRICE,
    ],
    "write in between": [BOOK, SEND_PRICE],
    "loop": [f"{{id: each, type: foreach, steps: [{BOOK}, {SEND_PRICE}]}}"],
    "decision": [f"{{id: by, type: decision, if: id > 0, then: [{SEND_PRICE}]}}"],
}


@pytest.mark.parametrize("tried_before", [False, True])
@pytest.mark.parametrize("shape", AFTER_MAPPING)
async def test_the_rows_of_a_cursor_pass_a_corrected_mapping(billing, shape, tried_before):
    # After `validate`, a deployment would refuse a mapping that visibly lacks the price.
    wrong = priced("cost") if shape == "steps in between" else WITHOUT_PRICE
    await billing.deploy(CURSOR, wrong, *AFTER_MAPPING[shape])
    await billing.run()
    if tried_before:
        assert (await billing.repair(), billing.paid) == ([], [])
    await billing.deploy(CURSOR, DOUBLED, *AFTER_MAPPING[shape])
    assert await billing.repair() == []
    assert prices_paid(billing) == [(id_, 20) for id_ in ALL]
    has_write = BOOK in "".join(AFTER_MAPPING[shape])
    assert [id_ for id_, _ in billing.rows("ledger")] == (ALL if has_write else [])
    assert await billing.open_failures() == 0


@pytest.mark.parametrize(
    ("wrong", "corrected", "price"),
    [
        ([priced("price * -1")], [], 10),
        ([priced("price * -1")], [DOUBLED.replace("id: row", "id: renamed")], 20),
        ([with_(priced("price * -1"), "merge: true")], [with_(DOUBLED, "merge: true")], 20),
        ([], [DOUBLED], 20),
    ],
    ids=["removed", "renamed", "overwritten field", "added"],
)
async def test_a_correction_may_change_the_mapping_steps(billing, wrong, corrected, price):
    await billing.deploy(CURSOR, *wrong, PAY_ONCE)
    await billing.run(refused=[2])
    await billing.deploy(CURSOR, *corrected, PAY_ONCE)
    assert await billing.repair() == []
    assert (billing.paid, prices_paid(billing)[1]) == (ALL, (2, price))


async def test_a_row_of_a_long_list_passes_a_corrected_mapping(tmp_path):
    store = "{id: keep, type: sql.upsert, connection: db, table: prices, match: [id]}"
    async with open_billing(tmp_path, batch_rows=2) as billing:
        billing.sql("INSERT INTO invoices (id, price) VALUES (5, 10), (6, 3), (7, 10)")
        await billing.deploy(CURSOR, priced("price - 5"), store)
        await billing.run()
        await billing.deploy(CURSOR, priced("price + 5"), store)
        assert await billing.repair() == []
        assert billing.rows("prices")[4:] == [(5, 5), (6, 8), (7, 5)]


async def test_a_row_of_a_watched_file_passes_a_corrected_mapping(billing):
    (billing.folder / "a.csv").write_text("id,price\n1,10\n2,3\n")
    await billing.deploy(priced("price > 5 ? price"), SEND_PRICE, trigger=WATCH)
    await billing.node.poll()
    await billing.node.settle()
    assert billing.paid == [1]
    await billing.deploy(DOUBLED, SEND_PRICE, trigger=WATCH)
    assert (await billing.repair(), prices_paid(billing)) == ([], [(1, 10), (2, 6)])


async def test_a_lookup_of_a_cursor_is_repeated_although_a_mapping_has_dropped_its_key(billing):
    await billing.deploy(CURSOR, LOOK_UP, priced("product.price"), SEND_PRICE)
    await billing.run()
    billing.sql("INSERT INTO prices VALUES (2, 8)")
    assert await billing.repair() == []
    assert prices_paid(billing) == [(1, 7), (2, 8), (3, 7), (4, 7)]


async def test_a_row_that_has_changed_since_is_not_mapped_again_without_an_answer(billing):
    await billing.deploy(CURSOR, WITHOUT_PRICE, SEND_PRICE)
    await billing.run()
    billing.sql("UPDATE invoices SET price = 1 WHERE id = 2")
    await billing.deploy(CURSOR, DOUBLED, SEND_PRICE)
    (question,) = await billing.repair()
    assert "the source has changed" in question
    assert billing.paid == [1, 3, 4]


async def test_a_stored_row_without_a_column_of_the_corrected_query_clears_nothing(billing):
    store = "{id: keep, type: sql.upsert, connection: db, table: prices, match: [id]}"
    await billing.deploy(CURSOR, priced("id = 1 ? -1 : 5"), store)
    await billing.run()
    await billing.deploy(CURSOR.replace("id, price", "id, paid"), priced("paid + 1"), store)
    await billing.repair()
    assert (billing.rows("prices")[0], await billing.open_failures() > 0) == ((1, 7), True)


async def test_a_total_waits_for_the_correction_of_its_file(billing):
    total = "{id: sum, type: aggregate, by: {id: id}, sum: {price: price}}"
    await billing.deploy(total, PAY_ONCE, trigger=WATCH)
    for price, paid in (("1O", []), ("10", [(1, 20), (2, 3)])):
        (billing.folder / "a.csv").write_text(f"id,price\n1,10\n1,{price}\n2,3\n")
        await billing.node.poll()
        await billing.node.settle()
        await billing.node.poll()
        assert prices_paid(billing) == paid
    assert [one.parent.name for one in sorted(billing.folder.glob("*/a*.csv"))] == [
        "completed",
        "failed",
    ]


async def test_a_record_that_the_repair_leaves_out_is_closed(billing):
    await billing.deploy(CURSOR, PAY_ONCE)
    await billing.run(refused=[1, 2, 3])
    billing.sql("UPDATE invoices SET price = 1 WHERE id = 1")
    billing.sql("DELETE FROM invoices WHERE id = 2")
    items = await billing.node.bulk("repair", rows="current")
    assert [one["result"] for one in items if "." in one["item"]] == ["closed", "closed", "arrived"]
    assert billing.paid == [3, 4]


async def test_a_row_that_the_correction_filters_out_is_closed(billing):
    await billing.deploy(CURSOR, DOUBLED, PAY_ONCE)
    await billing.run(refused=[1, 2])
    await billing.deploy(CURSOR, "{id: due, type: filter, if: id != 1}", DOUBLED, PAY_ONCE)
    items = await billing.node.bulk("repair")
    assert [one["result"] for one in items if "." in one["item"]] == ["closed", "arrived"]
    assert billing.paid == [2, 3, 4]
