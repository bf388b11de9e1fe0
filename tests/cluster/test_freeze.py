"""A frozen node's work moves, and its stale commands are rejected when it resumes."""

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import MOVED_WITHIN_S, Cluster
from tests.cluster.placement import held_at, wait_for_workers_to_exit

pytestmark = pytest.mark.asyncio(loop_scope="session")


async def test_work_of_a_frozen_follower_moves_and_is_done_once(cluster: Cluster) -> None:
    follower = await cluster.follower()
    prefix = cluster.name("frozen")
    with cluster.recorder.hold(prefix) as hold:
        execution, name = await held_at(cluster, follower, "once", prefix, hold)
        workers = {member.pid for member in cluster.members(follower, "worker")}
        cluster.freeze(follower)
        await cluster.leaves(execution, follower)
    assert (await cluster.ended(execution, within_s=120))["state"] == "COMPLETED"
    cluster.thaw(follower)
    await cluster.start(follower)
    await wait_for_workers_to_exit(cluster, follower, workers)
    assert cluster.recorder.count(name) == 1


async def test_a_frozen_leader_is_replaced_and_follows_after_waking(cluster: Cluster) -> None:
    leader = await cluster.leader()
    follower = await cluster.follower()
    before = (await cluster.status(at=follower))["epoch"]
    cluster.freeze(leader)
    name = cluster.name("frozen-leader")
    answer = await cluster.submit("nothing", name, at=follower, wait="60s")
    assert answer.json()["state"] == "COMPLETED", answer.text

    async def claimed():
        # A pure process can complete before the new leader's claim is committed.
        status = await cluster.status(at=follower)
        return status if status["epoch"] > before else None

    after = await poll_until(claimed, what="a new epoch", within_s=MOVED_WITHIN_S)
    assert after["leader"] != leader
    cluster.thaw(leader)
    await cluster.start(leader)

    async def follows() -> bool | None:
        # What it shows first may be what it knew before it was frozen.
        return (await cluster.status(at=leader))["epoch"] >= after["epoch"] or None

    await poll_until(follows, what=f"{leader} to follow", within_s=MOVED_WITHIN_S)
