"""Handle key table and key claim commands from the owner of an execution or an operator.

`key_table_changes.py` and `key_claims.py` make the changes, and `state_effect_results.py` makes
a repeated command idempotent.
"""

import json
from typing import Final

from molecule.cluster.handlers.data import key_set_commands
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import key_claims, key_reservations, key_table_changes
from molecule.cluster.rules.executions import fencing, state_effect_results
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import CachedResult, Execution, ensure_progress
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.key_table import TableName
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.effect import SAVE_VARIABLES_STEP, VARIABLES_SAVED
from molecule.model.naming.ids import EffectKey, ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

_READ_LENGTH_MAX: Final = 256 * 1024
"""A batch of reads ends once its values have this many characters."""


def use_table(state: ClusterState, command: wire.UseTable, changes: Changes) -> Outcome:
    """Read or change table rows on behalf of an execution."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_use_tables(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="table"
        )
    name, change = TableName(execution.environment, command.change.table), command.change
    if change.action == "get":
        refusal = key_table_changes.validate(state, name, change, may_read=True)
        if command.more:
            return refusal or _read_rows(state, execution, command)
        row = key_table_changes.lookup(state, name, change)
        return refusal or Applied(0, key_table_changes.lookup_facts(row))
    if command.more_keys and len(command.more_keys) != len(command.more):
        return Rejected("invalid", {"field": "more_keys"})
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    early_outcome = early_outcome or key_table_changes.validate(state, name, change, may_read=False)
    if isinstance(early_outcome, Applied) and command.more_keys:
        return _count_written(execution, command) or early_outcome
    if early_outcome is not None:
        return early_outcome

    answer, detail = key_table_changes.evaluate(state, name, change)
    if answer == key_table_changes.DONE:
        key_table_changes.apply_change(state, name, change, changes)
        is_saving = name.table == "variables" and f"/{SAVE_VARIABLES_STEP}/" in command.effect_key
        if is_saving and state.rules_version >= replay_table.MOVED_BOOKMARKS:
            # The execution may be stopped before it can report that its bookmark has moved.
            changes.add_event(state, execution, VARIABLES_SAVED, {}, always=True)
        if command.more:
            return _write_more(state, execution, command, changes)
    return state_effect_results.cache_result(
        execution, command.effect_key, CachedResult(answer, detail), changes
    )


def _read_rows(state: ClusterState, execution: Execution, command: wire.UseTable) -> Outcome:
    """Return the values of a prefix of the rows as a JSON list, with null for a missing row."""
    values: list[str | None] = []
    tags, length = [], 0
    for change in (command.change, *command.more):
        name = TableName(execution.environment, change.table)
        refusal = key_table_changes.validate(state, name, change, may_read=True)
        if refusal or change.action != "get" or length >= _READ_LENGTH_MAX:
            break
        row = key_table_changes.lookup(state, name, change)
        values.append(row.value if row else None)
        tags.append(row.tags if row else "")
        length += len(row.value) + len(row.tags) if row else 0
    facts = {"answer": "rows", "value": json.dumps(values, ensure_ascii=False)}
    return Applied(0, facts | ({"tags": json.dumps(tags, ensure_ascii=False)} if any(tags) else {}))


def _write_more(
    state: ClusterState, execution: Execution, command: wire.UseTable, changes: Changes
) -> Outcome:
    """Apply the writes after the first until one would fail, and return the total applied.

    The worker sends the failing write again as the first of a command, which reports the reason.
    """
    done, count = CachedResult(key_table_changes.DONE), 1
    outcome = state_effect_results.cache_result(execution, command.effect_key, done, changes)
    for index, change in enumerate(command.more):
        name = TableName(execution.environment, change.table)
        if (
            key_table_changes.validate(state, name, change, may_read=False)
            or key_table_changes.evaluate(state, name, change)[0] != key_table_changes.DONE
        ):
            break
        if command.more_keys:
            key = command.more_keys[index]
            if state_effect_results.check_repeat(state, execution, key, command.sequence):
                break
            state_effect_results.cache_result(execution, key, done, changes)
        key_table_changes.apply_change(state, name, change, changes)
        count += 1
    if command.more_keys:
        return _count_written(execution, command) or outcome
    result = CachedResult(key_table_changes.DONE, str(count))
    return state_effect_results.cache_result(execution, command.effect_key, result, changes)


def _count_written(execution: Execution, command: wire.UseTable) -> Outcome | None:
    """Return how many leading effect keys belong to applied writes, or None if none does."""
    count = 0
    for key in (command.effect_key, *command.more_keys):
        result = execution.answers.get(EffectKey(key))
        if result is None or result.answer != key_table_changes.DONE:
            break
        count += 1
    return Applied(0, {"answer": key_table_changes.DONE, "value": str(count)}) if count else None


def edit_table(state: ClusterState, command: wire.EditTable, changes: Changes) -> Outcome:
    """Change a table row on behalf of an operator; a failed condition is a rejection."""
    name, change = TableName(command.environment, command.change.table), command.change
    if command.environment not in state.environments:
        return Rejected("unknown_environment")
    refusal = key_table_changes.validate(state, name, change, may_read=False)
    if refusal is not None:
        return refusal
    answer, detail = key_table_changes.evaluate(state, name, change)
    if answer != key_table_changes.DONE:
        return Rejected(answer, {"detail": detail})

    key_table_changes.apply_change(state, name, change, changes)
    return Applied()


def claim_key(state: ClusterState, command: wire.ClaimKey, changes: Changes) -> Outcome:
    """Claim a deduplication key for an effect, unless another effect has already claimed it."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_use_tables(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="claim"
        )
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if early_outcome is not None:
        return early_outcome
    if not command.key:
        return Rejected("invalid", {"field": "key"})
    name = key_claims.claim_id(execution.environment, command.scope, command.key)
    effect = fingerprint(command.effect_key)
    current_claim = key_reservations.binding_claim(state, execution, name)
    if current_claim is None and state.key_sets:
        unchecked = key_set_commands.unchecked_sets(state, execution, command, bytes.fromhex(name))
        if unchecked is not None:
            return unchecked
    if (
        current_claim is None
        and name not in state.claims
        and (limit := key_claims.limit_reached(state))
    ):
        return Rejected("limit", {"limit": limit})
    if current_claim is not None and current_claim.effect != effect:
        # A document must not be dropped as the duplicate of an execution that was cancelled.
        holders = (current_claim.execution, *current_claim.others)
        must_wait = command.wait or all(holder in state.leftovers for holder in holders)
        if must_wait and not current_claim.until_ms and not _has_claimed(state, execution, name):
            return Rejected("under_way", {"by": current_claim.execution})
        answer = CachedResult(key_claims.DUPLICATE, current_claim.execution)
        return state_effect_results.cache_result(execution, command.effect_key, answer, changes)

    ensure_progress(execution)
    window_ms = clamp_duration(command.window_ms)
    if current_claim is None:
        key_claims.take(state, execution, changes, name=name, effect=effect, window_ms=window_ms)
    else:
        key_claims.share(state, execution, changes, name=name, window_ms=window_ms)
    return state_effect_results.cache_result(
        execution, command.effect_key, CachedResult(key_claims.CLAIMED), changes
    )


def _has_claimed(state: ClusterState, execution: Execution, name: str) -> bool:
    """Return whether the execution itself holds the claim, which makes waiting pointless."""
    own_claims = execution.progress.claims if execution.progress is not None else {}
    return name in own_claims and state.rules_version >= replay_table.OWN_CLAIMS
