"""Build JSON views of queues, collections and pages of their items."""

from collections.abc import Mapping
from itertools import islice
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.queue_item import Item, ItemQueue, QueueName
from molecule.cluster.views import override_views
from molecule.model.codec import shared_values

View = Mapping[str, Any]


def list_queues(state: ClusterState, environment: str) -> list[View]:
    """Return an environment's non-empty or paused queues, or all if `environment` is empty."""
    return [
        _queue_view(state, name, state.item_queues.get(name, ItemQueue()))
        for name in sorted({**state.item_queues, **state.controls.queues})
        if environment in ("", name.environment)
    ]


def _queue_view(state: ClusterState, name: QueueName, queue: ItemQueue) -> View:
    """Return the view of one queue.

    For a collection, `collects` names the process, step and key, and `until_ms` is its timeout.
    """
    collection = state.collections.get(name)
    items = queue.items.values()
    return {
        "environment": name.environment,
        "queue": name.queue,
        "items": len(items),
        "taken": sum(bool(item.holder) for item in items),
        "size_bytes": queue.size_bytes,
        "oldest_at_ms": min((item.put_at_ms for item in items), default=0),
        "collects": f"{collection.process}/{collection.step} {collection.key}"
        if collection is not None
        else "",
        "until_ms": collection.until_ms if collection is not None else None,
        **override_views.pause_view(state.controls.queues.get(name)),
    }


def list_items(queue: ItemQueue, *, after: int, limit: int) -> tuple[list[View], str | None]:
    """Return up to `limit` items after the serial `after`, and the cursor of the next page."""
    later = (item for serial, item in queue.items.items() if serial > after)
    candidates = list(islice(later, limit + 1))
    page = candidates[:limit]
    return [item_view(entry) for entry in page], str(page[-1].serial) if len(
        candidates
    ) > limit else None


def item_view(item: Item) -> View:
    """Return the view of one item, including its value."""
    return {
        "item": item.serial,
        "value": shared_values.decode_item(item.value)[0],
        "key": item.key,
        "put_at_ms": item.put_at_ms,
        "due_at_ms": item.due_at_ms,
        "tries": item.tries,
        "execution": item.holder,
    }
