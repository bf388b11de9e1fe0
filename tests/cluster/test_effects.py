"""Effects that must happen once, in a cluster whose nodes die at the worst moments."""

import asyncio
import os
import signal
from contextlib import ExitStack

import pytest

from tests.cluster.cluster import LEASE_S, MOVED_WITHIN_S, NODES, Cluster
from tests.cluster.placement import held_at, kill_caller
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

STEPS = 10
TIMEOUT_S = 10
"""Of the step of `beside` that tells the target."""


async def test_after_a_kill_behind_any_step_every_effect_was_seen_once(cluster: Cluster) -> None:
    follower = await cluster.follower()
    name = cluster.name("ten")
    names = [f"{name}.{step}" for step in range(1, STEPS + 1)]
    with ExitStack() as held:
        # The execution with number k stands before its step k.
        holds = [
            held.enter_context(cluster.recorder.hold(f"{name}.{step}-{step}"))
            for step in range(1, STEPS + 1)
        ]
        executions = [await cluster.accepted("ten", each, at=follower) for each in names]
        for hold in holds:
            await hold.reached()
        await cluster.kill(follower)
        for execution in executions:
            await cluster.leaves(execution, follower)
    await cluster.all_completed(executions, within_s=120)
    counts = cluster.recorder.counts(f"{name}.")
    assert counts == {f"{each}-{step}": 1 for each in names for step in range(1, STEPS + 1)}


async def test_a_request_that_the_target_still_works_on_is_not_sent_again(cluster: Cluster) -> None:
    """Another path waits for its answer until the first intent would have been over."""
    name = cluster.name("beside")
    result = cluster.recorder.slow(name, seconds=TIMEOUT_S - 1)
    with cluster.recorder.hold(f"{name}-read") as answers:
        execution = await cluster.accepted("beside", name)
        async with asyncio.timeout(MOVED_WITHIN_S):
            await result.came.wait()
        asyncio.get_running_loop().call_later(LEASE_S + TIMEOUT_S + 1, answers.released.set)
        node = (await cluster.show(execution))["node"]
        for worker in cluster.members(node, "worker"):
            os.kill(worker.pid, signal.SIGKILL)
        await cluster.all_completed([execution])
        async with asyncio.timeout(MOVED_WITHIN_S):
            await result.done.wait()
    assert (await cluster.show(execution))["attempts"] > 1
    assert cluster.recorder.count(name) == 1


async def test_an_effect_in_doubt_waits_for_a_person_and_is_not_repeated(cluster: Cluster) -> None:
    follower = await cluster.follower()
    prefix = cluster.name("blind")
    with cluster.recorder.hold(prefix, after_effect=True) as hold:
        execution, name = await held_at(cluster, follower, "blind", prefix, hold)
        await cluster.kill(follower)
        ended = await cluster.ended(execution, within_s=120)
    assert ended["state"] == "IN_DOUBT"
    (doubt,) = ended["doubts"]
    assert doubt["step"] == "tell"
    assert name in doubt["target"]
    await retry_until_success(
        lambda: cluster.post(
            f"/api/v1/executions/{execution}/resolve", {"all": "done", "reason": "the desk has it"}
        )
    )
    assert (await cluster.becomes(execution, is_terminal, what="ends"))["state"] == "COMPLETED"
    assert cluster.recorder.count(name) == 1


async def test_the_key_of_an_effect_is_the_same_on_every_attempt(cluster: Cluster) -> None:
    follower = await cluster.follower()
    prefix = cluster.name("key")
    with cluster.recorder.hold(prefix) as hold:
        execution, name = await held_at(cluster, follower, "once", prefix, hold)
        kill_caller(cluster, hold, name)
        await cluster.becomes(execution, lambda shown: shown["attempts"] > 1, what="is tried again")
    await cluster.all_completed([execution])
    keys = {key for result, key in cluster.recorder.effects if result == name}
    assert len(keys) == 1
    assert execution in keys.pop()


async def test_executions_with_one_key_run_in_the_order_of_acceptance(cluster: Cluster) -> None:
    name = cluster.name("order")
    executions = [
        await cluster.accepted(
            "keyed", f"{name}.{number}", at=NODES[number % len(NODES)], key="plane"
        )
        for number in range(9)
    ]
    await cluster.all_completed(executions)
    result = [each for each, _ in cluster.recorder.effects if each.startswith(f"{name}.")]
    assert result == [f"{name}.{number}" for number in range(9)]


async def test_a_cancelled_execution_stays_cancelled(cluster: Cluster) -> None:
    name = cluster.name("cancel")
    with cluster.recorder.hold(name) as hold:
        execution = await cluster.accepted("reads", name)
        await hold.reached()
        await retry_until_success(
            lambda: cluster.post(f"/api/v1/executions/{execution}/cancel", {"reason": "enough"})
        )
        assert (await cluster.ended(execution))["state"] == "CANCELLED"
    await cluster.kill(await cluster.leader())
    await cluster.leader()
    assert (await cluster.show(execution))["state"] == "CANCELLED"


async def test_the_next_of_a_key_waits_for_what_a_cancelled_one_has_sent(cluster: Cluster) -> None:
    name = cluster.name("late")
    with cluster.recorder.hold(f"{name}.0") as hold:
        first = await cluster.accepted("keyed", f"{name}.0", key="late")
        await hold.reached()
        second = await cluster.accepted("keyed", f"{name}.1", key="late")
        await retry_until_success(
            lambda: cluster.post(f"/api/v1/executions/{first}/cancel", {"reason": "enough"})
        )
        assert (await cluster.ended(first))["state"] == "CANCELLED"
        # Its slot is free, and so are all others: only the key keeps the second one from running.
        third = await cluster.accepted("keyed", f"{name}.2", key="another")
        await cluster.all_completed([third])
        why = await cluster.get(f"/api/v1/executions/{second}/why", fresh="true")
        (pending,) = [one for one in why.json()["answers"] if one["question"] == "pending"]
        assert pending["facts"]["reason"] == "key_held_by_straggler", pending
        assert cluster.recorder.count(f"{name}.1") == 0
    await cluster.all_completed([second])
    result = [each for each, _ in cluster.recorder.effects if each.startswith(f"{name}.")]
    assert result == [f"{name}.{number}" for number in (2, 0, 1)]


def is_terminal(shown: dict[str, object]) -> bool:
    return shown["state"] in {"COMPLETED", "FAILED", "CANCELLED"}
