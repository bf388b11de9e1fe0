"""Volatile executions give each caller one response despite failures, without using the log."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from molecule.model.errors import Unavailable
from tests.cluster import processes
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.members import drain, undrain_all, wait_until_draining
from tests.cluster.placement import caller, kill_caller

pytestmark = pytest.mark.asyncio(loop_scope="session")

_LOST = ("crash", "deadline_exceeded")

MANY = 200
AT_ONCE = 20
TRIES = 3


async def look(cluster: Cluster, name: str, at: str) -> dict[str, Any]:
    """Ask `looks` for one document and wait for the answer."""
    answer = await cluster.submit("looks", name, at=at, wait="60s")
    assert answer.status_code == 200, answer.text
    body: dict[str, Any] = answer.json()
    return body


async def test_volatile_executions_run_on_every_node_and_are_not_counted_as_accepted(
    cluster: Cluster,
) -> None:
    accepted = (await cluster.status(fresh="true"))["conservation"]["accepted"]
    for node in NODES:
        name = cluster.name("seen")
        answer = await cluster.submit("looks", name, at=node, wait="60s")
        body = answer.json()
        assert (answer.status_code, body["state"]) == (200, "COMPLETED"), answer.text
        assert body["durability"] == "volatile"
        assert "location" not in answer.headers
        assert body["documents"][0]["value"] == {"name": name}
    assert (await cluster.status(fresh="true"))["conservation"]["accepted"] == accepted
    await cluster.conserved()


async def test_the_log_does_not_grow_with_them(cluster: Cluster) -> None:
    follower = await cluster.follower()
    await cluster.submit("quick", cluster.name("first"), at=follower, wait="60s")
    # Not by the loop: its time stands still while this process gets no processor, and nodes go on.
    began_s = time.monotonic()
    begun = (await cluster.status(fresh="true"))["index"]

    async def ask() -> None:
        for _ in range(MANY // AT_ONCE):
            answer = await cluster.submit("quick", cluster.name("quick"), at=follower, wait="60s")
            assert answer.json()["state"] == "COMPLETED", answer.text

    # Beside each other, so that there are many for each second, however slow the machine is.
    async with asyncio.TaskGroup() as group:
        for _ in range(AT_ONCE):
            group.create_task(ask())
    grown = (await cluster.status(fresh="true"))["index"] - begun
    took_s = time.monotonic() - began_s
    # Records of the sample: one entry a second and node at most, whatever is asked of them.
    assert grown <= len(NODES) * (took_s + 2), f"{grown} entries in {took_s} s"


async def test_a_sampled_execution_is_in_the_history_of_every_node_and_outlives_its_node(
    cluster: Cluster,
) -> None:
    node = await cluster.follower()
    # What failed is always of the sample.
    name = cluster.name("late")

    async def late() -> dict[str, Any] | None:
        answer = await cluster.submit("looks", f"{name}.{cluster.name('')}", at=node, wait="1s")
        # On a busy machine its time may be over before anybody takes it: that is refused.
        return answer.json() if answer.is_success else None

    with cluster.recorder.hold(name):
        result = await poll_until(late, what="one that runs out of time", within_s=120)
    assert (result["state"], result["error"]["code"]) == ("FAILED", "deadline_exceeded"), result
    execution = str(result["execution"])
    other = next(each for each in NODES if each != node)

    async def recorded() -> dict[str, object] | None:
        found = await cluster.get(f"/api/v1/executions/{execution}", at=other)
        return dict(found.json()) if found.is_success else None

    shown = await poll_until(recorded, what=f"the record of {execution}", within_s=120)
    assert (shown["durability"], shown["state"]) == ("volatile", "FAILED")
    await cluster.kill(node)
    assert (await cluster.show(execution, at=other)) == shown
    kinds = [row["kind"] for row in await cluster.timeline(execution, at=other)]
    assert kinds[-1] == "ended"
    await cluster.start(node)
    assert (await cluster.show(execution, at=node)) == shown


async def test_a_worker_dies_in_the_middle_and_the_caller_gets_its_one_answer(
    cluster: Cluster,
) -> None:
    node, name = await cluster.follower(), cluster.name("worker")
    with cluster.recorder.hold(name) as hold:
        asked = asyncio.create_task(look(cluster, name, node))
        await hold.reached()
        kill_caller(cluster, hold)
        await poll_until(_seen(hold.waiting, 2), what="the second try", within_s=120)
    result = await asked
    assert result["state"] == "COMPLETED"
    assert [document["value"] for document in result["documents"]] == [{"name": name}]


async def test_the_node_that_runs_it_dies_and_the_caller_gets_its_one_answer(
    cluster: Cluster,
) -> None:
    node, name = await cluster.follower(), cluster.name("node")
    await drain(cluster, node)
    await wait_until_draining(cluster, node)
    try:
        with cluster.recorder.hold(name) as hold:
            asked = asyncio.create_task(look(cluster, name, node))
            await hold.reached()
            ran, _ = caller(cluster, hold)
            assert ran != node
            await cluster.kill(ran)
            await poll_until(_seen(hold.waiting, 2), what="the second try", within_s=120)
        assert (await asked)["state"] == "COMPLETED"
    finally:
        await cluster.start_all()
        await undrain_all(cluster)


async def test_a_volatile_execution_that_kills_every_worker_fails_after_a_few_tries(
    cluster: Cluster,
) -> None:
    node, name = await cluster.follower(), cluster.name("poison")
    with cluster.recorder.hold(name) as hold:
        asked = asyncio.create_task(look(cluster, name, node))
        for tries in range(1, TRIES + 1):
            await poll_until(_seen(hold.waiting, tries), what=f"try {tries}", within_s=120)
            kill_caller(cluster, hold)
        result = await asked
    assert (result["state"], result["error"]["code"]) == ("FAILED", "crash"), result
    assert len(hold.waiting) == TRIES


async def test_the_caller_of_a_listener_is_answered_before_the_end_and_never_twice(
    cluster: Cluster,
) -> None:
    node, name = await cluster.follower(), cluster.name("asked")
    with cluster.recorder.hold(name) as hold:
        answer = await cluster.post(f"/in/test/asked/{name}", None, at=node, key=name)
        assert (answer.status_code, answer.json()) == (202, {"at": name}), answer.text
        await hold.reached()
        kill_caller(cluster, hold)
        execution = answer.headers["molecule-execution"]

        async def recorded() -> dict[str, object] | None:
            found = await cluster.get(f"/api/v1/executions/{execution}")
            return dict(found.json()) if found.is_success else None

        shown = await poll_until(recorded, what=f"the record of {execution}", within_s=120)
    # It was told already, so it is not tried again.
    assert (shown["state"], shown["error_code"], shown["attempts"]) == ("FAILED", "lost", 1)
    assert len(hold.waiting) == 1


async def test_a_node_that_is_cut_off_runs_none_after_its_lease(cluster: Cluster) -> None:
    node = await cluster.follower()
    other = next(each for each in NODES if each != node)
    cluster.isolate(node)

    async def refused() -> bool | None:
        answer = await cluster.submit("quick", cluster.name("cut"), at=node, wait="1s")
        body = answer.json()
        if answer.status_code == 200:
            # The last one may lose its worker with the lease, and nobody else can be asked.
            lost = body["state"] == "FAILED" and body["error"]["code"] in _LOST
            assert body["state"] == "COMPLETED" or lost, body["error"]
            return None
        if body["code"] == Unavailable.code:
            return None  # its time was over before anybody took it
        assert (answer.status_code, body["code"]) == (503, "no_leader"), answer.text
        assert answer.headers["retry-after"]
        return True

    await poll_until(refused, what=f"{node} to refuse", within_s=120)
    answer = await cluster.submit("quick", cluster.name("majority"), at=other, wait="60s")
    assert answer.json()["state"] == "COMPLETED", answer.text
    cluster.heal()
    await cluster.start_all()
    answer = await cluster.submit("quick", cluster.name("healed"), at=node, wait="60s")
    assert answer.json()["state"] == "COMPLETED", answer.text


async def test_a_volatile_submission_without_wait_and_a_volatile_process_that_writes_are_refused(
    cluster: Cluster,
) -> None:
    answer = await cluster.submit("quick", cluster.name("alone"))
    assert (answer.status_code, answer.json()["code"]) == (400, "invalid_input"), answer.text
    assert "wait" in answer.json()["detail"]
    files = processes.repository(target=cluster.recorder.url, inbox=cluster.inbox)
    files["processes/once.yaml"] = files["processes/once.yaml"].replace(
        "steps:", "options: {durability: volatile}\nsteps:", 1
    )
    answer = await cluster.post("/api/v1/apply", {"files": files}, environment="test")
    assert (answer.status_code, answer.json()["code"]) == (422, "invalid_process"), answer.text
    assert "step tell (http.request): steps must be read-only" in answer.text
    assert "this step has effect once" in answer.text


def _seen(waiting: list[str], count: int) -> Callable[[], Awaitable[bool | None]]:
    async def enough() -> bool | None:
        return True if len(waiting) >= count else None

    return enough
