"""Track key sets, whose entries are in the document store and are read only by workers.

A *claim set* holds the `dedup` claims of a long list, and lives as long as a single claim would. A
*read record* holds the digests of the rows that a step has read, so that a retry recognises them.

Invariant: the read records of an origin are removed together.
"""

import heapq
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from molecule.cluster.rules.data import document_refs
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.key_table import KeySet
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState

SETS_PER_GROUP_MAX: Final = 1_000
READS_KEPT_MS: Final = 30 * 24 * 3_600_000
_GROUPS_MAX: Final = 10_000
_EXPIRED_PER_ENTRY: Final = 16
_READS: Final = "reads:"


def scope_group(environment: str, scope: str) -> str:
    """Return the group of a scope's claim sets."""
    return "claims:" + fingerprint(f"{environment}\0{scope}").hex()


def is_scope_group(group: str) -> bool:
    """Return whether a group holds claim sets."""
    return not group.startswith(_READS)


def reads_group(origin: str) -> str:
    """Return the group of the read records of an execution and its retries."""
    return _READS + origin


def has_all_reads(state: ClusterState, origin: str) -> bool:
    """Return whether an origin has read records, and none was left out for lack of room."""
    return 0 < len(state.key_sets.get(reads_group(origin), ())) < SETS_PER_GROUP_MAX


def active(state: ClusterState, group: str) -> list[KeySet]:
    """Return the sets of a group that have not expired, oldest first."""
    sets = state.key_sets.get(group, {}).values()
    valid = (one for one in sets if not 0 < one.until_ms <= state.time_ms)
    return sorted(valid, key=lambda one: (one.serial, -one.until_ms))


def insert(state: ClusterState, group: str, name: str, key_set: KeySet) -> None:
    """Insert a set into the table and its indexes."""
    state.key_sets.setdefault(group, {})[name] = key_set
    if key_set.until_ms:
        heapq.heappush(state.key_set_ends, (key_set.until_ms, group, name))
    else:
        state.held_key_sets.setdefault(key_set.execution, {})[group, name] = None


def put(state: ClusterState, group: str, name: str, key_set: KeySet, changes: Changes) -> None:
    """Add or replace a set."""
    for part in key_set.parts:
        document_refs.add_reference(state, changes, digest=part.digest, size_bytes=part.size_bytes)
    remove(state, group, name, changes)
    changes.dirty.mark("key_sets", join_row_key((group, name)))
    insert(state, group, name, key_set)


def remove(state: ClusterState, group: str, name: str, changes: Changes) -> None:
    """Remove a set, if it exists."""
    key_set = state.key_sets.get(group, {}).pop(name, None)
    if key_set is None:
        return
    changes.dirty.mark("key_sets", join_row_key((group, name)))
    document_refs.release(state, changes, (part.digest for part in key_set.parts))
    if not state.key_sets[group]:
        del state.key_sets[group]
    if not key_set.until_ms:
        del state.held_key_sets[key_set.execution][group, name]
        if not state.held_key_sets[key_set.execution]:
            del state.held_key_sets[key_set.execution]


def commit(state: ClusterState, execution: ExecutionId, changes: Changes) -> None:
    """Keep each claim set of a completed execution for its window."""
    for group, name in sorted(state.held_key_sets.get(execution, ())):
        held = state.key_sets[group][name]
        until_ms = clamp_instant(state.time_ms + max(held.window_ms, 1))
        put(state, group, name, replace(held, until_ms=until_ms), changes)


def release(state: ClusterState, execution: ExecutionId, changes: Changes) -> None:
    """Remove the claim sets of an execution that has not completed."""
    for group, name in sorted(state.held_key_sets.get(execution, ())):
        remove(state, group, name, changes)


def release_effects(
    state: ClusterState, execution: ExecutionId, effects: Iterable[bytes], changes: Changes
) -> None:
    """Release the claims that these effects have in an execution's claim sets."""
    released = tuple(sorted(effects))
    for group, name in sorted(state.held_key_sets.get(execution, ())):
        put(state, group, name, replace(state.key_sets[group][name], released=released), changes)


def on_finished(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Remove the read records of an execution that left nothing for a retry to do."""
    group = reads_group(execution.id)
    if group in state.key_sets and execution.state is ExecutionState.COMPLETED:
        progress = ensure_progress(execution)
        if not (progress.caught_errors or progress.dead_letters):
            _remove_group(state, group, changes)


def make_room(state: ClusterState, changes: Changes) -> None:
    """If there are too many groups, remove the oldest read records of finished executions."""
    if len(state.key_sets) < _GROUPS_MAX:
        return
    origins = (group.removeprefix(_READS) for group in state.key_sets if group.startswith(_READS))
    unused = (one for one in origins if one not in state.executions and one not in state.retries)
    for origin in heapq.nsmallest(_GROUPS_MAX // 10, unused):  # Ids sort by their time of creation.
        _remove_group(state, reads_group(origin), changes)


def expire(state: ClusterState, changes: Changes) -> None:
    """Remove a batch of expired sets."""
    ends, left = state.key_set_ends, _EXPIRED_PER_ENTRY
    while left and ends and ends[0][0] <= state.time_ms:
        until_ms, group, name = heapq.heappop(ends)
        # Skip sets that are gone or were replaced; other replicas may not have this heap entry.
        key_set = state.key_sets.get(group, {}).get(name)
        if key_set is not None and key_set.until_ms == until_ms:
            left -= 1
            if group.startswith(_READS):
                _remove_group(state, group, changes)
            else:
                remove(state, group, name, changes)


def _remove_group(state: ClusterState, group: str, changes: Changes) -> None:
    for name in sorted(state.key_sets[group]):
        remove(state, group, name, changes)
    # The heap would otherwise keep an entry for every completed load until its expiry time.
    if len(state.key_set_ends) > 4 * _GROUPS_MAX:
        sets = state.key_sets
        state.key_set_ends[:] = sorted(
            end for end in state.key_set_ends if end[2] in sets.get(end[1], ())
        )
