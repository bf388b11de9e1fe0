"""A local cluster gets backups and becomes a hub after it was created."""

import asyncio
import shutil

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cli.local import local_cluster
from molecule.cli.main import main

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]


async def call(cluster, method, path, body=None):
    async with cluster.client(timeout_s=60) as client:
        url = f"{cluster.files.nodes[0].url}/api/v1/{path}"
        response = await client.request(method, url, json=body)
    assert response.is_success, response.text
    return response.json()


@pytest.fixture
def folder(tmp_path):
    yield tmp_path / "cluster"
    asyncio.run(local_cluster.down(tmp_path / "cluster"))


async def test_backups_that_were_set_up_through_the_api_restore_the_cluster(folder, tmp_path):
    cluster = await local_cluster.up(folder, nodes=1, timing_profile="relaxed")
    await call(cluster, "PUT", "roles/kept", {"permissions": ["process.list"]})
    saved = await call(cluster, "PUT", "cluster/backup/settings", {"to": str(tmp_path / "safe")})

    async def last_backup():
        last = await call(cluster, "GET", "cluster/backup")
        return last["name"] if last["name"] and last["ledger_written_at_ms"] else None

    name = await poll_until(last_backup, what="a backup and its ledger", within_s=120)
    await local_cluster.down(folder)
    (node,) = cluster.files.nodes
    shutil.rmtree(node.folder / "data")
    restore = ["cluster", "restore", f"{saved['to']}/{name}", "--config", str(node.config)]
    assert await asyncio.to_thread(main, [*restore, "--latest"]) == 0

    cluster = await local_cluster.up(folder)
    assert (await call(cluster, "GET", "roles/kept"))["permissions"] == ["process.list"]
    assert await call(cluster, "GET", "cluster/backup/settings") == saved


async def test_a_running_cluster_becomes_a_hub(folder):
    cluster = await local_cluster.up(folder, nodes=1, timing_profile="relaxed")
    assert (await call(cluster, "GET", "sites"))["role"] == "standalone"
    cluster = await local_cluster.up(folder, hub=True)
    assert (await call(cluster, "POST", "sites", {"name": "plant"}))["token"]
