"""Heartbeats between a real agent and leader carry only the triggers that changed."""

import random

import pytest

from molecule.node.leader import reported_triggers
from molecule.scheduler import trigger_placement
from molecule.scheduler.liveness import Liveness
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.cluster.builders import ENVIRONMENT, Replica
from tests.unit.node.agent.test_core import an_agent
from tests.unit.node.leader.test_core import N1, TIMING, a_leader, hear

PROCESSES = [f"p{number}" for number in range(12)]


class Cluster:
    def __init__(self):
        self.replica, self.leader, self.agent = Replica(), a_leader(), an_agent()
        self.node = self.replica.state.nodes[N1]
        self.agent.registered(self.node.incarnation)
        for process in PROCESSES:
            self.replica.deploy(process, trigger_on=True, has_trigger=True)
            self.assign(process, N1)

    def assign(self, process, node):
        command = c.AssignTrigger(epoch=1, environment=ENVIRONMENT, process=process, node=node)
        command.incarnation = self.node.incarnation
        changes = self.replica.result(assign_trigger=command).changes
        self.leader.handle_entry(self.replica.state, changes)

    def beat(self, *, arrives=lambda: True, is_old_leader=False):
        """Return the number of triggers in a heartbeat, and of orders in its answer."""
        beat = self.agent.heartbeat(now_us=0, slots=1, wall_clock_ms=0)
        beat.life = self.node.life
        messages = hear(self.leader, self.replica, beat).messages if arrives() else []
        if is_old_leader:
            messages[0].heartbeat.ClearField("knows_triggers")
        for message in messages:
            if arrives():
                self.agent.handle_leader_message(message, now_us=0)
        return len(beat.triggers), len(messages) - 1

    def settle(self):
        for _ in range(4):
            self.beat()
        assert self.beat() == (0, 0)
        assigned = {one.process: one.token for one in self.replica.state.triggers.values()}
        held = (self.agent.triggers.run_message(ENVIRONMENT, name) for name in PROCESSES)
        assert {one.process: one.token for one in held if one} == assigned
        assert {one.process: one.token for one in self.leader.triggers[N1]} == assigned


def test_only_changed_health_is_sent():
    cluster = Cluster()
    cluster.settle()
    cluster.agent.worker_ready("w1", now_us=0)
    token = cluster.replica.state.triggers[ENVIRONMENT, "p3"].token
    status = w.WorkerStatus(complete=True)
    status.triggers.add(environment=ENVIRONMENT, process="p3", token=token, health={"failures": 2})
    cluster.agent.worker_status("w1", status, now_us=0)
    assert [cluster.beat(), cluster.beat()] == [(1, 0), (0, 0)]
    assert [one.process for one in cluster.leader.triggers[N1] if one.health.failures] == ["p3"]


def test_a_leader_of_an_earlier_release_always_gets_the_whole_list():
    cluster = Cluster()
    cluster.settle()
    cluster.agent.triggers.changes.session_opened()
    assert [cluster.beat(is_old_leader=True) for _ in range(3)] == [(12, 0)] * 3


def test_many_starts_are_spread_over_heartbeats(monkeypatch):
    monkeypatch.setattr(reported_triggers, "MESSAGES_MAX", 5)
    cluster = Cluster()
    assert [cluster.beat() for _ in range(4)] == [(0, 5), (5, 5), (5, 2), (2, 0)]


@pytest.mark.parametrize("seed", range(10))
def test_lost_messages_and_new_leaders_leave_no_difference(seed):
    cluster, rng = Cluster(), random.Random(seed)
    for _ in range(5):
        for _ in range(15):
            cluster.assign(rng.choice(PROCESSES), rng.choice([N1, ""]))
            cluster.beat(arrives=lambda: rng.random() < 0.6)
            if rng.random() < 0.05:
                cluster.leader = a_leader()
        cluster.settle()


def test_placement_reads_only_the_deployments_of_unassigned_triggers():
    cluster = Cluster()
    cluster.assign("p3", "")
    state, read = cluster.replica.state, []

    class Deployments(dict):
        def __getitem__(self, name):
            read.append(name[1])
            return super().__getitem__(name)

    state.deployments = Deployments(state.deployments)
    planned = trigger_placement.plan_triggers(state, Liveness(), now_ms=0, timing=TIMING)
    assert [one.process for one in planned] == read == ["p3"]
