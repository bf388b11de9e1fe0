"""`functions/NAME.js` is checked, packaged and called like a JSONata function."""

import pytest

from molecule.definition.package import build, contents
from molecule.model.errors import StepError
from molecule.steps.transform import javascript_sandbox
from tests.unit.definition.builders import REGISTRY, format_findings
from tests.unit.definition.resources.test_user_functions import mapped

SHOUT = "const mark = '!';\nfunction shout(text) {\n  return text.toUpperCase() + mark;\n}"


def built(step, **functions):
    files = {f"functions/{name}.js": text for name, text in functions.items()} | {
        "processes/p.yaml": "molecule: 2\nprocess: p\ntrigger: {type: manual}\n"
        f"steps: [{{id: s, {step}}}]",
        "environments/dev.yaml": "environment: dev",
    }
    return build({path: text.encode() for path, text in files.items()}, "dev", REGISTRY)


def test_a_function_is_packaged_with_its_caller():
    result = built("type: map, to: $shout(a)", shout=SHOUT, other="const other = () => 1")
    assert mapped(result, {"a": "hi"}) == "HI!"
    (version,) = result.versions
    assert list(contents(version.package)["files"]) == ["functions/shout.js", "processes/p.yaml"]
    assert version.options.requires == ("javascript",)
    with pytest.raises(StepError, match=r"TypeError.* \(functions/shout.js:3\)"):
        mapped(result, {})


@pytest.mark.parametrize(("language", "extra"), [("python", "script"), ("javascript",) * 2])
def test_a_script_needs_only_the_extra_of_its_language(language, extra):
    result = built(f"type: script, language: {language}, code: return 1")
    assert result.versions[0].options.requires == (extra,)


def test_long_integers_keep_their_digits():
    result = built("type: map, to: $next(n)", next="function next(n) { return BigInt(n) + 1n }")
    assert mapped(result, {"n": 2**60}) == 2**60 + 1


@pytest.mark.parametrize(
    ("source", "finding"),
    [
        ("function f(a) {\n  a b\n}", "functions/f.js:2:1 SyntaxError"),
        ("function g(a) {}", "functions/f.js:1:1 the file must define `function f(...)`"),
        ("function f(a, b) {}", "$f takes 2 arguments, but got 1"),
    ],
)
def test_lint_reports_a_mistake(source, finding):
    (reported,) = format_findings(built("type: map, to: $f(a)", f=source).findings)
    assert finding in reported


def test_only_processes_with_javascript_need_the_extra(monkeypatch):
    monkeypatch.setattr(javascript_sandbox, "find_spec", lambda _: None)
    assert not built("type: map, to: a", shout=SHOUT).findings
    for step in ("type: map, to: $shout(a)", "type: script, language: javascript, code: return 1"):
        (finding,) = built(step, shout=SHOUT).findings
        assert "the `javascript` extra" in finding.what
