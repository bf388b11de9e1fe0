"""The links of a sync survive the loss of a node and a restore, and reach worker nodes."""

import asyncio
import json
import shutil

import pytest
import pytest_asyncio
from aiohttp import test_utils, web

from tests.cluster.cluster import Cluster
from tests.cluster.members import drain
from tests.cluster.polling import retry_until_success
from tests.cluster.test_restore import backed_up, held, offline

pytestmark = pytest.mark.asyncio(loop_scope="session")

PROCESS = """molecule: 2
process: copies-people
owner: tests@example.com
trigger: {type: manual}
steps:
  - id: sync
    type: sync
    source: erp
    target: shop
    records:
      people:
        source: {list: /erp, item: "/erp/${id}", by: none}
        target: {list: /shop, item: "/shop/${id}", by: none, settle: 1s}
        match: {code: code}
        fields: {code: code, name: name}
"""


class Applications:
    """Two lists that accept duplicates. The response to create number `stalls_at` is held."""

    def __init__(self):
        self.erp = [{"id": n, "code": f"C{n}", "name": f"Name {n}"} for n in range(20)]
        self.shop, self.url, self.stalls_at = [], "", 0
        self.stalled, self.released = asyncio.Event(), asyncio.Event()

    async def handle(self, request):
        _, name, *key = request.path.split("/")
        rows = getattr(self, name)
        if request.method == "POST":
            rows.append(await request.json() | {"id": len(rows)})
            if len(rows) == self.stalls_at:
                self.stalled.set()
                await self.released.wait()
            return web.json_response(rows[-1])
        if request.method == "PATCH":
            rows[int(key[0])] |= await request.json()
        return web.json_response(rows[int(key[0])] if key else rows)

    async def deploy(self, cluster):
        connections = {name: {"base_url": self.url} for name in ("erp", "shop")}
        environment = json.dumps({"environment": "linked", "connections": connections})
        files = {"processes/copies-people.yaml": PROCESS, "environments/linked.yaml": environment}
        for name in connections:
            files[f"connections/{name}.yaml"] = f"connection: {name}\nconnector: http\n"
        await cluster.deployed(files, "linked")

    async def run(self, cluster):
        """Run the sync, check the target, and return the node that ran it."""
        shown = await cluster.ended(await cluster.accepted("copies-people", cluster.name("sync")))
        assert (shown["state"], self.shop) == ("COMPLETED", self.erp), shown
        return shown["node"]

    def rename_all(self):
        """Change every match value, so that only its link identifies a record."""
        for row in self.erp:
            row["code"] += "+"


@pytest_asyncio.fixture(loop_scope="session")
async def applications():
    made = Applications()
    async with test_utils.RawTestServer(made.handle) as server:
        made.url = str(server.make_url(""))
        yield made
        made.released.set()


async def test_a_node_that_is_killed_during_a_create_causes_no_duplicate(cluster, applications):
    await applications.deploy(cluster)
    applications.stalls_at = 8
    leader = await cluster.leader()
    execution = await cluster.accepted("copies-people", cluster.name("sync"), at=leader)
    await asyncio.wait_for(applications.stalled.wait(), 120)
    # Only the intent still knows the code with which the eighth record was created.
    applications.rename_all()
    await cluster.kill((await cluster.show(execution))["node"])
    await cluster.all_completed([execution], within_s=120)
    assert applications.shop == applications.erp
    await cluster.start_all()
    applications.rename_all()
    await applications.run(cluster)


async def test_the_links_that_a_worker_node_wrote_are_restored(tmp_path, monkeypatch, applications):
    monkeypatch.setenv("MOLECULE_BACKUP__TO", str(tmp_path / "backups"))
    async with Cluster(tmp_path, nodes=1, worker_nodes=1) as cluster:
        await applications.deploy(cluster)
        scheduled = await backed_up(cluster, "")
        await drain(cluster, "n1")
        for _ in range(2):
            assert await applications.run(cluster) == "n2"
            applications.rename_all()
        await retry_until_success(lambda: cluster.post("/api/v1/nodes/n1/undrain", {}))
        await retry_until_success(lambda: cluster.post("/api/v1/cluster/backup", {}))
        file, place = (
            tmp_path / "backups" / await backed_up(cluster, scheduled),
            cluster.place("n1"),
        )
        await cluster.kill("n1", "n2")
        shutil.rmtree(place.data)
        await offline("restore", file, "--config", place.config)
        cluster.local.start(place)
        await cluster.local.wait_until_ready(place)
        if "copies-people" in await held(cluster):
            path, body = (
                "/api/v1/cluster/release/copies-people",
                {"assume": "verify", "reason": "test"},
            )
            await retry_until_success(lambda: cluster.post(path, body))
        await applications.run(cluster)
