"""Add and remove the lists that `collect` steps build, together with their timeouts.

Invariant: a list is in `state.collections` exactly if it is in `state.collection_ends`.
"""

from bisect import bisect_left, insort
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.collection import Collection
from molecule.cluster.state.records.queue_item import QueueName

PREFIX: Final = "collect:"
"""Prefix of the queues that hold collected documents. No user-named queue starts with it."""


def is_collection_queue(name: QueueName) -> bool:
    """Return whether the queue holds the documents of a collection."""
    return name.queue.startswith(PREFIX)


def put(state: ClusterState, name: QueueName, collection: Collection) -> None:
    """Insert or replace a collection and its timeout."""
    remove(state, name)
    state.collections[name] = collection
    insort(state.collection_ends, (collection.until_ms, name))


def remove(state: ClusterState, name: QueueName) -> None:
    """Remove a collection and its timeout, if present."""
    collection = state.collections.pop(name, None)
    if collection is not None:
        del state.collection_ends[bisect_left(state.collection_ends, (collection.until_ms, name))]
