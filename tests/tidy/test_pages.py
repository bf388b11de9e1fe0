"""The documentation has no broken links, and its generated sections match the code."""

import re

import pytest

from molecule.component import registry
from molecule.config import Limits, NodeConfig
from molecule.model.runtime.execution_states import TERMINAL, TRANSITIONS
from tests.tidy.source import ROOT, assert_none, tracked
from tools import check_docs, generated_sections, metric_reference
from tools.markdown_format import slug


def test_the_pages_are_in_order() -> None:
    assert_none(check_docs.find_problems())


def test_the_diagram_draws_every_transition() -> None:
    diagram = generated_sections.state_diagram()
    arrows = sum(len(targets) for targets in TRANSITIONS.values())
    assert diagram.count(" --> ") == arrows + 1 + len(TERMINAL)


def test_the_pages_name_every_limit_and_setting() -> None:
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


def test_every_component_is_on_a_page_with_all_its_fields() -> None:
    """Follow the index as a reader would, and compare the entries with the specs."""
    folder = ROOT / "docs/reference"
    links = re.findall(r"\[`\S+`\]\(([^#]+)#([\w-]+)\)", (folder / "components.md").read_text())
    page_of = {anchor: folder / address for address, anchor in links}
    for component in registry.discover(extensions=False).components():
        anchor = slug(component.type) + "-trigger" * (component.kind == "trigger")
        if component.kind == "connector":
            page, anchor = ROOT / f"docs/connectors/{component.type}.md", f"{anchor}-connection"
        else:
            page = page_of[anchor]
        sections = re.split(
            r"^##+ ", page.read_text("utf-8").split("<!-- gen")[-1], flags=re.MULTILINE
        )
        (entry,) = (text for text in sections if slug(text.partition("\n")[0]) == anchor)
        listed = dict(re.findall(r"^- `(\S+)` (.*)", entry, re.MULTILINE))
        assert {name for name in listed if ".NAME." not in name} == set(component.spec.fields)
        for name, field in component.spec.fields.items():
            assert without_addresses(field.doc) in without_addresses(listed[name]), name


def without_addresses(markdown: str) -> str:
    return re.sub(r"\]\(\S+?\)", "]", markdown)
