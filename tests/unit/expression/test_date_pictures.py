"""Dates that are read with a picture must exist and fit it."""

import pytest

from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.model.errors import StepError

ENGINE = create_engine("jlens", Limits())
GERMAN = "[D01].[M01].[Y0001]"


def evaluate(source, **document):
    return compile_one(source, ENGINE).of(document, {}, Names())


@pytest.mark.parametrize(
    ("text", "picture", "instant"),
    [
        ("01.03.2026", GERMAN, "2026-02-28T23:00:00.000Z"),
        ("1.3.2026", GERMAN, "2026-02-28T23:00:00.000Z"),
        ("202607011030", "[Y0001][M01][D01][H01][m01]", "2026-07-01T08:30:00.000Z"),
        ("Mar 1, 2026 12:05 AM", "[MNn] [D], [Y] [h]:[m01] [P]", "2026-02-28T23:05:00.000Z"),
        (
            "2026/03/01 10:00:01.5-0500",
            "[Y]/[M]/[D] [H]:[m]:[s].[f][Z]",
            "2026-03-01T15:00:01.500Z",
        ),
    ],
)
def test_instant_reads_a_picture(text, picture, instant):
    source = '$instant(text, "Europe/Berlin", picture)'
    assert evaluate(source, text=text, picture=picture) == instant


@pytest.mark.parametrize("call", ['$instant(text, "UTC", picture)', "$toMillis(text, picture)"])
@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("01.03.26", "four digits"),
        ("00.00.0000", "no month 00"),
        ("04.13.2026", "no month 13"),
        ("29.02.2026", "no day 29"),
    ],
)
def test_an_impossible_date_is_an_error(call, text, reason):
    with pytest.raises(StepError, match=f"{text} does not fit the picture .*{reason}"):
        evaluate(call, text=text, picture=GERMAN)


def test_instant_names_the_part_of_a_picture_that_it_cannot_read():
    with pytest.raises(StepError, match=r"\[Y01\] does not tell the century"):
        evaluate('$instant("01.03.26", "UTC", "[D01].[M01].[Y01]")')


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (f'$toMillis("02.01.1970", "{GERMAN}")', 86_400_000),
        ('$toMillis("1970-01-02")', 86_400_000),
        ('("1970-01-02").$toMillis()', 86_400_000),
        ('$toMillis("1970-002", "[Y]-[d001]")', 86_400_000),
        (f'$map(["02.01.1970"], $toMillis(?, "{GERMAN}"))', 86_400_000),
        ('["1970-01-02"] ~> $map($toMillis(?))', 86_400_000),
        (f'$toMillis("1970-01-02", "{GERMAN}")', NOTHING),
        (f'$toMillis(missing, "{GERMAN}")', NOTHING),
    ],
)
def test_to_millis_reads_everything_else_as_jsonata_does(source, expected):
    assert evaluate(source) == expected
