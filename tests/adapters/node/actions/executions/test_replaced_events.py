"""With `overlap: replace`, only the newest event of a record is sent."""

import contextlib

import pytest

from tests.adapters.node.actions.executions.test_write_order import shop_with

pytestmark = pytest.mark.slow

LISTENER = {"type": "http.listen", "path": "/job", "reply": "accepted", "dedup": "event"}
VERSIONED = LISTENER | {"record_key": "id", "source_version": "version"}
REPLACE = {"concurrency": {"by": "id"}, "overlap": "replace"}
DUE = {"id": "due", "type": "filter", "if": "n > 0"}
LATER = {"id": "later", "type": "wait", "for": "1d"}
PAY = {"id": "pay", "type": "sql.insert", "connection": "db", "table": "t"}
PAY |= {"values": {"id": "id", "n": "n"}}
CANCELLED = 0


@contextlib.asynccontextmanager
async def paying(folder, trigger, options=REPLACE):
    async with shop_with(folder, DUE) as shop:
        shop._process |= {"trigger": trigger, "options": options}
        await shop.deploy(DUE, LATER, PAY)

        async def post(version, n, id_=1):
            node, event = shop.node, {"event": f"{id_}/{version}", "version": version}
            node.node.at_ms += 10
            return await node.post(event | {"id": id_, "n": n})

        await shop.node.act("pause", "job")
        yield shop, post


async def settle(shop):
    await shop.node.act("resume", "job")
    await shop.node.settle()
    await shop.node.act("pause", "job")


async def test_a_resend_does_not_revive_a_replaced_event(tmp_path):
    async with paying(tmp_path, LISTENER) as (shop, post):
        first = await post(1, 500)
        await post(2, CANCELLED)
        await settle(shop)
        assert await post(1, 500) == first
        await settle(shop)
        assert shop.rows() == []


@pytest.mark.parametrize(("newer", "paid"), [(None, 500), (600, 600)])
async def test_a_resend_retries_a_failure_only_if_no_newer_event_came(tmp_path, newer, paid):
    async with paying(tmp_path, LISTENER) as (shop, post):
        await fail(shop, post)
        if newer:
            await post(2, newer)
        await post(1, 500)
        await settle(shop)
        assert shop.rows() == [(1, paid)]


async def test_a_retry_of_an_older_event_cancels_no_newer_one(tmp_path):
    async with paying(tmp_path, LISTENER) as (shop, post):
        failed = await fail(shop, post)
        newer = await post(2, 600)
        retry = await shop.node.retry(failed)
        assert list(shop.node.node.state.executions) == [newer, retry]


async def test_only_an_operator_runs_a_cancelled_request_again(tmp_path):
    async with paying(tmp_path, LISTENER) as (shop, post):
        first = await post(1, 500)
        await shop.node.act("cancel", first)
        assert await post(1, 500) == first
        await shop.node.retry(first)
        await settle(shop)
        assert shop.rows() == [(1, 500)]


async def fail(shop, post):
    shop.sql("INSERT INTO bad VALUES (500)")
    name = await post(1, 500)
    await settle(shop)
    shop.sql("DELETE FROM bad")
    assert shop.rows() == []
    return name


@pytest.mark.parametrize(("newer", "rows"), [(600, [(1, 600)]), (CANCELLED, [])])
@pytest.mark.parametrize("has_finished", [False, True])
async def test_a_late_event_is_cancelled_instead_of_its_successor(
    tmp_path, newer, rows, has_finished
):
    async with paying(tmp_path, VERSIONED) as (shop, post):
        await post(10, newer)
        if has_finished:
            await settle(shop)
        late = await post(9, 50)
        await post(9, 70, id_=2)
        await settle(shop)
        view = await shop.node.read("execution", late)
        assert (view["state"], view["reason"]) == ("CANCELLED", "replaced")
        assert (shop.rows(), await shop.open_failures()) == ([*rows, (2, 70)], [])


async def test_an_event_without_a_version_is_the_newest_and_keeps_the_last_version(tmp_path):
    async with paying(tmp_path, VERSIONED) as (shop, post):
        for version, n in ((10, 600), (None, 700), (9, 50)):
            await post(version, n)
        await settle(shop)
        assert shop.rows() == [(1, 700)]


async def test_the_versions_of_two_records_under_one_key_are_not_compared(tmp_path):
    async with paying(tmp_path, VERSIONED, {"overlap": "replace"}) as (shop, post):
        await post(10, 600)
        await settle(shop)
        await post(1, 70, id_=2)
        await settle(shop)
        assert shop.rows() == [(1, 600), (2, 70)]


async def test_a_watched_row_that_changes_during_its_approval_is_not_sent_as_it_was(tmp_path):
    watch = {"type": "sql.watch", "connection": "db", "table": "bills", "key": "id"}
    ask = {"id": "ask", "type": "approval", "ask_once_per": {"bill": "id"}, "show": {"n": "n"}}
    async with shop_with(tmp_path, DUE) as shop:
        node = shop.node
        shop.sql("CREATE TABLE bills (id INTEGER PRIMARY KEY, n INTEGER, version INTEGER)")
        shop._process["trigger"] = watch | {"watermark": "version", "margin": "0s"}
        shop._process["options"] = REPLACE | {"concurrency": {"by": "$trigger.key"}}
        await shop.deploy(DUE, ask, PAY)
        node.interleave(0)
        for rows in ("(1, 500, 1), (2, 500, 2), (3, 500, 3)", "(1, 0, 4), (2, 600, 5)"):
            shop.sql(f"REPLACE INTO bills VALUES {rows}")
            await node.poll()
            await node.settle()
        for one in (await node.read("approvals"))["items"]:
            await node.act("decide", one["id"], choice="approve")
        await node.settle()
        assert (shop.rows(), node.unfinished()) == ([(2, 600), (3, 500)], [])
