"""User functions are packaged with their callers, and errors give the file and line."""

from dataclasses import replace
from typing import Any

import pytest

from molecule.component.contract import Emit, StepContext
from molecule.definition.package import build, open_package
from molecule.definition.resources.build_results import BuildResult
from molecule.expression.custom_function import Function
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from tests.unit.definition.builders import REGISTRY, format_findings

GROSS = b"""/* price with tax */
function($net, $country) {
  $round_half_up($mul($net, $tax($country)), 2)
}
"""
TAX = b'function($country) { $country = "DE" ? "1.19" : "1.20" }'


def built(to: str, registry=REGISTRY, **functions: bytes) -> BuildResult:
    process = f"""
molecule: 2
process: prices
owner: ops
trigger: {{type: manual}}
steps:
  - {{id: shape, type: map, to: '{to}'}}
"""
    files = {f"functions/{name}.jsonata": text for name, text in functions.items()}
    files |= {
        "processes/prices.yaml": process.encode(),
        "environments/dev.yaml": b"environment: dev\n",
    }
    return build(files, "dev", registry)


def mapped(made: BuildResult, value: Any, registry=REGISTRY) -> Any:
    """The value that the opened package's step makes."""
    assert format_findings(made.findings) == []
    process = open_package(made.versions[0].package, made.environment_settings, registry)
    step = process.definition.steps[0]
    found = step.component.process(
        Document(DocumentId("0"), value), StepContext(step.path, Names())
    )
    assert isinstance(found, Emit)
    return found.document.value


def test_a_function_and_what_it_calls_travel_with_the_version() -> None:
    made = built("$gross(price, country)", gross=GROSS, tax=TAX, other=b"function($a) { $a }")
    assert b"functions/other" not in made.versions[0].package
    assert mapped(made, {"price": "9.99", "country": "DE"}) == "11.89"


def test_a_function_that_changes_gives_another_version_and_an_unused_one_does_not() -> None:
    first = built("$gross(price, country)", gross=GROSS, tax=TAX).versions[0].version
    changed = TAX.replace(b"1.20", b"1.21")
    assert built("$gross(price, country)", gross=GROSS, tax=changed).versions[0].version != first
    unused = built("$gross(price, country)", gross=GROSS, tax=TAX, more=b"function() { 1 }")
    assert unused.versions[0].version == first


@pytest.mark.parametrize(
    ("name", "text", "fault"),
    [
        (
            "gross",
            b"1 + 1",
            "functions/gross.jsonata:1:1 the file must contain exactly one function",
        ),
        (
            "gross",
            b"function($a) { $a }(1)",
            "functions/gross.jsonata:1:1 the file must contain exactly one function",
        ),
        ("gross", b"function($a) {\n  $a +\n}", "functions/gross.jsonata:3:1 "),
        (
            "gross",
            b"function($a) {\n  $a + $b\n}",
            "functions/gross.jsonata:2:8 unknown variable or function",
        ),
        ("gross", b"function($a) {\n  $add($a)\n}", "functions/gross.jsonata:2:3 $add takes 2"),
        (
            "gross",
            b"function($a) {\n  $eval($a)\n}",
            "functions/gross.jsonata:2:3 $eval is not allowed",
        ),
        ("gross", b"function($a, $a) { $a }", "two parameters with the same name"),
        (
            "gross",
            b"function($a) { '\xff' }",
            "functions/gross.jsonata:1:1 the file is not valid UTF-8",
        ),
        ("sum", b"function($a) { $a }", "functions/sum.jsonata:1:1 $sum is already a built-in"),
        ("trigger", b"function($a) { $a }", "$trigger is already a built-in"),
        ("add", b"function($a) { $a }", "$add is already a built-in"),
        ("to-net", b"function($a) { $a }", "$to-net is not a valid function name"),
    ],
)
def test_a_fault_of_a_function_is_told_with_its_place(name: str, text: bytes, fault: str) -> None:
    made = built("1", **{name: text})
    assert made.versions == ()
    assert fault in "\n".join(format_findings(made.findings))


def test_a_faulty_function_is_told_once_and_not_by_who_calls_it() -> None:
    made = built("$gross(price)", gross=b"1", more=b"function($a) { $gross($a) }")
    assert [finding.file for finding in made.findings] == ["functions/gross.jsonata"]


def test_a_call_with_the_wrong_number_of_arguments_is_told_where_it_stands() -> None:
    found = format_findings(built("$gross(price)", gross=GROSS, tax=TAX).findings)
    assert found == ["processes/prices.yaml:7:33 steps[0].to: $gross takes 2 arguments, but got 1"]


def test_an_error_inside_names_the_function_its_file_and_its_line() -> None:
    made = built("$gross(price, country)", gross=GROSS, tax=TAX)
    with pytest.raises(StepError, match=r"to: \$mul: argument 1 must be"):
        mapped(made, {"price": "free"})
    made = built("$half(price)", half=b"function($a) {\n  $a / 2\n}")
    with pytest.raises(StepError, match=r"in \$half \(functions/half.jsonata:2\) in \$half"):
        mapped(made, {"price": "free"})


def test_a_function_that_only_a_called_process_uses_travels_too() -> None:
    files = {
        "functions/gross.jsonata": GROSS,
        "functions/tax.jsonata": TAX,
        "environments/dev.yaml": b"environment: dev\n",
        "processes/inner.yaml": b"molecule: 2\nprocess: inner\nowner: ops\n"
        b"trigger: {type: called}\nsteps: [{id: a, type: map, to: '$gross(price, country)'}]\n",
        "processes/outer.yaml": b"molecule: 2\nprocess: outer\nowner: ops\n"
        b"trigger: {type: manual}\nsteps: [{id: a, type: call, process: inner}]\n",
    }
    made = build(files, "dev", REGISTRY)
    assert format_findings(made.findings) == []
    assert open_package(made.versions[0].package, made.environment_settings, REGISTRY)


def test_a_version_keeps_its_function_when_a_later_release_takes_the_name() -> None:
    made = built("$twice(price)", twice=b"function($a) { $a * 2 }")
    newer = [Function("twice", 1, 1, source="function($a) { 0 }")]
    later = replace(REGISTRY, expressions=REGISTRY.expressions.with_functions(newer))
    assert mapped(made, {"price": 4}, later) == 8
    assert "$twice is already a built-in" in str(
        built("1", later, twice=b"function() { 1 }").findings
    )


def test_functions_may_call_each_other_and_see_the_bound_names() -> None:
    even = b"function($n) { $n = 0 ? true : $odd($n - 1) }"
    odd = b"function($n) { $n = 0 ? $exists($trigger) : $even($n - 1) }"
    made = built("[$even(4), $even(3)]", even=even, odd=odd)
    assert mapped(made, {}) == [True, False]


@pytest.mark.parametrize(
    "text", [b"function($n) { $again($n) }", b"function($n) { 1 + $again($n + 1) }"]
)
def test_a_function_that_calls_itself_for_ever_is_stopped(text: bytes) -> None:
    with pytest.raises(StepError) as raised:
        mapped(built("$again(1)", again=text), {})
    assert raised.value.error_class is ErrorClass.LIMIT
