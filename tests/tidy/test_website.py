"""The documentation site builds without warnings and loads nothing from other sites."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.tidy.source import ROOT, assert_none
from tools import sizing, website


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Build the site once. Broken links and pages missing from the navigation fail the build."""
    into = tmp_path_factory.mktemp("site")
    command = [sys.executable, "-m", "tools.website", "--into", str(into)]
    built = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert built.returncode == 0, built.stdout + built.stderr
    return into


@pytest.mark.parametrize(("link", "code"), [("#home", 0), ("gone.md", 1), ("#gone", 1)])
def test_a_broken_link_fails_the_build(tmp_path: Path, link: str, code: int) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs/README.md").write_text(f"# Home\n\n[a link]({link})\n")
    validation = yaml.safe_load((ROOT / "mkdocs.yml").read_text("utf-8"))["validation"]
    config = tmp_path / "mkdocs.yml"
    config.write_text(yaml.safe_dump({"site_name": "Test", "validation": validation}))
    assert website.main(["--into", str(tmp_path / "site")], config) == code


def test_nothing_is_fetched_from_other_sites(site: Path) -> None:
    found = [
        f"{path.relative_to(site)} loads {address}"
        for path in (*site.rglob("*.html"), *site.rglob("*.css"))
        for address in website.external_resources(path.read_text("utf-8"))
    ]
    # The theme loads Mermaid from another site when a page has a diagram.
    found += [
        f"{path.relative_to(site)} has a Mermaid diagram"
        for path in site.rglob("*.html")
        if re.search(r'class="[^"]*\bmermaid\b', path.read_text("utf-8"))
    ]
    assert_none(found)


def test_the_search_knows_every_page(site: Path) -> None:
    index = json.loads((site / "search" / "search_index.json").read_text("utf-8"))
    known = {entry["location"].partition("#")[0] for entry in index["docs"]}
    pages = {f"{path.parent.relative_to(site)}/" for path in site.rglob("index.html")}
    assert_none(sorted(pages - known - {"./"}))


def test_lists_render_as_on_github(site: Path) -> None:
    """MkDocs, unlike GitHub, needs a blank line between a paragraph and a list."""
    found = []
    for path in site.rglob("index.html"):
        plain = re.sub(r"<(pre|code).*?</\1>", "", path.read_text("utf-8"), flags=re.DOTALL)
        lines = re.findall(r"<p>[^<]*\n((?:\*|-|\d+\.) [^\n]{,60})", plain)
        found += [f"{path.relative_to(site)}: {line}" for line in lines]
    assert_none(found)


@pytest.mark.parametrize(
    "page",
    [
        '<script src="https://cdn.example.com/a.js"></script>',
        '<link rel="stylesheet" href="//fonts.example.com/css">',
        "<img src='http://example.com/a.png'>",
        "<style>a { background: url(https://example.com/a.png) }</style>",
    ],
)
def test_the_rule_finds_what_would_be_fetched(page: str) -> None:
    assert website.external_resources(page)


def test_ordinary_links_are_allowed() -> None:
    assert website.external_resources('<a href="https://example.com">x</a><img src="a.png">') == []


def test_a_new_page_appears_in_the_navigation() -> None:
    entries = ["README.md", {"How-to": ["a/one.md", "a/*"]}, {"Runbooks": "runbooks/*"}, "*"]
    pages = ["README.md", "a/one.md", "a/two.md", "a/README.md", "new.md"]
    placed = ["README.md", {"How-to": ["a/one.md", "a/README.md", "a/two.md"]}, "new.md"]
    assert website.expand_navigation(entries, pages) == placed
    with_runbooks = website.expand_navigation(entries, [*pages, "runbooks/disk.md"])
    assert {"Runbooks": ["runbooks/disk.md"]} in with_runbooks


def test_a_page_appears_under_its_closest_entry() -> None:
    entries = ["a/*", {"B": "a/b/*"}]
    placed = ["a/two.md", "a/one.md", {"B": ["a/b/x.md"]}]
    assert website.expand_navigation(entries, ["a/two.md", "a/b/x.md", "a/one.md"]) == placed


def test_links_out_of_the_docs_lead_to_pages_of_the_site() -> None:
    chart = website.adapt_markdown(
        "[c](../../helm/molecule/README.md#values)", "operations/kubernetes.md"
    )
    assert chart == "[c](chart.md#values)"
    back = website.adapt_markdown("[k](../../docs/operations/kubernetes.md)", "operations/chart.md")
    assert back == "[k](kubernetes.md)"
    folder = website.adapt_markdown("[p](../examples/processes)", "reference/language.md")
    assert folder == "[p](../examples/processes.md)"
    assert website.adapt_markdown("`[c](../../helm/molecule/README.md)`", "a.md").startswith(
        "`[c](../.."
    )


def test_the_sizing_guide_states_the_retention_limit() -> None:
    page = (ROOT / "docs" / "operations" / "sizing.md").read_text("utf-8")
    assert f" {sizing.retention_limit_gb():.0f} GB" in page
