"""`molecule deadletter`: single and bulk actions, plans, rate limits and resuming."""

import json
from typing import Any

import pytest

from molecule.model.errors import Conflict
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def add_dead_letters(service: FakeGatewayService, *names: str, action: str = "discard") -> None:
    """These are open, newest first."""
    heads = [
        {"id": name, "process": "echo", "step": "tell", "error_class": "data", "error_code": "v"}
        for name in names
    ]
    service.resources["deadletters"] = {"items": heads, "next": None}
    for head in heads:
        service.resources[f"deadletter/{head['id']}"] = head
        service.resources[f"{action}/{head['id']}"] = {**head, "state": "settled"}


def sent_actions(service: FakeGatewayService) -> list[tuple[str, str, Any]]:
    found = [call for call in service.calls if hasattr(call, "action")]
    return [(call.action, call.id, json.loads(call.json)) for call in found]


def test_a_dead_letter_is_discarded_with_a_reason(
    shell: Shell, service: FakeGatewayService
) -> None:
    add_dead_letters(service, "7.0")
    result = shell.run("deadletter", "discard", "7.0", "--reason", "it is old", "--yes")
    assert result.code == 0
    assert sent_actions(service) == [("discard", "7.0", {"reason": "it is old"})]
    assert shell.run("deadletter", "discard", "7.0", "--yes").code == 2


def test_an_edited_document_goes_on_from_a_step(shell: Shell, service: FakeGatewayService) -> None:
    add_dead_letters(service, "7.0", action="redrive")
    result = shell.run(
        *("deadletter", "redrive", "7.0", "--input", '{"n": null}', "--from", "each/tell"),
        *("--repeat", "--reason", "mended"),
    )
    assert result.code == 0
    body = {"document": {"n": None}, "from": "each/tell", "repeat": True, "reason": "mended"}
    assert sent_actions(service) == [("redrive", "7.0", body)]


def test_a_document_may_become_null(shell: Shell, service: FakeGatewayService) -> None:
    add_dead_letters(service, "7.0", action="redrive")
    shell.run("deadletter", "redrive", "7.0", "--input", "null")
    assert sent_actions(service) == [("redrive", "7.0", {"document": None})]


def test_many_are_named_by_what_they_are_and_settled_by_the_cluster(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["begin_bulk/"] = {
        "action": "redrive",
        "items": 3,
        "effects": ["each goes on"],
        "refused": 0,
        "state": "done",
        "done": 3,
    }
    result = shell.run(
        *("deadletter", "redrive", "--process", "echo", "--cause", "http_503", "--key", "N1"),
        *("--since", "5", "--yes", "--no-wait", "--from", "tell", "--rate", "10/s", "-o", "json"),
    )
    assert (result.code, json.loads(result.stdout)["done"]) == (0, 3)
    plan, begun = [fields for _, _, fields in sent_actions(service)]
    assert (plan["plan"], begun["plan"]) == (True, False)
    filters = {"process": "echo", "error_code": "http_503", "key": "N1", "since": "5"}
    assert (begun["filter"], begun["options"], begun["rate"]) == (filters, {"from": "tell"}, "10/s")


def test_a_plan_counts_and_does_nothing(shell: Shell, service: FakeGatewayService) -> None:
    add_dead_letters(service, "9.0", "8.0")
    result = shell.run(
        *("deadletter", "discard", "--cause", "data", "--reason", "old", "--plan", "-o", "json")
    )
    (kind,) = json.loads(result.stdout)["items"]
    assert (kind["process"], kind["step"], kind["letters"]) == ("echo", "tell", 2)
    assert sent_actions(service) == []


def test_a_redrive_plan_samples_one_dead_letter_of_each_kind(
    shell: Shell, service: FakeGatewayService
) -> None:
    add_dead_letters(service, "9.0", "8.0", action="redrive")
    service.resources["redrive/8.0"]["plan"] = {"refused": "", "begins_at": "tell", "version": "ab"}
    result = shell.run("deadletter", "redrive", "--process", "echo", "--plan", "-o", "json")
    (kind,) = json.loads(result.stdout)["items"]
    assert (kind["letters"], kind["begins_at"], kind["refused"]) == (2, "tell", "")
    assert sent_actions(service) == [("redrive", "8.0", {"plan": True})]


def test_many_ask_first_and_need_a_filter(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["begin_bulk/"] = {"action": "redrive", "items": 1, "effects": []}
    assert "add --yes" in shell.run("deadletter", "redrive", "--process", "echo").stderr
    assert shell.run("deadletter", "redrive", "--yes").code == 2
    assert shell.run("deadletter", "redrive", "--process", "echo", "--input", "1").code == 2
    assert all(fields["plan"] for _, _, fields in sent_actions(service))


def test_a_refusal_tells_what_to_agree_to(shell: Shell, service: FakeGatewayService) -> None:
    service.troubles.append(Conflict("it would happen again: pay", steps="pay"))
    result = shell.run("deadletter", "redrive", "7.0")
    assert result.code == 1
    assert "it would happen again: pay" in result.stderr


@pytest.mark.parametrize(
    ("count", "stuck", "limit", "done"),
    [
        (25_000, 0, 0, 25_000),
        (65_000, 3, 0, 64_997),
        (65_000, 0, 12_000, 12_000),
        (25_000, 10_000, 0, 0),
    ],
)
def test_a_redrive_continues_past_one_bulk_action(shell, service, *, count, stuck, limit, done):
    failed_at, act = [1] * count, service.act

    async def act_and_fail_again(request, **options):
        fields = json.loads(request.json)
        until = int(fields["filter"].get("until", 99))
        matching = sum(at < until for at in failed_at)
        items = min(matching, fields.get("max") or matching, 10_000)
        view = {"items": items, "matching": min(matching, 50_000), "is_partial": matching > 50_000}
        view |= {"effects": [], "state": "done", "done": items - stuck, "refused": stuck}
        if not fields["plan"]:
            failed_at[stuck:] = failed_at[items:] + [9] * (items - stuck)
            service.resources[f"bulk/{fields['id']}"] = view | {"begun_at_ms": 5}
        service.resources["begin_bulk/"] = view
        return await act(request, **options)

    service.act = act_and_fail_again
    flags = ("--execution", "e1", "--max", str(limit), "--yes", "-o", "json")
    result = shell.run("deadletter", "redrive", *flags)
    assert (json.loads(result.stdout)["done"], failed_at.count(9)) == (done, done)
    assert result.code == int(stuck > 0)
