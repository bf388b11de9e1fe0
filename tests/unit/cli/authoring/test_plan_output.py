"""`apply --plan`: its output and its exit code."""

import json
from typing import Any

import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

ORDERS = {
    "process": "orders",
    "change": "changed",
    "version": "ab" * 32,
    "active_version": "cd" * 32,
    "has_trigger": True,
    "trigger_on": True,
    "trigger_was_on": False,
    "listener": "POST /in/dev/orders",
    "listener_was": "",
    "batching": "one execution per message, because step tell waits",
    "connections": [{"connection": "desk", "connector": "http", "address": "https://desk"}],
    "effects": [
        {
            "step": "tell",
            "type": "http.request",
            "effect": "once",
            "connection": "desk",
            "address": "https://desk",
        }
    ],
    "missing": ["the credential env:DESK does not exist on node n1"],
}
NOTHING: dict[str, Any] = {
    "environment": "dev",
    "is_new": False,
    "changes": False,
    "processes": [
        ORDERS | {"change": "unchanged", "active_version": "ab" * 32, "missing": []},
    ],
    "settings": [],
    "left_alone": [],
    "warnings": [],
}


@pytest.fixture
def repository(shell: Shell) -> Shell:
    (shell.folder / "environments").mkdir()
    (shell.folder / "environments" / "dev.yaml").write_text("environment: dev\n")
    return shell


def test_plan_tells_changes_effects_and_what_is_missing(
    repository: Shell, service: FakeGatewayService
) -> None:
    settings = [{"name": "values.site", "was": None, "becomes": "A"}]
    some = {"changes": True, "processes": [ORDERS], "settings": settings, "left_alone": ["old"]}
    service.resources["plan_apply/dev"] = NOTHING | some
    result = repository.run("apply", "-f", ".", "--environment", "dev", "--plan")
    assert result.code == 4
    lines = [" ".join(line.split()) for line in result.stdout.splitlines()]
    assert lines[2] == (
        "orders changed abababababab cdcdcdcdcdcd off -> on - -> POST /in/dev/orders"
    )
    assert 'values.site: (absent) -> "A"' in lines
    assert "orders tell http.request once desk https://desk" in lines
    assert "orders: the credential env:DESK does not exist on node n1" in lines
    assert "orders: one execution per message, because step tell waits" in lines
    assert "not in this folder, will stay active: old" in lines
    assert result.stderr == "apply would change environment dev\n"
    assert [call.action for call in service.calls] == ["plan_apply"]


def test_plan_without_changes_ends_with_0(repository: Shell, service: FakeGatewayService) -> None:
    service.resources["plan_apply/dev"] = NOTHING
    result = repository.run("apply", "-f", ".", "--environment", "dev", "--plan")
    assert (result.code, result.stderr) == (0, "apply would change nothing in environment dev\n")
    assert "http.request" not in result.stdout


def test_programs_get_the_plan_as_rest_gives_it(
    repository: Shell, service: FakeGatewayService
) -> None:
    service.resources["plan_apply/dev"] = NOTHING | {"changes": True}
    result = repository.run("apply", "-f", ".", "--environment", "dev", "--plan", "-o", "json")
    assert (result.code, json.loads(result.stdout)) == (4, NOTHING | {"changes": True})


def test_settings_alone_are_asked_for_by_name(
    repository: Shell, service: FakeGatewayService
) -> None:
    applied = {"environment": "dev", "index": 4, "processes": [], "warnings": []}
    service.resources |= {"apply/dev": applied, "plan_apply/dev": NOTHING}
    for options in (["--settings-only"], ["--settings-only", "--plan"], []):
        assert repository.run("apply", "-f", ".", "--environment", "dev", *options).code == 0
    asked = [(call.action, json.loads(call.json)["settings_only"]) for call in service.calls]
    assert asked == [("apply", True), ("plan_apply", True), ("apply", False)]
