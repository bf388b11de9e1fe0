"""The output of `molecule why`, failover reports and timelines."""

import json
import shlex

import pytest

from molecule.cli.diagnostics import why
from molecule.model import errors
from molecule.model.runtime import scheduling_reasons
from molecule.model.runtime.failures import failure_codes
from molecule.scheduler.explanations import operator_advice
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

TOLD = {
    "execution": "e1",
    "state": "ASSIGNED",
    "index": 40,
    "incomplete": "the beginning of the timeline was purged",
    "answers": [
        {
            "question": "here",
            "text": "is on n2 (attempt 1): of the nodes that fit, the least loaded one",
            "index": 17,
            "at_ms": 1,
            "decided": True,
            "facts": {"node": "n2"},
        },
        {
            "question": "slow",
            "text": "9 of 10 ms it was assigned",
            "index": 40,
            "at_ms": 1,
            "decided": False,
            "facts": {},
        },
    ],
}

LISTED = {
    "items": [{"id": "e0", "accepted_at_ms": 5}, {"id": "e1", "accepted_at_ms": 9}],
    "next": None,
}
"""What waits is listed before what has ended, though it may be older."""


def test_why_prints_each_answer_with_its_log_index(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["why/e1"] = TOLD
    result = shell.run("why", "e1")
    assert result.stdout == (
        "e1 is ASSIGNED\n"
        "here      log 17       is on n2 (attempt 1): of the nodes that fit, the least loaded one\n"
        "slow      now 40       9 of 10 ms it was assigned\n"
    )
    assert "purged" in result.stderr


def test_control_characters_from_targets_or_callers_do_not_reach_the_terminal(
    shell: Shell, service: FakeGatewayService
) -> None:
    """It could set the clipboard, or hide lines, of whoever looks."""
    odd = "\x1b]52;c;eA==\x07 \x9b2J"
    answer = {**TOLD["answers"][0], "text": odd}  # type: ignore[index]  # a list of answers
    service.resources["why/e1"] = {**TOLD, "answers": [answer]}
    service.resources["execution/e2"] = {"documents": [{"value": odd}], "track": {odd: odd}}
    for words in (("why", "e1"), ("execution", "show", "e2"), ("execution", "show", odd)):
        result = shell.run(*words)
        assert result.stdout + result.stderr
        assert not {"\x1b", "\x07", "\x9b"} & {*result.stdout, *result.stderr}


def test_why_as_json_is_the_answer_itself(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["why/e1"] = TOLD
    assert json.loads(shell.run("why", "e1", "-o", "json").stdout) == TOLD


def test_why_refuses_an_empty_name(shell: Shell, service: FakeGatewayService) -> None:
    service.resources |= {"executions": LISTED, "why/e1": TOLD}

    assert (shell.run("why", "").code, service.calls) == (2, [])


def test_why_of_an_unknown_execution_fails_in_words(shell: Shell) -> None:
    result = shell.run("why", "e9")
    assert result.code == 1
    assert "e9" in result.stderr
    assert "and no process named" in result.stderr


def test_why_explains_an_error_code_without_a_cluster(shell: Shell) -> None:
    result = shell.run("why", "too_old")
    assert result.code == 0
    assert "so it is not accepted" in result.stdout
    assert errors.ADVICE["too_old"] in result.stdout
    assert shell.nodes.requests == []


def test_why_explains_the_code_of_a_decision(shell: Shell) -> None:
    assert (
        scheduling_reasons.EXPLANATIONS["lease_expired"] in shell.run("why", "lease_expired").stdout
    )


@pytest.mark.parametrize(
    "code",
    ["connection_failed", "data", "statement", "table_conflict", "await_timeout", "http_503"],
)
def test_why_explains_the_code_that_an_execution_shows(shell: Shell, code: str) -> None:
    actual = failure_codes.explain(code)
    assert actual is not None
    result = shell.run("why", code, "--output", "json")
    assert json.loads(result.stdout) == {"code": code, "means": actual[0], "then": actual[1]}
    assert shell.nodes.requests == []


def test_a_code_of_several_kinds_tells_each_meaning() -> None:
    meaning = why.describe_code("not_found")
    assert meaning is not None
    assert meaning["of_a_step"] == failure_codes.EXPLANATIONS["not_found"][0]
    timeout = why.describe_code("timeout")
    assert timeout is not None
    assert timeout["of_a_decision"] == scheduling_reasons.EXPLANATIONS["timeout"]


def test_every_error_of_the_tree_has_a_meaning_and_advice() -> None:
    kinds = [errors.MoleculeError]
    for kind in kinds:
        kinds.extend(kind.__subclasses__())
    for kind in kinds:
        meaning = why.describe_code(kind.code)
        assert meaning is not None
        assert meaning["means"]
        assert meaning["then"]


LOSS = {
    "id": "n2.2",
    "node": "n2",
    "reason": "lease_expired",
    "evidence": "",
    "silent_for_ms": 2750,
    "index": 20,
    "at_ms": 1,
    "led": False,
    "without_leader_ms": 0,
    "moved": 2,
    "effects_in_doubt": 1,
    "steps_repeated": 1,
    "late_words_refused": 1,
    "executions": [{"execution": "e1", "token": 2, "became": "PENDING", "doubts": 0}],
}


def test_the_last_post_mortem_is_told_in_words(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["postmortems"] = {"items": [LOSS], "next": None}
    out = shell.run("cluster", "postmortem", "--last").stdout
    assert "2750 ms" in out
    assert scheduling_reasons.EXPLANATIONS["lease_expired"] in out
    assert "execution=e1" in out


def test_a_post_mortem_is_fetched_by_its_id(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["postmortem/n2.2"] = LOSS
    assert json.loads(shell.run("cluster", "postmortem", "n2.2", "-o", "json").stdout) == LOSS


def test_without_losses_the_last_post_mortem_says_so(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["postmortems"] = {"items": [], "next": None}
    result = shell.run("cluster", "postmortem", "--last")
    assert result.code == 0
    assert "no node has been lost" in result.stderr


def test_timeline_prints_a_line_for_each_row(shell: Shell, service: FakeGatewayService) -> None:
    row = {
        "index": 5,
        "number": 0,
        "at_ms": 1_760_000_000_000,
        "kind": "assigned",
        "node": "n2",
        "token": 7,
        "attempt": 1,
        "facts": {"reason": "least loaded", "not_chosen": []},
    }
    service.resources["timeline/e1"] = {"items": [row], "next": None}
    result = shell.run("execution", "timeline", "e1")

    assert result.stdout == (
        "2025-10-09 08:53:20.000Z       5 n2#1 token=7       assigned     reason=least loaded"
        " not_chosen=-\n"
    )


def test_why_of_a_process_is_that_of_its_latest_execution(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["why/e1"] = TOLD
    service.resources["executions"] = LISTED
    assert json.loads(shell.run("why", "orders", "-o", "json").stdout) == TOLD
    states = [dict(one.query).get("state") for one in service.calls if one.resource == "executions"]
    assert states == [None, "CANCELLED,COMPLETED,FAILED"]


def test_a_process_that_is_called_like_a_code_can_be_asked_about(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["why/e1"] = TOLD
    service.resources["executions"] = LISTED
    result = shell.run("why", "labels", "-o", "json")
    assert json.loads(result.stdout)["means"] == scheduling_reasons.EXPLANATIONS["labels"]
    assert "molecule why labels --process" in result.stderr
    assert json.loads(shell.run("why", "labels", "--process", "-o", "json").stdout) == TOLD


def test_why_of_a_process_without_executions_explains_its_trigger(
    shell: Shell, service: FakeGatewayService
) -> None:
    deployment = {"process": "load", "environment": "dev", "trigger_state": "off", "paused": False}
    service.resources["process/load"] = {"deployments": [deployment]}
    service.resources["executions"] = {"items": [], "next": None}
    result = shell.run("why", "load")
    assert (result.code, result.stdout.splitlines()[1]) == (0, "load has no executions")
    assert "add `triggers: {load: on}` to environments/dev.yaml" in result.stdout


def test_why_prints_the_commands_that_resolve_an_effect_unwrapped(
    shell: Shell, service: FakeGatewayService
) -> None:
    key = f"e1/{'pay' * 40}/0 a"
    commands = operator_advice.resolve_commands("e1", {"effect_key": key})
    answer = {**TOLD["answers"][0], "facts": {"commands": commands}}
    service.resources["why/e1"] = {**TOLD, "answers": [answer]}
    lines = shell.run("why", "e1").stdout.splitlines()
    assert [shlex.split(line) for line in lines if "molecule" in line] == [
        ["molecule", "execution", "resolve", "e1", "--answer", f"{key}={outcome}"]
        for outcome in ("done", "not_done", "fail")
    ]
