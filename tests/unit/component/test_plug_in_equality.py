"""A component is analysed by what it declares, whichever package it comes from."""

import json
import re

import pytest

from molecule import sdk
from molecule.component.capabilities import capabilities_of
from molecule.component.imported_api import Description
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package, version_description
from molecule.definition.authoring.lint import lint_parsed
from molecule.definition.imported import file_writer
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.definition.process.parser import parse_process
from molecule.definition.resources.listener_slashes import listener_of
from molecule.steps.transform.map import Map
from molecule.worker.steps.extension_calls import adapted
from tests.tidy.source import ROOT
from tests.unit.rehearsal.test_examples import REPOSITORIES

REGISTRY, LIMITS = discover(extensions=False), Limits()
PROMISES = ("names_its_inputs", "follows_conventions", "takes_tagged_values", "polls_regularly")
PLANS = ("rereads", "flow", "progress", "batching", "write_order", "partial_writes", "row_shape")
LISTENER = b"{type: http.listen, path: '/a/{name}', parameters: {name: {type: string}}}"
_IDENTITY = re.compile(r"<[\w.<>]+ object at 0x\w+>| at 0x\w+")


def decisions(files):
    """Return the analysis, the lint result and what `apply --plan` compares, for a repository."""
    read = package.read(files, REGISTRY, LIMITS)
    assert read.definitions
    results = {"lint": lint_parsed(files, read, REGISTRY, LIMITS)}
    for name, definition in read.definitions.items():
        results[name, "analysis"] = _IDENTITY.sub("", repr([getattr(definition, x) for x in PLANS]))
        results[name, "adapted"] = [
            adapted(step.component) is step.component for step in definition.all_steps()
        ]
    environment = min(path for path in files if path.startswith("environments/"))
    built = package.build(files, environment[13:-5], REGISTRY, LIMITS, parsed=read.by_file)
    assert built.versions
    for version in built.versions:
        described = version_description.of_package(version.package, REGISTRY, LIMITS)
        results[version.process, "plan"] = version, described
    return results


@pytest.mark.parametrize("name", REPOSITORIES)
def test_the_examples_are_treated_alike_when_the_components_have_a_foreign_module(
    name, monkeypatch
):
    expected = decisions(REPOSITORIES[name])
    for component in REGISTRY.components():
        monkeypatch.setattr(component.build, "__module__", "acme_connectors")
    assert decisions(REPOSITORIES[name]) == expected


def test_the_components_of_the_last_release_keep_their_declarations():
    released = json.loads((ROOT / "tests/upgrade/0.8.0/surface.json").read_text())["component"]
    components = [
        one
        for one in REGISTRY.components()
        if one.kind != "connector" and f"{one.kind} {one.type}" in released
    ]
    assert len(components) > 150
    lacking = [one.type for one in components if not getattr(one.build, PROMISES[1], False)]
    assert lacking == [], "give the class the keyword `standard=True`"


def promises(cls):
    declared = capabilities_of(object.__new__(cls))
    return [name for name in PROMISES if getattr(declared, name)]


def test_a_subclass_makes_only_its_own_promises():
    class Silent(Map):
        __module__ = Map.__module__

    class Partial(Map):
        names_its_inputs = True

    class Standard(sdk.Capabilities, standard=True):
        takes_tagged_values = False

    assert promises(Map) == list(PROMISES)
    assert promises(Silent) == []
    assert promises(Partial) == ["names_its_inputs"]
    assert promises(Standard) == ["names_its_inputs", "follows_conventions", "polls_regularly"]


def process(step):
    return f"molecule: 2\nprocess: p\nowner: me\ntrigger: {{type: manual}}\nsteps:\n{step}".encode()


def warnings_after(cls, spec, settings, expression):
    """Return the messages about an expression that follows a plug-in's step."""
    registry = discover(extensions=False)
    registry.add(sdk.step("acme.step", spec)(cls))
    steps = (
        "- {id: first, type: map, to: {total: '1'}}\n"
        f"- {{id: own, type: acme.step, {settings}}}\n"
        f"- {{id: last, type: map, to: {{x: '{expression}'}}}}\n"
    )
    files = {"processes/p.yaml": process(steps)}
    read = package.read(files, registry, LIMITS)
    result = lint_parsed(files, read, registry, LIMITS)
    return [str(one) for one in (*result.faults, *result.warnings, *result.suggestions)]


@pytest.mark.parametrize("standard", [True, False])
def test_lint_checks_the_schema_of_a_plug_in_only_if_it_is_standard(standard):
    class Own(sdk.Capabilities, standard=standard):
        def __init__(self, config):
            pass

    spec = sdk.Spec(summary="Write a record.", fields={"schema": sdk.Field.schema("Its form.")})
    messages = warnings_after(Own, spec, "schema: {type: object, required: [customer]}", "1")
    assert any("customer" in one for one in messages) is standard


def test_a_field_that_a_standard_plug_in_sets_may_have_any_type():
    class Own(sdk.Capabilities, standard=True):
        data_flow = sdk.DataFlow(sdk.Extent.AS_INPUT, sdk.Records.KEEPS, sets=("address",))

        def __init__(self, config):
            pass

    assert warnings_after(Own, sdk.Spec(summary="Add an address."), "", "address.city") == []


def test_a_plug_in_with_the_name_of_a_built_in_gets_nothing_of_it():
    @sdk.step("xml.transform", sdk.Spec(summary="Transform."))
    class Own:
        def __init__(self, config):
            pass

    registry = discover(extensions=False)
    registry.add(Own)
    own = parse_process(process("- {id: a, type: xml.transform}"), "p.yaml", registry, LIMITS)
    assert promises(Own) == []
    assert own.definition.required_software(()) == ()


@pytest.mark.parametrize(
    ("standard", "settings", "expected"),
    [
        (True, "", ("name",)),
        (True, "file: fixed.txt", ("name",)),
        (True, "file: '${name}'", ()),
        (False, "file: fixed.txt", ()),
    ],
)
def test_a_listener_passes_slashes_only_to_a_plug_in_that_builds_no_path_from_data(
    standard, settings, expected
):
    fields = {"file": sdk.Field.template("A path.", required=False)}

    @sdk.operation("http.own", sdk.Spec(summary="Send.", fields=fields, connection=True))
    class Own(sdk.Capabilities, standard=standard):
        effect, default_output, path_settings = sdk.Effect.IDEMPOTENT, "keep", ("file",)
        prepare = perform = None

        def __init__(self, config):
            pass

    registry = discover(extensions=False)
    registry.add(Own)
    text = process(f"- {{id: a, type: http.own, connection: c, {settings}}}")
    parsed = parse_process(text.replace(b"{type: manual}", LISTENER), "p.yaml", registry, LIMITS)
    assert parsed.findings == ()
    assert listener_of(parsed.definition).slash_parameters == expected


def test_a_listener_passes_no_slashes_to_an_imported_operation():
    description = b"""
    openapi: 3.0.0
    info: {title: Shop, version: "1"}
    paths:
      /items/{item}:
        get:
          operationId: item
          parameters: [{name: item, in: path, required: true, schema: {type: string}}]
          responses: {"200": {description: The item.}}
    """
    api = REGISTRY.protocols["openapi"].read(Description(description)).api
    text = process("- {id: a, type: shop.item, connection: shop, item: '${$trigger.path}'}")
    files = {
        "connectors/shop.yaml": file_writer.write(ConnectorFile("openapi", api, {})).encode(),
        "connections/shop.yaml": b"connection: shop\nconnector: http\n",
        "processes/p.yaml": text.replace(b"{type: manual}", LISTENER),
    }
    read = package.read(files, REGISTRY, LIMITS)
    assert read.findings == ()
    assert listener_of(read.definitions["p"]).slash_parameters == ()
