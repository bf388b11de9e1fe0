"""A resumed or redriven row is read again after a wait or an outage, like any other."""

import pytest

from tests.adapters.node.actions.executions.test_newer_inputs import ONCE, TABLE, Feed, row
from tests.adapters.node.actions.executions.test_repair_by_reading import SET_ASIDE, with_
from tests.adapters.node.once.test_watched_rows import ASK, approve_all, set_aside
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM invoices}"
CHECK = "{id: check, type: http.request, connection: api, path: '/${id}', output: keep}"
SHAPE = "{id: shape, type: map, to: {id: id, price: price + 0}}"
CHANGES = (
    "{id: changes, type: diff, by: id}",
    "{id: new, type: map, to: {id: value.id, price: value.price}}",
)
HOUR_MS = 3_600_000


@pytest.fixture(params=[1_000, 2], ids=["short", "long"])
async def billing(tmp_path, request, monkeypatch):
    """The application answers each method with the status in `billing.failing`, if it has one."""
    async with open_billing(tmp_path, request.param) as billing:
        billing.failing, answer = {}, billing._answer

        def serve(method, *more):
            return (
                (status, {}) if (status := billing.failing.get(method)) else answer(method, *more)
            )

        monkeypatch.setattr(billing, "_answer", serve)
        billing.node.interleave(0)
        yield billing


async def continue_failures(billing, name):
    """Resume the execution, or redrive its dead letters, without running the result."""
    node, billing.failing = billing.node, {}
    letters = (await node.read("deadletters", state="open"))["items"]
    for one in letters:
        await node.act("redrive", one["id"])
    if not letters:
        await node.act("resume_execution", name)


def change(billing, table="invoices"):
    billing.sql(f"DELETE FROM {table} WHERE id = 2")
    billing.sql(f"UPDATE {table} SET price = 20 WHERE id = 3")


@pytest.mark.parametrize("on_error", [SET_ASIDE, "on_error: fail"], ids=["redrive", "resume"])
@pytest.mark.parametrize("delay", ["approval", "pause"])
async def test_a_row_that_changes_after_its_repair_has_started_is_not_sent(
    billing, on_error, delay
):
    waits = [ASK] if delay == "approval" else []
    await billing.deploy(READ, SHAPE, with_(CHECK, on_error), *waits, ONCE)
    billing.failing = {"GET": 422}
    await continue_failures(billing, await billing.run())
    if waits:
        await billing.node.settle()
    else:
        billing.node.node.at_ms += HOUR_MS
    change(billing)
    await billing.node.settle()
    await approve_all(billing.node)
    assert (billing.paid, await set_aside(billing.node)) == ([1, 4], ["row_changed"] * 2)
    assert await billing.repair(rows="stored") == []
    assert billing.paid == [1, 2, 3, 4]


async def test_the_redrive_of_a_watched_row_reads_it_by_its_key(billing):
    feed = Feed(billing)
    await billing.deploy(SHAPE, with_(CHECK, SET_ASIDE), ASK, ONCE, trigger=TABLE)
    feed.kind, billing.failing = "table", {"GET": 422}
    await feed.deliver(*map(row, (1, 2, 3, 4)))
    await continue_failures(billing, "")
    await billing.node.settle()
    change(billing, "changes")
    await approve_all(billing.node)
    assert (billing.paid, await set_aside(billing.node)) == ([1, 4], ["row_changed"] * 2)


async def test_a_redrive_repeats_the_read_with_its_own_parameters(billing):
    read = READ.replace("invoices}", "invoices WHERE id > :n, parameters: {n: after}}")
    await billing.deploy(read, with_(CHECK, SET_ASIDE), ASK, ONCE)
    billing.failing = {"GET": 422}
    await continue_failures(billing, await billing.run({"after": 1}))
    await billing.node.settle()
    change(billing)
    await approve_all(billing.node)
    assert (billing.paid, await set_aside(billing.node)) == ([4], ["row_changed"] * 2)


async def run_through_outage(billing):
    """Refuse the payments for an hour, during which two invoices change."""
    clock, answer = billing.node.node, billing._answer
    ends_at_ms = clock.at_ms + HOUR_MS

    def serve(*request):
        if clock.at_ms >= ends_at_ms:
            return answer(*request)
        change(billing)
        return 429, {}

    billing._answer = serve
    await billing.run()
    billing._answer = answer


async def test_changes_that_an_outage_has_outdated_come_from_the_next_run(billing):
    await billing.deploy(READ, *CHANGES, ONCE)
    await run_through_outage(billing)
    assert (billing.paid, await set_aside(billing.node)) == ([], ["row_changed"] * 4)
    await billing.run()
    assert sorted((one["id"], one["price"]) for one in billing.records) == [
        (1, 10),
        (3, 20),
        (4, 10),
    ]


async def test_child_executions_send_no_row_that_an_outage_has_delayed(billing):
    each = f"{{id: each, type: foreach, spread: true, concurrency: 2, steps: [{ONCE}]}}"
    await billing.deploy(READ, each)
    await run_through_outage(billing)
    assert (billing.paid, await set_aside(billing.node)) == ([], ["row_changed"] * 4)
    await billing.repair(rows="current")
    assert billing.paid == [1, 3, 4]
