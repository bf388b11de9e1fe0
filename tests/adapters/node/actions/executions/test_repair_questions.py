"""A repair asks where no key shows that it is safe, and only there. The target is the judge."""

import pytest
import yaml

from molecule.model.errors import Conflict
from tests.adapters.node.actions.executions.test_repair_by_reading import (
    ALL,
    KEEP,
    PAY,
    PUT,
    READ,
    SET_ASIDE,
    priced,
    with_,
)
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

HOUR_MS = 3_600_000
CHECK = "{id: check, type: http.request, connection: api, method: POST, path: /, output: keep}"
PUBLISH = "{id: publish, type: queue.put, queue: prices, key: id}"
START = "{id: start, type: dispatch, process: child}"
STORE = "{id: store, type: sql.upsert, connection: db, table: prices, match: [id], values: {id: id, price: price}}"  # noqa: E501
REMOVE = """{id: remove, type: sql.execute, connection: db, effect: idempotent,
  statement: 'DELETE FROM prices WHERE id = :id', parameters: {id: id}}"""


@pytest.fixture
async def billing(tmp_path):
    async with open_billing(tmp_path) as opened:
        yield opened


def process(name, *steps, trigger=None):
    head = {"molecule": 2, "process": name, "trigger": trigger or {"type": "manual"}}
    return head | {"steps": list(map(yaml.safe_load, steps))}


async def queued(billing):
    """Take the queue's items, and return them as the rows of `ledger`."""
    take = "{id: take, type: queue.get, queue: prices, max: 10}"
    book = "{id: book, type: sql.insert, connection: db, table: ledger, values: {id: id, price: price}}"  # noqa: E501
    await billing.deploy(take, book)
    for _ in range(3):  # A run gets one item of each key.
        await billing.run()
    return list(billing.sql("SELECT id, price FROM ledger"))


@pytest.mark.parametrize(("newer", "rows"), [(1, [(1, 6)]), (2, [(2, 6), (1, 5)])])
async def test_a_publisher_does_not_queue_an_older_state(billing, newer, rows):
    await billing.deploy(CHECK, PUBLISH)
    await billing.run({"id": 1, "price": 5}, refused=ALL)
    await billing.run({"id": newer, "price": 6})
    assert ["source_version" in one for one in await billing.repair()] == [True] * (newer == 1)
    assert await queued(billing) == rows


@pytest.mark.parametrize(("later", "rows"), [(1, [(1, 6)]), (2, [(2, 6), (1, 5)])])
async def test_a_redrive_does_not_queue_an_earlier_row_of_the_same_key(billing, later, rows):
    guard = priced('price = 5 ? $error("locked") : price')
    await billing.deploy(with_(guard, SET_ASIDE), PUBLISH)
    await billing.run({"id": 1, "price": 5}, {"id": later, "price": 6})
    await billing.deploy(with_(priced("price"), SET_ASIDE), PUBLISH)
    await billing.node.bulk("redrive")
    assert await queued(billing) == rows


async def test_a_list_does_not_overtake_an_earlier_message(billing):
    await billing.deploy(PUBLISH)
    await billing.node.submit({"id": 1, "price": 5})
    await billing.node.submit({"id": 2, "price": 6}, {"id": 1, "price": 7})
    await billing.node.submit({"id": 1, "price": 8})
    await billing.node.settle()  # The newest execution that may run goes first.
    assert [price for id_, price in await queued(billing) if id_ == 1] == [5, 7, 8]


async def test_a_list_waits_only_for_the_messages_of_its_destination(billing):
    node = billing.node
    await billing.deploy(PUBLISH.replace("queue: prices", "queue: '${to}'"))
    single = await node.submit({"id": 1, "price": 5, "to": "prices"})
    lists = [
        await node.submit(*({"id": id_, "price": 7, "to": to} for id_ in (1, 2)))
        for to in ("prices", "other")
    ]
    executions = node.node.state.executions
    may_run = [x.id for x in executions.values() if x.ready_serial or x.state == "ASSIGNED"]
    assert may_run == [single, lists[1]]
    await node.settle()
    assert [price for id_, price in await queued(billing) if id_ == 1] == [5, 7]


@pytest.mark.parametrize("hours", [0, 2])
@pytest.mark.parametrize("child", [PAY, PUT])
async def test_a_late_repair_starts_no_payment_again(billing, child, hours):
    others, node = [process("child", child)], billing.node
    keep = with_(KEEP, "on_error: fail") if child is PAY and hours else KEEP
    await billing.deploy(READ, START, priced("0"), keep, others=others)
    await billing.run()
    node.node.at_ms += hours * HOUR_MS
    await billing.deploy(READ, START, priced("price"), keep, others=others)
    questions = await billing.repair()
    assert billing.paid == ALL
    if child is PAY and hours:
        assert "`dedup_window` has passed" in questions[0]
        assert await billing.repair(skip=["start"]) == []
    assert (billing.paid, billing.rows("prices")) == (ALL, billing.rows("invoices"))


@pytest.mark.parametrize("has_written", [True, False])
async def test_a_redrive_without_a_key_asks_if_another_row_was_written(billing, has_written):
    update = """{id: set, type: sql.execute, connection: db, effect: idempotent,
      statement: 'INSERT OR REPLACE INTO prices SELECT :id, :price * (SELECT count(*) + :price / 6 FROM locked)',
      parameters: {id: id, price: price}, on_error: dead_letter}"""  # noqa: E501
    await billing.deploy(update)
    later = 6 if has_written else 4
    await billing.run({"id": 1, "price": 5}, {"id": 1 if has_written else 2, "price": later})
    billing.sql("INSERT INTO locked VALUES (0)")
    items = await billing.node.bulk("redrive")
    assert any("a later row" in one["detail"] for one in items) is has_written
    assert billing.rows("prices") == ([(1, 6)] if has_written else [(1, 5), (2, 4)])


@pytest.mark.parametrize("later", [1, 2])
async def test_a_retry_through_a_script_does_not_silently_keep_older_values(billing, later):
    read = READ.replace("invoices'", "invoices WHERE id = :id', parameters: {id: id}, rows: one")
    await billing.deploy(read, "{id: row, type: script, code: return document}", PUT)
    failed = await billing.run({"id": 1}, refused=ALL)
    await billing.run({"id": later})
    billing.sql("UPDATE invoices SET price = 11")
    if later == 1:
        with pytest.raises(Conflict, match="--overwrite"):
            await billing.node.retry(failed)
    await billing.node.bulk("retry", overwrite=later == 1)
    assert {"id": 1, "price": 11} in billing.records


SHAPES = {
    "decision": [f"{{id: by, type: decision, if: price = -1, then: [{REMOVE}], else: [{STORE}]}}"],
    "removal first": [with_(REMOVE, "when: price = -1"), with_(STORE, "when: price != -1")],
    "removal last": [with_(STORE, "when: price != -1"), with_(REMOVE, "when: price = -1")],
}


async def fail_update(billing, shape):
    await billing.deploy(*SHAPES[shape])
    await billing.run({"id": 1, "price": 4})
    billing.sql("CREATE TRIGGER no BEFORE UPDATE ON prices BEGIN SELECT RAISE(ABORT, 'no'); END")
    await billing.run({"id": 1, "price": 5})
    billing.sql("DROP TRIGGER no")


@pytest.mark.parametrize("shape", SHAPES)
async def test_a_failed_update_does_not_bring_a_deleted_row_back(billing, shape):
    await fail_update(billing, shape)
    await billing.run({"id": 1, "price": -1})
    store, remove = ("by/store", "by/remove") if shape == "decision" else ("store", "remove")
    (question,) = await billing.repair()
    assert store in question.partition("may overwrite:")[2].partition(".")[0]
    assert shape != "decision" or remove not in question
    assert len(await billing.repair(skip=[remove])) == 1
    assert await billing.repair(skip=[store, remove]) == []
    assert billing.rows("prices") == []


@pytest.mark.parametrize("shape", ["decision", "removal first"])
async def test_an_update_after_other_updates_needs_no_question(billing, shape):
    await fail_update(billing, shape)
    await billing.run({"id": 2, "price": 6})
    assert (await billing.repair(), billing.rows("prices")) == ([], [(1, 5), (2, 6)])


@pytest.mark.parametrize("has_version", [False, True])
async def test_a_source_version_replaces_the_question_about_newer_data(billing, has_version):
    statement = """{id: store, type: sql.execute, connection: db, effect: idempotent,
      statement: 'REPLACE INTO prices SELECT :id, :price * (:price - 5)',
      parameters: {id: id, price: price}}"""
    await billing.deploy(statement)
    await billing.run({"id": 1, "price": 5}, {"id": 2, "price": 5})
    await billing.run({"id": 1, "price": 6})
    await billing.deploy(with_(STORE, "source_version: price") if has_version else STORE)
    questions = await billing.repair()
    assert ["source_version" in one for one in questions] == [True, True] * (not has_version)
    assert billing.rows("prices") == [(1, 6), (2, 5)][: 1 + has_version]
