"""Histories that the harness wrote in release 0.2.0 give the same results today.

The code of that release wrote the histories and results in `release_0_2_0/`. Do not edit them.
"""

import gzip
import json
from pathlib import Path

import pytest

from chaos.checker import check_history
from molecule.chaos.checks import checker
from molecule.chaos.checks.result import Verdict
from molecule.chaos.history.files import parse_history
from molecule.chaos.history.queries import History

FIXTURES = Path(__file__).with_name("release_0_2_0")
REWORDED_RULES = {
    "an end without a reason": "an unsuccessful execution has no reason",
    "the books do not balance": "the conservation counters do not add up",
    "the books differ from what is there": "the conservation counters do not match the executions",
    "the canary secret got out": "the canary secret leaked",
}


def read(name: str) -> History:
    with gzip.open(FIXTURES / f"{name}.jsonl.gz", "rt", encoding="utf-8") as file:
        return parse_history(file)


@pytest.mark.parametrize("name", ["passed", "failed"])
def test_the_result_and_the_violations_are_the_same(name: str) -> None:
    old = json.loads((FIXTURES / "results.json").read_text("utf-8"))[name]

    result = check_history(read(name))

    assert (result.has_passed, len(result.coverage_gaps)) == (old["passed"], old["gaps"])
    assert sorted(
        (one.invariant, one.rule, list(one.ids), list(one.lines)) for one in result.violations
    ) == sorted(
        (invariant, REWORDED_RULES.get(rule, rule), ids, lines)
        for invariant, rule, ids, lines in old["violations"]
    )


def test_the_victim_role_is_read_from_the_evidence() -> None:
    assert read("passed").faults[0].aim == "leader"


def test_the_shared_checks_alone_never_pass_a_run_of_the_harness() -> None:
    assert checker.check_history(read("passed")).verdict is Verdict.PROVES_NOTHING
    assert checker.check_history(read("failed")).verdict is Verdict.BROKEN
