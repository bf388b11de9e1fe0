"""Splitting and joining text and XML, log levels, and `$records`."""

import pytest

from molecule.definition import package
from molecule.model.errors import StepError
from tests.components.builders import REGISTRY, a_context, a_document


def build(step, **files):
    process = f"molecule: 2\nprocess: p\ntrigger: {{type: manual}}\nsteps: [{{id: it, {step}}}]\n"
    files |= {"processes/p.yaml": process, "environments/dev.yaml": "environment: dev"}
    return package.build({name: text.encode() for name, text in files.items()}, "dev", REGISTRY)


def run(step, *values, context=None, **files):
    built = build(step, **files)
    assert not built.findings
    opened = package.open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    component, documents = opened.definition.steps[0].component, list(map(a_document, values))
    if hasattr(component, "process_list"):
        emits = component.process_list(documents, a_context())
    else:
        emits = component.process(documents[0], context or a_context())
    return [emit.document.value for emit in (emits if isinstance(emits, list) else [emits])]


LINES = "type: split, format: lines"
TEXT = "type: combine, format: text"
NESTED = '<r xmlns="urn:a"><h/><o n="1"><l>A</l><t/></o><o n="2"><l>B</l><l>C</l></o><!--x--></r>'


@pytest.mark.parametrize(
    ("step", "values", "expected"),
    [
        (f"{LINES}, size: 2", ["a\r\nb\nc\n"], ["a\nb", "c"]),
        (f"{LINES}, first_line: skip", ["h\na\nb"], ["a", "b"]),
        (f"{LINES}, first_line: repeat", ["h\n"], []),
        (f"{TEXT}, separator: ;", ["ä", {"n": [1]}, None, 2], ['ä;{"n":[1]};;2']),
        (TEXT, ["ä", b"\xff"], [b"\xc3\xa4\xff"]),
        (
            "type: xml.split, element: r/o/l, size: 2",
            [NESTED],
            [
                NESTED.replace("<l>C</l>", ""),
                '<r xmlns="urn:a"><h/><o n="2"><l>C</l></o><!--x--></r>',
            ],
        ),
        (
            "type: xml.combine, element: r/l",
            ["<r/>", "<r><l>A</l><t/></r>", b"<r><l>B</l><l>C</l></r>"],
            ["<r><l>A</l><l>B</l><l>C</l><t/></r>"],
        ),
        ("""type: map, to: '$records($, "csv")'""", ["a,b\n1,2"], [[{"a": "1", "b": "2"}]]),
    ],
)
def test_results(step, values, expected):
    assert run(step, *values) == expected


@pytest.mark.parametrize(
    ("step", "value", "message"),
    [
        ("type: xml.split, element: r/l", "<r>", "invalid XML"),
        ("type: xml.split, element: r/l", "<s/>", "root element is s"),
        ("type: xml.split, element: r/o/l", "<r><!-- c --><error/></r>", "r has error, but"),
        ("type: xml.combine, element: r/l", '<!DOCTYPE r [<!ENTITY e "x">]><r/>', "entities"),
        ("""type: map, to: '$records($, "csv")'""", "a,b\n1,2\n3\n4,5", "line 3"),
        ("""type: map, to: '$records($, "xml")'""", "<r/>", "layout is missing"),
    ],
)
def test_bad_input(step, value, message):
    with pytest.raises(StepError, match=message):
        run(step, value)


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ("type: split, path: a, size: 2", "format: lines"),
        ("type: combine, separator: x", "format: text"),
        ("type: xml.split, element: line", "path from the root"),
        ("""type: map, to: '$records($, "excel")'""", "one of csv"),
    ],
)
def test_bad_settings(step, message):
    assert message in str(build(step).findings)


def test_a_custom_function_called_records_keeps_its_meaning():
    files = {"functions/records.jsonata": "function($n) { $n + 1 }"}
    assert run("type: map, to: $records($)", 1, **files) == [2]


def test_a_line_starts_with_its_level():
    context = a_context()
    run("type: log, level: error, message: late", 1, context=context)
    run("type: log, message: fine", 1, context=context)
    assert context.lines == ["error: late", "fine"]
