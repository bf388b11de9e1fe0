"""Simulated worker crashes keep the outcome of a test case, or the difference is reported."""

import asyncio
from pathlib import Path

import pytest

import molecule
from molecule.config import Limits
from molecule.rehearsal import suite
from tests.unit.rehearsal import all_blocks_process
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY, problems, report

TELL = """
- id: tell
  type: http.request
  connection: desk
  method: POST
  path: /late
"""
VERIFY = """
  verify:
    steps: [{id: ask, type: http.request, connection: desk, path: '/late/${n}'}]
    done_if: status = %d
    not_done_if: status = %d
"""
CASE = """
input: [{n: 1}]
answers:
  tell: {status: 201}
  ask: {done: {status: 200}, not_done: {status: 404}}
expect: {documents: [{n: 1}], effects: [tell]}
"""


@pytest.mark.parametrize("point", ["before", "during", "after"])
def test_a_once_effect_with_verify_happens_once_wherever_its_worker_dies(point: str) -> None:
    assert problems(TELL + VERIFY % (200, 404), f"{CASE}crash: {{{point}: tell}}\n") == []


def test_a_verify_that_takes_done_for_not_done_is_caught() -> None:
    wrong = TELL + VERIFY % (404, 200)
    (result,) = problems(wrong, f"{CASE}crash: {{after: tell}}\n")
    assert result.splitlines() == [
        "effects differ (- expected, + actual):",
        '   "tell"',
        '  +"tell"',
    ]
    before = problems(wrong, f"{CASE}crash: {{before: tell}}\n")
    assert before[0].splitlines()[1:] == ['  -"tell"']


def test_verify_can_be_given_a_fixed_answer() -> None:
    case = CASE.replace("{done: {status: 200}, not_done: {status: 404}}", "[{status: 404}]")
    assert problems(TELL + VERIFY % (200, 404), f"{case}crash: {{during: tell}}\n") == []


def test_without_verify_it_is_told_that_a_person_must_answer() -> None:
    case = "input: [{n: 1}]\nanswers: {tell: {status: 201}}\nexpect: {effects: [tell]}"
    advice = "the effect is left in doubt and an operator must resolve it; add a `verify` to tell"
    assert problems(TELL, case) == []
    assert problems(TELL, case, everywhere=True) == [
        f"crash before tell, after tell: {advice}",
    ]


def test_idempotent_and_pure_steps_are_done_again_with_the_same_answers() -> None:
    steps = """
        - {id: ask, type: http.request, connection: desk, path: /rate, output: {into: rate}}
        - {id: keep, type: sql.upsert, connection: store, table: t, match: [n]}
        - {id: more, type: http.request, connection: desk, path: /rate, output: {into: rate}}
        - {id: key, type: table.put, table: seen, key: n, if: absent}
        - {id: first, type: dedup, key: n}
        - {id: tell, type: http.request, connection: desk, method: PUT, path: /late}
    """
    case = """
        input: [{n: 1}, {n: 2}]
        answers:
          ask: [{status: 200, body: 1}, {status: 200, body: 2}]
          more: [{status: 200, body: 3}, {status: 503}, {status: 200, body: 4}]
          tell: {status: 200}
        expect:
          documents: [{n: 1, rate: 3}, {n: 2, rate: 4}]
          effects: [keep, keep, key, key, first, first, tell, tell]
    """
    found = report(steps, case, everywhere=True)
    assert found.findings == ()
    assert found.results[0].problems == ()
    assert found.results[0].crashes == 12


def test_an_uncommitted_read_is_repeated_with_the_same_answer() -> None:
    steps = """
        - {id: ask, type: http.request, connection: desk, path: /n, output: {into: n}}
        - {id: keep, type: sql.upsert, connection: store, table: t, match: [n]}
        - {id: note, type: log, message: x}
    """
    case = """
        input: [{}]
        answers: {ask: [{status: 200, body: 1}, {status: 200, body: 2}]}
        crash: {after: %s}
        expect: {documents: [{n: %d}]}
    """
    assert problems(steps, case % ("ask", 1)) == []
    assert problems(steps, case % ("note", 1)) == []
    restart = "options: {failover: restart}\n"
    assert problems(steps, case % ("note", 2), head=restart) == []


def test_a_committed_refusal_is_not_replayed_after_a_crash() -> None:
    steps = """
        - id: both
          type: parallel
          paths:
            a:
              - id: tell
                type: http.request
                connection: desk
                method: POST
                path: /x
                retry: {max: 1, first: 1h}
            b: [{id: rest, type: wait, for: 10m}, {id: note, type: log, message: x}]
    """
    case = """
        input: [{}]
        answers: {tell: [{status: 429}, {status: 201}]}
        crash: {after: note}
        expect: {effects: [tell]}
    """
    assert problems(steps, case) == []


def test_a_crash_clears_the_cache_of_the_worker() -> None:
    steps = """
        - {id: put, type: cache.put, cache: c, key: n, value: 5}
        - {id: keep, type: sql.upsert, connection: store, table: t, match: [n], exactly_once: true}
        - {id: tell, type: http.request, connection: desk, method: POST, path: /x}
        - {id: get, type: cache.get, cache: c, key: n, output: {into: found}}
    """
    case = """
        input: [{n: 1}]
        answers: {tell: {status: 200}}
        expect: {documents: [{n: 1, found: %s}]}
        %s
    """
    assert problems(steps, case % ("5", "")) == []
    assert problems(steps, case % ("null", "crash: {before: get}")) == []


def test_a_crash_where_the_execution_never_comes_is_told() -> None:
    steps = """
        - {id: big, type: decision, if: n > 5, then: [{id: note, type: log, message: big}]}
    """
    assert problems(steps, "input: [{n: 1}]\ncrash: {after: note}\nexpect: {}") == [
        "crash: the execution never reached the point after note"
    ]


def test_failover_is_obeyed() -> None:
    steps = "- {id: one, type: log, message: a}\n"
    case = "input: [{n: 1}]\ncrash: {after: one}\nexpect: {state: %s}"
    for failover, state in (("fail", "FAILED"), ("restart", "COMPLETED"), ("resume", "COMPLETED")):
        head = f"options: {{failover: {failover}}}\n"
        assert problems(steps, case % state, head=head) == []


@pytest.mark.parametrize(("at_once", "status"), [("1", "500"), ("2", "503")])
def test_blocks_inside_of_blocks_come_out_the_same_wherever_the_worker_dies(
    at_once: str, status: str
) -> None:
    """500: one is in doubt for a while; at once: requests come in another order after a crash."""
    files = {
        **CONNECTIONS,
        "processes/sub.yaml": all_blocks_process.SUB.encode(),
        "processes/big.yaml": all_blocks_process.BIG.replace(
            "concurrency: 1", f"concurrency: {at_once}"
        ).encode(),
        "tests/big.yaml": all_blocks_process.CASE.replace("500", status).encode(),
    }
    found = asyncio.run(suite.run(files, REGISTRY, Limits(), crash_everywhere=True))
    assert found.findings == ()
    assert found.results[0].problems == ()
    assert found.results[0].crashes == 30


def test_the_cases_of_the_demo_hold_with_a_crash_at_every_step() -> None:
    root = Path(molecule.__file__).parent / "demo" / "repository"
    files = {
        path.relative_to(root).as_posix(): path.read_bytes()
        for path in root.rglob("*")
        if path.is_file()
    }
    found = asyncio.run(suite.run(files, REGISTRY, Limits(), crash_everywhere=True))
    assert found.findings == ()
    assert [result.problems for result in found.results] == [()] * len(found.results)
    assert sum(result.crashes for result in found.results) >= 12
    assert found.untried == ()
