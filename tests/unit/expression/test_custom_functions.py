"""Calls of a repository's JSONata and JavaScript functions."""

import pytest

from molecule.boomi.values import FUNCTIONS
from molecule.config import Limits
from molecule.expression.custom_function import Function
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.expression.script_function import ScriptCall
from molecule.steps.transform.javascript_sandbox import JavaScript
from tests.unit.expression.outcomes import assert_batch_agrees, batch_of

SOURCES = FUNCTIONS | {
    "same": "function($x) { $x }",
    "inner": "function($x) { $x.b }",
    "first": "function($x) { $x[0] }",
    "ignore": "function($x) { a }",
    "rare": "function($x) { $x = 1 ? $map([1, 2], function($n) { $n }) : 0 }",
    "down": "function($n) { $n = 1 ? $down($n - 1) : $n }",
}
SCRIPTS = {"echo": "(a) => a", "draw": "(a) => ({z: Math.random(), a: [a, Date.now()]})"}
CALLS = [
    ScriptCall(name, "f.js", JavaScript(f"const {name} = {code}", Limits(), name))
    for name, code in SCRIPTS.items()
]
ENGINE = create_engine("test", Limits()).with_functions(
    [
        *(Function(name, 1, 2, source=text, file="f") for name, text in SOURCES.items()),
        *(Function(call.name, 1, 1, call, file=call.file) for call in CALLS),
    ]
)
NAMES = Names(now_ms=5, seed=2**63)
VALUES = [
    *("12", "", "x", "1234567890123456789", 0, 1, 2.0, 0.1, 2**60, True, None),
    *([], [1], [[1]], [[]], [None], [1, 2], [{"b": 1}], {}),
    *({"c": 1, "b": value} for value in (1, None, [], [1], [[1]], {"b": 2})),
]
ROWS = [*({"a": value} for value in VALUES), {}]


@pytest.mark.parametrize(
    "source",
    [
        *(f"${name}(a)" for name in "same inner first rare down echo draw type".split()),
        *(f"${name}_field(a)" for name in ("text", "number", "boolean")),
        *("$or_default(a, 'd')", "$as_json($).a", "$same(a).b", "$same(a)[0]", "$echo(a).b"),
        *("$same($echo(a))", "{'k': $echo(a)}", "[$same(a)]", "$exists($echo(a))"),
        *("$ignore($number(a))", "a ~> $same()", "$lookup($, 'a')", "$inner($same($).a)"),
        *("a != null", "a = null", "a != ''", "$first($list(a))", "$type($split(a, '-'))"),
        *("$echo(a) + 1", "$echo({'k': $echo(a)})", "$echo(a) > 0 ? $echo(1) : $sum([$echo(2)])"),
        "($x := a & 1; $y := ($x := $x & 2; $x); /* outer */ $x & $y)",
        "($x := a & 1; $echo($x) & $echo($echo(a)))",
        "($properties := a; $properties.b)",
    ],
)
def test_a_batch_gets_the_results_and_errors_of_its_documents(source):
    expression = compile_one(source, ENGINE)
    assert assert_batch_agrees(expression, batch_of(ROWS), NAMES)
    assert assert_batch_agrees(expression, batch_of(ROWS[:-1]), NAMES)


@pytest.mark.parametrize(
    ("source", "expected"),
    [("$down(a)", 0), ("$rare(a)", [1, 2]), ("$echo(a) + 0.1", 1.1), ("$echo([$echo(a)])", [1])],
)
def test_the_result_of_a_call(source, expected):
    result = compile_one(source, ENGINE).over(batch_of([{"a": 1}] * 2), {}, NAMES)
    assert result.values == [expected] * 2
