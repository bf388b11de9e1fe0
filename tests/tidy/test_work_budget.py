"""Typical executions do no more work than their budget, counted without a clock.

`python -m tests.bench.work_counts` prints the function calls, commits and log bytes. They leave out
work that a timer starts, and work inside libraries, which `./dev bench --only overhead` includes.
"""

import json
import subprocess
import sys
from pathlib import Path

import pytest

BUDGET = json.loads(Path(__file__).with_name("work_budget.json").read_text())
GROWTH_MAX = 1.03


@pytest.fixture(scope="module")
def counts():
    command = [sys.executable, "-m", "tests.bench.work_counts"]
    root = Path(__file__).parents[2]
    done = subprocess.run(
        command, cwd=root, capture_output=True, text=True, check=False, timeout=900
    )
    assert done.returncode == 0, done.stderr[-4_000:]
    return json.loads(done.stdout)


def test_no_count_grows_by_more_than_three_percent(counts):
    grown = [
        f"{job}: {counts[job][name]} {name} instead of {allowed}"
        for job, budget in BUDGET.items()
        for name, allowed in budget.items()
        if counts[job][name] > allowed * GROWTH_MAX
    ]
    assert not grown, "remove the work, or raise work_budget.json and give the reason in the commit"


def test_the_budget_is_close_to_every_count(counts):
    """A counter that saw nothing would pass the other test, and a saving must not be used up."""
    assert {job: set(own) for job, own in counts.items()} == {
        job: set(own) for job, own in BUDGET.items()
    }
    shrunk = [
        f"{job}: {counts[job][name]} {name} instead of {allowed}"
        for job, budget in BUDGET.items()
        for name, allowed in budget.items()
        if counts[job][name] < allowed * 0.9
    ]
    assert not shrunk, "lower work_budget.json to the output of `python -m tests.bench.work_counts`"
