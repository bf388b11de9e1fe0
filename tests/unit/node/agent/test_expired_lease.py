"""When an agent whose lease has expired starts work again."""

from molecule.node.agent.decisions import AgentCore
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.node.agent.test_core import LEASE_US, a_reply, a_run, an_agent, beat, names


def after_a_lapse(agent: AgentCore) -> int:
    """The first lease is over and nobody leads; a moment behind that."""
    agent.handle_leader_message(a_reply(beat(agent, 0)), now_us=1)
    return LEASE_US + 1


def test_a_worker_that_starts_while_nobody_leads_waits_for_the_next_lease() -> None:
    # An old lease would end it at once, and the one after it, for as long as nobody leads.
    agent = an_agent()
    agent.handle_leader_message(
        p.ToAgent(run_trigger=w.RunTrigger(process="orders", token=1)), now_us=0
    )
    now_us = after_a_lapse(agent)
    assert agent.worker_ready("w1", now_us=now_us).to_workers == []
    assert names(agent.tick(now_us=now_us + 1)) == []

    renewed = agent.handle_leader_message(a_reply(beat(agent, now_us)), now_us=now_us + 2)

    result = [(worker, message.WhichOneof("kind")) for worker, message in renewed.to_workers]
    assert result == [("w1", "lease"), ("w1", "run_trigger")]


def test_an_execution_waits_at_its_node_while_nobody_leads() -> None:
    agent = an_agent()
    now_us = after_a_lapse(agent)
    agent.handle_leader_message(a_run("e1"), now_us=now_us)
    assert agent.worker_ready("w1", now_us=now_us).to_workers == []

    renewed = agent.handle_leader_message(a_reply(beat(agent, now_us)), now_us=now_us + 1)

    assert [m.WhichOneof("kind") for _, m in renewed.to_workers] == ["lease", "run"]


def test_a_node_that_was_given_up_meanwhile_begins_no_execution_of_the_time_before() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=0)
    now_us = after_a_lapse(agent)
    agent.handle_leader_message(a_reply(beat(agent, now_us), incarnation=0), now_us=now_us)
    agent.registered(8)
    agent.worker_ready("w1", now_us=now_us)

    renewed = agent.handle_leader_message(
        a_reply(beat(agent, now_us), incarnation=8), now_us=now_us + 1
    )

    assert [m.WhichOneof("kind") for _, m in renewed.to_workers] == ["lease"]
    assert agent.is_empty


def test_a_node_registered_again_during_a_lapse_drops_its_executions() -> None:
    # By a registration of its own that came a second time.
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=0)
    now_us = after_a_lapse(agent)

    agent.handle_leader_message(a_reply(beat(agent, now_us), incarnation=8), now_us=now_us)

    assert agent.is_empty
