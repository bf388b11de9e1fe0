"""A hub refuses a risky version for a strict environment, and its site keeps what it runs."""

import pytest

from tests.adapters.node.design.test_strict_environments import RISKY, SAFE, repository
from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]


async def test_a_rollout_is_strict_and_a_rollback_reaches_the_site(tmp_path):
    async with Hybrid(tmp_path, {"east": Spec()}) as hybrid:
        hub, east = hybrid.hub, hybrid.sites["east"]

        async def version_at_site():
            await rollout(hybrid, "prod", "complete")
            listed = (await east.read("processes"))["items"]
            (process,) = (one for one in listed if one["process"] == "job")
            return process["version"]

        await attach(hybrid, "prod", sites=["east"])
        await hub.deployed(repository(RISKY, strict="false")["files"], "prod")
        risky = await version_at_site()
        await hub.deployed(repository(RISKY)["files"], "prod")
        assert await version_at_site() == risky
        assert (await east.read("environments/prod/switches"))["strict"]

        refused = await apply(hub, "prod", repository(RISKY.replace("1m", "2m"))["files"])
        assert "[shared_table]" in refused.json()["detail"]
        await hub.deployed(repository(SAFE)["files"], "prod")
        assert await version_at_site() != risky
        assert (await hub.post(f"{API}/processes/job/rollback", {"environment": "prod"})).is_success
        assert await version_at_site() == risky
