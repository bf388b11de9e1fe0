"""`process dry-run`: printing, saving and comparing the result."""

import json
from typing import Any

import orjson
import pytest

from tests.fakes.door import FakeDoor
from tests.unit.cli.conftest import Shell

OLD, NEW = "ab" * 32, "cd" * 32


def told(**fields: Any) -> dict[str, Any]:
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
def orders(service: FakeDoor) -> None:
    service.resources["dry_run/orders"] = told()
    service.resources["process/orders"] = {
        "process": "orders",
        "deployments": [{"environment": "prod", "version": OLD}],
        "versions": [{"version": version} for version in (OLD, NEW)],
    }


def asked(service: FakeDoor) -> dict[str, Any]:
    """The fields of the newest dry run that are not empty."""
    call = next(
        call for call in reversed(service.calls) if getattr(call, "action", "") == "dry_run"
    )
    return {name: value for name, value in orjson.loads(call.json).items() if value}


def test_it_lists_what_would_be_sent(shell: Shell, service: FakeDoor) -> None:
    said = shell.run("process", "dry-run", "orders", "--input", '{"n": 1}')
    assert said.code == 0, said.stderr
    assert said.stdout.splitlines() == [
        "orders abababababab in prod: COMPLETED; nothing was sent",
        "  tell  POST /late  (once)",
        '    {"n":1}',
        '  document  {"n":1}',
        "1 effect",
        "continued with an assumed response for: tell (see --answers)",
    ]
    assert asked(service) == {"documents": [{"n": 1}]}


def test_documents_and_answers_come_from_files(shell: Shell, service: FakeDoor) -> None:
    (shell.folder / "late.json").write_text('[{"n": 1}, {"n": 2}]')
    (shell.folder / "answers.yaml").write_text("answers: {tell: {status: 201}}\nat: 5\n")
    given = ("--input", "late.json", "--answers", "answers.yaml")
    assert shell.run("process", "dry-run", "orders", *given).code == 0
    assert asked(service) == {
        "documents": [{"n": 1}, {"n": 2}],
        "answers": {"tell": {"status": 201}},
        "at": 5,
    }


def test_a_kept_list_is_compared_with_another_version(shell: Shell, service: FakeDoor) -> None:
    run = ("process", "dry-run", "orders")
    assert shell.run(*run, "--input", '{"n": 1}', "--save", "before.json").code == 0
    same = shell.run(*run, "--compare", "before.json")
    assert (same.code, same.stdout) == (0, "no differences\n")

    told_twice = told(version=NEW, effects=told()["effects"] * 2)
    service.resources["dry_run/orders"] = told_twice
    other = shell.run(*run, "--compare", "before.json", "--version", "cdcdcd")
    assert other.code == 4
    added = '  +{"effect":"once","sent":{"n":1},"step":"tell","target":"POST /late"}'
    assert [line for line in other.stdout.splitlines() if line.startswith("  +")] == [added]
    # The same documents at the same time, or the two lists would differ by them.
    assert asked(service) == {"documents": [{"n": 1}], "at": 1_760_000_000_000, "version": NEW}


def test_other_files_are_no_lists(shell: Shell) -> None:
    (shell.folder / "other.json").write_text("{}")
    said = shell.run("process", "dry-run", "orders", "--compare", "other.json")
    assert (said.code, "--save FILE" in said.stderr) == (2, True)


def test_one_that_fails_ends_the_command_with_1(shell: Shell, service: FakeDoor) -> None:
    error = {"code": "http_404", "message": "it is not there", "step": "ask"}
    service.resources["dry_run/orders"] = told(state="FAILED", error=error)
    said = shell.run("process", "dry-run", "orders", "-o", "json")
    assert (said.code, json.loads(said.stdout)["error"]) == (1, error)
