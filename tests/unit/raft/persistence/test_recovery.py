"""Recovery truncates torn writes, and rejects corruption with advice for the operator."""

import random
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

import pytest

from molecule.model.errors import DamagedData
from molecule.raft.model.configuration import Configuration
from molecule.raft.persistence import record_format
from molecule.raft.persistence.journal import INITIAL_HEAD, Journal, segment_name
from molecule.raft.persistence.record_format import HEADER_BYTES
from molecule.raft.persistence.recovery import open_journal
from tests.unit.raft.memory_files import MemoryFiles
from tests.unit.raft.persistence.test_journal import a_journal, allocate_space, fill, sync
from tests.unit.raft.voters import SMALL

FIRST = segment_name(1)


def a_disk(*, batches: int, per_batch: int = 3) -> MemoryFiles:
    """A disk on which every batch was synced."""
    files = MemoryFiles()
    journal = a_journal(files)
    for _ in range(batches):
        fill(journal, per_batch)
        sync(journal)
    return files


def records_of(files: MemoryFiles) -> list[record_format.Record]:
    return list(record_format.records_from(files.read(FIRST), 0))


def flip(files: MemoryFiles, offset: int, name: str = FIRST) -> None:
    files.visible[name][offset] ^= 0xFF


def test_a_torn_tail_is_cut_and_leaves_doubt() -> None:
    files = a_disk(batches=2)
    flip(files, records_of(files)[-1].position + 20)

    journal = open_journal(files, bounds=SMALL)

    assert journal.last_index == 6
    assert journal.needs_repair


def test_doubt_survives_restarts_until_it_is_lifted() -> None:
    files = a_disk(batches=1)
    flip(files, records_of(files)[-1].position + 20)
    open_journal(files, bounds=SMALL)
    again = open_journal(files, bounds=SMALL)
    assert again.needs_repair

    again.mark_repaired()
    sync(again)

    assert not open_journal(files, bounds=SMALL).needs_repair


class Killed(BaseException):
    """The process died in front of a call that changes the disk."""


class Dying(MemoryFiles):
    """A disk whose process is killed after so many changes."""

    calls_left = 1000

    def write(self, name: str, offset: int, data: bytes) -> None:
        self._call()
        super().write(name, offset, data)

    def sync(self, name: str) -> None:
        self._call()
        super().sync(name)

    def _call(self) -> None:
        self.calls_left -= 1
        if self.calls_left < 0:
            raise Killed


def a_torn_tail(files: MemoryFiles) -> None:
    journal = a_journal(files)
    fill(journal, 3)
    sync(journal)
    flip(files, records_of(files)[-1].position + 20)


def a_full_segment(files: MemoryFiles, journal: Journal | None = None) -> Journal:
    """With room for no other record in its first segment, and a spare one behind it."""
    journal = journal or a_journal(files)
    fill(journal, 3)
    allocate_space(journal)
    free = SMALL.segment_bytes - journal.position
    journal.add((bytes(free - record_format.RECORD_BYTES - 16), journal.last_index + 1, 1))
    sync(journal)
    assert journal.position == SMALL.segment_bytes
    return journal


def a_torn_beginning_of_a_segment(files: MemoryFiles) -> None:
    journal = a_full_segment(files)
    fill(journal, 3)
    sync(journal)
    flip(files, 30, segment_name(2))


@pytest.mark.parametrize("tear", [a_torn_tail, a_torn_beginning_of_a_segment])
def test_a_doubt_survives_a_kill_in_the_middle_of_the_cut(
    tear: Callable[[MemoryFiles], None],
) -> None:
    for calls in range(100):
        files = Dying()
        tear(files)
        files.calls_left = calls
        try:
            open_journal(files, bounds=SMALL)
        except Killed:
            files.calls_left = 1000
            assert open_journal(files, bounds=SMALL).needs_repair, calls
            assert open_journal(files, bounds=SMALL).needs_repair, calls
        else:
            assert calls > 3
            return


@pytest.mark.parametrize("tear", [a_torn_tail, a_torn_beginning_of_a_segment])
def test_a_doubt_survives_a_loss_of_power_in_the_middle_of_the_cut(
    tear: Callable[[MemoryFiles], None],
) -> None:
    for calls in range(12):
        for seed in range(10):
            files = Dying()
            tear(files)
            files.durable = {name: bytes(data) for name, data in files.visible.items()}
            files.calls_left = calls
            with suppress(Killed):
                open_journal(files, bounds=SMALL)
            files.calls_left = 1000
            files.lose_power(random.Random(seed))
            assert open_journal(files, bounds=SMALL).needs_repair, (calls, seed)


def test_a_header_that_did_not_reach_the_disk_is_no_damage() -> None:
    files = MemoryFiles()
    journal = a_full_segment(files)
    whole = journal.last_index
    fill(journal, 2)
    write = journal.take_write()
    assert write is not None
    write.write()
    # Power is lost before the sync. Of the new segment all is on the disk but the first block.
    segment = segment_name(2)
    files.durable[segment] = bytes(HEADER_BYTES) + files.read(segment)[HEADER_BYTES:]
    files.lose_power()

    after = open_journal(files, bounds=SMALL)

    assert (after.last_index, after.needs_repair) == (whole, True)
    fill(after, 5)
    sync(after)
    assert open_journal(files, bounds=SMALL).last_index == whole + 5


def test_a_segment_whose_first_record_did_not_reach_the_disk_is_no_damage() -> None:
    files = MemoryFiles()
    voters = Configuration.initial("abc", births={name: name * 200 for name in "abc"})
    base = replace(INITIAL_HEAD, configuration=replace(voters, index=1))
    journal = a_full_segment(files, Journal.create(files, base=base, bounds=SMALL))
    whole = journal.last_index
    fill(journal, 2)
    write = journal.take_write()
    assert write is not None
    write.write()
    # Power is lost before the sync. Of the new segment all is on the disk but the second block.
    segment = segment_name(2)
    written = files.read(segment)
    files.durable[segment] = written[:512] + bytes(512) + written[1024:]
    files.lose_power()

    for _ in range(2):
        after = open_journal(files, bounds=SMALL)
        assert (after.last_index, after.needs_repair) == (whole, True)
        assert after.log.configurations == [voters]


def test_a_write_before_one_that_begins_a_segment_was_durable() -> None:
    files = MemoryFiles()
    journal = a_full_segment(files)
    last = records_of(files)[-1].position
    fill(journal, 1)
    sync(journal)
    flip(files, last + 20)

    with pytest.raises(DamagedData):
        open_journal(files, bounds=SMALL)


def test_a_header_before_a_later_write_was_durable() -> None:
    files = MemoryFiles()
    journal = a_journal(files)
    fill(journal, 3)
    allocate_space(journal)
    free = SMALL.segment_bytes - journal.position
    # One write fills a segment and begins the next one; a mark there is of the write behind it.
    journal.add((bytes(free - record_format.RECORD_BYTES - 16), journal.last_index + 1, 1))
    assert journal.position == SMALL.segment_bytes
    fill(journal, 1)
    sync(journal)
    fill(journal, 1)
    sync(journal)
    flip(files, 30, segment_name(2))

    with pytest.raises(DamagedData):
        open_journal(files, bounds=SMALL)


def test_a_torn_tail_is_cut_on_a_full_disk_too() -> None:
    files = a_disk(batches=2)
    flip(files, records_of(files)[-1].position + 20)
    files.full = True

    assert open_journal(files, bounds=SMALL).needs_repair


def test_a_tail_torn_at_the_very_end_of_a_segment_is_cut() -> None:
    files = MemoryFiles()
    journal = a_journal(files)
    fill(journal, 3)
    sync(journal)
    free = SMALL.segment_bytes - journal.position
    overhead = 3 * record_format.RECORD_BYTES + 2 * 16
    journal.add((bytes(free - overhead - 8), journal.last_index + 1, 1))
    journal.add((bytes(8), journal.last_index + 1, 1))
    assert journal.position == SMALL.segment_bytes
    sync(journal)
    flip(files, SMALL.segment_bytes - 1)

    after = open_journal(files, bounds=SMALL)

    assert after.needs_repair
    assert after.last_index == 5
    assert open_journal(files, bounds=SMALL).needs_repair


def test_a_journal_goes_on_behind_a_cut() -> None:
    files = a_disk(batches=2)
    flip(files, records_of(files)[-1].position + 20)
    journal = open_journal(files, bounds=SMALL)
    fill(journal, 4)
    sync(journal)
    files.lose_power()

    assert open_journal(files, bounds=SMALL).last_index == 10


def test_damage_below_a_mark_is_refused_with_file_offset_and_advice() -> None:
    files = a_disk(batches=3)
    broken = records_of(files)[2]
    flip(files, broken.position + 20)

    with pytest.raises(DamagedData) as refused:
        open_journal(files, bounds=SMALL, where="data/journal")

    assert f"data/journal/{FIRST} is corrupt at offset {broken.position}" in str(refused.value)
    assert "join it again" in str(refused.value)


def test_damage_changes_nothing_on_the_disk() -> None:
    files = a_disk(batches=3)
    flip(files, records_of(files)[1].position + 17)
    before = {name: bytes(data) for name, data in files.visible.items()}

    with pytest.raises(DamagedData):
        open_journal(files, bounds=SMALL)

    assert {name: bytes(data) for name, data in files.visible.items()} == before


def test_a_lost_segment_is_refused_by_name() -> None:
    files = MemoryFiles()
    journal = a_journal(files)
    fill(journal, 2000, size_bytes=100)
    sync(journal)
    assert len(files.names()) > 3
    files.remove(segment_name(2))

    with pytest.raises(DamagedData, match=r"0000000002.segment is missing"):
        open_journal(files, bounds=SMALL)


def test_a_folder_without_segments_is_refused() -> None:
    with pytest.raises(DamagedData, match="contains no journal segments"):
        open_journal(MemoryFiles(), bounds=SMALL)


def test_a_damaged_first_header_is_refused() -> None:
    files = a_disk(batches=1)
    flip(files, 30)

    with pytest.raises(DamagedData, match="header is not valid"):
        open_journal(files, bounds=SMALL)


def test_a_newer_format_is_refused_with_both_versions(monkeypatch: pytest.MonkeyPatch) -> None:
    files = MemoryFiles()
    with monkeypatch.context() as later:
        later.setattr(record_format, "FORMAT_VERSION", 7)
        Journal.create(files, bounds=SMALL)

    with pytest.raises(
        DamagedData, match=r"format 7, but this version of Molecule reads only formats up to 1"
    ):
        open_journal(files, bounds=SMALL)


def test_half_of_a_second_segment_is_a_torn_tail() -> None:
    files = MemoryFiles()
    journal = a_journal(files)
    allocate_space(journal)
    fill(journal, 100)
    sync(journal)
    fill(journal, 80, size_bytes=1000)
    write = journal.take_write()
    assert write is not None
    write.write()
    files.visible[segment_name(1)][-30_000:] = files.durable[segment_name(1)][-30_000:]

    after = open_journal(files, bounds=SMALL)

    assert after.needs_repair
    assert after.last_index >= 101
    assert segment_name(2) not in files.names() or record_format.is_blank(
        files.read(segment_name(2))
    )


def test_a_spare_of_another_size_is_thrown_away() -> None:
    files = a_disk(batches=1)
    files.allocate(segment_name(2), 4096)

    open_journal(files, bounds=SMALL)

    assert files.names() == [FIRST]


def test_recovery_syncs_the_unsynced_writes_of_a_killed_process() -> None:
    files = a_disk(batches=1)
    journal = open_journal(files, bounds=SMALL)
    fill(journal, 2)
    journal.set_term(9, "b")
    write = journal.take_write()
    assert write is not None
    write.write()

    believed = open_journal(files, bounds=SMALL)
    files.lose_power()
    after = open_journal(files, bounds=SMALL)

    assert (believed.durable_index, believed.term) == (6, 9)
    assert (after.last_index, after.term, after.voted_for) == (6, 9, "b")


@pytest.mark.parametrize("seed", range(40))
def test_no_power_cut_loses_what_was_synced(seed: int) -> None:
    chance = random.Random(seed)
    files = MemoryFiles()
    journal = a_journal(files)
    allocate_space(journal)
    durable = (0, 1)
    for _ in range(chance.randrange(1, 30)):
        fill(journal, chance.randrange(1, 40), size_bytes=chance.randrange(1, 300))
        if chance.random() < 0.2:
            journal.truncate_from(max(durable[1] + 1, journal.last_index - 3))
        if chance.random() < 0.2:
            journal.set_term(journal.term + 1, chance.choice(["a", None]))
        if chance.random() < 0.7:
            sync(journal)
            durable = (journal.term, journal.last_index)
            if journal.wants_allocation:
                allocate_space(journal)
    write = journal.take_write()
    if write is not None:
        write.write()
    files.lose_power(chance)

    after = open_journal(files, bounds=SMALL)

    assert after.last_index >= durable[1]
    assert after.term >= durable[0]
