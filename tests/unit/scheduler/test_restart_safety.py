"""Whether the cluster tolerates losing a voter or restarting a node."""

from molecule.scheduler.explanations import restart_safety
from molecule.scheduler.stalled_voters import Stall
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

VOTERS = ("n1", "n2", "n3")


def lose(replica: Replica, *names: str) -> None:
    for name in names:
        replica.say(report_node_death=wire.ReportNodeDeath(node=name, life="1"))


def test_with_all_up_one_may_be_lost_and_each_may_restart() -> None:
    replica = Replica(nodes=3)
    replica.start("e1", "n2")
    assert restart_safety.failure_tolerance(replica.state, VOTERS, {})[0] == 1
    assert all(
        restart_safety.check_restart(replica.state, VOTERS, name, {}).safe for name in VOTERS
    )
    assert (
        "it is the leader" in restart_safety.check_restart(replica.state, VOTERS, "n1", {}).because
    )
    assert (
        "move its 1 executions"
        in restart_safety.check_restart(replica.state, VOTERS, "n2", {}).because
    )


def test_with_one_down_none_may_be_lost_and_the_reason_names_it() -> None:
    replica = Replica(nodes=3)
    lose(replica, "n3")
    assert restart_safety.failure_tolerance(replica.state, VOTERS, {}) == (
        *(0, "n3 is down, and 2 of 3 voters are needed"),
    )
    verdict = restart_safety.check_restart(replica.state, VOTERS, "n2", {})
    assert (verdict.safe, verdict.because[:10]) == (False, "n3 down, o")
    assert restart_safety.check_restart(replica.state, VOTERS, "n3", {}).safe, "it is down anyway"


def test_a_single_voter_says_what_to_do() -> None:
    replica = Replica(nodes=1)
    assert restart_safety.failure_tolerance(replica.state, ["n1"], {}) == (
        *(0, "there is only one voter; three voters are needed to tolerate the loss of one"),
    )
    assert not restart_safety.check_restart(replica.state, ["n1"], "n1", {}).safe


def test_a_worker_node_may_restart_while_others_take_work() -> None:
    replica = Replica(nodes=3)
    assert restart_safety.check_restart(replica.state, ["n1"], "n3", {}).safe
    for name in ("n1", "n2"):
        replica.say(drain_node=wire.DrainNode(node=name))
    assert not restart_safety.check_restart(replica.state, ["n1"], "n3", {}).safe


def test_with_a_full_disk_only_that_voter_may_restart() -> None:
    state = Replica(nodes=3).state
    *_, full = state.nodes.values()
    full.voter, full.health_cause, full.health_detail = True, "disk", "its disk is full"
    verdicts = [restart_safety.check_restart(state, VOTERS, name, {}) for name in VOTERS]
    assert [verdict.safe for verdict in verdicts] == [False, False, True]
    assert verdicts[0].because.startswith("n3 is unhealthy: its disk is full")
    assert restart_safety.failure_tolerance(state, VOTERS, {})[0] == 0


def test_with_a_stalled_voter_only_that_one_may_restart() -> None:
    state, stalled = Replica(nodes=3).state, {"n3": Stall("slow_disk", "its disk is slow")}
    verdicts = [restart_safety.check_restart(state, VOTERS, name, stalled) for name in VOTERS]
    assert [verdict.safe for verdict in verdicts] == [False, False, True]
    assert verdicts[0].because.startswith("n3 is stalled: its disk is slow; fewer than 2")
    assert restart_safety.failure_tolerance(state, VOTERS, stalled) == (
        0,
        "n3 is stalled: its disk is slow; 2 of 3 voters are healthy and 2 are needed",
    )


def test_five_voters_tolerate_a_restart_with_one_stalled_but_not_with_another_down() -> None:
    replica, stalled = Replica(nodes=5), {"n5": Stall("lag", "its log is behind")}
    voters = list(replica.state.nodes)
    assert restart_safety.failure_tolerance(replica.state, voters, stalled)[0] == 1
    assert restart_safety.check_restart(replica.state, voters, "n2", stalled).safe
    lose(replica, "n4")
    spare, because = restart_safety.failure_tolerance(replica.state, voters, stalled)
    assert (spare, "n4 is down" in because) == (0, True)
    assert not restart_safety.check_restart(replica.state, voters, "n2", stalled).safe


def test_a_voter_that_is_shutting_down_does_not_count() -> None:
    replica = Replica(nodes=3)
    replica.say(drain_node=wire.DrainNode(node="n3"))
    assert restart_safety.check_restart(replica.state, VOTERS, "n2", {}).safe, "it still votes"
    replica.say(undrain_node=wire.UndrainNode(node="n3"))
    replica.say(drain_node=wire.DrainNode(node="n3", life="1"))
    verdict = restart_safety.check_restart(replica.state, VOTERS, "n2", {})
    assert (verdict.safe, verdict.because[:19]) == (False, "n3 is shutting down")
