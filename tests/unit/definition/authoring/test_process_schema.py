"""The JSON Schema for editors accepts all example processes and rejects malformed ones."""

import re
from typing import Any

import pytest

from molecule.component.registry import Component, discover
from molecule.component.spec import FieldKind, Spec
from molecule.config import Limits
from molecule.definition.authoring.process_schema import process_schema
from molecule.definition.process import deadline_option
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import load
from molecule.formats.schemas.json_schema import Schema
from tests.tidy.source import ROOT, tracked

REGISTRY = discover(extensions=False)
SCHEMA = Schema(process_schema(REGISTRY))
WRONG = {
    FieldKind.EXPRESSION: [1],
    FieldKind.MAPPING: [1],
    FieldKind.TEXT: [1],
    FieldKind.TEXTS: {"a": 1},
    FieldKind.TEXT_MAP: [1],
    FieldKind.INTEGER: "much",
    FieldKind.BOOLEAN: "perhaps",
    FieldKind.DURATION: "5",
    FieldKind.CHOICE: "zzz",
    FieldKind.TABLE: [1],
    FieldKind.CREDENTIAL: "hunter2",
    FieldKind.RULES: [1],
    FieldKind.SCHEMA: [1],
}


def value_of(text: str) -> Any:
    findings = Findings("x.yaml", limit=9)
    root = load(text.encode(), findings, Limits())
    assert root is not None, findings.errors
    return root.plain()


def a_process(component: Component, config: Any) -> dict[str, Any]:
    if component.kind == "trigger":
        steps = [{"id": "a", "type": "stop"}]
        return {"molecule": 2, "process": "p", "trigger": config, "steps": steps}
    return {"molecule": 2, "process": "p", "steps": [{"id": "a", **config}]}


def examples() -> list[Component]:
    return [each for each in REGISTRY.components() if each.kind != "connector"]


def of_type(component: Component) -> str:
    return f"{component.kind}-{component.type}"


def test_every_process_of_this_repository_fits() -> None:
    texts = {}
    for path in tracked():
        # The schema has only the installed steps. Other tests build those of profiles.
        uses_profiles = path.startswith(
            ("docs/applications/", "docs/reference/saving-records.md", "molecule/templates/")
        )
        if uses_profiles or path.startswith("tests/") or not path.endswith((".yaml", ".md")):
            continue
        content = (ROOT / path).read_text(encoding="utf-8")
        if path.endswith(".yaml"):
            texts[path] = content
        for at, found in enumerate(re.findall(r"```yaml\n(.*?)```", content, re.DOTALL)):
            texts[f"{path} {at}"] = found
    processes = {path: text for path, text in texts.items() if text.startswith("molecule: ")}
    assert len(processes) >= 3
    for path, text in processes.items():
        # One page shows only the form, and the connector guide uses its own extension.
        if "NAME" not in text and "type: desk." not in text:
            assert SCHEMA.validation_errors(value_of(text)) == [], path


@pytest.mark.parametrize("component", examples(), ids=of_type)
def test_the_example_of_each_component_fits(component: Component) -> None:
    assert component.spec.example is not None
    config = value_of(component.spec.example.config)
    assert SCHEMA.validation_errors(a_process(component, config)) == []


@pytest.mark.parametrize("component", examples(), ids=of_type)
def test_wrong_missing_and_unknown_fields_are_found(component: Component) -> None:
    assert isinstance(component.spec, Spec)
    assert component.spec.example is not None
    config = value_of(component.spec.example.config)
    assert SCHEMA.validation_errors(a_process(component, {**config, "zzz": 1}))
    for name, field in component.spec.fields.items():
        if field.kind in WRONG:
            assert SCHEMA.validation_errors(
                a_process(component, {**config, name: WRONG[field.kind]})
            ), name
        if field.required:
            less = {other: value for other, value in config.items() if other != name}
            assert SCHEMA.validation_errors(a_process(component, less)), name


@pytest.mark.parametrize(
    "text",
    [
        "{process: p, steps: [{id: a, type: stop}]}",
        "{molecule: 2, process: p, steps: []}",
        "{molecule: 2, process: P!, steps: [{id: a, type: stop}]}",
        "{molecule: 2, process: p, steps: [{id: a, type: mop}]}",
        "{molecule: 2, process: p, steps: [{type: stop}]}",
        "{molecule: 2, process: p, option: {}, steps: [{id: a, type: stop}]}",
        "{molecule: 2, process: p, options: {failover: no}, steps: [{id: a, type: stop}]}",
        "{molecule: 2, process: p, steps: [{id: a, type: log, message: x, effect: once}]}",
        "{molecule: 2, process: p, steps: [{id: a, type: foreach, steps: [{id: b, type: x}]}]}",
    ],
)
def test_faults_of_form_are_found(text: str) -> None:
    assert SCHEMA.validation_errors(value_of(text))


def test_a_deadline_has_all_of_its_fields() -> None:
    text = "molecule: 2\nprocess: p\noptions: {deadline: {at: '03:00', notify: night}}\n"
    assert SCHEMA.validation_errors(value_of(f"{text}steps: [{{id: a, type: stop}}]")) == []
    known = process_schema(REGISTRY)["properties"]["options"]["properties"]["deadline"][
        "properties"
    ]
    assert set(known) == set(deadline_option.FIELDS)
