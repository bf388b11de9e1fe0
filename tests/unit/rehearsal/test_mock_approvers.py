"""Test cases for processes with approvals."""

import pytest

from tests.unit.rehearsal.case_runner import problems, report

STEPS = """
- {id: ok, type: approval, show: {n: n}, timeout: 2d, on_timeout: reject}
- {id: shape, type: map, to: {n: n, choice: decision.choice, by: decision.by}}
"""


def test_the_case_decides_for_each_document() -> None:
    case = """
        input: [{n: 1}, {n: 2}]
        answers: {ok: [approve, {choice: reject, by: Ada}]}
        expect: {documents: [{n: 1, choice: approve, by: case}, {n: 2, choice: reject, by: Ada}]}
    """
    assert problems(STEPS, case) == []
    assert problems(STEPS, case, everywhere=True) == []


def test_a_decision_keeps_its_time_across_a_crash() -> None:
    case = """
        input: [{n: 1}]
        answers: {ok: approve}
        expect: {state: COMPLETED}
    """
    steps = "- {id: before, type: wait, for: 1s}\n- {id: ok, type: approval}"
    assert problems(steps, case, everywhere=True) == []


def test_when_nobody_decides_the_time_out_comes_at_once() -> None:
    case = "input: [{n: 1}]\nexpect: {documents: [{n: 1, choice: reject, by: timeout}]}"
    assert problems(STEPS, case) == []


def test_without_a_time_out_it_waits() -> None:
    case = "input: [{n: 1}]\nexpect: {state: WAITING}"
    assert problems("- {id: ok, type: approval}", case) == []


@pytest.mark.parametrize(
    ("answer", "told"),
    [
        ("perhaps", "'perhaps' is not a valid answer for ok; choose one of approve, reject"),
        ("{who: Ada}", "a decision must be one of the choices, or {choice, by, comment}"),
        ("[]", "ok requests approval number 1, beyond the 0 listed in `answers`"),
    ],
)
def test_an_invalid_answer_is_reported(answer: str, told: str) -> None:
    case = f"input: [{{n: 1}}]\nanswers: {{ok: {answer}}}\nexpect: {{}}"
    assert problems(STEPS, case) == [told]


def test_other_steps_that_ask_nobody_take_no_answers() -> None:
    found = report("- {id: it, type: map, to: {n: n}}", "answers: {it: 1}\nexpect: {}")
    assert "makes no external call" in str(found.findings[0])


def test_a_notification_is_compared_as_an_effect() -> None:
    says = '- {id: say, type: notify, route: desk, title: "Order ${id} waits", text: "Look"}'
    case = """
        input: {id: 7}
        expect:
          effects:
            - {step: say, target: "notify desk: Order 7 waits"}
    """
    assert problems(says, case, everywhere=True) == []
