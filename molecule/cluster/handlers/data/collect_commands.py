"""Handle commands that collect documents from many executions into the input of a new one.

Invariant: a document is either in a pending list or in the input of the one execution accepted for
that list, and it moves within one log entry. A repeated command does not add it again.
"""

from collections.abc import Iterable
from typing import Final

from molecule.cluster.handlers.executions import submission_commands
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import item_queues
from molecule.cluster.rules.executions import (
    data_loss_window,
    fencing,
    record_journals,
    state_effect_results,
    step_records,
)
from molecule.cluster.state import collection_timers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import CachedResult, Execution
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.collection import Collection
from molecule.cluster.state.records.queue_item import QueueName
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.codec.payload import entry_with_tags
from molecule.model.naming import execution_ids
from molecule.model.naming.ids import Digest, ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

COLLECTED: Final = "collected"


def collect_document(
    state: ClusterState, command: wire.CollectDocument, changes: Changes
) -> Outcome:
    """Add a document to a `collect` step's list, and start an execution if that completes it."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_collect(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="collect"
        )
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if early_outcome is not None:
        return early_outcome
    for field in ("step", "key", "document"):
        if not getattr(command, field):
            return Rejected("invalid", {"field": field})
    name = queue_name(execution, command.step, command.key)
    effect = fingerprint(command.effect_key).hex()
    queue = state.item_queues.get(name)
    if queue is not None and effect in queue.by_key:
        # With `failover: restart`, the execution starts over and submits its documents again.
        return state_effect_results.cache_result(
            execution, command.effect_key, CachedResult(COLLECTED), changes
        )
    count = 1 + (len(queue.items) if queue is not None else 0)
    is_complete = command.last or 0 < command.count <= count
    refusal = _check_limits(state, name, command.document, by=execution, is_complete=is_complete)
    if refusal is not None:
        return refusal

    collection = _new_collection(state, name, execution, command)
    put_at_ms = data_loss_window.put_at_ms(state, execution)
    link = record_journals.link(state, execution, command.effect_key)
    if is_complete:
        last = (entry_with_tags(command.document, command.tags), put_at_ms)
        outcome = _submit_list(state, name, collection, changes, last, refers_to=command.refers_to)
        if isinstance(outcome, Rejected):
            return outcome
        record_journals.hand_over(link, str(outcome.facts["execution"]), changes)
        answer = CachedResult(COLLECTED, str(outcome.facts["execution"]))
    else:
        _put(state, name, collection, changes)
        item_queues.add(
            state,
            name,
            changes,
            value=command.document,
            tags=command.tags,
            key=effect,
            link=link,
            put_at_ms=put_at_ms,
            refers_to=command.refers_to,
        )
        answer = CachedResult(COLLECTED)
    return state_effect_results.cache_result(execution, command.effect_key, answer, changes)


def end_collection(state: ClusterState, command: wire.EndCollection, changes: Changes) -> Outcome:
    """Start an execution with the documents gathered so far when a `collect` list times out."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    name = QueueName(command.environment, command.name)
    collection = state.collections.get(name)
    if collection is None or collection.until_ms != command.until_ms:
        return Rejected("unknown_collection")
    if collection.until_ms > state.time_ms:
        return Rejected("too_early", {"until_ms": collection.until_ms})
    return _submit_list(state, name, collection, changes)


def queue_name(execution: Execution, step: str, key: str) -> QueueName:
    """Return the name of the queue that stores a `collect` step's list for one grouping key.

    The name contains a digest of the key, because keys can be long.
    """
    suffix = join_row_key((execution.process, step, fingerprint(key).hex()))
    return QueueName(execution.environment, f"{collection_timers.PREFIX}{suffix}")


def _check_limits(
    state: ClusterState, name: QueueName, document: str, *, by: Execution, is_complete: bool
) -> Rejected | None:
    size_bytes, queue = len(document.encode()), state.item_queues.get(name)
    if size_bytes > state.bounds.queue_item_bytes_max:
        return Rejected("limit", {"limit": "queue_item_bytes_max"})
    collected_bytes = queue.size_bytes if queue is not None else 0
    if collected_bytes + size_bytes > state.bounds.collection_bytes_max:
        return Rejected("limit", {"limit": "collection_bytes_max"})
    if is_complete and state.rules_version >= replay_table.LAST_DOCUMENT_EXEMPT:
        # completing a list frees space; if it needed space, no list could complete
        return None
    limit = item_queues.limit_reached(state, name, size_bytes, by=by)
    return Rejected("queue_full", {"limit": limit}) if limit else None


def _new_collection(
    state: ClusterState, name: QueueName, execution: Execution, command: wire.CollectDocument
) -> Collection:
    existing = state.collections.get(name)
    until_ms = clamp_instant(state.time_ms + max(clamp_duration(command.timeout_ms), 1))
    return Collection(
        process=execution.process,
        version=execution.version,
        step=command.step,
        key=step_records.truncate(state, command.key),
        until_ms=existing.until_ms if existing is not None else until_ms,
        concurrency_key=execution.concurrency_key,
        track=execution.track,
        priority=execution.priority,
    )


def _submit_list(
    state: ClusterState,
    name: QueueName,
    collection: Collection,
    changes: Changes,
    *last: tuple[str, int],
    refers_to: Iterable[wire.DocumentRef] = (),
) -> Outcome:
    """Submit an execution whose input is a `collect` list; a rejection leaves the list as is.

    `last` is an optional final document that is not in the list yet, with its enqueue time.
    `refers_to` lists the stored parts of that document.
    """
    queue = state.item_queues.get(name)
    queued = list(queue.items.values()) if queue is not None else []
    entries = [
        *((entry_with_tags(item.value, item.tags), item.put_at_ms) for item in queued),
        *last,
    ]
    documents = ",".join(document for document, _ in entries)
    parts = [
        wire.DocumentRef(digest=digest, size_bytes=state.documents[Digest(digest)].size_bytes)
        for item in queued
        for digest in item.digests
    ]
    # This string is unique, because the serial increases with every accepted execution.
    unique_seed = f"{join_row_key(name)} {state.serial_last}"
    bits = int.from_bytes(fingerprint(unique_seed), "big") % (1 << execution_ids.UNIQUE_BITS)
    submission = wire.SubmitExecution(
        execution=execution_ids.make_id(state.time_ms, bits),
        idempotency_key=f"{collection_timers.PREFIX}{fingerprint(unique_seed).hex()}",
        body_digest=unique_seed,
        environment=name.environment,
        process=collection.process,
        version=collection.version,
        input=wire.Payload(inline=f"[{documents}]".encode(), refers_to=[*parts, *refers_to]),
        concurrency_key=collection.concurrency_key,
        track=dict(collection.track),
        priority=collection.priority,
        begins_at=collection.step,
        # If the list predates a restore, it may already have started an execution.
        came_at_ms=min((put_at_ms for _, put_at_ms in entries), default=0),
        actor=wire.Actor(kind="collect", name=collection.step),
    )
    outcome = submission_commands.submit_execution(state, submission, changes, ignore_overlap=True)
    if isinstance(outcome, Applied):
        for item in queued:
            record_journals.hand_over(item.link, submission.execution, changes)
            item_queues.remove(state, name, item, changes)
        if name in state.collections:
            changes.dirty.mark("collections", join_row_key(name))
            collection_timers.remove(state, name)
    return outcome


def _put(state: ClusterState, name: QueueName, collection: Collection, changes: Changes) -> None:
    if state.collections.get(name) != collection:
        changes.dirty.mark("collections", join_row_key(name))
        collection_timers.put(state, name, collection)
