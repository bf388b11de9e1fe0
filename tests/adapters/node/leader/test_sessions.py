"""The leader ignores messages from a node's earlier sessions."""

import asyncio

from molecule.model.naming.ids import NodeId
from tests.adapters.node.leader.test_service import Agent, a_leader
from tests.adapters.node.one_node import OneNode
from tests.unit.node.heartbeats import make_heartbeat


async def test_a_heartbeat_of_a_replaced_session_does_not_vouch_for_the_next_one(
    node: OneNode,
) -> None:
    """The next one may be of another life, which would begin what the last one was given."""
    asked, confirmed = asyncio.Event(), asyncio.Event()

    async def barrier(*, at_once: bool = True) -> int:
        if leader.epoch is not None:
            asked.set()
            await confirmed.wait()
        return node.state.index

    leader = a_leader(node, barrier=barrier)
    last = Agent(make_heartbeat(incarnation=node.state.nodes[NodeId("n1")].incarnation))
    silent = Agent()
    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        running = group.create_task(leader.run())
        leader.role_changed(1)
        replaced = group.create_task(leader.serve("n1", last.keywords(), last.hear))
        await asked.wait()
        session = group.create_task(leader.serve("n1", silent.keywords(), silent.hear))
        await replaced
        confirmed.set()
        await node.start("e1")
        # Rows are read in turn: behind these, those of a delivery have been.
        for _ in range(3):
            await node.store.payloads([("e1", "input")])
        for _ in range(100):
            await asyncio.sleep(0)
        leader.role_changed(None)
        await session
        running.cancel()
    assert silent.heard.empty()
