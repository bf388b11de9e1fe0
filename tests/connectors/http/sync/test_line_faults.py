"""A whole sync whose lines have their own requests, which may fail."""

from unittest.mock import AsyncMock

import pytest
from aiohttp import web

from molecule.connectors.http.sync.children import Children
from tests.fakes import rest_collections
from tests.fakes.sync_job import Database, SyncJob

RECORDS = """
    orders:
      source: {table: orders}
      target:
        list: /orders
        item: /orders/${id}
        by: none
        changes: /orders?edited=${since}
        find: /orders?number=${value}
        settle: SETTLE
      direction: both
      deletes: delete
      match: {number: number}
      children:
        lines:
          source: {table: lines, parent: order_id}
          target: {list: "LINES", item: "ITEM/${id}", by: none}
          match: MATCH
          fields: {sku: sku, quantity: quantity}
"""
MATCHES = pytest.mark.parametrize("match", ["{sku: sku}", "own_ids"])


class Orders:
    """An order with some lines in a table, and the application that receives it."""

    def __init__(self, app, erp, monkeypatch):
        self.app, self.erp, self._monkeypatch = app, erp, monkeypatch

    def job(self, count, match="{sku: sku}", settle="30s", lines="/orders/${parent}/lines"):
        self.erp.run(
            """CREATE TABLE orders (id integer PRIMARY KEY, number);
            CREATE TABLE lines (id integer PRIMARY KEY, order_id, sku, quantity);
            INSERT INTO orders VALUES (1, 'S-1')"""
        )
        self.add(*range(count))
        records = RECORDS.replace("MATCH", match).replace("SETTLE", settle)
        records = records.replace("LINES", lines).replace("ITEM", lines.partition("?")[0])
        return SyncJob(self._monkeypatch, self.erp, self.app, records)

    def add(self, *numbers):
        rows = ", ".join(f"(1, 'a{one}', 1)" for one in numbers)
        self.erp.run(f"INSERT INTO lines (order_id, sku, quantity) VALUES {rows}")

    def fail_once(self, sku_number, status, *, takes_effect):
        """Fail the request that would create the line with this position among all lines."""
        failures = [status]

        def intercept(request, act):
            is_due = (
                request.startswith("POST /orders/") and len(self.app.all("lines")) == sku_number
            )
            if not (is_due and failures):
                return act()
            if takes_effect:
                act()
            return web.Response(status=failures.pop())

        self.app.intercept = intercept

    def assert_lines(self, count):
        lines = sorted(((one["sku"], one["quantity"]) for one in self.app.all("lines")), key=repr)
        assert lines == self.erp.rows("SELECT sku, quantity FROM lines")
        assert (len(lines), len(self.app.all("orders"))) == (count, 1)


@pytest.fixture
async def orders(tmp_path, monkeypatch):
    async with rest_collections.serving() as app:
        yield Orders(app, Database(tmp_path / "erp.db"), monkeypatch)


async def test_a_poll_with_one_changed_line_of_twenty_makes_five_calls(orders):
    job = orders.job(20)
    await job.agree()
    orders.erp.run("UPDATE lines SET quantity = 5 WHERE sku = 'a7'")
    orders.app.requests.clear()
    await job.poll()
    assert [one.split()[0] for one in orders.app.requests] == ["GET", "GET", "GET", "PATCH", "GET"]
    orders.assert_lines(20)


@MATCHES
@pytest.mark.parametrize("is_first_run", [True, False])
@pytest.mark.parametrize(
    ("status", "takes_effect"), [(502, True), (502, False), (422, False), (429, False)]
)
async def test_a_failed_create_neither_doubles_nor_removes_a_line(
    orders, match, is_first_run, status, takes_effect
):
    job = orders.job(1, match)
    if not is_first_run:
        await job.agree()
    orders.add(1, 2, 3)
    orders.fail_once(2, status, takes_effect=takes_effect)
    await job.poll()
    await job.poll()
    await job.agree()
    orders.assert_lines(4)


@MATCHES
async def test_a_line_that_appears_late_is_not_sent_again(orders, match):
    job, late = orders.job(3, match, settle="1h"), []

    def delay(request, act):
        if late or not request.startswith("POST /orders/"):
            return act()
        late.append(act)
        return web.Response(status=504)

    orders.app.intercept = delay
    await job.poll()
    await job.poll()
    late[0]()
    await job.agree()
    orders.assert_lines(3)


@MATCHES
async def test_lines_follow_an_order_whose_response_was_lost(orders, match):
    def lose(request, act):
        response = act()
        return web.Response(status=502) if request == "POST /orders" else response

    job, orders.app.intercept = orders.job(3, match), lose
    await job.poll()
    await job.agree()
    orders.assert_lines(3)


@MATCHES
async def test_a_list_that_is_capped_without_a_sign_does_not_double_lines(orders, match):
    def cap(_request, act):
        response = act()
        response.headers.pop("X-Total-Count", None)
        return response

    job, orders.app.intercept, orders.app.page_size = orders.job(4, match), cap, 3
    for _ in range(4):
        questions = await job.questions()
    orders.assert_lines(4)
    assert ["but does not list it" in one for one in questions] == [True]
    orders.app.page_size = None
    orders.erp.run("UPDATE lines SET quantity = 5 WHERE sku = 'a0'")
    await job.agree()
    orders.assert_lines(4)
    orders.app.records["lines"].popitem()
    orders.erp.run("UPDATE lines SET quantity = 6 WHERE sku = 'a0'")
    await job.agree()
    orders.assert_lines(3)


async def test_an_incomplete_list_removes_no_line(orders):
    job = orders.job(4)
    await job.agree()
    orders.app.page_size = 3
    orders.erp.run("UPDATE lines SET quantity = 5 WHERE sku = 'a0'")
    (question,) = await job.questions()
    assert "lines: GET /orders/1/lines" in question
    assert len(orders.erp.rows("SELECT * FROM lines")) == len(orders.app.all("lines")) == 4


async def test_unreadable_lines_stop_only_their_own_order(orders):
    job, app = orders.job(2), orders.app
    await job.agree()
    other = app.add("orders", number="S-2")
    app.add("lines", parent=other["id"], sku="b", quantity=1)
    app.ignores_filters = True
    app.intercept = lambda request, act: web.Response(status=403) if "/1/" in request else act()
    (question,) = await job.questions()
    assert "lines: GET /orders/1/lines -> 403" in question
    assert orders.erp.rows("SELECT sku FROM lines") == [("a0",), ("a1",), ("b",)]
    assert (await job.compare()).values[0]["records"][0]["summary"] == "1 matched, 1 refused"


async def test_an_order_keeps_its_lines_until_it_can_be_deleted(orders):
    job, app = orders.job(2, lines="/lines?order=${parent}"), orders.app
    await job.agree()
    orders.erp.run("DELETE FROM lines; DELETE FROM orders")
    app.intercept = lambda line, act: web.Response(status=409) if "DELETE /o" in line else act()
    assert ["409" in one for one in await job.questions()] == [True]
    assert len(app.all("lines")) == 2
    app.intercept = lambda _, act: act()
    await job.agree()
    assert (app.all("orders"), app.all("lines")) == ([], [])


async def test_a_line_that_outlives_its_order_is_reported(orders):
    job, app = orders.job(2, lines="/lines?order=${parent}"), orders.app
    await job.agree()
    orders.erp.run("DELETE FROM lines; DELETE FROM orders")
    app.intercept = lambda line, act: web.Response(status=403) if "DELETE /l" in line else act()
    assert (await job.poll())["orders"]["written"] == {"delete": 1}
    assert "orders 1 is deleted at the target, but some of its lines remain" in job.load.warnings


async def interrupted_deletion(orders, monkeypatch):
    """End an execution between the deletion of an order and that of its lines."""
    job, app = orders.job(2, lines="/lines?order=${parent}"), orders.app
    await job.agree()
    orders.erp.run("DELETE FROM lines; DELETE FROM orders")
    with monkeypatch.context() as patch:
        patch.setattr(Children, "delete_lines", AsyncMock(side_effect=RuntimeError("crash")))
        with pytest.raises((AssertionError, RuntimeError), match="crash"):
            await job.poll()
    assert (app.all("orders"), len(app.all("lines"))) == ([], 2)
    return job


async def test_the_lines_of_an_interrupted_deletion_are_deleted_later(orders, monkeypatch):
    job = await interrupted_deletion(orders, monkeypatch)
    await job.agree()
    assert orders.app.all("lines") == []


async def test_the_lines_are_deleted_if_the_response_for_their_order_is_lost(orders):
    job, app = orders.job(2, lines="/lines?order=${parent}"), orders.app
    await job.agree()
    orders.erp.run("DELETE FROM lines; DELETE FROM orders")

    def lose_response(request, act):
        response = act()
        return web.Response(status=504) if "DELETE /o" in request else response

    app.intercept = lose_response
    await job.poll()
    assert (app.all("orders"), app.all("lines")) == ([], [])


@pytest.mark.parametrize("refused", ["GET /lines", "DELETE /lines"])
async def test_lines_that_outlive_an_interrupted_deletion_are_reported(
    orders, monkeypatch, refused
):
    job, app = await interrupted_deletion(orders, monkeypatch), orders.app
    app.intercept = lambda line, act: web.Response(status=422) if refused in line else act()
    await job.poll()
    assert "orders 1 is deleted at the target, but some of its lines remain" in job.load.warnings


async def test_the_timeline_names_a_copy_that_replaces_a_deleted_one(orders):
    job = orders.job(1)
    await job.agree()
    orders.erp.run("DELETE FROM lines; DELETE FROM orders")
    await job.agree()
    orders.erp.run("INSERT INTO orders VALUES (2, 'S-1')")
    await job.poll()
    assert "is a new copy that may lack unmapped values, and replaces 1" in job.load.warnings
