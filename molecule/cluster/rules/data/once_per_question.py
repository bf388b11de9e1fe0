"""Ask once about a record, whichever run of a process brings it, and remember the decision.

An approval with `ask_once_per` has the same correlation in every execution. Its row is stored among
the keys of `once_per_record.py`, so that erasures and imports cover it too.

Invariant: at most one execution that can take a decision lists the question.
"""

from collections.abc import Iterable
from enum import Enum, auto
from typing import Any, Final

from molecule.cluster.rules.data.once_per_record import Record
from molecule.cluster.rules.executions import child_executions
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import AwaitedSignal, Execution
from molecule.model.codec import payload
from molecule.model.naming import approval_ids, part_ids
from molecule.model.naming.ids import ExecutionId
from molecule.model.records.record_keys import DEFAULT_KEEP_MS, NOT_KEPT, stored_decision
from molecule.model.runtime.execution_states import PARKED
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1.state_pb2 import RecordEffect

_UNTIMED_QUESTION_RULES: Final = 13


class Standing(Enum):
    """The state of a question, as one execution sees it."""

    NEW = auto()
    """This execution now holds the question, and announces it."""
    OWN = auto()
    DECIDED = auto()
    HELD = auto()
    """Another execution has asked, so the document waits for that decision."""
    LEFT_OUT = auto()
    """Another run has asked, and later runs read the record again until it is handled."""


def ask(
    state: ClusterState, execution: Execution, awaited: AwaitedSignal, sent: str
) -> tuple[Standing, dict[str, Any] | None]:
    """Hold a free question. Return its standing, and the signal's value if that ends the wait."""
    record = _find(state, execution, awaited.correlation)
    row = record.row
    if row.last.result not in (b"", NOT_KEPT):
        decision = payload.decode_entry(row.last.result)["value"][0]
        if decision["choice"] == "reject" or _covers(row.last, execution, sent):
            return Standing.DECIDED, decision
    if row.held.execution == execution.id:
        return Standing.OWN, None
    traits = run_queues.version_of(state, execution).traits
    holder = state.executions.get(ExecutionId(row.held.execution))
    # A parked execution takes no decision, and its doubt must not hold up this record.
    if holder is None or holder.state in PARKED:
        row.Clear()
        key = wire.RecordKey(keep_ms=_keep_ms(traits, awaited), request=sent.encode())
        record.hold(execution, key, awaited.correlation)
        # No command frees the question of an execution that is cancelled.
        record.save(held_for_ms=DEFAULT_KEEP_MS)
        return Standing.NEW, None
    own, other = (child_executions.parent_or_self(state, one) for one in (execution, holder))
    if own is not other and version_traits.LEAVES_OPEN_QUESTIONS in traits:
        return Standing.LEFT_OUT, {approval_ids.ASKED_BY: holder.id}
    return Standing.HELD, None


def untimed(state: ClusterState, execution: Execution) -> tuple[AwaitedSignal, ...]:
    """Return the open questions that stay open between two waits.

    A question with a timeout must close, because the owner may be acting on that timeout.
    """
    awaited = execution.progress.awaited if execution.progress is not None else ()
    if not awaited or execution.is_cancelled or state.rules_version < _UNTIMED_QUESTION_RULES:
        return ()
    traits, start = run_queues.version_of(state, execution).traits, version_traits.UNTIMED_QUESTION
    return tuple(x for x in awaited if f"{start}{approval_ids.step_for_signal(x.name)}" in traits)


def on_decided(
    state: ClusterState,
    execution: Execution,
    correlation: str,
    *,
    choice: str,
    by: str,
    comment: str,
) -> None:
    """Store the decision for the other executions."""
    record = _find(state, execution, correlation)
    if record.is_held_by(execution, correlation):
        record.finish(stored_decision(choice, by, comment, state.time_ms))
        record.row.last.process = execution.process
        record.save()


def _covers(decided: RecordEffect, execution: Execution, sent: str) -> bool:
    """Return whether the record sends the values that it had when its question was asked."""
    # The rows of one record differ, and share the decision of the run that has read them.
    runs = {part_ids.parent_of(one) or one for one in (decided.execution, execution.id)}
    return len(runs) == 1 or not approval_ids.sends_other_values(decided.request.decode(), sent)


def _keep_ms(traits: Iterable[str], awaited: AwaitedSignal) -> int:
    start = f"{version_traits.KEEPS_DECISIONS}{approval_ids.step_for_signal(awaited.name)}="
    periods = (int(one.removeprefix(start)) for one in traits if one.startswith(start))
    return next(periods, DEFAULT_KEEP_MS)


def _find(state: ClusterState, execution: Execution, correlation: str) -> Record:
    scope = approval_ids.question_scope(execution.process)
    return Record.find(state, execution.environment, correlation.encode(), scope)
