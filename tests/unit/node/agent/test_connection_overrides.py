"""Connection overrides reach workers from the leader through heartbeats and leases."""

from molecule.wire.v1 import commands_pb2 as c
from tests.unit.cluster.builders import Replica
from tests.unit.node.agent.test_core import a_reply, an_agent, beat
from tests.unit.node.leader.test_core import a_leader, hear


def test_a_heartbeat_reply_lists_the_overridden_connections() -> None:
    replica = Replica()
    replica.deploy("desk", gates=[c.GatePolicy(connection="crm"), c.GatePolicy(connection="b")])
    result = c.SteerConnection(environment="test", connection="crm", lever="pause")
    replica.say(steer_connection=result)
    (answer,) = hear(a_leader(), replica).messages
    assert [(one.connection, one.held) for one in answer.heartbeat.steered] == [("test/crm", True)]


def test_workers_get_the_overridden_connections_with_their_lease() -> None:
    agent = an_agent()
    agent.worker_ready("w1", now_us=0)
    reply = a_reply(beat(agent, 1_000_000))
    reply.heartbeat.steered.add(connection="test/crm", held=True)
    result = [
        order.lease for _, order in agent.handle_leader_message(reply, now_us=1_100_000).to_workers
    ]
    assert [one.connection for lease in result for one in lease.steered] == ["test/crm"]
    (_, late), *_ = agent.worker_ready("w2", now_us=1_200_000).to_workers
    assert late.lease.steered == result[0].steered
