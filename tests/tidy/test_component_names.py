"""`definition` decides from what steps and triggers declare, and knows none of them by name."""

import ast
import re
from collections.abc import Iterator

import pytest

from molecule.component.registry import built_in_components
from tests.tidy.source import Source, assert_none, sources

TABLES = (
    # Words of the syntax, and hints about mistyped or removed ones
    "syntax/keywords.py",
    "syntax/removed_settings.py",
    "syntax/type_suggestions.py",
    "syntax/unsupported_features.py",
)
HOMONYMS = {
    "call",
    "dedup",
    "map",
    "message",
    "notify",
    "process",
    "queue",
    "repeat",
    "route",
    "set",
    "site",
    "sync",
}
"""Types that are also the names of settings or of YAML nodes."""
TYPE = re.compile(r"(?<!connector)\.type$|^type_$")


def named_components(source: Source) -> Iterator[str]:
    registry = built_in_components()
    types = {*registry.steps, *registry.triggers}
    distinct = types - HOMONYMS - registry.connectors.keys()
    found = set()
    for node in ast.walk(source.tree):
        match node:
            case ast.Constant(str(text)) if text in distinct:
                found.add(node)
            case ast.Set(items) | ast.Tuple(items) | ast.Dict(items):
                literals = [one for one in items if isinstance(one, ast.Constant)]
                if any(one.value in distinct for one in literals):
                    found.update(one for one in literals if one.value in types)
            case ast.Compare(subject) | ast.Match(subject) if TYPE.search(ast.unparse(subject)):
                for one in ast.walk(node):
                    is_literal = isinstance(one, ast.Constant) and one.value in types
                    name = getattr(one, "id", getattr(one, "attr", ""))
                    if is_literal or (name.isupper() and isinstance(subject, ast.Attribute)):
                        found.add(one)
    return (f"{source.path}:{node.lineno}: {ast.unparse(node)}" for node in found)


def test_the_definition_of_a_process_names_no_step_or_trigger():
    files = [one for one in sources("molecule/definition") if not one.path.endswith(TABLES)]
    assert_none(sorted(found for one in files for found in named_components(one)))


@pytest.mark.parametrize(
    "code",
    [
        "CHANGES = ('sql.watch', 'sql.cdc')",
        "step.type == 'dedup'",
        "step.type in _KEEPING",
        "trigger.type == keywords.CALLED_TRIGGER",
        "match step.type:\n    case 'map': pass",
    ],
)
def test_a_planted_name_is_found(code):
    assert list(named_components(Source("molecule/definition/example.py", code)))
