"""Every fast test runs exactly once when the workers share the files, checked on real runs."""

import subprocess
import sys

from tests.tidy.source import ROOT

_FILES = [f"test_{number}" for number in range(8)]
_RECORDING_TESTS = """
import os

def record(what):
    with open("record", "a") as file:
        file.write(f"{what}:{__name__}\\n")

record("imported")

def test_crash():
    if os.environ.get("CRASH") == __name__:
        os._exit(1)

def test_it():
    record("ran")
"""


def run_pytest(folder, *arguments, crash=""):
    for name in _FILES:
        (folder / f"{name}.py").write_text(_RECORDING_TESTS)
    (folder / "pytest.ini").write_text("[pytest]\n")
    plugins = ["xdist", "tests.selection", "tests.sharding", "no:cacheprovider"]
    result = subprocess.run(
        [sys.executable, "-m", "pytest", *(f"-p{name}" for name in plugins), "-n2", *arguments],
        cwd=folder,
        env={"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "CRASH": crash},
        capture_output=True,
        text=True,
        check=False,
    )
    return result, sorted((folder / "record").read_text().split())


def test_each_file_is_imported_and_run_once(tmp_path):
    result, record = run_pytest(tmp_path)
    assert record == [f"{what}:{name}" for what in ("imported", "ran") for name in _FILES]
    assert (result.returncode, "[100%]" in result.stdout) == (0, True), result.stdout


def test_a_crashed_worker_fails_the_run_and_its_shard_is_finished(tmp_path):
    result, record = run_pytest(tmp_path, crash="test_1")
    assert [line for line in record if "ran" in line] == [f"ran:{name}" for name in _FILES]
    assert (result.returncode, "1 failed, 15 passed" in result.stdout) == (1, True), result.stdout


def test_a_file_that_is_named_runs_once(tmp_path):
    _, record = run_pytest(tmp_path, "--fast", "test_1.py")
    assert [line for line in record if "ran" in line] == ["ran:test_1"]
