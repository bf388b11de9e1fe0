"""The rows of a watch or an API cursor are sent late only if a new read confirms them."""

import pytest

from tests.adapters.node.actions.executions.test_newer_inputs import DUE, ONCE, TABLE, Feed, row
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

ASK = "{id: ask, type: approval, show: {price: price}}"


async def approve_all(node):
    while approvals := (await node.read("approvals"))["items"]:
        await node.act("decide", approvals[0]["id"], choice="approve")
        await node.settle()


async def set_aside(node):
    return [one["error_code"] for one in (await node.read("deadletters", state="open"))["items"]]


@pytest.mark.parametrize(("per", "batch_rows"), [("row", 1_000), ("batch", 1_000), ("batch", 2)])
async def test_a_row_that_is_deleted_or_leaves_its_view_is_not_sent(tmp_path, per, batch_rows):
    async with open_billing(tmp_path, batch_rows) as billing:
        feed, node = Feed(billing), billing.node
        billing.sql("CREATE VIEW unpaid AS SELECT * FROM changes WHERE paid = 0")
        await billing.deploy(ASK, ONCE, trigger=TABLE | {"table": "unpaid", "per": per})
        feed.kind = "table"
        node.interleave(0)
        await feed.deliver(*map(row, (1, 2, 3, 4, 5)))
        billing.sql("DELETE FROM changes WHERE id = 2")
        billing.sql("UPDATE changes SET paid = 1 WHERE id = 3")
        billing.sql("UPDATE changes SET price = 20 WHERE id = 4")
        await approve_all(node)
        assert feed.payments == [(1, 10), (5, 10)]
        assert await set_aside(node) == ["row_changed"] * 3
        assert len(await billing.repair()) == 3
        assert await billing.repair(rows="stored") == []
        assert billing.paid == [1, 2, 3, 4, 5]


async def test_a_row_that_is_deleted_during_a_long_pause_is_not_sent(tmp_path):
    async with open_billing(tmp_path) as billing:
        node = billing.node
        Feed(billing)
        await billing.deploy(DUE, ONCE, trigger=TABLE)
        billing.sql("INSERT INTO changes VALUES (1, 10, 0, 1), (2, 10, 0, 1)")
        await node.poll()
        await node.poll()
        billing.sql("DELETE FROM changes WHERE id = 2")
        node.node.at_ms += 3_600_000
        await node.settle()
        assert (billing.paid, await set_aside(node)) == ([1], ["row_changed"])


async def test_an_input_that_an_operator_submits_has_no_row_to_compare(tmp_path):
    async with open_billing(tmp_path) as billing:
        Feed(billing)
        await billing.deploy(ASK, ONCE, trigger=TABLE)
        billing.node.interleave(0)
        await billing.run(row(9))
        await approve_all(billing.node)
        assert billing.paid == [9]


async def test_the_items_of_an_api_cursor_are_read_again_without_moving_it(tmp_path, monkeypatch):
    read = (
        "{id: read, type: http.paginate, connection: api, path: /list, by: link, cursor: id, "
        "cursor_parameter: after}"
    )
    async with open_billing(tmp_path) as billing:
        prices, asked, answer = {1: 10, 2: 10}, [], billing._answer

        def serve(method, path, body):
            if method != "GET":
                return answer(method, path, body)
            asked.append(after := int(path.partition("=")[2] or 0))
            return 200, [{"id": id_, "price": x} for id_, x in prices.items() if id_ > after]

        monkeypatch.setattr(billing, "_answer", serve)
        await billing.deploy(read, ASK, ONCE)
        billing.node.interleave(0)
        await billing.run()
        await approve_all(billing.node)
        prices |= {3: 10, 4: 10, 5: 10}
        await billing.run()
        del prices[4]
        prices |= {5: 20, 6: 10}
        await approve_all(billing.node)
        assert (billing.paid, asked[-1]) == ([1, 2, 3], 2)
        assert await set_aside(billing.node) == ["row_changed"] * 2
        await billing.run()
        await approve_all(billing.node)
        assert 6 in billing.paid
