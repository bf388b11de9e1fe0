"""`process promote` and `rollback`: requests, output, and no repeat after a lost response."""

import json
from typing import Any

import httpx2
import pytest

from molecule.model.errors import Finding, InvalidProcess, OutcomeUnknown
from tests.fakes.door import FakeDoor
from tests.unit.cli.conftest import Shell

DONE: dict[str, Any] = {
    "process": "orders",
    "environment": "prod",
    "version": "ab" * 32,
    "replaced": "cd" * 32,
    "has_trigger": True,
    "trigger_on": True,
    "index": 9,
    "warnings": [],
}
PROMOTE = ("process", "promote", "orders", "--from", "dev", "--to", "prod")
ROLLBACK = ("process", "rollback", "orders", "--environment", "prod")


def test_promote_names_both_environments_and_the_version_that_was_seen(
    shell: Shell, service: FakeDoor
) -> None:
    service.resources["promote/orders"] = DONE
    said = shell.run(*PROMOTE, "--version", "ababab")
    assert (said.code, said.stderr) == (0, "")
    assert "version      abababababab\n" in said.stdout
    assert json.loads(service.calls[-1].json) == {
        "from_environment": "dev",
        "environment": "prod",
        "version": "ababab",
        "reason": "",
    }


def test_rollback_tells_what_still_needs_a_hand(shell: Shell, service: FakeDoor) -> None:
    warning = "the credential env:DESK does not exist on node n1"
    service.resources["rollback/orders"] = DONE | {"trigger_on": False, "warnings": [warning]}
    said = shell.run(*ROLLBACK, "--to", "ababab")
    assert said.stderr.splitlines() == [
        f"warning: {warning}",
        (
            "the trigger is off; enable it under `triggers` in environments/prod.yaml, then "
            "run `molecule apply`"
        ),
    ]
    service.resources["rollback/orders"] = DONE | {"replaced": DONE["version"]}
    assert shell.run(*ROLLBACK).stderr == "this version of orders was already active in prod\n"


@pytest.mark.parametrize("command", [PROMOTE, ROLLBACK])
def test_an_unknown_outcome_is_never_asked_again(
    shell: Shell, service: FakeDoor, command: tuple[str, ...]
) -> None:
    service.down = OutcomeUnknown("the leader went away")
    said = shell.run(*command)
    assert (said.code, len(service.calls)) == (3, 1)
    shell.nodes.silent["n1"] = lambda request: httpx2.ReadTimeout("no answer", request=request)
    said = shell.run(*command)
    assert (said.code, len(service.calls)) == (3, 1)
    assert "check whether the command took effect before you retry it" in said.stderr


def test_a_version_that_is_none_is_refused_before_a_node_is_asked(
    shell: Shell, service: FakeDoor
) -> None:
    said = shell.run(*ROLLBACK, "--to", "last")
    assert (said.code, service.calls) == (2, [])
    assert "last is not a valid version" in said.stderr


def test_what_an_environment_lacks_is_told_with_the_way_to_set_it(
    shell: Shell, service: FakeDoor
) -> None:
    where = "connections.desk"
    lacking = Finding("environments/prod.yaml", 1, 1, where, "base_url is missing")
    service.down = InvalidProcess((lacking,))
    said = shell.run(*PROMOTE)
    assert said.code == 1
    assert "environments/prod.yaml:1:1 connections.desk: base_url is missing" in said.stderr
    assert "molecule apply --settings-only" in said.stderr
