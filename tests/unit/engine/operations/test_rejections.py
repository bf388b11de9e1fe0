"""A document that is not approved stops, unless the process handles rejections itself."""

import json

import pytest

from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from tests.connectors.consuming import REGISTRY
from tests.unit.engine.operations.test_approvals import an_execution, decide

ASK = "{id: ask, type: approval%s}"
PAY = "{id: pay, type: target.put, body: n%s}"
RECORD = "{id: record, type: target.put, body: decision.choice}"
APPROVED = "decision.choice = 'approve'"
ALLOWED = f"{{id: allowed, type: filter, if: {APPROVED}}}"


def sent(*steps, choices=("approve", "reject")):
    execution = an_execution(f"  [{', '.join(steps)}]", {"n": 1}, {"n": 2})
    finish = execution.run()
    if choices:
        decide(execution, finish, *choices)
        finish = execution.run()
    assert finish.state == "COMPLETED"
    assert not execution.letters
    return [json.loads(body) for _, body in execution.target.received]


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([PAY % ""], [1]),
        (["{id: note, type: log, message: '${decision.choice}'}", PAY % ""], [1]),
        (["{id: big, type: filter, if: n > 0}", PAY % ""], [1]),
        (["{id: pay, type: target.put, body: decision.by}"], ["user:ann"]),
        (["{id: all, type: combine}", "{id: pay, type: target.put, body: $count($)}"], [1]),
        ([f"{{id: each, type: foreach, steps: [{PAY % ''}]}}"], [1]),
        ([ALLOWED, PAY % ""], [1]),
        ([RECORD], ["approve", "reject"]),
        ([RECORD, ALLOWED, PAY % ""], ["approve", "reject", 1]),
        ([PAY % ", when: decision.choice = 'reject'"], [2]),
        (
            [f"{{id: if, type: decision, if: {APPROVED}, then: [{PAY % ''}], else: [{RECORD}]}}"],
            [1, "reject"],
        ),
        ([f"{{id: copy, type: map, to: {{n: n, ok: {APPROVED}}}}}", PAY % ", when: $not(ok)"], [2]),
    ],
)
def test_only_a_process_that_uses_the_decision_gets_rejected_documents(steps, expected):
    assert sent(ASK % "", *steps) == expected


@pytest.mark.parametrize(
    ("setting", "expected"), [("stop", ["approve", 1]), ("continue", ["approve", "reject", 1, 2])]
)
def test_on_reject_decides(setting, expected):
    assert sent(ASK % f", on_reject: {setting}", RECORD, PAY % "") == expected


@pytest.mark.parametrize("choices", [("approve", "deny"), ("pay", "reject")])
def test_either_standard_choice_shows_which_others_reject(choices):
    assert sent(ASK % f", choices: [{', '.join(choices)}]", PAY % "", choices=choices) == [1]


@pytest.mark.parametrize(
    ("setting", "expected"),
    [("on_timeout: reject", []), ("on_error: continue", []), ("on_timeout: approve", [1, 2])],
)
def test_an_expired_approval_stops_its_document(setting, expected):
    assert sent(ASK % f", timeout: 1h, {setting}", PAY % "", choices=()) == expected


POST = "{id: %s, type: http.request, connection: bank, method: PUT, path: /, body: {a: '${%s}'}%s}"


@pytest.mark.parametrize(
    "steps",
    [
        [ASK % "", POST % ("record", "decision.choice", ""), POST % ("pay", "n", "")],
        [ASK % "", POST % ("pay", "n", ""), POST % ("record", "decision.choice", "")],
        [ASK % "", POST % ("mail", "n", f", when: $not({APPROVED})"), POST % ("pay", "n", "")],
        [ASK % "", "{id: next, type: dispatch, process: pay}"],
        [ASK % ", choices: [left, right]", POST % ("pay", "n", "")],
    ],
)
def test_an_unclear_process_is_refused_but_its_stored_version_opens(steps):
    text = f"molecule: 2\nprocess: p\nsteps: [{', '.join(steps)}]".encode()
    (finding,) = parse_process(text, "p.yaml", REGISTRY, Limits()).findings
    assert "on_reject: continue" in finding.hint
    assert parse_process(text, "p.yaml", REGISTRY, Limits(), is_stored=True).definition
