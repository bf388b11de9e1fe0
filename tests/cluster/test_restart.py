"""Full and rolling restarts lose no accepted execution."""

import asyncio

import httpx2
import pytest

from tests.cluster.cluster import NODES, Cluster

pytestmark = pytest.mark.asyncio(loop_scope="session")

WORK = 30


async def test_a_full_restart_forgets_nothing(cluster: Cluster) -> None:
    name = cluster.name("full")
    names = [f"{name}.{number}" for number in range(WORK)]
    with cluster.recorder.hold(name) as hold:
        executions = [await cluster.accepted("once", each) for each in names]
        await hold.reached(WORK)
        async with asyncio.TaskGroup() as group:
            for node in NODES:
                group.create_task(cluster.stop(node))
    await cluster.start_all()
    await cluster.all_completed(executions)
    assert set(cluster.recorder.counts(name).values()) == {1}
    await cluster.conserved()


async def test_a_rolling_restart_under_load_loses_no_call(cluster: Cluster) -> None:
    name = cluster.name("rolling")
    executions: list[str] = []
    over = asyncio.Event()

    async def load() -> None:
        number = 0
        while not over.is_set():
            number += 1
            execution = None
            while execution is None:
                others = [node for node in NODES if node != restarting]
                at = others[number % len(others)]
                execution = await accepted(f"{name}.{number}", at)
            executions.append(execution)

    async def accepted(key: str, at: str) -> str | None:
        """None when the node stopped with the call in its hands: to be asked again by its key."""
        try:
            answer = await cluster.submit("once", key, at=at)
        except httpx2.ConnectError:
            return None  # chosen a moment before it stopped: it never had the call
        body = answer.json()
        if not answer.is_success:
            assert body["retryable"], body
            return None
        return str(body["execution"])

    restarting = ""
    async with asyncio.TaskGroup() as group:
        loading = group.create_task(load())
        for node in NODES:
            restarting = node
            await cluster.stop(node)
            await cluster.start(node)
        over.set()
        await loading
    await cluster.all_completed(executions)
    assert len(executions) >= len(NODES)
    assert set(cluster.recorder.counts(name).values()) == {1}
    await cluster.conserved()
