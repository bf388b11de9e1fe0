"""A leader's decisions: who gets a lease, what is delivered again, who must stop."""

from collections.abc import Iterable

import pytest

from molecule.cluster.state.entry_changes import EntryResult
from molecule.config import Limits, Timing
from molecule.model.errors import StorageFull
from molecule.model.naming.ids import Epoch, ExecutionId, NodeId, Token
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.leader import decisions
from molecule.node.leader.decisions import Delivery, HeartbeatResponse, LeaderCore
from molecule.scheduler.planner import PlannedCommand
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from tests.unit.cluster.builders import Replica
from tests.unit.node.heartbeats import make_heartbeat

N1 = NodeId("n1")
TIMING = Timing()
REPEAT_US = 2 * TIMING.heartbeat_ms * 1000


def a_leader() -> LeaderCore:
    return LeaderCore(Epoch(1), TIMING)


def hear(
    leader: LeaderCore, replica: Replica, beat: p.Heartbeat | None = None, *, at_us: int = 0
) -> HeartbeatResponse:
    return leader.handle_heartbeat(
        replica.state, beat or make_heartbeat(), node=N1, at_us=at_us, cluster_time_ms=1_234
    )


def delivery(execution: str, token: int) -> Delivery:
    return Delivery(ExecutionId(execution), Token(token))


def test_heartbeat_of_the_registered_run_is_answered_with_its_incarnation() -> None:
    replica = Replica()
    (result,) = hear(a_leader(), replica, make_heartbeat(7)).messages
    assert result.heartbeat == p.HeartbeatReply(
        number=7,
        epoch=1,
        incarnation=replica.state.nodes[N1].incarnation,
        cluster_time_ms=1_234,
        lease_ms=TIMING.lease_ms,
        routes={},
        sessions={"epoch": 1},
        knows_triggers=True,
        keeps_stalled_voters=True,
    )


@pytest.mark.parametrize(("logged_ms", "told_ms"), [(0, 900), (400, 500), (900, 0)])
def test_heartbeat_replies_carry_a_clock_jump_until_the_log_has_it(
    logged_ms: int, told_ms: int
) -> None:
    replica = Replica()
    replica.state.set_forward_ms = logged_ms
    answer = a_leader().handle_heartbeat(
        replica.state, make_heartbeat(), node=N1, at_us=0, cluster_time_ms=1_234, set_forward_ms=900
    )
    assert answer.messages[0].heartbeat.set_forward_ms == told_ms


def test_heartbeat_of_an_unknown_run_gets_no_incarnation_and_does_not_count_as_alive() -> None:
    replica, leader = Replica(), a_leader()
    replica.start("e1")
    answer = hear(leader, replica, make_heartbeat(life="stranger"))
    assert [result.heartbeat.incarnation for result in answer.messages] == [0]
    assert answer.deliver == []
    assert leader.liveness.heartbeats == {}


def test_trigger_health_is_kept_until_the_next_heartbeat_replaces_it() -> None:
    replica, leader = Replica(), a_leader()
    beat = make_heartbeat()
    beat.triggers.add(environment="test", process="files", token=4, health={"failures": 2})
    hear(leader, replica, beat)
    assert [one.health.failures for one in leader.triggers[N1]] == [2]
    hear(leader, replica, make_heartbeat(2))
    assert list(leader.triggers[N1]) == []


def test_forgetting_a_node_drops_its_disk_and_trigger_data() -> None:
    replica, leader = Replica(), a_leader()
    hear(leader, replica)
    assert set(leader.disks) == set(leader.triggers) == {N1}
    replica.commit(c.Command(version=1, report_node_death=c.ReportNodeDeath(node=N1, life="1")))
    forget = c.ForgetNode(node=N1, actor=c.Actor(kind="token", name="admin"))
    result = replica.commit(c.Command(version=1, forget_node=forget))
    leader.handle_entry(replica.state, result.changes)
    assert (leader.disks, leader.triggers) == ({}, {})


def test_a_node_may_be_forgotten_while_its_end_finds_no_way_into_the_log() -> None:
    replica, leader = Replica(), a_leader()
    verdict = c.ExpireNode(epoch=1, node=N1, incarnation=replica.state.nodes[N1].incarnation)
    planned = [PlannedCommand(c.Command(version=1, expire_node=verdict), "silent")]

    def refused() -> None:
        death = c.ReportNodeDeath(node=N1, life="1")
        replica.commit(c.Command(version=1, report_node_death=death))
        forget = c.ForgetNode(node=N1, actor=c.Actor(kind="token", name="admin"))
        result = replica.commit(c.Command(version=1, forget_node=forget))
        leader.handle_entry(replica.state, result.changes)
        raise StorageFull("no room for another entry")

    with pytest.raises(StorageFull), leader.proposing(planned):
        refused()


def test_heartbeat_of_a_replaced_run_is_answered_as_superseded() -> None:
    replica = Replica()
    replica.register("n1", life="2")
    (result,) = hear(a_leader(), replica, make_heartbeat(life="1")).messages
    assert (result.heartbeat.superseded, result.heartbeat.incarnation) == (True, 0)


def test_heartbeat_counts_for_liveness_from_its_arrival() -> None:
    replica, leader = Replica(), a_leader()
    hear(leader, replica, at_us=5_000_000)
    assert leader.liveness.silent_ms(N1, now_ms=5_400) == 400


def lease_of(answer: HeartbeatResponse) -> int:
    return answer.messages[0].heartbeat.lease_ms


def test_a_node_that_no_answer_reaches_gets_no_lease_and_counts_as_silent() -> None:
    replica, leader = Replica(), a_leader()
    deaf_us = 4 * TIMING.heartbeat_ms * 1000
    hear(leader, replica, make_heartbeat(1, heard=0))
    assert (
        lease_of(hear(leader, replica, make_heartbeat(2, heard=0), at_us=deaf_us))
        == TIMING.lease_ms
    )
    # What was renewed last may have reached it: the silence begins there and no sooner.
    assert lease_of(hear(leader, replica, make_heartbeat(3, heard=0), at_us=deaf_us + 1)) == 0
    assert lease_of(hear(leader, replica, make_heartbeat(4, heard=0), at_us=2 * deaf_us)) == 0
    assert leader.liveness.silent_ms(N1, now_ms=2 * deaf_us // 1000) == deaf_us // 1000
    assert (
        lease_of(hear(leader, replica, make_heartbeat(5, heard=4), at_us=2 * deaf_us))
        == TIMING.lease_ms
    )
    assert leader.liveness.silent_ms(N1, now_ms=2 * deaf_us // 1000) == 0


def test_a_node_that_hears_late_but_always_something_new_keeps_its_lease() -> None:
    replica, leader = Replica(), a_leader()
    for number in range(9, 20):
        beat = make_heartbeat(number, heard=number - 8)
        answer = hear(leader, replica, beat, at_us=number * TIMING.heartbeat_ms * 1000)
        assert lease_of(answer) == TIMING.lease_ms


def test_a_session_that_is_opened_anew_begins_without_a_doubt() -> None:
    replica, leader = Replica(), a_leader()
    hear(leader, replica, make_heartbeat(1, heard=0))
    leader.session_opened(N1)
    beat = make_heartbeat(9, heard=0)
    assert lease_of(hear(leader, replica, beat, at_us=9_000_000)) == TIMING.lease_ms


def test_assignment_that_a_heartbeat_does_not_name_is_delivered() -> None:
    replica = Replica()
    token = replica.start("e1")
    assert hear(a_leader(), replica).deliver == [delivery("e1", token)]
    assert hear(a_leader(), replica, make_heartbeat(held={"e1": token})).deliver == []


def test_delivery_is_repeated_only_once_it_cannot_be_on_its_way() -> None:
    replica, leader = Replica(), a_leader()
    sent = delivery("e1", replica.start("e1"))
    leader.record_delivery(N1, sent, now_us=1_000)
    assert hear(leader, replica, at_us=1_000 + REPEAT_US).deliver == []
    assert hear(leader, replica, at_us=1_001 + REPEAT_US).deliver == [sent]


def test_new_session_makes_every_delivery_due_again() -> None:
    replica, leader = Replica(), a_leader()
    sent = delivery("e1", replica.start("e1"))
    leader.record_delivery(N1, sent, now_us=0)
    leader.session_opened(N1)
    assert hear(leader, replica).deliver == [sent]


def test_heartbeat_that_names_what_is_not_assigned_brings_a_stop() -> None:
    replica = Replica()
    _, stop = hear(a_leader(), replica, make_heartbeat(held={"e9": 4})).messages
    assert (stop.stop.execution, stop.stop.token) == ("e9", 4)


def test_heartbeat_that_names_what_waits_now_brings_a_stop_although_its_token_is_the_newest() -> (
    None
):
    replica = Replica()
    token = replica.start("e1")
    replica.end("e1", token, "WAITING", until_released=True)
    assert replica.execution("e1").token == token
    _, stop = hear(a_leader(), replica, make_heartbeat(held={"e1": token})).messages
    assert (stop.stop.execution, stop.stop.token) == ("e1", token)


def test_progress_needs_no_plan_unless_an_execution_waits() -> None:
    replica = Replica()
    first, second, third = (replica.start(name) for name in ("e1", "e2", "e3"))

    def needs_plan(result: EntryResult) -> bool:
        return a_leader().handle_entry(replica.state, result.changes).plan_now

    assert not needs_plan(replica.checkpoint("e1", first, 1))
    assert not needs_plan(replica.end("e1", first))
    assert needs_plan(replica.end("e2", second, "WAITING", wait_ms=1))
    replica.submit("e4")
    assert needs_plan(replica.end("e3", third))


def test_new_assignment_is_delivered_and_asks_for_a_plan() -> None:
    replica = Replica()
    replica.submit("e1")
    replica.submit("e2")
    node = replica.state.nodes[N1]
    result = replica.result(
        assign_execution=c.AssignExecution(
            epoch=1, execution="e1", node="n1", incarnation=node.incarnation
        )
    )
    actual = a_leader().handle_entry(replica.state, result.changes)
    assert actual.plan_now
    assert actual.deliver == [delivery("e1", replica.execution("e1").token)]


@pytest.mark.parametrize(("target", "stops"), [("cancelled", 1), ("completed", 0)])
def test_holder_is_stopped_when_its_work_is_taken_not_when_it_ended_it(
    target: str, stops: int
) -> None:
    replica, leader = Replica(), a_leader()
    token = replica.start("e1")
    leader.record_delivery(N1, delivery("e1", token), now_us=0)
    if target == "cancelled":
        result = replica.result(
            cancel_execution=c.CancelExecution(execution="e1", actor=c.Actor(name="admin"))
        )
    else:
        result = replica.end("e1", token)
    actual = leader.handle_entry(replica.state, result.changes)
    assert [(node, said.stop.token) for node, said in actual.stops] == [(N1, token)] * stops


def test_owner_that_never_received_its_execution_gets_no_stop() -> None:
    replica, leader = Replica(), a_leader()
    replica.start("e1")
    result = replica.result(cancel_execution=c.CancelExecution(execution="e1"))
    assert leader.handle_entry(replica.state, result.changes).stops == []


def stops(messages: Iterable[p.ToAgent]) -> list[tuple[str, int, bool]]:
    result = [message.stop for message in messages if message.HasField("stop")]
    return [(stop.execution, stop.token, stop.key_waits) for stop in result]


def test_a_stop_for_a_keyed_execution_is_repeated_until_it_is_acknowledged() -> None:
    replica, leader = Replica(), a_leader()
    token = replica.start("e1", concurrency_key="k")
    result = replica.result(cancel_execution=c.CancelExecution(execution="e1"))
    asked = [("e1", token, True)]
    actual = leader.handle_entry(replica.state, result.changes)
    assert [node for node, _ in actual.stops] == [N1]
    assert stops(message for _, message in actual.stops) == asked
    assert stops(hear(a_leader(), replica).messages) == asked
    assert stops(hear(a_leader(), replica, make_heartbeat(held={"e1": token})).messages) == asked
    replica.end("e1", token, "PENDING")
    assert stops(hear(leader, replica).messages) == []


def test_delivery_of_a_superseded_token_is_not_deliverable() -> None:
    replica = Replica()
    token = replica.start("e1")
    found = decisions.deliverable(replica.state, delivery("e1", token))
    assert found is replica.execution("e1")
    assert found.state is ExecutionState.ASSIGNED
    assert decisions.deliverable(replica.state, delivery("e1", token + 1)) is None
    replica.end("e1", token)
    assert decisions.deliverable(replica.state, delivery("e1", token)) is None


def test_claim_carries_every_bound_that_the_state_needs() -> None:
    carried = decisions.shared_bounds(TIMING, Limits())
    assert {field.name for field, _ in carried.ListFields()} == set(
        c.Bounds.DESCRIPTOR.fields_by_name
    )


@pytest.mark.parametrize(("mode", "at_once"), [("freeze", False), ("stop", True)])
def test_holders_of_a_frozen_process_are_asked_at_once_and_with_each_heartbeat(
    mode: str, at_once: bool
) -> None:
    replica, leader = Replica(), a_leader()
    token = replica.start("e1")
    replica.deploy("other")
    other = replica.start("e2", process="other")
    result = c.PauseProcess(environment="test", process="orders", paused=True, mode=mode)
    changes = replica.result(pause_process=result).changes
    ((node, asked),) = leader.handle_entry(replica.state, changes).stops
    assert (node, asked.stop.execution, asked.stop.token) == (N1, "e1", token)
    assert (asked.stop.gives_back, asked.stop.at_once) == (True, at_once)
    beat = make_heartbeat()
    beat.held.add(execution="e1", token=token)
    beat.held.add(execution="e2", token=other)
    assert hear(leader, replica, beat).messages[1:] == [asked]
    replica.say(pause_process=c.PauseProcess(environment="test", process="orders"))
    assert hear(leader, replica, beat).messages[1:] == []
