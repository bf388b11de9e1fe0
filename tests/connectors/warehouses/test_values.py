"""Conversions to and from Arrow, and merges that exceed memory."""

import random

import pyarrow as pa
import pytest

from molecule.connector_base.support.warehouses import _merging, _staging, changes
from molecule.connector_base.support.warehouses._from_arrow import to_column
from molecule.connector_base.support.warehouses._to_arrow import to_array
from molecule.data.rows.columns import Column
from molecule.model.types.exact_number import ExactNumber
from molecule.sdk.warehouses import SQL_TYPE, TypeTable
from tests.connectors.warehouses.memory import Memory
from tests.connectors.warehouses.test_behaviour import Table, change

UUID = "123e4567-e89b-12d3-a456-426614174000"
NANOSECONDS = "2026-01-02T03:04:05.123456789"
VALUES = [
    *(None, True, 0, -1, 128, 2**24 + 1, 2**53 - 1, 2**53 + 1, 2**64 - 1, 0.1, 1e300, b"\x00"),
    *("", "-", ".", "1.", ".5", "-.5", "1.2.3", "1-", "--1", "007", "0x10", "1e2", "1_0", " 1"),
    *("0.001", "1.500", "999.99", "1000", "-0", "9" * 20, "9" * 36, "9" * 39, str(2**128), "NaN"),
    *("0." + "0" * 30 + "1", "0.00000", ExactNumber("1e999999"), "\ud800", {"a": 1}, [1], UUID),
    *(f"-{'9' * before}.{'9' * after}" for before, after in ((20, 18), (21, 17), (19, 19))),
    *("2026-02-30", "0000-01-01", "0000-00-00", "10000-01-01", "2026-01-02", "20260102"),
    *("2026-01-02T03", "2026-01-02 03:04", "2026-01-02T24:00:00", "2026-01-02T23:59:60"),
    *("0001-01-01T00:00:00+01:00", "9999-12-31T23:59:59-01", "2026-01-02T03:04:05.5Z", NANOSECONDS),
]
TYPES = [
    *(pa.bool_(), pa.int8(), pa.int64(), pa.uint64(), pa.float32(), pa.float64(), pa.string()),
    *(pa.decimal128(5, 2), pa.decimal128(38, 18), pa.decimal128(38, 0), pa.binary(), pa.uuid()),
    *(pa.date32(), pa.time64("us"), pa.timestamp("us"), pa.timestamp("us", "UTC")),
]


def stored(values, type_, declared=""):
    field = type_ if isinstance(type_, pa.Field) else pa.field("c", type_)
    array, reasons = to_array(Column(values, declared=declared), field, "", TypeTable())
    array.validate(full=True)
    return reasons.get(0) or to_column(field, array).values[0]


@pytest.mark.parametrize("type_", TYPES, ids=str)
def test_a_value_is_converted_alike_whatever_else_its_batch_has(type_):
    for value in VALUES:
        assert stored([value], type_) == stored([value, {}], type_), value


@pytest.mark.parametrize(
    ("type_", "kept", "refused", "reason"),
    [
        (pa.timestamp("ns"), NANOSECONDS, "9999-12-31T00:00:00", "out of range"),
        (pa.timestamp("us"), NANOSECONDS[:-3], NANOSECONDS, "rounded"),
        (pa.timestamp("ms"), "2026-01-02T03:04:05", "2026-01-02T03:04:05Z", "has a time zone"),
        (pa.date32(), "2026-01-02", "2026-01-02T03:04:05", "time of day"),
        (pa.time64("us"), "03:04:05.100000", "24:00:00", "not a time"),
        (pa.time64("ns"), "03:04:05.000000001", "12", "not a time"),
        (pa.float64(), "Infinity", 2**53 + 1, "rounded"),
        (pa.float32(), 0.1, 0.123456789, "rounded"),
        (pa.decimal128(3, 1), "1.5", "1.55", "rounded"),
        (pa.uuid(), UUID, "123", "not a UUID"),
        (pa.field("c", pa.string(), metadata={SQL_TYPE: "varchar(2)"}), "\xe9\xe9", "abc", "long"),
        (pa.field("c", pa.int32(), nullable=False), 1, None, "null"),
        (pa.list_(pa.decimal128(3, 1)), ["1.5", None], ["1.55"], "rounded"),
        (pa.struct({"day": pa.date32()}), {"day": "2026-01-02"}, {"x": 1}, "unknown field x"),
        (pa.map_(pa.string(), pa.int8()), {"a": 1}, {"a": 300}, "out of range"),
    ],
)
def test_an_existing_column_holds_a_value_exactly_or_refuses_it(type_, kept, refused, reason):
    assert stored([kept], type_) == kept
    assert reason in stored([refused], type_)


@pytest.mark.parametrize("type_", [pa.decimal128(3, 1), pa.int64(), pa.date32(), pa.uuid()])
def test_an_empty_string_is_null_unless_the_column_holds_text(type_):
    assert (stored([""], type_), stored([""], pa.string())) == (None, "")


def test_the_source_type_tells_what_a_string_stands_for():
    assert stored(["AP8="], pa.binary(), "bytea") == b"\x00\xff"
    assert stored(["12"], pa.string(), "jsonb") == '"12"'


async def test_untyped_huge_numbers_keep_their_digits():
    table = Table("memory", Memory())
    await table.write([{"id": 1, "n": 2**64 - 1, "x": ExactNumber("0.12345678901234567890123")}])
    assert await table.tuples() == [(1, "18446744073709551615", "0.12345678901234567890123")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("group_bytes", "is_partial"), [(600, False), (1 << 20, False), (900, True)]
)
async def test_random_changes_give_the_table_of_their_source(monkeypatch, group_bytes, is_partial):
    if is_partial:
        monkeypatch.setattr(Memory, "type_table", TypeTable(takes_partial_rows=True))
    monkeypatch.setattr(_merging, "_GROUP_BYTES", group_bytes)
    monkeypatch.setattr(_staging, "_BATCH_BYTES", group_bytes)
    monkeypatch.setattr(changes, "BATCH_ROWS", 16)
    table, source, draw = Table("memory", Memory()), {}, random.Random(1)
    for _ in range(6):
        events = []
        for _ in range(50):
            key, other = draw.sample(range(20), 2)
            row = {"id": key, "a": draw.random(), "b": draw.choice([None, draw.random()])}
            if draw.random() < 0.01:
                source.clear()
                events.append(change("truncate"))
            elif key not in source:
                old, source[key] = source.pop(other, None) if key % 3 == 0 else None, row
                events.append(change("update" if old else "insert", row, old))
            elif draw.random() < 0.2:
                events.append(change("delete", old=source.pop(key)))
            else:
                del row[omitted := draw.choice("ab")]
                source[key] = source[key] | row
                events.append(change("update", row, unchanged=[omitted]))
        assert await table.refused(events, changes=True, columns=dict.fromkeys("ab", "float")) == {}
        assert await table.rows() == [source[key] for key in sorted(source)]


async def test_a_large_merge_keeps_the_changes_of_a_composite_key_together(monkeypatch):
    monkeypatch.setattr(_merging, "_GROUP_BYTES", 400)
    table, keys = Table("memory", Memory()), [{"id": n, "k": str(n % 3)} for n in range(-9, 9)]
    await table.write([key | {"kept": key["id"], "v": 0} for key in keys])
    await table.write([key | {"v": v} for v in (1, 2) for key in keys], key=["k", "id"])
    assert await table.rows() == [key | {"kept": key["id"], "v": 2} for key in keys]
