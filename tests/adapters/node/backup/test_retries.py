"""Backups that fail repeatedly or never finish do not use ever more space."""

import asyncio
import threading
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from molecule.model.errors import DamagedData, NoLeader
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import file_format
from molecule.node.backup.destinations import DirectoryDestination
from molecule.offline import restore
from tests.adapters.node.backup.voter import Voter
from tests.adapters.offline.backups import KEY, LIMITS
from tests.unit.cluster.builders import NOW_MS, stored


def settings(tmp_path: Path) -> BackupSettings:
    return BackupSettings(to=str(tmp_path / "to"), every_ms=60_000, keep=2)


async def test_a_backup_that_fails_verification_is_deleted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is made again a minute later, so a night of them would fill any place."""

    async def broken(*_: object) -> None:
        raise DamagedData("piece 7 of the backup is damaged")

    voter = Voter(settings(tmp_path), tmp_path)
    async with voter.backups() as backups:
        await backups.request_backup(within_s=30)
        good = list((tmp_path / "to").glob("*.backup"))
        voter.replica.submit("e2")
        with monkeypatch.context() as patch:
            patch.setattr(DirectoryDestination, "read", broken)
            with pytest.raises(DamagedData):
                await backups.request_backup(within_s=30)
        assert list((tmp_path / "to").glob("*.backup")) == good


async def test_a_node_that_ends_does_not_wait_for_the_proof_of_a_large_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun, left, given_in = threading.Event(), threading.Event(), threading.Event()

    def for_hours(*_: object) -> SimpleNamespace:
        def pieces() -> Iterator[None]:
            try:
                while not given_in.wait(0.001):
                    begun.set()
                    yield
            finally:
                left.set()

        return SimpleNamespace(records=pieces())

    monkeypatch.setattr(file_format, "open_backup", for_hours)
    try:
        async with Voter(settings(tmp_path), tmp_path).backups() as backups:
            await backups.request_backup(within_s=0.1)
            assert await asyncio.to_thread(begun.wait, 60)
        assert await asyncio.to_thread(left.wait, 60)
    finally:
        given_in.set()


async def test_a_backup_that_no_leader_records_is_deleted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A voter that is cut off cannot know that the others have made it."""

    async def nobody(*_: object, **__: object) -> None:
        raise NoLeader("no node led in time")

    voter = Voter(settings(tmp_path), tmp_path)
    async with voter.backups() as backups:
        await backups.request_backup(within_s=30)
        good = list((tmp_path / "to").glob("*.backup"))
        voter.replica.submit("e2")
        with monkeypatch.context() as patch:
            patch.setattr(voter, "propose_with_retry", nobody)
            with pytest.raises(NoLeader):
                await backups.request_backup(within_s=30)
        assert list((tmp_path / "to").glob("*.backup")) == good


async def test_documents_that_were_let_go_while_the_state_was_written_are_in_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They came just before it began, and a slow place takes hours for the state alone."""
    voter = Voter(settings(tmp_path), tmp_path)
    write, pieces_before_history = DirectoryDestination.write, 4

    async def slowly(place: DirectoryDestination, name: str, pieces: AsyncIterator[bytes]) -> int:
        async def collected_in_between() -> AsyncIterator[bytes]:
            count = 0
            async for piece in pieces:
                yield piece
                count += 1
                if count >= pieces_before_history:
                    voter.documents_ms += LIMITS.document_pin_ms
                    await voter.documents.collect_garbage(lambda _digest: False)

        return await write(place, name, collected_in_between())

    monkeypatch.setattr(DirectoryDestination, "write", slowly)
    async with voter.backups() as backups:
        saved = backups._wait_for_flush

        async def meanwhile(at_least: int) -> None:
            late = await voter.documents.put(b"came while the state was saved")
            voter.replica.submit("e2", input=stored(late.digest))
            await saved(at_least)

        monkeypatch.setattr(backups, "_wait_for_flush", meanwhile)
        await backups.request_backup(within_s=30)
    (file,) = (tmp_path / "to").iterdir()
    assert (await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS))["documents"] == 2


async def test_a_document_that_the_cluster_has_lost_does_not_end_all_backups(
    tmp_path: Path,
) -> None:
    """As after `cluster recover`; what needs it may be kept for ever."""
    voter = Voter(settings(tmp_path), tmp_path)
    async with voter.backups() as backups:
        gone = await voter.documents.put(b"on a disk that is gone")
        voter.replica.submit("e2", input=stored(gone.digest))
        voter.documents_ms += LIMITS.document_pin_ms
        await voter.documents.collect_garbage(lambda digest: digest != gone.digest)
        await backups.request_backup(within_s=30)
    (file,) = (tmp_path / "to").glob("*.backup")
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["documents"], result["documents_lost"]) == (1, 1)
