"""The README's process writes each line once, also when the shop resends an order days later."""

import re
import sqlite3
from contextlib import asynccontextmanager, closing
from types import SimpleNamespace

import pytest
import yaml

from molecule.config import Limits
from molecule.node.replication import storage_rows
from tests.fakes.invoice_application import open_billing
from tests.fakes.working_node import working_node
from tests.tidy.source import ROOT

DAY_MS = 86_400_000
EXAMPLE = re.findall(r"```yaml\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)[0]


def order(quantity=3):
    return {"id": 1, "items": [{"sku": sku, "quantity": quantity, "price": 2} for sku in "ab"]}


@asynccontextmanager
async def shop(folder, process=EXAMPLE, **limits):
    def sql(statement="SELECT sku, CAST(total AS INTEGER) FROM order_lines ORDER BY sku"):
        with closing(sqlite3.connect(folder / "erp.db")) as database, database:
            return database.execute(statement).fetchall()

    async def post(value, *, after_days=0):
        node = working.node
        node.at_ms += after_days * DAY_MS
        await node.deploy("unrelated")
        node.store.stage(storage_rows.snapshot_batch(node.replica._machine.take_dirty()))
        node.state.keyed.release((await node.store.flush()).index)
        await working.post(value)
        await working.settle()

    sql("VACUUM")
    settings = f"connections: {{erp: {{url: 'sqlite:///{folder}/erp.db'}}}}"
    async with working_node(folder, Limits(**limits)) as working:
        await working.apply(
            {
                "processes/job.yaml": re.sub("(shop-)?orders", "job", process),
                "connections/erp.yaml": "connection: erp\nconnector: sql\n",
                "environments/dev.yaml": f"environment: dev\n{settings}\ntriggers: {{job: on}}\n",
            }
        )
        yield SimpleNamespace(post=post, sql=sql)


async def test_an_order_that_is_resent_three_days_later_is_written_once(tmp_path):
    async with shop(tmp_path) as erp:
        await erp.post(order())
        await erp.post(order(), after_days=3)
        await erp.post(order(), after_days=26)
        assert erp.sql() == [("A", 6), ("B", 6)]


async def test_another_order_may_reuse_the_key_only_after_its_window(tmp_path):
    async with shop(tmp_path) as erp:
        await erp.post(order())
        for days in (0, 1, 28):
            with pytest.raises(AssertionError, match="already used with a different body"):
                await erp.post(order(4), after_days=days)
        for _ in range(2):
            await erp.post(order(4), after_days=2)
            assert sorted(erp.sql()) == [("A", 6), ("A", 8), ("B", 6), ("B", 8)]


async def test_resending_a_failed_order_writes_the_missing_lines(tmp_path):
    async with shop(tmp_path) as erp:
        erp.sql("CREATE TABLE order_lines (order_no, sku, total)")
        erp.sql(
            "CREATE TRIGGER refuse BEFORE INSERT ON order_lines WHEN new.sku = 'B' "
            "BEGIN SELECT RAISE(ABORT, 'unknown article'); END"
        )
        await erp.post(order())
        assert ("B", 6) not in erp.sql()
        erp.sql("DROP TRIGGER refuse")
        for _ in range(2):
            await erp.post(order(), after_days=3)
            assert erp.sql() == [("A", 6), ("B", 6)]


@pytest.mark.parametrize(
    ("options", "limits"), [("options: {dedup_window: 1h}", {}), ("", {"dedup_window_ms": 60_000})]
)
async def test_an_explicit_window_still_applies(tmp_path, options, limits):
    async with shop(tmp_path, EXAMPLE + options, **limits) as erp:
        await erp.post(order())
        await erp.post(order(), after_days=1)
        assert len(erp.sql()) == 4


async def test_a_process_that_only_overwrites_accepts_a_later_update(tmp_path):
    process = EXAMPLE.replace("insert", "upsert").replace("exactly_once: true", "match: [sku]")
    async with shop(tmp_path, process) as erp:
        await erp.post(order())
        await erp.post(order(4), after_days=1)
        assert erp.sql() == [("A", 8), ("B", 8)]


LISTENER = {"type": "http.listen", "method": "POST", "path": "/job", "dedup": "event"}
WRITE = "{id: write, type: http.request, connection: api, method: %s, path: '%s'}"
PAY, PUT = WRITE % ("POST", "/"), WRITE % ("PUT", "/${id}")


@pytest.fixture
async def billing(tmp_path):
    async with open_billing(tmp_path) as opened:
        yield opened


async def send(billing, event, price, refused=()):
    """Post an event about record 1, and return the state of the execution that answers."""
    billing.refused = refused
    billing.node.node.at_ms += 10
    name = await billing.node.post({"event": event, "id": 1, "price": price})
    await billing.node.settle()
    billing.refused = ()
    return (await billing.node.read("execution", name))["state"]


@pytest.mark.parametrize("write", [PAY, PUT])
async def test_a_resend_retries_a_failure_at_once(billing, write):
    await billing.deploy(write, trigger=LISTENER)
    states = [await send(billing, "a", 5, refused) for refused in ([1], [1], [], [])]
    assert states == ["FAILED", "FAILED", "COMPLETED", "COMPLETED"]
    assert (billing.records, await billing.open_failures()) == ([{"id": 1, "price": 5}], 0)


async def test_a_retried_resend_does_not_replace_a_newer_event(billing):
    await billing.deploy(PUT, trigger=LISTENER)
    await send(billing, "a", 5, refused=[1])
    await send(billing, "b", 6)
    assert (await send(billing, "a", 5), billing.records) == ("COMPLETED", [{"id": 1, "price": 6}])


@pytest.mark.parametrize("first", [[], [PAY.replace("write", "pay")]], ids=["no key", "paid"])
async def test_a_resend_that_may_not_retry_gets_the_result_of_the_repair(billing, first):
    lock = """{id: lock, type: sql.execute, connection: db, effect: idempotent,
      statement: 'UPDATE invoices SET price = 5 WHERE id = 1'}"""
    await billing.deploy(*first, lock, trigger=LISTENER)
    billing.sql("INSERT INTO locked VALUES (1)")
    await send(billing, "a", 5)
    billing.sql("DELETE FROM locked")
    assert await send(billing, "a", 5) == "FAILED"
    assert await billing.repair() == []
    assert await send(billing, "a", 5) == "COMPLETED"
    assert (len(billing.records), billing.rows("invoices")[0]) == (len(first), (1, 5))


async def resend_after_a_day(billing, child_step, *, wait, refused=(), locked=True):
    """Let a dispatching request fail, remove the cause, and send the request again."""
    child = {"molecule": 2, "process": "child", "trigger": {"type": "manual"}}
    child["steps"] = [yaml.safe_load(child_step)]
    start = f"{{id: start, type: dispatch, process: child, wait: {wait}, output: keep}}"
    lock = """{id: lock, type: sql.execute, connection: db, effect: idempotent,
      statement: 'UPDATE invoices SET price = 5 WHERE id = 1'}"""
    await billing.deploy(start, lock, trigger=LISTENER, others=[child])
    billing.sql("INSERT INTO locked SELECT 1 WHERE ?", [locked])
    assert await send(billing, "a", 5, refused) == "FAILED"
    billing.sql("DELETE FROM locked")
    billing.node.node.at_ms += DAY_MS
    await billing.node.node.deploy("unrelated")
    return await send(billing, "a", 5), billing.paid


@pytest.mark.parametrize("wait", [False, True])
async def test_a_late_resend_starts_no_child_again(billing, wait):
    assert await resend_after_a_day(billing, PAY, wait=wait) == ("FAILED", [1])
    assert (await billing.repair(), billing.paid) == ([], [1])
    assert billing.rows("invoices")[0] == (1, 5)


@pytest.mark.parametrize("child", [PUT, PAY[:-1] + ", once_per: {payment: id}}"])
async def test_a_late_resend_repeats_an_awaited_child_that_duplicates_nothing(billing, child):
    assert await resend_after_a_day(billing, child, wait=True) == ("COMPLETED", [1])


async def test_a_late_resend_starts_an_awaited_child_that_has_failed(billing):
    outcome = await resend_after_a_day(billing, PAY, wait=True, refused=[1], locked=False)
    assert outcome == ("COMPLETED", [1])
