"""After `diff`, a write that appends its whole list in one commit adds each change once."""

import pytest

from tests.adapters.node.once.test_inherited_keys import DIFF, ROWS
from tests.fakes.billing import READ, post

APPEND = "{id: add, type: sql.write, connection: db, table: lake, mode: append}"


def appended(shop):
    return sorted(shop.sql("SELECT id, n FROM lake"))


async def fail_after_appending(shop, *before):
    send = post(more="effect: idempotent, on_error: fail")
    await shop.apply(READ, DIFF, *before or [ROWS], APPEND, send)
    shop.refused = {("pay", 1)}
    name = await shop.run(state="FAILED")
    shop.refused = set()
    return name


@pytest.mark.parametrize("new", [[], [0], [6], [0, 6]])
async def test_the_next_run_appends_only_the_new_changes(lists, new):
    await fail_after_appending(lists)
    await lists.apply(
        READ.replace("invoices", "invoices ORDER BY id"),
        *(DIFF, ROWS, APPEND, post(more="effect: idempotent")),
    )
    for id_ in new:
        lists.sql(f"INSERT INTO invoices VALUES ({id_}, 1)")
    for _ in range(2):
        await lists.run()
    assert appended(lists) == lists.rows("invoices")
    assert sorted(lists.sent()) == [id_ for id_, _ in lists.rows("invoices")]
    assert await lists.dead_letters() == []


async def test_a_row_that_fails_alone_is_appended_and_sent_once(lists):
    await lists.apply(READ, DIFF, ROWS, APPEND, post(more="effect: idempotent"))
    lists.refused = {("pay", 1)}
    await lists.run(state="FAILED")
    lists.refused = set()
    await lists.run()
    await lists.repair(rows="stored")
    assert (appended(lists), lists.sent()) == (lists.rows("invoices"), [2, 3, 4, 5, 1])


async def test_a_row_that_has_changed_again_is_appended_again(lists):
    await fail_after_appending(lists)
    lists.sql("UPDATE invoices SET n = 9 WHERE id = 3")
    await lists.run()
    assert appended(lists) == sorted([(3, 3), *lists.rows("invoices")])


@pytest.mark.parametrize("way", ["retry", "repair"])
async def test_a_repair_appends_nothing_twice(lists, way):
    failed = await fail_after_appending(lists)
    await (lists.node.retry(failed) if way == "retry" else lists.repair())
    await lists.node.settle()
    assert (appended(lists), len(lists.sent())) == (lists.rows("invoices"), 5)


@pytest.mark.parametrize("way", ["retry", "repair"])
async def test_a_row_that_is_added_before_the_repair_is_not_lost(shop, way):
    failed = await fail_after_appending(shop)
    shop.sql("INSERT INTO invoices VALUES (6, 6)")
    await (shop.node.retry(failed) if way == "retry" else shop.repair())
    await shop.node.settle()
    await shop.run()
    assert appended(shop) == shop.rows("invoices")


async def test_a_refused_append_is_made_by_the_next_run(lists):
    lists.sql("CREATE TABLE lake (id integer, n integer CHECK (n > 0))")
    lists.sql("UPDATE invoices SET n = 0 WHERE id = 4")
    await lists.apply(READ, DIFF, ROWS, APPEND.replace("}", ", on_error: fail}"))
    await lists.run(state="FAILED")
    lists.sql("UPDATE invoices SET n = 4 WHERE id = 4")
    await lists.run()
    assert appended(lists) == lists.rows("invoices")


async def test_a_person_decides_about_the_pieces_of_an_appended_change(lists):
    await fail_after_appending(lists, "{id: pieces, type: split, path: '[value]'}")
    lists.sql("INSERT INTO invoices VALUES (0, 1)")
    await lists.apply(
        READ.replace("invoices", "invoices ORDER BY id"),
        *(DIFF, "{id: pieces, type: split, path: '[value]'}", APPEND),
    )
    await lists.run()
    assert appended(lists) == lists.rows("invoices")
    assert await lists.dead_letters() == ["change_may_repeat"] * 5


async def test_runs_take_turns_whatever_their_concurrency_is(shop):
    await shop.apply(READ, DIFF, ROWS, APPEND, options="concurrency: {by: id}")
    for number in range(3):
        await shop.node.submit({"id": number})
    await shop.node.settle()
    assert appended(shop) == shop.rows("invoices")
