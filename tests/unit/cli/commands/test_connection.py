"""`molecule connection`: what the command line asks the cluster for."""

import json

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def test_connection_overrides_are_sent_with_their_arguments(
    shell: Shell, service: FakeGatewayService
) -> None:
    stands = {"environment": "dev", "connection": "crm", "breaker_state": "open"}
    service.resources |= {"steer/dev/crm": stands, "steer/prod/crm": stands}

    assert shell.run("connection", "pause", "crm", "--reason", "it moves").code == 0
    for lever in ("resume", "trip", "reset"):
        assert shell.run("connection", lever, "crm", "--environment", "prod").code == 0
    assert shell.run("connection", "limit", "crm", "5", "--per", "1m").code == 0

    result = [(call.action, call.id, json.loads(call.json)) for call in service.calls]
    assert result == [
        ("steer", "dev/crm", {"lever": "pause", "reason": "it moves"}),
        *(
            ("steer", "prod/crm", {"lever": lever, "reason": ""})
            for lever in ("resume", "trip", "reset")
        ),
        ("steer", "dev/crm", {"lever": "limit", "limit": 5, "per_ms": 60_000, "reason": ""}),
    ]


def test_each_node_has_a_line_and_one_that_fails_ends_the_command(
    shell: Shell, service: FakeGatewayService
) -> None:
    def told(node: str, code: str) -> dict[str, object]:
        line = {"node": node, "seen": "", "error_code": code, "error": "", "duration_us": 1200}
        return line | {"result": "failed" if code else "ok"}

    works = {"items": [told("n1", ""), told("n2", "")], "next": None}
    service.resources["test_connection/dev/crm"] = works
    result = shell.run("connection", "test", "crm")
    assert (result.code, result.stdout.count(" ok ")) == (0, 2)

    works["items"] = [told("n1", ""), told("n2", "refused")]
    result = shell.run("connection", "test", "crm")
    assert result.code == 1
    assert "refused" in result.stdout
    assert "the test of crm failed on n2" in result.stderr
