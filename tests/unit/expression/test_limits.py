"""The limits on time, steps, depth and size hold, also inside a single function."""

import itertools
import tracemalloc
from typing import Any

import pytest

from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import budget
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.unit.expression.outcomes import ENGINE

DOUBLED_LIST = f"$x := [1]; {'$x := [[$x], [$x]]; ' * 60}"
DOUBLED_OBJECT = "$x := {'a': 1}; " + "$x := {'a': $x, 'b': $x}; " * 60
LONG_TEXTS = "$a := $pad('', 4000000); $b := $pad('', 4000000); $n := [1..10000];"
WIDE_OBJECTS = "$o := $merge([1..1000].{$string($): 1}); $l := [1..30000].$o;"


def limit_error(source: str, value: Any = None, **limits: int) -> StepError:
    engine = create_engine("test", Limits(**{"expression_ms_max": 60_000} | limits))
    with pytest.raises(StepError) as raised:
        compile_one(source, engine, field="if").of(value, {}, Names())
    assert raised.value.error_class is ErrorClass.LIMIT, raised.value.message
    assert raised.value.facts["field"] == "if"
    return raised.value


@pytest.mark.parametrize(
    "source",
    [
        "$contains($pad('!', -60, 'a'), /^(a|aa)+$/)",
        "$replace($pad('!', -60, 'a'), /^(a|aa)+$/, '')",
        "$split($pad('', 300000, 'a'), /(a|aa)+b/)",
        "($f := function($x) { $f($x) }; $f(1))",
        "$count([1..100000].$count([1..100000]))",
        "$sort($shuffle([1..100000]), function($a, $b) { $a > $b })",
        "($a := [1..100000]; $a[$ in $a])",
        "($a := [1..100000]; $a.$sum($a))",
        "($a := [1..100000]; $a[$a])",
        f"({LONG_TEXTS} $n.$a = $n.$b)",
        f"({LONG_TEXTS} $c := $a & 'x'; ($b & 'y') in $n.$c)",
        f"({LONG_TEXTS} $count($sort($n.($ % 3 = 0 ? $a : $b))))",
        f"({LONG_TEXTS} $count($distinct($n.($ % 3 = 0 ? $a : $b))))",
        f"({LONG_TEXTS} $n.$length($uppercase($a)))",
        *(f"({WIDE_OBJECTS} $count(${name}($l)))" for name in ("merge", "keys", "spread", "clone")),
        *(
            f"({doubled} $y := $x; {use})"
            for doubled in (DOUBLED_LIST, DOUBLED_OBJECT)
            for use in (
                *("$x = $y", "$x in [[$y], $y]", "$string($x)", "$serialize($x)", "$clone($x)"),
                *("$x & ''", "$count($x.**)", "$distinct([[$x], 1])", "$x ~> |$|{}|", "$x"),
            )
        ),
        *(f"({DOUBLED_LIST} {use})" for use in ("$x.a", "$x.*", "$keys($x)", "$lookup($x, 'a')")),
    ],
    ids=lambda source: source[-40:],
)
def test_the_time_limit_interrupts(source: str) -> None:
    unlimited = {"expression_steps_max": 10**12, "expression_result_bytes_max": 10**15}
    error = limit_error(source, expression_ms_max=40, expression_items_max=10**9, **unlimited)
    assert "expression_ms_max" in error.message
    assert error.error_code == "expression_timeout"


def test_only_processor_time_counts(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = itertools.count(step=3_600)
    monkeypatch.setattr(budget, "monotonic", lambda: next(clock))
    assert compile_one("$sum([1..1000].($ * 2))", ENGINE).of({}, {}, Names()) == 1_001_000


@pytest.mark.parametrize(
    "source",
    [
        "($f := function($x) { $f($x) }; $f(1))",
        "($f := function($x) { $x > 0 ? $g($x) }; $g := function($x) { $f($x) }; $f(1))",
        "[1..100].([1..100]).($ + 1)",
        "$reduce([1..5000], function($a, $b) { $a + $b })",
        "$match($pad('', 5000), /./)",
        """($m := function($s) { {'match': '', 'start': 0, 'end': 0, 'groups': [], 'next': $m} };
        $split('a', $m))""",
    ],
)
def test_the_step_limit_interrupts(source: str) -> None:
    error = limit_error(source, expression_steps_max=1_000)
    assert "expression_steps_max" in error.message
    assert error.error_code == "expression_timeout"


@pytest.mark.parametrize(
    "source",
    [
        "($f := function($x) { $f($x) + 1 }; $f(1))",
        "($f := function($x) { $map([$x], $f) }; $f(1))",
        "($f := function($x) { [1].(1 + $f($x)) }; $f(1))",
        "$reduce([1..5000], function($f, $n) { $f ~> $abs }, $abs)(1)",
        *(
            f"($x := $reduce([1..5000], function($a, $b) {{ {{'a': $a}} }}); {use})"
            for use in ("$x", "$string($x)", "$clone($x)", "$x = $x", "$distinct([$x])")
        ),
    ],
)
def test_the_depth_limit_interrupts(source: str) -> None:
    assert "expression_depth_max" in limit_error(source).message


def test_recursion_works_up_to_the_depth_limit_and_a_tail_call_needs_no_depth() -> None:
    for body, depth in (("1 + $f($n - 1)", 190), ("$sum([$n].(1 + $f($ - 1)))", 100)):
        source = f"($f := function($n) {{ $n = 0 ? 0 : {body} }}; $f({depth}))"
        assert compile_one(source, ENGINE).of({}, {}, Names()) == depth
    loop = "($f := function($n) { $n = 0 ? 'done' : $f($n - 1) }; $f(5000))"
    assert compile_one(loop, ENGINE).of({}, {}, Names()) == "done"


def test_a_very_deep_document_fails_without_a_crash() -> None:
    deep: Any = 1
    for _ in range(5_000):
        deep = [deep]
    assert "expression_depth_max" in limit_error("deep", {"deep": deep}).message


@pytest.mark.parametrize(
    "source",
    [
        "$pad('', 1e15)",
        "$pad('a', -1e300, 'xy')",
        "$replace($pad('', 90000), ' ', $pad('', 90000))",
        "$replace($pad('', 90000), / /, $pad('', 90000))",
        "$replace($pad('', 90000), / +/, $pad('', 90000, '$0'))",
        "$replace($pad('', 90000), /^(?=( +)) /, $pad('', 90000, '$1'))",
        "($a := $pad('', 90000); $join([1..900].$a))",
        "$join([1..900].('a'), $pad('', 90000))",
        "$reduce([1..60], function($a, $b) { $a & $a }, 'x')",
        "$reduce([1..200], function($a, $b) { $base64encode($a) }, 'x')",
        "$reduce([1..60], function($a, $b) { $string([$a]) }, '\"')",
        f"($x := 'x'; {'$x := $x & $x; ' * 60} $x)",
        "($a := $pad('', 90000); [1..900].$a)",
        "($a := $pad('', 90000); $string([1..900].$a))",
        f"({DOUBLED_LIST} $x)",
        f"({DOUBLED_OBJECT} $x)",
        f"($a := [1..900]; $zip({', '.join(['$a'] * 900)}))",
        "[1..1e15]",
        "[1..900, 1..900]",
        "[1..90].([1..900])",
        "[1..90]@$a.([1..900])@$b.$a",
        "$split($pad('', 90000), '')",
        "$split($pad('', 90000), ' ')",
        "$reduce([1..60], function($a, $b) { $append($a, $a) }, [1])",
        f"($x := [1]; {'$x := [$x, $x]; ' * 60} $x)",
    ],
    ids=lambda source: source[-40:],
)
def test_a_large_value_is_refused_before_it_takes_its_memory(source: str) -> None:
    tracemalloc.start()
    try:
        error = limit_error(source, expression_result_bytes_max=100_000, expression_items_max=1_000)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert "expression_result_bytes_max" in error.message or "expression_items_max" in error.message
    assert peak < 20_000_000


@pytest.mark.parametrize(
    "source",
    [
        "$power(7, 9000)",
        "$power(2, 1e15)",
        "$power('1e999', 1e300)",
        "$sqrt('1e999')",
        "$reduce([1..60], function($a, $b) { $a * $a }, 3)",
        "$reduce([1..60], function($a, $b) { $mul($a, $a) }, 1.1)",
        "$number($pad('', 500, '9'))",
        "$floor(wide)",
        "wide + 1",
        "$div(wide, 7, 2)",
        f"$floor({' * '.join(['wide'] * 200)})",
        f"$div({' * '.join(['long'] * 230)}, 3, 2)",
    ],
    ids=lambda source: source[:40],
)
def test_the_digit_limit_interrupts(source: str) -> None:
    error = limit_error(source, {"wide": "9" * 1_900, "long": 2**63 - 1})
    assert "expression_digits_max" in error.message


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (" + ".join(["a"] * 200), 200),
        (" * ".join(["a / 3 * 3"] * 66), 1),
        (" & ".join(["a"] * 200), "1" * 200),
        (" and ".join(["a = 1"] * 200), True),
        (" ?? ".join(["gone"] * 200) + " ?? a", 1),
        ("".join(f"a = {n} ? {n} : " for n in range(200, 0, -1)) + "0", 1),
        ("a" + " ~> $abs" * 100, 1),
        ("a" + "[0]" * 80, 1),
        ("a" + ".$" * 80, 1),
        ("-" * 200 + "a", 1),
        ("(" * 100 + "a" + ")" * 100, 1),
        ("$abs(" * 100 + "a" + ")" * 100, 1),
        (f"$count([{', '.join(['a'] * 3_000)}])", 3_000),
    ],
    ids=lambda value: str(value)[:20],
)
def test_a_long_chain_has_its_result(source: str, expected: Any) -> None:
    assert compile_one(source, ENGINE).of({"a": 1}, {}, Names()) == expected


@pytest.mark.parametrize(
    "source",
    ["1" * 40_000, "(" * 5_000 + "1" + ")" * 5_000, "a" + ".a" * 5_000, "-" * 5_000 + "1"],
    ids=lambda source: source[:5],
)
def test_an_expression_that_is_too_long_or_too_deep_does_not_compile(source: str) -> None:
    with pytest.raises(ExpressionError) as raised:
        ENGINE.compile(source)
    assert raised.value.limit


@pytest.mark.parametrize("source", ["$distinct(list)", "$distinct(list.k)", "$keys(object)"])
def test_large_inputs_need_no_quadratic_time(source: str) -> None:
    names = [f"k{number}" for number in range(50_000)]
    document = {"list": [{"k": name} for name in names * 2], "object": dict.fromkeys(names, 1)}
    engine = create_engine("test", Limits(expression_ms_max=10_000))
    assert compile_one(f"$count({source})", engine).of(document, {}, Names()) == 50_000
