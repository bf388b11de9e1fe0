"""Commands that work on a repository import only what it needs."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

FILES = {
    "connections/db.yaml": "{connection: db, connector: sql}",
    "connections/crm.yaml": "{connection: crm, connector: http}",
    "processes/copy.yaml": """
molecule: 2
process: copy
owner: sales@example.com
trigger: {type: manual}
steps:
  - {id: ask, type: http.request, connection: crm, path: "/people/${id}", output: {into: found}}
  - {id: shape, type: map, to: {id: id, name: $uppercase(name)}}
  - {id: save, type: sql.upsert, connection: db, table: people, match: [id]}
""",
}
OWN_MODULES_MAX = 850
"""Raise this only for code that lint needs. Importing every component exceeds it by far."""


def lint(folder: Path, files: dict[str, str]) -> tuple[str, set[str]]:
    """Return the findings, and the modules that linting has imported."""
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    script = (
        "import sys, molecule.cli.main as cli; cli.main(); print(*sys.modules, file=sys.stderr)"
    )
    command = [sys.executable, "-c", script, "process", "lint"]
    ran = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True)
    return ran.stdout, set(ran.stderr.splitlines()[-1].split())


def connectors_in(modules: set[str]) -> set[str]:
    return {name.split(".")[2] for name in modules if name.startswith("molecule.connectors.")}


def test_lint_imports_only_the_connectors_that_the_repository_names(tmp_path: Path) -> None:
    findings, modules = lint(tmp_path, FILES)

    assert findings == ""
    assert connectors_in(modules) == {"http", "sql"}
    assert not modules & {"cryptography", "httpx2", "molecule.config", "rich", "sqlalchemy"}
    assert sum(name.startswith("molecule.") for name in modules) <= OWN_MODULES_MAX


def test_a_suggestion_needs_no_import_of_the_suggested_connector(tmp_path: Path) -> None:
    misspelled = FILES["processes/copy.yaml"].replace("sql.upsert", "kafka.publsh")
    findings, modules = lint(tmp_path, FILES | {"processes/copy.yaml": misspelled})

    assert "did you mean kafka.publish" in findings
    assert connectors_in(modules) == {"http", "sql"}
