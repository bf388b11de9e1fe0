"""Handle queue commands from the owner of an execution or from a trigger.

`item_queues.py` makes the changes.

Invariant: a repeated command adds its item only once. A step that takes items again with the same
effect key gets the same items, until its execution has finished.
"""

from typing import Final

from molecule.cluster.rules.data import item_queues
from molecule.cluster.rules.executions import (
    data_loss_window,
    fencing,
    record_journals,
    state_effect_results,
)
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import CachedResult, Execution, ensure_progress
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.queue_item import Item, QueueName
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.codec import type_tags
from molecule.model.naming import queue_names
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire

PUT: Final = "put"
_TAKEN_MAX: Final = 1_000
_TAKEN_BYTES_MAX: Final = 1024 * 1024
"""Maximum size of the values in one response, unless the first value alone is larger."""


def put_item(state: ClusterState, command: wire.PutItem, changes: Changes) -> Outcome:
    """Add a value to a queue on behalf of an execution, at most once per effect key."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_use_queues(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="queue"
        )
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if early_outcome is not None:
        return early_outcome
    for field, is_bad in (
        ("queue", not queue_names.NAME.match(command.queue)),
        ("value", not command.value),
    ):
        if is_bad:
            return Rejected("invalid", {"field": field})
    size_bytes = len(command.value.encode()) + len(command.key.encode())
    if size_bytes > state.bounds.queue_item_bytes_max:
        return Rejected("limit", {"limit": "queue_item_bytes_max"})
    name = QueueName(execution.environment, command.queue)
    limit = item_queues.limit_reached(state, name, size_bytes, by=execution)
    if limit:
        return Rejected("queue_full", {"limit": limit})

    delay_ms = clamp_duration(command.delay_ms)
    item = item_queues.add(
        state,
        name,
        changes,
        value=command.value,
        tags=command.tags,
        key=command.key,
        delay_ms=delay_ms,
        link=record_journals.link(state, execution, command.effect_key),
        put_at_ms=data_loss_window.put_at_ms(state, execution),
    )
    answer = CachedResult(PUT, str(item.serial))
    return state_effect_results.cache_result(execution, command.effect_key, answer, changes)


def take_items(state: ClusterState, command: wire.TakeItems, changes: Changes) -> Outcome:
    """Take the next items of a queue on behalf of an execution.

    If the command is repeated with the same effect key, it returns the items that were taken
    before.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_use_queues(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="queue"
        )
    name, effect = QueueName(execution.environment, command.queue), fingerprint(command.effect_key)
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if isinstance(early_outcome, Rejected):
        return early_outcome
    taken = item_queues.taken_by_effect(execution, effect, state, name)
    if early_outcome is not None:
        return _taken_outcome(execution, taken)
    if not queue_names.NAME.match(command.queue):
        return Rejected("invalid", {"field": "queue"})

    ensure_progress(execution)
    if not taken:
        count = min(max(command.count, 1), _TAKEN_MAX)
        taken = item_queues.available(state, name, count=count, bytes_max=_TAKEN_BYTES_MAX)
        for item in taken:
            tries_max = max(command.tries, 1)
            item_queues.take(
                state, execution, name, item, changes, effect=effect, tries_max=tries_max
            )
        data_loss_window.flag_item_consumer(state, execution, taken)
    state_effect_results.cache_result(
        execution, command.effect_key, CachedResult(queue_names.TAKEN), changes
    )
    return _taken_outcome(execution, taken)


def set_item_aside(state: ClusterState, command: wire.SetItemAside, changes: Changes) -> Outcome:
    """Move an item that a trigger cannot submit to the failed queue."""
    process = (command.environment, ProcessName(command.process))
    if not fencing.may_fire(state, process, command.trigger_token):
        trigger = state.triggers.get(process)
        state.totals["late_words"] += 1
        return Rejected("stale_token", {"current": trigger.token if trigger is not None else 0})
    name = QueueName(command.environment, command.item.queue)
    item = item_queues.find(state, name, command.item.serial)
    if item is None or item.holder:
        return Applied(0, {"repeated": True})
    item_queues.move_to_failed(state, name, item, changes)
    return Applied()


def _taken_outcome(execution: Execution, taken: list[Item]) -> Applied:
    values = ",".join(item.value for item in taken)
    needs_verification = execution.progress is not None and execution.progress.assume
    answer = queue_names.TAKEN_OLDER if needs_verification else queue_names.TAKEN
    tags = type_tags.of_items([item.tags for item in taken])
    return Applied(0, {"answer": answer, "value": f"[{values}]"} | ({"tags": tags} if tags else {}))
