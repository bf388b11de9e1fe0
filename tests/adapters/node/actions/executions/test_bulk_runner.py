"""Bulk actions on one node: found, planned, worked off by whoever leads, each item once."""

import contextlib
from typing import Any

import pytest

from molecule.cluster.handlers.executions import submission_commands
from molecule.model.errors import InvalidInput, NoLeader, NotFound, StorageFull, Unavailable
from molecule.node.actions.executions.bulk_runner import BulkRunner
from molecule.node.actions.executions.dead_letters import DeadLetterActions
from molecule.node.actions.repair.bulk_items import BulkItems
from molecule.node.submission.submitter import Submitter
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.actions.executions.test_dead_letters import left
from tests.adapters.node.gateway_fixture import GatewayFixture, query_dispatcher, repairs_of
from tests.adapters.node.one_node import OneNode


def work(node: OneNode, *, cut_off: list[bool] | None = None) -> BulkRunner:
    """What the leader does; `cut_off`: whether the next words reach nobody."""
    submit = Submitter(
        node="n1",
        state=lambda: node.state,
        forwarder=node.forwarder,
        payloads=node.payloads,
        ask_worker=node.ask_worker,
        limits=node.limits,
    )
    repairs = repairs_of(node, query_dispatcher(node), submit)

    async def propose(commands: Any) -> Any:
        if cut_off and cut_off.pop(0):
            raise NoLeader("it was lost")
        return await node.forwarder.propose(commands)

    return BulkRunner(
        epoch=lambda: node.state.epoch,
        state=lambda: node.state,
        propose=propose,
        dead_letters=DeadLetterActions(
            repairs=repairs, forwarder=node.forwarder, limits=node.limits
        ),
        repairs=repairs,
    )


async def begin(gateway: GatewayFixture, action: str, **fields: Any) -> dict[str, Any]:
    asked = {"action": action, "filter": {"process": "orders"}, "reason": "wrong", **fields}
    result: dict[str, Any] = await gateway.act("begin_bulk", "", **asked)
    return result


async def outcomes(gateway: GatewayFixture, name: str) -> list[tuple[str, str]]:
    page = await gateway.read("bulk_items", name)
    return [(one["item"], one["outcome"]) for one in page["items"]]


async def test_a_plan_counts_samples_and_warns_and_does_nothing(gateway: GatewayFixture) -> None:
    for name in ("e1", "e2"):
        await gateway.node.start(name)
    await gateway.node.submit("e3")
    planned = await begin(gateway, "cancel", plan=True, max=2)
    assert (planned["matching"], planned["items"]) == (3, 2)
    assert {(kind["state"], kind["count"]) for kind in planned["kinds"]} == {
        *(("ASSIGNED", 2), ("PENDING", 1)),
    }
    assert planned["samples"][0]["id"] == "e1"
    assert "2 are running" in planned["effects"][1]
    assert (await gateway.read("bulks"))["items"] == []


async def test_the_next_leader_goes_on_where_the_last_one_was_lost(gateway: GatewayFixture) -> None:
    names = [f"e{number:02}" for number in range(45)]
    for name in names:
        await gateway.node.submit(name)
    result = await begin(gateway, "cancel", id="b1")
    assert (result["id"], result["state"], result["open"]) == ("b1", "running", 45)
    first = work(gateway.node, cut_off=[False, True])
    await first.tick()
    with pytest.raises(NoLeader):
        await first.tick()
    assert (await gateway.read("bulk", "b1"))["done"] == 20
    await gateway.node.commit_command(
        claim_leadership=c.ClaimLeadership(node="n1", rules_version=6)
    )
    second = work(gateway.node)
    for _ in range(2):
        await second.tick()
    shown = await gateway.read("bulk", "b1")
    assert (shown["state"], shown["done"], shown["refused"]) == ("done", 45, 0)
    assert await outcomes(gateway, "b1") == [(name, "done") for name in names]
    (line, *_) = (await gateway.read("changes", kind="bulk"))["items"]
    assert (line["text"], line["actor"]) == ("cancel 45: process=orders", "token:admin")


async def test_failed_ones_are_tried_again_once_each(gateway: GatewayFixture) -> None:
    node = gateway.node
    for name in ("e1", "e2"):
        token = await node.start(name)
        await node.commit_command(
            end_attempt=c.EndAttempt(execution=name, token=token, state="FAILED")
        )
    await node.start("e3")
    result = await begin(gateway, "retry")
    await work(node).tick()
    await work(node).tick()
    items = (await gateway.read("bulk_items", result["id"]))["items"]
    again = [one["execution"] for one in items]
    assert [one["item"] for one in items] == ["e1", "e2"]
    assert [node.state.executions[name].origin for name in again] == ["e1", "e2"]


async def test_a_bulk_retry_waits_for_the_end_of_maintenance(gateway: GatewayFixture) -> None:
    node = gateway.node
    token = await node.start("e1")
    await node.commit_command(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    result = await begin(gateway, "retry")
    await node.commit_command(set_maintenance=c.SetMaintenance(mode="refuse"))
    working = work(node)
    for _ in range(6):
        assert await working.tick() > 0
    await node.commit_command(set_maintenance=c.SetMaintenance())
    await work(node).tick()
    assert await outcomes(gateway, result["id"]) == [("e1", "done")]


@pytest.mark.parametrize("full", ["disk", "queue"])
async def test_a_bulk_retry_waits_for_capacity_without_filling_the_log(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch, full: str
) -> None:
    node = gateway.node
    token = await node.start("e1")
    await node.commit_command(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    result = await begin(gateway, "retry")
    working = work(node)
    with monkeypatch.context() as patched:
        if full == "disk":
            patched.setattr(working._repairs.submitter, "_check_disk", no_room)
        else:
            patched.setattr(
                submission_commands, "limit_reached", lambda *_: "pending_executions_max"
            )
        before = node.state.index
        for _ in range(6):
            working._not_before_s.clear()
            with contextlib.suppress(StorageFull):
                assert await working.tick() > 0
        assert await outcomes(gateway, result["id"]) == [("e1", "open")]
        assert node.state.index == before, "it fills the log while it waits"
    await work(node).tick()
    assert await outcomes(gateway, result["id"]) == [("e1", "done")]


async def test_a_bulk_cancel_runs_when_the_pending_limit_is_reached(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    await gateway.node.submit("e1")
    result = await begin(gateway, "cancel")
    monkeypatch.setattr(submission_commands, "limit_reached", lambda *_: "pending_executions_max")
    await work(gateway.node).tick()
    assert await outcomes(gateway, result["id"]) == [("e1", "done")]


def no_room(**_: object) -> None:
    raise StorageFull("the disk of node n2 is full")


async def test_an_item_that_nobody_can_read_ends_no_leader(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = gateway.node
    token = await node.start("e1")
    await node.commit_command(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    result = await begin(gateway, "retry")

    async def fail(*_: object, **__: object) -> None:
        raise KeyError("origin")

    monkeypatch.setattr(BulkItems, "command", fail)
    await work(node).tick()
    assert await outcomes(gateway, result["id"]) == [("e1", "internal")]


async def test_an_action_that_must_wait_holds_no_other_up(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = gateway.node
    token = await node.start("e1")
    await node.commit_command(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    await begin(gateway, "retry", id="b1")
    await node.submit("e2")
    await begin(gateway, "cancel", id="b2")

    async def fail(*_: object, **__: object) -> None:
        raise Unavailable("its documents are on a node that is down")

    monkeypatch.setattr(BulkItems, "command", fail)
    with pytest.raises(Unavailable):
        await work(node).tick()
    assert await outcomes(gateway, "b2") == [("e2", "done")]


async def test_a_bulk_discard_counts_an_already_discarded_dead_letter_as_done(
    gateway: GatewayFixture,
) -> None:
    await gateway.node.deploy("ledger", keyed=True, on_dead_letter="hold_key")
    first, second = await left(gateway.node, "e1", {"n": 1}, {"n": 2})
    filters = {"process": "ledger", "error": "value"}
    result = await begin(gateway, "discard", filter=filters, rate="1000/s")
    await gateway.act("discard", first)
    await work(gateway.node).tick()
    assert await outcomes(gateway, result["id"]) == [(first, "done"), (second, "done")]
    assert (await gateway.read("deadletter", second))["reason"] == "wrong"


async def test_a_slow_rate_does_one_and_rests(gateway: GatewayFixture) -> None:
    for name in ("e1", "e2"):
        await gateway.node.submit(name)
    result = await begin(gateway, "cancel", rate="1/h")
    working = work(gateway.node)
    for _ in range(3):
        await working.tick()
    assert (await gateway.read("bulk", result["id"]))["open"] == 1
    assert (await gateway.act("stop_bulk", result["id"]))["state"] == "stopped"


@pytest.mark.parametrize(
    ("action", "fields", "error"),
    [
        ("cancel", {"filter": {}}, "a bulk action needs a filter"),
        ("cancel", {"filter": {"procss": "orders"}}, "unknown filter procss"),
        (
            "release",
            {"filter": {"process": "orders", "state": "PENDING"}},
            "does not apply to state PENDING",
        ),
        ("resolve", {}, "resolve needs one of these answers"),
        ("cancel", {"rate": "fast"}, "use a form such as 10/s"),
    ],
)
async def test_a_bulk_action_with_invalid_arguments_is_refused(
    gateway: GatewayFixture, action: str, fields: dict[str, Any], error: str
) -> None:
    with pytest.raises(InvalidInput, match=error):
        await begin(gateway, action, **fields)


async def test_nothing_found_is_no_action(gateway: GatewayFixture) -> None:
    with pytest.raises(NotFound):
        await begin(gateway, "cancel")
