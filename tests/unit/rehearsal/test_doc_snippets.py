"""The test cases shown in the docs pass as written and match the editor schema."""

import asyncio
import re

from molecule.config import Limits
from molecule.definition.authoring import case_file_schema
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import load
from molecule.formats.schemas.json_schema import Schema
from molecule.rehearsal import case_files, suite
from tests.tidy.source import ROOT, tracked
from tests.unit.rehearsal.case_runner import REGISTRY


def blocks(page: str) -> list[str]:
    text = (ROOT / page).read_text(encoding="utf-8")
    return re.findall(r"```yaml\n(.*?)```", text, re.DOTALL)


def test_the_case_of_each_page_holds_for_the_process_of_the_first_page() -> None:
    files: dict[str, bytes] = {}
    for block in blocks("docs/processes.md"):
        named = re.match(r"# (\S+\.yaml)\n", block)
        files[named[1] if named else "processes/keep-rate.yaml"] = block.encode()
    (case,) = (block for block in blocks("docs/reference/testing.md") if "cases:" in block)
    for text in (files["tests/keep-rate.yaml"], case.encode()):
        tried = {**files, "tests/keep-rate.yaml": text}
        found = asyncio.run(suite.run(tried, REGISTRY, Limits(), crash_everywhere=True))
        assert found.findings == ()
        assert [result.problems for result in found.results] == [()]


def test_the_readme_shows_the_quickstart_process_and_its_case_passes() -> None:
    folder = ROOT / "docs/quickstart"
    files = {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*.yaml")}
    assert blocks("README.md") == [files["processes/shop-orders.yaml"].decode()]
    found = asyncio.run(suite.run(files, REGISTRY, Limits(), crash_everywhere=True))
    assert found.findings == ()
    assert [result.problems for result in found.results] == [()]


def test_the_schema_of_cases_knows_every_field_and_takes_all_that_there_are() -> None:
    assert tuple(sorted(case_file_schema.CASE)) == tuple(sorted(case_files.CASE_FIELDS))
    assert tuple(sorted(case_file_schema.EXPECT)) == tuple(sorted(case_files.EXPECT_FIELDS))
    schema = Schema(case_file_schema.schema())
    texts = [
        (ROOT / path).read_text(encoding="utf-8")
        for path in tracked()
        if "/repository/tests/" in path
    ]
    texts += [block for block in blocks("docs/reference/testing.md") if "cases:" in block]
    assert len(texts) >= 3
    for text in texts:
        root = load(text.encode(), Findings("x", limit=1), Limits())
        assert root is not None
        assert schema.validation_errors(root.plain()) == []


def test_the_schema_of_cases_finds_faults() -> None:
    schema = Schema(case_file_schema.schema())
    for case in (
        {"name": "a"},
        {"name": "a", "expect": {"stat": "FAILED"}},
        {"name": "a", "expect": {}, "crash": {"after": "a", "before": "b"}},
        {"name": "a", "expect": {"effects": [{"target": "x"}]}},
        {"name": "a", "expect": {}, "answers": {"a": [{"error": "transient"}]}},
        {"name": "a", "expect": {}, "inputs": []},
    ):
        assert schema.validation_errors({"process": "p", "cases": [case]}), case
    sound = {"name": "a", "expect": {}}
    assert schema.validation_errors({"process": "p", "cases": [sound]}) == []
