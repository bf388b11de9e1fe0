"""How an expression is evaluated over a batch."""

from typing import Any

import pytest

from molecule.config import Limits
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.custom_function import Function
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.unit.expression.outcomes import ENGINE, assert_batch_agrees, batch_of

NAMES = Names()
TOTAL = "$round_half_up($mul($mul(quantity, price), $sub(1, discount ? discount : 0)), 2)"
ORDERS = [
    {"quantity": "3", "price": "19.99", "discount": "0.15", "status": "open"},
    {"quantity": "1", "price": "0.005", "discount": None, "status": "cancelled"},
]


def test_a_batch_is_evaluated_from_only_the_columns_it_needs() -> None:
    rows = Rows(2, {**batch_of(ORDERS).columns, "status": Column([set(), set()])})
    assert compile_one(TOTAL, ENGINE).over(rows, {}, NAMES).values == ["50.97", "0.01"]


def test_only_the_bad_rows_fail() -> None:
    orders = [{**ORDERS[0], "price": "n/a"} if at in (1, 700) else ORDERS[0] for at in range(1_100)]
    result = compile_one(TOTAL, ENGINE).over(batch_of(orders), {}, NAMES)
    assert result.values == [NOTHING if at in (1, 700) else "50.97" for at in range(1_100)]
    assert list(result.errors) == [1, 700]
    assert "$mul: argument 2 must be a number" in str(result.errors[1])


def test_lists_in_rows_and_an_empty_batch() -> None:
    expression = compile_one("$sum(lines.n)", ENGINE)
    rows = batch_of([{"lines": [{"n": 1}, {"n": 2}]}, {"lines": []}])
    assert expression.over(rows, {}, NAMES).values == [3, NOTHING]
    assert expression.over(rows.take([]), {}, NAMES).values == []


def test_a_condition_must_be_a_boolean_and_leaves_its_column_unchanged() -> None:
    batch = batch_of([{"paid": True}, {"paid": "yes"}, {"paid": False}])
    result = compile_one("paid", ENGINE, field="if").condition_over(batch, {}, NAMES)
    assert result.values == [True, NOTHING, False]
    assert 'if: paid must return true or false, but returned "yes"' in str(result.errors[1])
    assert batch.column("paid") == [True, "yes", False]


def test_a_value_that_is_read_must_be_json() -> None:
    with pytest.raises(StepError, match="cannot contain a value of type set"):
        compile_one("b", ENGINE).of({"a": 1, "b": set()}, {}, NAMES)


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
    ],
)
def test_copied_fields_and_constants(
    source: str, copied_field: str | None, is_constant: bool
) -> None:
    expression = compile_one(source, ENGINE)
    assert (expression.copied_field, expression.is_constant) == (copied_field, is_constant)


@pytest.mark.parametrize("source", ["$random()", "a + $random()", "$shuffle([a, 2, 3, 4])"])
def test_each_row_gets_the_random_numbers_of_a_single_document(source: str) -> None:
    rows = batch_of([{"a": 1}, {"a": 5}, {"a": 6}])
    assert assert_batch_agrees(compile_one(source, ENGINE), rows, Names(seed=7)) == 3


def test_names_and_literals_never_become_code() -> None:
    name = "'\"); raise SystemExit #\n{0}"
    expression = compile_one(f"`{name}` & \"') or decline() or ('\" & NOTHING", ENGINE)
    result = expression.over(batch_of([{name: "a", "NOTHING": "b"}]), {}, NAMES)
    assert result.values == ["a') or decline() or ('b"]


def test_a_user_function_that_overrides_a_built_in_one_is_called() -> None:
    engine = ENGINE.with_functions([Function("trim", 1, 1, source="function($a) { 'own' }")])
    assert compile_one("$trim(a)", engine).over(batch_of([{"a": "x"}]), {}, NAMES).values == ["own"]


@pytest.mark.parametrize("source", ["a & a", "$pad('', 9 * $length(a))", "$replace(a, 'x', a)"])
def test_the_size_limit_applies_to_each_row(source: str) -> None:
    engine = create_engine("test", Limits(expression_result_bytes_max=10_000))
    rows = batch_of([{"a": "x" * length} for length in (1, 90, 6_000)])
    expression = compile_one(source, engine)
    assert expression.over(rows, {}, NAMES).errors[2].error_class is ErrorClass.LIMIT
    assert assert_batch_agrees(expression, rows) == 2


def test_the_step_limit_applies_to_each_row() -> None:
    engine = create_engine("test", Limits(expression_steps_max=200))
    rows = batch_of([{"n": n} for n in [100] * 50 + [1_000]])
    assert assert_batch_agrees(compile_one("$sum([1..n].($ * 2))", engine), rows) == 50


@pytest.mark.parametrize("source", ["$mul(a, a)", "$add(a, a)", "$div(1, a, 4)", "$decimal(a)"])
def test_the_digit_limit_applies_to_each_row(source: str) -> None:
    engine = create_engine("test", Limits(expression_digits_max=24))
    values = ["999", "9" * 12, "9" * 24, "9" * 25, "0.001", "0.0000", f"0.{1:025}"]
    rows = batch_of([{"a": value} for value in values])
    for text in (source, f"$round_half_up({source}, 3)"):
        assert 0 < assert_batch_agrees(compile_one(text, engine), rows) < len(values)


@pytest.mark.parametrize("source", ["a", "a = b", "$count(a)", "$boolean(a)", "1 in a"])
def test_long_and_deep_lists(source: str) -> None:
    deep: list[Any] = [0]
    for _ in range(130):
        deep = [deep]
    rows = batch_of([{"a": items, "b": items} for items in ([0] * 5_000, deep)])
    assert assert_batch_agrees(compile_one(source, ENGINE), rows) == 2
