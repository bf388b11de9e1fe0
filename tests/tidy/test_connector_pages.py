"""Each connector's page shows a complete repository, which passes lint."""

import re

import pytest

from molecule.component import registry
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.tidy.source import ROOT
from tests.tidy.test_examples import files_for

KNOWN = registry.discover(extensions=False)
PAGES = [f"docs/connectors/{name}.md" for name in sorted(KNOWN.connectors)]


def shown_files(page: str) -> dict[str, str]:
    """Return the blocks whose first line names a file. A later block of one name is a variation."""
    blocks = re.findall(r"```yaml\n# (\S+\.yaml)\n(.*?)```", (ROOT / page).read_text(), re.DOTALL)
    return dict(reversed(blocks))


def errors(files: dict[str, str]) -> list[str]:
    result = lint({path: text.encode() for path, text in files.items()}, KNOWN, Limits())
    return [str(fault) for fault in result.faults]


@pytest.mark.parametrize("page", PAGES)
def test_the_example_is_complete_and_passes_lint(page: str) -> None:
    files = shown_files(page)
    assert {path.split("/")[0] for path in files} >= {"connections", "environments", "processes"}
    assert errors(files | files_for(page)) == []


@pytest.mark.parametrize("missing", ["connections/post.yaml", "connections/store.yaml"])
def test_an_example_that_lacks_a_connection_is_found(missing: str) -> None:
    files = shown_files("docs/connectors/mail.md")
    del files[missing]
    assert errors(files)
