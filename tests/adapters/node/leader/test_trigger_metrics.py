"""The metrics of triggers, as the leader shows them."""

import pytest

from molecule.model.codec.payload import encode_value
from molecule.model.naming.ids import NodeId
from molecule.model.runtime import trigger_offsets
from molecule.node.leader import trigger_health
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.monitoring.test_node_metrics import S, Watched
from tests.adapters.node.one_node import ENVIRONMENT, OneNode


@pytest.fixture
def watched(node: OneNode) -> Watched:
    return Watched(node)


async def test_triggers_are_shown_as_their_nodes_told_and_moves_are_counted(
    watched: Watched,
) -> None:
    node = watched.node
    await node.deploy("files", has_trigger=True)
    await node.commit_command(
        register_node=c.RegisterNode(node="n2", life="1", slots=4, voter=True)
    )
    on = c.ActivateVersion(environment=ENVIRONMENT, process="files", version="v1", trigger_on=True)
    await node.commit_command(activate_version=on)
    await watched.cluster.update()
    assert watched.figure("trigger_state", process="files", state="waiting") == 1
    for name in ("n1", "n2", ""):
        incarnation = node.state.nodes[NodeId(name)].incarnation if name else 0
        token = await node.commit_command(
            assign_trigger=c.AssignTrigger(
                epoch=node.state.epoch,
                environment=ENVIRONMENT,
                process="files",
                node=name,
                incarnation=incarnation,
            )
        )
        if name == "n2":
            health = w.TriggerHealth(
                failures=2,
                lag=9,
                lags_since_ms=node.at_ms - S,
                succeeded_at_ms=5 * S,
                gap_messages=20,
                gap_at_ms=node.at_ms,
            )
            held = p.Heartbeat.HeldTrigger(
                environment=ENVIRONMENT,
                process="files",
                token=getattr(token, "value", 0),
                health=health,
            )
            watched.heard = trigger_health.health_reply({NodeId("n2"): [held]})
            await watched.cluster.update()
    assert watched.figure("trigger_moves_total", process="files") == 1
    assert watched.figure("trigger_state", process="files", state="failing") == 1
    assert watched.figure("trigger_failures", process="files") == 2
    assert watched.figure("trigger_gap_messages", process="files") == 20
    assert watched.figure("trigger_lag_messages", process="files") == 9
    assert watched.figure("trigger_lag_seconds", process="files") == 1
    assert watched.figure("trigger_last_success_timestamp_seconds", process="files") == 5


async def test_a_trigger_that_a_restore_holds_does_not_wait_for_a_node(watched: Watched) -> None:
    """Else `TriggerUnplaced` pages somebody for each process of a cluster that was restored."""
    node = watched.node
    await node.deploy("files", has_trigger=True)
    on = c.ActivateVersion(environment=ENVIRONMENT, process="files", version="v1", trigger_on=True)
    await node.commit_command(activate_version=on)
    restored = c.BeginGeneration(generation=node.state.time_ms + 1, cause="restore")
    await node.commit_command(begin_generation=restored)
    await watched.cluster.update()
    assert watched.figure("trigger_state", process="files", state="held") == 1
    assert watched.figure("trigger_state", process="files", state="waiting") is None


async def test_a_trigger_that_a_person_paused_does_not_wait_for_a_node(watched: Watched) -> None:
    """`TriggerUnplaced` pages somebody for one that waits."""
    node = watched.node
    await node.deploy("files", has_trigger=True)
    on = c.ActivateVersion(environment=ENVIRONMENT, process="files", version="v1", trigger_on=True)
    await node.commit_command(activate_version=on)
    pause = c.PauseTrigger(environment=ENVIRONMENT, process="files", paused=True)
    await node.commit_command(pause_trigger=pause)
    await watched.cluster.update()
    assert watched.figure("trigger_state", process="files", state="paused") == 1
    assert watched.figure("trigger_state", process="files", state="waiting") is None


async def test_slot_lag_is_reported_while_the_trigger_is_paused(watched: Watched) -> None:
    node = watched.node
    await node.deploy("files", has_trigger=True)
    names = {"environment": ENVIRONMENT, "process": "files"}
    await node.commit_command(
        activate_version=c.ActivateVersion(**names, version="v1", trigger_on=True)
    )
    await watched.cluster.update()
    assert watched.figure("trigger_slot_lag_seconds", process="files") is None
    incarnation = node.state.nodes[NodeId("n1")].incarnation
    await node.commit_command(
        assign_trigger=c.AssignTrigger(
            **names, epoch=node.state.epoch, node="n1", incarnation=incarnation
        )
    )
    position = {"place": {"current_at_ms": node.at_ms - 7 * S}}
    record = c.RecordGroup(
        **names,
        group=trigger_offsets.slot_group(ENVIRONMENT, "files"),
        name=encode_value(position).decode(),
        through=node.at_ms,
        trigger_token=node.state.triggers[ENVIRONMENT, "files"].token,
    )
    await node.commit_command(record_group=record)
    await node.commit_command(pause_trigger=c.PauseTrigger(**names, paused=True))
    await watched.cluster.update()
    assert watched.figure("trigger_slot_lag_seconds", process="files") == 7


async def test_silence_and_lateness_are_measured_from_when_the_trigger_was_due(
    watched: Watched,
) -> None:
    node, names = watched.node, {"environment": ENVIRONMENT, "process": "files"}
    await node.deploy("files", has_trigger=True)
    await node.commit_command(
        activate_version=c.ActivateVersion(**names, version="v1", trigger_on=True)
    )
    incarnation = node.state.nodes[NodeId("n1")].incarnation
    assign = c.AssignTrigger(**names, epoch=node.state.epoch, node="n1", incarnation=incarnation)
    await node.commit_command(assign_trigger=assign)
    token, group = node.state.triggers[ENVIRONMENT, "files"].token, f"{ENVIRONMENT}/files/schedule"
    record = c.RecordGroup(**names, group=group, next_ms=node.at_ms + 100 * S, trigger_token=token)
    await node.commit_command(record_group=record)
    await watched.cluster.update()
    assert watched.figure("trigger_overdue_seconds", **names) == 0
    node.at_ms += 500 * S
    for health, silent_s, overdue_s in (
        (None, 500, 400),  # No worker has started it.
        (w.TriggerHealth(poll_due_at_ms=0), 500, 400),
        (w.TriggerHealth(poll_due_at_ms=node.at_ms - 7 * S), 7, 400),
        (w.TriggerHealth(poll_due_at_ms=node.at_ms + S), 0, 400),
        (w.TriggerHealth(poll_due_at_ms=0, succeeded_at_ms=node.at_ms - S), 1, 0),
        (w.TriggerHealth(poll_due_at_ms=0, failures=1), None, 400),
        (w.TriggerHealth(), None, 400),  # A custom trigger that does not poll.
    ):
        held = p.Heartbeat.HeldTrigger(**names, token=token, health=health)
        watched.heard = trigger_health.health_reply({NodeId("n1"): [held]})
        await watched.cluster.update()
        assert watched.figure("trigger_silent_seconds", **names) == silent_s
        assert watched.figure("trigger_overdue_seconds", **names) == overdue_s
    (unreported,) = trigger_health.trigger_metrics(
        node.state, p.TriggersReply(), now_ms=node.at_ms, leads_since_ms=node.at_ms - 2 * S
    )
    assert unreported.silent_s == 2, "a new leader has no reports from before its election"
