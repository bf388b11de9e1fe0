"""Handle commands that collect documents from many executions into the input of a new one.

Invariant: a document is either in a pending list or in the input of the one execution accepted for
that list, and it moves within one log entry. A repeated command does not add it again.
"""

from typing import Final

from molecule.cluster import (
    apply_submissions,
    apply_tables,
    forgotten_time,
    gathered,
    items,
    records,
    tokens,
)
from molecule.cluster.bounds import duration, instant
from molecule.cluster.changes import Changes
from molecule.cluster.collection import Collection
from molecule.cluster.execution import Answer, Execution
from molecule.cluster.hashing import fingerprint
from molecule.cluster.item import QueueName
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.row_parts import joined
from molecule.cluster.state import ClusterState
from molecule.model import execution_ids
from molecule.model.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

COLLECTED: Final = "collected"
_ROOM_RULES: Final = 6
"""First rules version in which the last document of a list is exempt from the queue limits."""


def collect_document(
    state: ClusterState, command: wire.CollectDocument, changes: Changes
) -> Outcome:
    """Add a document to its list; the last document starts the execution for the list."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_collect(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="collect")
    known = apply_tables.settled(state, execution, command.effect_key, command.sequence)
    if known is not None:
        return known
    for field in ("step", "key", "document"):
        if not getattr(command, field):
            return Rejected("invalid", {"field": field})
    name = name_of(execution, command.step, command.key)
    effect = fingerprint(command.effect_key).hex()
    queue = state.item_queues.get(name)
    if queue is not None and effect in queue.lines:
        # With `failover: restart`, the execution starts over and submits its documents again.
        return apply_tables.answered(execution, command.effect_key, Answer(COLLECTED), changes)
    count = 1 + (len(queue.items) if queue is not None else 0)
    is_complete = command.last or 0 < command.count <= count
    refusal = _refusal(state, name, command.document, by=execution, is_complete=is_complete)
    if refusal is not None:
        return refusal

    collection = _collection(state, name, execution, command)
    put_at_ms = forgotten_time.put_at_ms(state, execution)
    if is_complete:
        last = (command.document, put_at_ms)
        outcome = _begin(state, name, collection, changes, last)
        if isinstance(outcome, Rejected):
            return outcome
        answer = Answer(COLLECTED, str(outcome.facts["execution"]))
    else:
        _put(state, name, collection, changes)
        items.add(state, name, changes, value=command.document, key=effect, put_at_ms=put_at_ms)
        answer = Answer(COLLECTED)
    return apply_tables.answered(execution, command.effect_key, answer, changes)


def end_collection(state: ClusterState, command: wire.EndCollection, changes: Changes) -> Outcome:
    """Start the execution for a list that has timed out, with the documents collected so far."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    name = QueueName(command.environment, command.name)
    collection = state.collections.get(name)
    if collection is None or collection.until_ms != command.until_ms:
        return Rejected("unknown_collection")
    if collection.until_ms > state.time_ms:
        return Rejected("too_early", {"until_ms": collection.until_ms})
    return _begin(state, name, collection, changes)


def name_of(execution: Execution, step: str, key: str) -> QueueName:
    """Return the queue name of a document's list; it uses a digest because keys can be long."""
    told = joined((execution.process, step, fingerprint(key).hex()))
    return QueueName(execution.environment, f"{gathered.PREFIX}{told}")


def _refusal(
    state: ClusterState, name: QueueName, document: str, *, by: Execution, is_complete: bool
) -> Rejected | None:
    size_bytes, queue = len(document.encode()), state.item_queues.get(name)
    if size_bytes > state.bounds.queue_item_bytes_max:
        return Rejected("limit", {"limit": "queue_item_bytes_max"})
    there_bytes = queue.size_bytes if queue is not None else 0
    if there_bytes + size_bytes > state.bounds.collection_bytes_max:
        return Rejected("limit", {"limit": "collection_bytes_max"})
    if is_complete and state.rules_version >= _ROOM_RULES:
        # completing a list frees space; if it needed space, no list could complete
        return None
    limit = items.limit_reached(state, name, size_bytes, by=by)
    return Rejected("queue_full", {"limit": limit}) if limit else None


def _collection(
    state: ClusterState, name: QueueName, execution: Execution, command: wire.CollectDocument
) -> Collection:
    known = state.collections.get(name)
    until_ms = instant(state.time_ms + max(duration(command.timeout_ms), 1))
    return Collection(
        process=execution.process,
        version=execution.version,
        step=command.step,
        key=records.text(state, command.key),
        until_ms=known.until_ms if known is not None else until_ms,
        concurrency_key=execution.concurrency_key,
        track=execution.track,
        priority=execution.priority,
    )


def _begin(
    state: ClusterState,
    name: QueueName,
    collection: Collection,
    changes: Changes,
    *last: tuple[str, int],
) -> Outcome:
    """Submit the execution for a list; a rejection leaves the list unchanged.

    `last` is an optional final document that is not in the list yet, with its enqueue time.
    """
    queue = state.item_queues.get(name)
    there = list(queue.items.values()) if queue is not None else []
    put = [*((item.value, item.put_at_ms) for item in there), *last]
    documents = ",".join(document for document, _ in put)
    # This string is unique, because the serial increases with every accepted execution.
    own = f"{joined(name)} {state.serial_last}"
    bits = int.from_bytes(fingerprint(own), "big") % (1 << execution_ids.BITS)
    submission = wire.SubmitExecution(
        execution=execution_ids.made(state.time_ms, bits),
        idempotency_key=f"{gathered.PREFIX}{fingerprint(own).hex()}",
        body_digest=own,
        environment=name.environment,
        process=collection.process,
        version=collection.version,
        input=wire.Payload(inline=f"[{documents}]".encode()),
        concurrency_key=collection.concurrency_key,
        track=dict(collection.track),
        priority=collection.priority,
        begins_at=collection.step,
        # If the list predates a restore, it may already have started an execution.
        came_at_ms=min((put_at_ms for _, put_at_ms in put), default=0),
        actor=wire.Actor(kind="collect", name=collection.step),
    )
    outcome = apply_submissions.submit_execution(state, submission, changes, beside=True)
    if isinstance(outcome, Applied):
        for item in there:
            items.remove(state, name, item, changes)
        if name in state.collections:
            changes.dirty.mark("collections", joined(name))
            gathered.forget(state, name)
    return outcome


def _put(state: ClusterState, name: QueueName, collection: Collection, changes: Changes) -> None:
    if state.collections.get(name) != collection:
        changes.dirty.mark("collections", joined(name))
        gathered.put(state, name, collection)
