"""Java's regular expressions and date masks give the same results as JSONata."""

import pytest

from molecule.boomi import date_masks, java_regex, properties, values
from molecule.boomi.jsonata_text import quote
from molecule.boomi.translation import UntranslatableError
from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names

ENGINE = create_engine("jlens", Limits())


def evaluate(source, value=None):
    return compile_one(source, ENGINE).of(value, {}, Names())


@pytest.mark.parametrize(
    ("pattern", "new", "text", "expected"),
    [
        (r"(?<m>\d+)/(\d+)", r"$2\$\n$1", "03/26", "26$n03"),
        (r"\s+", "_", "a \t\xa0b", "a_\xa0b"),
        (r"\]\[", ",", "[1][2]", "[1,2]"),
        (r"\Q(a.\E|[/(\\]", "", "(a.(ab/\\", "ab"),
        (",$", "", "a,\nb,\r\n", "a,\nb\r\n"),
        ("(?m)^a|,$", "", "a,\nba,", "\nba"),
        ("(?is)A.b", "x", "a\nB", "x"),
        (r"\P{Alpha}|'|\"", "", "aé1'b", "ab"),
    ],
)
def test_replacements(pattern, new, text, expected):
    source = f"$replace($, {java_regex.literal(pattern)}, {quote(java_regex.replacement(new))})"
    assert evaluate(source, text) == expected


@pytest.mark.parametrize(
    "pattern", ["a++", "(?>a)", "[a[b]]", "[a&&b]", r"\p{L}", "(a", "a)", "a*", "(a|)", "a(?i)b"]
)
def test_other_patterns_are_refused(pattern):
    with pytest.raises(UntranslatableError):
        java_regex.literal(pattern)


@pytest.mark.parametrize(
    ("mask", "expected"),
    [
        ("EEE, d MMM yy h:mm a z", "Sun, 28 Dec 25 12:04 AM UTC"),
        ("EEEE MMMM G D u [s.S] 'o''clock' ''", "Sunday December AD 362 7 [5.7] o'clock '"),
        ("Z ZZ ZZXXX", "+0000 +00:00 +00:00Z"),
        ("YYYY-ww W F kk K", "2026-01 5 4 24 0"),
    ],
)
def test_date_masks(mask, expected):
    assert evaluate(date_masks.formatted('$toMillis("2025-12-28T00:04:05.007Z")', mask)) == expected


@pytest.mark.parametrize(
    ("kind", "left", "right", "expected"),
    [
        ("equals", 1, "01", False),
        ("equals", 0, "0", True),
        ("equals", None, "", True),
        ("equals", "2026-03-01", "2026-03-01T00:00:00", False),
        ("notequals", "2026-03-01", "2026-03-01", False),
        ("lessthan", "2026-03-01", "2026-03-01T00:00:00", True),
        ("lessthan", "9", 10, True),
    ],
)
def test_a_decision_compares_as_boomi_does(kind, left, right, expected):
    functions = "".join(f"${name} := {source};" for name, source in values.FUNCTIONS.items())
    condition = values.comparison(kind, "$as_text(a)", "$as_text(b)")
    assert evaluate(f"({functions} {condition})", {"a": left, "b": right}) is expected


def test_plain_patterns_need_no_regular_expression():
    expected = {r"\]\[": ["]["], r"[\r\n]": ["\r", "\n"], "[a-c]": [], "[^a]": [], r"\d": []}
    assert {pattern: java_regex.plain_texts(pattern) for pattern in expected} == expected


def test_only_a_literal_value_is_a_secret():
    secrets = ['{"password": "x9"}', "<Token>ab</Token>", "Authorization: Bearer ab", "pwd=#1a"]
    others = ['{"token": "', "Authorization: Bearer ", "</token>done", "token_type=mac", "a token"]
    assert list(filter(properties.contains_secret, secrets + others)) == secrets
