"""The behaviour that every platform's write has."""

import itertools
import json
from contextlib import nullcontext
from dataclasses import replace
from operator import itemgetter

import pytest

from molecule.connector_base.support.warehouses import survey
from molecule.connectors.snowflake import _results as snowflake_results
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import CALCULATED
from molecule.sdk import StepError, testing, warehouses
from tests.connectors import delta_lakes, iceberg_lakes, snowflake_server
from tests.connectors.warehouses import memory

_numbers = itertools.count()


class Table:
    """Writes to one new table of any platform."""

    def __init__(self, connector, client):
        self.connector, self.client, self.name = connector, client, f"t{next(_numbers)}"

    async def write(self, rows, *, types=None, source=None, effect_key="", **fields):
        step = {"type": f"{self.connector}.write", "connection": "c", "table": self.name, **fields}
        write = testing.make_step(json.dumps(step), memory.registry()).component
        document = testing.make_document(rows, trigger={"replication": source and source.to_json()})
        request = write.prepare(replace(document, types=types or {}), testing.make_context())
        call = testing.make_call(effect_key or f"e{next(_numbers)}/load/0")
        return await write.perform(self.client, request, call)

    async def refused(self, rows, **fields):
        failed = (await self.write(rows, **fields)).failed_records
        return {one.position: (one.details or {}).get("column", "").lower() for one in failed}

    async def rows(self):
        async with self.client.open_table(self.name, testing.make_call()) as target:
            target.describe()
            convert = (snowflake_results if self.connector == "snowflake" else warehouses).to_rows
            reply = await warehouses.read_batches(target.scan, testing.make_call(), convert)
        rows = [{name.lower(): value for name, value in row.items()} for row in reply.values]
        return sorted(rows, key=lambda row: row["id"])

    async def tuples(self):
        return [tuple(row.values()) for row in await self.rows()]


PLATFORMS = [pytest.param(one, marks=pytest.mark.slow) for one in ("delta", "iceberg", "snowflake")]


@pytest.fixture(scope="module")
def snowflake():
    with snowflake_server.running() as server:
        yield server


@pytest.fixture(params=["memory", *PLATFORMS])
async def table(request, tmp_path):
    match request.param:
        case "delta":
            opened = delta_lakes.opened(tmp_path)
        case "iceberg":
            opened = iceberg_lakes.opened(tmp_path)
        case "snowflake":
            opened = snowflake_server.opened(request.getfixturevalue("snowflake"))
        case _:
            opened = nullcontext(memory.Memory())
    async with opened as client:
        yield Table(request.param, client)


def change(op, row=None, old=None, unchanged=()):
    key = (row or old) and {"id": (row or old)["id"]}
    return {"op": op, "key": key, "row": row, "old": old, "unchanged": list(unchanged)}


KEPT = {
    "bigint": [-(2**63), 2**63 - 1],
    "ubigint": ["0", "18446744073709551615"],
    "numeric(38,10)": ["-9999999999999999999999999999.9999999999", "0.0000000001"],
    "numeric": ["0.33333333333333333333", "-12.50000000000000000000"],
    "double precision": [1.7976931348623157e308, "NaN"],
    "real": [0.1, "-Infinity"],
    "boolean": [True, False],
    "text": ["", "Zo\u00eb \U0001f600 '\\\"\n"],
    "bytea": [b"", b"\x00\xff"],
    "date": ["0001-01-01", "9999-12-31"],
    "time": ["00:00:00", "23:59:59.999999"],
    "timetz": ["12:00:00+02:00", "24:00:00+00:00"],
    "timestamp": ["1900-01-01T00:00:00", "9999-12-31T23:59:59.999999"],
    "timestamptz": ["1969-12-31T23:59:59.000001+00:00", "2026-01-02T03:04:05+00:00"],
    "interval": ["P1M", "PT-0.5S"],
    "uuid": ["00000000-0000-0000-0000-000000000000", "123e4567-e89b-12d3-a456-426614174000"],
}


async def test_the_extreme_values_of_each_type_come_back(table):
    types = {f"c{at}": declared for at, declared in enumerate(KEPT)}
    rows = [
        {"id": at, **{name: [*KEPT[declared], None][at] for name, declared in types.items()}}
        for at in range(3)
    ]
    assert await table.refused(rows, types=types, unbounded_decimals="fail") == {}
    assert [
        row | {"c1": row["c1"] if row["id"] == 2 else str(row["c1"])} for row in await table.rows()
    ] == rows


async def test_a_row_with_a_value_that_does_not_fit_is_set_aside(table):
    types = {"n": "bigint", "d": "numeric(5,2)", "day": "date", "ts": "timestamptz"}
    bad = [("n", 2**63), ("n", 1.5), ("d", "NaN"), ("d", "1.234"), ("d", "1000")]
    bad += [("day", "infinity"), ("day", "0044-03-15 BC"), ("ts", "2026-01-01T00:00:00")]
    good = {"id": 1, "n": "7", "d": 1.5, "day": None, "ts": "2026-01-01T02:00:00+02:00"}
    rows = [good, *({"id": 2, name: value} for name, value in bad), "no row"]
    columns = [*(name for name, _ in bad), ""]
    assert await table.refused(rows, types=types) == dict(enumerate(columns, 1))
    assert await table.tuples() == [(1, 7, "1.50", None, "2026-01-01T00:00:00+00:00")]


@pytest.mark.parametrize("first", [3, "3.00"])
async def test_a_calculated_column_takes_later_fractions_and_quotients(table, first):
    values = [first, 3.3, ExactNumber("0." + "6" * 33 + "7")]
    for at, value in enumerate(values):
        assert await table.refused([{"id": at, "v": value}], types={"v": CALCULATED}) == {}
    assert [row["v"] for row in await table.rows()] == [
        "3.000000000000000000",
        "3.300000000000000000",
        "0.666666666666666667",
    ]


async def test_only_a_declared_float_or_a_number_beyond_the_decimals_makes_a_float_column(table):
    rows = [{"id": 1, "f": ExactNumber("0." + "3" * 34), "tiny": 1e-40, "x": 0.5}]
    assert await table.refused(rows, types={"f": "double precision"}) == {}
    assert await table.refused([{"id": 2, "x": 0.00012345678901234567}]) == {}
    assert await table.tuples() == [
        (1, 1 / 3, 1e-40, "0.500000000000000000"),
        (2, None, None, "0.000123456789012346"),
    ]


async def test_a_local_time_needs_its_zone(table):
    await table.write([{"id": 1, "at": "2026-07-01T06:15:00Z"}], types={"at": "timestamptz"})
    rows = [{"id": 2, "at": "2026-07-01 08:15"}]
    (failed,) = (await table.write(rows)).failed_records
    assert "`time_zone: Europe/Berlin`" in failed.message
    assert await table.refused(rows, time_zone="Europe/Berlin") == {}
    assert {row["at"] for row in await table.rows()} == {"2026-07-01T06:15:00+00:00"}


async def test_untyped_values_choose_their_columns_and_later_fields_are_added(table):
    nested = {"tags": ["a", None], "n": 1}
    await table.write([{"id": 1, "zip": "007", "x": 1, "o": nested}, {"id": 2, "x": 0.5}])
    rows = [{"ID": 3, "Zip": 8, "ok": True}, {"id": 4, "ID": 5}]
    assert await table.refused(rows) == {1: "id"}
    assert await table.refused([{"id": 5, "new": 1}, {"id": 6}], new_columns="fail") == {0: "new"}
    first, *others = await table.tuples()
    assert first[:3] == (1, "007", "1.000000000000000000")
    assert first[3] in (nested, '{"tags":["a",null],"n":1}')
    assert others == [
        (2, None, "0.500000000000000000", None, None),
        (3, "8", None, None, True),
        (6, *[None] * 4),
    ]


async def test_a_repeated_write_changes_nothing_even_after_later_ones(table):
    writes = [
        ({"id": 1, "v": "replaced"}, {"mode": "replace"}),
        ({"id": 2, "v": "appended"}, {}),
        ({"id": 2, "v": "merged"}, {"key": ["id"]}),
    ]
    for repeats in (0, 1):
        for row, fields in writes:
            reply = await table.write(row, effect_key=row["v"], **fields)
            assert reply.receipt.already_written == repeats
    assert await table.tuples() == [(1, "replaced"), (2, "merged")]


async def test_a_replacement_empties_a_table_only_if_it_has_no_rows(table, monkeypatch):
    monkeypatch.setattr(survey, "BATCH_ROWS", 0)  # The rows are refused during the commit.
    await table.write([{"id": 1}])
    for rows, reason in (([{"id": "x"}], "all rows were refused"), ([{"e": 1}], "none of its")):
        with pytest.raises(StepError, match=reason):
            await table.write(rows, mode="replace")
    assert await table.tuples() == [(1,)]
    await table.write([], mode="replace")
    assert await table.tuples() == []


async def test_a_merge_applies_the_last_change_of_each_key(table):
    await table.write([{"id": n, "k": "a'", "v": "old", "w": "old"} for n in range(4)])
    rows = [
        {"id": 0, "v": "first"},
        {"id": 0, "w": None},
        {"id": 1, "gone": True},
        {"id": 2, "gone": True},
        {"id": 2, "v": "back"},
        {"id": 3, "w": "new"},
        {"id": None, "v": "no key"},
        {"id": 9, "gone": True},
    ]
    merge = {"key": ["id", "k"], "delete_when": "gone = true", "new_columns": "ignore"}
    assert await table.refused([row | {"k": "a'"} for row in rows], **merge) == {6: "id"}
    expected = [(0, "a'", "first", None), (2, "a'", "back", None), (3, "a'", "old", "new")]
    assert await table.tuples() == expected


async def test_captured_changes_move_keys_keep_large_values_and_truncate(table):
    await table.write(
        [change("snapshot", {"id": n, "v": 0, "big": f"b{n}"}) for n in range(3)], changes=True
    )
    events = [
        change("update", {"id": 0, "v": 1}, unchanged=["big"]),
        change("update", {"id": 5, "v": 1, "big": "b1"}, {"id": 1}),
        change("update", {"id": 5, "v": 2}, unchanged=["big"]),
        change("delete", old={"id": 2}),
        change("update", {"id": 7, "v": 1}, unchanged=["big"]),
    ]
    assert await table.refused(events, changes=True) == {4: "big"}
    assert await table.tuples() == [(0, 1, "b0"), (5, 2, "b1")]
    await table.write([events[1], change("truncate"), change("insert", {"id": 8})], changes=True)
    assert await table.tuples() == [(8, None, None)]


async def test_a_refused_key_change_still_applies_the_half_that_fits():
    table = Table("memory", memory.Memory())
    await table.write([{"id": 1, "v": 0}, {"id": 2, "v": 0}])
    events = [
        change("update", {"id": 1, "v": "x"}, {"id": 1, "v": 0}),
        change("update", {"id": 5, "v": "x"}, {"id": 2}),
        change("update", {"id": 3, "v": 1}, {"id": "x"}),
    ]
    assert await table.refused(events, changes=True) == {0: "v", 1: "v", 2: "id"}
    assert await table.tuples() == [(1, 0), (3, 1)]


async def test_a_replicated_load_gives_the_table_the_columns_of_its_source(table):
    columns = {"id": "integer", "v": "integer", "secret": "text"}
    source = warehouses.ReplicatedTable("t", warehouses.WriteMode.REPLACE, ("id",), columns)
    await table.write([], source=source)
    assert await table.rows() == []
    source = replace(source, columns={"id": "integer", "v": "text"})
    await table.write([{"id": 1, "v": "x"}], source=source)
    assert await table.rows() == [{"id": 1, "v": "x"}]


@pytest.mark.slow
@pytest.mark.parametrize("partition_by", [None, ["twice"]])
async def test_delta_computes_its_generated_columns(tmp_path, partition_by):
    from deltalake import DeltaTable, Field, Schema

    twice = Field("twice", "long", metadata={"delta.generationExpression": "n * 2"})
    schema = Schema([Field("id", "long"), twice, Field("n", "long")])
    async with delta_lakes.opened(tmp_path) as client:
        table = Table("delta", client)
        DeltaTable.create(tmp_path / table.name, schema, partition_by=partition_by)
        await table.write([{"id": 1, "n": 1}, {"id": 2, "n": 2}], mode="replace")
        reply = await table.write([{"id": 3, "n": 3, "twice": 0}, {"id": 4, "n": 4}])
        assert "left twice for the table to compute" in reply.detail
        await table.write([{"id": 1, "n": 5}, {"id": 3}], key=["id"])
        assert await table.tuples() == [(1, 10, 5), (2, 4, 2), (3, 6, 3), (4, 8, 4)]
        await table.write([{"id": 5, "twice": 8}], key=["twice"])
        await table.write([{"id": 1, "n": 6, "new": "x"}], key=["id"])
        expected = [(1, 12, 6, "x"), (2, 4, 2, None), (3, 6, 3, None), (5, 8, 4, None)]
        assert list(map(itemgetter("id", "twice", "n", "new"), await table.rows())) == expected
