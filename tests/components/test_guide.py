"""The package in `docs/connectors.md` works exactly as shown, as a third-party extension."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

from tests.components.guide import shown_files
from tests.tidy.source import ROOT


def install(folder: Path) -> None:
    """Write the guide's files, and the metadata that installing them would create."""
    files = {"molecule_memcached/__init__.py": "", **shown_files()}
    project = tomllib.loads(files["pyproject.toml"])["project"]
    ((group, entries),) = project["entry-points"].items()
    info = f"molecule_memcached-{project['version']}.dist-info"
    files[f"{info}/METADATA"] = f"Name: {project['name']}\nVersion: {project['version']}\n"
    lines = [f"[{group}]", *(f"{name} = {module}" for name, module in entries.items())]
    files[f"{info}/entry_points.txt"] = "\n".join(lines)
    for path, text in files.items():
        (folder / path).parent.mkdir(exist_ok=True)
        (folder / path).write_text(text)


def test_the_connector_of_the_guide_keeps_the_contract_and_passes_its_test(tmp_path: Path) -> None:
    install(tmp_path)
    result = subprocess.run(
        (sys.executable, "-m", "pytest", "-v"),
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": os.pathsep.join((str(tmp_path), str(ROOT)))},
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    for type_ in ("memcached", "memcached.add", "memcached.watch", "shout"):
        assert f"test_contract[{type_}] PASSED" in result.stdout
    assert "test_failover_does_not_repeat_an_event PASSED" in result.stdout


def test_the_guide_imports_only_the_sdk() -> None:
    code = "\n".join(shown_files().values())
    imports = set(re.findall(r"^(?:from|import) molecule\b.*", code, re.MULTILINE))
    assert imports == {"from molecule import sdk", "from molecule.sdk import testing"}
