"""Offsets that are no whole hours, and days that start late or are skipped."""

from zoneinfo import ZoneInfo

import pytest

from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.triggers.internal.schedule_times import Cron
from tests.unit.expression.outcomes import ENGINE


def run(source):
    return compile_one(source, ENGINE).of({}, {}, Names())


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
    assert run(source) == expected


@pytest.mark.parametrize(
    "arguments", ["'2026-09-06T00:00', 'America/Santiago'", "'2011-12-30', 'Pacific/Apia'"]
)
def test_a_skipped_time_or_day_is_an_error(arguments):
    with pytest.raises(StepError, match="does not exist"):
        run(f"$instant({arguments})")


def test_a_daily_schedule_runs_on_a_day_without_midnight():
    start_of_day = run("$toMillis($instant('2026-09-06', 'America/Santiago'))")
    times = Cron("0 0 * * *", ZoneInfo("America/Santiago")).after(start_of_day - 3_600_000)
    assert next(times) == start_of_day
