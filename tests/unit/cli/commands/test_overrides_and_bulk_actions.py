"""Operator overrides and bulk actions: requests, confirmations and output."""

import json
from typing import Any

import pytest

from molecule.cli.client import bulk_actions, repair_results
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

PLAN = {"action": "cancel", "items": 2, "matching": 2, "effects": ["2 run now"], "kinds": []}


def sent_actions(service: FakeGatewayService) -> list[tuple[str, str, Any]]:
    found = [call for call in service.calls if hasattr(call, "action")]
    return [(call.action, call.id, json.loads(call.json)) for call in found]


def bulk(state: str, **fields: Any) -> dict[str, Any]:
    return {"action": "cancel", "items": 2, "state": state, "done": 0, "refused": 0, **fields}


def test_a_bulk_action_is_planned_started_and_followed(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    service.resources["begin_bulk/"] = PLAN
    looks = []

    def works(_: float) -> None:
        looks.append(1)
        name = sent_actions(service)[-1][2]["id"]
        service.resources[f"bulk/{name}"] = bulk("done", done=1, refused=1, open=0)

    monkeypatch.setattr(bulk_actions, "pause", works)
    monkeypatch.setattr("molecule.cli.client.bulk_actions.secrets.token_hex", lambda _: "aa")
    monkeypatch.setattr("molecule.cli.client.bulk_actions.time.time_ns", lambda: 7_000_000)
    service.resources["bulk/cancel-7-aa"] = bulk("running", open=2)
    result = shell.run(
        *("execution", "cancel", "--process", "echo", "--error", "no route", "--reason", "wrong"),
        *("--max", "2", "--yes", "-o", "json"),
    )
    assert (result.code, looks, json.loads(result.stdout)["refused"]) == (1, [1], 1)
    assert "- 2 run now" in result.stderr
    (_, _, plan), (_, _, begun) = sent_actions(service)
    assert (plan["plan"], begun["plan"], begun["id"]) == (True, False, "cancel-7-aa")
    assert begun["filter"] == {"process": "echo", "error": "no route"}
    assert (begun["max"], begun["reason"]) == (2, "wrong")


def test_no_more_are_done_than_the_person_was_asked_about(
    shell: Shell, service: FakeGatewayService
) -> None:
    """More may have come while the question stood there."""
    service.resources["begin_bulk/"] = {**PLAN, **bulk("running", open=2), "items": 2}
    shell.run("execution", "cancel", "--process", "echo", "--yes", "--no-wait")
    (_, _, plan), (_, _, begun) = sent_actions(service)
    assert (plan.get("max"), begun["max"]) == (None, 2)


@pytest.mark.parametrize(("result", "code"), [("closed", 0), ("failed_again", 1), ("waiting", 3)])
def test_a_repair_reports_whether_each_record_has_arrived(
    shell: Shell,
    service: FakeGatewayService,
    monkeypatch: pytest.MonkeyPatch,
    result: str,
    code: int,
) -> None:
    first = {"item": "7.1", "execution": "e1", "result": "arrived"}
    second = {"item": "7.2", "execution": "e2", "result": "running", "record": "order 17"}
    service.resources["bulk_items/repair-7-aa"] = {"items": [first, second], "next": None}
    done = bulk("done", done=2, open=0) | {"action": "repair", "id": "repair-7-aa"}
    service.resources["bulk/repair-7-aa"] = done
    service.resources["begin_bulk/"] = {**PLAN, **done}
    monkeypatch.setattr(repair_results, "pause", lambda _: second.update(result=result))
    monkeypatch.setattr(repair_results, "_PATIENCE_S", 0)
    monkeypatch.setattr("molecule.cli.client.bulk_actions.secrets.token_hex", lambda _: "aa")
    monkeypatch.setattr("molecule.cli.client.bulk_actions.time.time_ns", lambda: 7_000_000)
    shown = shell.run("repair", "--process", "echo", "--yes", "-o", "json")
    counts = json.loads(shown.stdout)
    assert (shown.code, counts["arrived"], counts[result]) == (code, 1, 1)
    assert ("order 17 " in shown.stderr and "molecule why e2" in shown.stderr) is bool(code)
    assert shell.run("bulk", "follow", "repair-7-aa").code == code


def test_bulk_follow_prints_a_readable_summary(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["bulk/cancel-7-aa"] = bulk("done", done=2, open=0)
    result = shell.run("bulk", "follow", "cancel-7-aa")
    assert (result.code, result.stdout.splitlines()[1]) == (0, "items    2")


def test_a_plan_tells_numbers_and_effects_and_begins_nothing(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["begin_bulk/"] = {**PLAN, "samples": [{"id": "e1", "state": "ASSIGNED"}]}
    result = shell.run("execution", "cancel", "--process", "echo", "--plan")
    assert "- 2 run now" in result.stdout
    assert "e1" in result.stdout
    assert [fields["plan"] for _, _, fields in sent_actions(service)] == [True]


@pytest.mark.parametrize("verb", ["cancel", "retry", "release", "fail", "resolve"])
def test_an_action_needs_either_an_id_or_a_filter_but_not_both(shell: Shell, verb: str) -> None:
    assert shell.run("execution", verb, "--yes").code == 2
    assert shell.run("execution", verb, "e1", "--process", "echo", "--yes").code == 2


@pytest.mark.parametrize("verb", ["execution cancel", "deadletter discard"])
def test_empty_filter_does_not_find_more_than_is_meant(
    shell: Shell, service: FakeGatewayService, verb: str
) -> None:
    given = ("--environment", "dev", "--process", "", "--reason", "old", "--yes")
    result = shell.run(*verb.split(), *given)
    assert (result.code, result.stderr.splitlines()[0]) == (2, "error: --process is empty")
    assert sent_actions(service) == []


def test_empty_filter_of_a_list_is_none(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["deadletters"] = {"items": [], "next": None}

    assert shell.run("deadletter", "list", "--process", "", "--since", "").code == 0


@pytest.mark.parametrize("verb", ["execution cancel", "deadletter discard"])
def test_time_of_many_may_be_written_as_tables_show_it(
    shell: Shell, service: FakeGatewayService, verb: str
) -> None:
    service.resources["begin_bulk/"] = {**PLAN, "items": 0}
    shell.run(*verb.split(), "--since", "2026-01-31 12:00:00.001Z", "--reason", "old", "--yes")
    assert sent_actions(service)[0][2]["filter"] == {"since": "1769860800001"}


def test_a_process_override_prints_only_the_fields_that_it_changed(
    shell: Shell, service: FakeGatewayService
) -> None:
    deployed = {"process": "late", "environment": "dev", "pause_mode": "freeze", "share": 1}
    service.resources["freeze/late"] = {"process": "late", "deployments": [deployed]}
    result = shell.run("process", "freeze", "late")
    assert result.stdout.splitlines()[-1].split()[:3] == ["late", "dev", "freeze"]
    assert "share" not in result.stdout
    assert "share" in shell.run("process", "freeze", "late", "-o", "json").stdout


def test_firing_a_trigger_is_confirmed_outside_the_data(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["fire_trigger/dev/late"] = {"state": "waiting"}
    result = shell.run("trigger", "fire", "late")
    assert result.stdout == "state  waiting\n"
    assert result.stderr == (
        "fired late in dev; see its execution with: "
        "molecule execution list --process late --environment dev\n"
    )
    assert shell.run("trigger", "fire", "late", "-o", "json").stderr == ""


def test_overrides_are_sent_with_their_arguments(shell: Shell, service: FakeGatewayService) -> None:
    verbs = ("pause", "resume", "fire", "rewind")
    service.resources.update({f"{verb}_trigger/dev/late": {"state": "paused"} for verb in verbs})
    service.resources.update({f"{verb}_queue/dev/parcels": {} for verb in ("pause", "purge")})
    service.resources.update({f"{verb}/late": {} for verb in ("freeze", "log_level", "stop")})
    for tokens in (
        ("trigger", "pause", "late", "--reason", "calm"),
        ("trigger", "fire", "late"),
        ("trigger", "rewind", "late", "--to", "beginning"),
        ("queue", "pause", "parcels"),
        ("queue", "purge", "parcels", "--yes"),
        ("process", "freeze", "late"),
        ("process", "log-level", "late", "debug", "--for", "5m"),
        ("process", "stop", "late", "--now", "--cancel", "--yes"),
    ):
        assert shell.run(*tokens).code == 0, tokens
    sent = [(verb, name) for verb, name, _ in sent_actions(service)]
    assert sent == [
        *(("pause_trigger", "dev/late"), ("fire_trigger", "dev/late")),
        *(("rewind_trigger", "dev/late"), ("pause_queue", "dev/parcels")),
        *(("purge_queue", "dev/parcels"), ("freeze", "late")),
        *(("log_level", "late"), ("stop", "late")),
    ]
    fields = [fields for _, _, fields in sent_actions(service)]
    assert (fields[-2]["level"], fields[-2]["for_ms"]) == ("debug", 300_000)
    assert (fields[0]["reason"], fields[2]["to"], fields[-1]["cancel"]) == (
        "calm",
        "beginning",
        True,
    )


def test_maintenance_and_changes(shell: Shell, service: FakeGatewayService) -> None:
    fields = {"maintenance": {"mode": "refuse", "reason": "new switches"}}
    service.resources["maintenance/"] = fields
    result = shell.run(
        *("cluster", "maintenance", "on", "--mode", "refuse", "--for", "30m", "--reason", "x"),
        *("-o", "json"),
    )
    assert json.loads(result.stdout) == fields["maintenance"]
    assert sent_actions(service)[0][2] == {"mode": "refuse", "for_ms": 1_800_000, "reason": "x"}
    line = {"at_ms": 5, "kind": "lever", "subject": "process dev/late", "text": "paused"}
    service.resources["changes"] = {"items": [line], "next": None}
    assert "process dev/late" in shell.run("cluster", "changes", "--since", "2h").stdout


def test_status_tells_why_no_voter_may_be_lost_and_that_the_cluster_rests(
    shell: Shell, service: FakeGatewayService
) -> None:
    rests = {"mode": "refuse", "until_ms": 0, "actor": "token:admin", "reason": "new switches"}
    service.resources["cluster"] = {
        "cluster": "local",
        "leader": "n1",
        "epoch": 2,
        "index": 90,
        "accepted": 3,
        "voters": ["n1", "n2", "n3"],
        "learners": [],
        "counts": {},
        "conservation_gap": 0,
        "may_lose_voters": 0,
        "may_lose_because": "n3 is down",
        "nodes": [],
        "maintenance": rests,
    }
    result = shell.run("cluster", "status").stdout
    assert "0 voters: n3 is down" in result
    assert "submissions are rejected, set by token:admin: new switches" in result


@pytest.mark.parametrize(
    ("action", "words"),
    [
        ("resume/late", "process resume late"),
        ("rollback/late", "process rollback late"),
        ("resume_trigger/dev/late", "trigger resume late"),
        ("resume_queue/dev/late", "queue resume late"),
        ("steer/dev/late", "connection resume late"),
        ("steer/dev/late", "connection reset late"),
        ("drain/n1", "node drain n1 --wait=no"),
        ("undrain/n1", "node undrain n1"),
    ],
)
def test_commands_that_undo_an_override_send_their_reason(
    shell: Shell, service: FakeGatewayService, action: str, words: str
) -> None:
    service.resources[action] = {"process": "late", "warnings": [], "deployments": []}
    shell.run(*words.split(), "--reason", "it is mended")
    ((verb, name, fields),) = sent_actions(service)
    assert (f"{verb}/{name}", fields["reason"]) == (action, "it is mended")
