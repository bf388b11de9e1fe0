"""When expressions are compiled to Python, and how they are evaluated over a batch."""

from typing import Any

import pytest

from molecule.config import Limits
from molecule.expression import evaluation
from molecule.expression.compiled import syntax
from molecule.expression.compiled.program import RUNS_BEFORE_COMPILING
from molecule.expression.custom_function import Function
from molecule.expression.engine import Engine
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import NOTHING, compile_one, nested, together
from molecule.expression.names import Names
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.unit.expression.batches import Batch, interpreting, outcome, outcomes

ENGINE = create_engine("jlens", Limits())
NAMES = Names()
TOTAL = "$round_half_up($mul($mul(quantity, price), $sub(1, discount ? discount : 0)), 2)"
ORDERS = [
    {"quantity": "3", "price": "19.99", "discount": "0.15", "status": "open"},
    {"quantity": "1", "price": "0.005", "discount": None, "status": "cancelled"},
]


@pytest.fixture
def interpreted(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """The documents that the interpreter has evaluated."""
    documents: list[Any] = []
    run = evaluation.run

    def record(program: Any, value: Any, *rest: Any) -> Any:
        documents.append(value)
        return run(program, value, *rest)

    monkeypatch.setattr(evaluation, "run", record)
    return documents


def assert_agree(source: str, rows: list[Any], engine: Engine = ENGINE) -> None:
    reference = compile_one(source, interpreting(engine))
    result = compile_one(source, engine).over(Batch(rows), {}, NAMES)
    assert outcomes(result) == [outcome(reference, row, {}, NAMES) for row in rows]


def test_a_batch_is_evaluated_from_only_the_columns_it_needs(interpreted: list[Any]) -> None:
    batch = Batch(ORDERS)
    assert compile_one(TOTAL, ENGINE).over(batch, {}, NAMES).values == ["50.97", "0.01"]
    assert batch.read == {"quantity", "price", "discount"}
    assert interpreted == []


def test_only_a_bad_row_is_interpreted(interpreted: list[Any]) -> None:
    bad = {**ORDERS[0], "price": "n/a"}
    result = compile_one(TOTAL, ENGINE).over(Batch([ORDERS[0], bad, ORDERS[1]]), {}, NAMES)
    assert result.values == ["50.97", NOTHING, "0.01"]
    assert list(result.errors) == [1]
    assert "$mul: argument 2 must be a number" in str(result.errors[1])
    assert interpreted == [bad]


def test_an_expression_outside_the_subset_is_interpreted(interpreted: list[Any]) -> None:
    expression = compile_one("$sum(lines.n)", ENGINE)
    rows = [{"lines": [{"n": 1}, {"n": 2}]}, {"lines": []}]
    assert expression.over(Batch(rows), {}, NAMES).values == [3, NOTHING]
    assert interpreted == rows
    assert expression.over(Batch([]), {}, NAMES).values == []


def test_a_condition_must_be_a_boolean_and_leaves_its_column_unchanged() -> None:
    batch = Batch([{"paid": True}, {"paid": "yes"}, {"paid": False}])
    result = compile_one("paid", ENGINE, field="if").condition_over(batch, {}, NAMES)
    assert result.values == [True, NOTHING, False]
    assert 'if: paid must return true or false, but returned "yes"' in str(result.errors[1])
    assert batch.column("paid") == [True, "yes", False]


def test_a_mapping_is_compiled_only_after_it_has_run_many_times(
    interpreted: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    parsed: list[str] = []
    parse = syntax.parse
    monkeypatch.setattr(
        syntax, "parse", lambda source, *rest: parsed.append(source) or parse(source, *rest)
    )
    inner = nested({"all[]": compile_one("status", ENGINE)}, ENGINE, field="to.inner")
    mapping = together({"total": compile_one(TOTAL, ENGINE), "inner": inner}, ENGINE)
    for run in range(RUNS_BEFORE_COMPILING + 5):
        assert len(parsed) == (run > RUNS_BEFORE_COMPILING)
        assert mapping.of(ORDERS[0], {}, NAMES) == {"total": "50.97", "inner": {"all": ["open"]}}
    assert len(interpreted) == RUNS_BEFORE_COMPILING


def test_a_single_document_must_be_json_even_where_it_is_not_read() -> None:
    expression = compile_one("a", ENGINE)
    for _ in range(RUNS_BEFORE_COMPILING + 1):
        assert expression.of({"a": 1}, {}, NAMES) == 1
    with pytest.raises(StepError, match="cannot contain a value of type set"):
        expression.of({"a": 1, "b": set()}, {}, NAMES)


@pytest.mark.parametrize(
    ("source", "copied_field", "is_constant"),
    [
        ("order_id", "order_id", False),
        (" `order id` ", "order id", False),
        ("order_id._", None, False),
        ("rows[0]", None, False),
        ("$", None, False),
        ("true", None, True),
        ("$properties.side & $now()", None, True),
        ("$uppercase()", None, False),
        ("$substring(1, 2)", None, False),
        ("$random()", None, False),
    ],
)
def test_copied_fields_and_constants(
    source: str, copied_field: str | None, is_constant: bool
) -> None:
    expression = compile_one(source, ENGINE)
    assert (expression.copied_field, expression.is_constant) == (copied_field, is_constant)


def test_names_and_literals_never_become_code(interpreted: list[Any]) -> None:
    name = "'\"); raise SystemExit #\n{0}"
    expression = compile_one(f"`{name}` & \"') or decline() or ('\" & NOTHING", ENGINE)
    result = expression.over(Batch([{name: "a", "NOTHING": "b"}]), {}, NAMES)
    assert result.values == ["a') or decline() or ('b"]
    assert interpreted == []


def test_a_user_function_that_overrides_a_built_in_one_is_called() -> None:
    engine = ENGINE.with_functions([Function("trim", 1, 1, source="function($a) { 'own' }")])
    assert compile_one("$trim(a)", engine).over(Batch([{"a": "x"}]), {}, NAMES).values == ["own"]


@pytest.mark.parametrize("source", ["a & a", "$pad('', 9 * $length(a))", "$replace(a, 'x', a)"])
def test_the_result_size_limit_applies(source: str) -> None:
    engine = create_engine("jlens", Limits(expression_result_bytes_max=10_000))
    rows = [{"a": "x" * length} for length in (1, 120, 6_000)]
    result = compile_one(source, engine).over(Batch(rows), {}, NAMES)
    assert result.errors[2].error_class is ErrorClass.LIMIT
    assert_agree(source, rows, engine)


@pytest.mark.parametrize("source", ["$mul(a, a)", "$add(a, a)", "$div(1, a, 4)", "$decimal(a)"])
def test_the_digit_limit_applies(source: str) -> None:
    engine = create_engine("jlens", Limits(expression_digits_max=6))
    values = ["999", "9999", "999999", "9999999", "0.001", "0.0001", "0.0000", "0.0000001"]
    assert_agree(source, [{"a": value} for value in values], engine)
    assert_agree(f"$round_half_up({source}, 3)", [{"a": value} for value in values], engine)


@pytest.mark.parametrize("source", ["a", "a = b", "$count(a)", "$boolean(a)", "1 in a"])
def test_long_and_deep_lists_agree(source: str) -> None:
    deep: list[Any] = [0]
    for _ in range(130):
        deep = [deep]
    rows = [{"a": items, "b": items} for items in ([0] * 50_000, deep)]
    assert_agree(source, rows[:1])
    hot, reference = compile_one(source, ENGINE), compile_one(source, interpreting(ENGINE))
    for _ in range(RUNS_BEFORE_COMPILING):
        hot.of({}, {}, NAMES)
    for row in rows:
        assert outcome(hot, row, {}, NAMES) == outcome(reference, row, {}, NAMES)


@pytest.mark.parametrize("source", ["$uppercase($)", "$lowercase($)"])
def test_the_case_of_each_character_agrees(source: str) -> None:
    blocks = [range(start, start + 16) for start in range(0, 0xD800, 16)]
    assert_agree(source, ["".join(map(chr, block)) for block in blocks])


def test_invalid_unicode_and_long_chains_agree() -> None:
    assert_agree("a & 'x'", [{"a": "\ud800"}, {"a": "é"}])
    assert_agree(" & ".join(["a"] * 30), [{"a": 1}])
    assert_agree(" & ".join(["a"] * 90), [{"a": 1}])
