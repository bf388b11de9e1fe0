"""The added functions: what the reference says of them, and what they refuse."""

import re
from decimal import Decimal
from pathlib import Path
from typing import Any

import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.config import Limits
from molecule.expression.custom_function import Function
from molecule.expression.engine import STANDARD_FUNCTIONS, Engine
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId

ENGINE = create_engine("test", Limits())
PAGE = Path(__file__).parents[3] / "docs" / "reference" / "expressions.md"
ROW = re.compile(r"^\| `([^`]+)` \| `([^`]+)` \|$", re.MULTILINE)
EXAMPLES = ROW.findall(PAGE.read_text(encoding="utf-8"))


@pytest.fixture
def engine() -> Engine:
    return ENGINE


def value_of(engine: Engine, source: str, value: Any = None) -> Any:
    expression = compile_one(source, engine, field="to.total")
    return expression.value(Document(DocumentId("0"), value), Names())


@pytest.mark.parametrize(("source", "gives"), EXAMPLES)
def test_an_example_of_the_reference_gives_what_it_says(
    engine: Engine, source: str, gives: str
) -> None:
    invoice = {"net": "19.99", "lines": [{"net": "100.10"}, {"net": "200.20"}]}
    types = {"net": "numeric", "lines": '{"net":"numeric"}'}
    result = compile_one(source, engine).value(
        Document(DocumentId("0"), invoice, types=types), Names()
    )
    assert result == orjson.loads(gives)


def test_the_reference_has_an_example_of_each_function() -> None:
    known = set(ENGINE.functions)
    shown = {name for source, _ in EXAMPLES for name in re.findall(r"\$(\w+)", source)}
    assert known
    # `$cached` needs an execution, so its example is a process in variables.md.
    assert known - set(STANDARD_FUNCTIONS) - {"cached"} <= shown


@pytest.mark.parametrize(
    ("source", "told"),
    [
        ('$add("1,5", 1)', r"\$add: argument 1 must be .*, got \"1,5\""),
        ("$mul(true, 1)", r"\$mul: argument 1 must be"),
        ("$div(1, 0, 2)", r"\$div: division by zero"),
        ("$div(1, 3, 2.5)", r"\$div: argument 3 must be an integer"),
        ("$decimal($sum)", r"\$decimal: argument 1 must be .*, got a function"),
        ('$instant("2026-07-01T10:30:00")', r"\$instant: .* has no UTC offset"),
        (
            '$instant("2026-02-30T10:30:00Z")',
            r"\$instant: argument 1 must be a valid date and time",
        ),
        ('$instant("soon")', r"\$instant: argument 1 must be an ISO 8601 time"),
        ('$instant("2026-03-29T02:30:00", "Europe/Berlin")', "does not exist in Europe/Berlin"),
        (
            '$instant("2026-03-29T02:30:00", "Mars/Base")',
            r"\$instant: argument 2 must be an IANA time z",
        ),
        ('$local_date("2026-03-29T02:30:00Z", "localtime")', r"\$local_date: argument 2 must be"),
        ('$local_date("0001-01-01T00:00:00Z", "America/New_York")', "in the years 1 to 9999"),
        ('$format_time("2026-07-01", "[Y]", "UTC")', r"\$format_time: .* has no UTC offset"),
        ('$parse("{")', r"\$parse: "),
        ('$parse("NaN")', r"\$parse: "),
        ("$substring(n ?? 50667, 2)", r"\$substring: argument 1 must be a string, got 50667"),
        ("$parse(7)", r"\$parse: argument 1 must be a string, got 7"),
        ("$sha256({})", r"\$sha256: argument 1 must be a string"),
        ('$require(missing, "an order needs a limit")', r"\$require: an order needs a limit"),
        ('$require(null, "an order needs a limit")', r"\$require: an order needs a limit"),
        ('($f := $add; $f("1"))', r"\$add: 1 is the wrong number of arguments"),
    ],
)
def test_an_invalid_argument_is_a_data_error_that_names_the_function(
    engine: Engine, source: str, told: str
) -> None:
    with pytest.raises(StepError, match=told) as raised:
        value_of(engine, source, {})
    assert raised.value.error_class is ErrorClass.DATA
    assert raised.value.facts["field"] == "to.total"


@pytest.mark.parametrize(
    "source",
    ["$base64encode(name)", "name.$base64encode()", "name ~> $base64encode", "{'of': $own(name)}"],
)
def test_base64encode_refuses_characters_outside_latin_1(source: str) -> None:
    own = Function("own", 1, 1, source="function($name) { $base64encode($name) }")
    engine = ENGINE.with_functions((own,))
    assert value_of(engine, source, {"name": "Gr\u00fc\u00dfe"}) in ("R3L832U=", {"of": "R3L832U="})
    with pytest.raises(
        StepError, match=r"\$base64encode: the character '\u0141' is not in ISO-8859-1"
    ):
        value_of(engine, source, {"name": "\u0141\u00f3d\u017a"})
    assert value_of(engine, "$base64encode(missing)", {}) is NOTHING


@pytest.mark.parametrize(
    "source",
    [
        '$mul("1e60", "1e60")',
        '$decimal("1e999")',
        '$decimal("1e-999")',
        '$decimal($pad("1", 500, "0"))',
        '$sha256($pad("", 1100000, "x"))',
        '$parse($pad("1", 1100000, " "))',
        '$serialize($pad("1", 1100000, " "))',
    ],
)
def test_a_function_stops_at_its_bounds(engine: Engine, source: str) -> None:
    with pytest.raises(StepError, match=r"expression_(digits|function_bytes)_max") as raised:
        value_of(engine, source, {})
    assert raised.value.error_class is ErrorClass.LIMIT


@pytest.mark.parametrize(
    ("source", "told"),
    [
        ("1 + $ad(1, 2)", r"unknown variable or function \$ad$"),
        ("1 + $_digits('1')", r"unknown variable or function \$_digits"),
        ("1 + $add(1)", r"\$add takes 2 arguments, but got 1"),
        ("1 + $add(1, 2, 3)", r"\$add takes 2 arguments, but got 3"),
        ("1 + $substring('a', 1, 2, 3)", r"\$substring takes 0 to 3 arguments at most, but got 4"),
        (
            "1 + $uppercase('a,b', \"c)\")",
            r"\$uppercase takes 0 to 1 arguments? at most, but got 2",
        ),
    ],
)
def test_a_wrong_call_is_refused_when_it_is_compiled_with_its_place(
    engine: Engine, source: str, told: str
) -> None:
    with pytest.raises(ExpressionError, match=told) as raised:
        engine.compile(source)
    assert raised.value.position == 4


def test_an_unknown_name_is_told_with_the_nearest_one() -> None:
    with pytest.raises(ExpressionError) as raised:
        ENGINE.compile("$roundhalfup(a, 2)")
    assert raised.value.hint == "did you mean $round_half_up?"


@pytest.mark.parametrize(
    ("source", "gives"),
    [
        ('"1" ~> $add("2")', "3"),
        ("$add(?, 1)(2)", "3"),
        ("($add := function($a) { $a }; $add(1))", 1),
        ("$split('a/b', /[/,]/)", ["a", "b"]),
        ("$replace('a(b', /\\(/, '$add(1)')", "a$add(1)b"),
        ("/* $add(1) */ 'x'", "x"),
        ("`$add(1)`", None),
        ("$map([4, 6], function($n) { $n / 2 / 1 })", [2, 3]),
        ("$substringBefore('a,b', ',')", "a"),
    ],
)
def test_an_expression_that_only_resembles_an_invalid_call_is_accepted(
    engine: Engine, source: str, gives: Any
) -> None:
    assert value_of(engine, source, {"$add(1)": None}) == gives


def test_null_nothing_and_lists_of_one_pass_as_they_are(engine: Engine) -> None:
    assert value_of(engine, '$parse("null")', {}) is None
    assert value_of(engine, '$parse("[1]")', {}) == [1]
    assert value_of(engine, "$list(n)", {"n": None}) == []
    assert value_of(engine, "$require(one, '')", {"one": [{"a": None}]}) == [{"a": None}]
    assert value_of(engine, "$parse(text).gone", {"text": "{}"}) is NOTHING


@pytest.mark.parametrize(
    ("at", "written"),
    [
        ("2026-10-25T00:30:00Z", "02:30 +02:00"),
        ("2026-10-25T01:30:00Z", "02:30 +01:00"),
    ],
)
def test_an_hour_that_comes_twice_is_written_with_its_offset(
    engine: Engine, at: str, written: str
) -> None:
    source = '$format_time(at, "[H01]:[m01] [Z]", "Europe/Berlin")'
    assert value_of(engine, source, {"at": at}) == written
    first = '$instant("2026-10-25T02:30", "Europe/Berlin")'
    assert value_of(engine, first, {}) == "2026-10-25T00:30:00.000Z"


def test_a_zone_half_an_hour_west_is_written_right(engine: Engine) -> None:
    source = '$format_time("2026-01-01T00:00:00Z", "[H01]:[m01]", "America/St_Johns")'
    assert value_of(engine, source, {}) == "20:30"


DECIMALS = st.decimals(allow_nan=False, allow_infinity=False, places=4).filter(
    lambda value: abs(value) < 10**20
)


@given(DECIMALS, DECIMALS)
def test_sums_and_products_are_exact(one: Decimal, other: Decimal) -> None:
    given_texts = {"a": format(one, "f"), "b": format(other, "f")}
    for source, exact in (("$add(a, b)", one + other), ("$sub(a, b)", one - other)):
        assert Decimal(value_of(ENGINE, source, given_texts)) == exact
    back = value_of(ENGINE, "$sub($add(a, b), b)", given_texts)
    assert Decimal(back) == one


def test_no_digits_are_made_up_for_a_large_number(engine: Engine) -> None:
    row = {"many": 1.2345678901234568e22, "few": 5.0}
    assert value_of(engine, "$decimal(many)", row) == "12345678901234568000000"
    assert value_of(engine, "$decimal(few)", row) == "5"
