"""A field keeps its value and its type when steps move it, nest it or fetch it again."""

import pytest

from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]
on_postgresql = pytest.mark.parametrize("database", ["postgres"], indirect=True)

database, target = test_sql_batches.database, test_sql_batches.target

COLUMNS = {
    "bytea": [r"'\xffd8'", "''", r"'\x00'", "NULL"],
    "numeric": ["12345678901234567890.0123456789", "-1.50", "0.25", "NULL"],
}


def query(statement):
    return f"type: sql.query, connection: db, statement: '{statement}'"


def mapped(to):
    return f"type: map, to: {to}"


def take(value, key="id"):
    return mapped(f"{{id: '{key}', v: '{value}'}}")


def transform(columns, rest=""):
    return f"type: sql.transform, statement: 'SELECT {columns} FROM documents {rest}'"


READ, KEYS, OTHER = map(query, ("SELECT * FROM t", "SELECT id FROM t", "SELECT 1 AS x"))
LOOKUP = (
    "type: sql.lookup, connection: db, parameters: {id: id}, output: {into: k}, "
    "statement: 'SELECT * FROM t WHERE id = :id'"
)
CALL = "type: sql.call, connection: db, routine: listed, output: replace, exactly_once: true"
RETURNING = (
    "type: sql.insert, connection: db, table: other, returning: [id, v], output: replace, "
    "exactly_once: true"
)
SET, DROP = "type: set, set: {p: v}", mapped("{id: id}")
ROUTES = {
    "nested object": [READ, mapped("{id: id, o: {w: v}}"), take("o.w")],
    "deep object": [
        READ,
        mapped('\'$merge([{"id": id}, ' + '{"a": ' * 7 + "v" + "}" * 7 + "])'"),
        take(".".join("a" * 7)),
    ],
    "scalar output": [READ, mapped("v, output: {into: w}"), take("w")],
    "parent with a default": [READ, OTHER, take("$parent.v ?? null", "$parent.id")],
    "nested parent": [READ, OTHER, mapped("{o: {id: $parent.id, v: $parent.v}}"), mapped("o")],
    "whole parent": [READ, OTHER, mapped("$parent")],
    "merged parent": [READ, OTHER, mapped("'$merge([$parent, {}])'")],
    "filtered parent": [READ, OTHER, mapped("'$parent[id >= 0]'")],
    "split parent": [READ, OTHER, "type: split, path: $parent"],
    "message": [READ, OTHER, "type: message, value: {id: '${$parent.id}', v: '${$parent.v}'}"],
    "lookup by each value": [
        READ,
        (
            "type: sql.lookup, connection: db, each: '[v]', parameters: {v: $}, output: {into: k}, "
            "statement: 'SELECT v FROM t WHERE v = :v'"
        ),
        take("k[0].v"),
    ],
    "cache of the same list": [
        READ,
        take("v"),
        "type: cache.add, cache: c, indexes: {mirror: 3 - id}",
        "type: cache.find, cache: c, index: mirror, key: id",
    ],
    "named lookup": [KEYS, LOOKUP + ", each: $, key: \"'a'\"", take("k.a.v")],
    "all results": [CALL + ", results: all, rows: one", "type: split, path: 'results[0]'"],
    "returning": [READ, RETURNING],
    "transformed object": [KEYS, LOOKUP, transform("*"), take("k.v")],
    "transformed structs": [READ, transform("id, list({v: v}) l", "GROUP BY id"), take("l[0].v")],
    "worker cache": [
        READ,
        "type: cache.put, cache: c, key: $string(id), value: {id: '${id}', v: '${v}'}",
        "type: cache.get, cache: c, key: $string(id)",
    ],
}
BINARY_ROUTES = {
    "property": [READ, SET, DROP, take("$properties.p")],
    "property with a default": [READ, SET, DROP, take("$properties.p ?? null")],
    "output property": [READ, take("v") + ", output: {property: p}", DROP, mapped("$properties.p")],
    "property in a script": [
        READ,
        SET,
        DROP,
        "type: script, code: 'return dict(document, v=properties[\"p\"])'",
    ],
    "cached": [
        READ,
        "type: cache.add, cache: c, indexes: {i: id}",
        DROP,
        take('$cached("c", "i", id)[0].v'),
    ],
    "list field": [READ, mapped("{id: id, 'l[]': v}"), take("l[0]")],
    "list constructor": [KEYS, LOOKUP, mapped("{id: id, l: '[k.v]'}"), take("l[0]")],
    "aggregated list": [READ, "type: aggregate, by: {id: id}, list: {l: v}", take("l[0]")],
    "nested rows": [
        READ,
        "type: combine, by: id",
        mapped("{id: id, 'l[]': v}, nest: true"),
        take('l[0] ?? (id = 1 ? "" : null)'),  # An empty cell counts as an unmatched row.
    ],
    "transformed list": [READ, transform("id, list(v) l", "GROUP BY id"), take("l[0]")],
    "declared again": [READ, take("v = null ? null : $string(v)") + ", types: {v: binary}"],
}


async def fill(target, type_, values):
    for name in ("t", "other"):
        await target.run(f"DROP TABLE IF EXISTS {name}")
        await target.run(f"CREATE TABLE {name} (id int PRIMARY KEY, v {type_})")
    rows = ", ".join(f"({number}, {value})" for number, value in enumerate(values))
    await target.run(f"INSERT INTO t VALUES {rows}")
    if "postgres" in target.settings:
        await target.run("DROP FUNCTION IF EXISTS listed")
        result = f"TABLE (id int, v {type_})"
        await target.run(f"CREATE FUNCTION listed() RETURNS {result} LANGUAGE sql AS 'TABLE t'")


async def copied(target, route, batch_rows, *inputs, more=""):
    """Return the rows of a new table, whose classes show the types of its columns."""
    await target.run("DROP TABLE IF EXISTS copied")
    write = "type: sql.insert, connection: db, table: copied, create: true" + more
    steps = ", ".join(f"{{id: s{at}, {one}}}" for at, one in enumerate([*route, write]))
    connections, limits = {"db": ("sql", target.settings)}, Limits(batch_rows=batch_rows)
    load = Load(f"steps: [{steps}]", connections, *inputs, limits=limits)
    load.origin = test_sql_batches.ORIGIN
    assert not (await load.outcome()).error
    return await target.run("SELECT id, v FROM copied ORDER BY id")


@on_postgresql
@pytest.mark.parametrize("batch_rows", [2, 100])
@pytest.mark.parametrize(
    ("route", "type_"),
    [(route, type_) for route in ROUTES for type_ in COLUMNS]
    + [(route, "bytea") for route in BINARY_ROUTES],
)
async def test_a_moved_field_arrives_unchanged(target, route, type_, batch_rows):
    await fill(target, type_, COLUMNS[type_])
    steps = (ROUTES | BINARY_ROUTES)[route]
    assert await copied(target, steps, batch_rows) == await target.run("TABLE t")


@on_postgresql
@pytest.mark.parametrize("route", ["nested object", "named lookup", "returning", "nested parent"])
async def test_json_scalars_arrive_unchanged(target, route):
    await fill(target, "jsonb", ["'1'", "'\"1\"'", "'null'", "NULL"])
    assert await copied(target, ROUTES[route], 2) == await target.run("TABLE t")


@on_postgresql
@pytest.mark.parametrize("route", ["all results", "returning"])
async def test_a_repeated_effect_returns_its_stored_result_with_types(target, route):
    await fill(target, "numeric", COLUMNS["numeric"])
    expected = await target.run("TABLE t")
    await copied(target, ROUTES[route], 100)
    await target.run("UPDATE t SET v = 0")
    assert await copied(target, ROUTES[route], 100) == expected


async def test_returned_columns_have_types_in_every_database(target):
    await fill(target, "date", ["'2026-01-02'"])
    assert await copied(target, ROUTES["returning"], 100) == await target.run("SELECT * FROM t")


@on_postgresql
@pytest.mark.parametrize("batch_rows", [2, 100])
@pytest.mark.parametrize(
    "route",
    [
        [take("mail.files[0].content")],
        [take("mail.files.content")],
        [take('mail.files[name = "a"].content')],
        [mapped("{id: id, m: mail}"), take("m.files[0].content")],
        ["type: script, code: 'return dict(document)'", take("mail.files[0].content")],
        ["type: split, path: mail.files", take("content", "$parent.id")],
        [transform("*"), take("mail.files[0].content")],
    ],
    ids=str,
)
async def test_nested_bytes_need_no_declared_type(target, route, batch_rows):
    expected = [(number, bytes([255, number])) for number in range(5)]
    mails = [{"id": at, "mail": {"files": [{"name": "a", "content": one}]}} for at, one in expected]
    assert await copied(target, route, batch_rows, *mails) == expected


@on_postgresql
@pytest.mark.parametrize("batch_rows", [2, 100])
@pytest.mark.parametrize(
    ("route", "text"),
    [
        (["type: set, set: {p: '\"text\"'}", take("$properties.p")], "text"),
        ([take("$string($properties.p)")], "/9g="),
        ([take("$join($keys($properties))")], "p"),
    ],
)
async def test_text_from_properties_stays_text(target, route, text, batch_rows):
    await fill(target, "bytea", [r"'\xffd8'"] * 3)
    rows = await copied(target, [READ, SET, DROP, *route], batch_rows)
    assert [value for _, value in rows] == [text] * 3


@on_postgresql
@pytest.mark.parametrize("batch_rows", [2, 100])
async def test_neither_a_length_nor_another_field_changes_a_column(target, batch_rows):
    await target.run("DROP TABLE t")
    await target.run(
        r"CREATE TABLE t AS SELECT id, '\xffd8'::bytea photo, '/9g=' encoded, 9.5 amt, "
        "date '2026-01-02' due, '2026-01-02' note FROM generate_series(1, 3) id"
    )
    ((photo, amount, due),) = await target.run("SELECT DISTINCT photo, amt, due FROM t")
    copies = (
        *("photo", "photo ?? encoded", "id > 0 ? photo : encoded", '$lookup($, "photo")'),
        *(
            "[encoded, photo][1]",
            "($p := photo; $p)",
            "$merge($each($, function($v, $k) {{$k: $v}})).photo",
        ),
    )
    cases = {
        '{"id": id, "v": $string(photo)}': "/9g=",
        '{"id": 1 * id, "v": $string(photo)}': "/9g=",
        '$merge([$, {"v": amt}])': amount,
        '$merge([$, {"v": due}])': due,
        '{"id": id, "v": [amt, amt]}': '["9.5", "9.5"]',
        **{f'$merge([$, {{"v": {copy}}}])': photo for copy in copies},
    }
    for source, expected in cases.items():
        for steps, more in (([mapped(f"'{source}'")], ""), ([], f", values: '{source}'")):
            rows = await copied(target, [READ, *steps], batch_rows, more=more)
            assert rows == [(number, expected) for number in (1, 2, 3)], source
    more = ", values: {id: id, v: $string(photo)}"
    assert (await copied(target, [READ], batch_rows, more=more))[0] == (1, "/9g=")
