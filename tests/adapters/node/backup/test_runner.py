"""Backups of one voter: when one is due, what is kept of them, and what the metrics say."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cluster.state.records.restore import backup_from_row, backup_row
from molecule.cluster.views import problem_views
from molecule.model.errors import Conflict, Unavailable
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import log_archive, writer_and_key_selection
from molecule.node.backup.destinations import DirectoryDestination
from molecule.node.backup.location_monitor import LocationMonitor
from molecule.node.backup.runner import is_due
from molecule.offline import restore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.state_pb2 import HeaderRow
from tests.adapters.node.backup.voter import Voter
from tests.adapters.offline.backups import KEY, LIMITS, write_manifest
from tests.unit.cluster.builders import NOW_MS, Replica

SETTINGS = BackupSettings(to="/nowhere", every_ms=60_000, keep=2)


async def test_a_backup_can_be_restored_and_is_remembered_and_counted(tmp_path: Path) -> None:
    voter = Voter(SETTINGS.model_copy(update={"to": str(tmp_path / "to")}), tmp_path)
    async with voter.backups() as backups:
        await backups.request_backup(within_s=120)
        (file,) = (tmp_path / "to").iterdir()
        known = voter.replica.state.backup
        assert (known.name, known.size_bytes) == (file.name, file.stat().st_size)
        assert known.verified_at_ms
        result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
        assert (result["executions"], result["documents"]) == ({"PENDING": 1}, 1)
        await backups.request_backup(within_s=120)
    assert voter.metric("molecule_backup_last_success_timestamp_seconds") == NOW_MS / 1000
    assert voter.metric("molecule_backup_last_verified_timestamp_seconds") > 0


async def test_a_backup_contains_everything_accepted_before_the_request(tmp_path: Path) -> None:
    voter = Voter(SETTINGS.model_copy(update={"to": str(tmp_path / "to")}), tmp_path)
    async with voter.backups() as backups:
        voter.replica.submit("e2")
        await backups.request_backup(within_s=120)
    (file,) = (tmp_path / "to").iterdir()
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert result["executions"] == {"PENDING": 2}


async def test_a_document_collected_during_a_backup_is_still_in_the_backup(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """To write a large state to a slow place takes longer than two rounds of the collection."""
    voter = Voter(SETTINGS.model_copy(update={"to": str(tmp_path / "to")}), tmp_path)
    write = DirectoryDestination.write

    async def slowly(place: DirectoryDestination, name: str, pieces: AsyncIterator[bytes]) -> int:
        async def collected_in_between() -> AsyncIterator[bytes]:
            async for piece in pieces:
                yield piece
                voter.documents_ms += LIMITS.document_pin_ms
                await voter.documents.collect_garbage(lambda _digest: False)

        return await write(place, name, collected_in_between())

    monkeypatch.setattr(DirectoryDestination, "write", slowly)
    async with voter.backups() as backups:
        (digest,) = voter.replica.state.documents
        await backups.request_backup(within_s=120)
        await voter.documents.collect_garbage(lambda _digest: False)
        assert await voter.documents.get(digest) is None  # it is held for the backup only
    (file,) = (tmp_path / "to").iterdir()
    assert (await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS))["documents"] == 1


async def test_only_the_newest_of_this_cluster_are_kept(tmp_path: Path) -> None:
    to = tmp_path / "to"
    to.mkdir()
    old = [f"test-2020010{day}T000000Z-7.backup" for day in (1, 2, 3)]
    others = ["test-two-20200101T000000Z-7.backup", "notes.txt"]
    for name in (*old, *others):
        write_manifest(to / name)
    voter = Voter(SETTINGS.model_copy(update={"to": str(to)}), tmp_path)
    async with voter.backups() as backups:
        await backups.request_backup(within_s=120)
    left = {path.name for path in to.iterdir()}
    assert left == {*others, old[-1], voter.replica.state.backup.name}


@pytest.mark.parametrize("is_old_format", [False, True])
async def test_another_cluster_with_the_same_name_is_reported_and_never_pruned(
    tmp_path, is_old_format
):
    to = tmp_path / "to"
    to.mkdir()
    own = ["test-20200101T000000Z-1.backup", "test-20200101T000001Z-0-0-1.log"]
    foreign = ["test-20200102T000000Z-1.backup", "test-20200102T000001Z-0-0-1.log"]
    for name in own:
        write_manifest(to / name, is_old_format=is_old_format)
    for name in foreign:
        write_manifest(to / name, members=[("n1", "lost")], is_old_format=is_old_format)
    (to / (damaged := "test-20200103T000000Z-1.backup")).touch()
    settings = SETTINGS.model_copy(update={"to": str(to), "keep": 1})
    voter = Voter(settings, tmp_path)
    async with voter.backups() as backups:
        await backups.request_backup(within_s=120)
        await LocationMonitor(
            voter.config(),
            state=lambda: voter.replica.state,
            age_s=lambda: 0,
            backups=backups,
            metrics=voter.metrics,
        ).scan(settings)
    left = {path.name for path in to.iterdir()}
    assert left == {*foreign, damaged, voter.replica.state.backup.name}
    assert voter.metric("molecule_backup_foreign_backups") == 1


async def test_the_newest_backup_is_kept_when_the_clock_of_its_node_is_behind(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A machine that has just started may not have asked for the time yet."""
    to = tmp_path / "to"
    to.mkdir()
    for day in (1, 2):
        write_manifest(to / f"test-2020010{day}T000000Z-7.backup")
    monkeypatch.setattr("molecule.node.backup.runner.wall_ms", lambda: 1_000)
    voter = Voter(SETTINGS.model_copy(update={"to": str(to)}), tmp_path)
    async with voter.backups() as backups:
        await backups.request_backup(within_s=120)
    assert (to / voter.replica.state.backup.name).is_file()


async def test_a_backup_that_fails_is_told_counted_and_leaves_nothing(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    voter = Voter(SETTINGS.model_copy(update={"to": str(tmp_path / "file")}), tmp_path)
    async with voter.backups() as backups:
        with pytest.raises(Conflict, match="file: File exists"):
            await backups.request_backup(within_s=120)
    assert voter.metric("molecule_backup_failures_total") == 1
    assert not voter.replica.state.backup.name


async def test_an_unexpected_destination_error_does_not_stop_the_voter(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The next voter would try it, and end as well."""
    monkeypatch.setattr(log_archive, "_CHECK_INTERVAL_S", 0.01)
    monkeypatch.setattr(log_archive, "_RETRY_DELAY_S", 0.01)
    given = {"to": str(tmp_path / "to"), "log_every_ms": 1}
    voter = Voter(SETTINGS.model_copy(update=given), tmp_path)
    voter.replica.register("n1", life="2", voter=True, slots=1)

    async def broken(*_: object) -> int:
        raise RuntimeError("a library of the store gave up")

    async def failed() -> bool | None:
        return bool(voter.metric("molecule_backup_log_failures_total")) or None

    async with voter.backups() as backups:
        await backups.request_backup(within_s=120)
        monkeypatch.setattr(DirectoryDestination, "write", broken)
        with pytest.raises(Unavailable, match="gave up"):
            await backups.request_backup(within_s=120)
        voter.replica.submit("e2")
        await poll_until(failed, what="a piece that fails", within_s=120)
        monkeypatch.undo()
        await backups.request_backup(within_s=120)


async def test_a_person_does_not_wait_for_the_pause_after_a_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.node.backup.runner._CHECK_INTERVAL_S", 0.01)
    (tmp_path / "to").touch()
    voter = Voter(SETTINGS.model_copy(update={"to": str(tmp_path / "to")}), tmp_path)
    voter.replica.register("n1", life="2", voter=True, slots=1)

    async def failed() -> bool | None:
        return voter.metric("molecule_backup_failures_total") == 1 or None

    async with voter.backups() as backups:
        await poll_until(failed, what="the one that was due to fail", within_s=120)
        (tmp_path / "to").unlink()
        await backups.request_backup(within_s=120)
        assert voter.replica.state.backup.name


async def test_a_backup_without_a_destination_is_refused_and_names_the_setting(
    tmp_path: Path,
) -> None:
    async with Voter(None, tmp_path).backups() as backups:
        with pytest.raises(Conflict, match="has no `backup` setting"):
            await backups.request_backup(within_s=120)


async def test_the_next_voter_makes_the_one_that_the_first_does_not_make(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.node.backup.runner._CHECK_INTERVAL_S", 0.01)
    monkeypatch.setattr("molecule.node.backup.runner._TAKEOVER_DELAY_S", 0.0)
    settings = SETTINGS.model_copy(update={"to": str(tmp_path / "to"), "every_ms": 1_000})
    voter = Voter(settings, tmp_path)
    for name in ("n1", "n2"):
        voter.replica.register(name, life="2", voter=True, slots=1)
    assert writer_and_key_selection.candidate_voters(voter.replica.state) == ["n2", "n1"]

    async def made() -> str | None:
        return voter.replica.state.backup.node or None

    async with voter.backups():
        assert await poll_until(made, what="a backup", within_s=120) == "n1"


def test_a_follower_with_few_slots_makes_the_one_that_is_due() -> None:
    replica = Replica(nodes=0)
    for name, slots in (("n1", 1), ("n2", 2), ("n3", 1)):
        replica.register(name, voter=True, slots=slots)
    replica.submit("e1")

    def due() -> list[str]:
        state, every_ms = replica.state, SETTINGS.every_ms
        return (
            writer_and_key_selection.candidate_voters(state)[:1]
            if is_due(state, every_ms=every_ms)
            else []
        )

    assert replica.state.leader == "n1"
    assert due() == ["n3"]
    replica.say(record_backup=c.RecordBackup(node="n3", name="one"))
    assert due() == []
    replica.at_ms += SETTINGS.every_ms
    replica.submit("e2")
    assert due() == ["n3"]
    # It goes on making it, whatever it is given to do meanwhile.
    replica.start("e3", "n3")
    assert due() == ["n3"]


async def test_a_failed_attempt_and_a_lost_file_are_recorded_until_they_are_solved(
    tmp_path: Path,
) -> None:
    folder, moved = tmp_path / "to", tmp_path / "moved"
    settings = SETTINGS.model_copy(update={"to": str(folder)})
    voter = Voter(settings, tmp_path)

    def problems() -> list[str]:
        return [one.name for one in problem_views.find_problems(voter.replica.state)]

    async with voter.backups() as backups:
        await backups.request_backup(within_s=120)
        await backups.check_presence(settings)
        assert problems() == []
        folder.rename(moved)
        folder.touch()
        with pytest.raises(Conflict):
            await backups.request_backup(within_s=120)
        await backups.check_presence(settings)
        assert problems() == ["BackupFailed", "BackupMissing"]
        backup = voter.replica.state.backup
        assert str(folder) in backup.failure
        assert backup_from_row(HeaderRow(backup=backup_row(backup))) == backup
        folder.unlink()
        moved.rename(folder)
        await backups.check_presence(settings)
        assert problems() == ["BackupFailed"]
        await backups.request_backup(within_s=120)
        assert problems() == []
