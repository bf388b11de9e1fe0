"""Compensation runs once despite node failures, and a `repeat` delay survives a full restart."""

import pytest

from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")


async def test_an_effect_is_undone_once_although_all_nodes_and_then_its_owner_die(
    cluster: Cluster,
) -> None:
    name = cluster.name("undo")
    execution = await cluster.accepted("undoes", name)
    shown = await cluster.becomes(
        execution, lambda shown: shown["state"] == "WAITING", what="is WAITING"
    )
    assert (shown["reason"], cluster.recorder.counts(name)) == ("timer", {f"{name}-book": 1})
    await cluster.kill(*NODES)
    with cluster.recorder.hold(f"{name}-cancel", after_effect=True) as hold:
        await cluster.start_all()
        await hold.reached()
        await cluster.kill((await cluster.show(execution))["node"])
    assert (await cluster.ended(execution, within_s=120))["state"] == "COMPLETED"
    assert cluster.recorder.counts(name) == {f"{name}-book": 1, f"{name}-cancel": 1}
    rows = await cluster.timeline(execution)
    steps = [row["facts"].get("step") for row in rows if row["kind"] == "step"]
    assert steps[-1] == "trip"
    await cluster.conserved()


@pytest.mark.parametrize("step", ["book", "look"])
async def test_a_cancelled_execution_is_compensated_before_it_ends(
    cluster: Cluster, step: str
) -> None:
    name = cluster.name("undo")
    with cluster.recorder.hold(f"{name}-{step}") as hold:
        execution = await cluster.accepted("undoes", name)
        await hold.reached()
        body = {"reason": "no time"}
        await retry_until_success(
            lambda: cluster.post(f"/api/v1/executions/{execution}/cancel", body)
        )
    ended = await cluster.ended(execution)
    assert (ended["state"], ended["reason"]) == ("CANCELLED", "no time")
    assert cluster.recorder.counts(name) == {f"{name}-book": 1, f"{name}-cancel": 1}
    await cluster.conserved()
