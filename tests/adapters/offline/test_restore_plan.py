"""An empty server finds its backup and its configuration in the backup location."""

import shutil
from pathlib import Path

import pytest

from molecule.cli.local import ca_files
from molecule.config import TlsFiles
from molecule.model.errors import Conflict, CredentialUnavailable, DamagedData, NotFound
from molecule.offline import restore_plan
from molecule.vault.master_keys import MasterKey
from tests.adapters.offline.backups import KEY, KEY_TEXT, write_manifest
from tests.adapters.offline.test_ledger import Scene

OLD, NEW = "test-19700101T000010Z-9.backup", "test-19700101T000020Z-12.backup"


@pytest.fixture
async def scene(tmp_path):
    scene = Scene(tmp_path)
    ca, key = ca_files.create_ca("test", tmp_path)
    (tmp_path / "digest").write_text("first")
    update = {
        "share_keys": True,
        "ca_key": str(key),
        "tls": TlsFiles(ca=str(ca), certificate="", key=""),
        "admin_token_file": str(tmp_path / "digest"),
    }
    scene.config = scene.config.model_copy(update=update)
    await scene.write_ledger("birth2")
    await scene.back_up()
    for name in (OLD, NEW):
        shutil.copy(scene.backup, tmp_path / "to" / name)
    return scene


async def plan(scene, *, key=KEY, name="", until_ms=None):
    return await restore_plan.plan(scene.settings, [key], name=name, until_ms=until_ms)


async def test_the_newest_settings_of_this_cluster_are_used(scene):
    (scene.folder / "digest").write_text("second")
    newest = (await scene.write_ledger()).with_suffix(".settings")
    scene.change("token", later=b"{}")
    (scene.folder / "digest").write_text("foreign")
    await scene.write_ledger("another-cluster")
    files = (await plan(scene))["shared"]["files"]
    assert files["admin-token.sha256"] == "second"
    assert files["ca.key"] == (scene.folder / "ca.key").read_text()
    assert KEY_TEXT not in files.values()
    assert b"PRIVATE" not in newest.read_bytes()
    newest.write_bytes(newest.read_bytes()[:-1])
    with pytest.raises(DamagedData, match=newest.name):
        await plan(scene)


async def test_a_voter_with_an_outdated_ca_key_writes_only_its_ledger(scene):
    shutil.copy(ca_files.create_ca("test", scene.folder / "rotated")[0], scene.folder)
    ledger = await scene.write_ledger()
    assert (ledger.exists(), ledger.with_suffix(".settings").exists()) == (True, False)


async def test_the_choice_of_the_backup(scene):
    for until_ms, expected in ((None, NEW), (21_000, NEW), (20_500, OLD)):
        assert (await plan(scene, until_ms=until_ms))["name"] == expected
    with pytest.raises(CredentialUnavailable, match="provide the matching key"):
        await plan(scene, key=MasterKey(bytes(32)))
    with pytest.raises(NotFound, match="has no absent"):
        await plan(scene, name="absent.backup")
    shutil.copy(scene.backup, Path(scene.settings.to, f"my-{NEW}"))
    with pytest.raises(Conflict, match="backups of 2 clusters"):
        await plan(scene)
    assert (await plan(scene, name=OLD))["name"] == OLD


@pytest.mark.parametrize("key", [KEY, MasterKey(bytes(32))])
@pytest.mark.parametrize("is_old_format", [False, True])
async def test_latest_does_not_choose_between_clusters_of_one_name(scene, key, is_old_format):
    empty = Path(scene.settings.to, "test-19700101T000030Z-3.backup")
    write_manifest(empty, members=[("n1", "reinstalled")], key=key, is_old_format=is_old_format)
    with pytest.raises(Conflict, match="name one backup file") as refusal:
        await plan(scene)
    assert [line.split()[0] for line in refusal.value.message.splitlines()[1:]] == [NEW, empty.name]
    assert (await plan(scene, name=NEW))["name"] == NEW
