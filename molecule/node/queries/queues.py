"""Query queues and their items."""

from collections.abc import Callable, Mapping

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.queue_item import QueueName
from molecule.cluster.views import queue_views
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.operations.tables_queues_triggers import LIST_QUEUE_ITEMS, LIST_QUEUES
from molecule.node.access import visibility
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions import search as execution_search


class QueueQueries:
    """Reads queues, which are named `ENVIRONMENT/QUEUE`."""

    def __init__(self, *, state: Callable[[], ClusterState], page_size_max: int) -> None:
        self._state = state
        self._page_size_max = page_size_max

    @handles_read(LIST_QUEUES)
    async def queues(self, _name: str, query: Mapping[str, str]) -> View:
        """Return all queues that are not empty."""
        items = queue_views.list_queues(self._state(), query.get("environment", ""))
        return {"items": visibility.filter_views(items), "next": None}

    @handles_read(LIST_QUEUE_ITEMS)
    async def items(self, name: str, query: Mapping[str, str]) -> View:
        """Return a page of items, oldest first. The cursor is the previous page's last item."""
        environment, _, queue = name.partition("/")
        item_queue = self._state().item_queues.get(QueueName(environment, queue))
        if item_queue is None:
            raise NotFound(f"queue {queue} in environment {environment} is empty or does not exist")
        cursor = query.get("cursor", "0")
        if not cursor.isascii() or not cursor.isdigit():
            raise InvalidInput(
                "cursor: must be the `next` value of the previous page", field="cursor"
            )
        limit = execution_search.page_size(query, default=100, maximum=self._page_size_max)
        page, after = queue_views.list_items(item_queue, after=int(cursor[:18]), limit=limit)
        return {"items": page, "next": after}
