"""Replay the archived log on top of a backup, up to a point in time or to its end.

Replay uses the same state machine as the voters, so it reproduces the cluster's state exactly.

Invariant: entries are applied in order and without gaps. If the next entry is missing or damaged,
the replay stops there and reports why.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from google.protobuf.message import DecodeError

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.command_outcome import StopNode
from molecule.config import Limits
from molecule.model.errors import CredentialUnavailable, DamagedData
from molecule.model.naming.ids import Digest
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.node.backup import destinations, log_segment, ownership
from molecule.node.backup.destinations import Destination
from molecule.node.backup.file_format import Manifest
from molecule.node.backup.log_segment import LogManifest, SegmentName
from molecule.node.replication import storage_rows
from molecule.raft.model.outbox import Committed
from molecule.storage.state_store import StateStore
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import commands_pb2 as c

_ENTRIES_PER_FLUSH: Final = 1_000
"""Number of entries applied per transaction."""

StoreDocument = Callable[[Digest, bytes], Awaitable[None]]
"""A callback that stores a document found in the archived log."""


@dataclass(slots=True)
class ReplayResult:
    """The progress and outcome of a replay."""

    index: int
    members: tuple[tuple[str, str], ...]
    pieces: int = 0
    entries: int = 0
    reached_target: bool = False
    """Whether an entry after the target time was seen, which proves that none before it is
    missing.
    """
    ends_because: str = ""
    """Why the replay stopped before the last archived log segment. Empty if it used them all."""
    damaged: dict[SegmentName, str] = field(default_factory=dict)


class LogReplay:
    """Replays the archived log into the state file of a loaded backup."""

    def __init__(
        self,
        machine: StateMachine,
        location: Destination,
        keys: Sequence[MasterKey],
        store_document: StoreDocument,
        cipher: StorageCipher = PLAINTEXT,
    ) -> None:
        """Prepare a replay. `machine` holds the backup's state and is modified in place."""
        self._cipher = cipher
        self._machine, self._location, self._keys, self._store_document = (
            machine,
            location,
            keys,
            store_document,
        )

    async def run(
        self, state_file: Path, manifest: Manifest, limits: Limits, *, until_ms: int | None
    ) -> ReplayResult:
        """Apply the archived log entries that follow the backup, up to `until_ms` if it is set.

        Raises `DamagedData` if the resulting state differs from the one that the cluster had.
        """
        result = ReplayResult(manifest.index, manifest.members)
        pieces = await self._segments_after(manifest)
        store = await StateStore.open(state_file, limits=limits, cipher=self._cipher)
        self._machine.state.keyed.disk = store.keyed
        try:
            while not result.reached_target and (piece := _next_piece(pieces, result)) is not None:
                try:
                    piece_manifest, entries = await self._read(piece)
                except (DamagedData, CredentialUnavailable) as error:
                    result.damaged[piece] = f"{piece} cannot be used: {error.message}"
                    continue
                await self._apply(store, piece_manifest, entries, result, until_ms=until_ms)
        finally:
            await store.close()
        return result

    async def _segments_after(self, backup: Manifest) -> list[SegmentName]:
        """Return the segments after a backup, except those of another cluster with its name."""
        segments = {
            name: segment
            for name in await self._location.list_names(log_segment.SUFFIX)
            if (segment := SegmentName.parse(name)) is not None
            and (segment.cluster, segment.generation) == (backup.cluster, backup.generation)
            and segment.index > backup.index
        }
        origins = await ownership.OriginReader().read(self._location, segments, self._keys)
        cluster = ownership.FileOrigin.of(backup.members, backup.generation)
        own = set(ownership.history_of(cluster, origins))
        # An unreadable segment is kept, so that the replay reports it if it needs it.
        return [
            segments[name]
            for name, origin in origins.items()
            if name in own or not origin.directory_ids
        ]

    async def _read(self, name: SegmentName) -> tuple[LogManifest, list[Committed]]:
        """Read and verify a whole log segment, so that a partly damaged one is never applied."""
        with destinations.temporary_directory() as folder:
            path = await self._location.fetch(str(name), Path(folder))
            with path.open("rb") as file:
                read = log_segment.open_segment(file, self._keys)
                piece_manifest = read.manifest
                inside = (
                    piece_manifest.cluster,
                    piece_manifest.generation,
                    piece_manifest.above,
                    piece_manifest.index,
                )
                if inside != (name.cluster, name.generation, name.above, name.index):
                    raise DamagedData("its name does not match its content")
                while (document := await asyncio.to_thread(next, read.documents, None)) is not None:
                    await self._store_document(*document)
        return piece_manifest, read.entries

    async def _apply(
        self,
        store: StateStore,
        piece: LogManifest,
        entries: Sequence[Committed],
        result: ReplayResult,
        *,
        until_ms: int | None,
    ) -> None:
        new = [entry for entry in entries if entry.index > result.index]
        for count, entry in enumerate(new, start=1):
            if until_ms is not None and _time_ms(entry.data) > until_ms:
                result.reached_target = True
                break
            result.index = entry.index
            if entry.data:
                result.entries += 1
                self._apply_entry(store, entry)
            if count % _ENTRIES_PER_FLUSH == 0:
                await self._flush(store)
        await self._flush(store)
        result.pieces, result.members = result.pieces + 1, piece.members
        is_whole = not result.reached_target and bool(piece.hash)
        if is_whole and piece.hash != self._machine.rolling_hash.hex():
            raise DamagedData(
                f"replaying the log up to entry {piece.index} produces a state that "
                "differs from the cluster's: restore with the Molecule version that took "
                "the backup, or without the log"
            )

    def _apply_entry(self, store: StateStore, entry: Committed) -> None:
        self._cipher.observe_entry(entry.data)
        try:
            changes = self._machine.apply_entry(entry.index, entry.term, entry.data).changes
        except StopNode as stopped:
            raise DamagedData(
                f"entry {entry.index} was written by a newer Molecule version "
                f"({stopped}): restore with that version"
            ) from None
        store.stage(storage_rows.entry_batch(changes))

    async def _flush(self, store: StateStore) -> None:
        store.stage(storage_rows.snapshot_batch(self._machine.take_dirty()))
        self._machine.state.keyed.release((await store.flush()).index)


def _next_piece(pieces: Sequence[SegmentName], result: ReplayResult) -> SegmentName | None:
    """Return the undamaged log segment that continues the replay furthest, or None.

    If damage or a gap ends the replay, the reason is recorded in `result`.
    """
    adjacent = [
        candidate for candidate in pieces if candidate.above <= result.index < candidate.index
    ]
    usable = [candidate for candidate in adjacent if candidate not in result.damaged]
    if usable:
        return max(usable, key=lambda candidate: candidate.index)
    if adjacent:
        result.ends_because = result.damaged[adjacent[0]]
    elif any(candidate.index > result.index for candidate in pieces):
        result.ends_because = f"the archived log after entry {result.index} has a gap"
    return None


def _time_ms(entry: bytes) -> int:
    with suppress(DecodeError):
        return c.Entry.FromString(entry).at_ms
    return 0
