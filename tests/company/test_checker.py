"""The company is reproducible, and its checks find planted faults."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from chaos.checks import resource_growth
from tests.bench.process_exits import ExitLog
from tests.company.checker import Checker
from tests.company.processes import SIZE_MIN, Kind, Process, Record, generate

HOOK = Process("hook", "staging", Kind.WEBHOOK, (("$number(quantity) * {}", 3),), True, 5, 2)
RECORD = Record("r1", "Ada", 7)
RIGHT = {"process": "hook", "key": "r1", "revision": 2, "fields": {"field_0": 21}}


def checker_of(process: Process) -> Checker:
    checker = Checker()
    checker.deploying(process)
    return checker


def findings(checker: Checker) -> list[str]:
    checker.report_lost(sent_before_s=1)
    return [violation.partition(":")[0] for violation in checker.violations]


def test_a_seed_fixes_a_company_of_different_processes() -> None:
    company = generate(300, seed=4)
    assert company[:50] == generate(50, seed=4) != generate(50, seed=5)
    assert len({process.formulas for process in company}) == 300
    assert {process.kind for process in company[:SIZE_MIN]} == set(Kind)


@pytest.mark.parametrize(
    ("arrivals", "expected"),
    [
        ([("staging", {}, "a")], []),
        ([("staging", {}, "a"), ("staging", {}, "a")], []),
        ([], ["lost"]),
        ([("staging", {}, "a"), ("staging", {}, "b")], ["doubled"]),
        ([("staging", {}, "a"), ("staging", {"fields": {}}, "a")], ["wrong"]),
        ([("production", {}, "a")], ["wrong"]),
        ([("staging", {"fields": {"field_0": 22}}, "a")], ["wrong"]),
        ([("staging", {"fields": {"field_0": "21"}}, "a")], ["wrong"]),
        ([("staging", {"extra": 1}, "a")], ["wrong"]),
        ([("staging", {"revision": 1}, "a")], ["wrong"]),
        ([("staging", {"revision": 3}, "a")], []),
        ([("staging", {"revision": 4}, "a")], ["wrong"]),
        ([("staging", {"key": "0"}, "a")], ["unexpected", "lost"]),
        ([("staging", {"process": "other"}, "a")], ["unexpected", "lost"]),
    ],
)
def test_planted_results(arrivals: list[tuple[str, Any, str]], expected: list[str]) -> None:
    checker = checker_of(replace(HOOK, revision=3))
    checker.expect(HOOK, RECORD, now_s=0)
    for environment, changes, delivery in arrivals:
        checker.arrived(environment, RIGHT | changes, delivery, now_s=0)
    assert findings(checker) == expected
    assert expected or checker.correct == {"webhook": 1}


def test_an_unacknowledged_record_may_be_missing_but_not_doubled() -> None:
    checker = checker_of(HOOK)
    checker.expect(HOOK, RECORD, now_s=0)
    checker.excuse(HOOK, RECORD)
    assert findings(checker) == []
    for delivery in "ab":
        checker.arrived("staging", RIGHT, delivery, now_s=0)
    assert findings(checker) == ["doubled"]


@pytest.mark.parametrize(
    ("minutes", "expected"),
    [([5, 10], []), ([5, 5], ["doubled"]), ([6], ["unexpected"]), ([15], ["unexpected"])],
)
def test_a_schedule_fires_once_and_only_when_due(minutes: list[int], expected: list[str]) -> None:
    checker = checker_of(replace(HOOK, kind=Kind.SCHEDULE))
    for row, minute in enumerate(minutes):
        result = RIGHT | {"key": str(minute), "fields": {"field_0": 3 * minute}}
        checker.arrived("staging", result, str(row), now_s=600)
    assert findings(checker) == expected


def test_the_response_to_another_request_is_wrong() -> None:
    checker = checker_of(HOOK)
    checker.responded(HOOK, RECORD, RIGHT)
    checker.responded(HOOK, RECORD._replace(key="r2"), RIGHT)
    assert findings(checker) == ["wrong"]


@pytest.mark.parametrize("replica", [[RECORD], [], [RECORD] * 2, [RECORD._replace(quantity=8)]])
def test_a_replica_must_equal_its_source(replica: list[Record]) -> None:
    checker = Checker()
    checker.compare_replica([RECORD], replica)
    assert bool(checker.violations) == (replica != [RECORD])


@pytest.mark.parametrize("resource", resource_growth._NOISE)
def test_a_leak_is_found_but_a_warm_up_is_not(resource: str) -> None:
    warm_up = [dict.fromkeys(resource_growth._NOISE, 10 * min(n, 30)) for n in range(90)]
    assert list(resource_growth.violations("n1", warm_up)) == []
    leak = [sample | {resource: 300 + 3 * n} for n, sample in enumerate(warm_up)]
    (violation,) = resource_growth.violations("n1", leak)
    assert resource in violation


def test_a_worker_that_runs_more_often_is_no_leak() -> None:
    level = dict.fromkeys(resource_growth._NOISE, 150)
    samples = [level | {"descriptors": 180 if n > 65 else 150} for n in range(90)]
    assert list(resource_growth.violations("n1", samples)) == []


def test_each_death_is_read_once_and_a_planned_stop_is_none(tmp_path: Path) -> None:
    log = tmp_path / "log.jsonl"
    text = '{"msg":"worker_stopped"}\nTraceback\n{"pid":2,"msg":"worker_died"}\n{"msg": "gateway_'
    log.write_text(text)
    exits = ExitLog([log])
    assert exits.deaths() == [{"pid": 2, "msg": "worker_died"}]
    log.write_text(text + 'ended"}\n')
    assert exits.deaths() == [{"msg": "gateway_ended"}]
