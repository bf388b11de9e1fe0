"""Backups that are set up through the API, on a voter whose configuration has none."""

from types import SimpleNamespace

import pytest

from molecule.access.policy import ADMIN
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.settings.backup_settings import RESERVED_FOLDER, BackupSettings
from molecule.node.access.records.record_store import RecordStore
from molecule.node.actions.administration.backup_setup import BackupSetup
from molecule.offline import restore
from tests.adapters.node.backup.voter import Voter
from tests.adapters.offline.backups import KEY, LIMITS
from tests.unit.cluster.builders import NOW_MS


async def set_up(voter, backups, to):
    async def visible():
        pass

    def state():
        return voter.replica.state

    records = RecordStore(state, voter, lambda: NOW_MS)
    setup = BackupSetup(config=voter.config(), state=state, records=records, backups=backups)
    call = SimpleNamespace(
        actor=ADMIN, arguments={"to": str(to)}, within_s=60, wait_until_visible=visible
    )
    return await setup._set(call)


async def test_each_new_location_gets_a_backup_that_can_be_restored(tmp_path, monkeypatch):
    monkeypatch.setattr("molecule.node.actions.administration.backup_setup._RESPOND_WITHIN_S", 120)
    voter = Voter(None, tmp_path)
    async with voter.backups() as backups:
        for location in (tmp_path / "first", tmp_path / "second" / RESERVED_FOLDER):
            view = await set_up(voter, backups, location)
            assert view["to"].count(RESERVED_FOLDER) == 1
            (file,) = location.rglob("*.backup")
            result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
            assert result["executions"] == {"PENDING": 1}


async def test_an_unusable_location_is_not_saved(tmp_path):
    (tmp_path / "file").touch()
    voter = Voter(None, tmp_path)
    async with voter.backups() as backups:
        for location in ("relative", tmp_path / "file"):
            with pytest.raises(InvalidInput):
                await set_up(voter, backups, location)
        assert backups.settings is None


async def test_the_configuration_takes_precedence(tmp_path):
    voter = Voter(BackupSettings(to=str(tmp_path / "own")), tmp_path)
    async with voter.backups() as backups:
        with pytest.raises(Conflict, match="change it there"):
            await set_up(voter, backups, tmp_path / "other")
