"""The list steps treat numbers, empty values and times by the rules of expressions."""

from dataclasses import replace

import pytest

from molecule.model.codec import payload
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import CALCULATED
from molecule.model.types.quantities import quantity
from tests.fakes.executions import documents
from tests.fakes.loads import Load

pytestmark = pytest.mark.slow

TIMES = ["2026-03-01T09:00:00Z", "2026-03-01T10:00:00+02:00", "2026-03-01T08:00:00.000Z"]
"""The last two are the same instant, which is before the first."""


async def run(step, values, declared="", **options):
    """Return the documents that a step makes of values of the field `v`."""
    rows = [one if isinstance(one, dict) else {"v": one} for one in values]
    load = Load(f"steps: [{{id: s, {step}}}]", {}, **options)
    types = {"v": declared} if declared else {}
    load.input = payload.encode_documents([replace(one, types=types) for one in documents(*rows)])
    outcome = await load.outcome()
    assert outcome.error == ""
    return outcome.documents


async def field(step, values, declared="", name="v", **options):
    return [one.value.get(name) for one in await run(step, values, declared, **options)]


async def test_aggregates_of_json_fractions_are_exact_decimals():
    step = "type: aggregate, sum: {s: v}, average: {a: v}, max: {m: absent}"
    (result,) = await run(step, [0.1, 0.2, 0.7, None])
    assert result.value == {"s": 1, "a": ExactNumber("0." + "3" * 34), "m": None}
    (result,) = await run(step, [0.1, 0.2])
    assert (result.value["s"], result.types) == (0.3, {"s": CALCULATED, "a": CALCULATED})
    assert await field("type: running_total, of: v, into: v", [0.1, 0.2]) == [0.1, 0.3]


async def test_null_and_missing_keys_form_one_group():
    (result,) = await run("type: aggregate, by: {v: v}, count: n", [None, {}])
    assert result.value == {"v": None, "n": 2}
    assert await field("type: running_total, reset: v, into: n", [None, {}], name="n") == [1, 2]


async def test_timestamps_without_a_type_compare_by_value():
    assert await field("type: sort, by: [v]", TIMES) == [*TIMES[1:], TIMES[0]]
    assert await field("type: distinct, key: v", TIMES) == TIMES[:2]
    assert await field("type: aggregate, max: {v: v}", TIMES) == TIMES[:1]
    assert await field("type: aggregate, by: {v: v}, count: n", TIMES, name="n") == [1, 2]
    assert await field("type: running_total, by: v, into: n", TIMES, name="n") == [1, 1, 2]
    days = ["2026-03-01", "2026-03-01T00:00:00"]
    assert await field("type: distinct, key: v", days) == days[:1]


async def test_a_json_number_is_a_key_and_meets_text_as_a_number():
    assert await field("type: distinct, key: v", [1.5, 1.50, 2.0, 2]) == [1.5, 2]
    assert await field("type: sort, by: [v]", ["10", 9.5, "9", "11"]) == ["9", 9.5, "10", "11"]
    assert await field("type: sort, by: [v]", ["10", "9"]) == ["10", "9"]
    others = [{"k": "1.50", "n": "a"}, {"k": "007", "n": "b"}, {"k": TIMES[1], "n": "c"}]
    join = "type: join, others: $exists(k), by: v, on: k, set: {n: n}, missing: keep"
    found = await field(join, [*others, 1.5, 7, "7", TIMES[2]], name="n")
    assert found == ["a", "b", None, "c"]


@pytest.mark.parametrize("batches", [True, False])
async def test_a_route_and_a_lookup_find_a_number_in_any_spelling(batches):
    mark = "steps: [{id: m, type: map, to: {v: 'true'}}]"
    route = f"type: route, by: v, paths: {{hit: {{is: ['1.50', '7.0', '{TIMES[1]}'], {mark}}}}}"
    values = [1.5, 7, TIMES[2], "1.5"] * 100
    assert await field(route, values, batches=batches) == [True, True, True, "1.5"] * 100
    files = {"tables/rates.csv": "rate,name\n1.50,low\n007,high\n"}
    lookup = "type: lookup, table: rates, by: v, set: {v: name}, missing: keep"
    assert await field(lookup, [1.5, 7, "7"], files=files, batches=batches) == ["low", "high", "7"]


async def test_money_and_intervals_compare_by_value():
    prices = ["$1,200.00", "$9.50", "-$10.25"]
    assert await field("type: sort, by: [v]", prices, "money") == prices[::-1]
    assert await field("type: aggregate, sum: {v: v}", prices, "money") == ["1199.25"]
    assert (await field("type: running_total, of: v, into: v", prices, "money"))[-1] == "1199.25"
    largest = "type: sql.transform, statement: SELECT max(v) AS v FROM documents"
    assert await field(largest, prices, "money") == ["1200.00"]
    lengths = ["P1M", "P9D", "PT216H", "PT-0.5S"]
    assert await field("type: sort, by: [v]", lengths, "interval") == [
        *lengths[3:],
        *lengths[1:3],
        "P1M",
    ]
    assert await field("type: distinct, key: v", lengths, "interval") == ["P1M", "P9D", "PT-0.5S"]
    assert await field("type: aggregate, max: {v: v}", lengths, "interval") == ["P1M"]


@pytest.mark.parametrize("count", [1, 300])
@pytest.mark.parametrize(
    ("declared", "value", "expression", "expected"),
    [
        ("money", "$1,200.50", "v > 9 and v = 1200.5 and v = '$1,200.50'", True),
        ("money", "-$1,200.50", "[v * 2, $number(v), $add(v, 1)]", [-2401, -1200.5, "-1199.50"]),
        ("money", "$0.00", "v ? 'due' : 'paid: ' & v", "paid: $0.00"),
        ("money", "$1,200.50", "v", "$1,200.50"),
        ("interval", "P1M", "v > 'P9D' and v = 'P30D' and v in ['PT720H']", True),
        ("interval", "P1M", "[$max([v, 'P9D']), $sort([v, 'P9D'])[0]]", ["P1M", "P9D"]),
        ("", "P1M", "v > 'P9D'", False),
    ],
)
async def test_expressions_read_money_and_intervals(declared, value, expression, expected, count):
    step = f'type: map, to: {{v: "{expression}"}}'
    assert await field(step, [value] * count, declared) == [expected] * count


async def test_a_mapping_passes_its_types_to_a_statement():
    steps = """type: map, to: {q: v / 3, day: "$parse_date('05.03.2026', '[D01].[M01].[Y0001]')"}},
      {id: t, type: sql.transform,
       statement: 'SELECT round(q, 2) AS q, day + 1 AS day FROM documents'"""
    (result,) = await run(steps, [10])
    assert result.value == {"q": 3.33, "day": "2026-03-06"}
    assert result.types == {"q": CALCULATED, "day": "date"}


@pytest.mark.parametrize(
    ("text", "amount"),
    [("1.234,50 €", "1234.50"), ("($5.00)", "-5.00"), ("¥120", "120"), ("KD 1.234", "None")],
)
def test_money_is_read_rightly_or_not_at_all(text, amount):
    assert str(quantity(text, "money")) == amount


async def test_a_statement_calculates_and_orders_by_value():
    def select(cells):
        return f"type: sql.transform, statement: 'SELECT {cells} FROM documents'"

    (result,) = await run(select("sum(v) AS s, max(v) * 3 AS p"), [0.1, 0.2])
    assert (result.value, result.types) == ({"s": 0.3, "p": 0.6}, dict.fromkeys("sp", CALCULATED))
    (result,) = await run(select("max(v)::DOUBLE AS v"), [0.1])
    assert result.types == {"v": "double precision"}
    assert await field(select("max(v) AS v"), ["9.00", "12.30"], CALCULATED) == ["12.30"]
    third = ExactNumber("0." + "3" * 34)
    assert await field(select("max(v) AS v"), [third, 0.25], CALCULATED) == [1 / 3]
    assert await field(select("max(v) AS v"), TIMES) == ["2026-03-01T09:00:00+00:00"]
    assert await field(select("v"), TIMES[1:2]) == TIMES[1:2]
