"""The evaluator agrees with jlens, an independent JSONata, wherever Molecule's rules do too."""

import json
from random import Random
from typing import Any

import jlens
import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.config import Limits
from molecule.expression.custom_function import Function
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.expression.nothing import NOTHING
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from tests.unit.expression import language_cases
from tests.unit.expression.outcomes import seeds

ENGINE = create_engine("test", Limits())
ORDER: dict[str, Any] = {
    "order": "A-7",
    "qty": 3,
    "price": 12.5,
    "lines": [
        {"sku": "x", "n": 2, "tags": ["a", "b"]},
        {"sku": "y", "n": 1, "tags": []},
        {"sku": "z", "n": 5},
    ],
    "note": None,
    "address": {"city": "Köln", "zip": "50667"},
    "flag": True,
    "empty": [],
    "text": "the quick brown fox",
    "card": 4111111111111111,
}
CASES = (
    "order", "missing", "note", "empty", "lines", "lines.sku", "lines[n > 1].sku", "lines[0]",
    "lines[-1].sku", "lines.tags", "lines[sku = 'y'].tags", "lines[].sku", "lines[0].tags[]",
    "$sum(lines.n)", "$count(lines)", "$count(missing)", "$max(lines.n)", "$average([1, 2])",
    "qty * price", "qty / 2", "qty % 2", "-qty", "qty + missing", "price > 10 and flag",
    "missing = 1", "note = null", "'a' & 1 & true", "order & missing",
    "$uppercase(address.city)", "$substring(text, 4, 5)", "$length(text)", "$split(text, ' ')",
    "$join(lines.sku, '-')", "$contains(text, 'fox')", "$replace(text, 'quick', 'slow')",
    "$number('12.50')", "$string(price)", "$boolean(lines)", "$not(flag)", "$exists(text)",
    "$keys(address)", "$merge([address, {'zip': 1}])", "$sort(lines.n)", "$reverse([1, 2, 3])",
    "lines^(>n).sku", "lines^(sku)[0]", "$map(lines, function($l){$l.n * 2})",
    "$filter(lines, function($l){$l.n > 1}).sku", "$reduce(lines.n, function($a, $b){$a + $b})",
    "flag ? 'yes' : 'no'", "missing ? 'yes' : 'no'", "{'a': qty, 'b': missing, 'c': note}",
    "lines{sku: n}", "[1..5]", "[qty, missing, note]", "$round(2.5)", "$floor(price)",
    "$formatNumber(1234.5, '#,##0.00')", "$toMillis('2013-01-01T10:00:00Z')",
    "$fromMillis(1357034400000)", "address.*", "**.sku", "$type(note)", "$type(missing)",
    "lines.(sku & '/' & n)", "($x := qty; $y := $x + 1; $x * $y)", "$lookup(address, 'zip')",
    "$string([card, -card])", "'' & -0.5",
    "$distinct([1, 2, 1])", "qty in [1, 2, 3]", "order ~> $lowercase", "$spread(address)",
    *(
        f"($i := {index}; {path})"
        for index in ("1", "-1", "3", "-4", "1.5", "true", "missing", "[0, 2]", "'a'")
        for path in ("lines[$i].sku", "lines[n < 5].tags[$i]", "order[$i]", "[[1, 2], [3]][$i]")
    ),
)  # fmt: skip
FAILING = (
    "$number('NA')", "$number(text)", "1/0", "'a' * 2", "flag + 1", "'a' < 1", "$sum(text)",
    "$toMillis('soon')", "$substring(1, 2)",
)  # fmt: skip

ABOVE = (
    "$parent.order & '/' & sku", "$parent.lines[sku = $$.sku].n", "$parent.address", "$parent",
    "$exists($parent)", "$exists($parent.missing)", "$parent ? 1 : 2", "$boolean($parent)",
    "($parent.missing; $boolean($parent))", "$parent.missing ? 1 : $parent.qty", "$keys($parent)",
    "$parent.$keys()", "$count($parent.lines)", "$parent.*", "$parent.**.sku", "$type($parent)",
    "$parent = {}", "$parent.(qty * price)", "$parent.[qty, x]",
    "$parent.{'q': qty}", "$parent[qty = 3].order", "$parent[flag].n", "$lookup($parent, 'qty')",
    "$lookup($parent, 'q' & 'ty')", "$parent ~> $lookup('order')", "($p := $parent; $p.qty)",
    "$map([1, 2], function($n) { $parent.qty * $n })", "$merge([$parent.address, {'a': 1}])",
    "(function($x) { $x.address.city })($parent)", "$string($parent.lines.n)", "$parent.address.*",
    "$sift($parent, function($v) { $v = 3 })", "$parent.lines.tags", "$parent.lines^(>n)[0].sku",
    "$number($parent.address.zip) + $parent.qty", "$parent.address.zip & $parent.lines.n",
    "$parent.$sum(lines.n)", "$not($parent.flag ?? 0)", "$parent.lines{sku: n}", "$parent.note",
)  # fmt: skip
"""What is read of a name that has more."""


MIXED = {
    "mixed": [
        1, 1.0, True, "1", None, 0, -0.0, False, [], [1], [[1]], {}, 1e300, 0.1 + 0.2, 0.3,
        {"a": 1, "b": [2]}, {"b": [2], "a": 1}, {"a": True, "b": [2]},
    ] * 2,
    "same": [{"k": 1}] * 3,
    "lists": [[1, 2]] * 3,
    "objects": [{"b": 1, "a": 1}, 5, [{"c": 1}, [{"d": 1}]], {"b": 2, "e": None}, {}, None],
    "one": {"only": None},
}  # fmt: skip


def a_document(value: Any) -> Document:
    return Document(DocumentId("0"), value)


def expected(source: str, value: Any, parent: Any = None) -> Any:
    variables = None if parent is None else {"parent": parent}
    try:
        result = jlens.Expression(source).evaluate_json(json.dumps(value), variables)
    except jlens.JlensError:
        return ErrorClass.DATA
    return NOTHING if result is None else json.loads(result)


def actual(source: str, value: Any, parent: Any = None) -> Any:
    try:
        return compile_one(source, ENGINE).value(a_document(value), Names(parent=parent))
    except StepError as error:
        return error.error_class


@pytest.mark.parametrize("source", CASES)
def test_results_agree(source: str) -> None:
    assert actual(source, ORDER) == expected(source, ORDER) != ErrorClass.DATA


@pytest.mark.parametrize("depth", [1, 2, 3, 4])
def test_generated_expressions_agree(depth: int) -> None:
    results = []
    for random in (Random(f"{depth} {seed}") for seed in seeds(400)):
        source, row = language_cases.a_source(random, depth), language_cases.a_row(random)
        theirs = expected(source, row)
        # No input is null. jlens gives null where a predicate is true for a missing value.
        if "None" not in repr(theirs):
            assert with_kinds(actual(source, row)) == with_kinds(theirs), (source, row)
            results.append(theirs)
    assert sum(one not in (NOTHING, ErrorClass.DATA) for one in results) > 0.6 * len(seeds(400))


def with_kinds(value: Any) -> Any:
    """Return a value in which true differs from 1."""
    if isinstance(value, dict):
        return {name: with_kinds(cell) for name, cell in value.items()}
    if isinstance(value, list):
        return list(map(with_kinds, value))
    return (value,) if isinstance(value, bool) else value


@pytest.mark.parametrize("function", ["distinct", "keys"])
@pytest.mark.parametrize(
    "argument", [*MIXED, "same.k", "mixed.a", "missing", "[]", "{}", "[one]", "[1]", "'a'", "$"]
)
def test_distinct_and_keys_agree_on_mixed_values(function: str, argument: str) -> None:
    source = f"{{'value': ${function}({argument}), 'each': objects.${function}($)}}"
    assert with_kinds(actual(source, MIXED)) == with_kinds(expected(source, MIXED))


@pytest.mark.parametrize("source", ["'' & card", "$string(card)", "$string(card * 1.0)"])
def test_a_number_keeps_the_digits_that_the_reference_rounds(source: str) -> None:
    assert actual(source, ORDER) == "4111111111111111"


@pytest.mark.parametrize("source", ABOVE)
@pytest.mark.parametrize("parent", [ORDER, [ORDER, ORDER], {}], ids=["one", "list", "empty"])
def test_expressions_that_read_parent_agree(source: str, parent: Any) -> None:
    assert actual(source, {"sku": "y"}, parent) == expected(source, {"sku": "y"}, parent)


def test_a_part_of_a_large_document_costs_no_more_than_what_it_reads_of_that() -> None:
    program = ENGINE.compile("$parent.number & $trigger.file.name & $properties")
    assert program.names == ("parent", "properties", "trigger")
    assert program.fields == {"parent": {"number"}, "trigger": {"file"}}


@pytest.mark.parametrize("value", [ORDER, [ORDER, ORDER], [ORDER]], ids=["one", "two", "list"])
def test_functions_that_stand_before_an_expression_change_nothing_of_it(value: Any) -> None:
    seven = Function("seven", 0, 0, source="function() { 7 }")
    engine = ENGINE.with_functions([seven])
    for source in CASES:
        found = []
        for text in (source, f"$seven() = 7 ? ({source}\n)"):
            try:
                found.append(compile_one(text, engine).value(a_document(value), Names()))
            except StepError as error:
                found.append(error.facts["jsonata_code"])
        assert found[0] == found[1], source


@pytest.mark.parametrize("source", FAILING)
def test_a_wrong_value_is_a_data_error(source: str) -> None:
    assert actual(source, ORDER) is ErrorClass.DATA


@given(
    st.recursive(
        st.none() | st.booleans() | st.integers(-(2**53) + 1, 2**53 - 1) | st.text(max_size=8),
        lambda inner: (
            st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=4), inner, max_size=4)
        ),
        max_leaves=12,
    )
)
def test_a_document_passes_the_engine_unchanged(value: Any) -> None:
    boxed = {"value": value}
    assert compile_one("$", ENGINE).value(a_document(boxed), Names()) == boxed
