"""The state of a `diff` step survives the loss of the leader."""

import pytest

from tests.cluster.cluster import Cluster
from tests.cluster.environments import queued

pytestmark = pytest.mark.asyncio(loop_scope="session")


async def test_changes_are_those_since_the_last_execution_that_completed(cluster: Cluster) -> None:
    await cluster.deployed(queued(target=cluster.recorder.url), "queued")
    name = cluster.name("compared")

    async def changes(key: str, *numbers: int) -> list[str]:
        values = [{"id": number, "text": "x" * 30_000} for number in numbers]
        execution = await cluster.accepted("compares", f"{name}-{key}", rows=values)
        assert (await cluster.ended(execution))["state"] == "COMPLETED"
        result = await cluster.read(f"executions/{execution}/result")
        return [f"{one['value']['change']} {one['value']['key']}" for one in result["documents"]]

    assert await changes("a", 1, 2) == ["added 1", "added 2"]
    await cluster.kill(await cluster.leader())
    await cluster.start_all()
    assert await changes("b", 2, 3) == ["added 3", "removed 1"]
