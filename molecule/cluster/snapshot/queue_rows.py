"""Encode and decode the snapshot rows of queue items and collections."""

from sys import intern

from molecule.cluster.rules.data import item_queues
from molecule.cluster.state import collection_timers, row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.collection import Collection
from molecule.cluster.state.records.queue_item import Item, ItemQueue, QueueName
from molecule.model.naming.ids import ExecutionId, ProcessName, VersionId
from molecule.wire.v1 import state_pb2


def keys(state: ClusterState) -> list[str]:
    """Return the row keys of all items in all queues."""
    queues = state.item_queues.items()
    return [
        row_codec.join_row_key((*name, str(serial)))
        for name, queue in queues
        for serial in queue.items
    ]


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a queue item; return None if it does not exist."""
    environment, queue, serial = row_codec.split_row_key(key)
    item = item_queues.find(state, QueueName(environment, queue), int(serial))
    if item is None:
        return None
    return state_pb2.ItemRow(
        environment=environment,
        queue=queue,
        serial=item.serial,
        value=item.value,
        tags=item.tags,
        key=item.key,
        put_at_ms=item.put_at_ms,
        due_at_ms=item.due_at_ms,
        tries=item.tries,
        holder=item.holder,
        effect=item.effect,
        tries_max=item.tries_max,
        depth=item.depth,
        digests=item.digests,
        link=item.link,
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, _key: str, value: bytes) -> None:
    """Load an item from its row; call `rebuild_indexes` once all items are loaded."""
    row = state_pb2.ItemRow.FromString(value)
    item = Item(
        serial=row.serial,
        value=row.value,
        tags=intern(row.tags),
        key=row.key,
        put_at_ms=row.put_at_ms,
        due_at_ms=row.due_at_ms,
        tries=row.tries,
        holder=ExecutionId(row.holder),
        effect=row.effect,
        tries_max=row.tries_max,
        depth=row.depth,
        digests=tuple(row.digests),
        link=row.link,
    )
    queue = state.item_queues.setdefault(QueueName(row.environment, row.queue), ItemQueue())
    queue.items[item.serial] = item


def rebuild_indexes(state: ClusterState) -> None:
    """Rebuild the queue indexes in serial order, which the rows do not preserve."""
    restored, state.item_queues = state.item_queues, {}
    for name, queue in restored.items():
        for serial in sorted(queue.items):
            item_queues.put(state, name, queue.items[serial])


def encode_collection(state: ClusterState, key: str) -> bytes | None:
    """Encode the metadata of a collection; return None if it has ended."""
    environment, name = row_codec.split_row_key(key)
    collection = state.collections.get(QueueName(environment, name))
    if collection is None:
        return None
    return state_pb2.CollectionRow(
        environment=environment,
        name=name,
        process=collection.process,
        version=collection.version,
        step=collection.step,
        key=collection.key,
        until_ms=collection.until_ms,
        concurrency_key=collection.concurrency_key,
        track=row_codec.encode_labels(collection.track),
        priority=collection.priority,
    ).SerializeToString(deterministic=True)


def restore_collection(state: ClusterState, _key: str, value: bytes) -> None:
    """Load a collection from its row."""
    row = state_pb2.CollectionRow.FromString(value)
    collection = Collection(
        process=ProcessName(row.process),
        version=VersionId(row.version),
        step=row.step,
        key=row.key,
        until_ms=row.until_ms,
        concurrency_key=row.concurrency_key,
        track=tuple((pair.name, pair.value) for pair in row.track),
        priority=row.priority,
    )
    collection_timers.put(state, QueueName(row.environment, row.name), collection)
