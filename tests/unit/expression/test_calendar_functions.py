"""Dates gain days and months as a calendar does, and an empty date passes through."""

import pytest

from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.model.errors import StepError
from tests.unit.expression.outcomes import document_of, typed

ENGINE = create_engine("test", Limits())
GERMAN = '"[D01].[M01].[Y0001]"'
SHORT = '"[D01].[M01].[Y01]"'
BERLIN = '"Europe/Berlin"'


def both_ways(source, document):
    return typed(source, document_of(document))[0]


@pytest.mark.parametrize(
    ("source", "value", "expected"),
    [
        ("$add_days(d, 30)", "2026-01-31", "2026-03-02"),
        ('$add_days(d, "-1")', "2024-03-01", "2024-02-29"),
        ("$add_days(d, 1)", "2026-03-28 10:30", "2026-03-29 10:30"),
        ("$add_days(d, 1)", "2026-03-28T10:30:00.123456+01:00", "2026-03-29T10:30:00.123456+01:00"),
        (f"$add_days(d, 1, {BERLIN})", "2026-03-28", "2026-03-29"),
        (f"$add_days(d, 1, {BERLIN})", "2026-03-28T09:00:00Z", "2026-03-29T08:00:00.000Z"),
        (f"$add_days(d, 1, {BERLIN})", "2026-03-28T02:30:00", "2026-03-29T01:30:00.000Z"),
        (f"$add_days(d, -1, {BERLIN})", "2026-10-26T02:30:00", "2026-10-25T00:30:00.000Z"),
        (f"$add_days(d, 0, {BERLIN})", "2026-10-25T01:30:00Z", "2026-10-25T01:30:00.000Z"),
        ("$add_months(d, 1)", "2026-01-31", "2026-02-28"),
        ("$add_months(d, 1)", "2026-02-28", "2026-03-28"),
        ("$add_months(d, 12)", "2024-02-29", "2025-02-28"),
        ("$add_months(d, -13)", "2025-03-31", "2024-02-29"),
        (f"$add_months(d, 1, {BERLIN})", "2026-02-28T23:00:00Z", "2026-03-31T22:00:00.000Z"),
        ('$days_between(d, "2026-03-01")', "2026-01-31", 29),
        ('$days_between(d, "2026-03-29T22:30:00Z")', "2026-03-30", -1),
        (f'$days_between(d, "2026-03-29T22:30:00Z", {BERLIN})', "2026-03-30", 0),
        (f"$parse_date(d, {GERMAN})", " 01.03.2026", "2026-03-01"),
        (
            f'$parse_date(d, [{GERMAN}, "[D]/[M]/[Y] [H]:[m]"])',
            "1/3/2026 9:05",
            "2026-03-01T09:05:00",
        ),
        ('$parse_date(d, ["[M]/[D]/[Y]", "[D]/[M]/[Y]"])', "29/06/2020", "2020-06-29"),
        (
            '$parse_date(d, "[Y0001][M01][D01] [H01][Z]")',
            "20260301 09-0330",
            "2026-03-01T09:00:00-03:30",
        ),
        (
            f'$parse_date(d, {GERMAN}, {{"zone": {BERLIN}}})',
            "01.03.2026",
            "2026-02-28T23:00:00.000Z",
        ),
        (f'$parse_date(d, {SHORT}, {{"first_year": 1950}})', "01.03.49", "2049-03-01"),
        (f'$parse_date(d, {SHORT}, {{"first_year": 1950}})', "01.03.50", "1950-03-01"),
        (f'$parse_date(d, {SHORT}, {{"first_year": 1950}})', "29.02.00", "2000-02-29"),
        (f"$format_date(d, {GERMAN})", "2026-03-01", "01.03.2026"),
        (f"$format_date(d, {GERMAN})", "2026-03-01T23:30:00-03:30", "01.03.2026"),
        (f"$format_date(d, {GERMAN}, {BERLIN})", "2026-03-01T23:30:00Z", "02.03.2026"),
        (f'$format_date(d, {GERMAN}, "America/Lima")', "2026-03-01", "01.03.2026"),
    ],
)
def test_result(source, value, expected):
    assert both_ways(source, {"d": value}) == expected


@pytest.mark.parametrize(
    "source",
    [
        f"$format_date($add_months($add_days($parse_date(d, {GERMAN}), 1), 1), {GERMAN})",
        f"$add_days(d, 1, {BERLIN})",
        '$days_between(d, "2026-01-01")',
        '$days_between("2026-01-01", d)',
    ],
)
def test_an_empty_date_passes_through(source):
    assert [both_ways(source, {"d": empty}) for empty in (None, "", " ")] == [None] * 3
    assert both_ways(source, {}) is NOTHING


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (f'$parse_date("29/06/2020", {GERMAN})', "29/06/2020 does not fit the picture"),
        (f'$parse_date("31.02.2020", [{GERMAN}, "[Y]-[M]-[D]"])', "no day 31; nor the picture"),
        (f'$parse_date("01.03.26", [{SHORT}])', "first_year"),
        (f'$parse_date("", {GERMAN}, {{"century": 20}})', "argument 3"),
        ('$add_days("01.03.2026", 1)', r"read other forms with \$parse_date"),
        ('$add_days("2026-02-30", 1)', "a valid date"),
        ('$add_days("2026-02-01", 1.5)', "a whole number"),
        ('$add_days("2026-02-01", 1.25)', "a whole number"),
        ('$add_months("9999-12-01", 1)', "outside the years"),
        ('$format_date("2026-02-01", "[Z]")', "has no UTC offset"),
        ('$instant("", "UTC")', "let an empty date pass"),
        (f'$toMillis("31.02.20", {SHORT})', "does not tell the century"),
        (f'$toMillis("31.02.2020", {GERMAN})', "no day 31"),
    ],
)
def test_error(source, message):
    with pytest.raises(StepError, match=message):
        compile_one(source, ENGINE).of({}, {}, Names())


def test_a_short_year_without_a_century_does_not_compile():
    with pytest.raises(ExpressionError, match="first_year"):
        compile_one(f"$parse_date(d, {SHORT})", ENGINE)


def test_names_and_offsets_are_formatted():
    source = '$format_date("2026-03-01T23:30:00-03:30", "[D1o] [MNn] [H01]:[m01] [Z]")'
    assert compile_one(source, ENGINE).of({}, {}, Names()) == "1st March 23:30 -03:30"
