"""Rows that a handled error or a `stop` skipped come again, and other rows do not."""

from itertools import product

import pytest

pytestmark = pytest.mark.slow

READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM orders}"
CURSOR = READ[:-1] + ", cursor: id}"
DIFF = (
    READ
    + ", {id: changes, type: diff, by: id}, {id: row, type: map, to: {id: value.id, n: value.n}}"
)
DEDUP = READ + ", {id: first, type: dedup, key: id}"
WRITE = "{id: keep, type: sql.upsert, connection: db, table: copies, match: id}"
REJECT = "{id: aside, type: sql.insert, connection: db, table: rejects}"
LOG = "{id: note, type: log, message: failed}"
CALLED = f"molecule: 2\nprocess: inner\ntrigger: {{type: called}}\nsteps: [{WRITE}]"


def caught(*body, each=False, catch=LOG):
    steps, flag = ", ".join(body), str(each).lower()
    return f"{{id: safe, type: try, each: {flag}, body: [{steps}], catch: [{{steps: [{catch}]}}]}}"


def is_held(load):
    return any("held back" in step.detail for step in load.node.timeline)


SHAPES = {
    "inside": caught("SOURCE", WRITE),
    "inside-each": caught("SOURCE", WRITE, each=True),
    "before": f"SOURCE, {caught(WRITE)}",
    "before-each": f"SOURCE, {caught(WRITE, each=True, catch=REJECT)}",
    "foreach": f"SOURCE, {{id: all, type: foreach, steps: [{caught(WRITE)}]}}",
    "drop": f"SOURCE, {WRITE[:-1]}, on_error: drop}}",
    "call": "SOURCE, {id: sub, type: call, process: inner, on_error: continue}",
}


@pytest.mark.parametrize(
    ("source", "shape"),
    [*product([CURSOR, DEDUP], SHAPES), (DIFF, "inside")],
    ids=lambda text: text[-12:],
)
async def test_rows_come_again_after_a_handled_outage(shop, source, shape):
    steps, files = SHAPES[shape].replace("SOURCE", source), {"processes/inner.yaml": CALLED}
    shop.sql("ALTER TABLE copies RENAME TO away")
    assert is_held(await shop.run(steps, files=files))
    shop.sql("ALTER TABLE away RENAME TO copies")
    assert not is_held(await shop.run(steps, files=files))
    assert shop.ids() == [1, 2, 3, 4, 5, 6]


@pytest.mark.parametrize(
    "rest",
    [
        caught(WRITE, each=True, catch=REJECT),
        WRITE[:-1] + ", on_error: drop}",
        WRITE[:-1] + ", on_error: dead_letter}",
        f"{REJECT}, {caught('{id: oops, type: raise, code: LATE}')}",
        f"{REJECT}, {{id: end, type: stop, what: execution}}",
    ],
)
async def test_the_cursor_passes_rows_that_were_delivered_or_handled(shop, rest):
    shop.sql("UPDATE orders SET n = -1 WHERE id = 3")
    assert not is_held(await shop.run(CURSOR, rest))
    assert (await shop.run(CURSOR)).result.values == []


async def test_only_the_skipped_row_loses_its_claim(shop):
    shop.sql("UPDATE orders SET n = -1 WHERE id = 3")
    await shop.run(DEDUP, caught(WRITE, each=True))
    assert (await shop.run(DEDUP)).result.values == [{"id": 3, "n": -1}]


async def test_a_claim_is_kept_once_its_document_has_had_a_once_effect(shop):
    shop.sql("DROP TABLE copies")
    for _ in range(2):
        await shop.run(DEDUP, REJECT, caught(WRITE))
    assert shop.ids("rejects") == [1, 2, 3, 4, 5, 6]


@pytest.mark.parametrize("source", [CURSOR, DIFF, DEDUP], ids=["cursor", "diff", "dedup"])
async def test_rows_come_again_after_a_stop(shop, source):
    await shop.run(source, "{id: end, type: stop, what: execution, when: id = 3}", WRITE)
    await shop.run(source, WRITE)
    assert shop.ids() == [1, 2, 3, 4, 5, 6]


async def test_a_failover_does_not_forget_the_skipped_rows(shop):
    shop.sql("DROP TABLE copies")
    load = shop.load(
        CURSOR, caught(WRITE), WRITE.replace("copies", "rejects").replace("keep", "last")
    )
    load.die_at(lambda message: load.attempts == 1 and "end_attempt" in str(message), before=True)
    assert (await load.outcome()).state == "COMPLETED"
    assert len((await shop.run(CURSOR)).result.values) == 6


async def test_a_variable_that_selects_the_rows_is_held_back_but_a_counter_is_not(shop):
    head = "variables: {last: {initial: 0, persist: true}, seen: {initial: 0, persist: true}}"
    steps = (
        READ[:-1] + " WHERE id > :last, parameters: {last: $variables.last}}",
        "{id: mark, type: variable.set, set: {last: id, seen: $variables.seen + 1}}",
        caught(WRITE),
        "{id: count, type: map, to: {seen: $variables.seen}}",
    )
    shop.sql("ALTER TABLE copies RENAME TO away")
    await shop.run(*steps, head=head)
    shop.sql("ALTER TABLE away RENAME TO copies")
    assert (await shop.run(*steps, head=head)).result.values == [{"seen": 12}] * 6


async def test_a_skipped_row_of_a_watch_becomes_a_dead_letter(shop):
    process = (
        "molecule: 2\nprocess: load\n"
        "trigger: {type: sql.watch, connection: db, table: orders, key: id}\n"
        f"steps: [{caught(WRITE, each=True)}]"
    )
    rows = [{"id": 1, "n": 1}, {"id": 2, "n": -1}]
    load = await shop.run(inputs=rows, files={"processes/load.yaml": process})
    assert [letter[0].value for letter in load.result.dead_letters] == rows[1:]


@pytest.mark.parametrize(
    ("bad", "changes"),
    [
        ("UPDATE orders SET id = NULL WHERE id = 2", ["changed 1"]),
        ("UPDATE orders SET n = 'x' WHERE id = 2", ["changed 1", "removed 6"]),
        ("INSERT INTO orders VALUES (2, 'y')", ["changed 1", "removed 6"]),
        ("INSERT INTO orders VALUES (2, 77)", ["changed 1", "removed 6"]),
    ],
)
async def test_diff_rejects_a_bad_row_alone_and_does_not_report_it_as_removed(shop, bad, changes):
    async def run():
        step = "{id: changes, type: diff, by: id, compare: n * 2, on_error: dead_letter}"
        result = (await shop.run(READ, step)).result
        return [f"{one['change']} {one['key']}" for one in result.values], len(result.dead_letters)

    await run()
    for statement in (
        bad,
        "UPDATE orders SET n = 9 WHERE id = 1",
        "DELETE FROM orders WHERE id = 6",
    ):
        shop.sql(statement)
    assert await run() == (changes, 1)
    shop.sql("DELETE FROM orders WHERE id = 2 OR id IS NULL")
    shop.sql("INSERT INTO orders VALUES (2, 2)")
    assert await run() == ([] if "removed 6" in changes else ["removed 6"], 0)


async def test_diff_refuses_a_part_of_its_list(shop):
    loop = "{id: all, type: foreach, steps: [{id: changes, type: diff, by: id}]}"
    assert "only one iteration" in (await shop.run(READ, loop, state="FAILED")).result.error
