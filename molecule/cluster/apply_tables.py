"""Handle key table and key claim commands from the owner of an execution or an operator.

`table_changes.py` and `key_claims.py` make the changes.

Invariant: a command that the owner repeats is applied once and gets the same result, until the
owner has confirmed that result and a checkpoint includes it.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster import claims, key_tables, tokens
from molecule.cluster.bounds import duration
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Answer, Execution, progress_of
from molecule.cluster.hashing import fingerprint
from molecule.cluster.key_rows import TableName
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model.ids import EffectKey, ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

_OWN_RULES: Final = 6
"""First rules version in which an execution does not wait for a claim that it holds itself."""


def use_table(state: ClusterState, command: wire.UseTable, changes: Changes) -> Outcome:
    """Read or change a table row on behalf of an execution."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_use_tables(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="table")
    name, change = TableName(execution.environment, command.change.table), command.change
    if change.action == "get":
        refusal = key_tables.refusal(state, name, change, may_read=True)
        row = key_tables.found(state, name, change)
        return refusal or Applied(0, key_tables.facts_of(row))
    known = settled(state, execution, command.effect_key, command.sequence)
    known = known or key_tables.refusal(state, name, change, may_read=False)
    if known is not None:
        return known

    answer, detail = key_tables.verdict(state, name, change)
    if answer == key_tables.DONE:
        key_tables.make(state, name, change, changes)
    return answered(execution, command.effect_key, Answer(answer, detail), changes)


def edit_table(state: ClusterState, command: wire.EditTable, changes: Changes) -> Outcome:
    """Change a table row on behalf of an operator; a failed condition is a rejection."""
    name, change = TableName(command.environment, command.change.table), command.change
    if command.environment not in state.environments:
        return Rejected("unknown_environment")
    refusal = key_tables.refusal(state, name, change, may_read=False)
    if refusal is not None:
        return refusal
    answer, detail = key_tables.verdict(state, name, change)
    if answer != key_tables.DONE:
        return Rejected(answer, {"detail": detail})

    key_tables.make(state, name, change, changes)
    return Applied()


def claim_key(state: ClusterState, command: wire.ClaimKey, changes: Changes) -> Outcome:
    """Claim a key for an effect, unless another effect holds it."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_use_tables(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="claim")
    known = settled(state, execution, command.effect_key, command.sequence)
    if known is not None:
        return known
    if not command.key:
        return Rejected("invalid", {"field": "key"})
    name = claims.name_of(execution.environment, command.scope, command.key)
    effect, holder = fingerprint(command.effect_key), claims.holder(state, name)
    if holder is None and name not in state.claims and len(state.claims) >= state.bounds.claims_max:
        return Rejected("limit", {"limit": "claims_max"})
    if holder is not None and holder.effect != effect:
        if command.wait and not holder.until_ms and not _has_claimed(state, execution, name):
            return Rejected("under_way", {"by": holder.execution})
        answer = Answer(claims.DUPLICATE, holder.execution)
        return answered(execution, command.effect_key, answer, changes)

    progress_of(execution)
    window_ms = duration(command.window_ms)
    if holder is None:
        claims.take(state, execution, changes, name=name, effect=effect, window_ms=window_ms)
    else:
        claims.share(state, execution, changes, name=name, window_ms=window_ms)
    return answered(execution, command.effect_key, Answer(claims.CLAIMED), changes)


def _has_claimed(state: ClusterState, execution: Execution, name: str) -> bool:
    """Return whether the execution itself holds the claim, which makes waiting pointless."""
    known = execution.progress.claims if execution.progress is not None else {}
    return name in known and state.rules_version >= _OWN_RULES


def confirm(execution: Execution, key: EffectKey) -> None:
    """Mark a cached result as received by the owner; the next checkpoint will include it."""
    answers = progress_of(execution).answers
    if key in answers:
        answers[key] = replace(answers[key], confirmed=True)


def forget_confirmed(execution: Execution) -> None:
    """Drop confirmed results, which a checkpoint now includes and no owner will request again."""
    answers = progress_of(execution).answers
    for key in [key for key, answer in answers.items() if answer.confirmed]:
        del answers[key]


def settled(
    state: ClusterState, execution: Execution, effect_key: str, sequence: int
) -> Outcome | None:
    """Return the cached outcome of an effect or a rejection; None if the effect should run."""
    if not effect_key:
        return Rejected("invalid", {"field": "effect_key"})
    known = execution.answers.get(EffectKey(effect_key))
    if known is not None:
        return Applied(0, {**_facts(known), "repeated": True})
    if sequence != execution.sequence:
        # This is a delayed duplicate, possibly older than the checkpoint that contains its result.
        return Rejected("stale_sequence", {"current": execution.sequence})
    if len(execution.answers) >= state.bounds.intents_open_per_execution_max:
        return Rejected("limit", {"limit": "intents_open_per_execution_max"})
    return None


def answered(execution: Execution, key: str, answer: Answer, changes: Changes) -> Outcome:
    """Cache the result of an effect for repeated commands and return it as an outcome."""
    changes.touch(execution)
    progress_of(execution).answers[EffectKey(key)] = answer
    return Applied(0, _facts(answer))


def _facts(answer: Answer) -> dict[str, str | int | bool]:
    return {"answer": answer.answer, "value": answer.detail}
