"""An environment that declares its key tables rejects a misspelled name."""

import orjson

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.authoring.lint import lint
from molecule.definition.resources.environment_export import format_environment

REGISTRY = discover(extensions=False)
PROCESS = b"""
molecule: 2
process: count
steps:
  - {id: read, type: table.get, table: marks, key: id}
  - {id: write, type: table.put, table: makrs, key: id}
"""


def files(environment):
    return {"processes/count.yaml": PROCESS, "environments/dev.yaml": environment.encode()}


def test_an_undeclared_table_is_an_error_with_the_likely_name():
    built = package.build(files("environment: dev\nkey_tables: [marks]"), "dev", REGISTRY)
    (finding,) = built.findings
    assert (finding.line, finding.what) == (6, "environment dev has no key table makrs")
    assert finding.hint.startswith("did you mean marks")


def test_without_a_declaration_lint_only_suggests_one():
    result = lint(files("environment: dev"), REGISTRY, Limits())
    (suggestion,) = result.suggestions
    assert result.faults == ()
    assert "`key_tables: [makrs, marks]`" in suggestion.hint


def test_the_declaration_survives_an_export():
    declared = files("environment: dev\nkey_tables: [marks, makrs]")
    assert lint(declared, REGISTRY, Limits()).suggestions == ()
    settings = package.build(declared, "dev", REGISTRY).environment_settings
    exported = format_environment(orjson.loads(settings))
    assert "makrs" in exported
    assert package.build(files(exported), "dev", REGISTRY).environment_settings == settings
