"""A node that loses its lease again and again is given few executions at first."""

from typing import Any

import pytest

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.state.cluster_state import Node
from molecule.config import Limits, Timing
from molecule.model.naming.ids import ExecutionId, NodeId
from molecule.scheduler.explanations import execution_explanation
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.planner import Moment, plan
from molecule.scheduler.slow_start import QUIET_MS, SlowStart
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica
from tests.unit.scheduler.overload_model import Overload

SLOTS = 16


class Cluster:
    """One node; what it loses it is given again."""

    def __init__(self, *, slots: int = SLOTS) -> None:
        self.replica = Replica(nodes=1, slots=slots)
        self.slots = slots
        self.slow_start = SlowStart()
        for number in range(slots):
            self.say(submit_execution=self.replica.submission(f"e{number}"))
        self.plan()

    @property
    def node(self) -> Node:
        return self.replica.state.nodes[NodeId("n1")]

    @property
    def room(self) -> int:
        return self.slow_start.limit(self.node, time_ms=self.replica.at_ms)

    def say(self, **kind: Any) -> None:
        self.slow_start.record(self.replica.state, self.replica.result(**kind).changes)

    def plan(self) -> None:
        liveness = Liveness()
        liveness.track_nodes(self.replica.state, now_ms=0)
        planned = plan(
            self.replica.state,
            liveness,
            Moment(0, self.replica.at_ms),
            timing=Timing(),
            limits=Limits(),
            slow_start=self.slow_start,
        )
        if planned:
            result = self.replica.commit(*(one.command for one in planned))
            self.slow_start.record(self.replica.state, result.changes)

    def lose_lease(self, *, after_ms: int = 10_000) -> None:
        """The leader gives the node up, and it comes back a moment later."""
        self.replica.at_ms += after_ms
        node = self.node
        self.say(
            expire_node=wire.ExpireNode(
                epoch=self.replica.state.epoch, node=node.id, incarnation=node.incarnation
            )
        )
        self.come_back()

    def come_back(self) -> None:
        life = f"after {self.node.incarnation}"
        self.say(register_node=wire.RegisterNode(node="n1", life=life, slots=self.slots))
        self.plan()

    def lose_worker(self, *, cause: str, step: str = "", after_ms: int = 10_000) -> None:
        self.replica.at_ms += after_ms
        held = [
            wire.ReportWorkerDeath.Held(
                execution=name, token=self.replica.execution(name).token, running_step=step
            )
            for name in self.node.held
        ]
        self.say(
            report_worker_death=wire.ReportWorkerDeath(
                node="n1", worker="w1", cause=cause, held=held
            )
        )
        self.plan()


def test_each_lease_loss_in_a_row_after_the_first_halves_the_assignments() -> None:
    cluster = Cluster()
    seen = []
    for _ in range(7):
        cluster.lose_lease()
        seen.append(len(cluster.node.held))
    assert seen == [16, 8, 4, 2, 1, 1, 1]


def test_a_node_with_one_slot_keeps_it() -> None:
    cluster = Cluster(slots=1)
    for _ in range(4):
        cluster.lose_lease()
        assert len(cluster.node.held) == 1


@pytest.mark.parametrize("cause", ["lease", "starved", "silent"])
def test_a_worker_that_could_not_renew_counts_like_its_node(cause: str) -> None:
    cluster = Cluster()
    for _ in range(3):
        cluster.lose_worker(cause=cause)
    assert len(cluster.node.held) == SLOTS // 4


def test_workers_that_die_for_one_loss_count_once() -> None:
    cluster = Cluster()
    for _ in range(4):
        cluster.lose_worker(cause="lease", after_ms=100)
    assert cluster.room == SLOTS


@pytest.mark.parametrize(("cause", "step"), [("", ""), ("memory", "s1"), ("silent", "s1")])
def test_deaths_that_have_another_cause_bound_nothing(cause: str, step: str) -> None:
    cluster = Cluster()
    for _ in range(4):
        cluster.lose_worker(cause=cause, step=step)
    assert cluster.room == SLOTS


def test_a_process_that_is_killed_again_and_again_gets_all_of_its_work_each_time() -> None:
    cluster = Cluster()
    for _ in range(4):
        cluster.replica.at_ms += 10_000
        cluster.say(report_node_death=wire.ReportNodeDeath(node="n1", life=cluster.node.life))
        cluster.come_back()
        assert len(cluster.node.held) == SLOTS


def test_each_execution_that_ends_lets_one_more_in() -> None:
    cluster = Cluster()
    for _ in range(5):
        cluster.lose_lease()
    for count in (2, 3, 4):
        name = next(iter(cluster.node.held))
        token = cluster.replica.execution(name).token
        cluster.say(end_attempt=wire.EndAttempt(execution=name, token=token, state="COMPLETED"))
        cluster.plan()
        assert len(cluster.node.held) == count


def test_quiet_time_lets_all_in_again_and_then_one_loss_is_the_first() -> None:
    cluster = Cluster()
    for _ in range(4):
        cluster.lose_lease()
    seen = []
    for _ in range(4):
        seen.append(cluster.room)
        cluster.replica.at_ms += QUIET_MS
        cluster.plan()
    assert seen == [2, 4, 8, 16]
    cluster.lose_lease()
    assert cluster.room == SLOTS


def test_why_names_slow_start_as_the_reason_for_waiting() -> None:
    cluster = Cluster()
    for _ in range(5):
        cluster.lose_lease()
    state = cluster.replica.state
    waiting = next(name for name, one in state.executions.items() if one.state == "PENDING")
    view = execution_json.execution_view(state, state.executions[ExecutionId(waiting)])
    result = execution_explanation.explain(
        view, [], state, blockers={}, leader="n1", slow_start=cluster.slow_start
    )
    (answer,) = [one for one in result["answers"] if one["question"] == "pending"]
    assert answer["facts"]["not_chosen"] == [{"node": "n1", "reason": "slow_start"}]
    assert "lost its lease several times in a row" in answer["text"]


def test_slow_start_lets_work_finish_when_cpu_is_scarce() -> None:
    before, after = Overload(None), Overload(SlowStart())
    for cluster in (before, after):
        cluster.run(300, processor=0.1)
    assert before.ended == 0
    assert after.ended > 300
    assert after.moved < 2 / 3 * before.moved
