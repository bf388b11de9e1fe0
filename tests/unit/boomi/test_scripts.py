"""Boomi's scripts give the values that their language defines, or become placeholders."""

import json
from xml.etree.ElementTree import fromstring
from xml.sax.saxutils import escape

import pytest

from molecule.boomi.scripts import map_scripts, process_scripts
from molecule.boomi.translation import PathState, Translation, UntranslatableError
from molecule.boomi.values import FUNCTIONS, Values
from molecule.definition.package import build
from tests.unit.boomi import exports as x
from tests.unit.boomi.test_import import check, run_import  # noqa: F401
from tests.unit.definition.builders import REGISTRY
from tests.unit.definition.resources.test_user_functions import mapped

GET = "ExecutionUtil.getDynamicProcessProperty"
SET = "ExecutionUtil.setDynamicProcessProperty"
DDP = "document.dynamic.userdefined"


def new_values(**state):
    return Values(Translation({}, {}), PathState(**state), "Main")


def call(values, code, language="javascript", type_="character"):
    element = fromstring(
        f'<Scripting language="{language}"><ScriptToExecute>{escape(code)}</ScriptToExecute>'
        f'<Input name="a" dataType="{type_}"/><Output name="b"/><Output name="c"/></Scripting>'
    )
    return map_scripts.call(element, {"a": "$as_text(a)"}, values, "Convert")


def loop(body="", store="dataContext.storeStream(is, props)"):
    return (
        "\nfor (int i = 0; i < dataContext.getDataCount(); i++) {\n"
        "def is = dataContext.getStream(i)\ndef props = dataContext.getProperties(i)\n"
        f"{body}\n{store}\n}}\n"
    )


def script(code, language="groovy2"):
    if language == "javascript":
        code = code.replace("def ", "var ").replace("int i", "var i")
    text = f"<script>{escape(code)}</script>"
    return f'<dataprocessscript language="{language}">{text}</dataprocessscript>'


def steps(code, **state):
    return process_scripts.translate(fromstring(script(code)), new_values(**state))[0]


def script_shape(name, to, code, language="groovy2"):
    step = f'<step index="1" processtype="12">{script(code, language)}</step>'
    return x.shape(name, "dataprocess", f"<dataprocess>{step}</dataprocess>", to)


JS, GROOVY, TEXT = "javascript", "groovy2", "character"


@pytest.mark.parametrize(
    ("language", "type_", "code", "given", "expected"),
    [
        (JS, TEXT, "if (a.equals('x')) b = a.length(); else c = 1 // end", "x", ["1"]),
        (JS, TEXT, "var a = a.isEmpty(); b = a; c = '.length()'", None, ["true", ".length()"]),
        (
            JS,
            TEXT,
            r"b = a.replaceAll('(\\d)-', '$1'); c = a.matches('1')",
            "1-2-",
            ["12", "false"],
        ),
        (JS, TEXT, "b = a.isEmpty(); c = a ? 'set' : 'blank'", "0", ["false", "set"]),
        (JS, "integer", "b = a + 1; c = a.intValue()", "007", ["8", "7"]),
        (JS, "integer", "b = a", "9007199254740993", ["9007199254740993"]),
        (JS, "float", "b = a === null; c = 0.1 + 0.2", "", ["true", "0.30000000000000004"]),
        (
            JS,
            "datetime",
            "c = '' + a; a.setDate(32); b = a",
            "20260105 101112.013",
            ["20260201 101112.013", "Mon Jan 05 10:11:12 UTC 2026"],
        ),
        (GROOVY, TEXT, 'b = a.length(); c = "<$a>".toUpperCase()', "é😀%F", ["5", "<É😀%F>"]),
        (GROOVY, TEXT, "b = a.length(); c = a ?: 'none'", "", ["0", "none"]),
        (
            GROOVY,
            TEXT,
            "if (a.endsWith('z')) c = 1\nelse b = a.trim().substring(1)",
            " a  b ",
            ["  b"],
        ),
        (GROOVY, TEXT, "b = a.replaceAll('a.', '_').replace('.', '$')", "ab.ac", ["_$_"]),
        (GROOVY, "integer", "b = 1 + a * 2 + 'x' + 1; c = a - (1 - 2)", "+03", ["7x1", "4"]),
        (GROOVY, "integer", "b = 'is ' + a; c = a != 1", "", ["is null", "true"]),
    ],
)
def test_a_map_script_sets_its_outputs(language, type_, code, given, expected):
    values = new_values()
    step = {"id": "s", "type": "map", "to": call(values, code, language, type_)}
    process = {"molecule": 2, "process": "p", "trigger": {"type": "manual"}, "steps": [step]}
    files = values.translation.files | {
        "functions/as_text.jsonata": FUNCTIONS["as_text"],
        "processes/p.yaml": json.dumps(process),
        "environments/dev.yaml": "environment: dev",
    }
    built = build({path: text.encode() for path, text in files.items()}, "dev", REGISTRY)
    assert mapped(built, {"a": given}) == dict(zip("bc", expected, strict=False))


def test_identical_scripts_share_a_file():
    values = new_values()
    assert call(values, "b = a") == call(values, "b = a\n") != call(values, "c = a")
    assert len(values.translation.files) == 2


@pytest.mark.parametrize(
    ("language", "code", "reason"),
    [
        (JS, "b = java.util.UUID.randomUUID()", "java.util.UUID"),
        (JS, "b = a.getBytes()", "getBytes"),
        (JS, "b = Math.random()", "random"),
        (JS, "for each (b in a) c = b", "SyntaxError"),
        (JS, "b = 1; return 2", "`return` outside"),
        (GROOVY, "b = a.toInteger() / 2", "`/`"),
        (GROOVY, "def b = a", "hides"),
        (GROOVY, "b = a == 1", "comparison"),
        (GROOVY, "b = a\n+ 'x'", "line 2"),
        (GROOVY, "try { b = a.toInteger() } catch (e) { b = 0 }", "can fail"),
        (GROOVY, f"{SET}('n', a, false)", "set a property"),
        (GROOVY, "b = " + "(" * 99, "nesting"),
        (GROOVY, "a = a + a;" * 40, "too long"),
    ],
)
def test_another_map_script_is_a_placeholder_with_its_source(language, code, reason):
    with pytest.raises(UntranslatableError, match=reason) as raised:
        call(new_values(), code, language)
    assert raised.value.source == code


@pytest.mark.parametrize(
    "code",
    [
        "var password =\n 'hunter22'",
        "b = 'https://erp.example.com/a;my_auth=hunter22'",
        "b = 'ftp://shop:hunter22@example.com'",
        "b = 'Basic hunter22'",
        "// password: hunter22",
        f"{SET}('API_KEY', 'hunter22', false)",
    ],
)
def test_a_secret_is_never_written(code):
    with pytest.raises(UntranslatableError, match="secret") as raised:
        call(new_values(), f"{code}\nc = 'shown'")
    assert "hunter22" not in raised.value.source
    assert "shown" in raised.value.source


def test_simple_process_scripts_become_plain_steps():
    assert steps("import java.util.Properties;" + loop()) == []
    assert steps("Thread.sleep(2000)" + loop()) == [{"type": "wait", "for": "2s"}]
    assert steps(loop("ExecutionUtil.getBaseLogger().severe('late')")) == [
        {"type": "log", "message": "late", "level": "error"}
    ]
    assert steps(f"{SET}('last_token', {GET}('token'), false)" + loop()) == [
        {"type": "variable.set", "set": {"last_token": "$variables.token"}}
    ]


@pytest.mark.parametrize(
    "code",
    [
        loop("def text = is.text"),
        loop("dataContext.storeStream(is, props)"),
        loop("i++"),
        loop().replace("i = 0", "i = 1"),
        loop().replace("getStream(i)", "getStream(0)"),
        "def last" + loop(f"println last; last = props.getProperty('{DDP}.a')"),
    ],
)
def test_another_process_script_is_a_placeholder(code):
    with pytest.raises(UntranslatableError) as raised:
        steps(code)
    assert raised.value.source == code.strip()


@pytest.mark.slow
def test_code_outside_the_loop_runs_once_for_all_documents(run_import, check):  # noqa: F811
    once = f"{SET}('runs', ({GET}('runs') ?: '') + 'x' + dataContext.getDataCount(), false)"
    limit = "int most = Math.min(3, dataContext.getDataCount())"
    limit += loop().replace("dataContext.getDataCount()", "most")
    numbering = (
        "void note(String text) { ExecutionUtil.getBaseLogger().info(text) }\n"
        f"int n = {GET}('total') == null ? 10 : Integer.parseInt({GET}('total'))"
        + loop(f"n += i; props.setProperty('{DDP}.n', n as String); if (i == 1) note('second')")
        + f"{SET}('total', String.valueOf(n), false)"
    )
    pause = f"var ms = parseInt({GET}('total')); if (isNaN(ms)) ms = 1; java.lang.Thread.sleep(ms)"
    keep = f"if (props.getProperty('{DDP}.n') !== '11') dataContext.storeStream(is, props)"
    variable = '<p valueType="process"><processparameter processproperty="{}"/></p>'.format
    number = '<p valueType="track"><trackparameter propertyId="dynamicdocument.n"/></p>'
    run_import(
        x.process(
            "main",
            "limit",
            script_shape("limit", "once", limit),
            script_shape("once", "number", once + loop() + once),
            script_shape("number", "pause", numbering),
            script_shape("pause", "keep", pause + loop(), JS),
            script_shape("keep", "show", loop(store=keep), JS),
            x.message("show", "{1} {2} {3}", "done", number, variable("total"), variable("runs")),
            x.RETURN,
        )
    )
    check({"input": ["a", "b", "c", "d"], "expect": {"documents": ["10 13 x3x3", "13 13 x3x3"]}})
