"""`molecule alert`: what it prints and sends."""

import json

import yaml

from molecule.cli.commands import prometheus_rules
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

SILENCE = {"id": "s1", "name": "*", "labels": {}, "until_ms": 1, "actor": "token:admin"}


def test_list_shows_what_fires_and_what_is_silent(
    shell: Shell, service: FakeGatewayService
) -> None:
    alert = {"id": "a1", "name": "NoLeader", "severity": "page", "text": "nobody leads"}
    service.resources["alerts"] = {"items": [alert], "silences": [SILENCE], "next": None}
    result = shell.run("alert", "list")
    assert result.code == 0
    assert "nobody leads" in result.stdout
    assert "s1" in result.stdout
    assert json.loads(shell.run("alert", "list", "-o", "json").stdout)["items"] == [alert]


def test_a_silence_has_labels_and_an_end(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["alert_silence/PendingOldest"] = {"id": "s1", "silent": True}
    result = shell.run(
        *("alert", "silence", "PendingOldest", "--for", "2h"),
        *("--label", "process=orders", "--reason", "we load"),
    )
    assert result.code == 0, result.stderr
    sent = json.loads(service.calls[-1].json)
    assert sent == {"labels": {"process": "orders"}, "for_ms": 7_200_000, "reason": "we load"}
    assert shell.run("alert", "silence", "x", "--for", "2h", "--label", "process").code == 2


def test_rules_are_those_of_prometheus_and_may_be_faster(shell: Shell) -> None:
    assert yaml.safe_load(shell.run("alert", "rules").stdout) == prometheus_rules.rules()
    quick = yaml.safe_load(shell.run("alert", "rules", "--faster", "60").stdout)
    durations = {one["alert"]: one["for"] for one in quick["groups"][0]["rules"] if "alert" in one}
    assert (durations["QuorumAtRisk"], durations["BackupTooOld"]) == ("2s", "60s")
    assert shell.run("alert", "rules", "--faster", "0").code == 2


def test_cluster_status_names_what_fires(shell: Shell, service: FakeGatewayService) -> None:
    fields = {
        **dict.fromkeys(("cluster", "leader", "epoch", "index", "accepted", "conservation_gap"), 1),
        "voters": ["n1"],
        "learners": [],
        "may_lose_voters": 0,
        "nodes": [],
        "counts": {},
    }
    service.resources["cluster"] = fields
    item = {"title": "2 alerts firing", "text": "A disk is slow", "command": "molecule alert list"}
    service.resources["attention"] = {"summary": "1 thing needs attention", "items": [item]}
    assert shell.run("cluster", "status").stdout.splitlines()[-2:] == [
        "1 thing needs attention",
        "- 2 alerts firing. A disk is slow. See: molecule alert list",
    ]
