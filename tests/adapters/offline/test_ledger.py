"""A restore keeps the revocations and erasures that were made after the backup."""

import os

import pytest
from prometheus_client import CollectorRegistry

from molecule.hybrid.deployment.site_credentials import _SITE_CREDENTIALS
from molecule.hybrid.policy.stored_policy import STORED_POLICY
from molecule.hybrid.records import SITES
from molecule.model.errors import Conflict
from molecule.model.settings import credential_bindings, outbound_grants, outbound_list
from molecule.model.settings.backup_settings import BackupSettings
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.identity.records import USERS, User
from molecule.node.access.promotion_rules import RULES
from molecule.node.backup import ledger
from molecule.node.backup.ledger_writer import LedgerWriter
from molecule.offline import replica_reader, restore
from molecule.raft.model.configuration import Configuration
from molecule.telemetry.metrics.backup_metrics import BackupMetrics
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.offline.backups import KEY, KEY_TEXT, config, write_backup
from tests.unit.cluster.builders import NOW_MS, Replica


class Scene:
    def __init__(self, folder):
        self.folder, self.replica = folder, Replica()
        self.settings = BackupSettings(to=str(folder / "to"))
        (folder / "key").write_text(KEY_TEXT)
        update = {"backup": self.settings, "master_key": f"file:{folder / 'key'}", "peers": ()}
        self.config = config(folder / "n1").model_copy(update=update)

    def change(self, kind, **values):
        changes = [c.AccessChange(kind=kind, name=name, value=values[name]) for name in values]
        self.replica.commit(c.Command(version=1, change_access=c.ChangeAccess(changes=changes)))

    async def back_up(self):
        self.change("token", kept=b"{}", revoked=b"{}")
        self.change("session", kept=b"{}", revoked=b"{}")
        self.change("user", u1=USERS.put("u1", User("hash", 0, "", "")).value)
        self.backup = await write_backup(self.replica, self.folder / "copy", has_ledger=False)
        self.change("token", revoked=b"")
        self.change("session", revoked=b"")

    async def write_ledger(self, directory_id="birth1"):
        metrics = BackupMetrics(CollectorRegistry())
        writer = LedgerWriter(
            self.config, state=lambda: self.replica.state, age_s=lambda: 0, metrics=metrics
        )
        writer.members_changed(Configuration.initial(["n1"], births={"n1": directory_id}))
        await writer.write_if_due(self.settings)
        return self.folder / "to" / f"test.n1.{directory_id}.ledger"

    async def restore(self, profile, **options):
        node = self.config.model_copy(update={"security": SecuritySettings(profile=profile)})
        summary = await restore.restore(
            self.backup, [KEY], node, sandbox=False, now_ms=NOW_MS, **options
        )
        return summary, (await replica_reader.read(self.folder / "n1")).machine.state.access.kinds


async def test_the_newest_ledger_is_applied(tmp_path):
    scene = Scene(tmp_path)
    await scene.write_ledger("birth2")
    await scene.back_up()
    scene.change("user", u1=USERS.put("u1", User("new hash", 0, "", "", is_disabled=True)).value)
    # Together, these exceed a log entry.
    erasures = {f"erasure-{number}": os.urandom(60_000) for number in range(100)}
    scene.change("erasure", **erasures)
    assert b"erasure-1" not in (await scene.write_ledger()).read_bytes()
    summary, kinds = await scene.restore("regulated")
    assert summary["ledger_problem"] == ""
    assert list(kinds["token"]) == list(kinds["session"]) == ["kept"]
    assert USERS.decode(kinds["user"]["u1"]).is_disabled
    assert {name: record.value for name, record in kinds["erasure"].items()} == erasures


async def test_later_restrictions_stay_in_force(tmp_path):
    scene = Scene(tmp_path)
    names = [each.RECORD_KIND for each in (outbound_grants, outbound_list, credential_bindings)]
    names += (each.name for each in (RULES, STORED_POLICY, _SITE_CREDENTIALS))
    for kind in names:
        scene.change(kind, withdrawn=b"1", narrowed=b"1")
    await scene.back_up()
    for kind in names:
        scene.change(kind, withdrawn=b"", narrowed=b"2", added=b"3")
    await scene.write_ledger()

    _, kinds = await scene.restore("standard")

    for kind in names:
        values = {name: each.value for name, each in kinds[kind].items()}
        assert values == {"narrowed": b"2", "added": b"3"}, kind


async def test_a_hub_does_not_get_a_removed_site_back(tmp_path):
    scene = Scene(tmp_path)
    scene.change(SITES.name, removed=b"{}", renewed=b'{"enrolment":"old"}')
    await scene.back_up()
    scene.change(SITES.name, removed=b"", renewed=b'{"enrolment":"new"}', added=b"{}")
    await scene.write_ledger()

    _, kinds = await scene.restore("standard")

    enrolments = {name: SITES.decode(each).enrolment for name, each in kinds[SITES.name].items()}
    assert enrolments == {"renewed": "new"}


async def test_a_deleted_or_replaced_credential_does_not_return(tmp_path):
    scene = Scene(tmp_path)

    def store(name, value):
        command = c.SetCredential(
            environment="prod",
            name=name,
            version=scene.replica.state.credentials_version + 1,
            sealed=c.SealedValue(master_key="key", data_key=b"data key", value=value),
            actor=c.Actor(kind="hub", name="anna"),
        )
        scene.replica.commit(c.Command(version=1, set_credential=command))

    def contents(state):
        return {key.name: (v.value, v.version, v.actor) for key, v in state.credentials.items()}

    for name in ("kept", "deleted", "replaced"):
        store(name, b"old")
    await scene.back_up()
    deletion = c.DeleteCredential(environment="prod", name="deleted")
    scene.replica.commit(c.Command(version=1, delete_credential=deletion))
    for name in ("replaced", "added"):
        store(name, b"new")
    await scene.write_ledger()

    await scene.restore("standard")

    restored = contents((await replica_reader.read(tmp_path / "n1")).machine.state)
    assert restored == contents(scene.replica.state)
    assert sorted(restored) == ["added", "kept", "replaced"]


@pytest.mark.parametrize(
    ("started_ms", "original_ms", "outcome"),
    [(-5_000, 1_000, ["kept"]), (2_000, 1_000, ["kept", "revoked"]), (1_000, 2_000, None)],
    ids=["trial before the backup", "successor", "two successors"],
)
async def test_only_a_generation_that_continues_the_data_supplies_the_ledger(
    tmp_path, started_ms, original_ms, outcome
):
    scene = Scene(tmp_path)
    await scene.back_up()
    state = scene.replica.state
    records, now_ms = ledger.records_of(state), state.time_ms
    original = ledger.Origin("test", 0, state.index, now_ms + original_ms, ("birth1",))
    copy = ledger.Origin("test", now_ms + started_ms, 1, now_ms + 9_000, ("birth1", "birth9"))
    for origin, more in ((original, {}), (copy, {("token", "revoked"): (b"{}", 0)})):
        file = tmp_path / f"copy/test.n1.{origin.directory_ids[-1]}.ledger"
        file.write_bytes(ledger.encode(origin, {**records, **more}, KEY))

    if outcome is None:
        with pytest.raises(Conflict, match=r"two clusters .* test\.n1\.birth9\.ledger"):
            await scene.restore("standard")
    else:
        assert sorted((await scene.restore("standard"))[1]["token"]) == outcome


async def test_a_restore_without_its_ledger_needs_the_operators_consent(tmp_path):
    scene = Scene(tmp_path)
    await scene.back_up()
    with pytest.raises(Conflict, match="--allow-missing-ledger"):
        await scene.restore("standard")
    summary, kinds = await scene.restore("standard", allow_missing_ledger=True)
    assert "no .ledger file" in summary["ledger_problem"]
    assert set(kinds["token"]) == {"kept", "revoked"}


@pytest.mark.parametrize("fault", ["missing", "outdated", "foreign", "truncated", "empty"])
async def test_the_regulated_profile_fails_safe(tmp_path, fault):
    scene = Scene(tmp_path)
    if fault == "outdated":
        await scene.write_ledger()
    await scene.back_up()
    if fault == "foreign":
        await scene.write_ledger("another-cluster")
    if fault in ("truncated", "empty"):
        file = await scene.write_ledger()
        file.write_bytes(file.read_bytes()[: -1 if fault == "truncated" else 0])
    for profile in ("standard", "regulated"):
        with pytest.raises(Conflict, match="--allow-missing-ledger"):
            await scene.restore(profile)
    summary, kinds = await scene.restore("regulated", allow_missing_ledger=True)
    assert summary["all_credentials_revoked"]
    assert list(kinds) == ["user"]
    assert USERS.decode(kinds["user"]["u1"]).is_disabled
