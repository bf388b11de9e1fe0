"""The console's templates are repositories that lint cleanly and pass their own test cases."""

import asyncio
import json

import pytest
import yaml

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.imported import catalog
from molecule.rehearsal import suite
from tests.tidy.source import ROOT
from tests.unit.rehearsal.case_runner import REGISTRY

TEMPLATES = ROOT / "console/src/templates"
PLACEHOLDER = b"replace-me.invalid"
NAMES = sorted(folder.name for folder in TEMPLATES.iterdir() if folder.is_dir())
REWRITTEN = json.loads(
    (ROOT / "console/src/pages/design/processes/new/ownData.snap").read_text(encoding="utf-8")
)
"""The files that the console makes of each template for unrelated data; see `ownData.test.ts`."""


def files_of(name: str) -> dict[str, bytes]:
    folder = TEMPLATES / name
    paths = (path for path in folder.rglob("*") if path.is_file())
    return {
        path.relative_to(folder).as_posix(): path.read_bytes().replace(PLACEHOLDER, b"localhost")
        for path in paths
    }


def test_there_are_at_least_twelve_templates() -> None:
    assert len(NAMES) >= 12


@pytest.mark.parametrize("name", NAMES)
def test_a_template_passes_lint(name: str) -> None:
    result = lint(files_of(name), REGISTRY, Limits())
    assert result.faults == ()
    # A template cannot know how to ask the user's API whether a POST arrived.
    assert [each.what for each in result.warnings] == []


@pytest.mark.parametrize("name", NAMES)
def test_a_template_passes_its_test_cases(name: str) -> None:
    report = asyncio.run(suite.run(files_of(name), REGISTRY, Limits(), crash_everywhere=False))
    assert (report.findings, report.untried) == ((), ())
    assert [(case.name, case.problems) for case in report.results if case.problems] == []


@pytest.mark.parametrize("name", NAMES)
def test_a_template_has_a_business_key_and_replaces_no_shared_file(name: str) -> None:
    """The console replaces the template's name with that of the new process."""
    files = files_of(name)
    assert yaml.safe_load(files[f"processes/{name}.yaml"])["options"]["track"]
    unprefixed = [path for path in files if not path.partition("/")[2].startswith(name)]
    assert unprefixed == ["environments/dev.yaml"]


@pytest.mark.parametrize("name", REWRITTEN)
def test_a_template_for_the_users_data_passes_lint_and_its_test_cases(name: str) -> None:
    texts = REWRITTEN[name].items()
    files = {path: text.encode().replace(PLACEHOLDER, b"localhost") for path, text in texts}
    process = files["processes/birds.yaml"]
    for application in ("redmine", "stripe"):
        if f"{application}.".encode() in process:
            files[f"connectors/{application}.yaml"] = catalog.content(application)
    result = lint(files, REGISTRY, Limits())
    assert [each.what for each in (*result.faults, *result.warnings)] == []
    if b"redmine.issues.list" not in process:
        report = asyncio.run(suite.run(files, REGISTRY, Limits(), crash_everywhere=False))
        assert report.findings == ()
        assert report.results
        assert [(case.name, case.problems) for case in report.results if case.problems] == []
