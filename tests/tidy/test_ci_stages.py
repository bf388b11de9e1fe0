"""`.ci/run` runs the stages that it is given. A copy runs here, with a `dev` that only records."""

import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

DEV = """
import sys
with open("calls", "a") as calls:
    calls.write(" ".join(sys.argv[1:]) + "\\n")
sys.exit(sys.argv[1] == "check")
"""


@pytest.fixture
def run(tmp_path):
    (tmp_path / ".ci").mkdir()
    script = shutil.copy(Path(__file__).parents[2] / ".ci/run", tmp_path / ".ci")
    (tmp_path / "dev").write_text(DEV)

    def run_script(*names):
        (tmp_path / "calls").write_text("")
        result = subprocess.run([script, *names], capture_output=True, text=True, check=False)
        return result, (tmp_path / "calls").read_text().splitlines()

    return run_script


def test_named_stages_run_after_those_they_need_and_a_failure_counts(run):
    result, calls = run("browser", "check")
    assert calls == ["install", "check", "servers --system", "console build", "console e2e"]
    assert (result.returncode, result.stdout.splitlines()[-1]) == (1, "4 passed, 1 failed")


def test_an_unknown_name_runs_nothing(run):
    result, calls = run("check", "fats")
    assert (result.returncode, calls) == (2, [])
    assert 'no stage "fats"' in result.stderr


def test_the_listed_stages_are_the_whole_pipeline(run):
    names = [line.split()[0] for line in run("--list")[0].stdout.splitlines()]
    named = {call for call in run(*names)[1] if "tests/upgrade" not in call}
    assert named == {call for call in run()[1] if "--collect-only" not in call}
