"""Cluster-wide circuit breakers and rate limits delay calls and then send each once."""

import time
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = pytest.mark.asyncio(loop_scope="session")

KEYS = 4
EACH = 3


async def connection(cluster: Cluster, name: str) -> dict[str, Any]:
    return dict(await cluster.read(f"connections/test/{name}", fresh="true"))


async def test_work_waits_without_slots_for_a_target_that_is_down_and_is_then_sent_once(
    cluster: Cluster,
) -> None:
    name = cluster.name("fragile")
    await cluster.fragile.go_away()
    names = [
        (f"{name}.{key}.{number}", f"{name}.{key}") for number in range(EACH) for key in range(KEYS)
    ]
    executions = [
        await cluster.accepted("fragile", each, at=NODES[at % len(NODES)], key=key)
        for at, (each, key) in enumerate(names)
    ]

    async def waits_in_vain() -> dict[str, Any] | None:
        shown = await connection(cluster, "fragile")
        is_tried = shown["breaker"]["opened_times"] >= 3
        return shown if is_tried and shown["waiting"] == KEYS else None

    await poll_until(waits_in_vain, what="every first of its key to wait", within_s=120)
    # All at one moment, for now and then one of them is let through to try.
    listed = await cluster.get("/api/v1/executions", process="fragile", limit="500")
    shown = [one for one in listed.json()["items"] if one["id"] in executions[:KEYS]]
    assert {one["state"] for one in shown} <= {"WAITING", "PENDING", "ASSIGNED"}
    assert sum(one["state"] == "WAITING" for one in shown) >= KEYS - 1
    assert not cluster.fragile.counts(name)

    await cluster.fragile.come_back()
    await cluster.all_completed(executions, within_s=120)
    assert cluster.fragile.counts(name) == {each: 1 for each, _ in names}
    for key in range(KEYS):
        result = [one for one, _ in cluster.fragile.effects if one.startswith(f"{name}.{key}.")]
        assert result == [f"{name}.{key}.{number}" for number in range(EACH)]
    after = await connection(cluster, "fragile")
    assert (after["breaker_state"], after["waiting"]) == ("closed", 0)


async def test_a_breaker_goes_on_under_another_leader(cluster: Cluster) -> None:
    name = cluster.name("fragile")
    await cluster.fragile.go_away()
    executions = [await cluster.accepted("fragile", f"{name}.{n}", key=f"{n}") for n in range(4)]

    async def is_open() -> bool | None:
        return (await connection(cluster, "fragile"))["waiting"] >= 3 or None

    await poll_until(is_open, what="the breaker to open", within_s=120)
    await cluster.kill(await cluster.leader())
    await cluster.leader()
    await cluster.fragile.come_back()
    await cluster.all_completed(executions, within_s=120)
    assert set(cluster.fragile.counts(name).values()) == {1}


async def test_calls_beyond_the_rate_wait_and_all_are_made_once(cluster: Cluster) -> None:
    name = cluster.name("paced")
    begun = len(cluster.fragile.effects)
    names = [f"{name}.{number}" for number in range(20)]
    executions = await cluster.accepted_many("paced", names)
    await cluster.all_completed(executions, within_s=120)
    assert cluster.fragile.counts(name) == dict.fromkeys(names, 1)
    heard_at = cluster.fragile.effect_times[begun:]
    # On a very busy machine they come so slowly by themselves that none has to wait.
    is_slow = heard_at[-1] - heard_at[0] > len(names) / 4
    assert is_slow or (await connection(cluster, "paced"))["waited_ms"] > 0


async def test_a_target_hears_no_more_than_the_rate_through_a_change_of_leader(
    cluster: Cluster,
) -> None:
    name = cluster.name("paced")
    begun, began_s = len(cluster.fragile.effects), time.monotonic()
    names = [f"{name}.{number}" for number in range(40)]
    executions = [
        await cluster.accepted("paced", each, at=NODES[at % len(NODES)])
        for at, each in enumerate(names)
    ]

    async def is_half_way() -> bool | None:
        return len(cluster.fragile.effects) - begun >= len(names) // 2 or None

    await poll_until(is_half_way, what="half of the calls", within_s=120)
    await cluster.kill(await cluster.leader())
    await cluster.all_completed(executions, within_s=120)
    assert cluster.fragile.counts(name) == dict.fromkeys(names, 1)
    # Calls that come evenly, four in a second, need so long; a busy machine only makes it longer.
    # Not counted from the first one: were that late, all others would seem early.
    assert cluster.fragile.effect_times[-1] - began_s > (len(names) - 4) / 4 * 0.8
    await cluster.start_all()


async def test_no_more_calls_are_under_way_than_may_be_at_once(cluster: Cluster) -> None:
    name = cluster.name("narrow")
    names = [f"{name}.{number}" for number in range(6)]
    with cluster.fragile.hold(name) as held:
        executions = [
            await cluster.accepted("narrow", each, at=NODES[at % len(NODES)])
            for at, each in enumerate(names)
        ]
        await held.reached(2)

        async def others_wait() -> bool | None:
            return (await connection(cluster, "narrow"))["waiting"] == 4 or None

        await poll_until(others_wait, what="the others to wait without slots", within_s=120)
        assert len(held.waiting) == 2
        shown = await connection(cluster, "narrow")
        assert shown["at_once"] == {"limit": 2, "under_way": 2}
    await cluster.all_completed(executions, within_s=120)
    assert cluster.fragile.counts(name) == dict.fromkeys(names, 1)


async def test_a_paused_connection_is_held_through_a_change_of_leader(cluster: Cluster) -> None:
    """The connection `target` bounds nothing: workers ask for it only since a person says so."""
    name = cluster.name("once")
    names = [f"{name}.{number}" for number in range(5)]
    path = "/api/v1/connections/test/target"
    await retry_until_success(lambda: cluster.post(f"{path}/pause", {"reason": "it moves"}))
    try:
        await cluster.kill(await cluster.leader())
        await cluster.leader()
        await cluster.start_all()
        executions = await cluster.accepted_many("once", names)

        for execution in executions:
            await cluster.becomes(
                execution, lambda shown: shown["reason"] == "connection_paused", what="waits"
            )
        assert (await connection(cluster, "target"))["waiting"] >= len(names)
        assert cluster.recorder.counts(name) == {}
    finally:
        await retry_until_success(lambda: cluster.post(f"{path}/resume", {}))
    await cluster.all_completed(executions, within_s=120)
    assert cluster.recorder.counts(name) == dict.fromkeys(names, 1)


async def test_every_node_tells_whether_it_reaches_a_target(cluster: Cluster) -> None:
    async def tells(name: str, *told: str) -> None:
        """A worker that is not there yet, or has no time, is asked again."""
        seen: dict[str, tuple[str, ...]] = {}

        async def look() -> bool | None:
            nonlocal seen
            answer = await retry_until_success(
                lambda: cluster.post(f"/api/v1/connections/test/{name}/test", {})
            )
            items = answer.json()["items"]
            seen = {one["node"]: (one["result"], one["error_code"]) for one in items}
            return seen == dict.fromkeys(NODES, told) or None

        await wait_for(look, f"{told} of {name} by all nodes", 120, lambda: seen)

    await cluster.start_all()
    await tells("target", "ok", "")
    await cluster.fragile.go_away()
    try:
        await tells("fragile", "failed", "refused")
    finally:
        await cluster.fragile.come_back()
