"""`dedup` passes the same rows whether their keys are claimed singly or as a set."""

import random

import pytest

from molecule.config import Limits

pytestmark = pytest.mark.slow

READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM orders}"
DEDUP = "{id: first, type: dedup, key: id, window: 1h}"
FAIL = "{id: oops, type: raise, code: LATE, when_empty: run}"


def fill(shop, ids):
    shop.sql("DELETE FROM orders")
    shop.sql(f"INSERT INTO orders VALUES {', '.join(f'({id_}, {n})' for n, id_ in enumerate(ids))}")


async def test_lists_of_any_length_share_their_claims_until_these_expire(shop):
    draw, until = random.Random(1), {}
    for now in range(20):
        shop.history.at_ms += 13 * 60_000
        ids = draw.choices(range(40), k=draw.choice((1, 4, 8, 25)))
        fill(shop, ids)
        limits = draw.choice((Limits(batch_rows=3), shop.limits))
        if now % 4 == 3:
            await shop.load(READ, DEDUP, FAIL, limits=limits).outcome()
            continue
        new = [id_ for id_ in dict.fromkeys(ids) if until.get(id_, 0) <= now]
        until |= dict.fromkeys(new, now + 5)
        load = await shop.run(READ, DEDUP, limits=limits)
        assert load.result.values == [{"id": id_, "n": ids.index(id_)} for id_ in new]


@pytest.mark.parametrize("dies_at", [1, 2, 3, 4])
async def test_rows_are_not_their_own_duplicates_after_a_failover(shop, dies_at):
    load = shop.load(READ, DEDUP)

    def dies(_message):
        is_due = load.attempts == 1 and load.node.words == dies_at
        if is_due:
            fill(shop, [6, 5, 4, 3, 2, 1])
        return is_due

    load.die_at(dies)
    assert sorted(row["id"] for row in (await load.outcome()).values) == [1, 2, 3, 4, 5, 6]


async def test_when_output_and_on_error_apply_to_each_row(shop):
    fill(shop, [1, 1, "NULL", 1, 2])
    fields = ", when: n != 3, duplicate: report, output: {into: seen}, on_error: dead_letter}"
    result = (await shop.run(READ, DEDUP[:-1] + fields)).result
    new, old = {"duplicate": False, "execution": ""}, {"duplicate": True, "execution": "e1"}
    assert [row.get("seen") for row in result.values] == [new, old, None, new]
    assert [letter[0].value["n"] for letter in result.dead_letters] == [2]


async def test_a_duplicate_leaves_every_path_of_a_block(shop):
    fill(shop, [1, 1, 2, 1, 3])
    paths = f"{{a: [{DEDUP}], b: [{{id: note, type: log, message: x}}]}}"
    load = await shop.run(READ, f"{{id: both, type: branch, paths: {paths}}}")
    assert [row["n"] for row in load.result.values] == [0, 2, 4]


async def test_an_unfinished_execution_holds_its_keys(shop):
    holder = shop.load(READ, DEDUP, limits=Limits(batch_rows=2))
    holder.die_at(lambda message: "end_attempt" in str(message), before=True)
    await holder.attempt()
    assert (await shop.run(READ, DEDUP)).result.values == []
    waiting = DEDUP[:-1] + ", in_progress: fail, retry: {max: 0}}"
    assert "has not finished" in (await shop.run(READ, waiting, state="FAILED")).result.error
    await holder.packages.opened.clients.close()
