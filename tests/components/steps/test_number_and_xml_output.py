"""Number pictures, running totals, and the namespaces and order of written XML."""

import json

import pytest

from molecule.formats.layouts import read_layout
from molecule.formats.writing import write
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step
from tests.fakes.loads import Load

LINES = [{"k": "A", "n": "0.10"}, {"k": "A", "n": 0.2}, {"k": "B"}, {"k": "A", "n": 5}]


def evaluate(source, **fields):
    step = a_step(json.dumps({"type": "map", "to": source})).component
    return step.process(a_document(fields), a_context()).document.value


@pytest.mark.parametrize(
    ("number", "picture", "text", "parsed"),
    [
        (8.675, "#,##0.00", "8.68", "8.68"),
        ("2.665", "0.00", "2.66", "2.66"),
        ("1" * 30 + ".5", "#.0", "1" * 30 + ".5", "1" * 30 + ".5"),
        (-1234567, "$#,###;($#)", "($1,234,567)", "-1234567"),
        (0.5, "#.##", "0.5", "0.5"),
        (0.5, "#.00", ".50", "0.50"),
        (0, "#", "0", "0"),
        (-7, "'#'000 o''clock", "-#007 o'clock", "-7"),
        (0.256, "0.#%", "25.6%", "0.256"),
        (99999, "0.0#E00", "1.0E05", "100000"),
        ("0.00123", "00.###E0", "12.3E-4", "0.00123"),
        (3, "0 EUR", "3 EUR", "3"),
    ],
)
def test_pictures_format_and_parse(number, picture, text, parsed):
    source = "[$format_decimal(n, p), $parse_decimal(t, p)]"
    assert evaluate(source, n=number, p=picture, t=text) == [text, parsed]


def test_separators_and_rounding_are_options():
    options = {"decimal": ",", "rounding": "half_up"}
    assert evaluate('$format_decimal("1002.665", "#,##0.00", o)', o=options) == "1.002,67"


@pytest.mark.parametrize(
    ("text", "picture"), [("1,5", "#,##0"), ("12x", "0"), ("", "0"), ("1", "0#"), ("1", "¤0")]
)
def test_text_or_a_picture_that_does_not_fit_is_an_error(text, picture):
    with pytest.raises(StepError, match=r"in the format|not a number picture"):
        evaluate("$parse_decimal(t, p)", t=text, p=picture)


@pytest.mark.parametrize("text", ["0.125", "-0.125", "01.234", "1234.567", "12.50", "1.234.5"])
def test_strict_parsing_refuses_a_number_in_another_notation(text):
    with pytest.raises(StepError, match=r"such as 1\.234,5"):
        evaluate('$parse_decimal(t, "#,##0.#", {"decimal": ",", "strict": true})', t=text)


@pytest.mark.parametrize(
    ("text", "options", "parsed"),
    [
        ("-1.234.567,891", {"strict": True}, "-1234567.891"),
        ("001234,5", {"strict": True}, "1234.5"),
        ("1\u00a0234,5", {"strict": True, "grouping": " "}, "1234.5"),
        ("1234.567", {}, "1234567"),
    ],
)
def test_only_strict_parsing_checks_the_first_group(text, options, parsed):
    source = '$parse_decimal(t, "#,##0.#", o)'
    assert evaluate(source, t=text, o={"decimal": ",", **options}) == parsed


@pytest.mark.parametrize(
    ("value", "parsed"),
    [("1234.5", "1234.5"), ("7", "7"), ('$decimal("1.125")', "1.125"), ('"1.125"', "1125")],
)
def test_only_text_is_parsed_and_a_number_keeps_its_value(value, parsed):
    assert evaluate(f'$parse_decimal({value}, "#,##0.#", o)', o={"decimal": ","}) == parsed


@pytest.mark.parametrize("count", [0, 1, 4])
def test_the_running_total_of_a_list_restarts_with_its_key(count):
    source = "$running_total(lines, function($l) { $l.n }, function($l) { $l.k })"
    assert evaluate(source, lines=LINES[:count]) == ["0.10", "0.30", "0", "5"][:count]


@pytest.mark.parametrize(
    ("fields", "totals"),
    [("reset: k", [1, 2, 1, 1]), ("of: n, by: k", ["0.10", "0.30", 0, "5.30"])],
)
def test_running_totals_across_documents(fields, totals):
    step = a_step(f"{{type: running_total, into: t, {fields}}}").component
    emitted = step.process_list(list(map(a_document, LINES)), a_context())
    assert [one.document.value["t"] for one in emitted] == totals


@pytest.mark.slow
async def test_a_running_total_continues_through_a_long_list(tmp_path):
    (tmp_path / "a.jsonl").write_text('{"n": 2}\n' * 40_000)
    steps = """steps:
      - {id: read, type: file.read, connection: files, path: a.jsonl, format: json_lines}
      - {id: total, type: running_total, of: n, into: t}
    """
    outcome = await Load(steps, {"files": ("file", f"{{root: {tmp_path}}}")}).outcome()
    assert [row["t"] for row in outcome.values] == list(range(2, 80_001, 2))


async def test_a_result_in_a_property_leaves_a_text_document_unchanged():
    steps = """steps:
      - {id: bytes, type: data.charset, write: utf-8, output: {property: raw}}
      - {id: use, type: map, to: "$ & ' ' & $properties.raw"}
    """
    assert (await Load(steps, {}, "Ada").outcome()).values == ["Ada QWRh"]


def test_xml_mixes_namespaces_and_orders_children_by_path():
    layout = {"record": "r", "namespace": "urn:d", "namespaces": {"p": "urn:p"}}
    layout["order"] = {"x": ["a", "b"], "p:q/x": ["b", "a"]}
    inner = {"x": {"a": 1, "b": 2}}
    value = {":n": inner, "p:q": {"_p:id": 7, **inner}}
    assert write(value, "xml", layout=read_layout("xml", layout)).decode().splitlines()[1] == (
        '<r xmlns:p="urn:p" xmlns="urn:d"><n xmlns=""><x xmlns="urn:d"><a>1</a><b>2</b></x></n>'
        '<p:q p:id="7"><x><b>2</b><a>1</a></x></p:q></r>'
    )


async def test_a_custom_function_comes_before_a_newer_built_in_one():
    files = {"functions/format_decimal.jsonata": "function($n) { $n & '!' }"}
    load = Load('steps: [{id: use, type: map, to: "$format_decimal($)"}]', {}, 1, files=files)
    assert (await load.outcome()).values == ["1!"]
