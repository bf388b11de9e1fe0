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
from molecule.cluster.outcome import StopNode
from molecule.config import Limits
from molecule.model.errors import CredentialUnavailable, DamagedData
from molecule.model.ids import Digest
from molecule.node import backup_places, log_file, rows
from molecule.node.backup_file import Manifest
from molecule.node.backup_places import Place
from molecule.node.log_file import LogManifest, PieceName
from molecule.raft.outbox import Committed
from molecule.storage.state_store import StateStore
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import commands_pb2 as c

_AT_ONCE: Final = 1_000
"""Number of entries applied per transaction."""

Take = Callable[[Digest, bytes], Awaitable[None]]
"""A callback that stores a document found in the archived log."""


@dataclass(slots=True)
class Replayed:
    """The progress and outcome of a replay."""

    index: int
    members: tuple[tuple[str, str], ...]
    pieces: int = 0
    entries: int = 0
    is_reached: bool = False
    """Whether an entry after the target time was seen, which proves that none before it is
    missing.
    """
    ends_because: str = ""
    """Why the replay stopped before the last archived piece. Empty if it used them all."""
    damaged: dict[PieceName, str] = field(default_factory=dict)


class Replay:
    """Replays the archived log into the state file of a loaded backup."""

    def __init__(
        self, machine: StateMachine, place: Place, keys: Sequence[MasterKey], take: Take
    ) -> None:
        """Prepare a replay. `machine` holds the backup's state and is modified in place."""
        self._machine, self._place, self._keys, self._take = machine, place, keys, take

    async def run(
        self, state_file: Path, manifest: Manifest, limits: Limits, *, until_ms: int | None
    ) -> Replayed:
        """Apply the log after the backup. Raises `DamagedData` if the resulting state differs."""
        told = Replayed(manifest.index, manifest.members)
        names = [PieceName.of(name) for name in await self._place.names(log_file.SUFFIX)]
        log = (manifest.cluster, manifest.generation)
        pieces = [one for one in names if one and (one.cluster, one.generation) == log]
        store = await StateStore.open(state_file, limits=limits)
        try:
            while not told.is_reached and (piece := _next(pieces, told)) is not None:
                try:
                    found, entries = await self._read(piece, manifest)
                except (DamagedData, CredentialUnavailable) as error:
                    told.damaged[piece] = f"{piece} cannot be used: {error.message}"
                    continue
                await self._apply(store, found, entries, told, until_ms=until_ms)
        finally:
            await store.close()
        return told

    async def _read(self, name: PieceName, backup: Manifest) -> tuple[LogManifest, list[Committed]]:
        """Read and verify a whole piece, so that nothing is applied from a partly damaged one."""
        with backup_places.scratch() as folder:
            path = await self._place.fetch(str(name), Path(folder))
            with path.open("rb") as file:
                read = log_file.opened(file, self._keys)
                found = read.manifest
                inside = (found.cluster, found.generation, found.above, found.index)
                if inside != (name.cluster, name.generation, name.above, name.index):
                    raise DamagedData("its name does not match its content")
                if not set(found.members).intersection(backup.members):
                    raise DamagedData("it belongs to an earlier cluster with the same name")
                while (document := await asyncio.to_thread(next, read.documents, None)) is not None:
                    await self._take(*document)
        return found, read.entries

    async def _apply(
        self,
        store: StateStore,
        piece: LogManifest,
        entries: Sequence[Committed],
        told: Replayed,
        *,
        until_ms: int | None,
    ) -> None:
        new = [entry for entry in entries if entry.index > told.index]
        for count, entry in enumerate(new, start=1):
            if until_ms is not None and _time_ms(entry.data) > until_ms:
                told.is_reached = True
                break
            told.index = entry.index
            if entry.data:
                told.entries += 1
                self._apply_entry(store, entry)
            if count % _AT_ONCE == 0:
                await self._flush(store)
        await self._flush(store)
        told.pieces, told.members = told.pieces + 1, piece.members
        is_whole = not told.is_reached and bool(piece.hash)
        if is_whole and piece.hash != self._machine.rolling_hash.hex():
            raise DamagedData(
                f"replaying the log up to entry {piece.index} produces a state that "
                "differs from the cluster's: restore with the Molecule version that took "
                "the backup, or without the log"
            )

    def _apply_entry(self, store: StateStore, entry: Committed) -> None:
        try:
            changes = self._machine.apply_entry(entry.index, entry.term, entry.data).changes
        except StopNode as stopped:
            raise DamagedData(
                f"entry {entry.index} was written by a newer Molecule version "
                f"({stopped}): restore with that version"
            ) from None
        store.stage(rows.batch(changes))

    async def _flush(self, store: StateStore) -> None:
        store.stage(rows.snapshot(self._machine.take_dirty()))
        await store.flush()


def _next(pieces: Sequence[PieceName], told: Replayed) -> PieceName | None:
    """Return the usable piece that reaches furthest, or record in `result` why there is none."""
    joined = [one for one in pieces if one.above <= told.index < one.index]
    whole = [one for one in joined if one not in told.damaged]
    if whole:
        return max(whole, key=lambda one: one.index)
    if joined:
        told.ends_because = told.damaged[joined[0]]
    elif any(one.index > told.index for one in pieces):
        told.ends_because = f"the archived log after entry {told.index} has a gap"
    return None


def _time_ms(entry: bytes) -> int:
    with suppress(DecodeError):
        return c.Entry.FromString(entry).at_ms
    return 0
