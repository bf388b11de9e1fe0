"""Add, take and remove the items of queues that executions use.

`queue_commands.py` validates the commands.

Invariant: an item is either available in one queue or taken by one execution. It is deleted when
that execution completes, and returned to its position otherwise.
"""

import heapq
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import takewhile
from sys import intern
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.executions import record_journals
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.queue_item import (
    NO_CONSUMER,
    Item,
    ItemKey,
    ItemQueue,
    QueueName,
)
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.naming import queue_names, site_addresses
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_ALL_KEYS: Final = "\0all"
"""The ordering key that a batch of items with different keys blocks."""
_BACKOFF_MS: Final = 1_000
_BACKOFF_DOUBLINGS_MAX: Final = 6
"""After a failure, an item is redelivered after 1 s, 2 s, 4 s and so on, up to about a minute."""


def find(state: ClusterState, name: QueueName, serial: int) -> Item | None:
    """Return the queue item with this serial number, even if an execution has taken it."""
    queue = state.item_queues.get(name)
    return queue.items.get(serial) if queue is not None else None


def budget_of(name: QueueName) -> str:
    """Return the key in `state.items_bytes` under which a queue's items are counted."""
    is_outbox = site_addresses.is_outbox(name.queue)
    return outbox_budget(name.environment) if is_outbox else name.environment


def outbox_budget(environment: str) -> str:
    """Return the separate budget of outboxes, which keeps an outage from filling other queues."""
    return f"{environment}/outbox"


def limit_reached(
    state: ClusterState, name: QueueName, size_bytes: int, *, by: Execution | None = None
) -> str:
    """Return the name of the limit that prevents adding a queue item; empty if none does.

    The limits are doubled if the adding execution (`by`) has taken items itself. If it were
    rejected, it could not complete and free those items, so the queues would stay full.
    """
    queue, bounds = state.item_queues.get(name), state.bounds
    has_items = by is not None and by.progress is not None and bool(by.progress.items)
    factor = 2 if has_items and state.rules_version >= replay_table.DOUBLE_QUEUE_LIMITS else 1
    if queue is not None and len(queue.items) >= factor * bounds.queue_items_max:
        return "queue_items_max"
    if state.items_bytes.get(name.environment, 0) + size_bytes > factor * bounds.queues_bytes_max:
        return "queues_bytes_max"
    return ""


def add(
    state: ClusterState,
    name: QueueName,
    changes: Changes,
    *,
    value: str,
    tags: str = "",
    key: str = "",
    delay_ms: int = 0,
    depth: int = 0,
    put_at_ms: int = 0,
    refers_to: Sequence[wire.DocumentRef] = (),
    link: str = "",
) -> Item:
    """Append a value to a queue and return the item. A `put_at_ms` of 0 means now."""
    state.serial_last += 1
    due_at_ms = clamp_instant(state.time_ms + delay_ms)
    put_at_ms = put_at_ms or state.time_ms
    for part in refers_to:
        document_refs.add_reference(state, changes, digest=part.digest, size_bytes=part.size_bytes)
    digests = tuple(part.digest for part in refers_to)
    item = Item(
        state.serial_last,
        value,
        key,
        put_at_ms,
        due_at_ms,
        depth=depth,
        digests=digests,
        link=link,
        tags=intern(tags),
    )
    _mark_dirty(changes, name, item.serial)
    put(state, name, item)
    return item


def put(state: ClusterState, name: QueueName, item: Item) -> None:
    """Insert an existing item into its queue; call in serial order."""
    state.item_queues.setdefault(name, ItemQueue()).add(item)
    budget = budget_of(name)
    state.items_bytes[budget] = state.items_bytes.get(budget, 0) + item.size_bytes


def taken_by_effect(
    execution: Execution, effect: bytes, state: ClusterState, name: QueueName
) -> list[Item]:
    """Return the items that this effect of the execution has already taken."""
    taken = execution.progress.items if execution.progress is not None else {}
    candidates = (
        find(state, name, serial) for serial, queue in taken.items() if queue == name.queue
    )
    return [item for item in candidates if item is not None and item.effect == effect]


def available(
    state: ClusterState, name: QueueName, *, count: int, bytes_max: int, trigger: str | None = None
) -> list[Item]:
    """Return up to `count` due items; none while an operator has paused the queue.

    The items fit into `bytes_max`, except that the first is always included. `trigger` is the
    process whose trigger asks.
    """
    queue = state.item_queues.get(name)
    if queue is None or name in state.controls.queues:
        return []
    due_items: list[Item] = []
    tag_bytes_max = bytes_max
    for due_at_ms, serial in queue.ready:
        if due_at_ms > state.time_ms or len(due_items) == count:
            break
        item = queue.items[serial]
        if is_key_busy(state, name, item, trigger=trigger):
            continue
        bytes_max -= item.size_bytes
        tag_bytes_max -= len(item.tags)
        if due_items and min(bytes_max, tag_bytes_max) < 0:
            break
        due_items.append(item)
    return due_items


def with_successors(
    state: ClusterState, name: QueueName, firsts: list[Item], *, count: int, bytes_max: int
) -> list[Item]:
    """Merge available items with the due ones that follow them under their keys, for one batch."""
    queue = state.item_queues[name]

    def due_from(first: Item) -> Iterator[Item]:
        items = (queue.items[serial] for serial in queue.by_key.get(first.key, (first.serial,)))
        return takewhile(lambda item: item.due_at_ms <= state.time_ms and not item.holder, items)

    merged: list[Item] = []
    for item in heapq.merge(*map(due_from, firsts), key=lambda one: (one.due_at_ms, one.serial)):
        bytes_max -= item.size_bytes
        if len(merged) == count or (merged and bytes_max < 0):
            break
        merged.append(item)
    return merged


def is_key_busy(state: ClusterState, name: QueueName, item: Item, *, trigger: str | None) -> bool:
    """Return whether an execution that a trigger started for the item's key is unfinished.

    The executions of the process `trigger` do not count, because a concurrency key orders them.
    """
    return bool(item.key) and any(
        process != trigger
        for key in (item.key, _ALL_KEYS)
        for process in state.item_keys.get((name.environment, ItemKey(name.queue, key)), ())
    )


def consume(
    state: ClusterState, execution: Execution, name: QueueName, item: Item, changes: Changes
) -> None:
    """Remove the item for which a trigger started the execution, and block its ordering key."""
    execution.depth = max(execution.depth, item.depth)
    record_journals.hand_over(item.link, execution.id, changes)
    # The cluster's own queues have only one consumer.
    if (
        item.key
        and state.rules_version >= replay_table.BLOCKED_ORDERING_KEY
        and queue_names.NAME.match(name.queue)
    ):
        held = execution.item_key
        count_key(state, name.environment, held, execution.process, -1)
        is_only_key = held is None or held.key == item.key
        execution.item_key = ItemKey(name.queue, item.key if is_only_key else _ALL_KEYS)
        count_key(state, name.environment, execution.item_key, execution.process, 1)
    remove(state, name, item, changes)


def count_key(
    state: ClusterState, environment: str, key: ItemKey | None, process: str, change: int
) -> None:
    """Change the number of a process's executions that block an ordering key."""
    if key is None:
        return
    counts = state.item_keys.setdefault((environment, key), {})
    counts[process] = counts.get(process, 0) + change
    if not counts[process]:
        del counts[process]
    if not counts:
        del state.item_keys[environment, key]


def take(
    state: ClusterState,
    execution: Execution,
    name: QueueName,
    item: Item,
    changes: Changes,
    *,
    effect: bytes,
    tries_max: int,
) -> None:
    """Give an available item to an effect of `execution`, which must have a progress record."""
    _mark_dirty(changes, name, item.serial)
    queue = state.item_queues[name]
    queue.withdraw(item)
    record_journals.hand_over(item.link, execution.id, changes, is_input=False)
    queue.items[item.serial] = replace(
        item, holder=execution.id, effect=effect, tries_max=tries_max
    )
    if execution.progress is not None:
        execution.progress.items[item.serial] = name.queue


def finish(
    state: ClusterState,
    environment: str,
    items: Mapping[int, str],
    ended_as: ExecutionState,
    changes: Changes,
) -> None:
    """Delete the queue items that an execution took if it completed; otherwise requeue them.

    If the execution failed, an item that has no tries left moves to the failed queue instead.
    """
    for serial, queue in items.items():
        name = QueueName(environment, queue)
        item = state.item_queues[name].items[serial]
        if ended_as is ExecutionState.COMPLETED:
            remove(state, name, item, changes)
        elif item.tries + 1 >= item.tries_max and ended_as is ExecutionState.FAILED:
            move_to_failed(state, name, item, changes)
        else:
            _requeue(state, name, item, changes, failed=ended_as is ExecutionState.FAILED)


def remove(state: ClusterState, name: QueueName, item: Item, changes: Changes) -> None:
    """Delete an item that has been processed."""
    _mark_dirty(changes, name, item.serial)
    queue = state.item_queues[name]
    queue.remove(item)
    document_refs.release(state, changes, item.digests)
    if not queue.items:
        del state.item_queues[name]
    budget = budget_of(name)
    state.items_bytes[budget] -= item.size_bytes
    if not state.items_bytes[budget]:
        del state.items_bytes[budget]


def move_to_failed(state: ClusterState, name: QueueName, item: Item, changes: Changes) -> None:
    """Move an item to the failed queue, so that it no longer blocks its ordering key."""
    remove(state, name, item, changes)
    failed_queue = QueueName(name.environment, queue_names.failure_queue(name.queue))
    # An item older than the restore keeps its timestamp, so that its effects are still verified.
    put_at_ms = item.put_at_ms if item.put_at_ms <= state.generation.restored_at_ms else 0
    add(
        state,
        failed_queue,
        changes,
        value=item.value,
        tags=item.tags,
        key=item.key,
        depth=item.depth,
        link=item.link,
        put_at_ms=put_at_ms,
    )


def _requeue(
    state: ClusterState, name: QueueName, item: Item, changes: Changes, *, failed: bool
) -> None:
    _mark_dirty(changes, name, item.serial)
    backoff_ms = _BACKOFF_MS * 2 ** min(item.tries, _BACKOFF_DOUBLINGS_MAX) if failed else 0
    requeued = replace(
        item,
        holder=NO_CONSUMER,
        effect=b"",
        tries_max=0,
        tries=item.tries + failed,
        due_at_ms=clamp_instant(state.time_ms + backoff_ms) if failed else item.due_at_ms,
    )
    queue = state.item_queues[name]
    queue.items[item.serial] = requeued
    queue.offer(requeued)


def _mark_dirty(changes: Changes, name: QueueName, serial: int) -> None:
    changes.dirty.mark("items", join_row_key((*name, str(serial))))
