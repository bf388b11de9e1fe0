"""`sql.replace` leaves either all old rows or all new ones, on real databases."""

import asyncio

import pytest
import pytest_asyncio

from molecule.config import Limits
from molecule.connectors.sql.bulk.replacement import Replacement
from molecule.engine.control import repair_profiles
from tests.connectors.sql.test_sql_batches import ORIGIN, database, rows, target  # noqa: F401
from tests.fakes.loads import Load
from tests.fakes.node_side import OwnerDied

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

REPLACE = "type: sql.replace, table: t"
CHILDREN = f"{REPLACE}, where: {{id: order}}, children: lines"
OLD = [(1, 10), (1, 11), (2, 20), (3, 30), (9_999, 0)]
NEW = [(n, n) for n in range(1_500)]
BATCHES = Limits(batch_rows=400)


@pytest_asyncio.fixture(name="db", loop_scope="module")
async def _db(target):  # noqa: F811 - a fixture
    await target.run(f"INSERT INTO t (id, n) VALUES {', '.join(map(str, OLD))}")
    return target


async def stored(db):
    return await db.run("SELECT id, n FROM t ORDER BY id, n")


def with_input(db, steps, *inputs):
    steps = steps.replace("REPLACE", f"id: write, connection: db, {REPLACE}")
    return Load(f"steps: [{steps}]", {"db": ("sql", db.settings)}, *inputs)


def order(key, *lines):
    return {"order": key, "lines": [{"n": n} for n in lines]}


async def test_readers_see_the_old_rows_until_the_commit_despite_crashes(db, monkeypatch):
    seen, insert = [], Replacement.insert

    async def observed(self, portion, **options):
        async for refusal in insert(self, portion, **options):
            yield refusal
        seen.append(await stored(db))
        if len(seen) == 1:
            raise TimeoutError
        if len(seen) == 2:
            raise OwnerDied

    monkeypatch.setattr(Replacement, "insert", observed)
    load = db.load(REPLACE, rows(), limits=BATCHES)
    load.die_at(lambda _: load.attempts == 2 and len(seen) > 2, before=True)
    outcome = await load.outcome()
    assert (outcome.error, load.attempts, len(outcome.values)) == ("", 3, 1_500)
    assert seen[:4] == [OLD] * 4
    assert all(table in (OLD, NEW) for table in seen)
    assert await stored(db) == NEW


@pytest.mark.parametrize("bad", [700, 1_499])
async def test_a_bad_row_changes_nothing_and_a_retry_writes_all(db, bad):
    outcome = await db.load(REPLACE, rows([bad]), limits=BATCHES, origin=ORIGIN).outcome()
    assert f"t was not changed: document {bad + 1} " in outcome.error
    assert await stored(db) == OLD
    await db.load(REPLACE, rows(), origin=ORIGIN).outcome()
    assert await stored(db) == NEW


@pytest.mark.parametrize("setting", ["values: {id: $number(id)}", "when: id > 0"])
@pytest.mark.parametrize("ids", [("x", 1), (1, "x")])
async def test_on_error_cannot_leave_a_row_out(db, setting, ids):
    await db.load(f"{REPLACE}, {setting}, on_error: drop", [{"id": n} for n in ids]).outcome()
    assert await stored(db) == OLD


@pytest.mark.parametrize(
    ("setting", "state", "left"),
    [
        ("", "FAILED", OLD),
        (", if_empty: keep", "COMPLETED", OLD),
        (", if_empty: clear", "COMPLETED", []),
        (", where: {id: '1'}", "COMPLETED", OLD[2:]),
        (", where: {id: id}, if_empty: keep", "COMPLETED", OLD),
    ],
)
async def test_an_empty_list(db, setting, state, left):
    outcome = await db.load(REPLACE + setting, []).outcome()
    assert (outcome.state, await stored(db)) == (state, left)


@pytest.mark.parametrize(
    "handling", ["on_error: dead_letter", "on_error: drop", "rejected: [{id: a, type: stop}]"]
)
async def test_a_list_that_has_lost_a_row_needs_consent(db, handling):
    check = f"{{id: check, type: validate, rules: [{{name: a, that: id > 0}}], {handling}}}, "
    outcome = await db.load(REPLACE, rows(count=3), between=check).outcome()
    assert "needs all rows" in outcome.error
    assert await stored(db) == OLD
    await db.load(f"{REPLACE}, if_incomplete: replace", rows(count=3), between=check).outcome()
    assert await stored(db) == NEW[1:3]


async def test_the_rows_of_a_parent_may_be_anywhere_in_a_long_list(db):
    given = [{"id": 1 + n % 2, "n": n} for n in range(1_300)]
    await db.load(f"{REPLACE}, where: {{id: id}}, if_empty: keep", given, limits=BATCHES).outcome()
    assert await stored(db) == sorted([*OLD[3:], *(tuple(row.values()) for row in given)])


async def test_each_parent_gets_its_last_children_or_keeps_its_old_ones(db):
    given = [order(1, 5), order(2), order(3, 7, -1), order(4, 8), order(1, 6, 7), {"order": 9_999}]
    outcome = await db.load(CHILDREN, given).outcome()
    assert [letter[0].value["order"] for letter in outcome.dead_letters] == [3, 9_999]
    assert await stored(db) == [(1, 6), (1, 7), (3, 30), (4, 8), (9_999, 0)]


async def test_a_loop_replaces_one_parent_in_each_iteration(db):
    inner = "{id: each, type: split, path: lines}, {REPLACE, where: {id: $parent.order}}"
    loop = f"{{id: all, type: foreach, steps: [{inner}]}}"
    assert (await with_input(db, loop, order(1, 5, 6), order(2)).outcome()).error == ""
    assert await stored(db) == [(1, 5), (1, 6), *OLD[3:]]


async def test_a_loop_must_not_divide_the_rows(db):
    loop = "{id: all, type: foreach, steps: [{REPLACE%s}]}"
    assert "other iterations" in (await with_input(db, loop % "", *rows(count=2)).outcome()).error
    with pytest.raises(AssertionError, match="divides its rows"):
        with_input(db, loop % ", where: {id: id}, if_empty: keep")
    assert await stored(db) == OLD


@pytest.mark.parametrize(
    ("setting", "error"),
    [
        ("{id: '1'}", "the row has 0"),
        ("{id: id, typo: n}, new_columns: ignore, if_empty: keep", "no such column"),
    ],
)
async def test_the_rows_of_other_parents_are_never_touched(db, setting, error):
    assert error in (await db.load(f"{REPLACE}, where: {setting}", rows(count=2)).outcome()).error
    assert await stored(db) == OLD


async def test_concurrent_replacements_do_not_mix(db):
    await db.run("DELETE FROM t")
    isolation = "ALTER ROLE CURRENT_USER SET default_transaction_isolation = "
    if "postgres" in db.settings:
        await db.run(isolation + "'repeatable read'")
    loads = [with_input(db, "{REPLACE}", [{"id": key, "n": 1}] * 50) for key in range(3)]
    outcomes = await asyncio.gather(*(load.outcome() for load in loads))
    if "postgres" in db.settings:
        await db.run(isolation + "DEFAULT")
    assert [outcome.error for outcome in outcomes] == [""] * 3
    assert await stored(db) in [[(key, 1)] * 50 for key in range(3)]


async def test_a_missing_table_is_created_with_all_fields(db):
    await db.run("DROP TABLE t")
    given = [{"id": 1}, {"id": 2, "b": b"\0\xff"}]
    for _ in range(2):
        await with_input(db, "{REPLACE, create: true, values: {id: id, b: b}}", *given).outcome()
    assert await db.run("SELECT id, b FROM t ORDER BY id") == [(1, None), (2, b"\0\xff")]


@pytest.mark.parametrize("database", ["mariadb"], indirect=True)
async def test_a_table_without_transactions_is_refused(db):
    await db.run("ALTER TABLE t ENGINE = MyISAM")
    assert "no transactions" in (await db.load(REPLACE, rows(count=2)).outcome()).error
    assert await stored(db) == OLD


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
@pytest.mark.parametrize(("write", "needs_list"), [(REPLACE, ("write",)), (CHILDREN, ())])
async def test_a_repair_may_redo_one_parent_but_not_one_row(db, write, needs_list):
    definition = db.load(write, []).packages.opened.process.definition
    assert repair_profiles.profile_of(definition).steps["write"].needs_list == needs_list
