"""Typed decimals with the ordinary operators and functions."""

import random
import re
from decimal import Context, Decimal
from typing import Any

import pytest

from molecule.component.batches.mapping import evaluate_column, map_rows
from molecule.component.batches.whole_rows import map_whole_rows
from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.expression.custom_function import Function
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import NOTHING, Expressions, compile_one, nested
from molecule.expression.names import Names
from molecule.expression.state.shared_state import SharedState
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.types.exact_number import ExactNumber, SpelledFloat, exact_fraction
from molecule.model.types.field_types import CALCULATED, nest
from molecule.model.types.typed_values import tagged
from tests.unit.expression import decimal_cases, outcomes
from tests.unit.expression.outcomes import assert_batch_agrees, described, seeds

ENGINE = create_engine("test", Limits())
MONEY = "numeric(10,2)"
LINES = [{"net": "100.10", "n": 1}, {"net": "200.20", "n": 2}, {"n": 2, "net": "9.00"}]
TOTALS = dict.fromkeys("12", CALCULATED)
INVOICE = Document(
    DocumentId("1"),
    {
        "net": "19.99", "open": "0.00", "fee": 0.1, "none": None, "qty": 3, "code": "19.99",
        "large": "123456789012345678.12", "nan": "NaN", "lines": LINES,
    },
    types={
        **dict.fromkeys(("net", "open", "fee", "none"), MONEY),
        **dict.fromkeys(("large", "nan"), "numeric"),
        "lines": nest({"net": MONEY}),
    },
)  # fmt: skip
THIRD_OF_NET = ExactNumber("6.66" + "3" * 31)


def typed(source: str, document: Document = INVOICE, names: Names | None = None) -> tuple[Any, str]:
    return outcomes.typed(source, document, names or Names())


@pytest.mark.parametrize(
    ("source", "value", "declared"),
    [
        ("open != 0", False, ""),
        ("net = 19.99", True, ""),
        ('net > "9"', True, ""),
        ("net in [1, 19.99]", True, ""),
        ("none != 0", True, ""),
        ("missing != net", True, ""),
        ("nan != 0", True, ""),
        ("net + missing", NOTHING, ""),
        ("net > missing", NOTHING, ""),
        ("net * qty", 59.97, CALCULATED),
        ("fee + 0.2", 0.3, CALCULATED),
        ("-net", -19.99, CALCULATED),
        ("net * (1 - 0.07)", 18.5907, CALCULATED),
        ("(none ?: 0) + net", 19.99, CALCULATED),
        ("net / 100", 0.1999, CALCULATED),
        ("net / 3", THIRD_OF_NET, CALCULATED),
        ("net / 3 * 3 = net", True, ""),
        ("$round(net / 1.19, 2)", 16.8, CALCULATED),
        ("$round(net * 100)", 1999, ""),
        ("$round_half_up(net * 1.5, 2)", "29.99", CALCULATED),
        ("large + 1", ExactNumber("123456789012345679.12"), CALCULATED),
        ("fee + 1e-17", ExactNumber("0.10000000000000001"), CALCULATED),
        ("large + 0.01 > large", True, ""),
        ("qty > 1 ? net : net * 2", "19.99", CALCULATED),
        ("$sum(lines.net)", 309.3, CALCULATED),
        ("$sum(lines.(net * n))", 518.5, CALCULATED),
        ("$sum(lines.(net * %.qty))", 927.9, CALCULATED),
        ("$sum(**.net)", 329.29, CALCULATED),
        ("lines.net ~> $max", 200.2, CALCULATED),
        ("$average(lines.net)", 103.1, CALCULATED),
        ("lines[net > 100].n", [1, 2], ""),
        ("lines^(net).net", ["9.00", "100.10", "200.20"], nest({"[]": MONEY})),
        ("$sort(lines.net)", ["9.00", "100.10", "200.20"], nest({"[]": MONEY})),
        ("$filter(lines, function($l) { $l.net < 10 })", LINES[2], nest({"net": MONEY})),
        ("$map(lines.net, $floor)", [100, 200, 9], ""),
        ("$round(?, 1)(net)", 20, CALCULATED),
        ("lines{$string(n): $sum(net)}", {"1": 100.1, "2": 209.2}, nest(TOTALS)),
        ('($ ~> |lines|{"tax": net * 0.1}|).lines[0].tax', 10.01, CALCULATED),
        ('$formatNumber(net, "0.0")', "20.0", ""),
        ("qty > 1 ? net : qty * 2", "19.99", CALCULATED),
        ("$mul(open, 2)", "0.00", CALCULATED),
        ("$mul(code, 2)", "39.98", CALCULATED),
        ("$number(net)", 19.99, CALCULATED),
        ("$number(net) * 7", 139.93, CALCULATED),
        ("$sum(lines.net.$number())", 309.3, CALCULATED),
        ("$number($round_half_up(net, 2)) * 7", 139.93, CALCULATED),
        ("$number(net) / 8", 2.49875, CALCULATED),
        ("$number(net) * 7 / 100", 1.3993, CALCULATED),
        ("$number(net / 3)", THIRD_OF_NET, CALCULATED),
        ("$distinct([net, 19.9900])", ["19.99"], nest({"[]": MONEY})),
        ("$count($distinct([open, 0.0, 0, net, nan, none]))", 4, ""),
        ('net in ["19.9900"]', True, ""),
        ("$sub(code, code) = 0", True, ""),
        ("$sum([0.1, 0.2].$decimal($))", 0.3, CALCULATED),
    ],
)  # fmt: skip
def test_a_decimal_is_a_number(source: str, value: Any, declared: str) -> None:
    result = typed(source)
    assert (described(result[0]), result[1]) == (described(value), declared)


@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("open", "0.00"),
        ('net = "19.99"', True),
        ('open & " EUR"', "0.00 EUR"),
        ("$mul(open, 2)", "0.00"),
        ("$number(code) * 7", 139.93),
        ("$distinct([code, code & 0])", ["19.99", "19.990"]),
        ('open = 0 ? $substringAfter(open, ".")', "00"),
        ("$type(net)", "number"),
        ("$length(open)", 4),
        ("code = 19.99", True),
        ('code < "9"', True),
        ("none + 1", None),
        ("net > none", None),
        ("$sum([net, none])", 19.99),
    ],
)
def test_decimals_meet_strings_and_nulls(source: str, value: Any) -> None:
    assert described(typed(source)[0]) == described(value)


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("net * nan", r"^the right side of \* must be a number, but got NaN in net \* nan$"),
        ("net / open", "^division by zero in net / open$"),
        ("net > true", "two numbers or two strings, but got 19.99 and true in net > true$"),
        ("$sum([net, 'n/a'])", r"\$sum: argument 1 must be a list in which each item is a number"),
        ("large * large * large * large * large * large", "expression_digits_max"),
    ],
)
def test_an_error_quotes_the_expression_as_written(source: str, message: str) -> None:
    with pytest.raises(StepError, match=message):
        typed(source)
    _, errors = evaluate_column(compile_one(source, ENGINE), Rows.of_documents([INVOICE]), Names())
    assert errors[0].facts["expression"] == source


def test_a_long_sum_is_exact() -> None:
    assert typed(" + ".join(["fee"] * 150)) == (15, CALCULATED)
    assert typed(f"$count([{', '.join('1' * 3_000)}]) > 0 and open = 0")[0] is True


def test_variables_properties_and_caches_hold_decimals() -> None:
    state = SharedState()
    state.update({"limit": "9.50"}, {"limit": MONEY})
    state.add("prices", INVOICE, {"all": ("a",)}, Limits())
    names = Names(parent=tagged({"rate": "1.10"}, nest({"rate": MONEY})), shared=state)
    document = Document(DocumentId("1"), {}).with_properties({"fee": "0.20"}, {"fee": MONEY})
    assert typed("$variables.limit < 10", document, names)[0] is True
    assert typed("$parent.rate * 3", document, names) == (3.3, CALCULATED)
    assert typed("$properties.fee + 0.1", document, names) == (0.3, CALCULATED)
    assert typed('$cached("prices", "all", "a").net * 3', document, names) == (59.97, CALCULATED)


def test_each_field_of_a_mapping_calls_a_custom_function_with_its_own_types() -> None:
    triple = Function("triple", 1, 1, source="function($x) { $x * 3 }", file="triple.jsonata")
    engine = ENGINE.with_functions([triple])
    sources = {"exact": "$triple(fee)", "plain": "$triple(2)"}
    items = {name: compile_one(source, engine) for name, source in sources.items()}
    mapping = Expressions({**items, "inner": nested(items, engine, field="inner")})
    fields, types = {"exact": 0.3, "plain": 6}, {"exact": CALCULATED}
    expected = ({**fields, "inner": fields}, {**types, "inner": nest(types)})
    assert mapping.typed(INVOICE, Names()) == expected
    (row,) = map_rows(mapping, Rows.of_documents([INVOICE]), Names()).rows.documents()
    assert (row.value, row.types) == expected


def test_each_row_of_a_batch_has_its_own_types() -> None:
    cells = [(0.1, ""), ("0.1", MONEY), ("n/a", ""), (0.1, MONEY)]
    documents = [
        Document(DocumentId(f"1.{at}"), {"x": value}, types={"x": declared} if declared else {})
        for at, (value, declared) in enumerate(cells)
    ]
    rows = Rows.of_documents(documents)
    assert compile_one("x = 0.1", ENGINE).over(rows, {}, Names()).values == [
        True,
        True,
        False,
        True,
    ]
    column, errors = evaluate_column(compile_one("x * 3", ENGINE), rows, Names())
    assert (column.values, list(errors)) == ([0.3, 0.3, NOTHING, 0.3], [2])
    outcome = map_whole_rows(compile_one('{"y": x * 3}', ENGINE), rows, Names())
    assert [(one.id, one.value["y"], one.types) for one in outcome.rows.documents()] == [
        ("1.0", 0.3, {"y": CALCULATED}),
        ("1.1", 0.3, {"y": CALCULATED}),
        ("1.3", 0.3, {"y": CALCULATED}),
    ]


@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("zero / zero", None),
        ("net % zero", None),
        ("(zero / zero) ?: 0", 0),
        ("(zero / zero) ?? 0", 0),
        ("$round(zero * 100 / zero, 1) ?: 0", 0),
        ("$floor(zero / zero)", None),
        ("zero / zero > 1", None),
        ("zero / zero != 0", True),
        ("net % zero = 0", False),
        ("$max([zero / zero, 1])", 1),
        ("$sum([zero / zero, 1])", 1),
        ("($share := zero / zero; $share > 0 ? $share : 0)", 0),
        ("$number(zero) / $number(zero)", None),
    ],
)
@pytest.mark.parametrize("fields", [{"net": 5.5, "zero": 0}, {"net": "5.50", "zero": "0.00"}])
def test_an_undefined_quotient_is_null(source: str, value: Any, fields: dict[str, Any]) -> None:
    document = Document(DocumentId("1"), fields, types=dict.fromkeys(fields, MONEY))
    assert described(typed(source, document)[0]) == described(value)


FORMS = {
    "float": float,
    "integer or float": lambda number: int(number) if number == int(number) else float(number),
    "spelled": lambda number: SpelledFloat(f"{number:.5f}"),
    "exact": lambda number: ExactNumber(f"{number:.25f}"),
    "as read": lambda number: exact_fraction(f"{number:.{len(str(number)) + 4}f}"),
    "text": str,
}


@pytest.mark.parametrize("declared", ["", "numeric"])
@pytest.mark.parametrize("form", FORMS)
def test_generated_arithmetic_agrees_with_the_decimal_module(form: str, declared: str) -> None:
    types = dict.fromkeys(decimal_cases.COLUMNS, declared) if declared else {}
    is_text = form == "text" and not declared
    for rng in (random.Random(f"{form} {declared} {seed}") for seed in seeds(3)):
        table = decimal_cases.rows(rng, 5)
        rows = Rows.of_values([{at: FORMS[form](row[at]) for at in row} for row in table], types)
        for case in decimal_cases.cases(rng, 40):
            if is_text and re.search(r"\$sort|\^|[a-z] [<>!=]+ [a-z]", case.source):
                continue  # Two strings compare as text.
            expression = compile_one(case.source, ENGINE)
            assert assert_batch_agrees(expression, rows) == len(rows), case.source
            for row, result in zip(table, expression.over(rows, {}, Names()).values, strict=True):
                assert decimal_cases.is_answer(result, case.answer(row)), (case.source, row, result)


def test_a_quotient_has_34_digits() -> None:
    expression = compile_one("a / b", ENGINE)
    for rng in map(random.Random, seeds(300)):
        a, b = (Decimal(rng.randint(1, 10**9)).scaleb(-rng.randrange(8)) for _ in "ab")
        row = {"a": rng.choice(list(FORMS.values())[3:])(-a), "b": float(b)}
        assert Decimal(str(expression.of(row, {}, Names()))) == Context(prec=34).divide(-a, b), row
