"""Typed timestamps compare and sort as instants, in expressions and in steps."""

import random
from datetime import UTC, datetime, timedelta, timezone

import pytest

from molecule.expression.expression import NOTHING
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.settings.limits import Limits
from molecule.model.types.field_types import nest
from tests.components.steps.test_decimals import output, positions, rows
from tests.fakes.loads import Load
from tests.unit.expression.test_exact_decimals import typed

EARLIER, LATER = "2026-10-25T02:50:00+02:00", "2026-10-25T02:10:00+01:00"
MARCH = "2026-03-01T00:00:00+00:00"
ZONED = {"x": "timestamptz"}
EVENT = Document(
    DocumentId("1"),
    {
        "a": MARCH, "early": EARLIER, "late": LATER, "none": None, "end": "infinity",
        "local": "2026-03-01T00:00:00", "text": MARCH, "log": [{"x": LATER}, {"x": EARLIER}],
    },
    types={
        **dict.fromkeys(("a", "early", "late", "none", "end"), "timestamptz"),
        "local": "timestamp",
        "log": nest(ZONED),
    },
)  # fmt: skip


@pytest.mark.parametrize(
    ("source", "value"),
    [
        ('a >= $instant("2026-03-01", "UTC")', True),
        ('a < $instant("2026-03-01", "UTC")', False),
        ('a = "2026-03-01T01:00:00+01:00"', True),
        ('a != "2026-03-01T00:00:00Z"', False),
        ('a < "2026-03-01T00:00:00.000000001Z"', True),
        ('a in ["2026-03-01T00:00:00Z"]', True),
        ("early < late", True),
        ('local >= $instant("2026-03-01", "UTC")', True),
        ('local < "2026-03-01 08:00"', True),
        ("log^(x).x", [EARLIER, LATER]),
        ("log^(>x)[0].x", LATER),
        ("$sort(log.x)", [EARLIER, LATER]),
        ("log[x > $$.early].x", LATER),
        ('$distinct([a, "2026-03-01T00:00:00Z"])', [MARCH]),
        ('a >= "2026-03-01"', True),
        ('a <= "2026-03-01"', True),
        ("a = text", True),
        ('early > "2026-10-25T02:00:00"', True),
        ("a < end", True),
        ("a != none", True),
        ("none = none", True),
        ("a = missing", False),
        ("a != missing", True),
        ("a > missing", NOTHING),
        ('text = "2026-03-01T00:00:00Z"', True),
    ],
)
def test_an_expression_compares_instants(source, value):
    assert typed(source, EVENT)[0] == value


def test_a_chosen_timestamp_keeps_its_form_and_type():
    assert typed("early > late ? early : late", EVENT) == (LATER, "timestamptz")
    assert typed("$sort(log.x)[0]", EVENT) == (EARLIER, "timestamptz")


def test_sort_and_aggregate_order_instants():
    times = rows(LATER, None, "infinity", EARLIER, types=ZONED)
    assert positions("{type: sort, by: [x]}", times) == [3, 0, 2, 1]
    assert positions("{type: sort, by: [{by: x, order: descending}]}", times) == [2, 0, 3, 1]
    assert positions("{type: sort, by: [{by: x, as: text}]}", times) == [0, 3, 2, 1]
    assert positions("{type: sort, by: [x]}", rows(LATER, EARLIER, types={})) == [1, 0]
    config = "{type: aggregate, min: {first: x}, max: {last: x}}"
    assert output(config, rows(LATER, None, EARLIER, types=ZONED)) == [
        {"first": EARLIER, "last": LATER}
    ]


def test_one_instant_is_one_key():
    spellings = (MARCH, "2026-03-01T01:00:00+01:00", LATER)
    times = rows(*spellings, types=ZONED, side="erp")
    assert positions("{type: distinct, key: x}", times) == [0, 2]
    assert positions("{type: distinct, key: x}", rows(*spellings, types={})) == [0, 2]
    assert output("{type: aggregate, by: {x: x}, count: n}", times) == [
        {"x": MARCH, "n": 2},
        {"x": LATER, "n": 1},
    ]
    others = rows("2026-03-01T00:00:00Z", LATER, types={}, first=10, side="bank")
    config = "{type: join, by: x, others: side = 'bank', set: {paid: at}}"
    assert [one["paid"] for one in output(config, [*times, *others])] == [10, 10, 11]


@pytest.mark.parametrize("count", [20, 3_000])
async def test_a_typed_file_is_filtered_and_sorted_by_instant(tmp_path, count):
    rng, start = random.Random(1), datetime(2026, 3, 1, tzinfo=UTC)
    times = [
        (start + timedelta(seconds=at)).astimezone(timezone(timedelta(hours=rng.randint(-9, 9))))
        for at in rng.sample(range(-count // 2, count // 2), count)
    ]
    (tmp_path / "in.csv").write_text("at\n" + "".join(f"{one.isoformat()}\n" for one in times))
    steps = """steps:
      - {id: a, type: file.read, connection: files, path: in.csv, format: csv,
         layout: {kinds: {at: timestamptz}}}
      - {id: b, type: filter, if: 'at >= $instant("2026-03-01", "UTC")'}
      - {id: c, type: sort, by: [at]}
      - {id: d, type: aggregate, max: {latest: at}, list: {all: at}}
    """
    connections = {"files": ("file", f"{{root: {tmp_path}}}")}
    outcome = await Load(steps, connections, limits=Limits(batch_rows=700)).outcome()
    kept = [one.isoformat() for one in sorted(times) if one >= start]
    assert outcome.values == [{"latest": kept[-1], "all": kept}]
