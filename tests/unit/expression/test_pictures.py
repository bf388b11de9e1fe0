"""Numbers and dates are written with pictures, and are read rightly or refused."""

import random
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest

from molecule.expression.dates import calendar_functions, instant_order, time_functions
from molecule.expression.dates.calendar_functions import format_date, parse_date
from molecule.expression.dates.time_functions import format_time, from_millis, instant
from molecule.expression.errors import ExpressionError
from molecule.expression.pictures.decimals import format_number
from molecule.expression.pictures.integers import format_integer, parse_integer

GERMAN = "[D01].[M01].[Y0001]"


def millis(iso):
    since = datetime.fromisoformat(iso) - datetime(1970, 1, 1, tzinfo=UTC)
    return since // timedelta(milliseconds=1)


def to_millis(text, picture=None):
    return time_functions.to_millis(text, picture, now_ms=millis("2026-06-15T08:20:00Z"))


@pytest.mark.parametrize(
    ("number", "picture", "text"),
    [
        (-42, "00000", "-00042"),
        (9876543, "#'##0", "9'876'543"),
        (9876543, "#,##,##0", "98,76,543"),
        (111, "0;o", "111th"),
        (102, "0;o", "102nd"),
        (2026, "I", "MMXXVI"),
        (703, "A", "AAA"),
        (2_000_040, "Ww;o", "Two Million and Fortieth"),
        (57, "\u0966\u0966\u0966", "\u0966\u096b\u096d"),
    ],
)
def test_an_integer_is_written_and_read(number, picture, text):
    assert format_integer(number, picture) == text
    assert parse_integer(text, picture) == number


@pytest.mark.parametrize("picture", ["0", "#,##0", "0-00 000;o", "w", "W;o", "Ww", "a", "I"])
def test_integers_survive_a_round_trip(picture):
    rng = random.Random(picture)
    for _ in range(300):
        number = rng.randrange(1, 1000) * 10 ** rng.randrange(2 if picture == "I" else 40)
        number += rng.randrange(10 ** rng.randrange(len(str(number))))
        assert parse_integer(format_integer(number, picture), picture) == number


@pytest.mark.parametrize(
    ("text", "picture"),
    [
        ("1,5", "#,##0"),
        ("1.5", "0"),
        ("12 kg", "0"),
        ("", "0"),
        ("2st", "0;o"),
        ("two three", "w"),
        ("hundred", "w"),
        ("IIX", "I"),
        ("A1", "A"),
    ],
)
def test_a_text_that_is_no_such_integer_is_refused(text, picture):
    with pytest.raises(ExpressionError, match="does not fit"):
        parse_integer(text, picture)


@pytest.mark.parametrize(
    ("number", "picture", "text"),
    [
        ("2.675", "0.00", "2.68"),
        ("2.665", "0.00", "2.66"),
        ("12345678901234567890123456789012.5", "0.00", "12345678901234567890123456789012.50"),
        ("-7250.5", "#,##0.00;(#,##0.00)", "(7,250.50)"),
        ("0.0725", "0.0#%", "7.25%"),
        ("99960", "0.00e00", "1.00e05"),
        ("3", "fee 0.0 each", "fee 3.0 each"),
        ("1e-999999", "0.0", "0.0"),
    ],
)
def test_a_decimal_is_written_exactly(number, picture, text):
    assert format_number(Decimal(number), picture) == text


def test_options_replace_the_symbols_of_a_picture():
    options = {"decimal-separator": ",", "grouping-separator": " ", "minus-sign": "~"}
    assert format_number(Decimal("-7250.5"), "# ##0,00", options) == "~7 250,50"
    assert format_number(Decimal("7.5"), "0,00", {"decimal-separator": ","}) == "7,50"
    with pytest.raises(ExpressionError, match="decimal-separator"):
        format_number(Decimal(1), "0", {"decimal": ","})


@pytest.mark.parametrize(
    ("text", "picture", "iso"),
    [
        ("05-MAR-2026", "[D01]-[MN,3-3]-[Y0001]", "2026-03-05T00:00Z"),
        ("5 march 2026", "[D] [MNn] [Y]", "2026-03-05T00:00Z"),
        ("Thu, 5th Mar 2026", "[FNn,*-3], [D1o] [MNn,*-3] [Y]", "2026-03-05T00:00Z"),
        ("25122026", "[D][M][Y]", "2026-12-25T00:00Z"),
        ("2026/2026-03", "[Y]/[Y]-[M]", "2026-03-01T00:00Z"),
        ("2026-064", "[Y]-[d001]", "2026-03-05T00:00Z"),
        ("5.3.2026 10:00 -03:30", "[D].[M].[Y] [H]:[m] [Z]", "2026-03-05T13:30Z"),
        ("930", "[H1][m01]", "2026-06-15T09:30Z"),
        ("2026-03", None, "2026-03-01T00:00Z"),
        ("2026-03-05 10:00:00Z", None, "2026-03-05T10:00Z"),
        ("2026-03-05 10:00:00.123456+02", None, "2026-03-05T08:00:00.123Z"),
    ],
)
def test_to_millis_reads(text, picture, iso):
    assert to_millis(text, picture) == millis(iso)


@pytest.mark.parametrize(
    ("text", "picture", "reason"),
    [
        ("2026-02-31", None, "a valid date"),
        ("2026-13-01", None, "a valid date"),
        ("2026-01-01T24:61", None, "a valid date"),
        ("05.03.2026", None, "ISO 8601"),
        ("2026-03-05", GERMAN, "separators or digits differ"),
        ("05.03.26", GERMAN, "parse_date.*first_year"),
        ("05.03.26", "[D01].[M01].[Y01]", "parse_date.*first_year"),
        ("Friday 5.3.2026", "[FNn] [D].[M].[Y]", "is a Thursday"),
        ("5 Mrz 2026", "[D] [MNn] [Y]", "Mrz is not the English name"),
        ("2025/2026-03", "[Y]/[Y]-[M]", "two values"),
        ("2026-366", "[Y]-[d]", "no day 366"),
        ("1112026", "[D][M][Y]", "more than one way"),
        ("2026111", "[Y0001][M01][D01]", "digits differ"),
        ("10:00 +02:75", "[H]:[m] [Z]", "no offset"),
        ("13:00 pm", "[h]:[m] [P]", "no hour 13"),
        ("01:00 pm", "[H]:[m] [P]", "contradicts"),
        ("10:00", "[h]:[m]", r"needs \[P\]"),
    ],
)
def test_to_millis_refuses(text, picture, reason):
    with pytest.raises(ExpressionError, match=reason):
        to_millis(text, picture)


@pytest.mark.parametrize("read", [to_millis, parse_date, lambda *it: instant(it[0], "UTC", it[1])])
@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("01.03.26", "four digits"),
        ("00.00.0000", "no month 00"),
        ("04.13.2026", "no month 13"),
        ("29.02.2026", "no day 29"),
    ],
)
def test_an_impossible_date_is_an_error(read, text, reason):
    with pytest.raises(ExpressionError, match=f"{text} does not fit the picture .*{reason}"):
        read(text, GERMAN)


def test_a_blank_string_is_no_date():
    assert to_millis(" ") is to_millis("", GERMAN) is parse_date(" ", GERMAN) is None


def test_a_two_digit_year_needs_its_century():
    short = "[D01][M01][Y01]"
    assert "first_year" in calendar_functions.check_to_millis((None, short))
    assert "first_year" in calendar_functions.check_parse_date((None, short))
    assert not calendar_functions.check_parse_date((None, short, None))
    assert not calendar_functions.check_to_millis((None, "[H]:[m]"))
    dates = [parse_date(f"0103{year}", short, {"first_year": 1950}) for year in ("00", "49", "50")]
    assert dates == ["2000-03-01", "2049-03-01", "1950-03-01"]
    with pytest.raises(ExpressionError, match=r"\[Y01\] does not tell the century"):
        instant("010326", "UTC", short)


@pytest.mark.parametrize(
    ("text", "picture", "iso"),
    [
        ("01.03.2026", GERMAN, "2026-02-28T23:00:00.000Z"),
        ("1.3.2026", GERMAN, "2026-02-28T23:00:00.000Z"),
        ("202607011030", "[Y0001][M01][D01][H01][m01]", "2026-07-01T08:30:00.000Z"),
        ("Mar 1, 2026 12:05 AM", "[MNn] [D], [Y] [h]:[m01] [P]", "2026-02-28T23:05:00.000Z"),
        ("2026/3/1 10:00:01.5-0500", "[Y]/[M]/[D] [H]:[m]:[s].[f][Z]", "2026-03-01T15:00:01.500Z"),
    ],
)
def test_instant_reads_a_picture(text, picture, iso):
    assert instant(text, "Europe/Berlin", picture) == iso


def test_times_are_written():
    assert from_millis(7_042, "[s01].[f01]") == "07.04"
    assert from_millis(0, None, "-02:30") == "1969-12-31T21:30:00.000-02:30"
    assert format_time("2026-01-01T12:00Z", "{[H]:[m] [Z]}", "America/St_Johns") == "{8:30 -03:30}"
    assert format_date("2027-01-01", "[X]-W[W01] [FNn,*-2] [Y01]") == "2026-W53 Fr 27"
    assert format_date("2026-01-01T00:00:00.123456", "[f000001]") == "123456"
    assert time_functions.utc_offset("2026-01-01T00:00Z", "America/St_Johns") == "-03:30"
    with pytest.raises(ExpressionError, match="2026-01-01 has no UTC offset"):
        format_date("2026-01-01", "[Z]")


@pytest.mark.parametrize(
    "picture",
    [
        None,
        "[Y0001][M01][D01][H01][m01][s01][f001][Z0101]",
        "[FNn], [D1o] [MN,3-3] [Y] [h]:[m]:[s].[f] [PN] [z]",
        "[dwo] day of [Yw] at [H].[m].[s].[f] [Z0]",
        "[Da]/[MI]/[YI] [H01][m01][s01],[f001][Z01:01t]",
    ],
)
def test_times_survive_a_round_trip(picture):
    rng = random.Random(str(picture))
    for _ in range(300):
        ms = rng.randrange(millis("1001-01-01T00:00Z"), millis("9999-01-01T00:00Z"))
        offset = rng.choice([None, "-0330", "-0001", "+0545", "+1400"])
        assert to_millis(from_millis(ms, picture, offset), picture) == ms


@pytest.mark.parametrize(
    "call",
    [
        lambda: format_integer(10**12, "I"),
        lambda: format_integer(10**5000, "w"),
        lambda: parse_integer("z" * 10**6, "a"),
        lambda: parse_integer("one" + " trillion" * 2000, "w"),
        lambda: format_number(Decimal("1e999999"), "0"),
        lambda: from_millis(Decimal("1e999999")),
        lambda: from_millis(0, "[Y,999999999]"),
        lambda: to_millis("1" * 10**6, "[Y][M][D][d][H][m][s][f]"),
        lambda: to_millis("i" * 50 + "!", "[Yi][Mi][Di][di][Hi][mi][si]"),
    ],
)
def test_work_is_bounded(call):
    with pytest.raises(ExpressionError):
        call()


def test_damaged_pictures_raise_only_expression_errors():
    rng = random.Random(1)
    pieces = [*"YMDdFPHhmsfZzWwNnIaot01#,;.-*e% ", "][", "][", "01"]
    written = 0
    for _ in range(3000):
        token = "".join(rng.choices(pieces, k=rng.randrange(5)))
        picture = f"[Y]-[M]-[D] [{rng.choice('HmsfZFdP')}{token}]"
        for function, value, used in [
            (from_millis, 10**12, picture),
            (to_millis, "2026-03-05 10", picture),
            (format_integer, 1234, token),
            (parse_integer, "12", token),
            (format_number, Decimal("-0.05"), token),
        ]:
            try:
                function(value, used)
            except ExpressionError:
                continue
            written += 1
    assert written > 1000


def test_a_date_counts_as_the_start_of_its_day():
    assert instant_order.sign("2026-03-05", "2026-03-05T00:00:00+02:00") == 0
    assert instant_order.sign("2026-03-05", "2026-03-05 00:00:01") == -1
    assert instant_order.rank("2026-03-05") == instant_order.rank("2026-03-05T00:00:00.000Z")
    assert instant_order.sign("2026-02-31", "2026-03-05") is None
    assert not instant_order.is_timestamp_text("2026-03-05")
