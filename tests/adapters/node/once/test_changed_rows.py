"""A row that changes in its table during a wait becomes a dead letter, and the books balance."""

import pytest

from tests.adapters.node.once.test_record_waits import KEY, MARK, UNMARKED, leave_in_doubt
from tests.fakes.billing import post

pytestmark = pytest.mark.slow

PAY = post(more=KEY)
ASK = "{id: review, type: approval, show: {id: id}}"
TOTAL = "{id: all, type: combine}, {id: sum, type: map, to: {id: $sum($.id)}}"


async def decide_after_changes(shop, *steps):
    """Cancel invoice 2, correct 3, reject 4, and return the totals of the run."""
    await shop.apply(UNMARKED, *steps, options="track: {invoice: id}")
    name = await shop.run(state="WAITING")
    shop.sql("DELETE FROM invoices WHERE id = 2")
    shop.sql("UPDATE invoices SET n = 77 WHERE id = 3")
    for one in (await shop.node.read("approvals", ""))["items"]:
        choice = "reject" if one["show"]["id"] == 4 else "approve"
        await shop.node.act("decide", one["id"], choice=choice)
        await shop.node.settle()
    assert (await shop.node.read("execution", name))["state"] == "COMPLETED"
    assert await shop.dead_letters() == ["row_changed"] * 2
    return (await shop.node.read("balance", name))["totals"]


@pytest.mark.parametrize(
    ("steps", "sent"),
    [
        ((ASK, PAY, MARK), [1, 5]),
        ((ASK[:-1] + ", ask_once_per: {invoice: id}}", PAY, MARK), [1, 5]),
        (
            (ASK, f"{{id: all, type: foreach, spread: true, concurrency: 2, steps: [{PAY}]}}"),
            [1, 5],
        ),
        ((ASK, TOTAL, post()), [6]),
    ],
    ids=["list", "alone", "children", "total"],
)
async def test_only_approved_rows_that_are_unchanged_are_sent(lists, steps, sent):
    totals = await decide_after_changes(lists, *steps)
    assert sorted(lists.sent()) == sent
    assert [totals[name] for name in ("read", "filtered", "rejected", "unexplained")] == [
        5,
        1,
        2,
        0,
    ]


async def test_an_operator_can_send_the_stored_rows(shop):
    await decide_after_changes(shop, ASK, PAY, MARK)
    await shop.repair()
    assert sorted(shop.sent()) == [1, 5]
    await shop.repair(rows="stored")
    assert sorted(shop.sent()) == [1, 2, 3, 5]


async def test_a_row_that_changed_during_a_doubt_is_sent_by_the_next_run(lists):
    name = await leave_in_doubt(lists, PAY, MARK, options="")
    lists.sql("UPDATE invoices SET n = 77 WHERE id = 2")
    await lists.resolve(name, "not_done")
    assert sorted(lists.sent()) == [1, 3, 4, 5]
    assert await lists.dead_letters() == ["row_changed"]
    assert (await lists.node.read("balance", name))["totals"]["unexplained"] == 0
    await lists.run()
    assert (lists.sent()[-1], lists.sent(field="n")[-1]) == (2, 77)
