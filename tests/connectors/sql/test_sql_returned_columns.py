"""The columns that a write returns join its document, and never replace one of its values."""

import pytest

from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

EXECUTE = "type: sql.execute, parameters: {id: id}, statement: 'INSERT INTO t (id) VALUES (:id)%s'"
ASKING = {
    "statement": EXECUTE % " RETURNING s",
    "star": EXECUTE % " RETURNING *",
    "setting": "type: sql.insert, table: t, values: {id: id}, returning: s",
}
SIZES = {"one": (1, {}), "long": (25, {"limits": Limits(batch_rows=10)})}
COPY = "type: sql.insert, table: t, values: {n: '1', s: %s}"
ONCE = ", exactly_once: true"


def load_of(target, first, rows, read="s", **options):
    return target.load(
        COPY % read, rows, between=f"{{id: first, connection: db, {first}}}, ", **options
    )


async def copied(target):
    return await target.run("SELECT s, count(*) FROM t WHERE n = 1 GROUP BY s")


@pytest.mark.parametrize(
    ("form", "size", "once"),
    [
        *((form, "one", "") for form in ASKING),
        ("statement", "long", ONCE),
        ("setting", "long", ONCE),
    ],
)
async def test_a_later_step_reads_a_returned_column(target, form, size, once):
    count, options = SIZES[size]
    load = load_of(target, ASKING[form] + once, test_sql_batches.rows(count=count), **options)
    assert (await load.outcome()).state == "COMPLETED"
    assert await copied(target) == [("d", count)]


async def test_a_repeat_returns_the_same_columns(target):
    for origin in [test_sql_batches.ORIGIN] * 2:
        await load_of(target, ASKING["statement"] + ONCE, [{"id": 1}], origin=origin).outcome()
    assert await copied(target) == [("d", 2)]
    assert await target.run("SELECT count(id) FROM t") == [(1,)]


@pytest.mark.parametrize(("form", "count"), [("statement", 1), ("setting", 3)])
async def test_the_lines_of_a_record_read_it_in_a_transaction(target, form, count):
    steps = (
        f"[{{id: a, connection: db, {ASKING[form]}}}, {{id: each, type: split, path: lines}}, "
        f"{{id: b, connection: db, {COPY % '$parent.s'}}}]"
    )
    rows = [{"id": n, "lines": [{}, {}]} for n in range(count)]
    await target.load(f"type: transaction, steps: {steps}", rows).outcome()
    assert await copied(target) == [("d", 2 * count)]


@pytest.mark.parametrize(("form", "size"), [("statement", 3), ("setting", 3), ("setting", 25)])
async def test_a_document_with_another_value_fails_alone(target, form, size):
    rows = [{"id": n, "s": "own" if n == 1 else "d"} for n in range(size)]
    load = load_of(target, ASKING[form] + ONCE, rows, limits=Limits(batch_rows=10))
    outcome = await load.outcome()
    ((letter, _, error),) = outcome.dead_letters
    assert (outcome.state, letter.value) == ("FAILED", rows[1])
    assert "returned `s`, and the document has another value" in error
    assert await copied(target) == [("d", size - 1)]
    assert await target.run("SELECT count(id) FROM t") == [(size,)]


@pytest.mark.parametrize(
    ("output", "read", "expected"),
    [("keep", "s", "own"), ("{into: saved}", "'saved.returned[0].s'", "d")],
)
async def test_output_chooses_between_the_values(target, output, read, expected):
    first = f"{ASKING['statement']}, output: {output}"
    await load_of(target, first, [{"id": 1, "s": "own"}], read).outcome()
    assert await copied(target) == [(expected, 1)]


async def test_several_rows_need_output(target):
    first = EXECUTE % ", (9) RETURNING s"
    outcome = await load_of(target, first, [{"id": 1}]).outcome()
    assert "step write reads `s`" in outcome.dead_letters[0][2]
    assert await copied(target) == []


async def test_each_item_of_an_inserted_list_gets_its_columns(target):
    steps = "steps: [{id: a, type: sql.insert, connection: db, table: t, returning: s}]"
    outcome = await Load(steps, {"db": ("sql", target.settings)}, [{"id": 1}, {"id": 2}]).outcome()
    assert outcome.values == [[{"id": 1, "s": "d"}, {"id": 2, "s": "d"}]]


@pytest.mark.parametrize(
    "call",
    [
        "type: sql.call, routine: twice, parameters: {a: id}",
        "type: sql.execute, statement: 'CALL twice(:a, NULL)', parameters: {a: id}",
    ],
)
async def test_the_outputs_of_a_procedure_join_each_document(target, call):
    if "postgres" not in target.settings:
        pytest.skip("the procedure is written for PostgreSQL")
    await target.run(
        "CREATE OR REPLACE PROCEDURE twice(a int, INOUT b numeric DEFAULT NULL) LANGUAGE sql AS "
        "'SELECT a * 2.50'"
    )
    await target.run("CREATE OR REPLACE FUNCTION nothing() RETURNS void LANGUAGE sql AS ''")
    steps = (
        f"steps: [{{id: a, connection: db, {call}{ONCE}}}, "
        "{id: b, type: sql.call, connection: db, routine: nothing}, "
        "{id: c, type: map, merge: true, to: {b: b + 1}}]"
    )
    outcome = await Load(steps, {"db": ("sql", target.settings)}, {"id": 2}, {"id": 4}).outcome()
    assert [{**one, "b": float(one["b"])} for one in outcome.values] == [
        {"id": 2, "b": 6},
        {"id": 4, "b": 11},
    ]


async def test_a_query_with_one_or_null_stores_at_most_one_row(target):
    await target.run("INSERT INTO t (id, n) VALUES (1, 5), (2, 6), (2, 7)")
    steps = (
        "steps: [{id: a, type: sql.query, connection: db, rows: one_or_null, output: {into: found},"
        " statement: 'SELECT n FROM t WHERE id = :id', parameters: {id: id},"
        " on_error: dead_letter}]"
    )
    inputs = [{"id": n} for n in range(3)]
    outcome = await Load(steps, {"db": ("sql", target.settings)}, *inputs).outcome()
    assert [one["found"] for one in outcome.values] == [None, {"n": 5}]
    assert "expected at most one row, got 2" in outcome.dead_letters[0][2]


@pytest.mark.parametrize("form", ["statement", "setting"])
async def test_the_lines_of_a_record_read_its_returned_column(target, form):
    steps = (
        f"steps: [{{id: a, connection: db, {ASKING[form]}{ONCE}}}, "
        f"{{id: each, type: split, path: lines}}, "
        f"{{id: b, connection: db, {COPY % '$parent.s'}{ONCE}}}]"
    )
    await Load(steps, {"db": ("sql", target.settings)}, {"id": 1, "lines": [{}, {}]}).outcome()
    assert await copied(target) == [("d", 2)]


async def test_a_query_after_the_saved_rows_outputs_its_own_once(target):
    save = "{id: save, type: sql.upsert, connection: db, table: t, match: id}, "
    query = "type: sql.query, statement: 'SELECT id FROM t WHERE id IN (4, 9) ORDER BY id'"
    outcome = await target.load(query, test_sql_batches.rows(count=30), between=save).outcome()
    assert outcome.values == [{"id": 4}, {"id": 9}]
