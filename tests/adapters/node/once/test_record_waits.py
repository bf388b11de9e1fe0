"""A doubt or an approval holds up only its own record, and every answer lets the work end."""

import pytest

from molecule.cluster.invariants import state_checks
from tests.fakes.billing import ALL, post

pytestmark = pytest.mark.slow

UNMARKED = (
    "{id: read, type: sql.query, connection: db, "
    "statement: SELECT * FROM invoices WHERE id NOT IN (SELECT id FROM marks)}"
)
MARK = "{id: mark, type: sql.upsert, connection: db, table: marks, match: id, values: {id: id}}"
KEY = "once_per: {payment: id}"
VERIFY = (
    "verify: {done_if: body.found, not_done_if: $not(body.found), steps: "
    "[{id: ask, type: http.request, connection: bank, path: '/${id}', output: replace}]}"
)
PAY = post(more=f"{KEY}, {VERIFY}")
PLACES = {
    "list": f"{PAY}, {MARK}",
    "loop": f"{{id: all, type: foreach, steps: [{PAY}, {MARK}]}}",
    "children": f"{{id: all, type: foreach, spread: true, concurrency: 3, steps: [{PAY}, {MARK}]}}",
}
REVIEW = "{id: review, type: approval, when: n > 100, show: {id: id}}"
CLAIM = "{id: new, type: dedup, key: id}"


async def play(shop, turns=400):
    await shop.node.interleaving.advance(turns)
    assert not (broken := state_checks.violations(shop.node.node.state)), broken


async def run_with(shop, invoice):
    shop.sql(f"INSERT INTO invoices VALUES ({invoice}, 1)")
    await shop.node.submit({})
    await play(shop)


async def leave_in_doubt(shop, *steps, **options):
    """Run until the payment of invoice 2 is in doubt, and return the execution that has it."""
    await shop.apply(UNMARKED, *steps, **options)
    shop.unavailable = {2}
    await shop.node.submit({})
    await play(shop, 1_000)
    shop.unavailable = set()
    (parked,) = shop.node.node.state.parked
    return parked


async def answer(shop, name, text):
    if text == "cancel":
        await shop.node.act("cancel", name.partition(".")[0])
        await shop.node.settle()
    else:
        await shop.resolve(name, text)


@pytest.mark.parametrize(
    ("place", "text"),
    [
        *(("list", text) for text in ("ask", "not_done", "done", "fail", "cancel")),
        ("loop", "ask"),
        ("children", "ask"),
    ],
)
async def test_later_runs_pay_new_invoices_and_each_answer_ends_them(shop, place, text):
    parked = await leave_in_doubt(shop, PLACES[place], options="")
    for invoice in (6, 7):
        await run_with(shop, invoice)
        assert invoice in shop.sent()
    assert shop.rows("marks") == [(one, None) for one in (1, 3, 4, 5, 6, 7)]
    if text == "done":
        shop.accepted.append(("pay", {"id": 2}))
    await answer(shop, parked, text)
    assert not shop.node.unfinished()
    if place == "children":
        # A child execution cannot read its row again after the hour of doubt.
        assert set(await shop.dead_letters()) == {"row_changed"}
        await shop.run()
    assert sorted(shop.sent()) == [one for one, _ in shop.rows("marks")] == [*ALL, 6, 7]


async def test_one_answer_fail_ends_the_runs_that_wait_for_the_record(shop):
    parked = await leave_in_doubt(shop, post(more=KEY), MARK, options="")
    await run_with(shop, 6)
    await run_with(shop, 7)
    await answer(shop, parked, "fail")
    assert not shop.node.unfinished()
    assert await shop.dead_letters() == ["given_up"] * 2
    await shop.repair()
    assert sorted(shop.sent()) == [1, 3, 4, 5, 6, 7]

    # The outcome is still unknown, so a new run asks and sends nothing.
    for name in list(shop.node.node.state.parked):
        await answer(shop, name, "fail")
    again = await shop.run(state="IN_DOUBT")
    assert 2 not in shop.sent()
    await answer(shop, again, "not_done")
    assert sorted(shop.sent()) == [*ALL, 6, 7]


async def test_a_record_that_is_resent_after_each_verify_holds_up_no_later_run(shop):
    await shop.apply(UNMARKED, post(more=f"{KEY}, {VERIFY}, timeout: 5s"), MARK, options="")
    shop.failing = {2}
    first = await shop.node.submit({})
    await play(shop, 200)
    await run_with(shop, 6)
    assert first in shop.node.node.state.executions
    assert sorted(shop.sent()) == [1, 3, 4, 5, 6]
    shop.failing = set()
    await shop.node.settle()
    assert not shop.node.unfinished()
    assert sorted(shop.sent()) == [one for one, _ in shop.rows("marks")] == [*ALL, 6]


async def test_the_time_behind_a_failing_record_counts_towards_the_outage_wait(shop):
    pay = post(more=f"{KEY}, {VERIFY}, timeout: 5s, on_error: dead_letter")
    await shop.apply(UNMARKED, pay, MARK, options="outage_wait: 30m")
    shop.failing, node = {2}, shop.node.node
    started_ms = node.at_ms
    for _ in range(4):
        await shop.node.submit({})
    for _ in range(2_000):
        if shop.node.unfinished():
            await play(shop, 10)
    assert not shop.node.unfinished()
    assert node.at_ms - started_ms < 2 * 30 * 60_000
    assert sorted(shop.sent()) == [1, 3, 4, 5]


async def test_a_run_that_the_answer_fail_ends_names_its_record(shop):
    parked = await leave_in_doubt(shop, post(), MARK, options="")
    await answer(shop, parked, "fail")
    assert (await shop.node.read("execution", parked))["error_code"] == "in_doubt_failed"
    (item,) = await shop.node.bulk("repair", {"execution": parked})
    assert (item["outcome"], item["record"]) == ("conflict", "id 2")


async def test_with_on_park_pass_a_record_that_is_in_doubt_blocks_no_key(shop):
    options = "concurrency: {by: '\"all\"', on_park: pass}"
    parked = await leave_in_doubt(shop, PAY, MARK, options=options)
    await run_with(shop, 6)
    await run_with(shop, 7)
    assert 7 in shop.sent()
    await answer(shop, parked, "ask")
    assert not shop.node.unfinished()
    assert sorted(shop.sent()) == [*ALL, 6, 7]


async def test_a_run_with_a_keyless_write_keeps_its_turn_but_lets_the_holder_pass(shop):
    parked = await leave_in_doubt(shop, PAY, MARK, options="")
    await shop.apply(UNMARKED, post("mail"), PAY, MARK, options="")
    await run_with(shop, 6)
    await run_with(shop, 7)
    assert shop.sent("mail") == [2, 6]
    await answer(shop, parked, "ask")
    assert not shop.node.unfinished()
    assert shop.sent("mail") == [2, 6, 7]
    assert sorted(shop.sent()) == [*ALL, 6, 7]


async def test_an_answer_ends_a_long_wait_at_once(shop):
    shop.sql("INSERT INTO invoices VALUES (2, 2)")  # Two documents wait, with different delays.
    parked = await leave_in_doubt(shop, PAY, MARK, options="")
    await run_with(shop, 6)
    node = shop.node.node
    (waiter,) = (one for one in node.state.executions.values() if one.id != parked)
    for _ in range(200):
        if waiter.wait_until_ms > node.at_ms + 60_000:
            break
        await play(shop, 1)
    assert waiter.wait_until_ms > node.at_ms + 60_000
    await shop.node.act("cancel", parked)
    assert waiter.wait_until_ms <= node.state.time_ms


@pytest.mark.parametrize(
    ("steps", "passes"),
    [
        ((MARK, REVIEW, post()), True),
        ((MARK, REVIEW, PAY, MARK.replace("id: mark", "id: done")), True),
        ((CLAIM, REVIEW, post(), MARK), True),
        ((REVIEW, post(), MARK), False),
        ((REVIEW, PAY, MARK), False),
    ],
)
async def test_an_approval_holds_up_later_runs_only_if_they_would_get_its_rows(shop, steps, passes):
    shop.sql("DELETE FROM invoices")
    shop.sql("INSERT INTO invoices VALUES (1, 5000)")
    await shop.apply(UNMARKED, *steps, options="")
    await shop.node.submit({})
    await play(shop)
    shop.sql("INSERT INTO invoices VALUES (2, 1)")
    await shop.node.submit({})
    await play(shop)
    assert shop.sent() == [2] * passes
    (approval,) = (await shop.node.read("approvals", ""))["items"]
    await shop.node.act("decide", approval["id"], choice="approve")
    await shop.node.settle()
    assert sorted(shop.sent()) == [1, 2]
    assert not shop.node.unfinished()
