"""A distributed `foreach` runs on several nodes, and only a dead node's iterations move."""

import json
from contextlib import ExitStack
from textwrap import indent
from typing import Any

import pytest
import pytest_asyncio

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success
from tests.cluster.processes import ONCE

pytestmark = pytest.mark.asyncio(loop_scope="session")

ROUNDS = 6
SPREAD = """molecule: 2
process: spread
options: {concurrency: {by: name, limit: 1}}
steps:
  - {id: cut, type: split, path: "[1..6].{'name': $$.name & '-' & $}"}
  - id: each
    type: foreach
    concurrency: 6
    spread: true
    steps:
"""
"""What the process `once` does, for each of six documents and on whatever nodes."""


@pytest_asyncio.fixture(loop_scope="session")
async def spread(cluster: Cluster) -> Cluster:
    """The cluster, with that process."""
    connections = {"target": {"base_url": cluster.recorder.url}}
    files = {
        "processes/spread.yaml": SPREAD + indent(ONCE.partition("steps:\n")[2], "    "),
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/spread.yaml": json.dumps(
            {"environment": "spread", "connections": connections}
        ),
    }
    await cluster.deployed(files, "spread")
    return cluster


async def parts_of(cluster: Cluster, execution: str) -> dict[str, dict[str, Any]]:
    answer = await retry_until_success(
        lambda: cluster.get("/api/v1/executions", part_of=execution, fresh="true")
    )
    return {shown["id"]: shown for shown in answer.json()["items"]}


async def test_a_node_dies_with_some_rounds_and_each_effect_happens_once(spread: Cluster) -> None:
    cluster = spread
    leader, nodes = await cluster.leader(), set[str]()
    with ExitStack() as held:
        # Not always on all three: one that was silent for a moment gets nothing new.
        while len(nodes) < 2:
            name = cluster.name("spread")
            hold = held.enter_context(cluster.recorder.hold(f"{name}-"))
            execution = await cluster.accepted("spread", name)
            await hold.reached(ROUNDS)
            shown = await cluster.becomes(
                execution, lambda shown: shown["state"] == "WAITING", what="waits without a slot"
            )
            assert shown["reason"] == "dispatched"
            before = await parts_of(cluster, execution)
            assert len(before) == ROUNDS
            nodes = {part["node"] for part in before.values()}
        lost = next(node for node in sorted(nodes) if node != leader)
        await cluster.kill(lost)
        for part, was in before.items():
            if was["node"] == lost:
                await cluster.leaves(part, lost)

    assert (await cluster.ended(execution, within_s=120))["state"] == "COMPLETED"
    effects = {f"{name}-{number}": 1 for number in range(1, ROUNDS + 1)}
    assert cluster.recorder.counts(f"{name}-") == effects
    after = await parts_of(cluster, execution)
    assert {part["state"] for part in after.values()} == {"COMPLETED"}
    moved = {part for part, was in before.items() if after[part]["attempts"] > was["attempts"]}
    assert moved >= {part for part, was in before.items() if was["node"] == lost}
    rows = await cluster.timeline(execution)
    ended = {row["facts"]["execution"]: row["facts"] for row in rows if row["kind"] == "part_ended"}
    assert {part: facts["node"] for part, facts in ended.items()} == {
        part: shown["node"] for part, shown in after.items()
    }
    await cluster.conserved()


async def test_a_cancel_ends_every_part(spread: Cluster) -> None:
    cluster = spread
    name = cluster.name("cancelled")
    with cluster.recorder.hold(name) as hold:
        execution = await cluster.accepted("spread", name)
        await hold.reached(ROUNDS)
        await retry_until_success(
            lambda: cluster.post(f"/api/v1/executions/{execution}/cancel", {"reason": "enough"})
        )
        parts = await parts_of(cluster, execution)
        assert [part["state"] for part in parts.values()] == ["CANCELLED"] * ROUNDS
        listed = (await cluster.read("executions", process="spread"))["items"]
        assert not {shown["id"] for shown in listed} & set(parts)
    await cluster.conserved()
