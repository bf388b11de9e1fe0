"""Handle queue commands from the owner of an execution or from a trigger.

`item_queues.py` makes the changes.

Invariant: a repeated command adds its item only once, and an effect gets the same items again until
its execution has finished.
"""

from collections.abc import Iterable
from typing import Final

from molecule.cluster import apply_tables, forgotten_time, items, tokens
from molecule.cluster.bounds import duration
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Answer, Execution, progress_of
from molecule.cluster.hashing import fingerprint
from molecule.cluster.item import Item, QueueName
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model import queues
from molecule.model.ids import ExecutionId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire

PUT: Final = "put"
_TAKEN_MAX: Final = 1_000
_TAKEN_BYTES_MAX: Final = 1024 * 1024
"""Maximum size of the values in one response, unless the first value alone is larger."""


def put_item(state: ClusterState, command: wire.PutItem, changes: Changes) -> Outcome:
    """Add a value to a queue for an effect, unless that effect has already added it."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_use_queues(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="queue")
    known = apply_tables.settled(state, execution, command.effect_key, command.sequence)
    if known is not None:
        return known
    for field, is_bad in (
        ("queue", not queues.NAME.match(command.queue)),
        ("value", not command.value),
    ):
        if is_bad:
            return Rejected("invalid", {"field": field})
    size_bytes = len(command.value.encode()) + len(command.key.encode())
    if size_bytes > state.bounds.queue_item_bytes_max:
        return Rejected("limit", {"limit": "queue_item_bytes_max"})
    name = QueueName(execution.environment, command.queue)
    limit = items.limit_reached(state, name, size_bytes, by=execution)
    if limit:
        return Rejected("queue_full", {"limit": limit})

    delay_ms = duration(command.delay_ms)
    item = items.add(
        state,
        name,
        changes,
        value=command.value,
        key=command.key,
        delay_ms=delay_ms,
        put_at_ms=forgotten_time.put_at_ms(state, execution),
    )
    answer = Answer(PUT, str(item.serial))
    return apply_tables.answered(execution, command.effect_key, answer, changes)


def take_items(state: ClusterState, command: wire.TakeItems, changes: Changes) -> Outcome:
    """Give the next items of a queue to an effect, or return the items it took before."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_use_queues(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="queue")
    name, effect = QueueName(execution.environment, command.queue), fingerprint(command.effect_key)
    known = apply_tables.settled(state, execution, command.effect_key, command.sequence)
    if isinstance(known, Rejected):
        return known
    taken = items.held(execution, effect, state, name)
    if known is not None:
        return _told(execution, taken)
    if not queues.NAME.match(command.queue):
        return Rejected("invalid", {"field": "queue"})

    progress_of(execution)
    if not taken:
        count = min(max(command.count, 1), _TAKEN_MAX)
        taken = items.can_be_had(state, name, count=count, bytes_max=_TAKEN_BYTES_MAX)
        for item in taken:
            tries_max = max(command.tries, 1)
            items.take(state, execution, name, item, changes, effect=effect, tries_max=tries_max)
        forgotten_time.note_taken(state, execution, taken)
    apply_tables.answered(execution, command.effect_key, Answer(queues.TAKEN), changes)
    return _told(execution, taken)


def set_item_aside(state: ClusterState, command: wire.SetItemAside, changes: Changes) -> Outcome:
    """Move an item that a trigger cannot submit to the failed queue."""
    process = (command.environment, ProcessName(command.process))
    if not tokens.may_fire(state, process, command.trigger_token):
        trigger = state.triggers.get(process)
        state.totals["late_words"] += 1
        return Rejected("stale_token", {"current": trigger.token if trigger is not None else 0})
    name = QueueName(command.environment, command.item.queue)
    item = items.find(state, name, command.item.serial)
    if item is None or item.holder:
        return Applied(0, {"repeated": True})
    items.set_aside(state, name, item, changes)
    return Applied()


def _told(execution: Execution, taken: Iterable[Item]) -> Applied:
    values = ",".join(item.value for item in taken)
    is_asked = execution.progress is not None and execution.progress.assume
    answer = queues.OLDER if is_asked else queues.TAKEN
    return Applied(0, {"answer": answer, "value": f"[{values}]"})
