"""An agent follows leader changes and stops on request, whatever its sessions do."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

import pytest

from molecule.model.errors import NoLeader
from molecule.node.agent.service import Agent, LeaderSession
from molecule.node.clocks.cluster_clock import ClusterClock
from molecule.wire.v1 import peer_pb2 as p
from tests.adapters.node.workers import test_request_handler
from tests.adapters.node.workers.test_request_handler import Asking

agent = test_request_handler.agent


class Breaking(Asking):
    """A session that breaks in the moment in which it is given up."""

    async def run(self) -> None:
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        raise NoLeader("the link broke")


async def test_an_agent_goes_on_after_a_session_that_broke_just_as_its_leader_changed(
    agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A task group left its task marked as cancelled. With Python 3.11.2 the next pause then ended
    # that task in silence: the node sent no heartbeat any more, and stayed lost.
    marks: asyncio.Queue[int] = asyncio.Queue()
    sessions = [Breaking()]

    async def opened(_leader: str) -> LeaderSession:
        task = asyncio.current_task()
        assert task is not None
        marks.put_nowait(task.cancelling())
        if not sessions:
            raise NoLeader("not yet")
        return sessions.pop()

    monkeypatch.setattr(agent, "_open_session", opened)
    async with asyncio.TaskGroup() as group, asyncio.timeout(60):
        running = group.create_task(agent.run())
        await marks.get()
        await asyncio.sleep(0)
        agent.leader_changed()
        assert await marks.get() == 0
        assert await marks.get() == 0, "behind a pause"
        running.cancel()


async def test_an_agent_can_be_ended_while_it_gives_a_session_up(
    agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    is_carried = asyncio.Event()

    class Slow(Asking):
        async def run(self) -> None:
            is_carried.set()
            try:
                await asyncio.Event().wait()
            finally:
                running.cancel()
                for _ in range(5):
                    await asyncio.sleep(0)

    async def opened(_leader: str) -> LeaderSession:
        assert not is_carried.is_set(), "it went on"
        return Slow()

    monkeypatch.setattr(agent, "_open_session", opened)
    running = asyncio.create_task(agent.run())
    await is_carried.wait()
    agent.leader_changed()

    await asyncio.wait([running])

    assert running.cancelled()


async def test_the_next_leader_knows_the_clock_adjustment_reported_in_heartbeats(
    agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    beats: asyncio.Queue[p.Heartbeat] = asyncio.Queue()
    is_heard = asyncio.Event()

    class Telling(Asking):
        async def send(self, message: p.FromAgent) -> None:
            beats.put_nowait(message.heartbeat)

        async def incoming(self) -> AsyncIterator[p.ToAgent]:
            while not (beat := await beats.get()).incarnation:
                pass
            reply = p.HeartbeatReply(number=beat.number, incarnation=beat.incarnation, epoch=1)
            reply.cluster_time_ms, reply.set_forward_ms = 90_000, 30_000
            yield p.ToAgent(heartbeat=reply)
            is_heard.set()
            await asyncio.Event().wait()

    async def opened(_leader: str) -> LeaderSession:
        return Telling()

    monkeypatch.setattr(agent, "_open_session", opened)
    monkeypatch.setattr("molecule.node.agent.service.boottime_us", lambda: 1)
    clock = ClusterClock(("n1", "n2", "n3"), now_us=lambda: 1)
    agent.attach_clock(clock)
    async with asyncio.TaskGroup() as group, asyncio.timeout(60):
        running = group.create_task(agent.run())
        await is_heard.wait()
        running.cancel()

    clock.claim(state_ms=1_000)

    assert clock.now_ms() == 60_000


async def test_a_free_node_stops_its_triggers_without_waiting_for_a_leader(agent: Agent) -> None:
    run = p.ToAgent(run_trigger={"process": "orders", "token": 1})
    agent.core.handle_leader_message(run, now_us=0)
    assert not agent.core.is_empty
    async with asyncio.timeout(60):
        await agent.wait_until_drained(is_free=True)
    assert agent.core.is_empty
