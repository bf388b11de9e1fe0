"""Executions that crash real workers: crash budgets, quarantine and operator actions."""

import json
import os
import signal
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from tests.cluster import misbehaving_step
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.placement import caller
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

_HEAD = "molecule: 2\nprocess: {name}\nowner: tests@example.com\ntrigger: {{type: manual}}\n"
_FILES = {
    "processes/trouble.yaml": _HEAD.format(name="trouble")
    + "steps: [{id: work, type: test.trouble}]\n",
    "processes/careful.yaml": _HEAD.format(name="careful")
    + "options: {isolation: process, crash_budget: 1}\nsteps: [{id: work, type: test.trouble}]\n",
    "environments/poison.yaml": json.dumps({"environment": "poison"}),
}
_MEMORY_MAX = 250 * 1024 * 1024
INNOCENT = 100


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def troubled(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Cluster]:
    """A cluster whose workers have the step that makes trouble, and little memory."""
    folder = tmp_path_factory.mktemp("poison")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", misbehaving_step.install(folder / "extension"))
        patch.setenv("MOLECULE_LIMITS__WORKER_MEMORY_BYTES_MAX", str(_MEMORY_MAX))
        patch.setenv("MOLECULE_LIMITS__OWN_WORKER_MEMORY_BYTES_MAX", str(_MEMORY_MAX))
        patch.setenv("MOLECULE_LIMITS__WORKER_IDLE_MS_MAX", "1000")
        async with Cluster(folder) as cluster:
            await cluster.deployed(_FILES, "poison")
            yield cluster


async def said(cluster: Cluster, process: str, name: str, **fields: Any) -> str:
    return await cluster.accepted(process, cluster.name(name), **fields)


async def test_a_poison_execution_is_quarantined_while_the_others_complete(
    troubled: Cluster,
) -> None:
    cluster = troubled
    name = cluster.name("innocent")
    poison = await said(cluster, "trouble", "poison", do="die")
    innocent = await cluster.accepted_many(
        "trouble", [f"{name}.{number}" for number in range(INNOCENT)]
    )
    ended = await cluster.ended(poison, within_s=120)
    assert (ended["state"], ended["crashes"]) == ("QUARANTINED", 3)
    assert (ended["last_death"]["step"], ended["last_death"]["alone"]) == ("work", True)
    assert "SIGSEGV" in ended["last_death"]["evidence"]
    assert ended["input_size_bytes"] > 0
    await cluster.all_completed(innocent, within_s=120)
    await cluster.conserved()


async def test_quarantined_is_released_and_tried_again_and_given_up_by_people(
    troubled: Cluster,
) -> None:
    cluster = troubled
    poison = await said(cluster, "careful", "poison", do="die")
    assert (await cluster.ended(poison))["state"] == "QUARANTINED"
    await retry_until_success(
        lambda: cluster.post(f"/api/v1/executions/{poison}/release", {"reason": "again"})
    )
    await cluster.becomes(poison, lambda shown: shown["attempts"] >= 2, what="runs a second time")
    assert (await cluster.ended(poison))["state"] == "QUARANTINED"
    early = await cluster.post(f"/api/v1/executions/{poison}/retry", {})
    assert (early.status_code, early.json()["code"]) == (409, "wrong_state")
    failed = await cluster.post(f"/api/v1/executions/{poison}/fail", {})
    assert failed.json()["state"] == "FAILED"
    again = await cluster.post(f"/api/v1/executions/{poison}/retry", {})
    assert again.status_code == 202, again.text
    other = await cluster.show(again.json()["execution"])
    assert other["origin"] == poison
    await cluster.ended(other["id"])
    assert (await cluster.show(poison))["state"] == "FAILED"


@pytest.mark.parametrize("process", ["trouble", "careful"])
async def test_a_worker_that_eats_memory_is_killed_and_the_cause_is_told(
    troubled: Cluster, process: str
) -> None:
    cluster = troubled
    glutton = await said(cluster, process, "glutton", do="eat")
    ended = await cluster.ended(glutton, within_s=120)
    assert ended["state"] == "QUARANTINED", ended
    assert ended["last_death"]["cause"] == "memory", ended
    assert ended["last_death"]["memory_bytes"] > 100 * 1024 * 1024


async def test_a_worker_of_its_own_ends_with_its_execution(troubled: Cluster) -> None:
    cluster = troubled
    execution = await said(cluster, "careful", "quiet")
    ended = await cluster.ended(execution)
    assert ended["state"] == "COMPLETED"
    await shared_only(cluster, ended["node"])


async def test_cancel_ends_a_worker_of_its_own_whatever_it_is_busy_with(
    troubled: Cluster,
) -> None:
    cluster = troubled
    # Not every node has a shared worker: those start when there is something for them.
    before = {node: {each.pid for each in cluster.members(node, "worker")} for node in NODES}
    execution = await said(cluster, "careful", "busy", do="sleep", seconds=60)
    held = await cluster.becomes(
        execution, lambda shown: shown["state"] == "ASSIGNED", what="is assigned"
    )

    async def has_its_own() -> bool | None:
        found = {each.pid for each in cluster.members(held["node"], "worker")}
        return bool(found - before[held["node"]]) or None

    await poll_until(has_its_own, what="a worker of its own", within_s=120)
    answer = await cluster.post(f"/api/v1/executions/{execution}/cancel", {})
    assert answer.json()["state"] == "CANCELLED"
    await shared_only(cluster, held["node"])
    again = await cluster.show(execution)
    assert (again["state"], again["crashes"]) == ("CANCELLED", 0)


async def test_sigterm_to_a_worker_does_not_count_as_a_crash(troubled: Cluster) -> None:
    cluster = troubled
    name = cluster.name("stopped")
    with cluster.recorder.hold(name) as hold:
        execution = await cluster.accepted("reads", name)
        await hold.reached()
        _, pid = caller(cluster, hold)
        os.kill(pid, signal.SIGTERM)
        await cluster.becomes(
            execution, lambda shown: shown["attempts"] >= 2, what="is assigned a second time"
        )
    ended = await cluster.ended(execution)
    assert (ended["state"], ended["crashes"], ended["runs_alone"]) == ("COMPLETED", 0, False)


async def test_ten_node_deaths_under_one_execution_do_not_count_as_crashes(
    troubled: Cluster,
) -> None:
    cluster = troubled
    name = cluster.name("long")
    with cluster.recorder.hold(name) as hold:
        execution = await cluster.accepted("reads", name)
        await hold.reached()
        attempts = 0
        for _ in range(10):
            held = await runs(cluster, execution, attempts + 1)
            attempts = held["attempts"]
            await cluster.kill_role(held["node"], "node")
        await cluster.becomes(
            execution, lambda shown: shown["attempts"] >= 11, what="runs for the 11th time"
        )
        moves = await moved(cluster, execution, 10)
        # Ten deaths moved it ten times: nobody was given up who was not killed. With fewer
        # processors than nodes one may be silent for so long that it is.
        assert len(moves) == 10 or (os.cpu_count() or 1) < len(NODES), "\n".join(moves)
    ended = await cluster.ended(execution, within_s=120)
    assert (ended["state"], ended["crashes"], ended["runs_alone"]) == ("COMPLETED", 0, False)


async def runs(cluster: Cluster, execution: str, attempt: int) -> dict[str, Any]:
    """Wait until an execution is assigned for so many times, or more where processors are few."""
    return await cluster.becomes(
        execution,
        lambda shown: bool(shown["attempts"] >= attempt and shown["state"] == "ASSIGNED"),
        what=f"runs for the {attempt}th time",
    )


async def moved(cluster: Cluster, execution: str, times: int) -> list[str]:
    """Wait until the timeline, which any node tells by its own copy, has so many moves."""

    async def look() -> list[str] | None:
        rows = await cluster.timeline(execution)
        found = [f"{row['node']} {row['facts']}" for row in rows if row["kind"] == "pending"]
        return found if len(found) >= times else None

    return await poll_until(look, what=f"{times} moves in the timeline", within_s=120)


async def shared_only(cluster: Cluster, node: str) -> None:
    """Wait until a node has no more workers than those it shares."""

    async def look() -> bool | None:
        return len(cluster.members(node, "worker")) <= 1 or None

    await poll_until(look, what=f"{node} has shared workers only", within_s=120)


async def test_a_step_that_holds_the_interpreter_interrupts_nothing(troubled: Cluster) -> None:
    blocking = await said(troubled, "trouble", "blocking", do="hold", seconds=10)
    name = troubled.name("beside")
    others = await troubled.accepted_many("trouble", [f"{name}.{number}" for number in range(12)])
    for execution in (blocking, *others):
        ended = await troubled.ended(execution, within_s=120)
        assert (ended["state"], ended["attempts"]) == ("COMPLETED", 1)
