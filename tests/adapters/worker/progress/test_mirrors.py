"""A mirror that `diff` maintains equals its source, whatever happened to earlier executions."""

import random

import pytest

from molecule.cluster.invariants import state_checks
from molecule.component.triggering import BAD_RECORDS
from molecule.model.document import Document
from molecule.steps.lists import diff_comparison
from tests.fakes import loads

READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM orders}"
DIFF = "{id: changes, type: diff, by: id}"
WRITE = """{id: how, type: decision, if: change = "removed",
  then: [{id: remove, type: sql.delete, connection: db, table: copies, match: id,
    values: {id: key}}],
  else: [{id: keep, type: sql.upsert, connection: db, table: copies, match: id, values: value}]}"""
LENIENT = WRITE.replace("match: id", "match: id, on_error: dead_letter")
FAIL = "{id: oops, type: raise, code: LATE}"
LOG = "{id: note, type: log, message: bad}"
CHECK = "{id: check, type: validate, rules: [{name: positive, that: n > 0}]"


def wrapped(*steps):
    return f"{{id: safe, type: try, body: [{', '.join(steps)}], catch: [{{steps: [{LOG}]}}]}}"


async def changes(shop, *steps, **options):
    load = await shop.run(*(steps or (READ, DIFF, WRITE)), **options)
    assert state_checks.violations(shop.history.machine.state) == []
    return [f"{one['change']} {one['key']}" for one in load.result.values]


def fill(shop, rows):
    shop.sql("DELETE FROM orders")
    shop.sql(f"INSERT INTO orders VALUES {', '.join(map(str, rows))}")


async def test_the_next_run_undoes_only_what_a_failed_run_may_have_written(shop):
    good = shop.rows("orders")
    await changes(shop)
    fill(shop, [(1, 100), *good[1:5], (7, 7), (8, -1)])
    await shop.run(READ, DIFF, LENIENT.replace("dead_letter", "fail"), state="FAILED")
    fill(shop, good)
    assert await changes(shop) == ["changed 1", "changed 6", "removed 7", "removed 8"]
    assert (shop.rows(), await changes(shop)) == (good, [])


async def test_only_the_change_of_a_dead_letter_comes_again(shop):
    shop.sql("CREATE UNIQUE INDEX taken ON copies (n)")
    shop.sql("INSERT INTO copies VALUES (99, 3)")
    for _ in range(2):
        assert len((await shop.run(READ, DIFF, LENIENT)).result.dead_letters) == 1
    shop.sql("DELETE FROM copies WHERE id = 99")
    assert await changes(shop) == ["added 3"]
    assert shop.rows() == shop.rows("orders")


async def test_a_dead_letter_does_not_come_again_if_a_write_would_repeat(shop):
    shop.sql("UPDATE orders SET n = -1 WHERE id = 3")
    append = "{id: log, type: sql.insert, connection: db, table: rejects, values: value}"
    for _ in range(2):
        await shop.run(READ, DIFF, append, LENIENT)
    assert shop.rows("rejects") == shop.rows("orders")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
async def test_any_history_ends_with_an_equal_mirror(shop, seed, monkeypatch):
    chance = random.Random(seed)
    monkeypatch.setattr(diff_comparison, "SHORT_LIST_MAX", 4)

    async def run(values, *rest):
        keys = chance.sample(range(7), chance.randint(1, 7))
        fill(shop, [(key, chance.choice(values)) for key in keys])
        steps = (READ, DIFF.replace("changes", "delta") if chance.random() < 0.1 else DIFF, *rest)
        load = shop.load(*chance.choice([steps, [wrapped(*steps)]]))
        load.die_at(lambda _: load.attempts < 3 and chance.random() < 0.1)
        await load.outcome()
        shop.history.check_snapshot()
        assert state_checks.violations(shop.history.machine.state) == []
        (baseline,) = shop.history.machine.state.baselines.values()
        assert len(baseline.sets) <= 2

    for _ in range(5):
        for _ in range(chance.randint(1, 3)):
            await run([1, 1, 2, -1], *chance.choice([[WRITE], [LENIENT], [WRITE, FAIL]]))
        await run([1, 1, 2], WRITE)
        assert shop.rows() == shop.rows("orders")


async def test_a_moved_step_keeps_its_baseline_and_a_renamed_one_its_removals(shop):
    await changes(shop)
    shop.sql("DELETE FROM orders WHERE id = 6")
    assert await changes(shop, wrapped(READ, DIFF, WRITE)) == ["removed 6"]
    shop.sql("DELETE FROM orders WHERE id > 1")
    assert "added 1" in await changes(shop, READ, DIFF.replace("changes", "delta"), WRITE)
    assert shop.ids() == [1]


async def test_a_new_step_with_another_source_removes_nothing(shop):
    await changes(shop)
    shop.sql("INSERT INTO rejects VALUES (7, 7)")
    await changes(shop, READ.replace("orders", "rejects"), DIFF.replace("changes", "other"), WRITE)
    assert shop.ids() == [1, 2, 3, 4, 5, 6, 7]


async def test_a_moved_query_keeps_its_cursor(shop):
    query = READ[:-1] + ", cursor: id}"
    await shop.run(query)
    shop.sql("INSERT INTO orders VALUES (7, 7)")
    assert (await shop.run(wrapped(query))).result.values == [{"id": 7, "n": 7}]


@pytest.mark.parametrize(
    "check",
    [
        f"{CHECK}, rejected: [{LOG}]}}",
        f"{CHECK}, rejected: [{LOG}]}}, {{id: row, type: map, to: {{id: $number(id), n: n}}}}",
        (
            f"{{id: t, type: try, each: true, body: [{CHECK}}}], "
            "catch: [{steps: [{id: end, type: stop}]}]}"
        ),
    ],
    ids=["rejected", "mapped", "caught"],
)
async def test_a_row_that_was_set_aside_stays_while_a_deleted_row_goes(shop, check):
    await changes(shop)
    shop.sql("UPDATE orders SET n = -1 WHERE id = 2")
    shop.sql("DELETE FROM orders WHERE id = 6")
    assert await changes(shop, READ, check, DIFF, WRITE) == ["removed 6"]
    assert shop.rows() == [(key, key) for key in range(1, 6)]


async def test_a_rejected_row_whose_key_is_damaged_stays(shop):
    await changes(shop)
    shop.sql("UPDATE orders SET id = NULL, n = -1 WHERE id = 2")
    assert await changes(shop, READ, f"{CHECK}, rejected: [{LOG}]}}", DIFF, WRITE) == []


async def test_removals_wait_until_an_unreadable_row_is_corrected(shop):
    read = "{id: read, type: file.read, connection: files, path: in, format: csv, on_error: drop}"
    for lines, rows, warns in [
        ("1,1 2,2 3,3", [(1, 1), (2, 2), (3, 3)], False),
        ("1,5 2,2,2", [(1, 5), (2, 2), (3, 3)], True),
        ("1,5 2,2", [(1, 5), (2, 2)], False),
    ]:
        (shop.folder / "in").write_text("\n".join(["id,n", *lines.split()]))
        load = await shop.run(read, DIFF, WRITE)
        assert (shop.rows(), "2 missing keys" in load.warnings) == (rows, warns)


async def test_an_unreadable_row_of_a_watched_file_is_not_deleted(shop, monkeypatch):
    await changes(shop)
    row = Document("0", {"id": 1, "n": 9}, properties={"trigger": {BAD_RECORDS: 1}})
    monkeypatch.setattr(loads, "documents", lambda *_: (row,))
    assert await changes(shop, DIFF, WRITE) == ["changed 1"]
    await shop.run("{id: all, type: sql.replace, connection: db, table: copies}", state="FAILED")
    assert shop.ids() == [1, 2, 3, 4, 5, 6]


@pytest.mark.parametrize("ending", ["FAILED", "COMPLETED"])
async def test_a_once_insert_continues_after_the_changes_that_it_has_sent(shop, ending):
    rows = [(key, key) for key in range(1, 30)]
    odd = "{id: odd, type: filter, if: value.id % 2 = 1}"
    insert = "{id: add, type: sql.insert, connection: db, table: copies, values: value}"
    steps = (READ, DIFF, odd, insert if ending == "FAILED" else wrapped(insert))
    fill(shop, [*rows[:24], (25, -1), *rows[25:]])
    await shop.run(*steps, state=ending)
    fill(shop, rows[::-1])
    assert not (await shop.run(*steps)).result.dead_letters
    assert shop.rows() == rows[::2]
