"""After a generated history, every target of a replication equals the transformed source."""

import pytest

from tests.generated.replication import histories, systems


@pytest.mark.server
async def test_histories_hold():
    async with systems.servers() as servers:
        for seed in range(8):
            problem = await histories.check(servers, seed)
            assert not problem, f"python -m tests.generated.replication {seed}\n{problem}"
