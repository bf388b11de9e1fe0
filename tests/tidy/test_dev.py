"""`./dev install` never deletes files that it did not create."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.tidy.source import ROOT


def install(tmp_path: Path, venv: str) -> subprocess.CompletedProcess[str]:
    """Run `./dev install` as on a Debian system without python3-venv."""
    for name in ("dev", "pyproject.toml", "requirements.lock"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / "without").mkdir()
    (tmp_path / "without" / "venv.py").write_text("raise SystemExit('ensurepip is not available')")
    return subprocess.run(
        [sys.executable, str(tmp_path / "dev"), "install"],
        env={**os.environ, "MOLECULE_VENV": venv, "PYTHONPATH": str(tmp_path / "without")},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


@pytest.mark.parametrize("venv", ["", "mine", "."])
def test_a_failed_install_deletes_no_user_files(tmp_path: Path, venv: str) -> None:
    work = tmp_path / "mine" / "work.txt"
    work.parent.mkdir()
    work.write_text("of a whole day")
    result = install(tmp_path, venv)
    assert (result.returncode, work.exists()) == (2, True), result.stderr


def test_an_interrupted_install_starts_again(tmp_path: Path) -> None:
    venv = tmp_path / "new"
    (venv / "bin").mkdir(parents=True)
    (venv / "pyvenv.cfg").touch()
    (venv / "bin" / "python").symlink_to(sys.executable)
    assert "ensurepip is not available" in install(tmp_path, "new").stderr
