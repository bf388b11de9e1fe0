"""With a master key from Vault, an encrypted environment's payloads appear in no file."""

import asyncio
import shutil

import pytest

from tests.adapters.vault.server import running_vault
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.test_credentials import forms, guarded, holding
from tests.cluster.test_restore import backed_up, offline

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.server]

MARKER = "marker-9d2b61c07ae84f35"
KV_SECRET = "token-5e0a7c31f6b94d28"
PROCESS = """molecule: 2
process: private
trigger: {type: manual}
options: {track: {customer: name}}
steps:
  - {id: keep, type: table.put, table: kept, key: name, value: {name: "${name}"}}
  - {id: answer, type: await, signal: go, output: {into: answer}}
  - {id: call, type: http.request, connection: crm, path: "/${name}", output: keep}
  - {id: note, type: log, message: "called for ${name}"}
  - {id: fail, type: raise, code: REJECTED, message: "rejected ${name}"}
"""
CONNECTION = "connection: crm\nconnector: http\nauth: {type: bearer}\n"
SETTINGS = """environment: prod
connections:
  crm: {{base_url: "{url}", credential: "vault:crm#token"}}
"""


class VaultCluster(Cluster):
    async def apply(self):
        """Skip the shared test processes, which this test does not run."""

    async def start_all(self):
        key_file = self.local.files.folder / "master.key"
        if not key_file.read_text().startswith("vault:"):
            wrapped = key_file.with_name("wrapped.key")
            await offline("wrap-key", "--config", self.place("n1").config, "--out", wrapped)
            wrapped.replace(key_file)
        await super().start_all()


async def submit(cluster, name, **fields):
    body = {"process": "private", "environment": "prod", "input": {"name": name, **fields}}
    response = await retry_until_success(lambda: cluster.post("/api/v1/executions", body, key=name))
    execution = response.json()["execution"]
    await cluster.becomes(execution, lambda shown: shown["state"] == "WAITING", what="waits")
    return execution


async def finish(cluster, execution):
    path = f"/api/v1/executions/{execution}/signals/go"
    await retry_until_success(lambda: cluster.post(path, {"data": {"secret": MARKER}}))
    ended = await cluster.ended(execution)
    assert ended["state"] == "FAILED"
    assert f"rejected {MARKER}" in str(ended)


async def test_a_marker_is_in_no_file_after_a_failover_a_restart_and_a_restore(
    tmp_path, tmp_path_factory, monkeypatch
):
    monkeypatch.setenv("MOLECULE_BACKUP__TO", str(tmp_path / "backups"))
    async with running_vault(tmp_path_factory.mktemp("vault")) as vault, guarded() as (url, seen):
        vault.put_secret("prod/crm", token=KV_SECRET)
        for name, value in vault.settings.items():
            monkeypatch.setenv(f"MOLECULE_VAULT__{name.upper()}", value)
        async with VaultCluster(tmp_path) as cluster:
            files = {
                "processes/private.yaml": PROCESS,
                "connections/crm.yaml": CONNECTION,
                "environments/prod.yaml": SETTINGS.format(url=url),
            }
            await cluster.deployed(files, "prod")
            earlier = await submit(cluster, "public")
            path = "/api/v1/environments/prod/encryption"
            enabled = await retry_until_success(lambda: cluster.put(path, {}))
            assert enabled.json()["encrypted"] is True
            assert enabled.json()["unconfirmed_voters"] == []
            first = await submit(cluster, f"{MARKER}-1")
            second = await submit(cluster, f"{MARKER}-2", large=MARKER * 20_000)

            leader = await cluster.leader()
            await cluster.kill(leader)
            await cluster.leader(other_than=leader)
            await finish(cluster, first)
            assert holding(tmp_path, *forms(MARKER), *forms(KV_SECRET)) == []

            await cluster.kill(*(node for node in NODES if node != leader))
            vault.seal()
            cluster.local.start(cluster.place("n1"))

            async def reported():
                return "Vault is sealed" in cluster.log("n1") or None

            await wait_for(reported, "the sealed Vault to be reported", 60, lambda: "")
            vault.unseal()
            await cluster.start_all()
            await finish(cluster, second)
            assert set(seen) == {f"Bearer {KV_SECRET}"}
            found = await cluster.read("executions", **{"track.customer": f"{MARKER}-1"})
            assert [item["id"] for item in found["items"]] == [first]

            before = (await cluster.read("cluster/backup"))["name"]
            await retry_until_success(lambda: cluster.post("/api/v1/cluster/backup", {}))
            backup = tmp_path / "backups" / await backed_up(cluster, before)
            assert (await cluster.show(earlier))["state"] == "WAITING"
            await cluster.kill(*NODES)
            assert holding(tmp_path, *forms(MARKER), *forms(KV_SECRET)) == []

            restored, inspected = cluster.place("n1"), cluster.place("n2")
            shutil.rmtree(restored.data)
            await asyncio.gather(
                offline("restore", backup, "--config", restored.config, "--latest"),
                offline("inspect", "--data", inspected.data, "--config", inspected.config),
            )
            await cluster.start("n1")
            assert f"rejected {MARKER}" in str(await cluster.show(second, at="n1"))
            assert holding(tmp_path, *forms(MARKER)) == []
