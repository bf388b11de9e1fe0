"""Verify a backup, or restore it into the data directory of a new cluster's first voter.

With the archived log stored next to it, a backup can be restored to any later point in time.

Invariant: existing files are never overwritten, and the directory becomes valid for a voter only
once it is complete.
"""

import asyncio
import os
import secrets
import shutil
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from molecule.config import Limits, NodeConfig
from molecule.model.backups import BackupSettings
from molecule.model.errors import Conflict
from molecule.model.ids import Digest
from molecule.node import backup_places, clock
from molecule.offline import founding, living, loading, sources
from molecule.offline.copies import by_state
from molecule.offline.founding import Founder
from molecule.offline.loading import STATE_FILE, Loaded
from molecule.offline.replaying import Replay, Replayed
from molecule.offline.sources import Source
from molecule.raft.generation import lock_folder
from molecule.storage.documents import DocumentStore
from molecule.vault import sealed_file
from molecule.vault.master_keys import MasterKey

_TOLERATED: Final = frozenset({"lock", "lost+found"})


@dataclass(frozen=True, slots=True)
class Goal:
    """How far to replay the archived log after the backup."""

    until_ms: int | None = None
    """The target in cluster time, or None to replay the whole log."""


async def verify(
    file: Path,
    keys: Sequence[MasterKey],
    limits: Limits,
    *,
    now_ms: int,
    settings: BackupSettings | None = None,
) -> dict[str, Any]:
    """Perform a full restore in a temporary folder, and return a summary of the backup.

    `settings` gives the backup location to search if `file` is not a local file.
    """
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="molecule-verify-") as name:
        folder = Path(name)
        source = await sources.found(file, keys, settings, folder)
        with source.path.open("rb") as given:
            loaded = await loading.load(given, keys, folder, limits)
        loaded, log = await _forward(loaded, Goal(), source, folder, limits=limits)
    return {**_told(loaded, log, now_ms), "took_ms": _since(began)}


async def restore(
    file: Path,
    keys: Sequence[MasterKey],
    config: NodeConfig,
    *,
    sandbox: bool,
    now_ms: int,
    goal: Goal | None = None,
) -> dict[str, Any]:
    """Restore into the empty data directory of `config`, and return a summary.

    `target` says how far to replay the archived log; None restores only the backup. Raises
    `Conflict` if the directory is not empty, the cluster name differs without `sandbox`, another
    voter is reachable, or the log does not reach the target. A failed restore leaves the directory
    as it was.
    """
    began = time.monotonic()
    folder = Path(config.data)
    await asyncio.to_thread(_check_empty, folder)
    with backup_places.scratch() as scratch:
        source = await sources.found(file, keys, config.backup, Path(scratch))
        _check_name(source.path, config, sandbox=sandbox)
        if not sandbox:
            others = {peer.id: peer.rpc for peer in config.peers if peer.id != config.id}
            await living.refuse(others)
        held = await asyncio.to_thread(lock_folder, folder)
        try:
            # Check again, because fetching a backup is slow and the node may have been started
            # meanwhile.
            await asyncio.to_thread(_check_empty, folder)
            loaded, log, founder = await _filled(source, config, goal)
        finally:
            os.close(held)
    told = {**_told(loaded, log, now_ms), "generation": founder.generation}
    return {**told, "took_ms": _since(began), "node": config.id, "data": str(folder)}


async def _filled(
    source: Source, config: NodeConfig, goal: Goal | None
) -> tuple[Loaded, Replayed | None, Founder]:
    """Populate the data directory completely, or leave it empty on failure."""
    folder = Path(config.data)
    try:
        loaded, log = await _loaded(source, config, goal)
        founder = await asyncio.to_thread(_found, folder, config, loaded)
    except BaseException:
        await asyncio.to_thread(_empty, folder)
        raise
    return loaded, log, founder


async def _loaded(
    source: Source, config: NodeConfig, goal: Goal | None
) -> tuple[Loaded, Replayed | None]:
    """Load the state and documents into the data directory, and replay the log to the target."""
    folder = Path(config.data)
    state_folder = founding.place_of_state(folder)
    documents = await DocumentStore.open(
        folder / "documents",
        limits=config.limits,
        clock_ms=lambda: clock.boottime_us() // 1000,
    )
    try:
        with source.path.open("rb") as given:
            loaded = await loading.load(given, source.keys, state_folder, config.limits, documents)
        if goal is None:
            return loaded, None
        return await _forward(
            loaded, goal, source, state_folder, limits=config.limits, documents=documents
        )
    finally:
        await documents.close()


async def _forward(
    loaded: Loaded,
    goal: Goal,
    source: Source,
    folder: Path,
    *,
    limits: Limits,
    documents: DocumentStore | None = None,
) -> tuple[Loaded, Replayed]:
    """Replay the archived log on top of a loaded backup, up to `target`."""
    state, here, size_bytes = loaded.machine.state, set(loaded.documents), loaded.documents_bytes
    if goal.until_ms is not None and goal.until_ms < state.time_ms:
        raise Conflict(
            f"the backup is from {_instant(state.time_ms)}, which is after --until: use "
            "an earlier backup"
        )

    async def take(digest: Digest, body: bytes) -> None:
        nonlocal size_bytes
        if documents is not None:
            await documents.put_named(digest, body)
        size_bytes += len(body) if digest not in here else 0
        here.add(digest)

    replay = Replay(loaded.machine, source.place, source.keys, take)
    log = await replay.run(folder / STATE_FILE, loaded.manifest, limits, until_ms=goal.until_ms)
    if goal.until_ms is not None and not log.is_reached and state.time_ms < goal.until_ms:
        why = log.ends_because or "nothing later was archived"
        raise Conflict(
            f"the archived log reaches only {_instant(state.time_ms)}: {why}. Use "
            "--latest to restore to that time, or an earlier --until"
        )
    loading.check(loaded.machine, here | loaded.lost)
    manifest = replace(
        loaded.manifest, members=tuple(dict.fromkeys([*loaded.manifest.members, *log.members]))
    )
    return replace(loaded, manifest=manifest, documents=here, documents_bytes=size_bytes), log


def _found(folder: Path, config: NodeConfig, loaded: Loaded) -> Founder:
    manifest, machine = loaded.manifest, loaded.machine
    founder = Founder(
        config=config,
        birth=secrets.token_hex(16),
        generation=founding.new_generation(machine.state),
        cause="restore",
        former=manifest.members,
    )
    founding.found(
        folder, founder, index=machine.index, term=machine.term, at_ms=machine.state.time_ms
    )
    return founder


def _strangers(folder: Path) -> list[Path]:
    there = sorted(folder.iterdir()) if folder.is_dir() else []
    return [path for path in there if path.name not in _TOLERATED]


def _check_empty(folder: Path) -> None:
    if strangers := _strangers(folder):
        names = ", ".join(path.name for path in strangers[:5])
        raise Conflict(
            f"{folder} is not empty (it contains {names}): a backup can be restored only "
            "into an empty data directory"
        )


def _empty(folder: Path) -> None:
    """Remove a partial restore. The directory was empty before, so nothing else is lost."""
    for path in _strangers(folder):
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def _check_name(file: Path, config: NodeConfig, *, sandbox: bool) -> None:
    with file.open("rb") as given:
        name = sealed_file.read_head(given.readline(sealed_file.HEAD_BYTES_MAX))["cluster"]
    if sandbox and name == config.cluster:
        raise Conflict(
            f"a sandbox needs a different cluster name, but the backup is also of {name!r}"
        )
    if not sandbox and name != config.cluster:
        raise Conflict(
            f"the backup is of cluster {name!r}, but {config.id} belongs to "
            f"{config.cluster!r}: set that name in the configuration, or pass --sandbox"
        )


def _told(loaded: Loaded, log: Replayed | None, now_ms: int) -> dict[str, Any]:
    machine, manifest = loaded.machine, loaded.manifest
    told = {
        "cluster": manifest.cluster,
        "made_by": manifest.node,
        "software": manifest.software,
        "index": machine.index,
        "last_entry_at_ms": machine.state.time_ms,
        "age_ms": max(0, now_ms - manifest.made_at_ms),
        "executions": by_state(machine),
        "documents": len(loaded.documents),
        "documents_bytes": loaded.documents_bytes,
        "documents_lost": len(loaded.lost.intersection(machine.state.documents) - loaded.documents),
    }
    if log is not None:
        told |= {"log_entries": log.entries, "log_ends_because": log.ends_because}
    return told


def _instant(at_ms: int) -> str:
    """Format a timestamp in the form that `--until` accepts."""
    at = datetime.fromtimestamp(at_ms / 1000, UTC)
    return f"{at:%Y-%m-%dT%H:%M:%S}.{at_ms % 1000:03d}Z"


def _since(began: float) -> int:
    return int((time.monotonic() - began) * 1000)
