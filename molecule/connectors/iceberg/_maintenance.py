"""Compact small files, expire snapshots, and delete the files that no snapshot uses.

About every tenth write compacts and expires. Once an hour, a write deletes the unused files that
are more than a day old.

Invariant: a file is deleted only if Molecule wrote it for this table, and no snapshot uses it.
"""

import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import Any, Final

import structlog
from pyiceberg.manifest import DataFile
from pyiceberg.table import Table, update
from pyiceberg.table.snapshots import Operation, Snapshot

from molecule import sdk
from molecule.connectors.iceberg._errors import conflict
from molecule.connectors.iceberg._expiry import RECENT_SNAPSHOTS, Expiry, Retention, plan_expiry
from molecule.connectors.iceberg._files import is_own_file
from molecule.connectors.iceberg._reading import TableVersion, read_entries, read_manifests
from molecule.connectors.iceberg._snapshots import FileChange, NewSnapshot, attempts, try_commit
from molecule.connectors.iceberg._writing import DataWriter, locations, target_file_bytes
from molecule.connectors.iceberg.effect_keys import EffectKeys

_log = structlog.get_logger(__name__)
UNCOMMITTED_AGE_S: Final = 24 * 3600
"""The age until which an unused file may belong to a write or a read that is still running."""
_HOUR_MS: Final = 3_600_000
_CLOCK_LEAD_MS_MAX: Final = 1_000
"""Commit times always increase, so the latest one can be slightly ahead of the clock."""
_WRITES_BETWEEN_RUNS: Final = 10
_FILES_PER_TIER: Final = 10
_COMPACTION_BYTES: Final = 128 * 1024 * 1024
"""The input size after which a compaction commits."""


class Maintenance:
    """The maintenance of one table. `load` returns its latest version."""

    def __init__(
        self,
        load: Callable[[], TableVersion],
        before_commit: Callable[[], None],
        has_ended: threading.Event,
    ) -> None:
        self._load = load
        self._has_ended = has_ended
        self._before_commit = before_commit

    def after_write(self, table: Table, parent: Snapshot | None, max_snapshots: int) -> None:
        """Do a bounded amount of work after every tenth write, and after the first of an hour."""
        is_new_hour = parent and parent.timestamp_ms // _HOUR_MS < _now_ms() // _HOUR_MS
        if not is_new_hour and EffectKeys(table.properties).writes % _WRITES_BETWEEN_RUNS:
            return
        version = self._load()
        if RECENT_SNAPSHOTS in table.properties and _allows_cleanup(table):
            Retention.of(table, None)  # Raises before anything has changed.
        self._compact(version, _small_files(version, by_tier=True))
        if RECENT_SNAPSHOTS in table.properties and _allows_cleanup(table):
            expiry = self._expire(None, max_snapshots)
            if is_new_hour:
                _log_warnings(table, expiry)
                self._delete_unused(())

    def run(self, retain_ms: int | None) -> dict[str, Any]:
        """Do all possible work, and return its counts and any warnings."""
        compacted = deleted = 0
        version, tries = self._load(), attempts(self._has_ended)
        if _allows_cleanup(version.table):
            Retention.of(version.table, retain_ms)  # Raises before anything has changed.
        pending = {file for group in _small_files(version, by_tier=False) for file in group}
        while groups := [g for g in _small_files(version, by_tier=False) if pending & set(g)]:
            if change := self._compact(version, groups):
                compacted += len(change.removed)
                pending.difference_update(change.removed)
            elif next(tries, None) is None:
                raise conflict("other writers keep changing the files that are being compacted")
            version = self._load()
        if _allows_cleanup(version.table):
            expiry = self._expire(retain_ms)
            deleted = self._delete_unused(expiry.aged)
        else:
            expiry = Expiry(warnings=["nothing expired, because gc.enabled is not true"])
        _log_warnings(version.table, expiry)
        counts = {
            "compacted_files": compacted,
            "expired_snapshots": len(expiry.aged) + len(expiry.early),
            "deleted_files": deleted,
        }
        return {**counts, "warnings": expiry.warnings} if expiry.warnings else counts

    def _compact(self, version: TableVersion, groups: list[list[DataFile]]) -> FileChange | None:
        """Rewrite the first groups. Return None if another writer changed their files."""
        schema = version.table.schema()
        writer = DataWriter(version.table, schema, version.on_progress)
        sources: dict[DataFile, frozenset[DataFile]] = {}
        added, size = [], 0
        for group in groups:
            chosen = []
            for file in group:
                if size < _COMPACTION_BYTES:
                    chosen.append(file)
                    size += file.file_size_in_bytes
            sources |= {file: version.data_files[file] for file in chosen}
            added += writer.write(rows for file in chosen for rows in version.read(file, schema))
        if not sources:
            return None
        change = FileChange(Operation.REPLACE, added, sources.keys())
        for _ in attempts(self._has_ended):
            updates = NewSnapshot(version, schema, []).stage(change)
            self._before_commit()
            if try_commit(version, updates):
                return change
            version = self._load()
            is_unchanged = sources.items() <= version.data_files.items()
            if not is_unchanged or not writer.suits(version.table, version.table.schema()):
                break
        return None

    def _expire(self, retain_ms: int | None, default_max: int = 0) -> Expiry:
        for _ in attempts(self._has_ended):
            version = self._load()
            table, now_ms = version.table, _now_ms()
            now_ms = max(now_ms, min(table.metadata.last_updated_ms, now_ms + _CLOCK_LEAD_MS_MAX))
            retention = Retention.of(table, retain_ms, default_max)
            expiry = plan_expiry(table, retention, now_ms, partial(_origins, version))
            if not (ids := [snapshot.snapshot_id for snapshot in (*expiry.aged, *expiry.early)]):
                return expiry
            self._before_commit()
            try:
                if try_commit(version, [update.RemoveSnapshotsUpdate(snapshot_ids=ids)]):
                    return expiry
            except sdk.StepError:
                # Some catalogs refuse to remove a snapshot that another worker just removed.
                if all(map(self._load().table.snapshot_by_id, ids)):
                    raise
        raise conflict("other writers keep changing the table whose snapshots are being expired")

    def _delete_unused(self, aged: Iterable[Snapshot]) -> int:
        """Delete the unused files that are old, or that belonged to the `aged` snapshots."""
        before_s = time.time() - UNCOMMITTED_AGE_S
        version = self._load()
        files, provider = version.files, locations(version.table)
        candidates = {
            location
            for folder in (provider.data_path, provider.metadata_path)
            for location, modified_s in files.list_times(folder)
            if modified_s < before_s
        }
        with suppress(FileNotFoundError):  # Another worker is deleting the same files.
            candidates |= _used_files(version, aged)
        unused = {_base_name(each): each for each in candidates if is_own_file(version.table, each)}
        if unused:
            for location in _used_files(version, version.table.snapshots()):
                unused.pop(_base_name(location), None)
        for location in unused.values():
            version.on_progress()
            files.delete(location)
        return len(unused)


def _now_ms() -> int:
    return int(time.time() * 1000)


def _base_name(location: str) -> str:
    return location.rpartition("/")[2]


def _allows_cleanup(table: Table) -> bool:
    return table.properties.get("gc.enabled", "true").lower() == "true"


def _small_files(version: TableVersion, *, by_tier: bool) -> list[list[DataFile]]:
    """Group the small files of each partition.

    A tier has the files whose row counts have as many digits, so a row is rewritten only a few
    times however many writes follow it.
    """
    limit = target_file_bytes(version.table) // 2
    groups = defaultdict(list)
    for file in version.data_files:
        if file.file_size_in_bytes < limit:
            tier = len(str(file.record_count)) if by_tier else 0
            groups[file.spec_id, file.partition, tier].append(file)
    return [group for group in groups.values() if len(group) >= (_FILES_PER_TIER if by_tier else 2)]


def _log_warnings(table: Table, expiry: Expiry) -> None:
    for warning in expiry.warnings:
        _log.warning("iceberg_maintenance_limited", table=".".join(table.name()), reason=warning)


def _origins(version: TableVersion, snapshot: Snapshot) -> set[int | None]:
    """Return the IDs of the snapshots that added the files of a snapshot."""
    manifests = read_manifests(snapshot, version.files)
    return {entry.snapshot_id for manifest in manifests for entry in version.entries(manifest)}


def _used_files(version: TableVersion, snapshots: Iterable[Snapshot]) -> set[str]:
    used = set()
    for snapshot in snapshots:
        used.add(snapshot.manifest_list)
        for manifest in read_manifests(snapshot, version.files):
            version.on_progress()
            if manifest.manifest_path not in used:
                used.add(manifest.manifest_path)
                entries = read_entries(manifest, version.files)
                used.update(entry.data_file.file_path for entry in entries)
    return used
