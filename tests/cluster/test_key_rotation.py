"""Changing the master key or a credential strands no backup and interrupts no other trigger."""

import asyncio
import json

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import MASTER_KEY_FILE, new_master_key
from molecule.cli.main import main
from molecule.config import Limits
from molecule.offline import restore
from molecule.vault import master_keys
from tests.cluster.cluster import MOVED_WITHIN_S, Cluster
from tests.cluster.test_restore import archived, backed_up

pytestmark = pytest.mark.asyncio(loop_scope="session")

CALLER = """molecule: 2
process: {name}
trigger: {{type: schedule, every: 1h}}
steps: [{{id: call, type: http.request, connection: {name}, path: /}}]
"""


async def set_credential(cluster, name):
    answer = await cluster.put(f"/api/v1/credentials/rotation/{name}", {"value": "made-up-value"})
    assert answer.is_success, answer.text


async def test_the_documented_rotation_leaves_a_backup_and_a_log_for_the_new_key(
    tmp_path, monkeypatch
):
    monkeypatch.setenv("MOLECULE_BACKUP__TO", str(tmp_path / "backups"))
    monkeypatch.setenv("MOLECULE_BACKUP__LOG_EVERY_MS", "1000")
    async with Cluster(tmp_path) as cluster:
        folder = cluster.local.files.folder
        await set_credential(cluster, "shop")
        await backed_up(cluster, "")
        key_file = folder / MASTER_KEY_FILE
        old, new = key_file.read_text().strip(), new_master_key().strip()
        key_file.write_text(f"{new}\n{old}\n")
        command = ["credential", "rotate", "--master", "--context", str(folder / "context.json")]
        assert await asyncio.to_thread(main, command) == 0
        key_file.write_text(f"{new}\n")
        await archived(cluster, await cluster.accepted("nothing", "after"))

    newest, keys = (
        max((tmp_path / "backups").glob("*.backup")),
        master_keys.read(f"file:{key_file}"),
    )
    summary = await restore.verify(newest, keys, Limits(), now_ms=0)
    assert summary["log_entries"] > 0
    assert summary["log_ends_because"] == ""


async def test_a_changed_credential_restarts_only_the_triggers_that_use_it(cluster):
    names = ("crm", "shop")
    settings = {
        "environment": "rotation",
        "triggers": dict.fromkeys(names, "on"),
        "connections": {
            name: {"base_url": cluster.recorder.url, "credential": f"{name}-token"}
            for name in names
        },
    }
    files = {"environments/rotation.yaml": json.dumps(settings)}
    for name in names:
        await set_credential(cluster, f"{name}-token")
        files[f"processes/{name}.yaml"] = CALLER.format(name=name)
        files[f"connections/{name}.yaml"] = (
            f"connection: {name}\nconnector: http\nauth: {{type: bearer}}\n"
        )
    await cluster.deployed(files, "rotation")

    async def fencing_tokens():
        items = (await cluster.read("processes", environment="rotation", fresh="true"))["items"]
        tokens = {item["process"]: item["trigger_token"] for item in items}
        return tokens if all(tokens.values()) else None

    before = await poll_until(fencing_tokens, what="both triggers", within_s=MOVED_WITHIN_S)
    await set_credential(cluster, "crm-token")
    after = await poll_until(fencing_tokens, what="both triggers", within_s=MOVED_WITHIN_S)
    assert after["crm"] > before["crm"]
    assert after["shop"] == before["shop"]
    settings["triggers"] = dict.fromkeys(names, "off")
    await cluster.deployed(files | {"environments/rotation.yaml": json.dumps(settings)}, "rotation")
