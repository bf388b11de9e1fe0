"""A list, or an execution that is parked or waits for another, is never overtaken unnoticed."""

import json

import pytest

from molecule.cluster.invariants import state_checks
from tests.fakes.billing import open_billing, post

pytestmark = pytest.mark.slow

SLOW = "{id: later, type: wait, for: 1h, when: slow}"
CALL = "{id: call, type: dispatch, process: other, wait: true, output: keep}"
CHILDREN = f"{{id: each, type: foreach, spread: true, concurrency: 2, steps: [{SLOW}]}}"
PUBLISH = "{id: put, type: queue.put, queue: orders, key: id}"
PUT = "{id: put, type: http.request, connection: bank, method: PUT, path: '/o/${id}/state'}"


@pytest.fixture
async def shop(tmp_path):
    async with open_billing(tmp_path) as shop:
        yield shop


def order(number, n, *, slow=False):
    return {"id": number, "n": n, "slow": slow}


async def start(shop, *inputs):
    """Let each input get as far as it can before the next one arrives."""
    names = []
    for documents in inputs:
        names.append(await shop.node.submit(*documents))
        for name in (names[-1], *shop.node.node.state.executions):
            await shop.node.interleaving.advance(100, only=name)
        assert not state_checks.violations(shop.node.node.state)
    return names


async def play(shop, *inputs):
    names = await start(shop, *inputs)
    await shop.node.settle()
    assert not state_checks.violations(shop.node.node.state)
    return [await shop.node.read("execution", name) for name in names]


def published(shop):
    """Return a list that receives the `n` of each message, in the order of publication."""
    seen = []

    async def record(commands):
        seen.extend(json.loads(x.put_item.value)["n"] for x in commands if x.HasField("put_item"))

    shop.node.before_commit = record
    return seen


@pytest.mark.parametrize("wait", [SLOW, CALL, CHILDREN], ids=["timer", "dispatch", "children"])
@pytest.mark.parametrize("others", [[], [order(2, 9)]], ids=["record", "list"])
async def test_a_message_is_published_before_the_newer_one(shop, wait, others):
    await shop.apply(wait, PUBLISH, options="", other=SLOW)
    seen = published(shop)
    views = await play(shop, [order(1, 1, slow=True), *others], [order(1, 2)])
    assert [one["state"] for one in views] == ["COMPLETED"] * 2
    assert [n for n in seen if n != 9] == [1, 2]


async def test_the_records_behind_a_list_do_not_wait_for_each_other(shop):
    await shop.apply(SLOW, PUBLISH, options="")
    seen = published(shop)
    first, last = [order(1, 1, slow=True), order(2, 1)], [order(1, 5), order(2, 5)]
    await play(shop, first, [order(1, 3, slow=True)], [order(1, 4)], [order(2, 2)], last)
    assert seen == [1, 1, 2, 3, 4, 5, 5]


@pytest.mark.parametrize(
    ("wait", "others"), [(SLOW, [order(2, 9)]), (CALL, [])], ids=["list", "dispatch"]
)
async def test_an_overtaken_write_fails_instead_of_replacing_newer_data(shop, wait, others):
    await shop.apply(wait, PUT, options="", other=SLOW)
    older, newer = await play(shop, [order(1, 1, slow=True), *others], [order(1, 2)])
    assert (older["state"], newer["state"]) == ("FAILED", "COMPLETED")
    assert shop.sent("o/1/state", "n") == [2]
    assert "was not written" in await shop.timeline(older["id"])


async def test_an_order_whose_line_fails_is_not_marked_although_its_header_is_written(shop):
    shop.sql("CREATE TABLE headers (id integer PRIMARY KEY)")
    shop.sql("CREATE TABLE lines (id integer, n integer PRIMARY KEY CHECK (n > 0))")
    write = "type: sql.upsert, connection: db"
    await shop.apply(
        f"{{id: header, {write}, table: headers, match: id, values: {{id: id}}}}",
        "{id: lines, type: split, path: lines}",
        f"{{id: line, {write}, table: lines, match: n}}",
        "{id: orders, type: distinct, key: id}",
        f"{{id: mark, {write}, table: marks, match: id, values: {{id: id}}}}",
        options="",
    )
    numbers = {1: (1, -1, -2), 2: (2, 3)}
    orders = [{"id": x, "lines": [{"id": x, "n": n} for n in ns]} for x, ns in numbers.items()]
    await shop.run(*orders, state="FAILED")
    assert (shop.rows("headers"), shop.rows("marks")) == ([(1,), (2,)], [(2, None)])
    assert len(await shop.dead_letters()) == 1


async def test_a_record_whose_duplicate_was_dropped_arrives_by_the_repair_of_its_first_run(shop):
    await shop.apply("{id: new, type: dedup, key: $string(id)}", SLOW, post(), options="")
    shop.refused.add(("pay", 1))
    first, duplicate = await play(shop, [order(1, 1, slow=True)], [order(1, 1)])
    assert (first["state"], duplicate["state"], shop.sent()) == ("FAILED", "COMPLETED", [])
    await shop.node.close_covered_failures()
    assert len((await shop.node.read("failures"))["items"]) == 1
    shop.refused.clear()
    await shop.repair()
    await shop.node.settle()
    assert (shop.sent(), (await shop.node.read("failures"))["items"]) == ([1], [])


PAY_ONCE = post(more="when: slow, once_per: {payment: id}, body: {id: '${id}'}")


@pytest.mark.parametrize("others", [[], [order(2, 9)]], ids=["record", "list"])
async def test_a_parked_execution_publishes_before_the_newer_one(shop, others):
    await shop.apply(PAY_ONCE, PUBLISH, options="")
    shop.unanswered.add(("pay", 1))
    seen = published(shop)
    older = await shop.run(order(1, 1, slow=True), *others, state="IN_DOUBT")
    await start(shop, [order(1, 2)])
    await shop.resolve(older, "done")
    assert [n for n in seen if n != 9] == [1, 2]


async def test_a_parked_execution_holds_up_no_other_record(shop):
    await shop.apply(PAY_ONCE, PUBLISH, options="")
    shop.unanswered.add(("pay", 1))
    seen = published(shop)
    await play(shop, [order(1, 1, slow=True)], [order(2, 2)])
    assert seen == [2]


async def test_a_list_that_waits_for_a_record_in_doubt_publishes_before_the_newer_one(shop):
    await shop.apply(PAY_ONCE, PUBLISH, options="", other=PAY_ONCE)
    shop.unanswered.add(("pay", 1))
    holder = await shop.run(order(1, 0, slow=True), state="IN_DOUBT", process="other")
    seen = published(shop)
    older, _ = await start(shop, [order(1, 1, slow=True), order(2, 9)], [order(1, 2)])
    assert (await shop.node.read("execution", older))["state"] == "WAITING"
    await shop.resolve(holder, "done")
    assert [n for n in seen if n != 9] == [1, 2]


async def test_a_parked_execution_merges_its_own_staging_table(shop):
    shop.sql("CREATE TABLE stage (id integer, n integer, slow boolean)")
    await shop.apply(
        "{id: stage, type: sql.replace, connection: db, table: stage, output: keep}",
        PAY_ONCE,
        "{id: merge, type: sql.execute, connection: db, effect: idempotent, write_kind: overwrite, "
        "statement: 'REPLACE INTO marks SELECT id, n FROM stage'}",
        options="",
    )
    shop.unanswered.add(("pay", 1))
    older = await shop.run(order(1, 1, slow=True), state="IN_DOUBT")
    await start(shop, [order(2, 2)])
    await shop.resolve(older, "done")
    assert shop.rows("marks") == [(1, 1), (2, 2)]


async def test_an_accepted_write_lets_later_inputs_pass_a_parked_execution(shop):
    await shop.apply(PAY_ONCE, PUBLISH[:-1] + ", accept_warnings: [overtaken_write]}", options="")
    shop.unanswered.add(("pay", 1))
    seen = published(shop)
    await play(shop, [order(1, 1, slow=True)], [order(1, 2)])
    assert seen == [2]
