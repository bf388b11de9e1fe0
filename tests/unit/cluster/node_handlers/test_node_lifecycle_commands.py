"""Node registration, death reports and lease expiry, including repeated commands."""

import pytest

from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.cluster.views import core_views
from molecule.model.naming.ids import NodeId
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica, reason


def report(replica: Replica, node: str, life: str) -> object:
    return replica.say(report_node_death=wire.ReportNodeDeath(node=node, life=life))


def test_registration_without_a_node_name_or_run_id_is_refused() -> None:
    replica = Replica()
    assert replica.register("", life="1") == Rejected("invalid", {"field": "node"})
    assert replica.register("n1", life="") == Rejected("invalid", {"field": "life"})


def test_repeated_registration_of_a_run_returns_the_same_incarnation() -> None:
    replica = Replica()
    assert replica.register("n1", life="1") == Applied(1, {"repeated": True})


def test_expired_node_registers_again_as_another_incarnation() -> None:
    replica = Replica()
    verdict = wire.ExpireNode(epoch=1, node="n1", incarnation=1)
    assert replica.say(expire_node=verdict) == Applied(1, {"moved": 0})
    assert replica.register("n1", life="1", slots=2) == Applied(3)
    # The same verdict, committed late, is about a life that is over.
    assert reason(replica.say(expire_node=verdict)) == "stale_incarnation"


def test_run_reported_dead_cannot_register_again() -> None:
    replica = Replica()
    assert report(replica, "n1", "1") == Applied(1, {"moved": 0})
    assert reason(replica.register("n1", life="1")) == "ended_life"
    replica.register("n1", life="2")
    assert reason(replica.register("n1", life="1")) == "ended_life"


def test_report_of_a_death_that_nobody_knows_is_refused() -> None:
    replica = Replica(rules=5)
    assert report(replica, "n9", "1") == Rejected("unknown_node")
    assert report(replica, "n1", "other") == Rejected("unknown_life", {"incarnation": 1})


def test_run_that_died_before_registering_does_not_replace_the_next_one() -> None:
    replica = Replica()
    report(replica, "n1", "2")
    assert replica.state.nodes[NodeId("n1")].is_up
    replica.register("n1", life="3")
    assert reason(replica.register("n1", life="2")) == "ended_life"
    assert replica.state.nodes[NodeId("n1")].life == "3"


def _register(replica: Replica, life: str, follows: int) -> str:
    result = wire.RegisterNode(node="n1", life=life, follows=follows)
    return reason(replica.say(register_node=result))


@pytest.mark.parametrize("first", ["living", "dead"])
def test_the_live_run_wins_whichever_registration_commits_first(first: str) -> None:
    replica = Replica()
    known = replica.state.nodes[NodeId("n1")].incarnation
    second = "dead" if first == "living" else "living"

    assert _register(replica, first, known) == ""
    assert _register(replica, second, known) == "stale_incarnation"
    assert _register(replica, "living", replica.state.nodes[NodeId("n1")].incarnation) == ""
    assert replica.state.nodes[NodeId("n1")].life == "living"


def test_an_expired_run_registers_again_whatever_incarnation_it_names() -> None:
    replica = Replica()
    replica.say(expire_node=wire.ExpireNode(epoch=1, node="n1", incarnation=1))
    assert _register(replica, "1", 0) == ""


def test_earlier_rules_ignore_the_incarnation_that_a_registration_follows() -> None:
    assert _register(Replica(rules=5), "2", 0) == ""


def test_report_after_the_verdict_changes_nothing_more() -> None:
    replica = Replica()
    replica.say(expire_node=wire.ExpireNode(epoch=1, node="n1", incarnation=1))
    assert report(replica, "n1", "1") == Applied(1, {"moved": 0})
    assert report(replica, "n1", "1") == Applied(1, {"repeated": True})
    assert core_views.node_view(replica.state, replica.state.nodes[NodeId("n1")])[
        "lost_reason"
    ] == ("lease_expired")


def test_worker_death_is_told_with_its_evidence() -> None:
    replica = Replica()
    token = replica.start("e1")
    held = wire.ReportWorkerDeath.Held(execution="e1", token=token, running_step="store")
    result = replica.result(
        report_worker_death=wire.ReportWorkerDeath(
            node="n1", worker="w1", held=[held, held], evidence="signal 9"
        )
    )
    assert result.outcomes == (Applied(0, {"moved": 1}),)
    actual = result.changes.timeline[0]
    assert (actual.kind, actual.facts["evidence"], actual.facts["charged"]) == (
        "worker_died",
        "signal 9",
        True,
    )
    assert replica.execution("e1").is_isolated


def test_worker_death_on_an_unknown_node_is_refused() -> None:
    word = wire.ReportWorkerDeath(node="n9")
    assert reason(Replica().say(report_worker_death=word)) == "unknown_node"


def test_status_counts_what_is_up() -> None:
    replica = Replica(nodes=3)
    report(replica, "n2", "1")
    status = core_views.status(replica.state)
    assert (status["nodes"], status["nodes_up"], status["leader"]) == (3, 2, "n1")
    assert [node["up"] for node in core_views.list_nodes(replica.state)] == [True, False, True]
