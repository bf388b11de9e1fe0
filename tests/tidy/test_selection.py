"""`--fast`, `--slow` and `--all` select the right tests, checked on real pytest runs."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.tidy.source import ROOT

_TESTS = """
import pytest

def test_fast(): pass

@pytest.mark.slow
def test_slow(): pass

@pytest.mark.server
def test_server(): pass
"""


def run_pytest(directory: Path, arguments: str) -> str:
    (directory / "test_sample.py").write_text(_TESTS)
    (directory / "pytest.ini").write_text("[pytest]\nmarkers =\n  slow\n  server\n")
    plugins = ("-p", "xdist", "-p", "tests.selection", "-p", "no:cacheprovider")
    return subprocess.run(
        [sys.executable, "-m", "pytest", *plugins, "-rp", *arguments.split()],
        cwd=directory,
        env={"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=True,
    ).stdout


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("", "fast"),
        ("-n 1", "fast"),
        ("--slow", "slow server"),
        ("--all", "fast slow server"),
        ("-n 1 test_sample.py", "fast slow server"),
        ("test_sample.py::test_slow", "slow"),
        ("--fast test_sample.py", "fast"),
        ("-m server", "server"),
    ],
)
def test_arguments_select_tests(tmp_path: Path, arguments: str, expected: str) -> None:
    passed = re.findall(r"^PASSED \S+::test_(\w+)", run_pytest(tmp_path, arguments), re.MULTILINE)
    assert passed == expected.split()


def test_the_summary_says_what_was_left_out_and_how_to_run_it(tmp_path: Path) -> None:
    output = run_pytest(tmp_path, "-n 1")
    assert "1 tests need a server" in output
    assert "1 tests are slow" in output
    assert "./dev test --slow" in output
