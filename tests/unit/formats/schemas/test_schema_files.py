"""Schema files, their limits, and their place in a process version."""

import json

import pytest

from molecule.component.conversions import plain_yaml
from molecule.component.registry import discover
from molecule.definition import package
from molecule.definition.authoring import schema_file_schema
from molecule.formats.schemas import field_lists
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.schema_files import load_named
from molecule.formats.schemas.shape_view import view
from molecule.model.errors import InvalidConfig
from molecule.node.tenants import hub_source_files

TREE = """\
fields:
  id: {type: "decimal(12,2)", required: true, minimum: 0}
  parts: {items: Part}
types:
  Part: {fields: {name: varchar(9), parts: {items: Part}}}
"""
PROCESS = "{molecule: 2, process: %s, trigger: {%s}, steps: [{id: a, %s}]}"


def load(text, source="{}"):
    return load_named("s", {"schemas/s.yaml": text.encode(), "schemas/s.json": source.encode()})


def test_a_recursive_schema_has_a_finite_view_and_is_written_back_unchanged():
    shape, data = load(TREE).shape, plain_yaml.load(TREE)

    assert field_lists.to_data(shape) == data
    assert [fields[1]["items"]["object"] for fields in view(shape)["objects"]] == [1, 1]
    editor = Schema(schema_file_schema.schema())
    assert editor.validation_errors(data) == []
    assert editor.validation_errors({"fields": {"id": {"type": "text", "requird": True}}})


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "must be a map with `fields`"),
        ("feilds: {}", "did you mean fields"),
        ("fields: {a: integr}", "fields.a: unknown type integr; did you mean integer"),
        ("fields: {a: {type: decimal(9,2)}}", "quote a type with a comma"),
        ("fields: {a: decimal(9,2)}", "quote a type with a comma"),
        ("fields: {a: text, a: date}", "has a twice"),
        ("fields: {a: {type: text, enum: [01]}}", "quote the values"),
        ("fields: {a: {type: date, minimum: soon}}", "a.minimum: expected a date"),
        ("fields: {a: {type: text, minimum: 1}}", "does not apply to text"),
        ("fields: {a: {type: integer, max_length: 1}}", "does not apply to a whole number"),
        ("fields: {a: {type: text, pattern: (}}", "regular expression"),
        ("type: A\ntypes: {A: {items: A}}", "nested deeper"),
        ("type: A\ntypes: {A: {fields: {a: {type: A, required: true}}}}", "A must contain itself"),
        ("{fields: {a: " * 50 + "text" + "}}" * 50, "nested deeper"),
        ("json_schema: ../processes/p.yaml", "not a file in the repository's schemas/"),
    ],
)
def test_an_invalid_file_is_refused_with_the_fix(text, message):
    with pytest.raises(InvalidConfig, match=f"^schemas/s.yaml: .*{message}"):
        load(text)


def test_an_oversized_schema_is_refused():
    with pytest.raises(InvalidConfig, match="more than 50000 fields"):
        load(json.dumps({"fields": dict.fromkeys(range(50_001), "text")}))


def test_a_changed_source_file_gives_another_version():
    text, number = (load("json_schema: s.json", f"type: {name}") for name in ("string", "number"))

    assert (text.conform("1"), number.conform("1")) == ("1", 1)
    assert text.version != number.version


def test_a_version_contains_only_the_schemas_that_it_or_its_called_processes_name():
    texts = {
        "environments/dev.yaml": "environment: dev",
        "processes/a.yaml": PROCESS % ("a", "type: manual", "type: call, process: c"),
        "processes/b.yaml": PROCESS % ("b", "type: manual", "type: stop"),
        "processes/c.yaml": PROCESS % ("c", "type: called, input: tree", "type: return"),
        "schemas/tree.yaml": TREE,
        "schemas/unrelated.yaml": "not: [a schema",
    }
    built = package.build({path: text.encode() for path, text in texts.items()}, "dev", discover())

    assert built.findings == ()
    caller, plain = built.versions
    assert list(package.contents(plain.package)["files"]) == ["processes/b.yaml"]
    opened = package.open_package(caller.package, built.environment_settings, discover())
    assert [schema.files for schema in opened.definition.schemas] == [{"schemas/tree.yaml": TREE}]


def test_a_site_builds_the_same_version_from_files_that_share_a_name():
    settings = {"environments/dev.yaml": b"environment: dev"}
    xsd = '<schema xmlns="http://www.w3.org/2001/XMLSchema"><element name="é"/></schema>'
    files = {
        "processes/a.yaml": (PROCESS % ("a", "type: manual", "type: validate, schema: s")).encode(),
        "schemas/s.yaml": b"xsd: s.xsd",
        "schemas/s.xsd": f'<?xml version="1.0" encoding="ISO-8859-1"?>{xsd}'.encode("latin-1"),
    }
    (at_hub,) = package.build(files | settings, "dev", discover()).versions

    _, sent = hub_source_files.pack([(at_hub.version, at_hub.package)], {})
    received = {path.removeprefix("0/"): text.encode() for path, text in sent.items()}

    assert package.build(received | settings, "dev", discover()).versions == (at_hub,)
