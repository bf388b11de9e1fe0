"""After a failure, `dedup` skips the rows that were delivered, and no others."""

import pytest

from molecule.cluster.invariants import state_checks

READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM orders}"
DEDUP = "{id: first, type: dedup, key: id}"
ONCE = "{id: keep, type: sql.insert, connection: db, table: copies}"
KEYED = ONCE[:-1] + ", exactly_once: true}"
OTHER = ONCE.replace("keep", "other")
WRITES = {
    "once": ONCE,
    "keyed": KEYED,
    "retried": KEYED,
    "loop": f"{{id: all, type: foreach, steps: [{KEYED}]}}, {{id: note, type: log, message: ok}}",
    "paths": f"{{id: how, type: decision, if: id < 3, then: [{OTHER}], else: [{ONCE}]}}",
}


@pytest.mark.parametrize("write", WRITES)
async def test_each_row_arrives_once(shop, write):
    steps = (READ, DEDUP, WRITES[write])
    shop.sql("UPDATE orders SET n = -1 WHERE id = 5")
    failed = await shop.run(*steps, state="FAILED")
    assert state_checks.violations(shop.history.machine.state) == []
    shop.sql("UPDATE orders SET n = 5 WHERE id = 5")
    await shop.run(*steps, retry_of=failed if write == "retried" else None)
    assert shop.rows() == shop.rows("orders")


async def test_a_row_that_missed_a_later_write_comes_again(shop):
    first = "{id: other, type: sql.upsert, connection: db, table: rejects, match: id}"
    shop.sql("ALTER TABLE copies RENAME TO away")
    await shop.run(READ, DEDUP, first, KEYED, state="FAILED")
    shop.sql("ALTER TABLE away RENAME TO copies")
    await shop.run(READ, DEDUP, first, KEYED)
    assert shop.rows() == shop.rows("rejects") == shop.rows("orders")


async def test_a_load_that_clears_its_table_gets_all_rows_again(shop):
    statement = "statement: DELETE FROM copies, write_kind: clear, if_incomplete: replace"
    clear = f"{{id: clear, type: sql.execute, connection: db, {statement}}}"
    shop.sql("UPDATE orders SET n = -1 WHERE id = 5")
    await shop.run(clear, READ, DEDUP, KEYED, state="FAILED")
    shop.sql("UPDATE orders SET n = 5 WHERE id = 5")
    await shop.run(clear, READ, DEDUP, KEYED)
    assert shop.rows() == shop.rows("orders")


async def test_a_retry_gets_a_reserved_row_although_it_was_corrected(shop):
    first = KEYED.replace("keep", "other").replace("copies", "rejects")
    shop.sql("UPDATE orders SET n = -1 WHERE id = 5")
    failed = await shop.run(READ, DEDUP, first, KEYED, state="FAILED")
    shop.sql("UPDATE orders SET n = 5 WHERE id = 5")
    await shop.run(READ, DEDUP, first, KEYED)
    assert shop.ids("rejects") == shop.ids("orders")
    await shop.run(READ, DEDUP, first, KEYED, retry_of=failed)
    assert shop.rows() == shop.rows("orders")
    assert shop.rows("rejects") == sorted([*shop.rows("orders"), (5, -1)])
