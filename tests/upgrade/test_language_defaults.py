"""Across an upgrade, PostgreSQL receives what the release that deployed a process would write."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from tests.components import postgresql_server
from tests.upgrade import releases
from tests.upgrade.single_node import Api, running_node, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

APPLY = "apply?environment=dev"


def repository(settings: str, **versions: int) -> dict[str, dict[str, str]]:
    steps = "[{id: keep, type: sql.upsert, connection: erp, table: prices, match: [id]}]"
    files = {
        f"processes/{name}.yaml": f"molecule: {version}\nprocess: {name}\nsteps: {steps}\n"
        for name, version in versions.items()
    }
    files["connections/erp.yaml"] = "connection: erp\nconnector: sql\n"
    files["environments/dev.yaml"] = f"environment: dev\nconnections: {{erp: {settings}}}\n"
    return {"files": files}


def rounds(api: Api, process: str, row: str) -> bool:
    """Write a price that is more precise than its column, and return whether it was accepted."""
    body = {"process": process, "environment": "dev", "input": {"id": row, "price": "11.8881"}}
    ended = api.call("POST", "executions?wait=60s", body, key=row)
    assert ended["state"] == "COMPLETED" or "rounding" in str(ended), ended
    return ended["state"] == "COMPLETED"


def finalize(api: Api) -> None:
    wait_for(lambda: api.get("upgrade")["can_finalize"], "the node to report its release")
    api.call("POST", "upgrade/finalize", {"reason": "tested"})


def upgrade_twice(folder: Path, settings: str) -> None:
    def node(release: str):
        home = folder / release
        home.mkdir()
        for data in list(folder.glob("*/data")):
            data.rename(home / "data")
        source = releases.ROOT if release == "current" else releases.shared_source(release)
        return running_node(source, home, variables={"PGWORD": postgresql_server.PASSWORD})

    files = partial(repository, settings, older=1)
    with node("0.4.0") as api:
        api.call("POST", APPLY, files())
        assert rounds(api, "older", "on-0.4.0")
    with node("0.5.0") as api:
        finalize(api)
        api.call("POST", APPLY, files(newer=1))
        assert not rounds(api, "newer", "on-0.5.0")
    with node("current") as api:
        assert not rounds(api, "newer", "not-finalized")
        assert api.send("POST", APPLY, files(newer=2)).json()["code"] == "needs_finalize"
        finalize(api)
        assert not rounds(api, "newer", "finalized")
        assert rounds(api, "older", "restored")

        plan = api.call("POST", "apply/plan?environment=dev", files(newer=1))
        assert [one["change"] for one in plan["processes"]] == ["changed", "unchanged"]
        assert "newer, step keep: `rounding` changes from `fail`" in " ".join(plan["warnings"])
        api.call("POST", APPLY, files(newer=1))
        assert rounds(api, "newer", "applied-again")
        api.call("POST", "processes/newer/rollback", {"environment": "dev"})
        assert not rounds(api, "newer", "rolled-back")
        api.call("POST", APPLY, files(newer=2))
        assert not rounds(api, "newer", "version-2")


async def test_a_version_keeps_the_rounding_of_the_release_that_deployed_it(tmp_path: Path) -> None:
    async with postgresql_server.running() as server:
        await server.run("CREATE TABLE prices (id text PRIMARY KEY, price numeric(10,2))")
        await asyncio.to_thread(upgrade_twice, tmp_path, server.settings())
        (rows,) = await server.run("SELECT id, price::text FROM prices")
    assert dict(rows) == dict.fromkeys(("on-0.4.0", "restored", "applied-again"), "11.89")
