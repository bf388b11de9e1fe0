"""An integer of any size stays a number, from a YAML literal to every output."""

import json

import pytest

from molecule.component.conversions import plain_yaml
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.resources import environment_codec
from molecule.definition.resources.connection_and_environment_files import read_environment
from molecule.definition.resources.environment_export import format_environment
from molecule.definition.syntax.findings import Findings
from molecule.formats.layouts import read_layout
from molecule.formats.preview import Preview, Settings, Source, read_values
from molecule.formats.writing import write
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import exact_integer
from molecule.sdk import testing
from tests.unit.rehearsal.case_runner import problems

REGISTRY = discover(extensions=False)


@pytest.fixture(params=[2**53 + 1, 2**64 - 1, -(10**30) - 1, 10**40 + 1])
def number(request):
    return request.param


def as_json(value):
    """Return the value as another program reads it."""
    return json.loads(lossless_json.dumps(value))


def test_literals_in_steps(number):
    for config in (
        f"{{type: map, to: {{a: {number}, b: {{c: \"'{number}'\"}}}}}}",
        f"{{type: message, value: {{a: {number}, b: {{c: '{number}'}}}}}}",
    ):
        assert as_json(testing.run_step(config, {})) == [{"a": number, "b": {"c": str(number)}}]


def test_a_literal_in_a_request_body(number):
    config = f"{{type: http.request, connection: c, method: POST, path: /, body: [{number}]}}"
    operation = testing.make_step(config).component
    request = operation.prepare(testing.make_document({}), testing.make_context())
    assert json.loads(request.body["content"]) == [number]


def test_a_literal_in_a_schema(number):
    step = testing.make_step(f"{{type: validate, schema: {{const: {number}}}}}")
    schema = step.config.anything("schema")
    values = (exact_integer(number), exact_integer(number - 1), str(number))
    assert [bool(schema.validation_errors(value)) for value in values] == [False, True, True]


def test_environment_values_are_stored_and_exported_as_numbers(number):
    text = f"environment: dev\nvalues: {{a: {number}}}\nconnections: {{c: {{user: {number}}}}}\n"
    for _ in range(2):
        environment, _ = read_environment(
            text.encode(), Findings("e", limit=9), stem="dev", registry=REGISTRY, limits=Limits()
        )
        stored = environment_codec.encode(environment, {})
        decoded = environment_codec.decode(stored)
        assert as_json(decoded.values) == {"a": number}
        assert decoded.connections == {"c": {"user": str(number)}}
        text = format_environment(lossless_json.loads_stored(stored))


def test_a_test_case_tells_a_number_from_a_string(number):
    head = f"trigger: {{type: schedule, every: 1h, input: {{a: {number}}}}}\n"
    steps = "- {id: m, type: map, to: {a: a, b: $environment.values.b}}"
    case = f"values: {{b: {number}}}\nexpect: {{documents: [{{a: %s, b: {number}}}]}}"
    assert problems(steps, case % number, head=head) == []
    assert len(problems(steps, case % f"'{number}'", head=head)) == 1


def test_sums_and_averages(number):
    step = testing.make_step("{type: aggregate, sum: {s: n}, average: {a: n}}").component
    documents = [testing.make_document({"n": exact_integer(number + n)}) for n in (-1, 1)]
    (result,) = step.process_list(documents, testing.make_context())
    assert as_json(result.document.value) == {"s": 2 * number, "a": number}


def test_api_descriptions(number):
    for text in (f"a: {number}", f'{{"a": {number}}}'):
        assert as_json(plain_yaml.load(text)) == {"a": number}


@pytest.mark.parametrize(
    ("format_", "layout"),
    [("json", None), ("json_lines", None), ("csv", {"kinds": {"n": "number"}})],
)
def test_text_formats(number, format_, layout):
    content = write([{"n": exact_integer(number)}], format_)
    source = Source("a", lambda: iter([content]))
    values = list(read_values(source, Settings(format_, layout), Preview()))
    assert as_json(values) == [{"n": number}]


@pytest.mark.slow
def test_parquet_has_a_numeric_column(tmp_path):
    duckdb = pytest.importorskip("duckdb")
    numbers = [1, 2**64 - 1, -(10**30) - 1]
    path = tmp_path / "a.parquet"
    path.write_bytes(
        write(
            [{"n": exact_integer(n)} for n in numbers],
            "parquet",
            layout=read_layout("parquet", None),
        )
    )
    assert [n for (n,) in duckdb.read_parquet(str(path)).fetchall()] == numbers
