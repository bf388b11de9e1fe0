"""Dry runs on real nodes: reads arrive at the target, effects never do, whatever dies meanwhile."""

import asyncio
import os
import signal
from functools import partial
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import NODES, Cluster

pytestmark = pytest.mark.asyncio(loop_scope="session")


async def dry_run(cluster: Cluster, process: str, name: str, *, at: str) -> dict[str, Any]:
    path = f"/api/v1/processes/{process}/dry-run"
    answer = await cluster.post(path, {"input": {"name": name}}, at=at, wait="60s")
    assert answer.is_success, answer.text
    return dict(answer.json())


async def record(cluster: Cluster, execution: str, at: str) -> dict[str, Any] | None:
    found = await cluster.get(f"/api/v1/executions/{execution}", at=at)
    return dict(found.json()) if found.is_success else None


async def test_nothing_is_sent_and_every_node_shows_it_as_a_dry_run(cluster: Cluster) -> None:
    name = cluster.name("dry")
    before = (await cluster.status(fresh="true"))["conservation"]["accepted"]
    node = await cluster.follower()
    result = await dry_run(cluster, "once", name, at=node)
    assert (result["state"], cluster.recorder.count(name)) == ("COMPLETED", 0)
    assert [(one["step"], one["effect"]) for one in result["effects"]] == [("tell", "once")]
    assert (await cluster.status(fresh="true"))["conservation"]["accepted"] == before

    for at in NODES:
        shown = await poll_until(
            partial(record, cluster, result["execution"], at), what="its record", within_s=120
        )
        assert shown["durability"] == "dry run"
    last = (await cluster.timeline(result["execution"]))[-1]
    assert (last["facts"]["dry_run"], last["facts"]["effects_not_sent"]) == (True, 1)


async def test_a_dry_run_restarts_after_its_worker_dies_and_sends_nothing(cluster: Cluster) -> None:
    name = cluster.name("dry")
    node = await cluster.follower()
    with cluster.recorder.hold(f"{name}-read") as hold:
        running = asyncio.create_task(dry_run(cluster, "beside", name, at=node))
        await hold.reached()
        for worker in cluster.members(node, "worker"):
            os.kill(worker.pid, signal.SIGKILL)
        hold.waiting.clear()
        await hold.reached()
    result = await running
    assert [one["step"] for one in result["effects"]] == ["tell"]
    assert cluster.recorder.count(name) == 0
