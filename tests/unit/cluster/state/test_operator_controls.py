"""Overrides of processes, triggers, queues and the cluster, and what each blocks."""

from typing import Any

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.config import Limits, Timing
from molecule.model.naming.ids import ExecutionId
from molecule.scheduler import planner
from molecule.scheduler.explanations import wait_causes
from molecule.scheduler.liveness import Liveness
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

ANNA = wire.Actor(kind="user", name="anna")


def planned(replica: Replica) -> list[str]:
    """What the leader would commit now."""
    moment = planner.Moment(now_ms=0, time_ms=replica.at_ms)
    liveness = Liveness()
    liveness.track_nodes(replica.state, now_ms=0)
    found = planner.plan(replica.state, liveness, moment, timing=Timing(), limits=Limits())
    return [str(one.command.WhichOneof("kind")) for one in found]


def restored(replica: Replica) -> ClusterState:
    """The same state out of its rows, which must be equal."""
    machine = replica.machine
    rows = sorted(machine.rows(), key=lambda row: row[:2], reverse=True)
    again = StateMachine.restore(rows, index=machine.index, term=1, rolling_hash=b"")
    assert again.state_hash() == machine.state_hash()
    assert state_checks.violations(again.state) == state_checks.violations(machine.state) == []
    return again.state


def pause(replica: Replica, mode: str = "", *, paused: bool = True, **fields: Any) -> Outcome:
    named = {"process": "orders", **fields}
    result = wire.PauseProcess(
        environment=ENVIRONMENT, paused=paused, mode=mode, actor=ANNA, **named
    )
    return replica.say(pause_process=result)


def pause_trigger(replica: Replica, process: str = "files", *, paused: bool = True) -> Outcome:
    result = wire.PauseTrigger(environment=ENVIRONMENT, process=process, paused=paused, actor=ANNA)
    return replica.say(pause_trigger=result)


def maintain(replica: Replica, mode: str, for_ms: int = 0) -> Outcome:
    result = wire.SetMaintenance(mode=mode, for_ms=for_ms, actor=ANNA, reason="new switches")
    return replica.say(set_maintenance=result)


def order(replica: Replica, **fields: Any) -> Outcome:
    result = wire.OrderTrigger(
        environment=ENVIRONMENT, process="files", group="test/files/schedule", **fields
    )
    return replica.say(order_trigger=result)


def with_trigger(**fields: int) -> Replica:
    """A replica whose process `files` has its trigger on n1."""
    replica = Replica(**fields)
    replica.deploy("files", trigger_on=True, has_trigger=True)
    assign_trigger(replica)
    return replica


def assign_trigger(replica: Replica) -> Outcome:
    node = replica.state.nodes["n1"]  # type: ignore[index]  # a NodeId
    return replica.say(
        assign_trigger=wire.AssignTrigger(
            epoch=replica.state.epoch,
            environment=ENVIRONMENT,
            process="files",
            node="n1",
            incarnation=node.incarnation,
        )
    )


def test_a_frozen_process_starts_nothing_and_its_holders_are_asked_to_give_back() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.submit("e2")
    result = wire.PauseProcess(
        environment=ENVIRONMENT, process="orders", paused=True, mode="freeze"
    )
    changes = replica.result(pause_process=result).changes
    assert changes.frozen == [(ENVIRONMENT, "orders")]
    replica.end("e1", token, "PENDING", reason="handed_back")
    assert planned(replica) == []
    assert restored(replica).deployments[ENVIRONMENT, "orders"].pause.mode == "freeze"  # type: ignore[index,union-attr]
    pause(replica, paused=False)
    assert planned(replica) == ["assign_execution", "assign_execution"]


def test_stop_with_cancel_ends_what_runs_and_leaves_what_waits() -> None:
    replica = Replica()
    replica.start("e1")
    replica.start("e2", "n2")
    replica.submit("e3")
    outcome = pause(replica, "stop", cancel=True, reason="wrong prices")
    assert outcome == Applied(2)
    assert {name: one.state for name, one in replica.state.executions.items()} == {"e3": "PENDING"}
    assert state_checks.violations(replica.state) == []


def test_stop_with_cancel_ends_also_what_waits_for_its_parts_that_run() -> None:
    replica = Replica()
    token = replica.start("e1")
    part = wire.BeginPart(execution="e1", token=token, effect_key="k", step="each")
    replica.say(begin_part=part)
    replica.end("e1", token, "WAITING", awaited=[wire.Awaited(name="ended:e1~1")])
    replica.assign("e1~1", "n2")
    assert pause(replica, "stop", cancel=True) == Applied(1)
    assert {one.id: one.state for one in replica.state.ended.values()} == {
        "e1": "CANCELLED",
        "e1~1": "CANCELLED",
    }
    assert state_checks.violations(replica.state) == []


def test_stop_with_cancel_ends_parts_whose_whole_is_in_doubt_and_cannot_end_yet() -> None:
    replica = Replica()
    replica.deploy("fragile", crash_budget=1)
    token = replica.start("e1", process="fragile")
    part = wire.BeginPart(execution="e1", token=token, effect_key="k", step="each")
    replica.say(begin_part=part)
    replica.assign("e1~1", "n2")
    replica.checkpoint("e1", token, 1, undo="registered")
    replica.intend("e1", token, "tell")
    dead = wire.ReportWorkerDeath.Held(execution="e1", token=token, running_step="a", alone=True)
    replica.say(report_worker_death=wire.ReportWorkerDeath(node="n1", held=[dead]))
    assert pause(replica, "stop", cancel=True, process="fragile") == Applied(1)
    assert replica.execution("e1").state == "QUARANTINED"
    assert replica.state.ended[ExecutionId("e1~1")].state == "CANCELLED"
    assert state_checks.violations(replica.state) == []


def test_stop_with_cancel_ends_in_one_order_whatever_the_order_of_the_nodes() -> None:
    """A copy that was restarted has its nodes in the order of its rows."""
    replica = Replica(nodes=0)
    for node in ("n2", "n1"):
        replica.register(node, slots=4)
    replica.start("e1", "n1")
    replica.start("e2", "n2")
    machine = replica.machine
    rows = sorted(machine.rows(), key=lambda row: row[:2])
    again = StateMachine.restore(rows, index=machine.index, term=1, rolling_hash=b"")
    result = wire.PauseProcess(environment=ENVIRONMENT, process="orders", paused=True, mode="stop")
    result.cancel = True
    entry = wire.Entry(
        at_ms=replica.at_ms, commands=[wire.Command(version=1, pause_process=result)]
    )
    for one in (machine, again):
        one.apply_entry(one.index + 1, 1, entry.SerializeToString())
    assert again.state_hash() == machine.state_hash()


def test_a_mode_is_changed_and_the_same_again_changes_nothing() -> None:
    replica = Replica()
    pause(replica)
    assert pause(replica, "freeze") == Applied()
    assert pause(replica, "freeze") == Applied(0, {"repeated": True})
    assert reason(pause(replica, "melt")) == "invalid"


def test_older_rules_know_no_modes() -> None:
    replica = Replica(rules=5)
    replica.start("e1")
    pause(replica, "stop", cancel=True)
    assert replica.execution("e1").state == "ASSIGNED"
    assert replica.state.deployments[ENVIRONMENT, "orders"].pause.mode == ""  # type: ignore[index,union-attr]


def test_a_paused_trigger_runs_nowhere_also_after_a_deployment_and_a_new_leader() -> None:
    replica = with_trigger()
    assert pause_trigger(replica) == Applied()
    assert replica.state.triggers == {}
    activated = wire.ActivateVersion(environment=ENVIRONMENT, process="files", version="v2")
    activated.trigger_on = True
    options = wire.VersionOptions(has_trigger=True)
    package = wire.Payload(inline=b"other")
    version = wire.PutVersion(process="files", version="v2", options=options, package=package)
    replica.say(put_version=version)
    replica.say(activate_version=activated)
    replica.say(claim_leadership=wire.ClaimLeadership(node="n2", rules_version=6))
    assert (planned(replica), reason(assign_trigger(replica))) == ([], "trigger_paused")
    assert len(restored(replica).controls.triggers) == 1
    pause_trigger(replica, paused=False)
    assert planned(replica) == ["assign_trigger"]


def test_pausing_a_missing_trigger_is_refused() -> None:
    replica = Replica()
    assert reason(pause_trigger(replica, "orders")) == "no_trigger"
    assert reason(pause_trigger(replica, "other")) == "unknown_process"


def test_a_fire_order_remains_until_the_trigger_records_the_firing() -> None:
    replica = with_trigger()
    assert order(replica, fire=True) == Applied()
    assert replica.state.triggers == {}, "it must start anew to find the order"
    (known,) = restored(replica).controls.orders.values()
    assign_trigger(replica)
    trigger = next(iter(replica.state.triggers.values()))
    result = wire.RecordGroup(
        group="test/files/schedule",
        environment=ENVIRONMENT,
        process="files",
        trigger_token=trigger.token,
        fired=known.fire,
    )
    replica.say(record_group=result)
    assert [one.fire for one in replica.state.controls.orders.values()] == [0]


def test_each_rewind_sets_the_group_position_and_increments_its_counter() -> None:
    replica = with_trigger()
    order(replica, name="every 1s", through=500)
    order(replica, name="every 1s", through=400)
    (group,) = replica.state.groups.values()
    (known,) = replica.state.controls.orders.values()
    assert (group.through, group.name, known.round) == (400, "every 1s", 2)


def test_a_paused_trigger_does_not_fire() -> None:
    replica = with_trigger()
    pause_trigger(replica)
    assert reason(order(replica, fire=True)) == "trigger_paused"


def test_a_paused_queue_gives_nothing_and_keeps_what_comes() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.put("e1", token, "put", '"a"')
    result = wire.PauseQueue(environment=ENVIRONMENT, queue="parcels", paused=True, actor=ANNA)
    assert replica.say(pause_queue=result) == Applied()
    replica.put("e1", token, "put2", '"b"')
    assert replica.take("e1", token, "take", 5).facts["value"] == "[]"
    assert len(restored(replica).controls.queues) == 1
    replica.say(pause_queue=wire.PauseQueue(environment=ENVIRONMENT, queue="parcels"))
    assert replica.take("e1", token, "take2", 5).facts["value"] == '["a","b"]'


def test_purging_a_queue_spares_taken_items_and_later_items() -> None:
    replica = Replica()
    token = replica.start("e1")
    for number in range(5):
        replica.put("e1", token, f"put{number}", str(number))
    replica.take("e1", token, "take", 1)
    (queue,) = replica.state.item_queues.values()
    through = list(queue.items)[3]
    result = wire.PurgeQueue(environment=ENVIRONMENT, queue="parcels", through=through, items_max=2)
    assert replica.say(purge_queue=result) == Applied(2, {"left": True})
    assert replica.say(purge_queue=result) == Applied(1, {"left": False})
    assert [item.value for item in queue.items.values()] == ["0", "4"]
    assert state_checks.violations(replica.state) == []


@pytest.mark.parametrize(("mode", "answer"), [("accept", ""), ("refuse", "maintenance")])
def test_in_maintenance_nothing_starts_and_triggers_rest(mode: str, answer: str) -> None:
    replica = with_trigger()
    replica.submit("e1")
    maintain(replica, mode)
    assert (planned(replica), replica.state.triggers) == ([], {})
    assert reason(replica.submit("e2")) == answer
    assert reason(replica.submit("e1")) == "", "what was accepted has its first answer"
    assert reason(replica.assign("e1")) == "paused"
    (cause,) = wait_causes.pending_causes(replica.state, "e1", blockers={})
    assert cause.text == "the cluster was put into maintenance mode by user:anna: new switches"
    assert restored(replica).controls.maintenance == replica.state.controls.maintenance
    maintain(replica, "")
    assert "assign_trigger" in planned(replica)


def test_a_maintenance_ends_by_itself_when_its_time_is_over() -> None:
    replica = Replica()
    replica.submit("e1")
    maintain(replica, "accept", for_ms=60_000)
    assert planned(replica) == []
    until_ms = replica.at_ms + 60_000
    early = wire.EndMaintenance(epoch=replica.state.epoch, until_ms=until_ms)
    assert reason(replica.say(end_maintenance=early)) == "too_early"
    replica.at_ms = until_ms
    assert planned(replica) == ["end_maintenance"]
    assert replica.say(end_maintenance=early) == Applied()
    assert planned(replica) == ["assign_execution"]
