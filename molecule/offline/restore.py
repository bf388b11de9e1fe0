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
from molecule.model.errors import Conflict, NotFound
from molecule.model.naming.ids import Digest
from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import destinations
from molecule.node.backup.destinations import Destination, DirectoryDestination
from molecule.node.clocks import cluster_clock
from molecule.offline import backup_loader, generation_bootstrap, liveness_check
from molecule.offline.backup_loader import STATE_FILE, LoadedBackup
from molecule.offline.generation_bootstrap import FirstVoter
from molecule.offline.ledger_replay import LedgerResult, LedgerSearch, require_ledger
from molecule.offline.log_replay import LogReplay, ReplayResult
from molecule.offline.replica_reader import count_by_state
from molecule.raft.runtime.data_directory import lock_directory
from molecule.storage.documents.store import DocumentStore
from molecule.vault import backup_encryption
from molecule.vault.master_keys import MasterKey
from molecule.vault.storage_key import MemoryKey
from molecule.vault.vault import open_storage_key

_TOLERATED: Final = frozenset({"lock", "lost+found"})


@dataclass(frozen=True, slots=True)
class BackupSource:
    """A local backup file, the location of its archived log, and the keys that decrypt both."""

    path: Path
    location: Destination
    keys: Sequence[MasterKey]


async def _locate_backup(
    file: Path, keys: Sequence[MasterKey], settings: BackupSettings | None, scratch: Path
) -> BackupSource:
    """Return the backup at `file`, or else fetch the one with that name from `settings`.

    A remote backup is downloaded into `scratch`. Raises `NotFound` if neither exists.
    """
    if await asyncio.to_thread(file.is_file):
        return BackupSource(file, DirectoryDestination(file.parent), keys)
    if settings is None:
        raise NotFound(f"the backup {file} does not exist")
    location = destinations.open_destination(settings)
    if file.name not in await location.list_names():
        raise NotFound(
            f"the backup {file} does not exist, and {settings.to} has none with that name"
        )
    return BackupSource(await location.fetch(file.name, scratch), location, keys)


@dataclass(frozen=True, slots=True)
class ReplayTarget:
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
    started_at = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="molecule-verify-") as name:
        folder, cipher = Path(name), MemoryKey()
        source = await _locate_backup(file, keys, settings, folder)
        with source.path.open("rb") as stream:
            loaded = await backup_loader.load(stream, keys, folder, limits, cipher=cipher)
        loaded, log = await _replay_log(
            loaded, ReplayTarget(), source, folder, limits=limits, cipher=cipher
        )
    ledger = await _read_ledger(source, loaded, settings)
    return {**_summary(loaded, log, now_ms), **ledger.summary(), "took_ms": _elapsed_ms(started_at)}


async def restore(
    file: Path,
    keys: Sequence[MasterKey],
    config: NodeConfig,
    *,
    sandbox: bool,
    now_ms: int,
    target: ReplayTarget | None = None,
    allow_missing_ledger: bool = False,
) -> dict[str, Any]:
    """Restore into the empty data directory of `config`, and return a summary.

    `target` says how far to replay the archived log; None restores only the backup. Raises
    `Conflict` if the directory is not empty, the cluster name differs without `sandbox`, another
    voter is reachable, the log does not reach the target, or the ledger is missing. A
    failed restore leaves the directory as it was.
    """
    started_at = time.monotonic()
    folder = Path(config.data)
    await asyncio.to_thread(_check_empty, folder)
    with destinations.temporary_directory() as scratch:
        source = await _locate_backup(file, keys, config.backup, Path(scratch))
        _check_name(source.path, config, sandbox=sandbox)
        if not sandbox:
            others = {peer.id: peer.rpc for peer in config.peers if peer.id != config.id}
            await liveness_check.check_unreachable(others)
        lock = await asyncio.to_thread(lock_directory, folder)
        try:
            # Check again, because fetching a backup is slow and the node may have been started
            # meanwhile.
            await asyncio.to_thread(_check_empty, folder)
            summary = await _populate(
                source, config, target, now_ms=now_ms, allow_missing_ledger=allow_missing_ledger
            )
        finally:
            os.close(lock)
    return {**summary, "took_ms": _elapsed_ms(started_at), "node": config.id, "data": str(folder)}


async def _populate(
    source: BackupSource,
    config: NodeConfig,
    target: ReplayTarget | None,
    *,
    now_ms: int,
    allow_missing_ledger: bool,
) -> dict[str, Any]:
    """Populate the data directory completely and return a summary, or leave it empty on failure."""
    folder = Path(config.data)
    try:
        loaded, log = await _load_into_directory(source, config, target)
        ledger = await _read_ledger(source, loaded, config.backup)
        ledger = require_ledger(
            ledger, loaded.machine.state, config, allow_missing=allow_missing_ledger
        )
        first_voter = await asyncio.to_thread(_bootstrap, folder, config, loaded, ledger)
    except BaseException:
        await asyncio.to_thread(_clear, folder)
        raise
    return {
        **_summary(loaded, log, now_ms),
        **ledger.summary(),
        "generation": first_voter.generation,
    }


async def _read_ledger(
    source: BackupSource, loaded: LoadedBackup, settings: BackupSettings | None
) -> LedgerResult:
    """Search `backup.to` too, because a ledger that was copied with the backup may be outdated."""
    search = LedgerSearch(loaded.manifest.cluster, loaded.manifest.members, source.keys)
    return await search.run(loaded.machine.state, source.location, settings)


async def _load_into_directory(
    source: BackupSource, config: NodeConfig, target: ReplayTarget | None
) -> tuple[LoadedBackup, ReplayResult | None]:
    """Load the state and documents into the data directory, and replay the log to the target."""
    folder = Path(config.data)
    state_folder = generation_bootstrap.create_state_folder(folder)
    cipher = open_storage_key(config)
    documents = await DocumentStore.open(
        folder / "documents",
        limits=config.limits,
        clock_ms=lambda: cluster_clock.boottime_us() // 1000,
        cipher=cipher,
    )
    try:
        with source.path.open("rb") as stream:
            loaded = await backup_loader.load(
                stream, source.keys, state_folder, config.limits, documents, cipher=cipher
            )
        if target is None:
            return loaded, None
        return await _replay_log(
            loaded,
            target,
            source,
            state_folder,
            limits=config.limits,
            cipher=cipher,
            documents=documents,
        )
    finally:
        await documents.close()


async def _replay_log(
    loaded: LoadedBackup,
    target: ReplayTarget,
    source: BackupSource,
    folder: Path,
    *,
    limits: Limits,
    cipher: StorageCipher,
    documents: DocumentStore | None = None,
) -> tuple[LoadedBackup, ReplayResult]:
    """Replay the archived log on top of a loaded backup, up to `target`."""
    state, present, size_bytes = loaded.machine.state, set(loaded.documents), loaded.documents_bytes
    if target.until_ms is not None and target.until_ms < state.time_ms:
        raise Conflict(
            f"the backup is from {_format_time(state.time_ms)}, which is after --until: use "
            "an earlier backup"
        )

    async def store_document(digest: Digest, body: bytes) -> None:
        nonlocal size_bytes
        if documents is not None:
            await documents.put_with_digest(digest, body)
        size_bytes += len(body) if digest not in present else 0
        present.add(digest)

    replay = LogReplay(loaded.machine, source.location, source.keys, store_document, cipher)
    log = await replay.run(folder / STATE_FILE, loaded.manifest, limits, until_ms=target.until_ms)
    if target.until_ms is not None and not log.reached_target and state.time_ms < target.until_ms:
        why = log.ends_because or "nothing later was archived"
        raise Conflict(
            f"the archived log reaches only {_format_time(state.time_ms)}: {why}. Use "
            "--latest to restore to that time, or an earlier --until"
        )
    backup_loader.check_complete(loaded.machine, present | loaded.lost)
    manifest = replace(
        loaded.manifest, members=tuple(dict.fromkeys([*loaded.manifest.members, *log.members]))
    )
    return replace(loaded, manifest=manifest, documents=present, documents_bytes=size_bytes), log


def _bootstrap(
    folder: Path, config: NodeConfig, loaded: LoadedBackup, ledger: LedgerResult
) -> FirstVoter:
    manifest, machine = loaded.manifest, loaded.machine
    first_voter = FirstVoter(
        config=config,
        directory_id=secrets.token_hex(16),
        generation=generation_bootstrap.new_generation(machine.state),
        cause="restore",
        former_members=manifest.members,
        access_changes=ledger.changes,
    )
    generation_bootstrap.bootstrap_data_directory(
        folder, first_voter, index=machine.index, term=machine.term, at_ms=machine.state.time_ms
    )
    return first_voter


def _unexpected_entries(folder: Path) -> list[Path]:
    entries = sorted(folder.iterdir()) if folder.is_dir() else []
    return [path for path in entries if path.name not in _TOLERATED]


def _check_empty(folder: Path) -> None:
    if unexpected := _unexpected_entries(folder):
        names = ", ".join(path.name for path in unexpected[:5])
        raise Conflict(
            f"{folder} is not empty (it contains {names}): a backup can be restored only "
            "into an empty data directory"
        )


def _clear(folder: Path) -> None:
    """Remove a partial restore. The directory was empty before, so nothing else is lost."""
    for path in _unexpected_entries(folder):
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def _check_name(file: Path, config: NodeConfig, *, sandbox: bool) -> None:
    with file.open("rb") as stream:
        name = backup_encryption.read_header(stream.readline(backup_encryption.HEAD_BYTES_MAX))[
            "cluster"
        ]
    if sandbox and name == config.cluster:
        raise Conflict(
            f"a sandbox needs a different cluster name, but the backup is also of {name!r}"
        )
    if not sandbox and name != config.cluster:
        raise Conflict(
            f"the backup is of cluster {name!r}, but {config.id} belongs to "
            f"{config.cluster!r}: set that name in the configuration, or pass --sandbox"
        )


def _summary(loaded: LoadedBackup, log: ReplayResult | None, now_ms: int) -> dict[str, Any]:
    machine, manifest = loaded.machine, loaded.manifest
    summary = {
        "cluster": manifest.cluster,
        "made_by": manifest.node,
        "software": manifest.software,
        "index": machine.index,
        "last_entry_at_ms": machine.state.time_ms,
        "age_ms": max(0, now_ms - manifest.made_at_ms),
        "executions": count_by_state(machine),
        "documents": len(loaded.documents),
        "documents_bytes": loaded.documents_bytes,
        "documents_lost": len(loaded.lost.intersection(machine.state.documents) - loaded.documents),
    }
    if log is not None:
        summary |= {"log_entries": log.entries, "log_ends_because": log.ends_because}
    return summary


def _format_time(at_ms: int) -> str:
    """Format a timestamp in the form that `--until` accepts."""
    at = datetime.fromtimestamp(at_ms / 1000, UTC)
    return f"{at:%Y-%m-%dT%H:%M:%S}.{at_ms % 1000:03d}Z"


def _elapsed_ms(started_at: float) -> int:
    return int((time.monotonic() - started_at) * 1000)
