"""`.ci/run` runs the stages that it is given. A copy runs here, with a `dev` that only records."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

DEV = """
import os, shutil, sys
with open("calls", "a") as calls:
    calls.write(" ".join(sys.argv[1:]) + "\\n")
record = os.environ.get("MOLECULE_TEST_RECORD", "")
if os.path.isfile(prepared := os.path.basename(record)):
    shutil.copy(prepared, record)
sys.exit(sys.argv[1] in ("check", os.environ.get("FAILING")))
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setenv("MOLECULE_CI_RECORDS", str(tmp_path / "records"))
    (tmp_path / ".ci").mkdir()
    script = shutil.copy(Path(__file__).parents[2] / ".ci/run", tmp_path / ".ci")
    (tmp_path / ".ci/changed-files").write_text('#!/bin/sh\necho "$CHANGED"\n')
    (tmp_path / ".ci/changed-files").chmod(0o755)
    (tmp_path / "dev").write_text(DEV)
    shutil.copy(Path(__file__).parents[2] / ".python-version", tmp_path)

    def run_script(*names):
        (tmp_path / "calls").write_text("")
        result = subprocess.run([script, *names], capture_output=True, text=True, check=False)
        return result, re.sub(r"/run-[\w-]+", "", (tmp_path / "calls").read_text()).splitlines()

    return run_script


def test_named_stages_run_after_those_they_need_and_a_failure_counts(run):
    result, calls = run("browser", "check")
    assert calls == ["install", "check", "servers --system", "console build", "console e2e"]
    assert (result.returncode, result.stdout.splitlines()[-1]) == (1, "4 passed, 1 failed")


def record(path, *results):
    entries = (
        {"test": test, "phase": phase, "outcome": outcome, "seconds": 1.0}
        for test, phase, outcome in results
    )
    path.write_text("".join(f"{json.dumps(entry)}\n" for entry in entries))


def test_a_repeated_test_counts_once_and_any_failure_of_it_counts(run, tmp_path):
    quoted = 'b[", "outcome": "failed", "seconds": 1]'
    passes = [(test, "call", "passed") for test in ("a", quoted, "c")]
    others = [("a", "setup", "passed"), ("d", "setup", "skipped")]
    record(tmp_path / "slow and server tests.jsonl", *passes, *others)
    record(tmp_path / "MySQL tests.jsonl", *passes)
    result, _ = run("mysql", "slow")  # Each of the four installations counts as a test.
    assert (result.returncode, result.stdout.splitlines()[-1]) == (0, "7 passed, 0 failed")
    record(tmp_path / "MySQL tests.jsonl", *passes, ("c", "teardown", "failed"))
    result, _ = run("mysql", "slow")
    assert (result.returncode, result.stdout.splitlines()[-1]) == (1, "6 passed, 1 failed")


def test_a_stage_that_fails_after_its_tests_passed_is_a_failure(run, tmp_path, monkeypatch):
    monkeypatch.setenv("FAILING", "test")
    record(tmp_path / "fast tests.jsonl", ("a", "call", "passed"))
    result, _ = run("fast")
    assert (result.returncode, result.stdout.splitlines()[-1]) == (1, "2 passed, 1 failed")


def test_an_unknown_name_runs_nothing(run):
    result, calls = run("check", "fats")
    assert (result.returncode, calls) == (2, [])
    assert 'no stage "fats"' in result.stderr


def test_the_listed_stages_are_the_whole_pipeline(run):
    names = [line.split()[0] for line in run("--list")[0].stdout.splitlines()]
    named = {call for call in run(*names)[1] if "tests/upgrade" not in call}
    assert named == {call for call in run("all")[1] if "--collect-only" not in call}


@pytest.mark.parametrize("changed", ["console/src/main.tsx", "README.md", "*"])
def test_the_default_tier_reports_what_it_leaves_out(run, monkeypatch, changed):
    monkeypatch.setenv("CHANGED", changed)
    result, calls = run()
    assert {"check", "console check", "test -q --refuse-unlisted-skips"} <= set(calls)
    assert any(call.endswith("--slow --recent") for call in calls)
    assert not any(call.startswith("chaos") for call in calls)
    assert "ci: left out the stages mysql, chaos-hybrid" in result.stdout
    assert ("console test" in calls) == (changed != "README.md")
    assert ("console test" in calls) != ("console test controlNames" in calls)
    assert ("console test" in calls) != ("left out the console's unit tests" in result.stdout)


@pytest.mark.parametrize(
    "changed", ["console/src/main.tsx", "molecule/model/operations/promotions.py", "README.md"]
)
def test_a_change_to_the_console_or_the_api_tests_every_page(run, monkeypatch, changed):
    monkeypatch.setenv("CHANGED", changed)
    assert ("console e2e e2e/walk" in run()[1]) == (changed != "README.md")


def test_the_latest_runs_are_kept_and_other_files_are_left_alone(run, tmp_path):
    for name in ("notes", *(f"run-20200101T0000{second:02}Z-old" for second in range(50))):
        (tmp_path / "records" / name).mkdir(parents=True)
    run("check")
    notes, oldest, *others = sorted((tmp_path / "records").iterdir())
    assert (notes.name, oldest.name, len(others)) == ("notes", "run-20200101T000001Z-old", 49)
    code, _, name = (others[-1] / "results").read_text().splitlines()[-1].split("\t")
    assert (code, name) == ("1", "check")
