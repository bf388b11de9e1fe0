"""A refused upsert that is tried again never overwrites a later row, on real databases."""

import random
import time

import pytest

from molecule.data.codec import payload
from molecule.model.naming import execution_ids
from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_batches
from tests.connectors.sql.test_sql_batches import fail_after_commit
from tests.fakes.node_side import OwnerDied

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

UPSERT = (
    "type: sql.upsert, table: t, match: id, values: row, exactly_once: true, on_error: dead_letter"
)
KEYS = pytest.mark.parametrize("key", ["", ", effect_key: event"], ids=["generated", "own"])
ORIGIN = execution_ids.make_id(int(time.time() * 1000), 0)
SHORT = {"limits": Limits(batch_rows=7)}
DIVISIONS = [("", SHORT), ("", {}), (", output: {into: reply}", {})]
"""The settings for several requests, for one, and for one per document."""


def events(rows):
    return [{"event": f"e{at}", "row": row} for at, row in enumerate(rows)]


async def drop_check(target):
    await target.run("CREATE TABLE fixed (id integer, n integer, s varchar(9))")
    await target.run("INSERT INTO fixed SELECT * FROM t")
    await target.run("DROP TABLE t")
    await target.run("ALTER TABLE fixed RENAME TO t")


@KEYS
@pytest.mark.parametrize("seed", range(3))
async def test_a_retry_writes_the_refused_rows_that_are_not_replaced(target, key, seed):
    rng = random.Random(seed)
    pairs = [(rng.randrange(15), rng.choice((n, n, -n))) for n in range(1, 60)]
    rows = [{"id": rng.choice((id_, id_, f"0{id_}")), "n": n} for id_, n in pairs]
    given = events([[row] for row in rows] if seed == 1 else rows)
    for setting, options in (DIVISIONS[seed], DIVISIONS[seed - 1]):
        retry = await target.load(UPSERT + key + setting, given, origin=ORIGIN, **options).outcome()
        await drop_check(target)
    assert dict(await target.run("SELECT id, n FROM t")) == dict(pairs)
    assert [letter[0].value["event"] for letter in retry.dead_letters] == [
        f"e{at}"
        for at, (id_, n) in enumerate(pairs)
        if n < 0 and any(other == id_ and later > 0 for other, later in pairs[at:])
    ]


@KEYS
async def test_a_later_row_with_other_columns_replaces_nothing(target, key):
    given = events([{"id": 1, "n": -1, "s": "a"}, {"id": 1, "s": "a"}])
    await target.load(UPSERT + key, given, origin=ORIGIN).outcome()
    await drop_check(target)
    await target.load(UPSERT + key, given, origin=ORIGIN).outcome()
    assert await target.run("SELECT * FROM t") == [(1, -1, "a")]


async def test_a_redrive_that_the_planner_allows_overwrites_a_later_row(target):
    write, given = f"{UPSERT}, effect_key: event", events([{"id": 1, "n": -1}, {"id": 1, "n": 2}])
    (letter,) = (await target.load(write, given, origin=ORIGIN).outcome()).dead_letters
    await drop_check(target)
    redrive = target.load(write, [], origin=ORIGIN)
    redrive.input, order = payload.encode_documents(letter[:1]), redrive.order

    def at_step():
        message = order()
        message.begins_at = "write"
        return message

    redrive.order = at_step
    await redrive.outcome()
    assert await target.run("SELECT id, n FROM t") == [(1, -1)]


@KEYS
async def test_a_failover_keeps_the_row_of_a_later_request(target, key, monkeypatch):
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (id integer PRIMARY KEY, n integer, s text NOT NULL)")
    rows = [{"id": 10, "n": -1}, *({"id": n, "n": n, "s": "a"} for n in range(20))]
    fail_after_commit(monkeypatch, OwnerDied(), 3)
    load = target.load(UPSERT + key, events(rows), **SHORT)
    (letter,) = (await load.outcome()).dead_letters
    assert "a later row" in str(letter)
    assert await target.run("SELECT id, n FROM t ORDER BY id") == [(n, n) for n in range(20)]
