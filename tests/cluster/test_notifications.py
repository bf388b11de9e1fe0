"""Notifications from steps and approvals are delivered despite node failures."""

import json
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

CHOICE = {"choice": "approve"}
SAYS = """molecule: 2
process: says
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: say, type: notify, route: ops, title: "${name} is there", severity: page}
  - {id: release, type: approval, notify: desk}
"""


def telling(*, target: str, **names: str) -> dict[str, str]:
    """Files of an environment with routes; each is a name at the target, `pager` takes alerts."""
    hook = {"by": "webhook", "connection": "target", "group": "0s"}
    routes: dict[str, Any] = {
        route: {**hook, "path": f"/told/{name}"} for route, name in names.items()
    }
    routes["pager"]["alerts"] = ["page"]
    connections = {"target": {"base_url": target}}
    environment = {"environment": "telling", "connections": connections, "routes": routes}
    return {
        "processes/says.yaml": SAYS,
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/telling.yaml": json.dumps(environment),
    }


async def test_notifications_survive_a_leader_loss_and_are_sent_during_maintenance(
    cluster: Cluster,
) -> None:
    ops, desk, pager = (cluster.name(route) for route in ("ops", "desk", "pager"))
    files = telling(ops=ops, desk=desk, pager=pager, target=cluster.fragile.url)
    await cluster.deployed(files, "telling")
    answer = await retry_until_success(lambda: cluster.post("/api/v1/routes/telling/ops/test", {}))
    assert answer.json()["items"][-1]["result"] == "ok", answer.text
    tests = cluster.fragile.count(ops)
    assert tests

    await cluster.fragile.go_away()
    execution = await cluster.accepted("says", cluster.name("says"))
    await cluster.becomes(execution, lambda shown: shown["state"] == "WAITING", what="is WAITING")
    closed: dict[str, Any] = {"mode": "refuse", "reason": "a test", "for_ms": 600_000}
    await retry_until_success(lambda: cluster.post("/api/v1/cluster/maintenance", closed))
    try:
        alert = {"severity": "page", "reason": "does it arrive?"}
        assert (
            await retry_until_success(lambda: cluster.post("/api/v1/alerts/test", alert))
        ).is_success
        await cluster.kill(await cluster.leader())
        await cluster.leader()
        await cluster.fragile.come_back()

        async def heard() -> bool | None:
            result = (cluster.fragile.count(name) for name in (desk, pager))
            return (cluster.fragile.count(ops) > tests and all(result)) or None

        await poll_until(heard, what="all routes to be told", within_s=120)
    finally:
        await retry_until_success(
            lambda: cluster.post("/api/v1/cluster/maintenance", {"mode": "off"})
        )
        await cluster.start_all()
    (asked,) = (await cluster.read("approvals", process="says", fresh="true"))["items"]
    await retry_until_success(
        lambda: cluster.post(f"/api/v1/approvals/{asked['id']}/decision", CHOICE)
    )
    assert (await cluster.ended(execution))["state"] == "COMPLETED"
