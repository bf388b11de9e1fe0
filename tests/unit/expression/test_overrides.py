"""Replaced JSONata functions agree with the engine's own, except where those are slow or wrong."""

import time
from zoneinfo import ZoneInfo

import jlens
import orjson
import pytest

from molecule.config import Limits
from molecule.expression.backend import ExpressionError
from molecule.expression.engine_factory import create_engine
from molecule.triggers.internal.schedule_times import Cron

ENGINE = create_engine("jlens", Limits(expression_ms_max=60_000))
VALUES = [1, 1.0, True, "1", None, 0, -0.0, False, [], [1], [[1]], {}, 1e300, 0.1 + 0.2, 0.3]
DOCUMENT = {
    "mixed": [*VALUES, {"a": 1, "b": [2]}, {"b": [2], "a": 1}, {"a": True, "b": [2]}] * 20,
    "same": [{"k": 1}] * 300,
    "lists": [[1, 2]] * 300,
    "objects": [{"b": 1, "2": 1}, 5, [{"c": 1}, [{"d": 1}]], {"b": 2, "1": None}, {}, None],
    "one": {"only": None},
}


def run(source, document=None, engine=ENGINE):
    result = engine.compile(source).run(orjson.dumps(document).decode(), {}, now_ms=0, seed=0)
    return result and orjson.loads(result)


@pytest.mark.parametrize("function", ["distinct", "keys"])
@pytest.mark.parametrize(
    "argument",
    [*DOCUMENT, "same.k", "mixed.a", "missing", "null", "[]", "{}", "[one]", "[1]", "'a'", "$"],
)
def test_results_equal_those_of_the_engine(function, argument):
    source = f"{{'value': ${function}({argument}), 'each': objects.${function}($)}}"
    expected = jlens.Expression(source).evaluate_json(orjson.dumps(DOCUMENT).decode())
    assert repr(run(source, DOCUMENT)) == repr(orjson.loads(expected))


@pytest.mark.slow
@pytest.mark.parametrize("source", ["$distinct(list)", "$distinct(list.k)", "$keys(object)"])
def test_large_inputs_take_linear_time(source):
    names = [f"k{number}" for number in range(100_000)]
    document = {"list": [{"k": name} for name in names * 2], "object": dict.fromkeys(names, 1)}
    started_s = time.thread_time()
    assert run(f"$count({source})", document) == 100_000
    assert time.thread_time() - started_s < 10, "quadratic time takes 30 s or more"


@pytest.mark.parametrize(
    "source",
    [
        "$keys(list)",
        "list{k: k}",
        "list^(k)",
        "$sort(list, function($a, $b) { $a.k > $b.k })",
        "$contains($pad('!', -40, 'a'), /^(a+)+$/)",
    ],
)
def test_the_time_limit_interrupts(source):
    engine = create_engine("jlens", Limits(expression_ms_max=1))
    with pytest.raises(ExpressionError) as raised:
        run(
            source,
            {"list": [{"k": str(number * 7919 % 30_000)} for number in range(30_000)]},
            engine,
        )
    assert raised.value.took_too_long


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (
            (
                "$format_time('2026-01-01T00:00:00Z', '[H01]:[m01][Z] [z] [Z0101] [[Z]]', "
                "'America/St_Johns')"
            ),
            "20:30-03:30 GMT-03:30 -0330 [Z]",
        ),
        ("$fromMillis(0, '[H01]:[m01] [Z]', '-0030')", "23:30 -00:30"),
        ("$fromMillis(0, '[H01]:[m01] [Z]', '-0300')", "21:00 -03:00"),
        ("$now(missing, '-0330')", "1969-12-31T20:30:00.000-03:30"),
        ("$now()", "1970-01-01T00:00:00.000Z"),
        ("$toMillis('1970-01-01 00:00 -03:30', '[Y]-[M]-[D] [H]:[m] [Z]')", 12_600_000),
        ("$toMillis('1970-1-1st 00:00 -03:30', '[Y]-[M]-[D1o] [H]:[m] [Z]')", 12_600_000),
        ("$instant('2026-09-06', 'America/Santiago')", "2026-09-06T04:00:00.000Z"),
        ("$instant('6.9.2026', 'America/Santiago', '[D].[M].[Y]')", "2026-09-06T04:00:00.000Z"),
        ("$instant('1919-03-31', 'America/Toronto')", "1919-03-31T04:30:00.000Z"),
        ("$instant('2026-11-01', 'America/Havana')", "2026-11-01T04:00:00.000Z"),
    ],
)
def test_unusual_zones(source, expected):
    assert run(source, {}) == expected


@pytest.mark.parametrize(
    "arguments", ["'2026-09-06T00:00', 'America/Santiago'", "'2011-12-30', 'Pacific/Apia'"]
)
def test_a_skipped_time_or_day_is_an_error(arguments):
    with pytest.raises(ExpressionError, match="does not exist"):
        run(f"$instant({arguments})")


def test_a_daily_schedule_runs_on_a_day_without_midnight():
    start_of_day = run("$toMillis($instant('2026-09-06', 'America/Santiago'))")
    times = Cron("0 0 * * *", ZoneInfo("America/Santiago")).after(start_of_day - 3_600_000)
    assert next(times) == start_of_day
