"""Code reads what a component declares, instead of probing its attributes or comparing its name."""

import ast
import re
from collections.abc import Iterator

import pytest

from molecule.component.capabilities import Capabilities, CoreCapabilities
from molecule.component.registry import built_in_components
from tests.tidy.source import Source, sources

COMPONENT = re.compile(r"(^|[._])(component|instance|operation|connector|trigger|step|build|spec)$")
STEP_TYPE = re.compile(r"(?<!connector)\.type$")
CAPABILITIES = {name for name in dir(CoreCapabilities) if not name.startswith("_")}
ADAPTER = "molecule/component/capabilities.py"
CHECKS_OF_DECLARED_MEMBERS = {
    "molecule/component/registry.py: hasattr(instance, name)",
}


def probes(source: Source) -> Iterator[str]:
    for node in ast.walk(source.tree) if "attr(" in source.text else ():
        match node:
            case ast.Call(func=ast.Name("getattr" | "hasattr"), args=[target, name, *_]):
                is_capability = isinstance(name, ast.Constant) and name.value in CAPABILITIES
                if is_capability or COMPONENT.search(ast.unparse(target)):
                    yield f"{source.path}: {ast.unparse(node)}"


def name_comparisons(source: Source) -> Iterator[str]:
    for node in ast.walk(source.tree):
        if isinstance(node, ast.Compare) and STEP_TYPE.search(ast.unparse(node.left)):
            other = ast.unparse(node.comparators[0])
            if "'" in other or other.isupper():
                yield f"{source.path}: {ast.unparse(node)}"


def test_only_the_adapter_probes_components():
    found = {probe for one in sources("molecule") if one.path != ADAPTER for probe in probes(one)}
    assert found == CHECKS_OF_DECLARED_MEMBERS, f"declare a capability in {ADAPTER}"


def test_the_engine_and_the_worker_know_no_step_by_name():
    files = sources("molecule/engine", "molecule/worker")
    assert [found for one in files for found in name_comparisons(one)] == []


def test_one_module_evaluates_when():
    evaluation = re.compile(r"\bwhen\.(is_true|condition_over)\(")
    paths = [one.path for one in sources("molecule") if evaluation.search(one.text)]
    assert paths == ["molecule/engine/flow/selection.py"]


def test_a_built_in_class_with_a_core_capability_has_the_base_class():
    core = CAPABILITIES - set(dir(Capabilities))
    for component in built_in_components().components():
        if component.kind != "connector" and core.intersection(dir(component.build)):
            assert issubclass(component.build, CoreCapabilities), component.type


@pytest.mark.parametrize(
    ("check", "code"),
    [
        (probes, "getattr(node.component, 'is_new', False)"),
        (probes, "hasattr(self._operation, name)"),
        (probes, "hasattr(anything, 'joins_rows')"),
        (name_comparisons, "node.type == 'dedup'"),
        (name_comparisons, "step.type not in _KEEPING"),
    ],
)
def test_the_checks_find_a_violation(check, code):
    assert list(check(Source("molecule/example.py", code)))
