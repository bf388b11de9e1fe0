"""Keep the table of lists being collected in step with the index of their timeouts.

Invariant: a list is either in both or in neither.
"""

from bisect import bisect_left, insort
from typing import Final

from molecule.cluster.collection import Collection
from molecule.cluster.item import QueueName
from molecule.cluster.state import ClusterState

PREFIX: Final = "collect:"
"""Prefix of the queues that hold collected documents. No user-named queue starts with it."""


def is_one(name: QueueName) -> bool:
    """Return whether the queue holds the documents of a collection."""
    return name.queue.startswith(PREFIX)


def put(state: ClusterState, name: QueueName, collection: Collection) -> None:
    """Insert or replace a collection and its timeout."""
    forget(state, name)
    state.collections[name] = collection
    insort(state.collection_ends, (collection.until_ms, name))


def forget(state: ClusterState, name: QueueName) -> None:
    """Remove a collection and its timeout, if present."""
    known = state.collections.pop(name, None)
    if known is not None:
        del state.collection_ends[bisect_left(state.collection_ends, (known.until_ms, name))]
