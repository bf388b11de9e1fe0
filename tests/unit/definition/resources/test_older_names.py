"""Repositories and extensions keep working if they use names that the language took later."""

import pytest

from molecule.component.registry import connector, discover, step
from molecule.component.spec import Example, Spec
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.package import build
from tests.unit.definition.builders import REGISTRY
from tests.unit.definition.resources.test_user_functions import mapped


def repository(fields, functions=None):
    files = {f"functions/{name}": text for name, text in (functions or {}).items()} | {
        "processes/p.yaml": f"molecule: 2\nprocess: p\nowner: a\nsteps: [{{id: s, {fields}}}]",
        "environments/dev.yaml": "environment: dev",
    }
    return {path: text.encode() for path, text in files.items()}


@pytest.mark.parametrize("name", ["variables", "cached", "records", "running_total"])
def test_a_local_variable_or_custom_function_needs_no_new_feature(name):
    for source, functions in (
        ("($N := $; $N.n + 1)", {}),
        ("$map([n], function($N) {$N + 1})", {}),
        ("$N(n)", {f"{name}.jsonata": "function($n) {$n + 1}"}),
        ("$f(n)", {"f.jsonata": f"function(${name}) {{${name} + 1}}"}),
    ):
        files = repository(f"type: map, to: '{source.replace('N', name)}'", functions)
        result = build(files, "dev", REGISTRY)
        assert result.versions[0].components == ("manual", "map"), source
        assert mapped(result, {"n": 1}) == 2


@pytest.mark.parametrize("name", ["variables", "cached", "records", "running_total"])
def test_a_local_function_may_be_defined_after_its_caller(name):
    source = f"($f := function() {{${name}(n)}}; ${name} := function($n) {{$n + 1}}; $f())"
    result = build(repository(f"type: map, to: '{source}'"), "dev", REGISTRY)
    assert result.versions[0].components == ("manual", "map")
    assert mapped(result, {"n": 1}, REGISTRY) == 2


@pytest.mark.parametrize("name", ["f.js", "add.js", "build-all.js", "helper.js"])
def test_an_unrelated_javascript_file_is_only_a_warning(name):
    files = repository("type: map, to: $f(n)", {"f.jsonata": "function($n) {$add($n, 1)}"})
    result = build(files | {f"functions/{name}": b"require('fs')"}, "dev", REGISTRY)
    assert not result.findings
    assert [warning.file for warning in result.warnings] == [f"functions/{name}"]
    assert result.versions == build(files, "dev", REGISTRY).versions


@pytest.mark.parametrize("type_", ["variable.set", "cache.add", "cache.find", "xml.transform"])
def test_an_extension_keeps_its_step_type(type_):
    @step(type_, Spec(summary="Do nothing.", example=Example(config="{}")))
    class Own:
        def __init__(self, config):
            pass

    registry = discover(extensions=False)
    registry.add(Own)
    (version,) = build(repository(f"type: {type_}"), "dev", registry).versions
    assert set(version.components) == {"manual", type_}
    assert "xslt" not in version.options.requires
    with_variables = repository(f"type: {type_}")
    with_variables["processes/p.yaml"] += b"\nvariables: {a: {}}"
    assert not lint(with_variables, registry, Limits()).faults


def test_an_extension_replaces_a_newer_connector_with_all_its_operations():
    registry = discover(extensions=False)

    @connector("smb", registry.connector("smb").spec)
    class Own:
        pass

    registry.add(Own)
    assert [one.build for one in registry.components() if one.type.startswith("smb")] == [Own]
    assert "smb.read" in discover(extensions=False).steps
