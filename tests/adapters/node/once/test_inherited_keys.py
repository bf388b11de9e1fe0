"""Behind `dedup` or `diff`, a record that comes again does not repeat the effects that it had."""

import pytest

from molecule.model.errors import InvalidProcess
from molecule.model.records.record_keys import OFFERED_AGAIN
from tests.fakes.billing import ALL, MARK, READ, post

DEDUP = "{id: first, type: dedup, key: id, window: 7d}"
DIFF = "{id: changes, type: diff, by: id}"
ROWS = "{id: rows, type: map, to: {id: value.id, n: value.n}}"
LOG = "catch: [{steps: [{id: say, type: log, message: failed}]}]"
ASIDE = "on_error: dead_letter"
INSERT = "{id: add, type: sql.insert, connection: db, table: copies, exactly_once: true}"
trackers = pytest.mark.parametrize("tracker", [DEDUP, DIFF], ids=["dedup", "diff"])


def attempt(*steps, each=False):
    return f"{{id: attempt, type: try, each: {each}, body: [{', '.join(steps)}], {LOG}}}"


@trackers
@pytest.mark.parametrize("each", [False, True])
async def test_a_catch_repeats_nothing_and_loses_nothing(lists, tracker, each):
    await lists.apply(READ, tracker, attempt(post(), post("ship"), each=each))
    for lists.refused in ({("pay", 4)}, {("ship", 4)}, {("ship", 4)}, set(), set()):
        await lists.run()
    assert sorted(lists.sent()) == sorted(lists.sent("ship")) == ALL


@trackers
async def test_the_next_run_finishes_a_failed_one_although_the_step_was_renamed(lists, tracker):
    await lists.apply(READ, tracker, post(), MARK)
    lists.refused = {("pay", 4)}
    await lists.run(state="FAILED")
    lists.refused = set()
    renamed = post("new", path="pay")
    loop = f"{{id: all, type: foreach, spread: true, concurrency: 2, steps: [{renamed}]}}"
    await lists.apply(READ, tracker, loop, MARK)
    await lists.run()
    await lists.repair()
    assert sorted(lists.sent()) == ALL
    assert lists.rows("marks") == sorted(zip(lists.sent(), ALL, strict=True))


@pytest.mark.parametrize("is_refunded", [False, True])
@pytest.mark.parametrize("is_inside", [False, True])
async def test_a_person_decides_whether_a_catch_has_refunded(lists, is_refunded, is_inside):
    pay = post().replace("{into: paid}", "keep")
    steps = [attempt(pay, post("ship"))] if is_inside else [pay, attempt(post("ship"))]
    steps[-1] = steps[-1].replace(LOG, f"catch: [{{steps: [{post('refund')}]}}]")
    await lists.apply(READ, DEDUP, *steps)
    for lists.refused in ({("ship", 4)}, set(), set()):
        await lists.run()
    await lists.repair()
    assert (lists.sent(), lists.sent("refund"), lists.sent("ship")) == (ALL, ALL, [1, 2, 3])
    assert await lists.dead_letters() == ["change_may_repeat"] * 5
    if is_refunded:
        await lists.repair(repeat=True)
        assert (sorted(lists.sent()), set(lists.sent("ship"))) == (sorted(ALL * 2), set(ALL))
    else:
        await lists.repair(skip=["attempt/pay" if is_inside else "pay"])
        assert (lists.sent(), sorted(lists.sent("ship"))) == (ALL, ALL)


async def test_a_claim_that_has_expired_is_sent_again(shop):
    await shop.apply(DEDUP, post())
    await shop.run({"id": 1})
    shop.node.node.at_ms += 8 * 86_400_000
    await shop.run({"id": 1})
    assert shop.sent() == [1, 1]


async def test_a_change_that_was_set_aside_comes_again_from_current_data(lists):
    pay = post(more="body: {id: '${value.id}'}")
    await lists.apply(READ, DIFF, pay, post("ship", ASIDE))
    lists.refused = {("ship", 2)}
    for _ in range(3):
        assert OFFERED_AGAIN in await lists.timeline(await lists.run())
    lists.refused = set()
    lists.sql("UPDATE invoices SET n = 20 WHERE id = 2")
    await lists.run()
    await lists.repair(overwrite=True)
    await lists.run()
    assert (lists.sent(), lists.sent("ship", "n")) == (ALL, [1, 3, 4, 5, 20])


async def test_the_next_run_does_not_repeat_a_redrive(shop):
    await shop.apply(READ, DIFF, post(more=ASIDE))
    shop.refused = {("pay", 2)}
    await shop.run()
    shop.refused = set()
    await shop.node.bulk("redrive", rows="stored")
    assert sorted(shop.sent()) == ALL
    await shop.run()
    assert sorted(shop.sent()) == ALL


async def test_an_equal_change_at_a_later_time_is_sent(lists):
    await lists.apply(READ, DIFF, post("ship"), post(more="when: value.n = 0"))
    for n, fails in ((0, False), (1, False), (0, True), (0, False)):
        lists.sql(f"UPDATE invoices SET n = {n} WHERE id = 1")
        lists.refused = {("ship", 1)} if fails else set()
        await lists.run(state="FAILED" if fails else "COMPLETED")
    assert lists.sent() == [1, 1]


async def test_a_short_list_marks_the_removals_from_a_long_one(lists):
    await lists.apply(READ, DIFF, post(more=ASIDE))
    await lists.run()
    lists.sql("DELETE FROM invoices WHERE id > 1")
    for lists.refused in ({("pay", 3)}, set(), set()):
        await lists.run()
    assert lists.sent() == [*ALL, 2, 4, 5, 3]


async def test_a_person_decides_about_a_half_delivered_record_that_changes(shop):
    create = post(more="when: change = 'added'").replace("{into: paid}", "keep")
    await shop.apply(READ, DIFF, create, post("ship", ASIDE))
    shop.refused = {("ship", 2), ("ship", 3)}
    await shop.run()
    shop.sql("UPDATE invoices SET n = 20 WHERE id = 2")
    shop.sql("DELETE FROM invoices WHERE id = 3")
    shop.refused = set()
    await shop.run()
    assert (await shop.dead_letters())[:2] == ["change_may_repeat", "change_reverted"]
    assert (shop.sent(), shop.sent("ship")) == (ALL, [1, 4, 5])


@trackers
@pytest.mark.parametrize("is_repaired", [False, True])
async def test_dispatch_starts_only_the_failed_execution_again(shop, tracker, is_repaired):
    start = "{id: start, type: dispatch, process: child, wait: true}"
    await shop.apply(READ, tracker, start, MARK, child=post())
    shop.refused = {("pay", 3)}
    await shop.run(state="FAILED")
    shop.refused = set()
    if is_repaired:
        await shop.repair("child")
    shop.node.node.at_ms += 86_400_000
    await shop.run()
    await shop.repair("child")
    assert sorted(shop.sent()) == ALL
    assert shop.rows("marks") == sorted(zip(shop.sent(), ALL, strict=True))


AUDIT = "{id: note, type: sql.execute, connection: db, statement: INSERT INTO audit DEFAULT VALUES}"
LOADS = {
    "diff": ("FAILED", READ, DIFF, ROWS, INSERT),
    "audit": ("FAILED", AUDIT[:-1] + ", write_kind: append}", READ, DEDUP, INSERT),
    "catch": ("COMPLETED", READ, DEDUP, attempt(INSERT)),
    "catch once": ("COMPLETED", READ, DEDUP, attempt(INSERT.replace("true", "false"))),
    "catch all": ("COMPLETED", attempt(READ, DEDUP, INSERT)),
}


@pytest.mark.parametrize("load", LOADS)
async def test_an_insert_gets_each_row_once(lists, load):
    state, *steps = LOADS[load]
    await lists.apply(*steps)
    lists.sql("UPDATE invoices SET n = 0 WHERE id = 4")
    await lists.run(state=state)
    # The dead letter keeps the change, so `diff` does not output it again.
    await lists.run(state="COMPLETED" if load == "diff" else state)
    lists.sql("UPDATE invoices SET n = 4 WHERE id = 4")
    await lists.run()
    assert lists.rows("copies") == lists.rows("invoices")


@pytest.mark.parametrize("kind", ["append", "clear"])
async def test_a_statement_before_dedup_must_declare_whether_it_empties_the_target(lists, kind):
    shop, first, insert = lists, AUDIT, f"{INSERT[:-1]}, on_error: fail}}"
    if kind == "clear":
        first = AUDIT.replace("INSERT INTO audit DEFAULT VALUES", "DELETE FROM copies")
    with pytest.raises(InvalidProcess, match="set `write_kind: clear` if it empties"):
        await shop.apply(first, READ, DEDUP, insert)
    declaration = "clear, if_incomplete: replace" if kind == "clear" else kind
    await shop.apply(f"{first[:-1]}, write_kind: {declaration}}}", READ, DEDUP, insert)
    shop.sql("UPDATE invoices SET n = 0 WHERE id = 4")
    await shop.run(state="FAILED")
    shop.sql("UPDATE invoices SET n = 4 WHERE id = 4")
    await shop.run()
    await shop.repair()
    assert shop.rows("copies") == shop.rows("invoices")


@pytest.mark.parametrize("each", [False, True])
@pytest.mark.parametrize("insert", [INSERT, INSERT.replace("true", "false")], ids=["keyed", "once"])
async def test_a_caught_row_that_is_past_an_insert_waits_for_a_repair(lists, each, insert):
    await lists.apply(READ, DEDUP, attempt(insert, post(), each=each))
    for lists.refused in ({("pay", 4)}, set()):
        await lists.run()
    await lists.repair()
    assert lists.rows("copies") == lists.rows("invoices")
    await lists.repair(skip=["attempt/add"])
    assert sorted(lists.sent()) == ALL


@trackers
async def test_a_request_of_a_cancelled_run_is_repeated_only_by_an_operator(shop, tracker):
    await shop.apply(READ, tracker, post())
    shop.unanswered = {("pay", 2)}
    await shop.node.act("cancel", await shop.run(state="IN_DOUBT"))
    shop.unanswered = set()
    shop.node.node.at_ms += 3_600_000
    await shop.run()
    await shop.repair()
    assert (shop.sent(), await shop.dead_letters()) == (ALL, ["change_may_repeat"])
    await shop.repair(repeat=True, rows="stored")
    assert shop.sent() == [*ALL, 2]
