"""A cancellation that a process cannot see leads to a new read, or to a question."""

import pytest
import yaml

from tests.adapters.node.actions.executions.test_newer_inputs import (
    DUE,
    ONCE,
    PAYING,
    cancel_and_correct,
    feed,  # noqa: F401
    row,
)
from tests.adapters.node.actions.executions.test_repair_by_reading import SET_ASIDE, with_

pytestmark = pytest.mark.slow

FORWARD = "{id: go, type: dispatch, process: child}"
CHILD = {"molecule": 2, "process": "child", "trigger": {"type": "manual"}}


async def questions(billing, process, **options):
    items = await billing.node.bulk("repair", {"process": process}, **options)
    return [one["detail"] for one in items if one["outcome"] != "done"]


@pytest.mark.parametrize("pay", [ONCE, with_(ONCE, SET_ASIDE)], ids=["failed", "set aside"])
async def test_a_dispatched_input_is_not_paid_unnoticed(feed, pay):  # noqa: F811
    billing, child = feed.billing, CHILD | {"steps": [yaml.safe_load(pay)]}
    await feed.deploy("webhook", DUE, FORWARD, others=[child])
    await feed.deliver(row(1), refused=[1])
    assert "another execution" in (await billing.plan(process="child"))["effects"][0]
    for rows in ({}, {"rows": "current"}):
        assert "--rows stored" in (await questions(billing, "child", **rows))[0]
        assert feed.payments == []
    assert await questions(billing, "child", rows="stored") == []
    assert feed.payments == [(1, 10)]


async def test_a_queued_input_is_a_question(feed):  # noqa: F811
    billing = feed.billing
    put = yaml.safe_load("{id: put, type: queue.put, queue: invoices}")
    queue = {"type": "queue", "queue": "invoices"}
    await billing.deploy(ONCE, trigger=queue, others=[CHILD | {"steps": [put]}])
    billing.refused = [1]
    await billing.node.submit(row(1), process="child")
    await billing.node.settle()
    await billing.node.poll()
    await billing.node.settle()
    billing.refused = ()
    assert "through a queue" in (await billing.repair())[0]
    assert feed.payments == []


async def test_a_deleted_row_of_a_watched_table_is_not_paid(feed):  # noqa: F811
    await feed.deploy("table", *PAYING["set aside"])
    await feed.deliver(row(1), refused=[1])
    feed.billing.sql("DELETE FROM changes")
    assert "has left its source" in (await feed.billing.repair())[0]
    assert feed.payments == []


async def test_known_cancellations_are_left_out_and_the_other_rows_are_confirmed(feed):  # noqa: F811
    await feed.deploy("table", *PAYING["set aside"])
    await cancel_and_correct(feed)
    assert "payment 2 is outdated" in " ".join(await feed.billing.repair())
    assert await feed.billing.repair(rows="current") == []
    assert feed.payments == [(1, 10), (3, 20), (4, 10)]


async def test_a_watched_row_that_cannot_be_read_is_a_question(feed):  # noqa: F811
    await feed.deploy("table", *PAYING["filter"])
    await feed.deliver(row(1), refused=[1])
    feed.billing.sql("ALTER TABLE changes RENAME TO archive")
    assert "cannot be compared" in (await feed.billing.repair())[0]
    assert (await feed.billing.repair(rows="stored"), feed.payments) == ([], [(1, 10)])


@pytest.mark.parametrize("trigger", ["webhook", "table"])
async def test_a_direct_input_or_an_unchanged_row_needs_no_answer(feed, trigger):  # noqa: F811
    await feed.deploy(trigger, *PAYING["set aside"])
    await feed.deliver(row(1), refused=[1])
    assert (await feed.billing.repair(), feed.payments) == ([], [(1, 10)])


async def test_overlap_replace_lets_a_later_input_stop_a_waiting_one(feed):  # noqa: F811
    options = {"concurrency": {"by": "id"}, "overlap": "replace"}
    ask = "{id: ask, type: approval, ask_once_per: {invoice: id}, show: {price: price}}"
    allowed = "{id: allowed, type: filter, if: decision.choice = 'approve'}"
    await feed.deploy("webhook", DUE, ask, allowed, ONCE, options=options)
    node = feed.billing.node
    node.interleave(1)
    await feed.deliver(row(1), row(2, 2000), row(3))
    await feed.deliver(row(1, paid=1), row(2, 20))
    for one in (await node.read("approvals"))["items"]:
        await node.act("decide", one["id"], choice="approve")
    await node.settle()
    assert feed.payments == [(2, 20), (3, 10)]
