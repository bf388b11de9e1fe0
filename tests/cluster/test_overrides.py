"""Operator overrides on real nodes: maintenance, bulk actions, triggers and the audit log."""

from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster import processes
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

RUNNING = 6
MANY = 120


async def pull(cluster: Cluster, path: str, **body: Any) -> dict[str, Any]:
    """Move a lever, through an election if need be."""
    answer = await retry_until_success(lambda: cluster.post(f"/api/v1/{path}", body))
    assert answer.is_success, answer.text
    result: dict[str, Any] = answer.json()
    return result


async def states(cluster: Cluster, process: str, state: str) -> int:
    """How many executions of a process are in these states."""
    asked = {"process": process, "state": state, "limit": "500", "fresh": "true"}
    answer = await retry_until_success(lambda: cluster.get("/api/v1/executions", **asked))
    return len(answer.json()["items"])


async def test_an_incident_with_its_leader_killed_in_the_middle(cluster: Cluster) -> None:
    # What other tests have left to be done would be counted, too.
    await cluster.quiet("patient")
    await cluster.quiet("nothing")
    name = cluster.name("frozen")
    with cluster.recorder.hold(f"{name}.") as hold:
        names = [f"{name}.{number}" for number in range(RUNNING)]
        executions = await cluster.accepted_many("patient", names)
        await hold.reached(RUNNING)
        await pull(cluster, "processes/patient/freeze", reason="wrong prices")

    async def all_stand() -> bool | None:
        return (await states(cluster, "patient", "PENDING")) == RUNNING or None

    await poll_until(all_stand, what="all to be given back", within_s=120)
    begun = sum(cluster.recorder.counts(name).values())
    assert RUNNING <= begun < 10 * RUNNING, "they stopped before their ends"

    # Nothing of `nothing` starts, so that there are many to be cancelled.
    await pull(cluster, "processes/nothing/pause")
    await cluster.accepted_many("nothing", [cluster.name("many") for _ in range(MANY)])
    asked = {"action": "cancel", "filter": {"process": "nothing"}, "reason": "sent twice"}
    planned = await pull(cluster, "bulk-actions", **asked, plan=True)
    assert planned["items"] == MANY
    await pull(cluster, "bulk-actions", **asked, rate="40/s", id="b1")
    await cluster.kill(await cluster.leader())

    async def is_done() -> dict[str, Any] | None:
        answer = await retry_until_success(
            lambda: cluster.get("/api/v1/bulk-actions/b1", fresh="true")
        )
        result: dict[str, Any] = answer.json()
        return result if result["state"] == "done" else None

    result = await poll_until(is_done, what="the next leader to end the action", within_s=120)
    assert (result["done"], result["refused"]) == (MANY, 0)
    assert await states(cluster, "nothing", "PENDING") == 0
    assert sum(cluster.recorder.counts(name).values()) == begun, "frozen under any leader"

    await pull(cluster, "processes/nothing/resume")
    await pull(cluster, "processes/patient/resume")
    await cluster.all_completed(executions, within_s=120)
    assert set(cluster.recorder.counts(name).values()) == {1}
    await cluster.start_all()

    page = await cluster.read("cluster/changes", fresh="true", limit="100")
    told_of = {(line["subject"], line["text"], line["reason"]) for line in page["items"]}
    assert ("process test/patient", "frozen", "wrong prices") in told_of
    assert ("b1", f"cancel {MANY}: process=nothing", "sent twice") in told_of
    assert any(line["kind"] == "leader" for line in page["items"])
    await cluster.conserved()


async def test_a_schedule_fires_by_hand_and_a_closed_cluster_says_until_when(
    cluster: Cluster,
) -> None:
    url = cluster.recorder.url
    off, on = (processes.ticking("fired", target=url, is_on=on) for on in (False, True))
    await cluster.deployed(on, "fired")
    try:
        await pull(cluster, "triggers/fired/ticks/fire", reason="once more")

        async def fired() -> bool | None:
            page = await cluster.read("executions", process="ticks", limit="100")
            keys = [one["idempotency_key"] for one in page["items"]]
            return any("/by-hand/" in key for key in keys) or None

        await poll_until(fired, what="the execution that was asked for", within_s=120)

        async def has_next_time() -> bool | None:
            return (await cluster.read("triggers/fired/ticks"))["next_at_ms"] > 0 or None

        await poll_until(has_next_time, what="the schedule's next time", within_s=120)
        result = await pull(cluster, "triggers/fired/ticks/pause")
        assert result["state"] == "paused"
        assert result["schedule"].startswith(("every ", "cron "))

        closing = {"mode": "refuse", "for_ms": 600_000, "reason": "new switches"}
        await pull(cluster, "cluster/maintenance", **closing)
        refused = await cluster.submit("nothing", cluster.name("closed"), at="n1")
        assert (refused.status_code, refused.json()["code"]) == (503, "maintenance")
        assert int(refused.headers["retry-after"]) > 500
        assert "new switches" in str((await cluster.get("/readyz", at="n1")).json()["reasons"])
    finally:
        await pull(cluster, "cluster/maintenance", mode="off")
        await pull(cluster, "triggers/fired/ticks/resume")
        await cluster.deployed(off, "fired")
    await cluster.accepted("nothing", cluster.name("open"))
    await cluster.quiet("ticks")
