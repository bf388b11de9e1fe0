"""The log behind a backup: who brings it beside the backups, when, and what follows from a gap."""

import asyncio
import os
import threading
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path
from typing import IO

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.records.restore import ArchivedRange
from molecule.model.errors import Conflict, NoLeader, Unavailable
from molecule.model.naming.ids import Digest
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import destinations, log_archive, writer_and_key_selection
from molecule.node.backup.destinations import DirectoryDestination
from molecule.node.backup.log_segment import SegmentName
from molecule.node.backup.runner import BackupRunner, is_segment_obsolete
from molecule.node.documents.payload_store import digest_of
from molecule.offline import restore
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.backup.voter import Voter
from tests.adapters.offline.backups import KEY, LIMITS
from tests.unit.cluster.builders import NOW_MS, stored

SHORT_LIVED, NEVER_HERE = b"of a step that is over", b"purged before anybody came"


@pytest.fixture(autouse=True)
def _at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_archive, "_CHECK_INTERVAL_S", 0.01)
    monkeypatch.setattr(log_archive, "_RETRY_DELAY_S", 0.01)
    monkeypatch.setattr(log_archive, "_TAKEOVER_DELAY_S", 0.0)


def a_voter(folder: Path, **settings: int) -> Voter:
    """The only one that there is."""
    given = {"every_ms": 60_000, "log_every_ms": 1, **settings}
    voter = Voter(BackupSettings(to=str(folder / "to"), **given), folder)
    voter.replica.register("n1", life="2", voter=True, slots=1)
    return voter


async def archived(voter: Voter) -> ArchivedRange:
    """Wait until all of the log up to now lies beside the backups."""
    wanted = voter.replica.state.index
    # The archive may have been quicker, and its own word of that is no reason for another piece.
    last = voter.replica.archive_buffer.read_after(wanted - 1, until=wanted)
    wanted -= any(c.Entry.FromString(one.data).commands[-1].record_archived.index for one in last)

    async def look() -> ArchivedRange | None:
        known = voter.replica.state.archived
        return known if known.index >= wanted else None

    return await poll_until(look, what="the log to be archived", within_s=120)


async def backed_up(voter: Voter, backups: BackupRunner) -> Path:
    await backups.request_backup(within_s=120)
    return voter.folder / "to" / voter.replica.state.backup.name


def purge_something(voter: Voter) -> None:
    """Nobody refers to it any more and nobody has it: it is left out, and nothing waits for it."""
    gone = stored(digest_of(NEVER_HERE))
    token = voter.replica.start("e3", input=gone)
    voter.replica.end("e3", token)
    voter.replica.at_ms += 1
    horizon = c.Horizon(retention_class="completed_documents", before_ms=NOW_MS + 1)
    purge = c.PurgeEnded(epoch=voter.replica.state.epoch, horizons=[horizon], slice_max=9)
    assert isinstance(voter.replica.say(purge_ended=purge), Applied)


async def test_entries_archived_after_a_backup_are_restored_with_it(tmp_path: Path) -> None:
    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        file = await backed_up(voter, backups)
        brief = await voter.documents.put(SHORT_LIVED)
        voter.replica.submit("e2", input=stored(brief.digest))
        purge_something(voter)
        known = await archived(voter)
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert result["index"] == known.index
    assert (result["executions"], result["documents"]) == ({"PENDING": 2}, 2)


async def test_a_voter_that_is_down_does_not_hold_up_the_log_for_what_is_purged(
    tmp_path: Path,
) -> None:
    voter = a_voter(tmp_path)

    async def asked(digest: Digest) -> bytes:
        raise Unavailable(f"{digest} is not here, and n3 cannot be asked")

    async with voter.backups() as backups:
        await backed_up(voter, backups)
        backups.archive._read_document = asked
        purge_something(voter)
        await archived(voter)


async def test_a_document_goes_there_once(tmp_path: Path) -> None:
    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        large = await voter.documents.put(bytes(100_000))
        for name in ("e2", "e3"):
            voter.replica.submit(name, input=stored(large.digest))
            await archived(voter)
    sizes = sorted(path.stat().st_size for path in (tmp_path / "to").glob("*.log"))
    assert sizes[-1] > 100_000 > sizes[-2]


async def test_an_idle_cluster_archives_nothing_and_would_lose_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        known = await archived(voter)
        count = len(list((tmp_path / "to").iterdir()))
        # As in a voter that has just joined by a snapshot: what it lacks is no gap.
        monkeypatch.setattr(
            voter.replica.archive_buffer, "has_entries_after", lambda index: index > known.index
        )

        async def looked_again() -> bool | None:
            later_s = voter.metric("molecule_backup_log_archived_timestamp_seconds")
            return later_s > before_s or None

        before_s = backups.archive.through_ms() / 1000
        await poll_until(looked_again, what="the recovery point to go on", within_s=120)
        assert len(list((tmp_path / "to").iterdir())) == count
        assert voter.settings is not None
        assert backups.archive.backup_every_ms(voter.settings) == voter.settings.every_ms


async def test_the_next_voter_goes_on_when_the_first_one_does_not(tmp_path: Path) -> None:
    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        await archived(voter)
        voter.replica.register("n2", life="2", voter=True, slots=1)  # it never does
        assert writer_and_key_selection.candidate_voters(voter.replica.state) == ["n2", "n1"]
        await archived(voter)


async def test_a_partitioned_voter_writes_no_segments(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nobody hears what it brought, so it would bring the same again and again."""
    looks = 0

    def hears_nobody() -> bool:
        nonlocal looks
        looks += 1
        return False

    async def nobody(*_: object, **__: object) -> None:
        raise NoLeader("no node led in time")

    async def looked() -> bool | None:
        return looks >= 5 or voter.metric("molecule_backup_log_failures_total") >= 5 or None

    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        await archived(voter)
        monkeypatch.setattr(voter, "propose_with_retry", nobody)
        monkeypatch.setattr(voter.replica, "has_live_leader", hears_nobody)
        before = sorted((tmp_path / "to").iterdir())
        voter.replica.submit("e2")
        await poll_until(looked, what="some looks at what is due", within_s=30)
        assert sorted((tmp_path / "to").iterdir()) == before


async def test_a_gap_is_closed_by_a_backup(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("molecule.node.backup.runner._CHECK_INTERVAL_S", 0.01)
    voter = a_voter(tmp_path, every_ms=1_000)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        before = await archived(voter)
        # Nobody could bring it away for so long that the log is gone.
        monkeypatch.setattr(
            voter.replica.archive_buffer, "has_entries_after", lambda index: index > before.index
        )
        voter.replica.at_ms += 1_000
        voter.replica.submit("e2")

        async def closed() -> bool | None:
            state = voter.replica.state
            is_new = state.archived.since_index > before.since_index
            return (is_new and state.backup.index >= state.archived.since_index) or None

        await poll_until(closed, what="another archive with a backup", within_s=120)
        assert voter.settings is not None
        assert backups.archive.backup_every_ms(voter.settings) == 1_000


async def test_behind_a_gap_nothing_is_safe_before_the_next_backup(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        before = await archived(voter)
        (tmp_path / "to").rename(tmp_path / "away")
        (tmp_path / "to").touch()
        monkeypatch.setattr(
            voter.replica.archive_buffer, "has_entries_after", lambda index: index > before.index
        )
        made_at_ms = voter.replica.at_ms
        voter.replica.at_ms += 1_000
        voter.replica.submit("e2")

        async def begun() -> bool | None:
            with suppress(Conflict):
                await backups.request_backup(within_s=120)
            return voter.replica.state.archived.since_index > before.since_index or None

        await poll_until(begun, what="another archive", within_s=120)
        assert backups.archive.through_ms() == made_at_ms


async def test_recording_the_archive_position_makes_no_new_segment_due(tmp_path: Path) -> None:
    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        known = await archived(voter)

        assert voter.replica.state.index == known.index + 1
        assert await archived(voter) == known


async def test_a_failed_segment_write_is_counted_and_retried(tmp_path: Path) -> None:
    voter = a_voter(tmp_path)
    async with voter.backups() as backups:
        await backed_up(voter, backups)
        await archived(voter)
        to = tmp_path / "to"
        to.rename(tmp_path / "away")
        to.touch()
        voter.replica.submit("e2")

        async def failed() -> bool | None:
            return voter.metric("molecule_backup_log_failures_total") > 0 or None

        await poll_until(failed, what="a piece to fail", within_s=120)
        to.unlink()
        await archived(voter)


async def test_the_log_goes_with_the_oldest_backup(tmp_path: Path) -> None:
    voter = a_voter(tmp_path, keep=1)
    async with voter.backups() as backups:
        file = await backed_up(voter, backups)
        await archived(voter)
        (piece,) = file.parent.glob("*.log")
        old = piece.rename(piece.with_name(piece.name.replace("-20", "-19", 1)))
        other = file.parent / f"test-two-{old.name.removeprefix('test-')}"
        other.touch()
        await backed_up(voter, backups)
        assert not old.exists()
        assert not file.exists()
        assert other.exists()


@pytest.mark.parametrize(
    ("at", "generation", "index", "is_behind"),
    [
        ("20260101T115900Z", 7, 100, True),
        ("20260101T115900Z", 7, 101, False),  # the backup was made in the middle of it
        ("20260101T120100Z", 7, 90, False),  # by a clock that is off
        ("19700101T000001Z", 7, 101, False),  # by one that is far off
        ("20260101T105900Z", 0, 900, True),  # of a generation before
    ],
)
def test_a_segment_is_obsolete_only_when_the_oldest_backup_covers_it(
    at: str, generation: int, index: int, is_behind: bool
) -> None:
    piece = SegmentName("test", at, generation, 50, index)
    assert SegmentName.parse(str(piece)) == piece
    found = is_segment_obsolete(piece, at="20260101T120000Z", index=100, generation=7)
    assert found == is_behind


async def test_a_node_that_begins_keeps_the_log_before_it_saves_anything(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(log_archive, "_CHECK_INTERVAL_S", 60)
    voter = a_voter(tmp_path)
    voter.replica.say(record_archived=c.RecordArchived(node="n1"))
    known = voter.replica.state.archived.index
    async with voter.backups():
        await asyncio.sleep(0)
        assert voter.replica.archive_buffer.segments_needed_above(known + 100) == known


async def test_the_next_backup_deletes_old_unfinished_files(
    tmp_path: Path,
) -> None:
    voter = a_voter(tmp_path)
    to = tmp_path / "to"
    to.mkdir()
    left, written = (to / f"test-{name}.backup.unfinished" for name in ("left", "written"))
    left.touch()
    written.touch()
    os.utime(left, (0, 0))
    async with voter.backups() as backups:
        await backed_up(voter, backups)
    assert not left.exists()
    assert written.exists()


async def test_a_node_that_stops_while_it_opens_a_file_leaves_none(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened: list[IO[bytes]] = []
    begun, may_go_on = threading.Event(), threading.Event()
    open_ = destinations._open_private

    def slowly(path: Path) -> IO[bytes]:
        begun.set()
        may_go_on.wait(30)
        opened.append(open_(path))
        return opened[0]

    async def nothing() -> AsyncIterator[bytes]:
        yield b""

    monkeypatch.setattr(destinations, "_open_private", slowly)
    writing = asyncio.create_task(DirectoryDestination(tmp_path).write("one.log", nothing()))
    await asyncio.to_thread(begun.wait, 30)
    writing.cancel()
    may_go_on.set()
    with pytest.raises(asyncio.CancelledError):
        await writing
    assert opened[0].closed
    assert list(tmp_path.iterdir()) == []
