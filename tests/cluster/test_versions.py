"""Promotion and rollback on real nodes. A running execution keeps its version."""

from typing import Any

import pytest

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

GREETS = """\
molecule: 2
process: greets
owner: tests@example.com
steps:
  - {id: go, type: await, signal: go, output: keep}
  - {id: greet, type: map, to: {greeting: '"WORD"'}}
"""


async def greeting(cluster: Cluster, execution: str) -> str:
    """What it ends with, once it is told to go on."""
    await cluster.becomes(execution, lambda shown: shown["state"] == "WAITING", what="is WAITING")
    await retry_until_success(
        lambda: cluster.post(f"/api/v1/executions/{execution}/signals/go", {}, key=execution)
    )
    assert (await cluster.ended(execution))["state"] == "COMPLETED"
    result = await cluster.read(f"executions/{execution}/result")
    return str(result["documents"][0]["value"]["greeting"])


async def begun(cluster: Cluster, name: str) -> str:
    body = {"process": "greets", "environment": "here", "input": {}}
    answer = await retry_until_success(lambda: cluster.post("/api/v1/executions", body, key=name))
    return str(answer.json()["execution"])


async def moved(cluster: Cluster, verb: str, **fields: str) -> Any:
    body = {"environment": "here", **fields}
    answer = await retry_until_success(
        lambda: cluster.post(f"/api/v1/processes/greets/{verb}", body)
    )
    return answer.json()


async def test_an_execution_keeps_its_version_through_promotion_rollback_and_leader_loss(
    cluster: Cluster,
) -> None:
    for place, word in (("here", "one"), ("there", "two")):
        files = {
            "processes/greets.yaml": GREETS.replace("WORD", word),
            f"environments/{place}.yaml": f"environment: {place}\n",
        }
        await cluster.deployed(files, place)
    began = await begun(cluster, cluster.name("one"))
    promoted = await moved(cluster, "promote", from_environment="there")
    leader = await cluster.leader()
    await cluster.kill(leader)
    await cluster.leader(other_than=leader)
    then = await begun(cluster, cluster.name("two"))
    back = await moved(cluster, "rollback")
    last = await begun(cluster, cluster.name("three"))
    assert (back["version"], back["replaced"]) == (promoted["replaced"], promoted["version"])
    assert [await greeting(cluster, one) for one in (began, then, last)] == ["one", "two", "one"]
