"""A repeated idempotent request has the same bytes, even if the environment has changed."""

from dataclasses import replace

import pytest

from molecule.definition.resources.build_results import Environment
from molecule.model.effect import ErrorClass
from tests.fakes.executions import Crashed, Execution, a_process, at_points, documents

BODY = "body: '[$environment.values.rate, $now(), $random()]'"
PUT = f"{{id: put, type: target.put, {BODY}}}"


def set_rate(execution, rate):
    execution.process = replace(execution.process, environment=Environment("test", {"rate": rate}))


def an_execution(steps, count=1, **options):
    execution = Execution(a_process(f"steps: [{steps}]"), documents(*[{}] * count), **options)
    set_rate(execution, 1)
    return execution


def rates(execution):
    return [int(body[1:2]) for _, body in execution.target.received]


@pytest.mark.parametrize("point", range(10))
def test_a_request_is_repeated_with_the_same_bytes(point):
    execution = an_execution(PUT, 3, crash=at_points([point]))
    with pytest.raises(Crashed):
        execution.attempt()
    set_rate(execution, 2)
    execution.now_ms += 60_000
    assert execution.run().state == "COMPLETED"
    assert len(set(execution.target.received)) == 3


@pytest.mark.parametrize(
    ("error", "expected"),
    [(ErrorClass.TRANSIENT_UNKNOWN, [1, 1]), (ErrorClass.TRANSIENT_DEFINITE, [2])],
)
def test_a_retry_uses_new_values_only_if_the_request_had_no_effect(error, expected):
    execution = an_execution(PUT)
    execution.target.failures["put"], execution.target.after_ms = (
        [(error, error is ErrorClass.TRANSIENT_UNKNOWN)],
        3_600_000,
    )
    execution.now_ms = execution.attempt().wait_until_ms
    set_rate(execution, 2)
    execution.run()
    assert rates(execution) == expected


def test_new_values_apply_after_the_next_long_wait():
    steps = f"{PUT}, {{id: w, type: wait, for: 1d}}, {{id: later, type: target.put, {BODY}}}"
    execution = an_execution(steps, crash=at_points([5]))
    with pytest.raises(Crashed):
        execution.attempt()
    set_rate(execution, 2)
    execution.run()
    assert rates(execution) == [1, 1, 2]


@pytest.mark.parametrize(("steps", "commits"), [(PUT, 1), ("{id: put, type: target.put}", 0)])
def test_the_values_cost_one_commit_and_only_if_the_process_reads_them(steps, commits):
    execution = an_execution(steps, 20)
    execution.run()
    assert execution.kept.sequence == commits
