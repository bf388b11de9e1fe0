"""Build JSON views of queues, collections and pages of their items."""

import json
from collections.abc import Mapping
from itertools import islice
from typing import Any

from molecule.cluster import lever_views
from molecule.cluster.item import Item, ItemQueue, QueueName
from molecule.cluster.state import ClusterState

View = Mapping[str, Any]


def queues(state: ClusterState, environment: str) -> list[View]:
    """Return an environment's non-empty or paused queues, or all if `environment` is empty."""
    return [
        _queue(state, name, state.item_queues.get(name, ItemQueue()))
        for name in sorted({**state.item_queues, **state.steering.queues})
        if environment in ("", name.environment)
    ]


def _queue(state: ClusterState, name: QueueName, queue: ItemQueue) -> View:
    """Return the view of one queue.

    For a collection, `collects` names the process, step and key, and `until_ms` is its timeout.
    """
    known = state.collections.get(name)
    items = queue.items.values()
    return {
        "environment": name.environment,
        "queue": name.queue,
        "items": len(items),
        "taken": sum(bool(item.holder) for item in items),
        "size_bytes": queue.size_bytes,
        "oldest_at_ms": min((item.put_at_ms for item in items), default=0),
        "collects": f"{known.process}/{known.step} {known.key}" if known is not None else "",
        "until_ms": known.until_ms if known is not None else None,
        **lever_views.lever(state.steering.queues.get(name)),
    }


def items(queue: ItemQueue, *, after: int, limit: int) -> tuple[list[View], str | None]:
    """Return up to `limit` items after the serial `after`, and the cursor of the next page."""
    behind = (item for serial, item in queue.items.items() if serial > after)
    found = list(islice(behind, limit + 1))
    page = found[:limit]
    return [item_of(one) for one in page], str(page[-1].serial) if len(found) > limit else None


def item_of(item: Item) -> View:
    """Return the view of one item, including its value."""
    return {
        "item": item.serial,
        "value": json.loads(item.value),
        "key": item.key,
        "put_at_ms": item.put_at_ms,
        "due_at_ms": item.due_at_ms,
        "tries": item.tries,
        "execution": item.holder,
    }
