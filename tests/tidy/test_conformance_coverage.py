"""Every connector and trigger is tested against each conformance rule, or states why not."""

import importlib

from molecule.component.registry import built_in_components
from molecule.sdk.testing import Conformance, uncovered_rules
from tests.tidy.source import ROOT


def collected_adapters():
    for path in (ROOT / "tests").rglob("test_*.py"):
        if b"conformance" in path.read_bytes().lower():
            module = importlib.import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
            for name, value in vars(module).items():
                if name.startswith("Test") and Conformance in getattr(value, "__mro__", ()):
                    yield value


def test_every_rule_has_a_test_or_a_reason():
    adapters = list(collected_adapters())
    uncovered = {
        f"{component.kind} {component.type}": rules
        for component in built_in_components().components()
        if (rules := uncovered_rules(component, adapters))
    }
    assert uncovered == {}
