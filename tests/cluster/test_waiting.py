"""What waits, is queued or runs outlives the death of all nodes, which die once for all of it.

Timers, signals, time-outs, decisions, queues, lists and effects under way.
"""

import asyncio
import time
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any

import pytest
import pytest_asyncio

from tests.cluster.cluster import NODES, Cluster
from tests.cluster.environments import deciding, queued
from tests.cluster.members import restore_health
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = pytest.mark.asyncio(loop_scope="session")

SOON_S = 25
"""Long enough for all nodes to be killed and started again before the wait is over."""


def after(seconds: float) -> int:
    """An instant in milliseconds."""
    return int((time.time() + seconds) * 1_000)


async def told(cluster: Cluster, execution: str, value: object, *, key: str) -> dict[str, object]:
    answer = await retry_until_success(
        lambda: cluster.post(f"/api/v1/executions/{execution}/signals/approved", value, key=key)
    )
    told: dict[str, object] = answer.json()
    return told


@dataclass(frozen=True)
class Outlived:
    """What waited when all nodes were killed: executions, and the names that they tell."""

    timer: str
    timer_name: str
    due_ms: int
    signal: str
    signal_name: str
    early: str
    early_name: str
    late: str
    asks: str
    asks_name: str
    done: str
    held: str
    once_name: str
    """The name of both begins so."""
    queued: tuple[str, ...]
    gathered: str


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def outlived(shared: Cluster) -> Outlived:
    """All nodes die once, for every kind of work, and are started again."""
    cluster = shared
    await restore_health(cluster)
    await cluster.deployed(queued(target=cluster.recorder.url), "queued")
    await cluster.deployed(deciding(target=cluster.recorder.url), "deciding")
    once, gathered, asks_name = map(cluster.name, ("killed", "gathered", "decided"))
    done = await cluster.accepted("once", f"{once}.done")
    first = await cluster.accepted("gathers", f"{gathered}-a", of=gathered)
    await cluster.all_completed([done, first])
    asks = await cluster.accepted("decides", asks_name)
    await waiting(cluster, asks)

    timer_name, signal_name, early_name = map(cluster.name, ("timer", "signal", "early"))
    signal = await cluster.accepted("awaits", signal_name)
    await waiting(cluster, signal)
    late = await cluster.accepted("late", cluster.name("late"))
    due_ms = after(SOON_S)
    timer = await cluster.accepted("waits", timer_name, due=due_ms)
    await waiting(cluster, late)
    shown = await waiting(cluster, timer)
    assert (shown["reason"], shown["wait_until_ms"]) == ("timer", due_ms)
    await nothing_is_held(cluster)

    put = cluster.name("queued")
    names = tuple(f"{put}-{number}" for number in range(20))
    prefixes = (f"{early_name}-before", f"{once}.held", f"{put}-")
    with ExitStack() as stack:
        holds = [stack.enter_context(cluster.recorder.hold(prefix)) for prefix in prefixes]
        await cluster.accepted("hands", put, names=names)
        held = await cluster.accepted("once", f"{once}.held")
        early = await cluster.accepted("awaits", early_name)
        for hold in holds:
            await hold.reached()
        await told(cluster, early, {"by": "ann"}, key=f"{early_name}.k")
        await cluster.kill(*NODES)
    await cluster.start_all()
    return Outlived(
        timer=timer,
        timer_name=timer_name,
        due_ms=due_ms,
        signal=signal,
        signal_name=signal_name,
        early=early,
        early_name=early_name,
        late=late,
        asks=asks,
        asks_name=asks_name,
        done=done,
        held=held,
        once_name=once,
        queued=names,
        gathered=gathered,
    )


async def nothing_is_held(cluster: Cluster) -> None:
    """What waits has no slot; what other tests have left may still be done."""
    held: dict[str, int] = {}

    async def look() -> bool | None:
        nonlocal held
        nodes = (await cluster.read("nodes", fresh="true"))["items"]
        held = {node["id"]: node["held"] for node in nodes}
        return not any(held.values()) or None

    await wait_for(look, "nodes without work", 120, lambda: held)


async def waiting(cluster: Cluster, execution: str) -> dict[str, Any]:
    return await cluster.becomes(
        execution, lambda shown: shown["state"] == "WAITING", what="is WAITING"
    )


async def test_a_timer_survives_the_death_of_all_nodes_and_nothing_is_repeated(
    cluster: Cluster, outlived: Outlived
) -> None:
    name, execution = outlived.timer_name, outlived.timer
    ended = await cluster.ended(execution)
    assert ended["state"] == "COMPLETED"
    assert cluster.recorder.counts(name) == {f"{name}-before": 1, f"{name}-behind": 1}
    rows = await cluster.timeline(execution)
    released = next(row for row in rows if row["facts"].get("reason") == "wait_over")
    assert outlived.due_ms <= released["at_ms"] <= ended["changed_at_ms"]
    await cluster.conserved()


async def test_a_signal_that_came_early_survives_the_death_of_all_nodes(
    cluster: Cluster, outlived: Outlived
) -> None:
    name, execution = outlived.early_name, outlived.early
    assert (await cluster.ended(execution))["state"] == "COMPLETED"
    assert cluster.recorder.counts(name) == {f"{name}-before": 1, f"{name}-behind": 1}
    again = await told(cluster, execution, {"by": "ann"}, key=f"{name}.k")
    assert again["repeated_key"] is True


async def test_a_signal_ends_a_wait_that_was_there_before_all_nodes_died(
    cluster: Cluster, outlived: Outlived
) -> None:
    name, execution = outlived.signal_name, outlived.signal
    shown = await cluster.show(execution)
    assert (shown["state"], shown["reason"]) == ("WAITING", "signal")
    callback = shown["awaited"][0]["callback"]
    await retry_until_success(lambda: cluster.post(callback, {"by": "bob"}, key=f"{name}.k"))
    assert (await cluster.ended(execution))["state"] == "COMPLETED"
    assert cluster.recorder.counts(name) == {f"{name}-before": 1, f"{name}-behind": 1}
    refused = await cluster.post(callback, {"by": "eve"}, key=f"{name}.other")
    assert (refused.status_code, refused.json()["code"]) == (409, "wrong_state")


async def test_a_time_out_counts_while_it_waits_and_all_nodes_are_dead(
    cluster: Cluster, outlived: Outlived
) -> None:
    ended = await cluster.ended(outlived.late, within_s=120)
    assert (ended["state"], ended["error_code"]) == ("FAILED", "timeout")
    assert ended["changed_at_ms"] >= ended["deadline_at_ms"]


async def test_all_nodes_killed_at_once_forget_nothing(
    cluster: Cluster, outlived: Outlived
) -> None:
    name = outlived.once_name
    await cluster.all_completed([outlived.held])
    assert (await cluster.show(outlived.done))["state"] == "COMPLETED"
    assert cluster.recorder.counts(name) == {f"{name}.done": 1, f"{name}.held": 1}
    again = await cluster.submit("once", f"{name}.done")
    assert again.json()["execution"] == outlived.done


async def test_queued_items_are_processed_once_although_all_nodes_die(
    cluster: Cluster, outlived: Outlived
) -> None:
    names = outlived.queued

    def counts() -> dict[str, int]:
        return {name: cluster.recorder.count(name) for name in names}

    async def look() -> bool | None:
        return all(counts().values()) or None

    await wait_for(look, "all of them", 120, counts)
    await cluster.quiet("takes")
    assert counts() == dict.fromkeys(names, 1)


async def test_a_list_outlives_the_executions_that_brought_it_and_all_nodes(
    cluster: Cluster, outlived: Outlived
) -> None:
    name = outlived.gathered
    second = await cluster.accepted("gathers", f"{name}-b", of=name)
    assert (await cluster.ended(second))["state"] == "COMPLETED"
    await cluster.quiet("gathers")
    listed = (await cluster.read("executions", process="gathers", fresh="true"))["items"]
    (begun,) = [one for one in listed if one["actor"] == "collect:gather"]
    whole = {"name": name, "n": 2, "names": [f"{name}-a", f"{name}-b"]}
    result = await cluster.read(f"executions/{begun['id']}/result")
    assert [document["value"] for document in result["documents"]] == [whole]


async def test_a_decision_and_what_it_starts_survive_the_death_of_all_nodes(
    cluster: Cluster, outlived: Outlived
) -> None:
    execution, name = outlived.asks, outlived.asks_name
    (asked,) = (await cluster.read("approvals", process="decides", fresh="true"))["items"]
    assert (asked["execution"], asked["show"]) == (execution, {"asks": name})
    path = f"/api/v1/approvals/{asked['id']}/decision"
    with cluster.recorder.hold(name) as hold:
        await retry_until_success(
            lambda: cluster.post(path, {"choice": "approve", "comment": "fine"})
        )
        await hold.reached()
        waiting = await cluster.becomes(
            execution, lambda shown: shown["reason"] == "dispatched", what="waits for the other"
        )
        await cluster.kill(*NODES)
    await cluster.start_all()

    assert (await cluster.ended(execution))["state"] == "COMPLETED"
    (started,) = waiting["waits_for"]
    assert (await cluster.show(started))["state"] == "COMPLETED"
    assert cluster.recorder.counts(name) == {name: 1}
    other = await cluster.post(path, {"choice": "reject"})
    assert (other.status_code, other.json()["code"]) == (409, "decided")
    lines = await cluster.timeline(execution)
    (line,) = [row["facts"] for row in lines if row["kind"] == "decided"]
    assert (line["choice"], line["comment"], line["actor"]) == ("approve", "fine", "token:admin")
    await cluster.conserved()


async def test_the_leaders_death_ends_no_wait_and_loses_no_signal(cluster: Cluster) -> None:
    name = cluster.name("leader")
    executions = [await cluster.accepted("awaits", f"{name}.{n}") for n in range(5)]
    for execution in executions:
        await waiting(cluster, execution)
    leader = await cluster.leader()
    await cluster.kill(leader)
    other = next(node for node in NODES if node != leader)
    await cluster.leader(other_than=leader, at=other)
    async with asyncio.TaskGroup() as group:
        for number, execution in enumerate(executions):
            group.create_task(told(cluster, execution, number, key=f"{name}.{number}"))
    await cluster.all_completed(executions)
    assert set(cluster.recorder.counts(name).values()) == {1}
