"""Fractions and calculated numbers get numeric columns, which also take later rows."""

# ruff: noqa: F811  # Imported fixtures.

import json
from dataclasses import replace
from datetime import date
from decimal import Decimal

import pytest

from molecule.model.errors import StepError
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import CALCULATED
from molecule.sdk import testing
from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401
from tests.connectors.sql_steps import opened

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

THIRD = ExactNumber("0." + "3" * 34)
ALMOST_TEN = ExactNumber("9." + "9" * 33)
WRITES = [{"type": "sql.insert", "create": True}, {"type": "sql.write"}]


async def write(target, step, values, declared=CALCULATED):
    fields = {"connection": "c", "table": "numbers", **step}
    component = testing.make_step(json.dumps(fields)).component
    document = testing.make_document([{"v": value} for value in values])
    request = component.prepare(replace(document, types={"v": declared}), testing.make_context())
    async with opened(target.settings) as client:
        reply = await component.perform(client, request, testing.make_call(target.new_key()))
    assert not reply.failed_records
    return reply


async def stored(target):
    return [value for (value,) in await target.run("SELECT v FROM numbers ORDER BY v")]


@pytest.fixture
def numbers(target):
    keys = iter(range(100))
    target.new_key = lambda: f"e{next(keys)}/load/0"
    return target


@pytest.mark.parametrize("step", WRITES, ids=lambda step: step["type"])
@pytest.mark.parametrize(
    ("first", "declared"), [([3, 9], CALCULATED), (["3.00", "9.00"], CALCULATED), ([3.0, 9], "")]
)
async def test_the_created_column_takes_later_numbers_as_it_is(numbers, step, first, declared):
    await numbers.run("DROP TABLE IF EXISTS numbers")
    await write(numbers, step, first, declared)
    for later in (["12.30"], [3.3, THIRD], [THIRD]):
        assert "widened" not in (await write(numbers, step, later)).detail
    third, _, *others = await stored(numbers)
    assert [Decimal(str(one)) for one in others] == [3, Decimal("3.3"), 9, Decimal("12.3")]
    is_sqlite = "sqlite" in numbers.settings
    assert third == 1 / 3 if is_sqlite else str(third).startswith("0." + "3" * 30)


@pytest.mark.parametrize("count", [1, 300])
@pytest.mark.parametrize(
    ("type_", "value", "expected"),
    [
        ("double precision", THIRD, 1 / 3),
        ("double precision", ExactNumber("0.121932631112635269"), 0.121932631112635269),
        ("numeric(30,16)", THIRD, 0.3333333333333333),
        ("numeric(10,2)", ALMOST_TEN, 10),
    ],
)
async def test_an_existing_column_takes_a_long_result(numbers, type_, value, expected, count):
    await numbers.run("DROP TABLE IF EXISTS numbers")
    await numbers.run(f"CREATE TABLE numbers (v {type_})")
    await write(numbers, {"type": "sql.insert"}, [value] * count)
    assert list(map(float, await stored(numbers))) == [expected] * count


async def test_a_quotient_is_not_rounded_to_cents_unasked(numbers):
    await numbers.run("DROP TABLE IF EXISTS numbers")
    await numbers.run("CREATE TABLE numbers (v numeric(10,2))")
    if "sqlite" in numbers.settings:
        await write(numbers, {"type": "sql.insert"}, [THIRD])
        assert await stored(numbers) == [1 / 3]
    else:
        with pytest.raises(StepError, match="would be rounded"):
            await write(numbers, {"type": "sql.insert"}, [THIRD])


@pytest.mark.parametrize("count", [1, 300])
async def test_the_results_of_a_map_get_their_own_column_types(target, count):
    await target.run("DROP TABLE IF EXISTS results")
    between = """{id: m, type: map, to: {id: id, total: '$mul(3, price)', share: price / 3,
      day: "$parse_date(day, '[D01].[M01].[Y0001]')", seen: "$instant(seen, 'Europe/Berlin')"}}, """
    row = {"price": "4.10", "day": "05.03.2026", "seen": "2026-07-01T08:15:00"}
    rows = [{"id": at, **row} for at in range(count)]
    for _ in range(2):
        load = target.load("type: sql.insert, table: results, create: true", rows, between=between)
        assert (await load.outcome()).error == ""
    ((total, share, day, seen),) = await target.run(
        "SELECT DISTINCT total, share, day, seen FROM results"
    )
    assert (float(total), float(share)) == (12.3, 41 / 30)
    if "sqlite" in target.settings:
        assert (total, day, seen) == (12.3, "2026-03-05", "2026-07-01T06:15:00.000Z")
    else:
        assert (type(total), type(share), day) == (Decimal, Decimal, date(2026, 3, 5))
        assert seen.isoformat().startswith("2026-07-01T06:15:00")


async def test_a_float_beyond_the_decimals_keeps_its_value(numbers):
    await numbers.run("DROP TABLE IF EXISTS numbers")
    for value in (1.5, 1e-40, 1e300):
        await write(numbers, WRITES[0], [value], "")
    assert list(map(float, await stored(numbers))) == [1e-40, 1.5, 1e300]
