"""Handle the commands with which an owner stores and lists key sets. Each may be repeated."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import orjson

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import key_claims, key_reservations, key_sets
from molecule.cluster.rules.executions import fencing
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.key_table import KeySet
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.model.document import DocumentRef
from molecule.model.encoding import key_sets as encoding
from molecule.model.naming import part_ids
from molecule.model.naming.ids import Digest, ExecutionId
from molecule.wire.v1 import commands_pb2 as wire


def record_read(state: ClusterState, command: wire.RecordRead, changes: Changes) -> Outcome:
    """Add the next read record of a list, and return all of its records."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_use_tables(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="read"
        )
    origin = execution.origin or part_ids.parent_of(execution.id) or execution.id
    group, prefix = key_sets.reads_group(origin), fingerprint(command.effect_key).hex()
    known = state.key_sets.get(group, {})
    records: list[KeySet] = []
    while (name := f"{prefix}.{len(records)}") in known:
        records.append(known[name])
    has_room = len(known) < key_sets.SETS_PER_GROUP_MAX
    if command.parts and command.generation == len(records) and has_room:
        key_sets.make_room(state, changes)
        until_ms = clamp_instant(state.time_ms + key_sets.READS_KEPT_MS)
        records.append(KeySet(execution.id, _parts(command.parts), until_ms=until_ms))
        key_sets.put(state, group, name, records[-1], changes)
    return _answer({"sets": [_describe(state, one) for one in records], "has_room": has_room})


def claim_key_set(state: ClusterState, command: wire.ClaimKeySet, changes: Changes) -> Outcome:
    """Carry out one stage of claiming the keys of a long list."""
    if command.stage in ("list", "keep") and state.rules_version >= replay_table.KEPT_CLAIMS:
        return _keep_delivered(state, command, changes)
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_use_tables(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="claim"
        )
    if command.sequence != execution.sequence:
        return Rejected("stale_sequence", {"current": execution.sequence})
    if len(command.entries) % encoding.ENTRY_BYTES:
        return Rejected("invalid", {"field": "entries"})
    if command.stage == "check":
        return _answer(list(_single_claims(state, execution, command.entries)))
    if command.stage not in ("open", "close"):
        return Rejected("invalid", {"field": "stage"})
    group = key_sets.scope_group(execution.environment, command.scope)
    name = fingerprint(f"{execution.id}\0{command.effect_key}").hex()
    known = state.key_sets.get(group, {})
    if command.stage == "close" and name not in known:
        return _answer({})
    if name not in known and len(known) >= key_sets.SETS_PER_GROUP_MAX:
        return Rejected("limit", {"limit": "claim_sets_per_scope"})

    if not command.parts or _convert(state, execution, command, changes):
        key_sets.remove(state, group, name, changes)
        return _answer({})
    if name not in known:
        state.serial_last += 1
    serial = known[name].serial if name in known else state.serial_last
    own = KeySet(execution.id, _parts(command.parts), serial, clamp_duration(command.window_ms))
    if state.rules_version >= replay_table.KEPT_CLAIMS:
        own = replace(own, environment=execution.environment)
    key_sets.put(state, group, name, own, changes)
    sets = key_reservations.binding_sets(state, execution, group)
    older = [_describe(state, one) for one in sets if one.serial < serial]
    return _answer({"sets": older, "has_claims": key_claims.any_exist(state)})


def unchecked_sets(
    state: ClusterState, execution: Execution, command: wire.ClaimKey, key: bytes
) -> Outcome | None:
    """Return the parts in which the worker must look for a key before it may claim that key."""
    group = key_sets.scope_group(execution.environment, command.scope)
    sets = key_reservations.binding_sets(state, execution, group)
    unchecked = [_describe(state, one, key) for one in sets if one.serial > command.checked_serial]
    return _answer({"sets": unchecked, "key": key.hex()}) if unchecked else None


def _keep_delivered(state: ClusterState, command: wire.ClaimKeySet, changes: Changes) -> Outcome:
    """List or commit the claims of an execution that is about to fail, or has been stopped."""
    holder = ExecutionId(command.execution)
    execution, straggler = state.executions.get(holder), state.stragglers.get(holder)
    if execution is not None and fencing.may_use_tables(execution, command.token):
        names = tuple(execution.progress.claims if execution.progress else ())
    elif holder in state.leftovers and straggler is not None and straggler.token == command.token:
        names = state.leftovers[holder].claims
    else:
        return fencing.reject_stale(state, holder, command.token, changes, command_name="claim")
    held = {at: state.key_sets[at[0]][at[1]] for at in sorted(state.held_key_sets.get(holder, ()))}
    if command.stage == "list":
        sets = [_describe(state, one) for one in held.values()]
        return _answer({"sets": sets, "has_claims": bool(names)})
    for (group, name), one in held.items():
        if one.serial == command.serial and command.parts:
            until_ms = clamp_instant(state.time_ms + max(one.window_ms, 1))
            kept = replace(one, parts=_parts(command.parts), until_ms=until_ms)
            # The held set stays, because another owner may still complete the execution.
            key_sets.put(state, group, f"{name}.kept", kept, changes)
    joined, size = command.effects, encoding.KEY_BYTES
    effects = {joined[start : start + size] for start in range(0, len(joined), size)}
    delivered = [name for name in names if state.claims[name].effect in effects]
    key_claims.commit_early(state, holder, delivered, clamp_duration(command.window_ms), changes)
    return _answer({})


def _convert(
    state: ClusterState, execution: Execution, command: wire.ClaimKeySet, changes: Changes
) -> bool:
    """Turn the entries into single claims, which are cheaper to check, if there is room."""
    count = len(command.entries) // encoding.ENTRY_BYTES
    if not count or not key_claims.has_room_for_list(state, count):
        return False
    changes.touch(execution)
    ensure_progress(execution)
    window_ms = clamp_duration(command.window_ms)
    for key, effect in encoding.decode(command.entries):
        name = key.hex()
        if (claim := key_claims.active_claim(state, name)) is None:
            key_claims.take(
                state, execution, changes, name=name, effect=effect, window_ms=window_ms
            )
        elif claim.effect == effect:
            key_claims.share(state, execution, changes, name=name, window_ms=window_ms)
    return True


def _single_claims(
    state: ClusterState, execution: Execution, entries: bytes
) -> Iterable[tuple[int, str, str]]:
    """Yield the index and the holder of each entry whose key another effect has claimed."""
    for index, (key, effect) in enumerate(encoding.decode(entries)):
        claim = key_reservations.binding_claim(state, execution, key.hex())
        if claim is not None and claim.effect != effect:
            yield index, claim.execution, _status(state, claim.execution, claim.until_ms)


def _describe(state: ClusterState, key_set: KeySet, key: bytes | None = None) -> dict[str, Any]:
    parts = key_set.parts
    if key is not None:
        parts = (parts[encoding.part_of(key, len(parts))],)
    return {
        "execution": key_set.execution,
        "status": _status(state, key_set.execution, key_set.until_ms),
        "serial": key_set.serial,
        "parts": [[part.digest, part.size_bytes] for part in parts],
        "released": [effect.hex() for effect in key_set.released],
    }


def _status(state: ClusterState, holder: ExecutionId, until_ms: int) -> str:
    if until_ms:
        return encoding.COMPLETED
    return encoding.STOPPING if holder in state.leftovers else encoding.RUNNING


def _parts(parts: Iterable[wire.DocumentRef]) -> tuple[DocumentRef, ...]:
    return tuple(DocumentRef(Digest(part.digest), max(part.size_bytes, 0)) for part in parts)


def _answer(value: object) -> Applied:
    return Applied(0, {"answer": encoding.SETS, "value": orjson.dumps(value).decode()})
