"""Reserve the `dedup` keys of an execution that has delivered some rows only in part.

A reservation is a claim or a claim set under a second name, which the execution's origin holds.

Invariant: a reserved key is a duplicate for every execution except the repairs of that origin.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster.rules.data import key_claims, key_sets
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.records.key_table import Claim, KeySet
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.naming.ids import ExecutionId

_SUFFIX: Final = key_claims.RESERVED_SUFFIX


def reserve(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Reserve each key that the execution has claimed, for that claim's window."""
    origin = _origin(execution)
    for name, window_ms in ensure_progress(execution).claims.items():
        changes.dirty.mark("claims", name + _SUFFIX)
        until_ms = clamp_instant(state.time_ms + window_ms)
        key_claims.put(state, name + _SUFFIX, Claim(b"", origin, until_ms))
    for group, name in sorted(state.held_key_sets.get(execution.id, ())):
        held = state.key_sets[group][name]
        until_ms = clamp_instant(state.time_ms + max(held.window_ms, 1))
        reserved = replace(held, execution=origin, until_ms=until_ms)
        key_sets.put(state, group, name + _SUFFIX, reserved, changes)


def binding_claim(state: ClusterState, execution: Execution, name: str) -> Claim | None:
    """Return another origin's reservation of a key, or else the key's claim."""
    reserved = key_claims.active_claim(state, name + _SUFFIX)
    if reserved is not None and reserved.execution != _origin(execution):
        return reserved
    return key_claims.active_claim(state, name)


def binding_sets(state: ClusterState, execution: Execution, group: str) -> list[KeySet]:
    """Return the active sets of a group, without the reservations of the execution's origin."""
    origin, sets = _origin(execution), state.key_sets.get(group, {}).items()
    own = [one for name, one in sets if one.execution == origin and name.endswith(_SUFFIX)]
    return [one for one in key_sets.active(state, group) if one not in own]


def _origin(execution: Execution) -> ExecutionId:
    return ExecutionId(execution.origin or execution.id)
