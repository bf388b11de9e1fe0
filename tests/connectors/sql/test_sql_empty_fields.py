"""A write stores every field that its mapping names, also one without a value."""

import pytest

from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

TO = "{id: id, n: owner.n, s: s}"
MAP = f"{{id: row, type: map, to: {TO}}}, "
UPSERT = "type: sql.upsert, table: t, match: id"
COMBINE = "{id: all, type: combine}, "
WAYS = {
    "map": (MAP, UPSERT),
    "values": ("", f"{UPSERT}, values: {TO}"),
    "map and values": (MAP, f"{UPSERT}, values: {{id: id, n: n, s: s}}"),
    "constructor": ("", f"""{UPSERT}, values: '{{"id": id, "n": owner.n, "s": s}}'"""),
    "merge": (
        "{id: m, type: map, merge: true, to: {n: owner.n, s: s}}, ",
        f"{UPSERT}, new_columns: ignore",
    ),
    "typed": (f"{{id: row, type: map, to: {TO}, types: {{n: integer}}}}, ", UPSERT),
    "sorted": (MAP + "{id: by, type: sort, by: id}, ", UPSERT),
    "list": (MAP + COMBINE, UPSERT),
    "split list": (MAP + COMBINE + "{id: each, type: split, path: $}, ", UPSERT),
    "nested": (
        f"{{id: m, type: map, to: {{row: {TO}}}}}, {{id: inner, type: map, to: row}}, ",
        UPSERT,
    ),
    "nest": (
        COMBINE + f"{{id: m, type: map, nest: true, to: {{'rows[]': {TO}}}}}, ",
        f"{UPSERT}, values: rows",
    ),
    "warehouse": (MAP, "type: sql.write, table: t, key: id"),
}


def records(count):
    shapes = ({"owner": {"n": 5}, "s": "new"}, {"owner": None, "s": "new"}, {"owner": {}}, {})
    return [{"id": at, **shapes[at % 4]} for at in range(count)]


def expected(count, stored_count):
    """Only a new row gets the default of `s`."""
    return [
        (
            at,
            5 if at % 4 == 0 else None,
            "new" if at % 4 < 2 else None if at < stored_count else "d",
        )
        for at in range(count)
    ]


async def store(target, ids):
    await target.run(f"INSERT INTO t VALUES {', '.join(f'''({at}, 1, 'old')''' for at in ids)}")


async def stored(target):
    return await target.run("SELECT id, n, s FROM t ORDER BY id")


@pytest.mark.parametrize(("count", "batches"), [(8, False), (1_200, True)])
@pytest.mark.parametrize("way", WAYS)
async def test_an_upsert_clears_a_field_and_gives_a_new_row_the_default(
    target, way, count, batches
):
    between, write = WAYS[way]
    await store(target, range(count // 2))
    outcome = await target.load(write, records(count), between=between, batches=batches).outcome()
    assert (outcome.error, outcome.dead_letters) == ("", ())
    assert await stored(target) == expected(count, count // 2)


DIFF = "{id: d, type: diff, by: id}, "
BETWEEN = {
    "diff": DIFF + "{id: v, type: map, to: value}",
    "diff and map": DIFF + "{id: v, type: map, to: {id: value.id, n: value.n, s: value.s}}",
    "validate": "{id: v, type: validate, schema: {properties: {id: {type: integer}}}}",
    "script": """{id: p, type: script, code: 'return {**document, "x": 1}'}""",
    "lookup": """{id: l, type: sql.lookup, connection: db, parameters: {id: id},
        statement: 'SELECT id FROM t WHERE id = :id', output: {into: x}}""",
    "join": """{id: j, type: join, by: id, missing: keep, set: {x: id},
        source: [{id: q, type: sql.query, connection: db, statement: 'SELECT id FROM t'}]}""",
    "foreach": "{id: e, type: foreach, steps: [{id: x, type: filter, if: id >= 0}]}",
}


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
@pytest.mark.parametrize("count", [8, 1_200])
@pytest.mark.parametrize("steps", BETWEEN)
async def test_an_empty_field_survives_other_steps(target, steps, count):
    await store(target, range(count))
    write, between = f"{UPSERT}, new_columns: ignore", f"{MAP}{BETWEEN[steps]}, "
    outcome = await target.load(write, records(count), between=between).outcome()
    assert (outcome.error, outcome.dead_letters) == ("", ())
    assert await stored(target) == expected(count, count)


async def test_an_explicit_null_is_not_the_default_and_an_insert_uses_defaults(target):
    rows = [{"id": 0, "owner": {"n": 5}, "s": None}, {"id": 1}]
    for write in (UPSERT, "type: sql.insert, table: t"):
        await target.run("DELETE FROM t")
        await target.load(write, rows, between=MAP).outcome()
        assert await stored(target) == [(0, 5, None), (1, None, "d")]


@pytest.mark.parametrize("batches", [True, False])
async def test_a_repeated_key_of_several_columns_is_an_update(target, batches):
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (d date, k varchar(9), s varchar(9) DEFAULT 'd')")
    await target.run(
        "INSERT INTO t VALUES ('2026-03-01', 'k0', 'old'), ('2026-03-02', 'k1', 'old')"
    )
    rows = [
        {"d": "2026-03-01", "k": f"k{at}"} for at in (0, 1, 2, *range(2, 1_200 if batches else 4))
    ]
    rows[1]["s"] = "new"
    write = "type: sql.upsert, table: t, match: [d, k], values: {d: d, k: k, s: s}"
    assert (await target.load(write, rows, batches=batches).outcome()).error == ""
    assert await target.run("SELECT k FROM t WHERE s IS NULL ORDER BY k") == [("k0",), ("k2",)]
    assert await target.run("SELECT count(*) FROM t WHERE s = 'd'") == [(len(rows) - 4,)]


async def test_other_columns_and_conditional_fields_are_left_alone(target):
    await store(target, (0, 1))
    write = f"{UPSERT}, values: {{id: id, n: 'id = 0 ? 7'}}"
    await target.load(write, [{"id": 0}, {"id": 1}]).outcome()
    assert await stored(target) == [(0, 7, "old"), (1, 1, "old")]


async def test_required_defaults_are_evaluated_and_numbers_are_kept(target):
    kind = next(one for one in ("sqlite", "postgres", "") if one in target.settings)
    number, random = {
        "sqlite": ("integer", "(abs(random()))"),
        "postgres": ("serial", "floor(random() * 1e15)"),
        "": ("integer AUTO_INCREMENT", "(floor(rand() * 1e15))"),
    }[kind]
    await target.run("DROP TABLE t")
    await target.run(
        f"CREATE TABLE t (n {number} PRIMARY KEY, id integer, r bigint DEFAULT {random}, "
        "s varchar(9) NOT NULL DEFAULT 'it''s 5%', d date DEFAULT '2026-03-01')"
    )
    write = f"{UPSERT}, values: {{id: id, n: n, r: r, s: s, d: d}}"
    for is_new in (True, False):
        outcome = await target.load(write, [{"id": at} for at in (1, 2, 3)]).outcome()
        assert outcome.error == ""
        rows = await target.run("SELECT n, s, d, r FROM t ORDER BY id")
        assert [(n, s, str(d)) for n, s, d, _ in rows] == [
            (n, "it's 5%", "2026-03-01" if is_new else "None") for n in (1, 2, 3)
        ]
        assert len({row[3] for row in rows}) == (3 if is_new else 1)


@pytest.mark.parametrize("write", ["sql.insert", "sql.upsert, match: id"])
async def test_a_created_table_has_every_column_in_the_order_of_the_mapping(target, write):
    await target.run("DROP TABLE t")
    between = "{id: row, type: map, to: {id: id, n: n, s: s}}, "
    step = f"type: {write}, table: t, create: true"
    await target.load(step, [{"id": 1, "s": "x"}], between=between).outcome()
    assert await target.run("SELECT * FROM t") == [(1, None, "x")]


def event(target, write, value, between=""):
    steps = f"steps: [{between}{{id: write, connection: db, {write}}}]"
    return Load(steps, {"db": ("sql", target.settings)}, value).outcome()


@pytest.mark.parametrize("way", ["map", "values", "map and values", "merge", "warehouse"])
async def test_an_absent_key_of_a_sent_input_fails_the_update_with_the_line_to_add(target, way):
    between, write = WAYS[way]
    await store(target, (1,))
    outcome = await event(target, write, {"id": 1, "s": "new"}, between)
    error = outcome.error or outcome.dead_letters[0][2]
    step = {"values": "write", "merge": "m"}.get(way, "row")
    assert "n: the input has no key `owner`" in error
    assert f"add `partial: true` to step {step} " in error
    assert await stored(target) == [(1, 1, "old")]
    await event(target, write, {"id": 1, "owner": None, "s": "new"}, between)
    assert await stored(target) == [(1, None, "new")]


@pytest.mark.parametrize(
    ("partial", "value", "row"),
    [
        ("true", {"id": 1, "s": "new"}, (1, 1, "new")),
        ("true", {"id": 1, "owner": None}, (1, None, "old")),
        ("false", {"id": 1}, (1, None, None)),
    ],
)
@pytest.mark.parametrize("has_map", [True, False])
async def test_partial_says_what_an_absent_key_means(target, has_map, partial, value, row):
    await store(target, (1,))
    between = f"{{id: row, type: map, to: {TO}, partial: {partial}}}, " * has_map
    write = UPSERT if has_map else f"{UPSERT}, values: {TO}, partial: {partial}"
    assert (await event(target, write, value, between)).error == ""
    assert await stored(target) == [row]


async def test_an_insert_of_a_sent_input_needs_no_setting(target):
    await event(target, "type: sql.insert, table: t", {"id": 1}, MAP)
    assert await stored(target) == [(1, None, "d")]


async def test_each_item_of_a_partial_list_changes_only_its_own_fields(target):
    await store(target, (1, 2, 3))
    write = f"""{UPSERT}, partial: true, values: 'items.{{"id": id, "n": owner.n, "s": s}}'"""
    items = [{"id": 1, "s": None}, {"id": 2, "owner": {"n": 7}}, {"id": 3, "owner": None}]
    assert (await event(target, write, {"items": items})).error == ""
    assert await stored(target) == [(1, 1, None), (2, 7, "old"), (3, None, "old")]
