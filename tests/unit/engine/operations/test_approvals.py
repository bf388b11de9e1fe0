"""`approval`: a document waits for a person, and each decision is taken once."""

import contextlib
from typing import Any

import pytest

from molecule.config import Limits
from molecule.engine.checkpoints import approval_codec as kept
from molecule.engine.protocol.instructions import Finish, Instruction
from molecule.model.instants import format_utc
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import NOW_MS, Crash, Crashed, Execution, a_process, documents, never

WAITING, COMPLETED, FAILED = (
    ExecutionState.WAITING,
    ExecutionState.COMPLETED,
    ExecutionState.FAILED,
)
HOUR_MS = 3_600_000
ASK = "  - {id: ok, type: approval, show: {total: n * 2}%s}"
AROUND = f"""
  - {{id: before, type: target.put}}
{ASK % ", timeout: 1d, on_timeout: reject"}
  - {{id: behind, type: target.put, body: decision.choice}}
"""


def an_execution(steps: str, *values: Any, crash: Crash = never, **limits: int) -> Execution:
    bounds = Limits().model_copy(update=limits)
    given = documents(*(values or ({"n": 1},)))
    return Execution(a_process(f"steps:\n{steps}"), given, crash=crash, limits=bounds)


def pending_approvals(finish: Finish) -> dict[str, kept.OpenApproval]:
    assert finish.checkpoint is not None
    return kept.open_approvals(finish.checkpoint.position)


def run_until_approval(execution: Execution) -> Finish:
    """Owner after owner, until one says how the execution stands."""
    while True:
        with contextlib.suppress(Crashed):
            return execution.attempt()


def decide(execution: Execution, finish: Finish, *choices: str) -> None:
    """A person decides each thing that is asked, in order."""
    for one, choice in zip(finish.awaited, choices, strict=True):
        fields = {"choice": choice, "by": "user:ann", "comment": "fine"}
        execution.signal(one.name, fields, correlation=one.correlation)


def test_the_question_stands_in_the_position_and_the_decision_goes_into_the_document() -> None:
    execution = an_execution(ASK % ", timeout: 1d")
    finish = run_until_approval(execution)
    assert (finish.state, finish.reason) == (WAITING, "approval")
    ((correlation, one),) = pending_approvals(finish).items()
    assert finish.awaited[0].correlation == correlation
    assert (one.step, one.question.show) == ("ok", '{"total":2}')
    assert one.question.choices == ("approve", "reject")
    assert one.until_ms - one.since_ms == 24 * HOUR_MS
    decide(execution, finish, "approve")
    fields = {"choice": "approve", "by": "user:ann", "at": format_utc(0), "comment": "fine"}
    assert execution.run().documents[0].value == {"n": 1, "decision": fields}


def test_output_may_put_the_decision_elsewhere() -> None:
    execution = an_execution(ASK % ", choices: [a, b], output: replace")
    decide(execution, execution.run(), "b")
    assert execution.run().documents[0].value["choice"] == "b"


def test_each_document_is_asked_about_by_itself() -> None:
    execution = an_execution(ASK % "", {"n": 1}, {"n": 2})
    finish = execution.run()
    assert [one.question.show for one in pending_approvals(finish).values()] == [
        '{"total":2}',
        '{"total":4}',
    ]
    decide(execution, finish, "approve", "reject")
    values = [document.value["decision"]["choice"] for document in execution.run().documents]
    assert values == ["approve", "reject"]


def test_without_a_decision_in_time_a_choice_may_count_and_the_timeline_says_so() -> None:
    execution = an_execution(ASK % ", timeout: 1h, on_timeout: reject")
    finish = execution.run()
    due_ms = execution.finishes[0].wait_until_ms
    assert due_ms >= NOW_MS + HOUR_MS
    fields = {"choice": "reject", "by": "timeout", "at": format_utc(due_ms), "comment": ""}
    assert finish.documents[0].value == {"n": 1, "decision": fields}
    assert execution.kept.notes[0].detail == "the approval timed out: reject"


def test_without_a_decision_in_time_the_document_fails() -> None:
    finish = an_execution(ASK % ", timeout: 1h").run()
    assert finish.failure is not None
    assert (finish.state, finish.failure.code) == (FAILED, "approval_timeout")


def test_the_shown_data_is_bounded() -> None:
    finish = an_execution(ASK % "", approval_show_bytes_max=5).run()
    assert finish.failure is not None
    assert (finish.state, finish.failure.code) == (FAILED, "approval_show_bytes_max")


@pytest.mark.parametrize("is_decided", [True, False], ids=["decided", "not decided"])
def test_killed_at_every_single_point_it_is_asked_the_same_and_decided_once(
    is_decided: bool,
) -> None:
    points, questions = 0, set()
    while True:
        passed, hit = 0, False

        def crash(point: str, instruction: Instruction, limit: int = points) -> bool:
            nonlocal passed, hit
            del point, instruction
            passed += 1
            if passed == limit + 1 and not hit:
                hit = True
                return True
            return False

        execution = an_execution(AROUND, crash=crash)
        finish = run_until_approval(execution)
        if finish.state is WAITING:
            questions.add(tuple(pending_approvals(finish)))
            if is_decided:
                decide(execution, finish, "approve")
            finish = execution.run()
        assert finish.state is COMPLETED, points
        expected = "approve" if is_decided else "reject"
        assert finish.documents[0].value["decision"]["choice"] == expected, points
        assert len(execution.taken) == is_decided, points
        sent = set(execution.target.received)
        assert len(sent) == len(set(execution.target.keys())) == 2, "a repeat sent the same"
        if not hit:
            break
        points += 1
    assert points > 10
    assert len(questions) == 1, "the same approval in every attempt"


def test_each_open_approval_names_its_notification_route_in_every_attempt() -> None:
    execution = an_execution(ASK % ", notify: desk", {"n": 1}, {"n": 2})
    first = execution.run()
    assert [one.notify for one in first.awaited] == ["desk", "desk"]
    fields = {"choice": "approve", "by": "user:ann", "comment": ""}
    execution.signal(first.awaited[0].name, fields, correlation=first.awaited[0].correlation)
    second = execution.run()
    assert [(one.correlation, one.notify) for one in second.awaited] == [
        (first.awaited[1].correlation, "desk")
    ]


ASK_AND_PUT = "{id: ok, type: approval, show: {n: n}}, {id: put, type: target.put, body: n}"


@pytest.mark.parametrize(
    ("steps", "open_first", "sent"),
    [
        (ASK_AND_PUT, 4, [0, 0, 0, 4]),
        (f"{{id: each, type: foreach, concurrency: 100, steps: [{ASK_AND_PUT}]}}", 4, [1, 2, 3, 4]),
        (f"{{id: each, type: foreach, concurrency: 2, steps: [{ASK_AND_PUT}]}}", 2, [1, 2, 3, 4]),
    ],
)
def test_a_decided_document_overtakes_the_others_only_in_a_foreach(
    steps: str, open_first: int, sent: list[int]
) -> None:
    execution = an_execution(f"  [{steps}]", *({"n": n} for n in range(4)))
    finish = execution.run()
    assert len(finish.awaited) == open_first
    for count in sent:
        asked = pending_approvals(finish)
        last = max(
            (asked[one.correlation].question.show, one.correlation) for one in finish.awaited
        )
        decision = {"choice": "approve", "by": "user:ann", "comment": ""}
        execution.signal(finish.awaited[0].name, decision, correlation=last[1])
        finish = execution.run()
        assert len(execution.target.received) == count
    assert finish.state is COMPLETED


def test_the_question_and_the_chosen_values_are_stored_with_the_approval() -> None:
    execution = an_execution(ASK % ", question: 'Pay ${n}?', notify: desk, notify_values: [total]")
    (approval,) = pending_approvals(run_until_approval(execution)).values()
    assert (approval.question.text, approval.question.notify_values) == ("Pay 1?", ("total",))
