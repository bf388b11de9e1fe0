"""Query key tables and their rows."""

from collections.abc import Callable, Mapping

from molecule.cluster.rules.data import key_table_changes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.key_table import TableName
from molecule.cluster.views import key_table_views
from molecule.model.errors import NotFound
from molecule.model.operations.tables_queues_triggers import GET_ROW, LIST_ROWS, LIST_TABLES
from molecule.node.access import visibility
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions import search as execution_search


class TableQueries:
    """Reads tables (`ENVIRONMENT/TABLE`) and rows (`ENVIRONMENT/TABLE/KEY`).

    Only the key may contain a slash.
    """

    def __init__(self, *, state: Callable[[], ClusterState], page_size_max: int) -> None:
        self._state = state
        self._page_size_max = page_size_max

    @handles_read(LIST_TABLES)
    async def tables(self, _name: str, query: Mapping[str, str]) -> View:
        """Return all tables that have rows."""
        items = key_table_views.list_tables(self._state(), query.get("environment", ""))
        return {"items": visibility.filter_views(items), "next": None}

    @handles_read(LIST_ROWS)
    async def rows(self, name: str, query: Mapping[str, str]) -> View:
        """Return a page of rows."""
        table = self._table(*name.split("/", 1))
        limit = execution_search.page_size(query, default=100, maximum=self._page_size_max)
        items, after = key_table_views.list_rows(
            self._state(), table, after=query.get("cursor", ""), limit=limit
        )
        return {"items": items, "next": after}

    @handles_read(GET_ROW)
    async def row(self, name: str, _query: Mapping[str, str]) -> View:
        """Return one row."""
        environment, table, key = name.split("/", 2)
        row = key_table_changes.find(self._state(), self._table(environment, table), key)
        if row is None:
            raise NotFound(f"table {table} in environment {environment} has no row {key}")
        return {"environment": environment, "table": table, **key_table_views.row_view(key, row)}

    def _table(self, environment: str, table: str) -> TableName:
        name = TableName(environment, table)
        if name not in self._state().key_tables:
            raise NotFound(
                f"environment {environment} has no table {table}; a table is created with its "
                "first row"
            )
        return name
