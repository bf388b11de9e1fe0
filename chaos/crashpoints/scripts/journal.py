"""Crash-point script for the Raft journal: entries, votes, truncation and segments.

Each step writes one record, and several steps share a write, as they do under load. After a crash,
the journal must match a prefix of the steps that includes all acknowledged ones.
"""

from dataclasses import dataclass, field
from pathlib import Path

from chaos.crashpoints.script_protocol import begin, done, require
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence.disk_files import DiskFiles, sync_directory
from molecule.raft.persistence.journal import Journal
from molecule.raft.persistence.memory_log import COMMAND
from molecule.raft.persistence.recovery import open_journal

BOUNDS = RaftLimits(segment_bytes=2048, reserve_bytes=256, entries_kept=4, bytes_kept=600)
STEPS = 60
_FOLDER = "journal"
_LONG = 200


@dataclass(slots=True)
class _Model:
    """The expected journal contents after some steps."""

    term: int = 1
    vote: str | None = "n1"
    log: dict[int, tuple[int, bytes]] = field(default_factory=dict)
    last: int = 1
    saved: int = 1
    """The index of the last durable snapshot. Entries up to it may have been compacted."""


class JournalScript:
    """Appends, truncates and compacts a journal, and changes its term and vote."""

    def run(self, folder: Path) -> None:
        """Run all steps in batches of one to four."""
        directory = folder / _FOLDER
        directory.mkdir()
        sync_directory(folder)
        files = DiskFiles(directory)
        begin(1)
        journal = Journal.create(files, term=1, voted_for="n1", bounds=BOUNDS)
        done(1)
        step, saved = 1, 1
        while step < STEPS:
            batch = range(step + 1, min(step + 2 + step % 4, STEPS + 1))
            begin(batch[-1])
            for step in batch:
                _apply_step(journal, step, saved)
            _write(journal)
            done(step)
            if step % 3 == 0:
                saved = journal.last_index
                journal.compact(SnapshotMark(saved, journal.last_term))
            allocation = journal.take_allocation()
            if allocation is not None:
                allocation.run()
                journal.allocated()

    def check(self, folder: Path, started: int, done: int) -> None:
        """Recover and verify the journal, then append an entry and recover again."""
        directory = folder / _FOLDER
        if not done:
            # A journal is unused until it has been created; see the data directory script.
            return
        journal = open_journal(DiskFiles(directory), bounds=BOUNDS)
        matching_step = next(
            (step for step in range(done, started + 1) if _matches_step(journal, step)), None
        )
        require(
            matching_step is not None,
            f"term {journal.term}, vote {journal.voted_for} and entries up to "
            f"{journal.last_index} match no step from {done} to {started}",
        )
        again = open_journal(DiskFiles(directory), bounds=BOUNDS)
        require(
            (again.term, again.voted_for, again.log.entries, again.needs_repair)
            == (journal.term, journal.voted_for, journal.log.entries, journal.needs_repair),
            "opening the journal twice gives different contents",
        )
        _check_append(again, directory)


def _apply_step(journal: Journal, step: int, saved: int) -> None:
    if step % 7 == 0:
        journal.set_term(journal.term + 1, None if step % 2 else "n2")
    elif step % 11 == 0 and journal.last_index > saved + 1:
        journal.truncate_from(journal.last_index)
    else:
        _ensure_space(journal)
        journal.add((_command(step), journal.last_index + 1, journal.term))


def _ensure_space(journal: Journal) -> None:
    allocation = None if journal.has_space(_LONG, 1) else journal.take_allocation()
    if allocation is not None:
        allocation.run()
        journal.allocated()


def _command(step: int) -> bytes:
    return COMMAND + bytes([step]) * (step * 37 % _LONG)


def _write(journal: Journal) -> None:
    write = journal.take_write()
    assert write is not None
    write.run()
    journal.synced(write.position)


def _model(step: int) -> _Model:
    """Compute the expected contents after `step`, by the same rules as `_apply_step`."""
    expected = _Model()
    batch_end = 1
    for number in range(2, step + 1):
        if number > batch_end:
            batch_end = min(batch_end + 1 + batch_end % 4, STEPS)
        if number % 7 == 0:
            expected.term, expected.vote = expected.term + 1, None if number % 2 else "n2"
        elif number % 11 == 0 and expected.last > expected.saved + 1:
            del expected.log[expected.last]
            expected.last -= 1
        else:
            expected.last += 1
            expected.log[expected.last] = (expected.term, _command(number))
        if number == batch_end and number % 3 == 0:
            expected.saved = expected.last
    return expected


def _matches_step(journal: Journal, step: int) -> bool:
    expected = _model(step)
    held = {index: (term, data) for data, index, term in journal.log.entries[1:]}
    wanted = {index: entry for index, entry in expected.log.items() if index > journal.head.index}
    return (
        (journal.term, journal.voted_for, journal.last_index)
        == (expected.term, expected.vote, expected.last)
        and held == wanted
        and journal.head.index <= expected.saved
    )


def _check_append(journal: Journal, directory: Path) -> None:
    _ensure_space(journal)
    index = journal.last_index + 1
    journal.add((_command(1), index, journal.term))
    _write(journal)
    last = open_journal(DiskFiles(directory), bounds=BOUNDS)
    require(last.last_index == index, "an entry that was added after recovery is missing")
