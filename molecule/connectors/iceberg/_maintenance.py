"""Compact small files, expire snapshots, and delete the files that no snapshot uses.

Invariant: a file is deleted only if Molecule wrote it for this table, and no snapshot uses it.
"""

import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import pairwise
from typing import Final

from pyiceberg.manifest import DataFile
from pyiceberg.table import Table, TableProperties, update
from pyiceberg.table.refs import MAIN_BRANCH
from pyiceberg.table.snapshots import Operation, Snapshot, ancestors_of

from molecule import sdk
from molecule.connectors.iceberg._errors import conflict
from molecule.connectors.iceberg._files import is_own_file
from molecule.connectors.iceberg._reading import TableVersion, read_entries, read_manifests
from molecule.connectors.iceberg._snapshots import FileChange, NewSnapshot, attempts, try_commit
from molecule.connectors.iceberg._writing import DataWriter, locations, target_file_bytes
from molecule.connectors.iceberg.effect_keys import EffectKeys

RECENT_SNAPSHOTS: Final = "molecule.recent-snapshots"
"""The table property that lets writes expire snapshots. Of those before the given number of recent
ones, only the last of each hour is kept.
"""
UNCOMMITTED_AGE_S: Final = 24 * 3600
"""The age until which an unused file may belong to a write or a read that is still running."""
_HOUR_MS: Final = 3_600_000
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

    def after_write(self, table: Table, parent: Snapshot | None) -> None:
        """Do a bounded amount of work after every tenth write, and after the first of an hour."""
        is_new_hour = parent and parent.timestamp_ms // _HOUR_MS < _now_ms() // _HOUR_MS
        if not is_new_hour and EffectKeys(table.properties).writes % _WRITES_BETWEEN_RUNS:
            return
        version = self._load()
        self._compact(version, _small_files(version, by_tier=True))
        if RECENT_SNAPSHOTS in table.properties and _allows_cleanup(table):
            self._expire(None)
            if is_new_hour:
                self._delete_unused(())

    def run(self, retain_ms: int | None) -> dict[str, int]:
        """Do all possible work, and return its counts."""
        compacted = expired = deleted = 0
        version, tries = self._load(), attempts(self._has_ended)
        pending = {file for group in _small_files(version, by_tier=False) for file in group}
        while groups := [g for g in _small_files(version, by_tier=False) if pending & set(g)]:
            if change := self._compact(version, groups):
                compacted += len(change.removed)
                pending.difference_update(change.removed)
            elif next(tries, None) is None:
                raise conflict("other writers keep changing the files that are being compacted")
            version = self._load()
        if _allows_cleanup(version.table):
            aged, thinned = self._expire(retain_ms)
            expired, deleted = len(aged) + len(thinned), self._delete_unused(aged)
        return {
            "compacted_files": compacted,
            "expired_snapshots": expired,
            "deleted_files": deleted,
        }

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

    def _expire(self, retain_ms: int | None) -> tuple[list[Snapshot], list[Snapshot]]:
        for _ in attempts(self._has_ended):
            version = self._load()
            aged, thinned = _expired_snapshots(version.table, retain_ms)
            if not (ids := [snapshot.snapshot_id for snapshot in (*aged, *thinned)]):
                return [], []
            self._before_commit()
            try:
                if try_commit(version, [update.RemoveSnapshotsUpdate(snapshot_ids=ids)]):
                    return aged, thinned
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


def _expired_snapshots(
    table: Table, retain_ms: int | None
) -> tuple[list[Snapshot], list[Snapshot]]:
    """Return the snapshots that were superseded too long ago, and those that are thinned out."""
    properties, metadata = table.properties, table.metadata
    if retain_ms is None:
        default = TableProperties.MAX_SNAPSHOT_AGE_MS_DEFAULT
        retain_ms = int(properties.get(TableProperties.MAX_SNAPSHOT_AGE_MS, default))
    protected = {ref.snapshot_id for ref in metadata.refs.values()}
    for name, ref in metadata.refs.items():
        if name != MAIN_BRANCH and ref.snapshot_ref_type == "branch":
            history = ancestors_of(table.snapshot_by_id(ref.snapshot_id), metadata)
            protected.update(snapshot.snapshot_id for snapshot in history)
    newest_first = sorted(metadata.snapshots, key=lambda each: -each.timestamp_ms)
    minimum = int(properties.get(TableProperties.MIN_SNAPSHOTS_TO_KEEP, 1))
    recent = int(properties.get(RECENT_SNAPSHOTS, len(newest_first)))
    cutoff_ms = max(_now_ms(), metadata.last_updated_ms) - retain_ms
    aged, thinned = [], []
    for rank, (successor, snapshot) in enumerate(pairwise(newest_first), 1):
        if rank < minimum or snapshot.snapshot_id in protected:
            continue
        is_same_hour = successor.timestamp_ms // _HOUR_MS == snapshot.timestamp_ms // _HOUR_MS
        if successor.timestamp_ms <= cutoff_ms:
            aged.append(snapshot)
        elif rank >= recent and is_same_hour:
            thinned.append(snapshot)
    return aged, thinned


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
