"""A row that changes in its table during a wait becomes a dead letter, and the books balance."""

import pytest

from molecule.config import Limits
from tests.adapters.node.once.test_record_waits import KEY, MARK, UNMARKED, leave_in_doubt, play
from tests.fakes.billing import READ, open_billing, post
from tests.fakes.node_side import OwnerDied

pytestmark = pytest.mark.slow

PAY = post(more=KEY)
ASK = "{id: review, type: approval, show: {id: id}}"
CHANGES = READ[:-1] + ", cursor: ID}"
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


async def decide_all(shop, choice="approve"):
    for one in (await shop.node.read("approvals", ""))["items"]:
        await shop.node.act("decide", one["id"], choice=choice)
        await shop.node.settle()


async def test_a_rejected_input_is_not_sent(shop):
    await shop.apply(ASK, post().replace("POST", "PUT"))
    for invoice, choice in ((1, "reject"), (2, "approve")):
        await shop.run({"id": invoice}, state="WAITING")
        await decide_all(shop, choice)
    assert (shop.sent(), await shop.dead_letters(), shop.node.unfinished()) == ([2], [], [])


async def test_a_filter_on_the_decision_does_not_prevent_the_check(shop):
    ask = ASK[:-1] + ", ask_once_per: {invoice: id}}"
    allowed = "{id: allowed, type: filter, if: decision.choice = 'approve'}"
    await decide_after_changes(shop, ask, allowed, PAY)
    assert sorted(shop.sent()) == [1, 5]


async def test_a_repeated_read_neither_follows_nor_moves_its_cursor(lists):
    await lists.apply(CHANGES, ASK, PAY)
    await lists.run(state="WAITING")
    await decide_all(lists)
    lists.sql("INSERT INTO invoices VALUES (6, 6), (7, 7), (8, 8), (9, 9)")
    await lists.run(state="WAITING")
    lists.sql("DELETE FROM invoices WHERE id = 7")
    lists.sql("UPDATE invoices SET n = 77 WHERE id = 8")
    lists.sql("INSERT INTO invoices VALUES (10, 10)")
    await decide_all(lists)
    assert lists.sent() == [1, 2, 3, 4, 5, 6, 9]
    assert await lists.dead_letters() == ["row_changed"] * 2
    await lists.run(state="WAITING")
    await decide_all(lists)
    assert lists.sent()[7:] == [10]


async def test_a_repeated_read_may_be_as_long_as_the_first(tmp_path):
    async with open_billing(tmp_path, Limits()) as shop:
        shop.sql(
            "WITH RECURSIVE n(id) AS (SELECT 6 UNION ALL SELECT id + 1 FROM n WHERE id < 10500) "
            "INSERT INTO invoices SELECT id, 0 FROM n"
        )
        await shop.apply(UNMARKED, ASK[:-1] + ", when: n = 1}", MARK)
        await shop.run(state="WAITING")
        shop.sql("DELETE FROM invoices WHERE id = 9000")
        await decide_all(shop)
        assert shop.sql("SELECT count(*), sum(id = 9000) FROM marks") == [(10_499, 0)]
        assert await shop.dead_letters() == ["row_changed"]


@pytest.mark.parametrize("steps", [(MARK, PAY), (post().replace("POST", "PUT"), MARK)])
async def test_rows_that_a_lost_owner_has_marked_are_not_set_aside(lists, steps):
    async def die_after_the_mark(_):
        if lists.rows("marks"):
            lists.node.before_commit = None
            raise OwnerDied

    await lists.apply(UNMARKED, ASK, *steps)
    await lists.run(state="WAITING")
    lists.node.before_commit = die_after_the_mark
    await decide_all(lists)
    assert lists.node.before_commit is None
    assert (set(lists.sent()), await lists.dead_letters()) == ({1, 2, 3, 4, 5}, [])


PACE = "{id: pace, type: wait, for: 30s}"
COPY = "{id: copy, type: sql.insert, connection: db, table: copies}"


@pytest.mark.parametrize("write", [COPY, COPY[:-1] + ", exactly_once: true}"])
@pytest.mark.parametrize(
    ("minutes", "is_changed", "copied"),
    [(60, True, [1, 4, 5]), (60, False, [1, 2, 3, 4, 5]), (1, True, [1, 2, 3, 4, 5])],
)
async def test_a_bulk_write_after_an_outage_has_only_confirmed_rows(
    lists, write, minutes, is_changed, copied
):
    await lists.apply(READ, PACE, write)
    name = await lists.node.submit({})
    while (await lists.node.read("execution", name))["state"] != "WAITING":
        await play(lists, 1)
    if is_changed:
        lists.sql("DELETE FROM invoices WHERE id = 2")
        lists.sql("UPDATE invoices SET n = 77 WHERE id = 3")
    lists.node.node.at_ms += minutes * 60_000
    await lists.node.settle()
    assert lists.rows("copies") == [(n, n) for n in copied]
    assert await lists.dead_letters() == ["row_changed"] * (5 - len(copied))
    assert (await lists.node.read("balance", name))["totals"]["unexplained"] == 0
