"""The pages for designers: every example runs, every pattern has one, nothing is stale."""

import asyncio
import re
from collections.abc import Iterator
from textwrap import dedent, indent
from typing import Any

import pytest
import yaml

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.syntax import unsupported_features
from molecule.rehearsal import suite
from tests.patterns.__main__ import RUNNABLE_PATTERNS
from tests.tidy.source import ROOT, tracked
from tests.unit.rehearsal.case_runner import REGISTRY


def repository(folder: str) -> dict[str, bytes]:
    """The files of one, as `apply` gets them."""
    found = [path for path in tracked() if path.startswith(folder)]
    return {path.removeprefix(folder): (ROOT / path).read_bytes() for path in found}


EXAMPLES = "docs/examples/"
COMPLETE = "complete/"
ALL = repository(EXAMPLES)
FILES = {path: content for path, content in ALL.items() if not path.startswith(COMPLETE)}
"""Short processes, each for one thing."""
WHOLE = repository(EXAMPLES + COMPLETE)
"""Longer ones, as somebody has them at work."""
HYBRID = {
    name: repository(f"docs/patterns/{name}/")
    for name in sorted(RUNNABLE_PATTERNS)
    if name != "boomi-migration"  # an export, not a repository
}
"""Patterns of integration, each with servers that `./dev pattern` starts."""
REPOSITORIES = {"short": FILES, "complete": WHOLE, **HYBRID}
LEAVES_DOUBTS = "standby"
"""This pattern's bank offers no way to verify a payment, so a crash leaves it in doubt."""
LINK = r"(examples/|examples/complete/|patterns/[\w-]+/)processes/([\w-]+)\.yaml"
PROCESSES = {
    f"{folder}{path.removesuffix('.yaml').removeprefix('processes/')}"
    for folder, files in (
        (EXAMPLES.removeprefix("docs/"), FILES),
        (f"{EXAMPLES.removeprefix('docs/')}{COMPLETE}", WHOLE),
        *((f"patterns/{name}/", files) for name, files in HYBRID.items()),
    )
    for path in files
    if path.startswith("processes/")
}
PATTERNS = (ROOT / "docs/reference/patterns.md").read_text(encoding="utf-8")
LANGUAGE = "".join(
    (ROOT / f"docs/reference/{page}.md").read_text(encoding="utf-8")
    for page in ("language", "errors", "effects")
)
RUN_ON_A_NODE = ("Records with several parts",)
"""The sections whose snippet `test_recommended_forms.py` reads from the manual and runs."""
MANUAL = "".join(page.read_text(encoding="utf-8") for page in sorted(ROOT.glob("docs/**/*.md")))
LATER = {
    word
    for names in ("STEP_FIELDS", "OPTIONS", "ENVIRONMENT_FIELDS")
    for word in vars(unsupported_features).get(names, ())
}
"""What this release refuses by name."""

Row = tuple[str, str, str]


def rows(page: str, part: str) -> list[Row]:
    """The rows of all tables below this heading of the second level."""
    (text,) = re.findall(rf"^## {part}\n(.*?)(?=^## |\Z)", page, re.MULTILINE | re.DOTALL)
    found = re.findall(r"^\| (.+?) \| (.+) \| (.+?) \|$", text, re.MULTILINE)
    return [row for row in found if row[2] != "see"]


def shown(row: Row) -> str:
    """The process that a row links; empty when it links none."""
    found = re.fullmatch(rf"\[([\w-]+)\]\(\.\./{LINK}\)", row[2])
    return f"{found[2]}{found[1]}" if found and found[1] == found[3] else ""


def planned_features(text: str) -> set[str]:
    """The words behind each `later:`."""
    lists = re.findall(r"later:\s+((?:`[^`]+`(?:, )?)+)", text)
    return {word for each in lists for word in re.findall(r"`([^`]+)`", each)}


def row_errors(row: Row, processes: set[str]) -> list[str]:
    name, here, see = row
    if see == "not yet":
        return [] if planned_features(here) else [f"{name}: says not which word comes later"]
    if see == "no" or re.fullmatch(r"\[[\w ]+\]\([\w./-]+\.md\)", see):
        return []
    return [] if shown(row) in processes else [f"{name}: {see} is no example"]


@pytest.mark.parametrize("name", REPOSITORIES)
def test_every_example_holds_with_a_crash_at_every_step(name: str) -> None:
    # Each SELECT of the night costs a process of its own: a hundred crashes would take minutes.
    crashes = name not in ("nightly-flights", LEAVES_DOUBTS)
    files = REPOSITORIES[name]
    found = asyncio.run(suite.run(files, REGISTRY, Limits(), crash_everywhere=crashes))
    assert found.findings == ()
    assert {(one.name, one.problems) for one in found.results if one.problems} == set()
    # One case leaves out the patient's sex on purpose.
    assert [x for one in found.results for x in one.warnings if "`PID.f8`" not in x] == []
    assert found.untried == ()
    assert not crashes or sum(one.crashes for one in found.results) > len(found.results)


@pytest.mark.parametrize("name", REPOSITORIES)
def test_examples_have_no_lint_errors_or_warnings(name: str) -> None:
    result = lint(REPOSITORIES[name], REGISTRY, Limits())
    assert (result.faults, result.warnings) == ((), ())


def test_the_tables_are_full_and_every_row_has_its_example() -> None:
    parts = {
        "Enterprise integration patterns": 65,
        "Workflow patterns": 20,
        "Boomi": 26,
        "Other Boomi concepts": 16,
    }
    assert {part: len({row[0] for row in rows(PATTERNS, part)}) for part in parts} == parts
    found = [row for part in parts for row in rows(PATTERNS, part)]
    assert [fault for row in found for fault in row_errors(row, PROCESSES)] == []
    assert {shown(row) for row in found} - {""} <= PROCESSES


def test_every_example_is_linked() -> None:
    """A complete example in docs/patterns is introduced by the README of its own folder."""
    linked = {folder + name for folder, name in re.findall(LINK, MANUAL)}
    index = (ROOT / "docs/patterns/README.md").read_text(encoding="utf-8")
    linked |= {name for name in PROCESSES if f"]({name.split('/')[1]}/README.md)" in index}
    assert PROCESSES - linked == {"examples/give-task"}  # greet-colleague calls it


def test_every_pattern_can_be_seen() -> None:
    folders = {path.split("/")[2] for path in tracked() if path.startswith("docs/patterns/")}
    assert folders - {"README.md"} == RUNNABLE_PATTERNS.keys()


def test_features_documented_as_planned_are_refused() -> None:
    """When a word begins to work, the rows that name it need an example instead."""
    assert planned_features(PATTERNS) - LATER == set()
    assert planned_features(LANGUAGE) - LATER == set()


@pytest.mark.parametrize(
    "row",
    [
        ("A", "`b`", "not yet"),
        ("A", "`b`", "yes"),
        ("A", "`b`", "[gone](../examples/processes/gone.yaml)"),
        ("A", "`b`", "[gone](../examples/processes/take-order.yaml)"),
    ],
)
def test_a_row_without_example_is_found(row: Row) -> None:
    assert row_errors(row, PROCESSES)


def blocks(page: str) -> list[str]:
    return re.findall(r"```yaml\n(.*?)```", page, re.DOTALL)


def contains_block(block: str, text: str) -> bool:
    """Whole lines of the text, perhaps further to the right."""
    begins = re.findall(rf"^( *){re.escape(block.partition(chr(10))[0])}$", text, re.MULTILINE)
    return any(f"\n{indent(block, more)}" in f"\n{text}" for more in begins)


def test_every_snippet_of_the_language_page_is_part_of_an_example() -> None:
    texts = [content.decode() for files in REPOSITORIES.values() for content in files.values()]
    texts += [blocks(LANGUAGE.partition(f"# {heading}\n")[2])[0] for heading in RUN_ON_A_NODE]
    shown_there = blocks(LANGUAGE)
    assert len(shown_there) > 5
    lost = [
        block for block in shown_there if not any(contains_block(block, text) for text in texts)
    ]
    assert lost == []


def keywords_of(node: Any) -> Iterator[str]:
    """Types of steps and triggers, and their fields; not the names that a process invents."""
    if isinstance(node, dict):
        if isinstance(node.get("type"), str):
            yield from (node["type"], *node)
        for inner in node.values():
            yield from keywords_of(inner)
    elif isinstance(node, list):
        for inner in node:
            yield from keywords_of(inner)


@pytest.mark.parametrize("path", [path for path in WHOLE if path.startswith("processes/")])
def test_the_complete_process_uses_only_keywords_from_the_manual(path: str) -> None:
    process = yaml.safe_load(WHOLE[path])
    text = re.sub(r"```.*?```", "", MANUAL, flags=re.DOTALL)
    code = " ".join(blocks(MANUAL) + re.findall(r"`([^`\n]+)`", text))
    known = set(re.findall(r"[\w.]*\w", code))
    assert {*keywords_of(process), *process, *process.get("options", {})} - known == set()


def test_a_changed_line_is_no_part_of_an_example() -> None:
    text = "steps:\n  - id: a\n    type: stop\n"
    assert contains_block(dedent("- id: a\n  type: stop\n"), text)
    assert not contains_block("- id: a\n  type: log\n", text)
    assert not contains_block("id: a\n", text)
