"""The `sql.write` operation."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Field
from molecule.connector_base.support.warehouses.target import TableTarget
from molecule.connector_base.support.warehouses.write import Write
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.bulk import target_table
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.model.errors import InvalidConfig


@operation(
    "sql.write",
    Write.spec(
        "Append to, replace or merge into database tables, with one transaction for each.",
        example=Write.example("sql.write"),
        title="Write a database table",
        search_terms=("replica", "replication", "load", "merge"),
        fields={
            "partition_by": Field.texts(
                "Not supported. Create a partitioned table in the database.", required=False
            ),
            "exactly_once": Field.boolean(
                "Record each commit in `molecule_effects`. A merge by `key` can do without, and "
                "then writes the same rows again after a failover.",
                default=True,
            ),
            "rounding": target_table.FIELDS["rounding"],
            **time_rules.FIELDS,
        },
    ),
)
class SqlWrite(Write, CoreCapabilities, standard=True):
    """Writes all documents of a step to PostgreSQL, MySQL, MariaDB or SQLite."""

    path_settings = ()

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        if config.texts("partition_by"):
            raise InvalidConfig(
                "partition_by: sql.write creates no partitions; create the table in the database"
            )
        self._uses_ledger = config.boolean("exactly_once")
        if not self._uses_ledger and not config.texts("key"):
            raise InvalidConfig("exactly_once: only a merge can be repeated safely; set `key`")
        self.time_rules = TimeRules.of(config)
        self._rounding = config.text("rounding")
        if self._table is not None and self._table.fixed:
            self.fixed_table = str(self._table.shape)

    @with_time_rules
    async def perform(self, client: Any, request: Request, call: CallContext) -> Reply:
        """Write each table in turn."""
        return await super().perform(client, request, call)

    @asynccontextmanager
    async def open_table(
        self, client: Any, name: str, call: CallContext
    ) -> AsyncIterator[TableTarget]:
        """Give access to a table, and roll back whatever is unfinished after the block."""
        from molecule.connectors.sql.target._table import SqlTable

        table = SqlTable(client, name, call, self._rounding, uses_ledger=self._uses_ledger)
        try:
            yield table
        finally:
            await table.close()
