"""`process replay`: its report, exit codes and saved tests."""

import json

import pytest

COMMAND = ("process", "replay", "orders", "--environment", "prod", "--from", "test")
CHANGE = {"step": "store", "field": "total", "keys": {}, "before": "6", "after": None}
EXAMPLE = {"execution": "e1", "outcome": "different", "keys": {"order": "3"}, "records": 1}
PAGE = {
    "summary": "the summary",
    "examples": [EXAMPLE | {"error": None, "differences": [CHANGE]}],
    "skipped": [{"reason": "needs_read", "count": 1_200, "explanation": "Why."}],
    "next": None,
}


@pytest.mark.parametrize(
    ("verdict", "code"), [("same", 0), ("failing", 1), ("incomplete", 3), ("different", 4)]
)
def test_the_verdict_is_the_exit_code(shell, service, verdict, code):
    service.resources["replay/orders"] = PAGE | {"verdict": verdict}
    result = shell.run(*COMMAND, "--json")
    assert (result.code, json.loads(result.stdout)["verdict"]) == (code, verdict)
    assert "reads" not in json.loads(service.calls[-1].json)


def test_the_report_has_examples_and_reasons(shell, service):
    service.resources["replay/orders"] = PAGE | {"verdict": "different"}
    assert shell.run(*COMMAND).stdout.split("\n\n")[:3] == [
        "the summary",
        "Different:\n  e1  order=3\n    store: total: 6 -> nothing",
        "Not replayed:\n  1,200  Why. (--allow-reads)",
    ]


def test_a_saved_test_replaces_no_file(shell, service):
    service.resources["replay_test_case/orders"] = {"text": "a", "assumed": [], "reproduces": True}
    assert [shell.run(*COMMAND, "--save-test", "e1").code for _ in range(2)] == [0, 1]
    assert (shell.folder / "tests/orders-e1.yaml").read_text() == "a"
