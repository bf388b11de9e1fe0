"""The watchdog finds a stalled node by comparison with its peers, never by time alone."""

from collections.abc import Mapping

from molecule.config import Limits
from molecule.model.naming.ids import NodeId
from molecule.scheduler.gray_failure_watchdog import (
    DrainStalledNode,
    TransferLeadership,
    VoterStatus,
    Watchdog,
)
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

LIMITS = Limits(watchdog_stuck_ms=60_000, watchdog_stuck_min=3)
ALL = frozenset(map(NodeId, ("n1", "n2", "n3")))


def syncs(**by_node_ms: float) -> dict[NodeId, int]:
    return {NodeId(name): round(ms * 1_000) for name, ms in by_node_ms.items()}


class Watched:
    """Leader n1 of three nodes; time is invented."""

    def __init__(self, *, nodes: int = 3) -> None:
        self.replica = Replica(nodes=nodes, slots=16)
        self.dog = Watchdog(NodeId("n1"), LIMITS)
        self.now_ms = 0
        self.tokens: dict[str, int] = {}

    def start(self, node: str, *names: str, process: str = "orders") -> None:
        for name in names:
            self.tokens[name] = self.replica.start(name, node, process=process)

    def look(
        self, sync_us: Mapping[NodeId, int] | None = None, following: frozenset[NodeId] = ALL
    ) -> TransferLeadership | DrainStalledNode | None:
        return self.dog.check(
            self.replica.state, VoterStatus(following, sync_us or {}), now_ms=self.now_ms
        )

    def after(
        self, seconds: int, sync_us: Mapping[NodeId, int] | None = None, busy: str = ""
    ) -> TransferLeadership | DrainStalledNode | None:
        """The first measure of so many looks; on the node `busy` work comes and goes meanwhile."""
        for _ in range(seconds):
            if busy:
                name = f"short {self.now_ms}"
                self.start(busy, name)
                self.look(sync_us)
                self.replica.end(name, self.tokens[name])
            self.now_ms += 1_000
            if measure := self.look(sync_us):
                return measure
        return None


def test_a_leader_with_slow_syncs_hands_over_to_the_fastest_voter() -> None:
    watched = Watched()
    slow = syncs(n1=250, n2=9, n3=4)
    assert watched.after(10, slow) is None, "it has to last"
    measure = watched.after(2, slow)
    assert measure == TransferLeadership(
        NodeId("n3"), "its disk syncs averaged 250 ms for 10 s, compared with 4.0 ms on n3"
    )


def test_leadership_stays_unless_only_the_disk_of_the_leader_is_known_to_be_slow() -> None:
    assert Watched().after(60, syncs(n1=400, n2=150, n3=200)) is None
    assert Watched().after(60, syncs(n1=400)) is None
    assert Watched().after(60, syncs(n1=90, n2=1, n3=1)) is None, "fast enough"


def test_a_fast_sample_restarts_the_slow_disk_timer() -> None:
    watched = Watched()
    for _ in range(5):
        assert watched.after(9, syncs(n1=250, n2=9, n3=4)) is None
        assert watched.after(1, syncs(n1=20, n2=9, n3=4)) is None


def test_leadership_does_not_move_to_an_unresponsive_or_draining_voter() -> None:
    watched = Watched()
    watched.replica.say(drain_node=wire.DrainNode(node="n3"))
    for _ in range(30):
        watched.now_ms += 1_000
        alone = watched.look(syncs(n1=250, n2=1, n3=1), frozenset({NodeId("n1"), NodeId("n3")}))
        assert alone is None


def test_a_node_is_drained_when_all_its_executions_stall_while_others_progress() -> None:
    watched = Watched()
    watched.start("n2", "a", "b", "c")
    measure = watched.after(90, busy="n3")
    assert isinstance(measure, DrainStalledNode)
    assert (measure.node, watched.now_ms) == ("n2", 60_000)
    assert "3 executions on this node made no progress for 60 s" in measure.evidence


def test_a_slow_target_moves_nothing() -> None:
    everywhere = Watched()
    everywhere.start("n2", "a", "b", "c")
    everywhere.start("n1", "d")
    assert everywhere.after(90, busy="n3") is None, "it is slow on n1, too"

    own = Watched()
    own.replica.deploy("slow")
    own.start("n2", "a", "b", "c", process="slow")
    assert own.after(90, busy="n3") is None, "nobody else ended anything of this process"


def test_one_execution_of_a_rare_process_does_not_hide_a_stall() -> None:
    watched = Watched()
    watched.replica.deploy("slow")
    watched.start("n2", "a", "b", "c")
    watched.start("n2", "d", process="slow")
    assert isinstance(watched.after(90, busy="n3"), DrainStalledNode)


def test_a_step_that_went_on_is_a_sign_of_life() -> None:
    watched = Watched()
    watched.start("n2", "a", "b", "c", "d")
    assert watched.after(50, busy="n3") is None
    watched.replica.end("d", watched.tokens["d"])
    assert watched.after(50, busy="n3") is None
    assert isinstance(watched.after(20, busy="n3"), DrainStalledNode)


def test_never_two_at_once_nor_while_another_is_down() -> None:
    for trouble in (
        {"drain_node": wire.DrainNode(node="n1")},
        {"report_node_death": wire.ReportNodeDeath(node="n1", life="1")},
    ):
        watched = Watched()
        watched.start("n2", "a", "b", "c")
        watched.replica.say(**trouble)
        assert watched.after(90, busy="n3") is None


def test_two_nodes_are_too_few_to_do_without_one() -> None:
    watched = Watched(nodes=2)
    watched.start("n2", "a", "b", "c")
    assert watched.after(90, busy="n1") is None
