"""`--fast`, `--slow` and `--all` select the right tests, checked on real pytest runs."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.selection import SLOW_LIST, SlowList
from tests.tidy.source import ROOT, assert_none
from tests.tidy.test_contract import missing_tests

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
    (tmp_path / "test_never_imported.py").write_text(
        "pytestmark = [\n    pytest.mark.cluster,\n    pytest.mark.slow,\n]\n"
    )
    output = run_pytest(tmp_path, "-n 2")
    assert "1 files have only slow or server tests" in output
    assert "1 tests need a server" in output
    assert "1 tests are slow" in output
    assert "./dev test --slow" in output


def test_the_most_specific_entry_of_the_slow_list_decides() -> None:
    listed = SlowList("# note\na/\n!a/b/\n!a/test_c.py::test_d\na/b/test_e.py::test_f\n")
    expected = {
        "a/test_c.py::test_d[x/y]": False,
        "a/test_c.py::test_dd": True,
        "a/z/test_c.py::test_d": True,
        "a/b/test_e.py::test_f[1]": True,
        "a/b/test_e.py::test_g": False,
        "aa/test_c.py::test_d": False,
    }
    assert {nodeid: listed.has(nodeid) for nodeid in expected} == expected
    files = ("a/test_c.py", "a/test_z.py", "a/b/test_e.py")
    assert [path for path in files if listed.has_whole_file(path)] == ["a/test_z.py"]


def test_every_entry_of_the_slow_list_exists() -> None:
    entries = [entry for entry in SLOW_LIST.entries if not (ROOT / entry).is_dir()]
    assert_none(missing_tests({"tests/slow.txt": entries}))
