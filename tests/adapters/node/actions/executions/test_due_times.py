"""A write that its data schedules for later counts from its due time, and no other write does."""

import pytest

from molecule.model.records import due_times
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.actions.executions.test_write_order import (
    SPLIT,
    STATEMENT,
    UPSERT,
    shop_with,
)
from tests.generated.operator.targets import repository

pytestmark = pytest.mark.slow

HOUR_MS = 3_600_000
UNTIL = {"id": "later", "type": "wait", "until": "from"}
WRITE = UPSERT | {"values": {"id": "id", "n": "n"}}
DAY = {"id": "later", "type": "wait", "for": "24h"}


async def start(shop, *values):
    """Submit one input, and run it up to its wait."""
    name = await shop.node.submit(*values)
    await run_ready(shop)
    return name


async def run_ready(shop):
    every = shop.node.node.state.executions.values()
    while ready := [x for x in every if x.ready_serial or x.state == "ASSIGNED"]:
        await shop.node.run_attempt(ready[0])


async def pass_time(shop, hours=1_000):
    """End the waits of the next hours in the order of their times."""
    node = shop.node.node
    end_ms = node.at_ms + hours * HOUR_MS
    while due := [x for x in node.state.executions.values() if 0 < x.wait_until_ms <= end_ms]:
        first = min(due, key=lambda one: one.wait_until_ms)
        await release(shop, first)
    node.at_ms = end_ms


async def release(shop, execution):
    node = shop.node.node
    node.at_ms = max(node.at_ms, execution.wait_until_ms)
    wait = {"execution": execution.id, "wait_number": execution.progress.wait_number}
    await node.commit_command(release_execution=c.ReleaseExecution(epoch=node.state.epoch, **wait))
    await run_ready(shop)


def price(shop, n, hours, id_=1):
    return {"id": id_, "n": n, "hours": hours, "from": shop.node.node.at_ms + hours * HOUR_MS}


def seen(shop):
    return [n for (n,) in shop.sql("SELECT n FROM seen")]


@pytest.mark.parametrize("write", [WRITE, STATEMENT])
@pytest.mark.parametrize(
    "time", [{"until": "from"}, {"for_ms": "hours * 3600000"}, {"for_ms": "from - $millis()"}]
)
async def test_the_end_of_a_sale_is_written_although_it_was_entered_first(tmp_path, write, time):
    async with shop_with(tmp_path, {"id": "later", "type": "wait"} | time, write) as shop:
        await start(shop, price(shop, 100, 20))
        await start(shop, price(shop, 50, 5))
        await pass_time(shop)
        assert seen(shop) == [50, 100]


async def test_an_overdue_price_does_not_replace_one_with_a_later_time(tmp_path):
    async with shop_with(tmp_path, UNTIL, WRITE) as shop:
        names = [await start(shop, price(shop, *one)) for one in ((100, 20), (50, 5))]
        for name in names:
            await release(shop, shop.node.node.state.executions[name])
        assert seen(shop) == [100]


async def test_a_correction_for_the_same_time_wins(tmp_path):
    async with shop_with(tmp_path, UNTIL, WRITE) as shop:
        wrong = price(shop, 100, 5)
        names = [await start(shop, one) for one in (wrong, wrong | {"n": 110})]
        for name in reversed(names):
            await release(shop, shop.node.node.state.executions[name])
        assert seen(shop) == [110]


async def test_each_row_of_a_list_has_its_own_time(tmp_path):
    async with shop_with(tmp_path, SPLIT, UNTIL, WRITE) as shop:
        await start(shop, {"rows": [price(shop, 1, 5), price(shop, 2, 20, id_=2)]})
        await start(shop, {"rows": [price(shop, 3, 10), price(shop, 4, 10, id_=2)]})
        await pass_time(shop)
        assert shop.rows() == [(1, 3), (2, 2)]


@pytest.mark.parametrize("spread", [False, True])
async def test_the_iterations_of_one_input_count_from_their_times(tmp_path, spread):
    loop = {"id": "each", "type": "foreach", "concurrency": 2, "spread": spread}
    async with shop_with(tmp_path, SPLIT, loop | {"steps": [UNTIL, WRITE]}) as shop:
        await start(shop, {"rows": [price(shop, 100, 20), price(shop, 50, 5)]})
        await pass_time(shop)
        assert seen(shop) == [50, 100]


@pytest.mark.parametrize("errors", [{}, {"on_error": "dead_letter"}])
@pytest.mark.parametrize("refused", [50, 100])
async def test_a_repair_keeps_the_due_time(tmp_path, errors, refused):
    async with shop_with(tmp_path, UNTIL, WRITE | errors) as shop:
        shop.sql("INSERT INTO bad VALUES (?)", (refused,))
        await start(shop, price(shop, 100, 20))
        await start(shop, price(shop, 50, 5))
        await pass_time(shop)
        shop.sql("DELETE FROM bad")
        await shop.node.close_covered_failures()
        assert bool(await shop.open_failures()) == (refused == 100)
        if refused == 100:
            await shop.node.bulk("repair")
        assert shop.rows() == [(1, 100)]


@pytest.mark.parametrize("time", [{"for_ms": "hours * 3600000"}, {"until": "$millis() + hours"}])
async def test_waiting_again_does_not_make_old_data_new(tmp_path, time):
    async with shop_with(tmp_path, {"id": "later", "type": "wait"} | time, WRITE) as shop:
        old = await shop.run(price(shop, 1, 2), refusing=[1])
        await pass_time(shop, 5)
        await shop.run(price(shop, 2, 2))
        await pass_time(shop, 5)
        await shop.node.retry(old)
        await shop.node.settle()
        assert seen(shop) == [2]


@pytest.mark.parametrize(
    "wait",
    [
        DAY,
        {"id": "later", "type": "wait", "until": "$millis() + 86400000"},
        {"id": "later", "type": "wait", "for_ms": "86400000 + $random() * 1000"},
        {"id": "later", "type": "await", "signal": "go", "timeout": "24h", "output": "keep"}
        | {"correlation": "id", "on_timeout": "continue"},
        {"id": "later", "type": "approval", "timeout": "24h", "on_timeout": "approve"},
    ],
    ids=["for", "until", "for_ms", "await", "approval"],
)
async def test_newer_data_replaces_a_write_that_was_only_delayed(tmp_path, wait):
    async with shop_with(tmp_path, wait | {"when": "n = 1"}, WRITE) as shop:
        await start(shop, price(shop, 1, 0))
        await start(shop, price(shop, 2, 0))
        await pass_time(shop)
        assert (seen(shop), shop.node.unfinished()) == ([2], [])


async def test_a_dispatched_write_has_the_due_time_of_its_caller(tmp_path):
    async with shop_with(tmp_path, WRITE) as shop:
        steps = [UNTIL, {"id": "start", "type": "dispatch", "process": "job"}]
        writer = shop._process | {"steps": [WRITE]}
        planner = shop._process | {"process": "planner", "steps": steps}
        await shop.node.apply(repository([writer, planner], shop._connections))
        for one in ((100, 20), (50, 5)):
            await shop.node.submit(price(shop, *one), process="planner")
            await run_ready(shop)
        await pass_time(shop)
        assert seen(shop) == [50, 100]


async def test_no_expression_sees_the_due_time(tmp_path):
    write = UPSERT | {"values": {"id": "id", "s": "$string($properties)"}}
    async with shop_with(tmp_path, UNTIL, write) as shop:
        await shop.run(price(shop, 100, 20))
        assert shop.rows("s") == [("{}",)]


async def test_a_concurrency_key_keeps_the_order_of_acceptance(tmp_path):
    async with shop_with(tmp_path, UNTIL, WRITE, concurrency={"by": "id"}) as shop:
        await start(shop, price(shop, 100, 20))
        await start(shop, price(shop, 50, 5))
        await pass_time(shop)
        assert seen(shop) == [100, 50]


async def test_a_newer_input_can_withdraw_a_scheduled_write(tmp_path):
    options = {"concurrency": {"by": "id"}, "overlap": "replace"}
    async with shop_with(tmp_path, UNTIL, WRITE, **options) as shop:
        await start(shop, price(shop, 100, 20))
        await start(shop, price(shop, 50, 5))
        await pass_time(shop)
        assert seen(shop) == [50]


async def test_a_due_time_in_the_future_keeps_out_no_later_write(tmp_path):
    mark = {"id": "mark", "type": "set", "set": {due_times.PROPERTY: "from"}}
    async with shop_with(tmp_path, mark | {"when": "n = 1"}, WRITE) as shop:
        await shop.run(price(shop, 1, 20))
        await pass_time(shop, 1)
        await shop.run(price(shop, 2, 0))
        assert seen(shop) == [1, 2]
