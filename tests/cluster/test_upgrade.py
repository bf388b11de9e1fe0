"""A rolling upgrade from the last release under load, with rollbacks until the upgrade is final."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.cluster import NODES
from tests.cluster.polling import retry_until_final, retry_until_success, wait_for
from tests.cluster.processes import ENVIRONMENT
from tests.cluster.versions import MixedVersionCluster
from tests.upgrade import releases

pytestmark = pytest.mark.asyncio(loop_scope="session")


class Load:
    """Submissions one after the other, each repeated with its key until it is accepted."""

    def __init__(self, cluster: MixedVersionCluster, name: str) -> None:
        self._cluster = cluster
        self._name = name
        self.accepted: dict[str, str] = {}
        """Execution by name, in order."""

    @asynccontextmanager
    async def during(self) -> AsyncIterator[None]:
        """Submit for as long as the context lasts."""
        over = asyncio.Event()
        async with asyncio.TaskGroup() as group:
            group.create_task(self._run(over))
            try:
                yield
            finally:
                over.set()

    async def _run(self, over: asyncio.Event) -> None:
        while not over.is_set():
            name = f"{self._name}.{len(self.accepted)}"
            self.accepted[name] = await self._cluster.accepted("once", name)

    async def goes_on(self, count: int = 3) -> None:
        """Wait until so many more were accepted."""
        wanted = len(self.accepted) + count

        async def look() -> bool | None:
            return len(self.accepted) >= wanted or None

        await wait_for(look, "more submissions", 120, lambda: self.accepted)

    async def all_happened_once(self) -> None:
        """Every one of them completed, and its effect happened once."""
        await self._cluster.all_completed(list(self.accepted.values()))
        assert self._cluster.recorder.counts(self._name) == dict.fromkeys(self.accepted, 1)


async def test_a_rolling_upgrade_under_load_and_back_loses_no_call(tmp_path: Path) -> None:
    release = releases.latest()
    async with MixedVersionCluster(tmp_path, release) as cluster:
        load = Load(cluster, "upgrade")
        async with load.during():
            for node in NODES[:2]:
                await cluster.change(node)
            await not_final_yet(cluster, old=NODES[2])
            await cluster.change(NODES[2])
            await cluster.change(NODES[0], release)
            await leads(cluster, NODES[0])
            await load.goes_on()
            await cluster.change(NODES[0])
            await finalized(cluster)
            await admin_token_works_and_is_audited(cluster)
            await load.goes_on()
        assert len(load.accepted) >= len(NODES)
        await load.all_happened_once()
        await cluster.conserved()
        await old_software_stops(cluster, NODES[0], release)
        await cluster.change(NODES[0])
        await ready_for_the_next(cluster)


async def leads(cluster: MixedVersionCluster, node: str) -> None:
    """The old version leads again, with what the new one wrote and for members of the new one."""

    async def look() -> bool | None:
        if (await cluster.status())["leader"] == node:
            return True
        # Who is silent for a moment does not take over, and is not asked a second time.
        await retry_until_success(lambda: cluster.post("/api/v1/cluster/transfer", {"to": node}))
        await asyncio.sleep(2)
        return None

    await wait_for(look, f"the leadership of {node}", 120, lambda: cluster.log(node)[-2000:])


async def not_final_yet(cluster: MixedVersionCluster, *, old: str) -> None:
    """While an old node is a member an upgrade cannot end, and its new side says which one."""
    result = await cluster.read("upgrade", at=NODES[0])
    assert (result["waits_for"], result["can_finalize"]) == ([old], False)
    refused = await retry_until_final(
        lambda: cluster.post("/api/v1/upgrade/finalize", {}, at=NODES[0])
    )
    assert (refused.status_code, refused.json()["code"]) == (409, "needs_finalize")
    assert old in refused.json()["detail"]


async def finalized(cluster: MixedVersionCluster) -> None:
    """All that came with the new version counts."""
    await retry_until_success(
        lambda: cluster.post("/api/v1/upgrade/finalize", {"reason": "tested"})
    )
    result = await cluster.read("upgrade")
    assert result["final"], result


async def admin_token_works_and_is_audited(cluster: MixedVersionCluster) -> None:
    """Create an API token with the admin token, use it on every node, and find the audit record."""
    body = {"role": "viewer", "environment": ENVIRONMENT}
    # A secret is shown only once, so each attempt needs its own name.
    response = await retry_until_success(
        lambda: cluster.post("/api/v1/tokens", {"name": cluster.name("ci"), **body})
    )
    created = response.json()
    async with cluster.local.client(timeout_s=90.0) as client:
        client.headers["authorization"] = f"Bearer {created['token']}"
        for node in NODES:
            url = f"{cluster.local.node(node).url}/api/v1/auth/whoami"
            caller = await retry_until_success(partial(client.get, url))
            assert caller.json()["subject"] == f"token:{created['name']}"

    async def find_records() -> list[dict[str, Any]] | None:
        page = await cluster.read("audit", action="token.create", outcome="succeeded")
        return [item for item in page["items"] if item["target"] == created["name"]] or None

    records = await wait_for(find_records, "the audit record", 120, lambda: cluster.log(NODES[0]))
    assert {(item["actor"], item["environment"]) for item in records} == {
        ("token:admin", ENVIRONMENT)
    }


async def ready_for_the_next(cluster: MixedVersionCluster) -> None:
    """Nothing stands against another upgrade, but perhaps the disk of this machine."""
    told: dict[str, Any] = {}

    async def look() -> bool | None:
        nonlocal told
        answer = await cluster.get("/api/v1/upgrade/preflight")
        told = answer.json()
        checks = told.get("checks", ())
        failed = [check for check in checks if check["ok"] is False and check["check"] != "disk"]
        return (answer.is_success and not failed) or None

    await wait_for(look, "a cluster that may be upgraded", 120, lambda: told)
    checks = {check["check"]: check["ok"] for check in told["checks"]}
    assert all(checks[name] for name in ("finalized", "versions", "voters", "log")), checks
    assert f"processes of {ENVIRONMENT}" in checks


async def old_software_stops(cluster: MixedVersionCluster, node: str, release: str) -> None:
    """What it meets it does not know, and it says what to do."""
    await cluster.stop(node)
    place = cluster.place(node)
    written = len(cluster.log(node))
    cluster.versions.runs[node] = release
    cluster.versions.start(place)

    async def look() -> bool | None:
        logged = cluster.log(node)[written:]
        refusals = (
            "does not know",
            "the snapshot follows rules",
            "unsupported rules version",
            "the snapshot contains the unknown table",
        )
        return any(refusal in logged for refusal in refusals) or None

    await wait_for(look, "the old node to stop", 120, lambda: cluster.log(node)[written:])
