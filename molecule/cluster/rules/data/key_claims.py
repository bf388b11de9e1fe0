"""Let executions claim keys, so that a message delivered twice is processed once.

A claim belongs to an effect key, which is the same in every attempt, retry and redrive. Open
claims are in memory. Committed claims move to the keyed store while memory is more than half full.

Invariant: while a claim is valid, only the effect that made it is allowed to proceed.
"""

import heapq
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import key_sets
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes, DirtyMarks
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.records.key_table import Claim
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.encoding.key_sets import claim_key
from molecule.model.naming.ids import ExecutionId
from molecule.wire.v1 import state_pb2

CLAIMED: Final = "claimed"
DUPLICATE: Final = "duplicate"
RESERVED_SUFFIX: Final = ".reserved"

_SPACE: Final = "claim"
_EXPIRED_PER_ENTRY: Final = 64
"""How many expired claims one log entry may remove. Each command in the entry adds two more, so
that removal keeps up with new claims.
"""


def claim_id(environment: str, scope: str, key: str) -> str:
    """Return the id of a claim, which is a digest because keys can be long."""
    return claim_key(environment, scope, key).hex()


def active_claim(state: ClusterState, name: str) -> Claim | None:
    """Return the claim with this id, or None if there is none or it has expired."""
    claim = state.claims.get(name) or _stored(state, name)
    if claim is None or 0 < claim.until_ms <= state.time_ms:
        return None
    return claim


def any_exist(state: ClusterState) -> bool:
    """Return whether there may be an active claim or reservation."""
    count = state.keyed.count
    return bool(state.claims or count(_SPACE) or count(_SPACE + RESERVED_SUFFIX))


def limit_reached(state: ClusterState, count: int = 1) -> str:
    """Return the name of the limit that rules out this many new claims, or an empty string."""
    if len(state.claims) + count > state.bounds.claims_max:
        return "claims_max"
    is_full = _is_crowded(state, count) and not state.keyed.has_room(count)
    return "stored_keys_max" if is_full else ""


def has_room_for_list(state: ClusterState, count: int) -> bool:
    """Return whether the keys of a list may become single claims, and leave room for others."""
    if state.rules_version < replay_table.CROWDED_CLAIMS:
        return len(state.claims) + count <= state.bounds.claims_max // 2
    return not limit_reached(state, count + state.bounds.claims_max // 4)


def take(
    state: ClusterState,
    execution: Execution,
    changes: Changes,
    *,
    name: str,
    effect: bytes,
    window_ms: int,
) -> None:
    """Grant an unclaimed key to an effect of `execution`, which must have a progress record."""
    changes.dirty.mark("claims", name)
    state.claims[name] = Claim(effect, execution.id)
    if execution.progress is not None:
        execution.progress.claims[name] = window_ms


def share(
    state: ClusterState, execution: Execution, changes: Changes, *, name: str, window_ms: int
) -> None:
    """Let a retry share the claim of an execution that has not finished yet.

    Do nothing if the retry, `execution`, already has the claim.
    """
    claim, own_claims = state.claims.get(name), ensure_progress(execution).claims
    if claim is None or claim.until_ms:
        return
    if name in own_claims or state.rules_version < replay_table.SHARED_CLAIMS:
        return
    changes.dirty.mark("claims", name)
    state.claims[name] = replace(claim, others=(*claim.others, execution.id))
    own_claims[name] = window_ms


def commit(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Keep each claim of a completed execution valid for its window."""
    key_sets.commit(state, execution.id, changes)
    progress = execution.progress
    for name, window_ms in (progress.claims if progress is not None else {}).items():
        changes.dirty.mark("claims", name)
        claim = state.claims[name]
        for other in _other_holders(claim, execution.id):
            _drop_from_holder(state, other, {name}, changes)
        until_ms = clamp_instant(state.time_ms + window_ms)
        put(state, name, Claim(claim.effect, execution.id, until_ms))


def commit_early(
    state: ClusterState,
    execution: ExecutionId,
    names: Iterable[str],
    window_ms: int,
    changes: Changes,
) -> None:
    """Keep some claims of an execution for their window, however that execution ends."""
    by_holder: dict[ExecutionId, set[str]] = {}
    for name in sorted(names):
        changes.dirty.mark("claims", name)
        claim = state.claims[name]
        for holder in (claim.execution, *claim.others):
            by_holder.setdefault(holder, set()).add(name)
        put(state, name, Claim(claim.effect, execution, clamp_instant(state.time_ms + window_ms)))
    for holder, committed in by_holder.items():
        _drop_from_holder(state, holder, committed, changes)


def release(
    state: ClusterState, execution: ExecutionId, names: Iterable[str], changes: Changes
) -> None:
    """Release the claims of an execution that did not complete, unless a retry shares them."""
    for name in names:
        changes.dirty.mark("claims", name)
        claim = state.claims[name]
        if others := _other_holders(claim, execution):
            state.claims[name] = replace(claim, execution=others[0], others=tuple(others[1:]))
        else:
            del state.claims[name]


def _other_holders(claim: Claim, execution: ExecutionId) -> list[ExecutionId]:
    return [holder for holder in (claim.execution, *claim.others) if holder != execution]


def _drop_from_holder(
    state: ClusterState, holder: ExecutionId, dropped: set[str], changes: Changes
) -> None:
    if (running := state.executions.get(holder)) is not None:
        changes.touch(running)
        for name in sorted(dropped):
            del ensure_progress(running).claims[name]
        return
    changes.dirty.mark("leftovers", holder)
    remaining = tuple(claim for claim in state.leftovers[holder].claims if claim not in dropped)
    state.leftovers[holder] = replace(state.leftovers[holder], claims=remaining)


def put(state: ClusterState, name: str, claim: Claim) -> None:
    """Keep a committed claim, in memory if there is room."""
    if _is_crowded(state, name not in state.claims) or _stored(state, name):
        _move_to_store(state, name, claim)
    else:
        insert(state, name, claim)


def insert(state: ClusterState, name: str, claim: Claim) -> None:
    """Insert a claim into the table and, if it expires, into the expiry heap."""
    state.claims[name] = claim
    if claim.until_ms:
        heapq.heappush(state.claim_ends, (claim.until_ms, name))


def expire(state: ClusterState, dirty: DirtyMarks, *, commands_now: int) -> None:
    """Remove a batch of claims from memory that have expired or must make room."""
    left = 2 * commands_now + _EXPIRED_PER_ENTRY
    ends = state.claim_ends
    while left and ends and (ends[0][0] <= state.time_ms or _is_crowded(state)):
        until_ms, name = heapq.heappop(ends)
        claim = state.claims.get(name)
        # Skip keys that were claimed again; other replicas may not have this leftover heap entry.
        if claim is not None and claim.until_ms == until_ms:
            dirty.mark("claims", name)
            if until_ms > state.time_ms:
                _move_to_store(state, name, claim)
            else:
                del state.claims[name]
            left -= 1


def _is_crowded(state: ClusterState, added: int = 0) -> bool:
    is_active = state.rules_version >= replay_table.CROWDED_CLAIMS
    return is_active and len(state.claims) + added > state.bounds.claims_max // 2


def _space(name: str) -> str:
    # Reservations are rare, and a lookup in an empty space needs no disk read.
    return _SPACE + RESERVED_SUFFIX if name.endswith(RESERVED_SUFFIX) else _SPACE


def _stored(state: ClusterState, name: str) -> Claim | None:
    keyed, space = state.keyed, _space(name)
    entry = keyed.entry(space, keyed.digest(name.encode())) if keyed.count(space) else None
    if entry is None:
        return None
    row = state_pb2.ClaimRow.FromString(entry.value)
    return Claim(row.effect, ExecutionId(row.execution), entry.expires_at_ms)


def _move_to_store(state: ClusterState, name: str, claim: Claim) -> None:
    state.claims.pop(name, None)
    row = state_pb2.ClaimRow(effect=claim.effect, execution=claim.execution)
    value, key = row.SerializeToString(deterministic=True), state.keyed.digest(name.encode())
    state.keyed.put(_space(name), key, value, expires_at_ms=claim.until_ms)
