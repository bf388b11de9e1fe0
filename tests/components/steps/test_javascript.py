"""JavaScript in `script`: its values, its errors and its limits."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from molecule.config import Limits
from molecule.expression.names import Names
from molecule.expression.script_function import ScriptError
from molecule.model.codec import lossless_json
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.steps.transform.javascript_sandbox import JavaScript
from tests.components.builders import a_context, a_document, a_step
from tests.tidy.source import ROOT

QUICK = Limits(script_ms_max=100)
SMALL = Limits(script_ms_max=20_000, script_memory_bytes_max=4_000_000)


def gives(code, value=None, names=None, **properties):
    step = a_step(f"type: script\nlanguage: javascript\ncode: {json.dumps(code)}\n").component
    return step.process(a_document(value, **properties), a_context(names)).document.value


def run(script, value=0):
    return json.loads(script.run(json.dumps([value]), now_ms=0, seed=0))


def test_the_example_of_the_reference_runs():
    page = (ROOT / "docs/reference/expressions.md").read_text()
    step = a_step(page.partition("```yaml\n- id: count\n")[2].partition("```")[0]).component
    order = a_document({"lines": [{"qty": 2}, {"qty": 3}]})
    assert step.process(order, a_context()).document.value["units"] == 5


def test_values_pass_through_with_every_digit():
    text = b'[9007199254740993,-123456789012345678901234567890,0.12345678901234567890123,"\\u0000"]'
    assert lossless_json.dumps(gives("return document", lossless_json.loads(text))) == text
    assert gives("return [document + 1n, properties.to]", 2**60, to="é😀\n") == [2**60 + 1, "é😀\n"]
    assert gives("return JSON.stringify(JSON.parse(document))", str(2**60 + 1)) == str(2**60 + 1)
    assert gives("return document + '!'", "x" * 500_000) == "x" * 500_000 + "!"


@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("let a;\n\nreturn a.b", "line 3: TypeError: cannot read property 'b'"),
        ("\nJSON.parse('{')", "line 2: SyntaxError"),
        ("throw 'no stock'", "code: no stock$"),
        ("throw {why: 1}", '{"why":1}'),
        ("return {n: 2 ** 53 + 1}", "field n is beyond 2"),
        ("return {n: 0 / 0}", "field n is NaN"),
        ("return new Map()", "is a Map"),
        ("return [new Date('x')]", "invalid Date"),
        ("return Promise.resolve(1)", "is a Promise"),
        ("return String.fromCharCode(0xd83d)", "not a valid document"),
        ("console.log(1)", "returned null or undefined"),
    ],
)
def test_a_mistake_fails_the_document(code, message):
    with pytest.raises(StepError, match=message) as raised:
        gives(code)
    assert raised.value.error_class is ErrorClass.DATA


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "limits", "setting"),
    [
        ("for (;;) try { for (;;); } catch {}", QUICK, "script_ms_max"),
        ("/(a+)+$/.test('a'.repeat(60) + 'b')", QUICK, "script_ms_max"),
        ("new Array(4e9).reverse()", QUICK, "script_ms_max"),
        ("for (const a = []; ; ) a.push({})", SMALL, "script_memory_bytes_max"),
        ("'x'.repeat(1e8)", SMALL, "script_memory_bytes_max"),
        ("(function f() { f() })()", SMALL, "script_depth_max"),
    ],
)
def test_a_runaway_script_fails_only_its_document(code, limits, setting):
    script = JavaScript(f"if (document) {{ {code} }} return 7", limits)
    with pytest.raises(ScriptError, match=setting) as raised:
        run(script, 1)
    assert raised.value.is_limit
    assert run(script, 0) == 7


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["null.a", "new Array(4e9).reverse()"])
def test_a_failure_in_a_batch_belongs_to_its_own_call(fault):
    script = JavaScript(f"if (document == 2) {fault}; return document + '\\t'", QUICK)
    script.run_ahead(["[1]", "[2]", "[3]"], now_ms=0, seed=0)
    assert [run(script, 1), run(script, 3)] == ["1\t", "3\t"]
    with pytest.raises(ScriptError):
        run(script, 2)


def test_there_is_no_way_to_do_input_or_output():
    names = "std os require process fetch XMLHttpRequest load setTimeout performance".split()
    assert gives("return document.filter((name) => name in globalThis)", names) == []


def test_calls_and_scripts_share_no_state():
    code = "var n = 0; function f() { seen = (globalThis.seen ?? 0) + 1; return [++n, seen] }"
    function = JavaScript(code, Limits(), "f")
    assert [run(function, 1), run(function, 2)] == [[1, 1], [1, 1]]
    code = "return Math.first ??= document"
    assert [gives(code, "a"), gives(code, "b")] == ["a", "b"]


def test_time_and_randomness_come_from_the_execution():
    code = "return [new Date(), Date.now(), new Date(5) instanceof Date, Math.random()]"
    first, again, other = (gives(code, 1, Names(now_ms=1000, seed=seed)) for seed in (1, 1, 2))
    assert first[:3] == ["1970-01-01T00:00:01.000Z", 1000, True]
    assert first == again != other


def test_a_dead_sandbox_is_replaced_and_threads_get_their_own_results():
    script = JavaScript("return document * 2", SMALL)
    assert run(script, 1) == 2
    for sandbox in script._pool._idle:
        sandbox.process.kill()
    with ThreadPoolExecutor(6) as threads:
        assert list(threads.map(run, [script] * 200, range(200))) == list(range(0, 400, 2))
