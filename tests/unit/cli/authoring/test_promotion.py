"""`process promote` and `rollback`: requests, output, and no repeat after a lost response."""

import json
from typing import Any

import httpx2
import pytest

from molecule.model.errors import Finding, InvalidProcess, OutcomeUnknown
from tests.fakes.gateway_service import FakeGatewayService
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
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["promote/orders"] = DONE
    result = shell.run(*PROMOTE, "--version", "ababab")
    assert (result.code, result.stderr) == (0, "")
    assert "version      abababababab\n" in result.stdout
    assert json.loads(service.calls[-1].json) == {
        "from_environment": "dev",
        "environment": "prod",
        "version": "ababab",
        "reason": "",
    }


def test_rollback_tells_what_still_needs_a_hand(shell: Shell, service: FakeGatewayService) -> None:
    warning = "the credential env:DESK does not exist on node n1"
    service.resources["rollback/orders"] = DONE | {"trigger_on": False, "warnings": [warning]}
    result = shell.run(*ROLLBACK, "--to", "ababab")
    assert result.stderr.splitlines() == [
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
    shell: Shell, service: FakeGatewayService, command: tuple[str, ...]
) -> None:
    service.down = OutcomeUnknown("the leader went away")
    result = shell.run(*command)
    assert (result.code, len(service.calls)) == (3, 1)
    shell.nodes.silent["n1"] = lambda request: httpx2.ReadTimeout("no answer", request=request)
    result = shell.run(*command)
    assert (result.code, len(service.calls)) == (3, 1)
    assert "check whether the command took effect before you retry it" in result.stderr


def test_a_version_that_is_none_is_refused_before_a_node_is_asked(
    shell: Shell, service: FakeGatewayService
) -> None:
    result = shell.run(*ROLLBACK, "--to", "last")
    assert (result.code, service.calls) == (2, [])
    assert "last is not a valid version" in result.stderr


def test_a_missing_setting_is_reported_with_the_command_that_sets_it(
    shell: Shell, service: FakeGatewayService
) -> None:
    where = "connections.desk"
    lacking = Finding("environments/prod.yaml", 1, 1, where, "base_url is missing")
    service.down = InvalidProcess((lacking,))
    result = shell.run(*PROMOTE)
    assert result.code == 1
    assert "the connection desk is not set up: base_url is missing" in result.stderr
    assert ".yaml" not in result.stderr
    assert "molecule apply --settings-only" in result.stderr


def test_promote_offers_to_switch_the_trigger_on(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["promote/orders"] = DONE | {"trigger_on": False}
    assert "is off; repeat this command with `--trigger on`" in shell.run(*PROMOTE).stderr
    shell.run(*PROMOTE, "--trigger", "on")
    assert json.loads(service.calls[-1].json)["trigger_on"] is True


def test_a_version_is_chosen_and_shown_by_its_number(
    shell: Shell, service: FakeGatewayService
) -> None:
    versions = [
        {"version": "ab" * 32, "version_number": 3},
        {"version": "cd" * 32, "version_number": 31},
    ]
    service.resources["process/orders"] = {
        "process": "orders",
        "deployments": [],
        "versions": versions,
    }
    service.resources["rollback/orders"] = DONE | {"version_number": 3}
    assert "version      v3 (abababababab)\n" in shell.run(*ROLLBACK, "--to", "v3").stdout
    assert json.loads(service.calls[-1].json)["version"] == "ab" * 32
    assert "v4 does not identify a version" in shell.run(*ROLLBACK, "--to", "v4").stderr
