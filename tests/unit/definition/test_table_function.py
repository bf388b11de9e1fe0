"""The function `$table`, from a repository's files to a running version."""

import json
from typing import Any

import pytest

from molecule.component.contract import StepContext
from molecule.definition import package
from molecule.definition.resources.build_results import BuildResult
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from tests.unit.definition.builders import REGISTRY, format_findings

FILES = {
    "environments/dev.yaml": b"environment: dev\n",
    "tables/countries.csv": b"code,name\nDE,Germany\n49,Dialled\n7615900000000000123,Long\n",
    "tables/unused.csv": b"id\n1\n",
}


def build(source: str, files: dict[str, bytes] | None = None) -> BuildResult:
    step = json.dumps({"id": "a", "type": "map", "to": {"out": source}})
    process = f"molecule: 2\nprocess: p\nsteps: [{step}]\n".encode()
    return package.build({**FILES, **(files or {}), "processes/p.yaml": process}, "dev", REGISTRY)


def run(built: BuildResult, value: Any) -> Any:
    assert built.findings == ()
    opened = package.open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    (step,) = opened.definition.all_steps()
    document, context = Document(DocumentId("0"), value), StepContext("a", Names())
    # An expression is compiled to Python after some runs, and must keep its result.
    first, *rest = (step.component.process(document, context).document.value for _ in range(40))
    assert rest[-1] == first
    return first.get("out")


@pytest.mark.parametrize(
    ("source", "value", "expected"),
    [
        ('$table("countries", key, "name")', {"key": "DE"}, "Germany"),
        ("$table('countries', key, 'name')", {"key": 49}, "Dialled"),
        ('$table("countries", key, "name")', {"key": 7615900000000000123}, "Long"),
        ('$table("countries", key, column)', {"key": "DE", "column": "code"}, "DE"),
        ('$table("countries", key, "name", key)', {"key": "XX"}, "XX"),
        ('$table("countries", key, "name", "?")', {}, "?"),
        ('$table("countries", key, "name", key)', {}, None),
        ('keys.$table("countries", $, "name")', {"keys": ["DE", 49]}, ["Germany", "Dialled"]),
        ("($table := function($x) { $x + 1 }; $table(key))", {"key": 1}, 2),
    ],
)
def test_a_call_returns_the_cell_or_the_fallback(source: str, value: Any, expected: Any) -> None:
    assert run(build(source), value) == expected


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"key": "XX"}, "'XX' is not in table countries"),
        ({}, "the key for table countries is missing or empty"),
        ({"key": ["DE"]}, "argument 2 must be a string"),
    ],
)
def test_a_key_without_a_row_fails_the_document(value: Any, message: str) -> None:
    with pytest.raises(StepError, match=message):
        run(build('$table("countries", key, "name")'), value)


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ('$table("cities", key, "name")', "create tables/cities.csv"),
        ('$table("countries", key, "nam")', "its columns are code, name"),
        ('$table("count" & "ries", key, "name")', "must be a name in quotes"),
    ],
)
def test_an_unknown_table_or_column_is_rejected_by_the_build(source: str, message: str) -> None:
    (finding,) = format_findings(build(source).findings)
    assert message in finding


def test_a_version_contains_only_the_tables_that_it_reads() -> None:
    (version,) = build('$table("countries", key, "name")').versions
    assert sorted(package.contents(version.package)["files"]) == [
        "processes/p.yaml",
        "tables/countries.csv",
    ]


def test_a_repository_keeps_its_own_function_of_that_name() -> None:
    built = build("$table(key)", {"functions/table.jsonata": b"function($x) { $x * 2 }"})
    assert run(built, {"key": 2}) == 4
