"""`process dry-run`: printing, saving and comparing the result."""

import json
from typing import Any

import orjson
import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

OLD, NEW = "ab" * 32, "cd" * 32


def dry_run_response(**fields: Any) -> dict[str, Any]:
    """What the node process answers."""
    tell = {"step": "tell", "target": "POST /late", "sent": {"n": 1}, "effect": "once"}
    return {
        "execution": "v1",
        "process": "orders",
        "environment": "prod",
        "version": OLD,
        "node": "n1",
        "at_ms": 1_760_000_000_000,
        "state": "COMPLETED",
        "reason": "",
        "error": None,
        "effects": [tell],
        "documents": [{"n": 1}],
        "dead_letters": [],
        "answer": None,
        "assumed": ["tell"],
        **fields,
    }


@pytest.fixture(autouse=True)
def orders(service: FakeGatewayService) -> None:
    service.resources["dry_run/orders"] = dry_run_response()
    service.resources["process/orders"] = {
        "process": "orders",
        "deployments": [{"environment": "prod", "version": OLD}],
        "versions": [{"version": version} for version in (OLD, NEW)],
    }


def sent_request(service: FakeGatewayService) -> dict[str, Any]:
    """The fields of the newest dry run that are not empty."""
    call = next(
        call for call in reversed(service.calls) if getattr(call, "action", "") == "dry_run"
    )
    return {name: value for name, value in orjson.loads(call.json).items() if value}


def test_a_dry_run_lists_the_effects_that_would_be_sent(
    shell: Shell, service: FakeGatewayService
) -> None:
    result = shell.run("process", "dry-run", "orders", "--input", '{"n": 1}')
    assert result.code == 0, result.stderr
    assert result.stdout.splitlines() == [
        "orders abababababab in prod: COMPLETED; nothing was sent",
        "  tell  POST /late  (once)",
        '    {"n":1}',
        '  document  {"n":1}',
        "1 effect",
        "continued with an assumed response for: tell (see --answers)",
    ]
    assert sent_request(service) == {"documents": [{"n": 1}]}


def test_documents_and_answers_come_from_files(shell: Shell, service: FakeGatewayService) -> None:
    (shell.folder / "late.json").write_text('[{"n": 1}, {"n": 2}]')
    (shell.folder / "answers.yaml").write_text("answers: {tell: {status: 201}}\nat: 5\n")
    given = ("--input", "late.json", "--answers", "answers.yaml")
    assert shell.run("process", "dry-run", "orders", *given).code == 0
    assert sent_request(service) == {
        "documents": [{"n": 1}, {"n": 2}],
        "answers": {"tell": {"status": 201}},
        "at": 5,
    }


def test_a_kept_list_is_compared_with_another_version(
    shell: Shell, service: FakeGatewayService
) -> None:
    run = ("process", "dry-run", "orders")
    assert shell.run(*run, "--input", '{"n": 1}', "--save", "before.json").code == 0
    same = shell.run(*run, "--compare", "before.json")
    assert (same.code, same.stdout) == (0, "no differences\n")

    told_twice = dry_run_response(version=NEW, effects=dry_run_response()["effects"] * 2)
    service.resources["dry_run/orders"] = told_twice
    other = shell.run(*run, "--compare", "before.json", "--version", "cdcdcd")
    assert other.code == 4
    added = '  +{"step":"tell","target":"POST /late","sent":{"n":1},"effect":"once"}'
    assert [line for line in other.stdout.splitlines() if line.startswith("  +")] == [added]
    # The same documents at the same time, or the two lists would differ by them.
    assert sent_request(service) == {
        "documents": [{"n": 1}],
        "at": 1_760_000_000_000,
        "version": NEW,
    }


def test_other_files_are_no_lists(shell: Shell) -> None:
    (shell.folder / "other.json").write_text("{}")
    result = shell.run("process", "dry-run", "orders", "--compare", "other.json")
    assert (result.code, "--save FILE" in result.stderr) == (2, True)


def test_a_failed_dry_run_exits_with_1(shell: Shell, service: FakeGatewayService) -> None:
    error = {"code": "http_404", "message": "it is not there", "step": "ask"}
    service.resources["dry_run/orders"] = dry_run_response(state="FAILED", error=error)
    result = shell.run("process", "dry-run", "orders", "-o", "json")
    assert (result.code, json.loads(result.stdout)["error"]) == (1, error)
