"""A repair runs a whole `transaction` block, and never mixes two versions of an invoice."""

import contextlib

import pytest

from molecule.worker.write_order.log_client import WriteLogClient
from tests.adapters.node.actions.executions.test_write_order import SPLIT, shop_with

pytestmark = pytest.mark.slow

HEADER = {"id": "head", "type": "sql.upsert", "table": "heads", "match": "id"}
HEADER |= {"values": {"id": "id", "total": "$sum(lines)"}}
DELETE = {"id": "old", "type": "sql.delete", "table": "t", "match": "s", "values": {"s": "id"}}
EACH = {"id": "each", "type": "split", "path": "lines"}
LINE = {"id": "line", "type": "sql.insert", "table": "t", "values": {"s": "$parent.id", "n": "$"}}
INSERT = {"id": "head", "type": "sql.insert", "table": "heads", "values": HEADER["values"]}
REPLACE = [HEADER, DELETE, EACH, LINE]


@contextlib.asynccontextmanager
async def shop_of(folder, steps, **settings):
    block = {"id": "all", "type": "transaction", "connection": "db", "steps": steps, **settings}
    async with shop_with(folder, SPLIT, block) as shop:
        shop.sql("CREATE TABLE heads (id TEXT, total INTEGER)")
        yield shop


def listed(*invoices):
    return {"rows": [{"id": id_, "lines": lines} for id_, *lines in invoices]}


def assert_stored(shop, *invoices):
    assert sorted(shop.sql("SELECT * FROM heads")) == [(x[0], sum(x[1:])) for x in invoices]
    assert shop.rows("s, n") == [(x[0], n) for x in invoices for n in x[1:]]


@pytest.mark.parametrize("on_error", ["dead_letter", "fail"])
@pytest.mark.parametrize("steps", [REPLACE, [INSERT, EACH, LINE]])
async def test_a_second_repair_completes_what_the_first_has_left(tmp_path, steps, on_error):
    given = [("a", 1, 2), ("b", 3, 4), ("c", 5, 6)]
    async with shop_of(tmp_path, steps, on_error=on_error) as shop:
        await shop.run(listed(*given), refusing=[4, 6])
        assert_stored(shop, given[0])
        shop.sql("INSERT INTO bad VALUES (6)")
        await shop.node.bulk("repair")
        assert_stored(shop, *given[:2])
        shop.sql("DELETE FROM bad")
        await shop.node.bulk("repair")
        assert_stored(shop, *given)
        assert not await shop.open_failures()


@pytest.mark.parametrize("key", [{}, {"record_key": {"invoice": "id"}}])
@pytest.mark.parametrize("command", ["repair", "retry"])
async def test_a_repaired_invoice_does_not_replace_a_newer_one(tmp_path, command, key):
    async with shop_of(tmp_path, REPLACE, on_error="dead_letter", **key) as shop:
        first = await shop.run(listed(("a", 1, 2), ("b", 2), ("c", 2), ("b", 7)), refusing=[2])
        await shop.run(listed(("a", 5), ("c", 8, 9)), refusing=[9])
        only = {"execution": first}
        await (shop.node.retry(first) if command == "retry" else shop.node.bulk("repair", only))
        await shop.node.settle()
        assert_stored(shop, ("a", 5), ("b", 7), ("c", 2))


async def test_an_overtaken_list_writes_only_its_own_invoices(tmp_path):
    async with shop_of(tmp_path, REPLACE) as shop:
        await shop.node.act("pause", "job")
        await shop.node.submit(listed(("a", 1, 2), ("b", 3)))
        await shop.node.submit(listed(("a", 4), ("c", 5)))
        await shop.node.act("resume", "job")
        await shop.node.settle()
        assert_stored(shop, ("a", 4), ("b", 3), ("c", 5))


async def test_a_late_block_still_adds_its_rows_without_a_key(tmp_path):
    async with shop_of(tmp_path, [HEADER, EACH, LINE]) as shop:
        await shop.run(listed(("a", 1)), refusing=[1])
        await shop.run(listed(("a", 2)))
        await shop.node.bulk("repair")
        assert list(shop.sql("SELECT * FROM heads")) == [("a", 2)]
        assert shop.rows("n") == [(1,), (2,)]


async def test_a_late_block_that_relies_on_a_cascade_is_refused(tmp_path):
    delete = {"id": "old", "type": "sql.delete", "table": "heads", "match": "id"}
    async with shop_of(tmp_path, [delete, INSERT, EACH, LINE]) as shop:
        await shop.run(listed(("a", 1)), refusing=[1])
        await shop.run(listed(("a", 2)))
        await shop.node.bulk("repair")
        assert_stored(shop, ("a", 2))
        assert await shop.open_failures()


async def test_once_per_covers_the_whole_block(tmp_path):
    settings = {"effect": "once", "once_per": {"invoice": "id"}}
    async with shop_of(tmp_path, [INSERT, EACH, LINE], **settings) as shop:
        await shop.run(listed(("a", 1, 2)))
        await shop.run(listed(("b", 3), ("a", 1, 2)))
        assert_stored(shop, ("a", 1, 2), ("b", 3))
        assert not await shop.open_failures()


async def test_a_block_that_meets_a_claim_rolls_back_and_runs_again(tmp_path, monkeypatch):
    claim, entries = WriteLogClient.claim, []

    async def refuse_the_third(log, entry, versions, **options):
        entries.append(entry)
        return None if len(entries) == 3 else await claim(log, entry, versions, **options)

    async with shop_of(tmp_path, [INSERT, DELETE, EACH, LINE], exactly_once=False) as shop:
        await shop.run(listed(("x", 9)), refusing=[9])  # An open failure makes the others claim.
        monkeypatch.setattr(WriteLogClient, "claim", refuse_the_third)
        await shop.run(listed(("a", 1, 2), ("b", 3)))
        assert len(entries) == 5
        assert_stored(shop, ("a", 1, 2), ("b", 3))


async def test_a_block_fails_rather_than_guess_what_an_absent_total_means(tmp_path):
    async with shop_of(tmp_path, [HEADER | {"values": {"id": "id", "total": "total"}}]) as shop:
        await shop.run({"rows": [{"id": "a", "total": 3}]})
        second = await shop.run({"rows": [{"id": "a"}]})

        assert list(shop.sql("SELECT * FROM heads")) == [("a", 3)]
        assert "partial" in (await shop.node.read("execution", second))["error"]
