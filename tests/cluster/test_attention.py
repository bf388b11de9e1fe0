"""A real cluster reports each problem by name, and stops when it is solved."""

from pathlib import Path
from typing import Any

import pytest

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

API = "/api/v1"
SHOP = "{environment: shop, triggers: {hook: on}}"
HOOK = """\
molecule: 2
process: hook
trigger: {type: http.listen, path: /hook}
steps: [{id: keep, type: map, to: '$'}]
"""


async def shows(cluster: Cluster, *titles: str, at: str = "") -> dict[str, Any]:
    """Wait until the account has exactly these items, apart from alerts of a busy machine."""
    seen = []

    async def check() -> dict[str, Any] | None:
        seen.append(await cluster.read("attention", at=at))
        items = {one["title"]: one for one in seen[-1]["items"] if one["kind"] != "alert"}
        return items if items.keys() == {*titles} else None

    return await wait_for(check, str(titles), 120, lambda: seen[-1])


async def fires(cluster: Cluster, name: str, *, at: str = "") -> str:
    """Wait for an alert, and return its text."""

    async def check() -> str | None:
        alerts = (await cluster.read("alerts", at=at))["items"]
        return next((one["text"] for one in alerts if one["name"] == name), None)

    return await wait_for(check, name, 120, str)


async def test_problems_are_shown_until_they_are_solved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    backups = tmp_path / "backups"
    monkeypatch.setenv("MOLECULE_BACKUP__TO", str(backups))
    async with Cluster(tmp_path) as cluster:
        files = {"processes/hook.yaml": HOOK, "environments/shop.yaml": SHOP}
        await cluster.deployed(files, "shop")
        await shows(cluster)

        await retry_until_success(lambda: cluster.post(f"{API}/triggers/shop/hook/pause", {}))
        items = await shows(cluster, "1 trigger is paused")
        assert items["1 trigger is paused"]["text"] == "hook (shop)"
        await retry_until_success(lambda: cluster.post(f"{API}/triggers/shop/hook/resume", {}))

        backups.rename(tmp_path / "moved")
        backups.touch()
        assert not (await cluster.post(f"{API}/cluster/backup", {})).is_success
        await shows(cluster, "The last backup failed", "The last backup is missing")
        last = await cluster.read("cluster/backup")
        assert last["is_missing"]
        assert str(backups) in last["failure"]
        await fires(cluster, "BackupFailed")
        backups.unlink()
        await retry_until_success(lambda: cluster.post(f"{API}/cluster/backup", {}))
        await shows(cluster)

        lost, survivor = await cluster.leader(), await cluster.follower()
        await cluster.kill(lost)
        await shows(cluster, f"{lost} is down", at=survivor)
        assert await fires(cluster, "NodeDown", at=survivor) == f"Node {lost} is down."
        await cluster.start(lost)
        await shows(cluster)
