"""How triggers fare: what a worker tells, what travels to the leader, what people are shown."""

from typing import Any

import pytest

from molecule.model.errors import NoLeader
from molecule.model.naming.ids import NodeId
from molecule.node.agent.decisions import AgentCore
from molecule.node.leader import trigger_health
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.telemetry import activity
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.monitoring.trigger_health import TriggerHealthTracker
from tests.fakes.triggers import empty_trigger_health
from tests.unit.node.agent.test_core import an_agent

FAILING = w.TriggerHealth(succeeded_at_ms=5, failures=3, failed_at_ms=9, error="no such folder")


def a_deployment(**fields: object) -> dict[str, Any]:
    known: dict[str, Any] = {
        "environment": "test",
        "process": "files",
        "has_trigger": True,
        "trigger_on": True,
        "listener": "",
        "trigger_node": "n2",
        "trigger_token": 4,
    }
    return known | fields


def heard(token: int = 4, health: w.TriggerHealth | None = FAILING) -> p.TriggersReply:
    held = p.Heartbeat.HeldTrigger(environment="test", process="files", token=token, health=health)
    return trigger_health.health_reply({NodeId("n2"): [held]})


def test_a_failing_trigger_is_shown_with_its_last_error() -> None:
    assert trigger_health.health_fields(a_deployment(), trigger_health.index_reports(heard())) == {
        "trigger_state": "failing",
        "trigger_failures": 3,
        "trigger_last_success_at_ms": 5,
        "trigger_last_error": "no such folder",
        "trigger_last_error_code": "",
        "trigger_last_error_at_ms": 9,
        "trigger_refusing": False,
        "trigger_refusals": 0,
        "trigger_last_refusal": "",
        "trigger_last_refusal_code": "",
        "trigger_last_refusal_at_ms": 0,
        "trigger_last_warning": "",
        "trigger_last_warning_at_ms": 0,
        "trigger_last_gap": "",
        "trigger_last_gap_at_ms": 0,
        "trigger_duplicates": 0,
        "trigger_last_duplicate": "",
        "trigger_last_duplicate_at_ms": 0,
        "trigger_lag": None,
    }


def test_the_lag_of_a_trigger_is_shown_as_far_as_somebody_knows_it() -> None:
    health = TriggerHealthTracker(error_length_max=9)
    assert (
        trigger_health.health_fields(
            a_deployment(), trigger_health.index_reports(heard(health=health.snapshot()))
        )["trigger_lag"]
        is None
    )
    health.record_lag(0, now_ms=1)
    assert (
        trigger_health.health_fields(
            a_deployment(), trigger_health.index_reports(heard(health=health.snapshot()))
        )["trigger_lag"]
        == 0
    )


@pytest.mark.parametrize(
    ("fields", "answer", "state"),
    [
        ({"has_trigger": False, "trigger_on": False, "trigger_node": ""}, heard(), ""),
        ({"trigger_on": False, "trigger_node": ""}, heard(), "off"),
        ({"listener": "POST /in/test/x", "trigger_node": ""}, heard(), "listening"),
        ({"trigger_node": ""}, heard(), "waiting"),
        ({}, None, "unknown"),
        ({}, heard(health=None), "starting"),
        ({}, heard(token=3), "starting"),
        ({"trigger_node": "n1"}, heard(), "starting"),
        ({}, heard(health=w.TriggerHealth(succeeded_at_ms=5)), "running"),
    ],
)
def test_the_state_of_a_trigger(
    fields: dict[str, object], answer: p.TriggersReply | None, state: str
) -> None:
    result = trigger_health.health_fields(
        a_deployment(**fields), answer and trigger_health.index_reports(answer)
    )
    assert (result["trigger_state"], result["trigger_failures"]) == (state, 0)


async def test_any_voter_asks_the_leader() -> None:
    asked: list[str] = []

    async def ask(leader: str) -> p.TriggersReply:
        asked.append(leader)
        return heard()

    healths = TriggerHealthClient(me="n1", read_local=p.TriggersReply, ask=ask)
    (result,) = await healths.add_to([a_deployment()], "n3")
    assert (result["trigger_state"], result["process"], asked) == ("failing", "files", ["n3"])
    (at_leader,) = await healths.add_to([a_deployment()], "n1")
    assert (at_leader["trigger_state"], asked) == ("starting", ["n3"])


@pytest.mark.parametrize("leader", ["n3", None])
async def test_without_a_leader_the_rest_is_shown(leader: str | None) -> None:
    (result,) = await empty_trigger_health().add_to([a_deployment()], leader)
    assert (result["trigger_state"], result["trigger_node"]) == ("unknown", "n2")


async def test_the_leader_is_not_asked_when_no_trigger_runs() -> None:
    async def ask(_leader: str) -> p.TriggersReply:
        raise NoLeader("not to be asked")

    healths = TriggerHealthClient(me="n1", read_local=p.TriggersReply, ask=ask)
    (result,) = await healths.add_to([a_deployment(trigger_on=False, trigger_node="")], "n3")
    assert result["trigger_state"] == "off"


# ---- on its way from the worker to the leader


def an_agent_with_a_trigger() -> AgentCore:
    agent = an_agent()
    run = w.RunTrigger(environment="test", process="files", token=4)
    agent.handle_leader_message(p.ToAgent(run_trigger=run), now_us=1)
    agent.worker_ready("w1", now_us=2)
    return agent


def tell(agent: AgentCore, worker: str, health: w.TriggerHealth, token: int = 4) -> None:
    one = w.TriggerStatus(environment="test", process="files", token=token, health=health)
    agent.worker_status(worker, w.WorkerStatus(complete=True, triggers=[one]), now_us=3)


def beaten(agent: AgentCore) -> p.Heartbeat.HeldTrigger:
    (one,) = agent.heartbeat(now_us=4, slots=1, wall_clock_ms=0).triggers
    return one


def test_a_heartbeat_tells_what_the_worker_told() -> None:
    agent = an_agent_with_a_trigger()
    assert not beaten(agent).HasField("health")
    tell(agent, "w1", FAILING)
    assert beaten(agent).health == FAILING


def test_health_from_an_earlier_assignment_or_another_worker_is_ignored() -> None:
    agent = an_agent_with_a_trigger()
    tell(agent, "w1", FAILING, token=3)
    tell(agent, "w9", FAILING)
    assert not beaten(agent).HasField("health")


def test_a_new_worker_keeps_the_health_reported_by_the_previous_one() -> None:
    agent = an_agent_with_a_trigger()
    tell(agent, "w1", FAILING)
    agent.worker_died("w1", evidence="SIGKILL", counts_as_crash=True, now_us=5)
    agent.worker_ready("w2", now_us=6)
    tell(agent, "w2", w.TriggerHealth())
    assert beaten(agent).health == w.TriggerHealth(
        succeeded_at_ms=5, failed_at_ms=9, error="no such folder"
    )


# ---- in the worker


def test_failures_in_a_row_are_counted_until_something_is_accepted() -> None:
    health = TriggerHealthTracker(error_length_max=7)
    for now_ms in (1, 2):
        health.record_failure(OSError(), "no such folder", now_ms=now_ms)
        health.record_restart()
    assert health.snapshot() == w.TriggerHealth(
        failures=2, failed_at_ms=2, error="no such", error_code="internal"
    )
    health.record_success(now_ms=3)
    assert health.snapshot() == w.TriggerHealth(
        succeeded_at_ms=3, failed_at_ms=2, error="no such", error_code="internal"
    )


def test_a_round_in_which_something_was_refused_is_no_success() -> None:
    health = TriggerHealthTracker(error_length_max=100)
    health.record_failure(OSError(), "refused", now_ms=1)
    health.end_poll(now_ms=2)
    assert (health.snapshot().failures, health.snapshot().succeeded_at_ms) == (1, 0)
    health.end_poll(now_ms=3)
    assert (health.snapshot().failures, health.snapshot().succeeded_at_ms) == (0, 3)


def test_an_error_that_is_seen_twice_on_its_way_out_counts_once() -> None:
    health, error = TriggerHealthTracker(error_length_max=100), OSError()
    health.record_failure(error, "refused", now_ms=1)
    health.record_failure(error, "refused", now_ms=2)
    assert (health.snapshot().failures, health.snapshot().failed_at_ms) == (1, 1)


@pytest.mark.parametrize("is_kept", [True, False])
def test_a_trigger_is_refusing_unless_its_bad_rows_are_kept_for_repair(is_kept: bool) -> None:
    health = TriggerHealthTracker(error_length_max=100)
    health.record_accepted(now_ms=1)
    inputs = health.record_refusals("bad_record", "line 7", 4, now_ms=2, is_kept=is_kept)
    assert (activity.is_failing(inputs), inputs.refusals) == (not is_kept, 4)
