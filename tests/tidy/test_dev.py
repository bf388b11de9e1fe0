"""`./dev install` uses the machine's package index and never deletes the user's files."""

import os
import runpy
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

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


def test_uv_gets_the_settings_that_pip_would_use() -> None:
    listing = """\
:env:.index-url='https://user:a,b@mirror.example/simple'
:env:.disable-pip-version-check='1'
download.proxy='http://other-command.example'
global.cert='/etc/company ca.pem'
global.extra-index-url='\\nhttps://one.example/simple\\nhttps://two.example/simple'
global.find-links='/overridden'
global.index-url='https://overridden.example/simple'
install.find-links='/wheels /more-wheels'
"""
    assert runpy.run_path(str(ROOT / "dev"))["uv_variables"](listing) == {
        "UV_INDEX_URL": "https://user:a,b@mirror.example/simple",
        "UV_EXTRA_INDEX_URL": "https://one.example/simple https://two.example/simple",
        "UV_FIND_LINKS": "/wheels,/more-wheels",
        "SSL_CERT_FILE": "/etc/company ca.pem",
    }


@pytest.mark.parametrize(("flags", "is_used"), [(os.ST_NOSUID, True), (os.ST_NOEXEC, False)])
def test_tests_use_the_ram_disk_only_if_it_runs_programs(monkeypatch, tmp_path, flags, is_used):
    run_test = runpy.run_path(str(ROOT / "dev"))["run_test"]
    variables = {}
    run_test.__globals__.update(RAM_DISK=tmp_path, exec_module=lambda *_: 0)
    with monkeypatch.context() as patch:
        patch.setattr(os, "environ", variables)
        patch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=flags))
        patch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=10 << 30))
        run_test([])
    assert variables == ({"TMPDIR": str(tmp_path)} if is_used else {})


def test_an_environment_of_an_older_python_is_reported_and_kept(tmp_path: Path) -> None:
    settings = tmp_path / "old" / "pyvenv.cfg"
    settings.parent.mkdir()
    settings.write_text("home = /usr/bin\nversion = 3.14.4\n")
    result = install(tmp_path, "old")
    assert (result.returncode, settings.exists()) == (2, True)
    assert f"Delete {settings.parent}" in result.stderr


@pytest.mark.parametrize(
    ("reports", "venv", "switches"),
    [("Python 3.99.1", "", True), ("Python 3.99.1", "mine", False), ("not active", "", False)],
)
def test_the_projects_python_is_preferred(tmp_path: Path, reports, venv, switches) -> None:
    for name in ("dev", "pyproject.toml", "requirements.lock"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / ".python-version").write_text("3.99\n")
    (tmp_path / "python3.99").write_text(f'#!/bin/sh\necho "{reports}" "$2"\n')
    (tmp_path / "python3.99").chmod(0o755)
    printed = subprocess.check_output(
        [sys.executable, tmp_path / "dev", "requirements"],
        env={"PATH": str(tmp_path), "MOLECULE_VENV": venv},
        text=True,
    )
    assert (printed == f"{reports} requirements\n") is switches
    assert ("grpcio==" in printed) is not switches
