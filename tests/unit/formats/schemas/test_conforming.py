"""Values are converted to their shape without loss, or refused with their path."""

import pytest

from molecule.formats.schemas.conforming import Conformer
from molecule.formats.schemas.field_lists import from_data
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.json_schema_writer import to_json_schema
from molecule.model.errors import StepError
from molecule.model.types.exact_number import ExactNumber, SpelledFloat
from molecule.model.types.field_types import unnest

LINE = {"fields": {"sku": {"type": "text", "required": True}, "price": "decimal(6,2)"}}
ORDER = Conformer(from_data({"fields": {"id": "integer", "lines": {"items": LINE}}}), "order")


@pytest.mark.parametrize(
    ("field", "value", "expected"),
    [
        ("text", "00417", "00417"),
        ("text", "", ""),
        ("text", 417.0, "417"),
        ("text", 1e-7, "0.0000001"),
        ("integer", " -007 ", -7),
        ("integer", "3.00", 3),
        ("integer", "", None),
        ("integer", "9" * 30, ExactNumber("9" * 30)),
        ("decimal", "9.90", SpelledFloat("9.90")),
        ("decimal", "1.5E3", 1500),
        ("decimal", "12345678901234567.89", ExactNumber("12345678901234567.89")),
        ("decimal(4,2)", "-19.990", -19.99),
        ("boolean", "FALSE", False),
        ("date", "2024-02-29T00:00:00", "2024-02-29"),
        ("timestamp", "2024-02-29 13:45", "2024-02-29T13:45:00"),
        ("timestamptz", "2024-02-29 13:45:00.5+01", "2024-02-29T13:45:00.5+01:00"),
        ("binary", b"\xff", "/w=="),
        ({"items": "integer"}, "1", [1]),
        ({"type": "integer", "enum": [1, 2]}, "2", 2),
        ({"fields": {"a": {"type": "date", "nullable": False}}}, {"a": ""}, {}),
        ({"fields": {"a": "integer"}, "open": True}, {"b": "1", "a": "1"}, {"a": 1, "b": "1"}),
    ],
)
def test_a_converted_value_is_stable_and_matches_the_json_schema(field, value, expected):
    shape = from_data({"fields": {"x": field}})
    result = Conformer(shape)({"x": value})

    assert (result["x"], type(result["x"])) == (expected, type(expected))
    assert Conformer(shape)(result) == result
    described = Schema(to_json_schema(shape))
    assert described.validation_errors(result) == []
    assert described.conform({"x": value}) == result


@pytest.mark.parametrize(
    ("field", "value", "expected"),
    [
        ("text", ["A-1"], "text"),
        ("varchar(2)", "abc", "at most 2 characters"),
        ("integer", 1.5, "a whole number"),
        ("integer", True, "a whole number"),
        ("integer", "1_000", "a whole number"),
        ("decimal", "1,5", "a number"),
        ("decimal", "NaN", "a number"),
        ({"type": "float", "minimum": 0}, "NaN", "a number"),
        ("decimal(4,2)", 1e-7, "at most 2 decimal places"),
        ("decimal(4,2)", 100, "2 digits before the point"),
        ("date", "2023-02-29", "a date"),
        ("date", "2024-02-29T10:00:00", "a date"),
        ("timestamp", "2024-02-29T10:00:00Z", "without a zone"),
        ("timestamptz", "2024-02-29T10:00:00", "with a zone"),
        ({"type": "integer", "required": True}, "", "a whole number"),
        ({"type": "decimal", "exclusive_minimum": 0}, "0.0", "more than 0"),
        ({"type": "date", "maximum": "2024-01-01"}, "2024-01-02", "at most 2024-01-01"),
        ({"type": "text", "pattern": "^(a+)+$"}, "a" * 60 + "b", "text that matches"),
        ({"items": "text", "min_items": 1}, [], "at least 1 item"),
    ],
)
def test_a_value_that_would_lose_something_is_refused(field, value, expected):
    _, (mismatch,) = Conformer(from_data({"fields": {"x": field}})).attempt({"x": value})

    assert (mismatch.path, mismatch.value) == ("x", value)
    assert expected in mismatch.expected


def test_a_float_need_not_be_finite():
    values = ["NaN", "Infinity", "-Infinity", 1.5]

    assert Conformer(from_data({"items": "float"}))(values) == values


def test_fields_are_ordered_and_typed_and_the_input_is_unchanged():
    order = {"lines": {"price": "9.90", "sku": 7}, "id": "1"}
    result = ORDER(order)

    assert repr(result) == "{'id': 1, 'lines': [{'sku': '7', 'price': 9.90}]}"
    assert unnest(ORDER.types(result)["lines"]) == {"sku": "text", "price": "numeric(6,2)"}
    assert order["lines"] == {"price": "9.90", "sku": 7}


def test_the_error_has_the_path_the_value_and_the_expectation():
    order = {"lines": [{"sku": "A", "price": "n/a"}, {"SKU": "B"}]}
    with pytest.raises(StepError, match=r'lines\[0\].price: expected a number, got "n/a"') as error:
        ORDER(order)

    assert (error.value.error_code, error.value.facts["schema"]) == ("schema_mismatch", "order")
    assert list(map(str, ORDER.attempt(order)[1][1:])) == [
        'lines[1].SKU: expected no field of this name (did you mean sku?), got "B"',
        "lines[1].sku: expected text, got nothing",
    ]


def test_a_recursive_shape_declares_only_the_types_that_a_value_has():
    node = {"fields": {"n": "integer", **dict.fromkeys("abcde", "Node")}}
    conform = Conformer(from_data({"type": "Node", "types": {"Node": node}}))

    assert conform.types(conform({"a": {"n": "1"}})) == {"a": '{"n":"bigint"}'}


def test_a_json_schema_also_applies_the_rules_that_a_shape_lacks():
    options = [
        {"type": "object", "properties": {name: {"type": "integer"}}, "required": [name]}
        for name in ("card", "account")
    ]
    schema = Schema({"oneOf": options})

    assert schema.conform({"card": "1"}) == {"card": 1}
    with pytest.raises(StepError, match="more than one"):
        schema.conform({"card": 1, "account": 2})
