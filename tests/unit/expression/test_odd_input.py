"""Damaged expressions and odd values give a result or a clear error, and no other exception."""

from contextlib import suppress
from random import Random
from typing import Any

import pytest

from molecule.config import Limits
from molecule.expression.engine import BUILT_IN
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.expression.tokenizer import tokenize
from molecule.model.codec import lossless_json
from molecule.model.errors import StepError
from molecule.model.types.exact_number import ExactNumber, SpelledFloat
from tests.unit.expression import language_cases, value_cases
from tests.unit.expression.outcomes import document_of, seeds

ENGINE = create_engine(
    "test",
    Limits(
        expression_steps_max=5_000, expression_items_max=5_000, expression_result_bytes_max=100_000
    ),
)
FRAGMENTS = [
    *"()[]{}.,;:?|%@#^&*/-+=<>!~$`\"'\\\n\x00λé😀", "**", "..", ":=", "~>", "?:", "??", "[]", "/*",
    "$$", "$a", "@$a", "#$a", ".%", "^(", "function", "function($a)", "<n-:n>", "<a<", "null", "in",
    "and", "1e999", "1e-999", "9" * 400, "0.", "/(/", "/a{2,1}/", "\\u", "\ud800", "$map", "(?)",
]  # fmt: skip


def nested_in_lists(depth: int) -> Any:
    value: Any = 1
    for _ in range(depth):
        value = [value]
    return value


ODD = {
    "nan": float("nan"), "inf": float("inf"), "large": 1.7e308, "tiny": 5e-324, "zero": -0.0,
    "long": ExactNumber("9" * 5_000), "wide": ExactNumber("9" * 1_500), "int": 2**64 - 1,
    "fraction": ExactNumber("0." + "3" * 150), "spelled": SpelledFloat("1.50"), "bytes": b"\xff",
    "surrogate": "a\ud800", "keyed": {"\ud800": 1}, "deep": nested_in_lists(150), "nul": "\x00",
    "deeper": nested_in_lists(3_000), "none": None, "price": "1.50", "broken": "NaN", "yes": True,
    "day": "2026-01-31", "nans": [float("nan"), 1, None], "prices": ["1.50", None, "NaN"],
}  # fmt: skip
ODD_DOCUMENT = document_of(
    ODD,
    none="date",
    price="numeric",
    broken="numeric",
    yes="boolean",
    day="date",
    prices="numeric[]",
)
OPERANDS = [
    *ODD, "gone", "$sum", "function($a, $b) { $a }", "function() { $sum }", "/a*/", "/(x)?a/", "[]",
    "{}", "[$sum, 1]", "{'a': $sum}", "''", "'a'", "'1e999'", "'-1e-999'", "'²'", "0", "1", "2",
    "-1", "0.5", "1e300", "-1e18", "(1 / 3)", "(wide * wide * wide)", "'UTC'", "'Europe/Berlin'",
    "'[Y]-[M]-[D]'", "'#,##0.00'", "'0e0'", "'w'", "'I'", "'a'", "'9999-12-31T23:59:59-23:00'",
    "'0001-01-01'", "{'zone': 1}", "{'decimal': none}", "[[1], 'a', null]", "['b', 'a']",
    f"({' * '.join(['int'] * 230)})",
]  # fmt: skip
OPERATIONS = [
    *(f"(@) {one} (@)" for one in "+ - * / % & = != < >= in and or ?? ?: ~>".split()),
    "-(@)", "(@)[@]", "[(@)..(@)]", "{@: @}", "(@){@: @}", "[@, @]^($)", "(@).*", "(@).**", "(@).a",
    "(@)(@)", "(@)(?, @)(@)", "@ ? @ : @", "(@) ~> |$|@, @|", "(@)#$i.$i", "(@) > 1", "(@) = 1",
    "function($a)<a<n>s?:n> { $a }(@, @)", "(@) / 7 * (@)", "(@)[]",
]  # fmt: skip


def check(source: str, document: Any) -> str:
    """Return the stage at which an expression ends."""
    try:
        expression = compile_one(source, ENGINE)
    except ExpressionError as error:
        return "invalid" if error.message and 0 <= error.position <= len(source) else "unclear"
    try:
        value, _ = expression.typed(document, Names())
    except StepError as error:
        return "unclear" if "Decimal(" in error.message else "failed"
    if value is not NOTHING and "\\ud800" not in ascii(value):
        lossless_json.dumps(value)
    for use in (expression.is_true, expression.text):
        with suppress(StepError):
            use(document, Names())
    return "result"


def stages_of(cases: Any) -> set[str]:
    stages = set()
    for source, document in cases:
        try:
            stages.add(check(source, document))
            assert "unclear" not in stages
        except Exception as error:
            error.add_note(ascii(source))
            raise
    return stages


def damaged(random: Random) -> tuple[str, Any]:
    if random.random() < 0.7:
        source, value = language_cases.a_source(random, 2), language_cases.a_row(random)
    else:
        source, value = value_cases.a_source(random, "any", 2), value_cases.a_document(random, 0.2)
    parts = list(source) if random.random() < 0.2 else [f"{one.text} " for one in tokenize(source)]
    for _ in range(random.randint(1, 2)):
        at = random.randrange(len(parts) + 1)
        added = random.choice(
            [[], [random.choice(FRAGMENTS)], random.sample(parts, len(parts))[:1]]
        )
        parts[at : at + random.choice([0, 1, 1, 2])] = added
    return "".join(parts), document_of(value)


def odd_call(random: Random) -> tuple[str, Any]:
    function = random.choice(list(BUILT_IN.values()))
    count = random.randint(function.arguments_min, min(function.arguments_max, 4))
    return f"${function.name}({', '.join(random.choices(OPERANDS, k=count))})", ODD_DOCUMENT


def odd_operation(random: Random) -> tuple[str, Any]:
    first, *rest = random.choice(OPERATIONS).split("@")
    return first + "".join(random.choice(OPERANDS) + part for part in rest), ODD_DOCUMENT


@pytest.mark.parametrize(
    ("generate", "count"), [(damaged, 1_500), (odd_call, 1_500), (odd_operation, 700)]
)
def test_only_the_documented_errors_escape(generate: Any, count: int) -> None:
    assert stages_of(generate(Random(seed)) for seed in seeds(count)) >= {"failed", "result"}


@pytest.mark.parametrize(
    ("source", "position", "message"),
    [
        ("a +", 3, "unexpected end"),
        ("a b", 2, "unexpected `b`"),
        ("$trim(a", 7, r"expected `\)`"),
        ("a & 'x", 4, "a string is not closed"),
        ("a /* b", 2, "a comment is not closed"),
        ("$match(a, /(/)", 10, "not a valid regular expression"),
        ("a := 1", 0, "must be a variable"),
        ("1 + 1e999", 4, "out of range"),
        ("a.1", 2, "backticks"),
        ("a & '\\q'", 4, "invalid escape"),
        ("function($a)<q> { $a }", 0, "not a valid function signature"),
    ],
)
def test_a_syntax_error_has_its_position(source: str, position: int, message: str) -> None:
    with pytest.raises(ExpressionError, match=message) as raised:
        compile_one(source, ENGINE)
    assert raised.value.position == position
