"""Read which files a table's earlier versions use, and delete expired log entries.

Log entries expire in `delta.maintain`, in a compaction, and after every 500th commit.
"""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final, NamedTuple

import orjson

from molecule import sdk
from molecule.connectors.delta._folder import LOG, TableFolder

_ENTRY: Final = re.compile(rf"{LOG}/(\d{{20}})\.([^/]*(?:json|parquet|crc))")
_WHOLE_CHECKPOINT: Final = re.compile(r"checkpoint(\.[-0-9a-f]{36})?\.(parquet|json)")
"""Excludes a checkpoint in several parts, which may be incomplete."""
_FILE_ACTIONS: Final = ("add", "remove", "cdc")
_PARALLEL_READS: Final = 16


class _Entry(NamedTuple):
    version: int
    suffix: str
    name: str
    modified_s: float


class History:
    """The log of a table, of which the versions that were current since `cutoff_s` are retained."""

    def __init__(self, folder: TableFolder, cutoff_s: float) -> None:
        self._folder = folder
        self._cutoff_s = cutoff_s
        self._entries = sorted(
            _Entry(int(match[1]), match[2], name, modified_s)
            for name, modified_s in folder.list_times(LOG)
            if (match := _ENTRY.fullmatch(name))
        )
        self._commits = {each.version: each for each in self._entries if each.suffix == "json"}
        recent = (each.version for each in self._commits.values() if each.modified_s >= cutoff_s)
        self._oldest_retained = min(recent, default=max(self._commits, default=0) + 1) - 1

    def files(self) -> Iterator[tuple[str, bool]]:
        """Yield the path in each file action, and whether that action retains the file.

        A file of a retained version is either still current, or a later commit has removed it.
        """
        entries = [*self._commits.values()]
        entries += (
            each
            for each in self._entries
            if each.suffix.startswith("checkpoint")
            and not each.suffix.endswith("crc")
            and not {each.version - 1, each.version + 1} <= self._commits.keys()
        )
        with ThreadPoolExecutor(_PARALLEL_READS, "delta-log") as readers:
            for start in range(0, len(entries), _PARALLEL_READS):
                for files in readers.map(self._files_of, entries[start : start + _PARALLEL_READS]):
                    yield from files

    def delete_expired(self) -> None:
        """Delete the entries before the checkpoint on which the oldest retained version builds."""
        checkpoints = (
            each.version
            for each in self._entries
            if each.version <= self._oldest_retained and _WHOLE_CHECKPOINT.fullmatch(each.suffix)
        )
        first_kept = max(checkpoints, default=0)
        self._folder.delete([each.name for each in self._entries if each.version < first_kept])

    def _files_of(self, entry: _Entry) -> list[tuple[str, bool]]:
        try:
            return [
                (action[kind]["path"], self._retains(entry, kind, action[kind]))
                for action in self._actions(entry.name)
                for kind in _FILE_ACTIONS
                if action.get(kind)
            ]
        except FileNotFoundError:
            message = f"{self._folder.name}: another writer deleted {entry.name} during maintenance"
            raise sdk.refused(message, "conflict", sdk.ErrorClass.TRANSIENT_DEFINITE) from None
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise sdk.refused(
                f"{self._folder.name}: no file was deleted, because {entry.name} is damaged "
                f"({str(error)[:200]}); restore it from a backup",
                "table_mismatch",
            ) from error

    def _retains(self, entry: _Entry, kind: str, action: dict[str, Any]) -> bool:
        if (action.get("deletionTimestamp") or 0) >= self._cutoff_s * 1000:
            return True
        if entry.suffix == "json":
            return entry.version > self._oldest_retained
        is_recent = entry.version >= self._oldest_retained or entry.modified_s >= self._cutoff_s
        return kind == "add" and is_recent

    def _actions(self, name: str) -> Iterator[dict[str, Any]]:
        for action in _parse(name, self._folder.read(name)):
            if sidecar := action.get("sidecar"):
                part = f"{LOG}/_sidecars/{sidecar['path'].rpartition('/')[2]}"
                yield from _parse(part, self._folder.read(part))
            else:
                yield action


def _parse(name: str, content: bytes) -> Iterator[dict[str, Any]]:
    import pyarrow as pa
    import pyarrow.parquet as pq

    if not content.strip():
        raise ValueError("the file is empty")
    if name.endswith(".json"):
        yield from (orjson.loads(line) for line in content.splitlines() if line.strip())
        return
    columns = ["add.path", "remove.path", "remove.deletionTimestamp", "sidecar.path"]
    for batch in pq.ParquetFile(pa.BufferReader(content)).iter_batches(columns=columns):
        yield from batch.to_pylist()
