"""Expressions: their results and their errors."""

from collections.abc import Mapping
from dataclasses import fields
from typing import Any

import pytest

from molecule.config import Limits
from molecule.definition.resources.build_results import Environment
from molecule.expression.engine import Engine
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import (
    NOTHING,
    Expressions,
    compile_one,
    nested,
)
from molecule.expression.names import BOUND, Names
from molecule.model.codec.payload import decode_value, encode_value
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId


@pytest.fixture
def engine() -> Engine:
    return create_engine("test", Limits())


def a_document(value: Any, **properties: Any) -> Document:
    return Document(DocumentId("0"), value, properties=properties)


def compile_many(sources: Mapping[str, str], engine: Engine, *, field: str = "to") -> Expressions:
    items = {
        name: compile_one(source, engine, field=f"{field}.{name}")
        for name, source in sources.items()
    }
    return Expressions(items)


def evaluate(engine: Engine, source: str, value: Any, names: Names | None = None) -> Any:
    return compile_one(source, engine, field="if").value(a_document(value), names or Names())


def test_nothing_null_and_false_are_three_different_results(engine: Engine) -> None:
    value = {"empty": None, "no": False}
    results = [evaluate(engine, name, value) for name in ("gone", "empty", "no")]
    assert results == [NOTHING, None, False]


def test_a_condition_must_be_true_or_false(engine: Engine) -> None:
    condition = compile_one("amount > limit", engine, field="if")
    with pytest.raises(
        StepError, match="must return true or false, but returned nothing"
    ) as raised:
        condition.is_true(a_document({"amount": 5}), Names())
    assert raised.value.error_class is ErrorClass.DATA


@pytest.mark.parametrize("value", ["yes", 1, [True], None])
def test_a_truthy_value_is_not_a_valid_condition(engine: Engine, value: Any) -> None:
    with pytest.raises(StepError, match="must return true or false"):
        compile_one("flag", engine, field="if").is_true(a_document({"flag": value}), Names())


def test_and_stops_before_what_its_left_side_excludes(engine: Engine) -> None:
    condition = compile_one('delay != "NA" and $number(delay) > 15', engine)
    holds = [condition.is_true(a_document({"delay": d}), Names()) for d in ("NA", "16", "15")]
    assert holds == [False, True, False]


def test_na_where_a_number_is_needed_names_field_expression_and_value(engine: Engine) -> None:
    fields = compile_many({"flight": "flight", "minutes": "$number(delay)"}, engine, field="to")
    with pytest.raises(StepError) as raised:
        fields.values(a_document({"flight": "UA1", "delay": "NA"}), Names())
    assert raised.value.error_class is ErrorClass.DATA
    assert raised.value.facts["field"] == "to.minutes"
    assert "$number(delay)" in raised.value.message
    assert "NA" in raised.value.message


def test_eval_is_refused_when_the_process_is_made(engine: Engine) -> None:
    for source in ('$eval("1")', "$map([1], $eval)", "a.($e := $eval; $e(b))", "$ ~> $eval"):
        with pytest.raises(ExpressionError, match="eval is not allowed"):
            engine.compile(source)


def test_a_name_that_nobody_binds_is_refused_with_its_place(engine: Engine) -> None:
    with pytest.raises(ExpressionError, match=r"unknown variable or function \$trigegr") as raised:
        compile_one("1 + $trigegr.file", engine)
    assert raised.value.position == 4
    assert "$trigger" in raised.value.hint


def test_bound_names_are_seen_and_unbound_ones_are_nothing(engine: Engine) -> None:
    names = Names(trigger={"file": "a.csv"}, environment={"name": "dev", "values": {"site": "A"}})
    both = "$trigger.file & $environment.values.site"
    assert evaluate(engine, both, {}, names) == "a.csvA"
    assert evaluate(engine, "$parent", {}, names) is NOTHING


def test_properties_are_those_of_the_document(engine: Engine) -> None:
    expression = compile_one("$properties.region", engine)
    assert expression.value(a_document({}, region="EU"), Names()) == "EU"


def test_time_and_chance_repeat_with_instant_and_seed(engine: Engine) -> None:
    first = Names(now_ms=1_700_000_000_000, seed=7)
    source = "{'at': $now(), 'ms': $millis(), 'chance': $random()}"
    once, again = evaluate(engine, source, {}, first), evaluate(engine, source, {}, first)
    assert once == again
    assert (once["at"], once["ms"]) == ("2023-11-14T22:13:20.000Z", 1_700_000_000_000)
    assert evaluate(engine, source, {}, Names(seed=8))["chance"] != once["chance"]


@pytest.mark.parametrize("text", ["12.50", "0.1000000000000000000", "1234567890123450000", "1e3"])
def test_a_number_that_keeps_its_digits_is_one(engine: Engine, text: str) -> None:
    value = {"n": text, "other": "1234567890123456789"}
    assert evaluate(engine, "$number(n) = $number(n) + 0", value) is True
    assert evaluate(engine, "$number(gone)", value) is NOTHING


def test_no_name_holds_a_secret_or_an_address() -> None:
    environment = Environment("prod", {"site": "A"}, {"crm": {"credential": "env:CRM_TOKEN"}})
    assert environment.expression_value == {"name": "prod", "values": {"site": "A"}}
    assert set(BOUND) == {field.name for field in fields(Names)} - {
        "now_ms",
        "seed",
        "shared",
        "warn",
        "parent_types",
    } | {
        "variables",
        "properties",
    }


def test_bytes_are_seen_as_base64(engine: Engine) -> None:
    assert evaluate(engine, "$", {"body": b"\x00\xff"}) == {"body": "AP8="}


@pytest.mark.parametrize("source", ["$serialize($)", "$keys($)", "$string(line)"])
def test_fields_have_the_order_that_they_have_behind_a_checkpoint(
    engine: Engine, source: str
) -> None:
    made = {"number": "7", "line": {"pieces": 2, "article": "A"}}
    read_back = decode_value(encode_value(made, in_order=True))
    assert evaluate(engine, source, made) == evaluate(engine, source, read_back)


def test_fields_that_yield_nothing_are_left_out_and_order_is_kept(engine: Engine) -> None:
    fields = compile_many({"b": "x", "gone": "nothing", "a": "null"}, engine)
    found = fields.values(a_document({"x": 1}), Names())
    assert list(found.items()) == [("b", 1), ("a", None)]


def test_a_name_with_brackets_is_always_a_list(engine: Engine) -> None:
    fields = compile_many({"one[]": "x", "none[]": "y", "many[]": "[x, x]"}, engine)
    found = fields.values(a_document({"x": 1}), Names())
    assert found == {"one": [1], "none": [], "many": [1, 1]}


def test_fields_inside_of_a_field_give_an_object_alone_and_together(engine: Engine) -> None:
    parts = {"a": compile_one("x", engine), "b[]": compile_one("y", engine)}
    inside = nested(parts, engine, field="to.in")
    whole = Expressions({"in": inside, "x": compile_one("x", engine)})
    assert whole.values(a_document({"x": 1}), Names()) == {"in": {"a": 1, "b": []}, "x": 1}
    assert whole.values(a_document([{"x": 1}]), Names()) == {"in": {"a": 1, "b": []}, "x": 1}


def test_fields_over_a_list_are_what_each_expression_gives_alone(engine: Engine) -> None:
    fields = compile_many({"all": "x", "first": "$[0].x"}, engine)
    found = fields.values(a_document([{"x": 1}, {"x": 2}]), Names())
    assert found == {"all": [1, 2], "first": 1}


@pytest.mark.parametrize("value", ["", None, {"a": 1}, [1], 1.5])
def test_a_key_is_a_text_or_whole_number(engine: Engine, value: Any) -> None:
    key = compile_one("key", engine, field="by")
    assert key.text(a_document({"key": "N1"}), Names()) == "N1"
    assert key.text(a_document({"key": 7}), Names()) == "7"
    with pytest.raises(StepError, match="by: key must return a non-empty string"):
        key.text(a_document({"key": value}), Names())


def test_functions_of_one_expression_may_call_each_other(engine: Engine) -> None:
    source = """(
        $even := function($n) { $n = 0 ? true : $odd($n - 1) };
        $odd := function($n) { $n = 0 ? false : $even($n - 1) };
        $even(n)
    )"""
    assert evaluate(engine, source, {"n": 4}) is True


def test_partial_applications_can_be_chained(engine: Engine) -> None:
    source = '($domain := $substringAfter(?, "@") ~> $substringBefore(?, "."); $domain(mail))'
    assert evaluate(engine, source, {"mail": "ada@example.com"}) == "example"


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("$number(id)", 2**53 + 1),
        ("$number(id) = 9007199254740992", False),
        ("$number('0.12345678901234567890')", "0.12345678901234567890"),
        ("id ~> $number", 2**53 + 1),
        ("['1', id].$number()", [1, 2**53 + 1]),
        ("$number($properties.id)", 2**53 + 1),
        ("n * 10", (2**53 - 1) * 10),
        ("{'a': [n + n + n]}", {"a": [(2**53 - 1) * 3]}),
        ("1 + 9007199254740993", 2**53 + 2),
    ],
)
def test_no_digit_gets_lost(engine: Engine, source: str, expected: Any) -> None:
    document = a_document({"id": "9007199254740993", "n": 2**53 - 1}, id="9007199254740993")
    assert compile_one(source, engine).value(document, Names()) == expected


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("orders.[id, 10].$sum($)", [11, 12]),
        ("orders#$i.[$i, id]", [[0, 1], [1, 2]]),
        ("orders.lines[0].(%.id & sku)", ["1a", "2c"]),
        ("orders.lines.%#$i.(id + $i)", [1, 1, 2]),
        ("orders[4 / 3].id", 2),
        (f"orders[{'9' * 400}]", NOTHING),
        ("(orders[0].id)[]", [1]),
    ],
)
def test_lists_positions_and_parents_in_a_path(engine: Engine, source: str, expected: Any) -> None:
    orders = [{"id": 1, "lines": [{"sku": "a"}, {"sku": "b"}]}, {"id": 2, "lines": [{"sku": "c"}]}]
    assert evaluate(engine, source, {"orders": orders}) == expected
