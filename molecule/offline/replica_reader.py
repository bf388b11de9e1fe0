"""Read a voter's data directory without modifying it, even while the node is running.

The state includes every journal entry, committed or not, because a lone survivor cannot determine
which entries were committed.

Invariant: no file in the data directory is written.
"""

import asyncio
import sqlite3
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.entry_changes import HistoryRow, Row, TimelineRow
from molecule.model.errors import DamagedData, InvalidConfig
from molecule.model.runtime.storage_cipher import KEY_FILE, PLAINTEXT, StorageCipher
from molecule.raft.model.configuration import Configuration
from molecule.raft.persistence import memory_log
from molecule.raft.persistence.journal import INITIAL_HEAD, Journal
from molecule.raft.persistence.recovery import open_journal
from molecule.raft.runtime.data_directory import CURRENT, GENERATIONS
from molecule.raft.runtime.identity_file import Identity
from molecule.storage import schema
from molecule.storage.keyed.reader import KeyedReader
from molecule.storage.row_encryption import snapshot_rows
from molecule.wire.v1.commands_pb2 import Payload

_STATE: Final = "state.db"
_READ_ATTEMPTS: Final = 3
"""Read attempts. A file that is read while it is being written can look damaged once."""


class MemoryFiles:
    """An in-memory copy of the journal folder, so that repairing a torn tail writes nothing."""

    def __init__(self, folder: Path) -> None:
        self._files: dict[str, bytearray] = {}
        # Read newest first, because a running node may add new segments and delete old ones
        # meanwhile.
        for path in sorted(folder.iterdir(), reverse=True):
            with suppress(FileNotFoundError):
                self._files[path.name] = bytearray(path.read_bytes())

    def names(self) -> list[str]:
        """Return the file names in sorted order."""
        return sorted(self._files)

    def read(self, name: str) -> bytes:
        """Return the whole content of a file."""
        return bytes(self._files[name])

    def allocate(self, name: str, size_bytes: int) -> None:
        """Create a zero-filled file."""
        self._files[name] = bytearray(size_bytes)

    def write(self, name: str, offset: int, data: bytes) -> None:
        """Overwrite part of a file, starting at `offset`."""
        self._files[name][offset : offset + len(data)] = data

    def sync(self, name: str) -> None:
        """Do nothing, because these files are never persisted."""

    def remove(self, name: str) -> None:
        """Remove a file from memory."""
        self._files.pop(name, None)


@dataclass(frozen=True, slots=True)
class StoredReplica:
    """One voter's replica as read from disk: its identity, journal and state machine."""

    identity: Identity
    journal: Journal
    machine: StateMachine
    unflushed_history: tuple[HistoryRow, ...] = ()
    """The executions that finished in entries which the state file does not include."""
    unflushed_payloads: Mapping[tuple[str, str], Payload | None] = field(default_factory=dict)
    """The payloads that those entries stored or deleted, by owner and slot."""
    unflushed_events: Mapping[str, list[TimelineRow]] = field(default_factory=dict)
    """Their timeline events, by execution."""

    @property
    def configuration(self) -> Configuration:
        """The latest membership configuration in this replica."""
        return self.journal.log.configuration or self.identity.initial_configuration({})

    def all_members(self) -> tuple[tuple[str, str], ...]:
        """Return the node ID and data directory ID of all known past and present members."""
        configuration = self.configuration
        directory_ids = dict(self.identity.formation.births)
        members = [(gone.node, gone.birth) for gone in configuration.removed]
        members += [
            (member.node, member.birth or directory_ids.get(member.node, ""))
            for member in configuration.members
        ]
        return tuple(dict.fromkeys([*members, (self.identity.node, self.identity.birth)]))

    def summary(self, *, now_ms: int) -> dict[str, Any]:
        """Summarize the replica for `molecule cluster inspect`."""
        state, configuration = self.machine.state, self.configuration
        return {
            "cluster": self.identity.cluster,
            "node": self.identity.node,
            "generation": state.generation.number,
            "last_index": self.journal.last_index,
            "last_term": self.journal.last_term,
            "term": self.journal.term,
            "doubtful": self.journal.needs_repair,
            "last_entry_at_ms": state.time_ms,
            "age_ms": max(0, now_ms - state.time_ms) if state.time_ms else 0,
            "voters": list(configuration.voter_ids),
            "learners": list(configuration.learner_ids),
            "executions": count_by_state(self.machine),
            "documents": len(state.documents),
        }


def count_by_state(machine: StateMachine) -> dict[str, int]:
    """Count the active and parked executions by state."""
    counts = Counter(execution.state.value for execution in machine.state.executions.values())
    return dict(sorted(counts.items()))


async def read(folder: Path, cipher: StorageCipher = PLAINTEXT) -> StoredReplica:
    """Read the replica in a data directory. Raises `DamagedData` if it cannot be used."""
    return await asyncio.to_thread(_read, folder, cipher)


def active_state_file(folder: Path) -> Path:
    """Return the path of the state database that a data directory currently uses."""
    return folder / GENERATIONS / (folder / CURRENT).read_text(encoding="ascii").strip() / _STATE


def _read(folder: Path, cipher: StorageCipher) -> StoredReplica:
    for _ in range(_READ_ATTEMPTS - 1):
        with suppress(DamagedData, FileNotFoundError):
            return _read_once(folder, cipher)
    return _read_once(folder, cipher)


def _read_once(folder: Path, cipher: StorageCipher) -> StoredReplica:
    if not (folder / CURRENT).is_file():
        raise DamagedData(f"{folder} is not a voter's data directory: it has no {CURRENT} file")
    if (folder / KEY_FILE).exists() and not cipher.is_active:
        raise InvalidConfig(f"{folder} is encrypted: pass the node's configuration with --config")
    identity = Identity.load(folder)
    generation_folder = active_state_file(folder).parent
    journal = open_journal(
        MemoryFiles(generation_folder / "journal"),
        where=str(generation_folder / "journal"),
        cipher=cipher,
    )
    state_file = generation_folder / _STATE
    with closing(KeyedReader(state_file, cipher, _connect_read_only)) as keyed:
        machine = _load_machine(state_file, cipher, keyed)
        return _replay(generation_folder, identity, journal, machine)


def _replay(
    generation_folder: Path, identity: Identity, journal: Journal, machine: StateMachine
) -> StoredReplica:
    if journal.head.index > max(machine.index, INITIAL_HEAD.index):
        raise DamagedData(
            f"{generation_folder} lacks the state up to entry {journal.head.index}, "
            "after which its "
            f"journal starts: restore {_STATE}, or inspect another voter"
        )
    history: list[HistoryRow] = []
    payloads: dict[tuple[str, str], Payload | None] = {}
    events: dict[str, list[TimelineRow]] = {}
    for index in range(machine.index + 1, journal.last_index + 1):
        term, entry = journal.entry(index)
        # Entries that are not state machine commands still advance the log index.
        data = entry[1:] if entry[:1] == memory_log.COMMAND else b""
        changes = machine.apply_entry(index, term, data).changes
        history += changes.history
        payloads |= {(row.owner, row.slot): row.payload for row in changes.payloads}
        for event in changes.timeline:
            events.setdefault(event.execution, []).append(event)
    return StoredReplica(identity, journal, machine, tuple(history), payloads, events)


def _load_machine(state_file: Path, cipher: StorageCipher, keyed: KeyedReader) -> StateMachine:
    if not state_file.is_file():
        return StateMachine()
    with schema.storage_errors(state_file):
        connection = keyed.open()
        # The transaction outlasts the replay, which must not see a running node's later flushes.
        connection.execute("BEGIN")
        meta: Mapping[str, Any] = dict(connection.execute("SELECT name, value FROM meta"))
        if not meta["index"]:
            return StateMachine()
        machine = StateMachine.restore(
            _rows(state_file, connection, cipher),
            index=meta["index"],
            term=meta["term"],
            rolling_hash=meta["hash"],
        )
    if machine.state.keyed.total:  # A file without keys may lack the table.
        machine.state.keyed.disk = keyed
    return machine


def _connect_read_only(state_file: Path) -> sqlite3.Connection:
    """Open the database read-only, without creating SQLite's auxiliary files if possible."""
    read_only = f"{state_file.absolute().as_uri()}?mode=ro"
    immutable = f"{read_only}&immutable=1"
    if not state_file.with_name(f"{state_file.name}-wal").exists():
        # Without a WAL file, the database was closed cleanly and has no writer.
        return sqlite3.connect(immutable, uri=True, isolation_level=None)
    # Try the existing shared memory file, then creating one. If both fail, there is no writer.
    for options in ("&readonly_shm=1", ""):
        connection = sqlite3.connect(f"{read_only}{options}", uri=True, isolation_level=None)
        try:
            connection.execute("SELECT 1 FROM meta")
        except sqlite3.OperationalError:
            connection.close()
        else:
            return connection
    return sqlite3.connect(immutable, uri=True, isolation_level=None)


def _rows(state_file: Path, connection: sqlite3.Connection, cipher: StorageCipher) -> Iterator[Row]:
    for table, key, value in snapshot_rows(cipher, state_file, connection):
        yield table, key.decode(), value
