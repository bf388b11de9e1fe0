"""The documentation has no broken links, and its generated sections match the code."""

import re

import pytest

from molecule.component import registry
from molecule.component.registry import Component
from molecule.component.spec import ConnectorSpec, Example, Spec
from molecule.config import Limits, NodeConfig
from molecule.definition.process import language_versions
from molecule.model.runtime.execution_states import TERMINAL, TRANSITIONS
from tests.tidy.source import ROOT, assert_none, tracked
from tools import check_docs, component_reference, generated_sections, metric_reference
from tools.markdown_format import slug


def test_the_pages_are_in_order() -> None:
    assert_none(check_docs.find_problems())


def test_the_diagram_draws_every_transition() -> None:
    diagram = generated_sections.state_diagram()
    arrows = sum(len(targets) for targets in TRANSITIONS.values())
    assert diagram.count(" --> ") == arrows + 1 + len(TERMINAL)


def test_the_pages_name_every_component_and_limit() -> None:
    names = {component.type for component in registry.discover(extensions=False).components()}
    reference = component_reference.components()
    assert all(f"### `{name}`" in reference for name in names)
    page = (ROOT / "docs/reference/configuration.md").read_text("utf-8")
    assert all(f"\n| `{name}` | " in page for name in Limits.model_fields)
    settings = generated_sections.GENERATORS["settings"]()
    assert all(f"`{name}`" in settings for name in NodeConfig.model_fields)


def test_every_metric_appears_in_a_test() -> None:
    """Tests name metrics without the prefix, as `tests/fakes/metric_values.py` expects."""
    tests = [ROOT / path for path in tracked() if re.match(r"tests/(?!tidy).*\.py$", path)]
    written = "\n".join(path.read_text(encoding="utf-8") for path in tests)
    names = [metric.name.removeprefix("molecule_") for metric in metric_reference.all_metrics()]
    assert_none([f"no test checks molecule_{name}" for name in names if name not in written])


def test_triggers_and_operations_are_listed_under_their_connector() -> None:
    class Built:
        """A component class that declares no effect."""

    known = registry.Registry()
    asks, spec = Spec(summary="Asks.", effect=None), Spec(summary="Waits.")
    connects = ConnectorSpec(summary="A system.", fields={}, example=Example("{}"))
    known.connectors["crm"] = Component("connector", "crm", connects, Built)
    known.steps["crm.find"] = Component("operation", "crm.find", asks, Built)
    known.steps["crm.hash"] = Component("step", "crm.hash", spec, Built)
    known.triggers["crm"] = Component("trigger", "crm", spec, Built)
    known.triggers["manual"] = Component("trigger", "manual", spec, Built)
    lines = component_reference.render(known).splitlines()
    assert "| [`crm`](#crm) | [`crm`](#crm-trigger) | [`crm.find`](#crmfind) |" in lines
    assert [line for line in lines if line.startswith("#")] == [
        "## Connectors",
        "### `crm`",
        "#### `crm` (trigger)",
        "#### `crm.find`",
        "## Triggers without a connector",
        "### `manual` (trigger)",
        "## Steps",
        "### `crm.hash`",
        "## Common fields",
        "## Value lists",
    ]


def test_regenerating_replaces_the_text_between_the_markers() -> None:
    page = f"# T\n<!-- generated: x -->\nold\n{check_docs.END}\nrest"
    fresh = check_docs.regenerate(page, {"x": lambda: "new"})
    assert fresh == f"# T\n<!-- generated: x -->\n\nnew\n\n{check_docs.END}\nrest"
    assert check_docs.regenerate(fresh, {"x": lambda: "new"}) == fresh


@pytest.mark.parametrize(
    "page", ["<!-- generated: x -->\nno end", f"<!-- generated: y -->\n{check_docs.END}"]
)
def test_a_section_without_end_marker_or_generator_is_rejected(page: str) -> None:
    with pytest.raises(ValueError, match="unknown or has no end"):
        check_docs.regenerate(page, {"x": lambda: "new"})


@pytest.mark.parametrize("link", ["gone.md", "b.md#nothing", "#nothing", "../gone/"])
def test_the_rule_finds_a_dead_link(link: str) -> None:
    texts = {"docs/a.md": f"# A\n[x]({link})\n", "docs/b.md": "# B\n## Two words\n"}
    assert check_docs.broken_links(texts, frozenset(texts))


@pytest.mark.parametrize(
    "link", ["b.md", "b.md#two-words", "#a", "https://example.com/x", "../molecule", "."]
)
def test_the_rule_lets_a_good_link_pass(link: str) -> None:
    texts = {"docs/a.md": f"# A\n[x]({link})\n", "docs/b.md": "# B\n## Two words\n"}
    assert check_docs.broken_links(texts, frozenset({*texts, "molecule/x.py"})) == []


def test_leader_only_metrics_are_recognised_by_their_help_text() -> None:
    sources = {metric.name: metric.source for metric in metric_reference.all_metrics()}
    assert sources["molecule_accepted_total"] == "leader"
    assert sources["molecule_build_info"] == "node"


def test_the_component_reference_leads_to_every_field_description() -> None:
    """Follow the cross-references as a reader would, and compare the result with the specs."""
    sections = re.split(r"^#+ ", component_reference.components(), flags=re.MULTILINE)
    entries = {slug(section.partition("\n")[0]): section for section in sections}

    def fields_of(anchor: str) -> dict[str, str]:
        entry = entries[anchor]
        model = re.search(r"^Same fields as \S+\(#([\w-]+)\)", entry, re.MULTILINE)
        fields = fields_of(model[1]) if model else {}
        for names in re.findall(r"^- \[Common fields\]\S+ (.*)", entry, re.MULTILINE):
            common = fields_of("common-fields")
            fields |= {name: common[name] for name in re.findall(r"`(.+?)`", names)}
        return fields | dict(re.findall(r"^- `(\S+)` (.*)", entry, re.MULTILINE))

    for component in registry.discover(extensions=False).components():
        listed = fields_of(slug(component.type) + "-trigger" * (component.kind == "trigger"))
        assert {name for name in listed if ".NAME." not in name} == set(component.spec.fields)
        for name, field in component.spec.fields.items():
            expected = component_reference.describe_field(name, field)
            if row := language_versions.of_component(component).get(name):
                old, new = map(language_versions.as_text, (row.version_1, row.version_2))
                assert f"default `{new}`, or `{old}` in [version 1]" in listed[name]
                expected = expected._replace(default="")
            assert listed[name].endswith(f"{expected.default}): {expected.description}"), name
            assert expected.description.startswith(field.doc)
