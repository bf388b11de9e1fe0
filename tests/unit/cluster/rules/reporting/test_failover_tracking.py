"""Failover reports: their limits, and the time without a leader."""

from molecule.cluster.rules.reporting import failover_tracking
from molecule.cluster.views import core_views
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica
from tests.unit.cluster.node_handlers.test_restore_commands import check


def lose(replica: Replica, node: str, *, life: str = "1") -> None:
    replica.say(report_node_death=wire.ReportNodeDeath(node=node, life=life, evidence="exit -9"))


def test_only_the_newest_losses_are_remembered() -> None:
    replica = Replica()
    for life in range(1, failover_tracking.REPORTS_MAX + 6):
        lose(replica, "n2", life=str(life))
        replica.register("n2", life=str(life + 1), slots=4)
    ids = [view["id"] for view in core_views.list_failover_reports(replica.state)]
    assert len(ids) == failover_tracking.REPORTS_MAX
    assert ids[0].partition(".")[2] > ids[-1].partition(".")[2] or len(ids[0]) > len(ids[-1])


def test_a_leaders_loss_tells_how_long_nobody_led() -> None:
    replica = Replica()
    claim = wire.ClaimLeadership(node="n2", leaderless_ms=640)
    replica.say(claim_leadership=claim)
    lose(replica, "n1")
    (view,) = core_views.list_failover_reports(replica.state)
    assert (view["led"], view["without_leader_ms"]) == (True, 640)


def test_the_loss_of_a_node_that_led_long_ago_is_no_leaders_loss() -> None:
    replica = Replica()
    replica.say(claim_leadership=wire.ClaimLeadership(node="n2", leaderless_ms=640))
    replica.at_ms += 60_000
    lose(replica, "n1")
    (view,) = core_views.list_failover_reports(replica.state)
    assert (view["led"], view["without_leader_ms"]) == (False, 0)


def test_the_evidence_of_a_reported_death_is_kept() -> None:
    replica = Replica()
    replica.start("e1", "n2")
    lose(replica, "n2")
    (view,) = core_views.list_failover_reports(replica.state)
    assert (view["reason"], view["evidence"], view["moved"]) == ("node_dead", "exit -9", 1)


def test_the_loss_that_is_forgotten_is_the_same_on_a_replica_that_was_restored() -> None:
    replica = Replica(nodes=3)
    both = [wire.ReportNodeDeath(node=node, life="1") for node in ("n3", "n2")]
    replica.commit(*(wire.Command(version=1, report_node_death=death) for death in both))
    for life in range(1, failover_tracking.REPORTS_MAX - 1):
        lose(replica, "n1", life=str(life))
        replica.register("n1", life=str(life + 1), slots=4)
    twin = Replica()
    twin.machine = type(replica.machine).restore(
        replica.machine.rows(), index=replica.machine.index, term=1, rolling_hash=b""
    )
    for one in (replica, twin):
        lose(one, "n1", life=str(failover_tracking.REPORTS_MAX - 1))
    assert twin.machine.state_hash() == replica.machine.state_hash()


def test_a_report_includes_the_executions_that_fast_failover_moved() -> None:
    replica = Replica()
    replica.deploy("quick", fast_failover=True)
    token = replica.start("early", process="quick")
    replica.start("late")
    incarnation = replica.state.nodes["n1"].incarnation
    replica.say(
        mark_unreachable=wire.MarkUnreachable(
            epoch=replica.state.epoch, node="n1", incarnation=incarnation, reporters=["n2"]
        )
    )
    moved_at = replica.state.index
    (report,) = replica.state.losses.values()
    assert (report.reason, list(report.executions)) == ("unreachable", ["early"])
    replica.end("early", token)
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    check(replica)
    (report,) = replica.state.losses.values()
    assert (report.reason, report.moved, report.late_words) == ("node_dead", 2, 1)
    assert {name: moved.early_index for name, moved in report.executions.items()} == {
        "early": moved_at,
        "late": 0,
    }
