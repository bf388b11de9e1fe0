"""The planner may pause only while nothing can become due."""

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Timing
from molecule.model.naming.ids import Incarnation, NodeId
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.planner import Moment, can_idle


def test_planner_stops_idling_long_before_a_lease_expires() -> None:
    state, liveness, timing = ClusterState(), Liveness(), Timing()
    liveness.record_heartbeat(NodeId("n1"), Incarnation(1), now_ms=0)
    assert can_idle(state, liveness, Moment(timing.lease_ms // 2, 0), timing=timing)
    assert not can_idle(state, liveness, Moment(timing.lease_ms // 2 + 1, 0), timing=timing)
