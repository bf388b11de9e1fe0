"""Files as people type and paste them are read as meant, or the message names the cause."""

import json

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import load

REGISTRY = discover(extensions=False)
PROCESS = "molecule: 2\nprocess: p\nsteps: [{id: a, type: log, message: hello}]\n"


def build(environment="", process=PROCESS, others=()):
    files = {
        "environments/dev.yaml": f"environment: dev\n{environment}".encode(),
        "processes/p.yaml": process.encode(),
        **dict.fromkeys(others, b""),
    }
    built = package.build(files, "dev", REGISTRY, Limits())
    assert not built.findings
    return built


def test_codes_in_environment_values_stay_as_written():
    built = build("values: {company: 0100, phones: [+493451234], version: 1.10, rate: 0.00005}")
    assert json.loads(built.environment_settings)["values"] == {
        "company": "0100",
        "phones": ["+493451234"],
        "version": 1.1,
        "rate": 0.00005,
    }
    assert [(warning.where, warning.what) for warning in built.warnings] == [
        ("values.company", "0100 is read as a string"),
        ("values.phones[0]", "+493451234 is read as a string"),
        ("values.version", "1.10 is read as the number 1.1"),
    ]


def test_a_literal_in_a_process_that_loses_characters_is_refused():
    step = "{id: a, type: respond, body: {zip: 01067, price: 19.90, rate: 1.000000000000000001}}"
    files = {
        "environments/dev.yaml": b"environment: dev\n",
        "processes/p.yaml": f"molecule: 2\nprocess: p\nsteps: [{step}]\n".encode(),
    }
    assert [one.what for one in package.build(files, "dev", REGISTRY, Limits()).findings] == [
        "01067 is read as the number 1067",
        "1.000000000000000001 is read as the number 1.0",
    ]


@pytest.mark.parametrize(
    ("path", "extension"),
    [
        ("processes/orders.YAML", ".yaml"),
        ("processes/orders.yml", ".yaml"),
        ("connections/shop.yaml.txt", ".yaml"),
        ("tables/countries.CSV", ".csv"),
    ],
)
def test_apply_warns_about_a_file_that_it_ignores_for_its_extension(path, extension):
    (warning,) = build(others=[path, "processes/README.md"]).warnings
    assert (warning.file, warning.hint) == (path, f"rename it to end in {extension}")


@pytest.mark.parametrize(
    ("text", "position"),
    [
        ("environment:\xa0dev\nvalues:\n  desk: north\n", (1, 13)),
        ("values:\n  desk:\xa0north\n", (2, 8)),
        ("values:\n\xa0\xa0desk: north\n", (2, 1)),
        ("values:\n  a: 1\n  b:\xa02\n  c: 3\n", (3, 5)),
        ("steps:\n  -\xa0id: a\n", (2, 4)),
    ],
)
def test_a_no_break_space_in_the_syntax_is_named(text, position):
    findings = Findings("f.yaml", limit=5)
    assert load(text.encode(), findings, Limits()) is None
    (error,) = findings.errors
    assert (error.line, error.column) == position
    assert "no-break space (U+00A0)" in error.what


def test_a_no_break_space_inside_a_value_is_text():
    text = "a: Total:\xa012\xa0€\nb: |\n  Total:\xa012\n"
    root = load(text.encode(), Findings("f.yaml", limit=5), Limits())
    assert root.plain() == {"a": "Total:\xa012\xa0€", "b": "Total:\xa012\n"}
