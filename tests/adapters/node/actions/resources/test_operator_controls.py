"""Levers through the door: what each does to new and to accepted work, and what it refuses."""

from typing import Any

import orjson
import pytest

from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.views import override_views
from molecule.model.errors import (
    Conflict,
    InMaintenance,
    InvalidInput,
    NoLeader,
    NotFound,
    OutcomeUnknown,
    Unavailable,
)
from molecule.model.runtime import trigger_offsets
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.replication.proposer import GroupResult
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.gateway_fixture import ADMIN, GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT

METRICS = (
    "molecule_maintenance_mode",
    "molecule_bulk_items_open",
    'molecule_paused{kind="process"}',
    'molecule_paused{kind="trigger"}',
    'molecule_paused{kind="queue"}',
)
LATE = f"{ENVIRONMENT}/late"


async def with_trigger(gateway: GatewayFixture, kind: str = "schedule") -> None:
    """A process whose trigger is on, and a worker that tells its type when it is asked."""
    await gateway.node.deploy("late", has_trigger=True)
    activated = c.ActivateVersion(
        environment=ENVIRONMENT, process="late", version="v1", trigger_on=True
    )
    await gateway.node.commit_command(activate_version=activated)
    description = {"trigger": kind, "watches_files": kind == "file.watch"}
    result = w.WorkerReply(description=orjson.dumps(description))
    gateway.node.replies += [result] * 3


async def submit(gateway: GatewayFixture, key: str, **fields: Any) -> d.SubmitReply:
    asked = d.SubmitRequest(
        credentials=ADMIN,
        process="orders",
        submissions=[d.Submission(idempotency_key=key, input=b"[]")],
        **fields,
    )
    return await gateway.service.submit(asked, 5.0)


async def test_a_trigger_is_paused_shown_with_who_and_resumed(gateway: GatewayFixture) -> None:
    await with_trigger(gateway)
    result = await gateway.act("pause_trigger", LATE, reason="the disk is full")
    assert (result["state"], result["paused_by"], result["pause_reason"]) == (
        *("paused", "token:admin", "the disk is full"),
    )
    (line, *_) = (await gateway.read("changes"))["items"]
    assert (line["subject"], line["text"], line["reason"]) == (
        *("trigger test/late", "paused", "the disk is full"),
    )
    assert (await gateway.act("resume_trigger", LATE))["paused"] is False


async def test_resuming_a_trigger_that_was_removed_succeeds(
    gateway: GatewayFixture,
) -> None:
    """Not with an unknown outcome, which the gateway would ask about again for 15 seconds."""
    await with_trigger(gateway)
    await gateway.act("pause_trigger", LATE)
    await gateway.node.commit_command(
        put_version=c.PutVersion(process="late", version="v2", package=c.Payload(inline=b"p"))
    )
    await gateway.node.commit_command(
        activate_version=c.ActivateVersion(environment=ENVIRONMENT, process="late", version="v2")
    )
    result = await gateway.act("resume_trigger", LATE)
    assert (result["process"], result["state"], result["paused"]) == ("late", "off", False)
    assert not gateway.node.state.controls.triggers


async def test_a_schedule_fires_and_goes_back_and_others_say_why_not(
    gateway: GatewayFixture,
) -> None:
    await with_trigger(gateway)
    await gateway.act("fire_trigger", LATE)
    await gateway.act("rewind_trigger", LATE, to="2023-11-14T00:00:00Z")
    ((name, order),) = gateway.node.state.controls.orders.items()
    assert (name, order.round, order.fire > 0) == ("test/late/schedule", 1, True)
    with pytest.raises(InvalidInput, match="must be a timestamp in the past"):
        await gateway.act("rewind_trigger", LATE, to="tomorrow")


async def test_requests_to_read_files_again_add_up(gateway: GatewayFixture) -> None:
    await with_trigger(gateway, "file.watch")
    for file in ("a.csv", "b.csv", "a.csv"):
        await gateway.act("rewind_trigger", LATE, to=file)
    requests = gateway.node.state.groups[trigger_offsets.rereads_group(ENVIRONMENT, "late")]
    assert trigger_offsets.files_to_reread(requests.name) == ["a.csv", "b.csv"]


async def test_unsupported_rewinds_and_fires_are_refused(gateway: GatewayFixture) -> None:
    await with_trigger(gateway, "kafka")
    with pytest.raises(Conflict, match="reset the consumer group on the broker"):
        await gateway.act("rewind_trigger", LATE, to="beginning")
    with pytest.raises(Conflict, match="only a schedule can be fired"):
        await gateway.act("fire_trigger", LATE)
    with pytest.raises(NotFound):
        await gateway.act("fire_trigger", f"{ENVIRONMENT}/other")


async def test_a_paused_listener_answers_503_with_the_reason(gateway: GatewayFixture) -> None:
    listener = c.Listener(method="POST", path="/in", reply="accepted", auth="token")
    await gateway.node.deploy("orders2", listener=listener)
    activated = c.ActivateVersion(
        environment=ENVIRONMENT, process="orders2", version="v1", trigger_on=True
    )
    await gateway.node.commit_command(activate_version=activated)
    await gateway.act("pause_trigger", f"{ENVIRONMENT}/orders2", reason="we count")
    asked = d.SubmitRequest(
        credentials=ADMIN,
        process="orders2",
        environment=ENVIRONMENT,
        listener="POST /in",
        submissions=[d.Submission(idempotency_key="k", input=b"[]")],
    )
    with pytest.raises(Unavailable, match="is paused: we count"):
        await gateway.service.submit(asked, 5.0)


async def test_a_queue_is_shown_paused_also_when_it_is_empty(gateway: GatewayFixture) -> None:
    await gateway.act("pause_queue", f"{ENVIRONMENT}/parcels")
    (queue,) = (await gateway.read("queues"))["items"]
    assert (queue["paused"], queue["items"]) == (True, 0)
    assert (await gateway.act("purge_queue", f"{ENVIRONMENT}/parcels"))["removed"] == 0


async def test_a_purge_that_breaks_off_half_way_does_not_say_that_nothing_happened(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    ends = iter([GroupResult(1, (Applied(500, {"left": 3}),))])

    async def propose_with_retry(*_: object, **__: object) -> GroupResult:
        for end in ends:
            return end
        raise NoLeader("no node leads at the moment")

    monkeypatch.setattr(gateway.node.forwarder, "propose_with_retry", propose_with_retry)
    with pytest.raises(OutcomeUnknown, match="after removing 500 items"):
        await gateway.act("purge_queue", f"{ENVIRONMENT}/parcels")
    with pytest.raises(NoLeader):
        await gateway.act("purge_queue", f"{ENVIRONMENT}/parcels")


async def test_maintenance_refuses_what_is_new_with_a_time_and_keeps_first_answers(
    gateway: GatewayFixture,
) -> None:
    first = await submit(gateway, "k1")
    result = await gateway.act("maintenance", "", mode="refuse", for_ms=90_000, reason="switches")
    assert result["maintenance"]["mode"] == "refuse"
    with pytest.raises(InMaintenance, match="accepts no new work: switches") as refused:
        await submit(gateway, "k2")
    assert refused.value.facts["retry_after_ms"] == 90_000
    assert (await submit(gateway, "k1")).results[0].execution == first.results[0].execution
    await gateway.act("maintenance", "", mode="off")
    assert not (await submit(gateway, "k2")).results[0].refused_code


async def test_a_process_is_frozen_and_stopped(gateway: GatewayFixture) -> None:
    await gateway.node.start("e1")
    (deployment,) = (await gateway.act("freeze", "orders"))["deployments"]
    assert (deployment["pause_mode"], gateway.node.state.counts[ExecutionState.ASSIGNED]) == (
        "freeze",
        1,
    )
    await gateway.act("stop", "orders", cancel=True, reason="wrong")
    assert gateway.node.state.counts[ExecutionState.CANCELLED] == 1


async def test_only_the_leader_reports_override_metrics(gateway: GatewayFixture) -> None:
    metrics = NodeMetrics(software="1", limits=gateway.node.limits)
    await with_trigger(gateway)
    await gateway.node.submit("e1")
    await gateway.act("pause_trigger", LATE)
    await gateway.act("pause", "orders")
    await gateway.act("begin_bulk", "", action="cancel", filter={"process": "orders"})
    await gateway.act("maintenance", "", mode="accept")
    for leads, result in ((True, (1, 1, 1, 1, 0)), (False, (0, 0, 0, 0, 0))):
        metrics.overrides.update(*override_views.metric_values(gateway.node.state, is_leader=leads))
        shown = metrics.render().decode()
        for name, value in zip(METRICS, result, strict=True):
            assert f"{name} {value}.0" in shown


async def test_a_log_level_is_set_for_a_while_and_shown(gateway: GatewayFixture) -> None:
    result = await gateway.act("log_level", "orders", level="debug", for_ms=60_000, reason="slow")
    (deployment,) = result["deployments"]
    assert (deployment["log_level"], deployment["log_level_until_ms"] > 0) == ("debug", True)
    (line, *_) = (await gateway.read("changes"))["items"]
    assert (line["text"], line["reason"]) == ("log level set to debug for 60 s", "slow")
    result = await gateway.act("log_level", "orders", level="off")
    assert result["deployments"][0]["log_level"] == ""


async def test_changes_are_told_from_any_instant_and_by_their_own_cursors_alone(
    gateway: GatewayFixture,
) -> None:
    with pytest.raises(InvalidInput, match="cursor"):
        await gateway.read("changes", cursor="active:5")
    await with_trigger(gateway)
    for reason in ("a", "b", "c"):
        await gateway.act("pause_trigger", LATE, reason=reason)
        await gateway.act("resume_trigger", LATE, reason=reason)
    # Empty, as from who asks in a loop, is none.
    first = await gateway.read("changes", limit="2", since="1", cursor="")
    second = await gateway.read("changes", limit="2", since="1", cursor=first["next"])
    ids = [line["id"] for page in (first, second) for line in page["items"]]
    assert len(set(ids)) == 4
