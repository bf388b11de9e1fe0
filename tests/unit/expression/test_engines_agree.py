"""The two engines are each other's oracle on the language that processes use."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.config import Limits
from molecule.expression.custom_function import Function
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId

FAST, SLOW = create_engine("jlens", Limits()), create_engine("jsonata-python", Limits())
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
    "$sum(lines.n)", "$count(lines)", "$count(missing)", "$max(lines.n)", "$average(lines.n)",
    "qty * price", "qty / 2", "qty % 2", "-qty", "qty + missing", "price > 10 and flag",
    "missing = 1", "note = null", "'a' & 1 & true & null", "order & missing",
    "$uppercase(address.city)", "$substring(text, 4, 5)", "$length(text)", "$split(text, ' ')",
    "$join(lines.sku, '-')", "$contains(text, 'fox')", "$replace(text, 'quick', 'slow')",
    "$number('12.50')", "$string(price)", "$boolean(lines)", "$not(flag)", "$exists(note)",
    "$keys(address)", "$merge([address, {'zip': 1}])", "$sort(lines.n)", "$reverse([1, 2, 3])",
    "lines^(>n).sku", "lines^(sku)[0]", "$map(lines, function($l){$l.n * 2})",
    "$filter(lines, function($l){$l.n > 1}).sku", "$reduce(lines.n, function($a, $b){$a + $b})",
    "flag ? 'yes' : 'no'", "missing ? 'yes' : 'no'", "{'a': qty, 'b': missing, 'c': note}",
    "lines{sku: n}", "[1..5]", "[qty, missing, note]", "$round(2.5)", "$floor(price)",
    "$formatNumber(1234.5, '#,##0.00')", "$toMillis('2013-01-01T10:00:00Z')",
    "$fromMillis(1357034400000)", "address.*", "**.sku", "$type(note)", "$type(missing)",
    "lines.(sku & '/' & n)", "($x := qty; $y := $x + 1; $x * $y)", "$lookup(address, 'zip')",
    "'' & card", "$string(card)", "$string(card * 1.0)", "$string([card, -card])", "'' & -0.5",
    "$distinct([1, 2, 1])", "qty in [1, 2, 3]", "order ~> $lowercase", "$spread(address)",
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
    "$parent = {}", "$parent.missing = $parent.gone", "$parent.(qty * price)", "$parent.[qty, x]",
    "$parent.{'q': qty}", "$parent[qty = 3].order", "$parent[flag].n", "$lookup($parent, 'qty')",
    "$lookup($parent, 'q' & 'ty')", "$parent ~> $lookup('order')", "($p := $parent; $p.qty)",
    "$map([1, 2], function($n) { $parent.qty * $n })", "$merge([$parent.address, {'a': 1}])",
    "(function($x) { $x.address.city })($parent)", "$string($parent.lines.n)", "$parent.address.*",
    "$sift($parent, function($v) { $v = 3 })", "$parent.lines.tags", "$parent.lines^(>n)[0].sku",
    "$number($parent.address.zip) + $parent.qty", "$parent.address.zip & $serialize($parent.lines)",
    "$parent.$sum(lines.n)", "$not($parent.flag)", "$parent.lines{sku: n}", "$parent.note = null",
)  # fmt: skip
"""What is read of a name that has more."""


def a_document(value: Any) -> Document:
    return Document(DocumentId("0"), value)


@pytest.mark.parametrize("source", CASES)
def test_both_engines_give_the_same(source: str) -> None:
    document = a_document(ORDER)
    fast = compile_one(source, FAST).value(document, Names())
    slow = compile_one(source, SLOW).value(document, Names())
    assert fast == slow


@pytest.mark.parametrize("source", ABOVE)
@pytest.mark.parametrize("parent", [ORDER, [ORDER, ORDER], {}], ids=["one", "list", "empty"])
def test_engines_agree_on_expressions_that_read_parent(source: str, parent: Any) -> None:
    found = []
    for engine in (FAST, SLOW):
        try:
            expression = compile_one(source, engine)
            found.append(expression.value(a_document({"sku": "y"}), Names(parent=parent)))
        except StepError as error:
            found.append(error.error_class)
    assert found[0] == found[1]


def test_a_part_of_a_large_document_costs_no_more_than_what_it_reads_of_that() -> None:
    program = FAST.compile("$parent.number & $trigger.file.name & $properties")
    assert program.names == ("parent", "properties", "trigger")
    assert program.fields == {"parent": {"number"}, "trigger": {"file"}}


@pytest.mark.parametrize("name", ["jlens", "jsonata-python"])
@pytest.mark.parametrize("value", [ORDER, [ORDER, ORDER], [ORDER]], ids=["one", "two", "list"])
def test_functions_that_stand_before_an_expression_change_nothing_of_it(
    name: str, value: Any
) -> None:
    seven = Function("seven", 0, 0, source="function() { 7 }")
    engine = create_engine(name, Limits()).with_functions([seven])
    for source in CASES:
        found = []
        for text in (source, f"$seven() = 7 ? ({source}\n)"):
            try:
                found.append(compile_one(text, engine).value(a_document(value), Names()))
            except StepError as error:
                found.append(error.facts["jsonata_code"])
        assert found[0] == found[1], source


@pytest.mark.parametrize("source", FAILING)
def test_both_engines_refuse_with_the_same_class(source: str) -> None:
    classes = []
    for engine in (FAST, SLOW):
        with pytest.raises(StepError) as raised:
            compile_one(source, engine).value(a_document(ORDER), Names())
        classes.append(raised.value.error_class)
    assert classes[0] is classes[1]


@given(
    st.recursive(
        st.none() | st.booleans() | st.integers(-(2**53) + 1, 2**53 - 1) | st.text(max_size=8),
        lambda inner: (
            st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=4), inner, max_size=4)
        ),
        max_leaves=12,
    )
)
def test_a_document_passes_both_engines_unchanged(value: Any) -> None:
    boxed = {"value": value}
    assert compile_one("$", FAST).value(a_document(boxed), Names()) == boxed
    assert compile_one("$", SLOW).value(a_document(boxed), Names()) == boxed
