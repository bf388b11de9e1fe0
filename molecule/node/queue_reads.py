"""Query queues and their items."""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.cluster import item_views
from molecule.cluster.item import QueueName
from molecule.cluster.state import ClusterState
from molecule.model.errors import InvalidInput, NotFound
from molecule.node import searches

View = Mapping[str, Any]


class QueueReads:
    """Reads queues, which are named `ENVIRONMENT/QUEUE`."""

    def __init__(self, *, state: Callable[[], ClusterState], page_size_max: int) -> None:
        self._state = state
        self._page_size_max = page_size_max

    async def queues(self, _name: str, query: Mapping[str, str]) -> View:
        """Return all queues that are not empty."""
        items = item_views.queues(self._state(), query.get("environment", ""))
        return {"items": items, "next": None}

    async def items(self, name: str, query: Mapping[str, str]) -> View:
        """Return a page of items, oldest first. The cursor is the previous page's last item."""
        environment, _, queue = name.partition("/")
        found = self._state().item_queues.get(QueueName(environment, queue))
        if found is None:
            raise NotFound(f"queue {queue} in environment {environment} is empty or does not exist")
        cursor = query.get("cursor", "0")
        if not cursor.isascii() or not cursor.isdigit():
            raise InvalidInput(
                "cursor: must be the `next` value of the previous page", field="cursor"
            )
        limit = searches.page_size(query, default=100, maximum=self._page_size_max)
        page, after = item_views.items(found, after=int(cursor[:18]), limit=limit)
        return {"items": page, "next": after}
