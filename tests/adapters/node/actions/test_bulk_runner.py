"""Bulk actions on one node: found, planned, worked off by whoever leads, each item once."""

import contextlib
from typing import Any

import pytest

from molecule.cluster.handlers import submission_commands
from molecule.model.errors import InvalidInput, NoLeader, NotFound, StorageFull, Unavailable
from molecule.node.actions.bulk_runner import BulkRunner
from molecule.node.actions.dead_letters import DeadLetterActions
from molecule.node.actions.retries import RetryBuilder
from molecule.node.submission.submitter import Submitter
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.doors import Doors, a_look_at
from tests.adapters.node.one_node import OneNode
from tests.adapters.node.test_letters import left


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
    reads = a_look_at(node)

    async def propose(commands: Any) -> Any:
        if cut_off and cut_off.pop(0):
            raise NoLeader("it was lost")
        return await node.forwarder.propose(commands)

    return BulkRunner(
        epoch=lambda: node.state.epoch,
        state=lambda: node.state,
        propose=propose,
        letters=DeadLetterActions(
            state=lambda: node.state,
            reads=reads,
            payloads=node.payloads,
            forwarder=node.forwarder,
            submitter=submit,
            ask_worker=node.ask_worker,
            limits=node.limits,
        ),
        retries=RetryBuilder(reads=reads, store=node.store, payloads=node.payloads),
        submitter=submit,
    )


async def begin(doors: Doors, action: str, **fields: Any) -> dict[str, Any]:
    asked = {"action": action, "filter": {"process": "orders"}, "reason": "wrong", **fields}
    told: dict[str, Any] = await doors.act("begin_bulk", "", **asked)
    return told


async def outcomes(doors: Doors, name: str) -> list[tuple[str, str]]:
    page = await doors.read("bulk_items", name)
    return [(one["item"], one["outcome"]) for one in page["items"]]


async def test_a_plan_counts_samples_and_warns_and_does_nothing(doors: Doors) -> None:
    for name in ("e1", "e2"):
        await doors.node.start(name)
    await doors.node.submit("e3")
    planned = await begin(doors, "cancel", plan=True, max=2)
    assert (planned["matching"], planned["items"]) == (3, 2)
    assert {(kind["state"], kind["count"]) for kind in planned["kinds"]} == {
        *(("ASSIGNED", 2), ("PENDING", 1)),
    }
    assert planned["samples"][0]["id"] == "e1"
    assert "2 are running" in planned["effects"][1]
    assert (await doors.read("bulks"))["items"] == []


async def test_the_next_leader_goes_on_where_the_last_one_was_lost(doors: Doors) -> None:
    names = [f"e{number:02}" for number in range(45)]
    for name in names:
        await doors.node.submit(name)
    told = await begin(doors, "cancel", id="b1")
    assert (told["id"], told["state"], told["open"]) == ("b1", "running", 45)
    first = work(doors.node, cut_off=[False, True])
    await first.round()
    with pytest.raises(NoLeader):
        await first.round()
    assert (await doors.read("bulk", "b1"))["done"] == 20
    await doors.node.say(claim_leadership=c.ClaimLeadership(node="n1", rules_version=6))
    second = work(doors.node)
    for _ in range(2):
        await second.round()
    shown = await doors.read("bulk", "b1")
    assert (shown["state"], shown["done"], shown["refused"]) == ("done", 45, 0)
    assert await outcomes(doors, "b1") == [(name, "done") for name in names]
    (line, *_) = (await doors.read("changes", kind="bulk"))["items"]
    assert (line["text"], line["actor"]) == ("cancel 45: process=orders", "token:admin")


async def test_failed_ones_are_tried_again_once_each(doors: Doors) -> None:
    node = doors.node
    for name in ("e1", "e2"):
        token = await node.start(name)
        await node.say(end_attempt=c.EndAttempt(execution=name, token=token, state="FAILED"))
    await node.start("e3")
    told = await begin(doors, "retry")
    await work(node).round()
    await work(node).round()
    items = (await doors.read("bulk_items", told["id"]))["items"]
    again = [one["execution"] for one in items]
    assert [one["item"] for one in items] == ["e1", "e2"]
    assert [node.state.executions[name].origin for name in again] == ["e1", "e2"]


async def test_what_submits_waits_for_the_end_of_a_maintenance(doors: Doors) -> None:
    node = doors.node
    token = await node.start("e1")
    await node.say(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    told = await begin(doors, "retry")
    await node.say(set_maintenance=c.SetMaintenance(mode="refuse"))
    working = work(node)
    for _ in range(6):
        assert await working.round() > 0
    await node.say(set_maintenance=c.SetMaintenance())
    await work(node).round()
    assert await outcomes(doors, told["id"]) == [("e1", "done")]


@pytest.mark.parametrize("full", ["disk", "queue"])
async def test_what_submits_waits_for_room_however_long(
    doors: Doors, monkeypatch: pytest.MonkeyPatch, full: str
) -> None:
    node = doors.node
    token = await node.start("e1")
    await node.say(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    told = await begin(doors, "retry")
    working = work(node)
    with monkeypatch.context() as patched:
        if full == "disk":
            patched.setattr(working._submit, "_room", no_room)
        else:
            patched.setattr(
                submission_commands, "limit_reached", lambda *_: "pending_executions_max"
            )
        before = node.state.index
        for _ in range(6):
            working._not_before_s.clear()
            with contextlib.suppress(StorageFull):
                assert await working.round() > 0
        assert await outcomes(doors, told["id"]) == [("e1", "open")]
        assert node.state.index == before, "it fills the log while it waits"
    await work(node).round()
    assert await outcomes(doors, told["id"]) == [("e1", "done")]


async def test_what_ends_work_needs_no_room(doors: Doors, monkeypatch: pytest.MonkeyPatch) -> None:
    await doors.node.submit("e1")
    told = await begin(doors, "cancel")
    monkeypatch.setattr(submission_commands, "limit_reached", lambda *_: "pending_executions_max")
    await work(doors.node).round()
    assert await outcomes(doors, told["id"]) == [("e1", "done")]


def no_room(**_: object) -> None:
    raise StorageFull("the disk of node n2 is full")


async def test_an_item_that_nobody_can_read_ends_no_leader(
    doors: Doors, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = doors.node
    token = await node.start("e1")
    await node.say(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    told = await begin(doors, "retry")

    async def fail(*_: object) -> None:
        raise KeyError("origin")

    monkeypatch.setattr(RetryBuilder, "build_request", fail)
    await work(node).round()
    assert await outcomes(doors, told["id"]) == [("e1", "internal")]


async def test_an_action_that_must_wait_holds_no_other_up(
    doors: Doors, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = doors.node
    token = await node.start("e1")
    await node.say(end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED"))
    await begin(doors, "retry", id="b1")
    await node.submit("e2")
    await begin(doors, "cancel", id="b2")

    async def fail(*_: object) -> None:
        raise Unavailable("its documents are on a node that is down")

    monkeypatch.setattr(RetryBuilder, "build_request", fail)
    with pytest.raises(Unavailable):
        await work(node).round()
    assert await outcomes(doors, "b2") == [("e2", "done")]


async def test_letters_are_discarded_and_one_that_is_settled_is_told(doors: Doors) -> None:
    await doors.node.deploy("ledger", keyed=True, on_dead_letter="hold_key")
    first, second = await left(doors.node, "e1", {"n": 1}, {"n": 2})
    filters = {"process": "ledger", "error": "value"}
    told = await begin(doors, "discard", filter=filters, rate="1000/s")
    await doors.act("discard", first)
    await work(doors.node).round()
    assert await outcomes(doors, told["id"]) == [(first, "done"), (second, "done")]
    assert (await doors.read("deadletter", second))["reason"] == "wrong"


async def test_a_slow_rate_does_one_and_rests(doors: Doors) -> None:
    for name in ("e1", "e2"):
        await doors.node.submit(name)
    told = await begin(doors, "cancel", rate="1/h")
    working = work(doors.node)
    for _ in range(3):
        await working.round()
    assert (await doors.read("bulk", told["id"]))["open"] == 1
    assert (await doors.act("stop_bulk", told["id"]))["state"] == "stopped"


@pytest.mark.parametrize(
    ("action", "fields", "error"),
    [
        ("cancel", {"filter": {}}, "a bulk action needs a filter"),
        ("cancel", {"filter": {"procss": "orders"}}, "no filter procss"),
        ("release", {"filter": {"process": "orders", "state": "PENDING"}}, "not for PENDING"),
        ("resolve", {}, "resolve needs one of these answers"),
        ("cancel", {"rate": "fast"}, "use a form such as 10/s"),
    ],
)
async def test_what_is_meant_must_be_said(
    doors: Doors, action: str, fields: dict[str, Any], error: str
) -> None:
    with pytest.raises(InvalidInput, match=error):
        await begin(doors, action, **fields)


async def test_nothing_found_is_no_action(doors: Doors) -> None:
    with pytest.raises(NotFound):
        await begin(doors, "cancel")
