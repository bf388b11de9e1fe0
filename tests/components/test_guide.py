"""The package in `docs/extending/protocols.md` works exactly as shown, as an extension."""

import os
import re
import subprocess
import sys
from pathlib import Path

from tests.components.guide import install, shown_files
from tests.tidy.source import ROOT


def test_the_connector_of_the_guide_keeps_the_contract_and_passes_its_test(tmp_path: Path) -> None:
    install(tmp_path, {"molecule_memcached/__init__.py": "", **shown_files()})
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
