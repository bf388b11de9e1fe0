"""Decide which cluster a backup or a log segment belongs to.

A name does not identify a cluster, because an empty reinstall has the same one. A cluster is
identified by the random data directory IDs of its current and former members, which every file
lists. A restore, a recovery and a promotion keep the former members' IDs, so they continue the
cluster that they replace.

Invariant: a file whose origin cannot be read belongs to no cluster, so no cluster deletes it.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import IO, Any, Final

from molecule.model.errors import CredentialUnavailable, DamagedData
from molecule.node.backup import file_format
from molecule.node.backup.destinations import Destination
from molecule.vault import backup_encryption
from molecule.vault.master_keys import MasterKey

_CLOCK_SKEW_MS: Final = 60_000


@dataclass(frozen=True, slots=True)
class FileOrigin:
    """The cluster that wrote a file. Without `directory_ids`, the cluster is unknown."""

    directory_ids: frozenset[str] = frozenset()
    generation: int = 0
    made_at_ms: int = 0
    """The creation time of a backup; 0 for a log segment."""
    missing_key: str = ""
    """The ID of the key without which the file does not reveal its cluster."""

    @classmethod
    def of(
        cls, members: Iterable[Sequence[str]], generation: int, made_at_ms: int = 0
    ) -> FileOrigin:
        """Return the origin for pairs of node ID and data directory ID."""
        return cls(frozenset(each for _, each in members if each), generation, made_at_ms)

    @property
    def is_damaged(self) -> bool:
        """Whether no key would help to identify the file."""
        return not self.directory_ids and not self.missing_key

    def continues(self, earlier: FileOrigin) -> bool:
        """Return whether the file `earlier` is part of this cluster's history.

        A generation's number is its start time. If another generation wrote the file after that
        time, two copies of one cluster have run concurrently, and each owns its own files.
        """
        if self.directory_ids.isdisjoint(earlier.directory_ids):
            return False
        return earlier.generation == self.generation or (
            earlier.generation < self.generation
            and earlier.made_at_ms <= self.generation + _CLOCK_SKEW_MS
        )


def history_of(cluster: FileOrigin, origins: Mapping[str, FileOrigin]) -> list[str]:
    """Return the sorted names of the files that belong to `cluster`."""
    names = []
    # A cluster remembers only its latest former members, so newer files vouch for older ones.
    for name in sorted(origins, reverse=True):
        if cluster.continues(origin := origins[name]):
            names.append(name)
            cluster = replace(cluster, directory_ids=cluster.directory_ids | origin.directory_ids)
    return names[::-1]


def group_by_cluster(origins: Mapping[str, FileOrigin]) -> list[list[str]]:
    """Return the sorted names of each cluster's backups. Damaged files are left out."""
    rest = {name: origin for name, origin in origins.items() if not origin.is_damaged}
    groups = []
    while rest:
        newest = rest[max(rest, key=lambda name: (rest[name].generation, name))]
        names = history_of(newest, rest) or sorted(
            name for name, origin in rest.items() if origin.missing_key == newest.missing_key
        )
        groups.append(names)
        rest = {name: origin for name, origin in rest.items() if name not in names}
    return sorted(groups)


class OriginReader:
    """Reads the origins of the files in one location, and remembers them, as files never change."""

    def __init__(self) -> None:
        self._known: dict[str, FileOrigin] = {}

    async def read(
        self, location: Destination, names: Iterable[str], keys: Sequence[MasterKey]
    ) -> dict[str, FileOrigin]:
        """Return the origin of each named file that still exists."""
        origins: dict[str, FileOrigin] = {}
        for name in names:
            try:
                origins[name] = self._known.get(name) or await _read_file(location, name, keys)
            except FileNotFoundError:
                continue  # Another voter has just pruned it.
        self._known = {name: origin for name, origin in origins.items() if origin.directory_ids}
        return origins


async def _read_file(location: Destination, name: str, keys: Sequence[MasterKey]) -> FileOrigin:
    origins: list[FileOrigin] = []
    await location.read(name, lambda file: origins.append(_parse_origin(file, keys)))
    return origins[0]


def _parse_origin(file: IO[bytes], keys: Sequence[MasterKey]) -> FileOrigin:
    head = file.readline(backup_encryption.HEAD_BYTES_MAX)
    fields: Mapping[str, Any] = {}
    try:
        fields = backup_encryption.read_header(head)
        if "members" not in fields:
            # The encrypted manifest always lists the members.
            fields = file_format.read_manifest(head, file, keys)
        return FileOrigin.of(fields["members"], fields["generation"], fields.get("made_at_ms", 0))
    except CredentialUnavailable:
        return FileOrigin(made_at_ms=fields.get("made_at_ms", 0), missing_key=fields["master_key"])
    except DamagedData, KeyError, TypeError, ValueError:
        return FileOrigin()
