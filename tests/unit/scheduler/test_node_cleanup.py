"""Lost worker nodes that never come back are forgotten; all others are waited for."""

from typing import Any

import pytest

from molecule.config import Limits, Timing
from molecule.model.naming.ids import NodeId
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.node_cleanup import SHORT_LIVED_LABEL
from molecule.scheduler.planner import Moment, plan
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica, reason

HOUR_MS = 3_600_000


def lost(**fields: Any) -> Replica:
    """A cluster that has lost the node `pod`."""
    replica = Replica()
    replica.register("pod", slots=1, **fields)
    replica.say(report_node_death=wire.ReportNodeDeath(node="pod", life="1"))
    return replica


def forgotten(replica: Replica, *, later_ms: int = HOUR_MS) -> list[wire.Command]:
    liveness = Liveness()
    liveness.track_nodes(replica.state, now_ms=0)
    moment = Moment(0, replica.state.time_ms + later_ms)
    planned = plan(replica.state, liveness, moment, timing=Timing(), limits=Limits())
    return [each.command for each in planned if each.command.WhichOneof("kind") == "forget_node"]


def test_a_short_lived_worker_node_is_forgotten_after_an_hour() -> None:
    replica = lost(labels={SHORT_LIVED_LABEL: "yes"})
    assert forgotten(replica, later_ms=HOUR_MS - 1) == []
    replica.commit(*forgotten(replica))
    assert NodeId("pod") not in replica.state.nodes
    assert forgotten(replica) == []


@pytest.mark.parametrize(
    "fields",
    [
        {},
        {"labels": {SHORT_LIVED_LABEL: ""}},
        {"labels": {SHORT_LIVED_LABEL: "yes"}, "voter": True},
    ],
)
def test_any_other_node_is_waited_for(fields: dict[str, Any]) -> None:
    assert forgotten(lost(**fields), later_ms=1_000 * HOUR_MS) == []


def test_a_node_that_is_back_is_not_forgotten() -> None:
    replica = lost(labels={SHORT_LIVED_LABEL: "yes"})
    replica.register("pod", life="2", slots=1, labels={SHORT_LIVED_LABEL: "yes"})
    assert forgotten(replica) == []


def test_a_node_that_came_back_meanwhile_stays() -> None:
    replica = lost(labels={SHORT_LIVED_LABEL: "yes"})
    result = forgotten(replica)
    replica.register("pod", life="2", slots=1, labels={SHORT_LIVED_LABEL: "yes"})
    replica.commit(*result)
    assert replica.state.nodes[NodeId("pod")].is_up


def test_forgetting_many_short_lived_nodes_does_not_readmit_a_removed_one() -> None:
    """Of those that left a bounded number is remembered, and an autoscaler loses many pods."""
    replica = lost(labels={SHORT_LIVED_LABEL: "yes"})
    replica.say(report_node_death=wire.ReportNodeDeath(node="n2", life="1"))
    replica.say(forget_node=wire.ForgetNode(node="n2", actor=wire.Actor(kind="token", name="a")))
    for number in range(1_000):
        replica.register(f"pod{number}", slots=1, labels={SHORT_LIVED_LABEL: "yes"})
        death = wire.ReportNodeDeath(node=f"pod{number}", life="1")
        replica.say(report_node_death=death)
    while result := forgotten(replica):
        replica.at_ms += 1
        replica.commit(*result)
    assert reason(replica.register("n2", life="2")) == "removed"
