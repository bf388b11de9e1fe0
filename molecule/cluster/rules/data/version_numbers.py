"""Number the versions of each process from 1, in the order in which they were stored.

Versions that are stored without a number are counted. Their numbers are stored
before a version of the process is added or deleted. Retention keeps the newest version, so no
number is used twice.
"""

from dataclasses import replace

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.entry_changes import Changes
from molecule.model.naming.ids import ProcessName, VersionId


def order(version: Version) -> tuple[int, int, str]:
    """Return the key that sorts the versions of one process, oldest first."""
    return version.number, version.put_at_ms, version.id


def numbered(state: ClusterState, process: ProcessName) -> list[tuple[int, Version]]:
    """Return the stored versions of a process with their numbers, oldest first."""
    versions = (state.versions[process, each] for each in state.versions_of.get(process, ()))
    counted = enumerate(sorted(versions, key=order), start=1)
    return [(version.number or position, version) for position, version in counted]


def find(state: ClusterState, process: str, version: str) -> int:
    """Return the number of a version, or 0 if it is not stored."""
    stored = state.versions.get((ProcessName(process), VersionId(version)))
    if stored is None:
        return 0
    return stored.number or next(
        (number for number, each in numbered(state, stored.process) if each is stored), 0
    )


def store(state: ClusterState, process: ProcessName, changes: Changes) -> None:
    """Store the numbers of a process's versions that were only counted so far."""
    if state.rules_version < replay_table.VERSION_NUMBERS:
        return
    for number, version in numbered(state, process):
        if not version.number:
            changes.dirty.mark("versions", f"{process}/{version.id}")
            state.versions[process, version.id] = replace(version, number=number)


def assign_next(state: ClusterState, process: ProcessName, changes: Changes) -> int:
    """Return the number to store with a new version."""
    if state.rules_version < replay_table.VERSION_NUMBERS:
        return 0
    store(state, process, changes)
    return 1 + max((number for number, _ in numbered(state, process)), default=0)
