"""The `iceberg.write` and `iceberg.read` operations."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from molecule import sdk
from molecule.connectors.iceberg.connector import Iceberg
from molecule.sdk import warehouses


@sdk.operation(
    "iceberg.write",
    warehouses.Write.spec(
        "Append to, replace or merge into an Iceberg table, with one commit.",
        title="Write an Iceberg table",
        example=warehouses.Write.example("iceberg.write"),
        fields={
            "compact": sdk.Field.boolean(
                "Combine small files and expire snapshots from time to time.", default=True
            ),
            "max_snapshots": sdk.Field.integer(
                "Number of snapshots to keep at most, unless the table has its own retention "
                "settings. 0 keeps all snapshots of five days.",
                default=150,
                maximum=1_000_000,
            ),
        },
    ),
)
class Write(warehouses.Write, standard=True):
    """Writes all documents of a step."""

    @asynccontextmanager
    async def open_table(
        self, client: Iceberg, name: str, call: sdk.CallContext
    ) -> AsyncIterator[warehouses.TableTarget]:
        """Give access to a table after this worker's earlier writes to it."""
        async with client.write_turn(name, call), client.open_table(name, call) as table:
            table.compacts = self.config.boolean("compact")
            table.max_snapshots = self.config.integer("max_snapshots")
            yield table


@sdk.operation(
    "iceberg.read",
    warehouses.Read.spec(
        "Read the rows of an Iceberg table's current snapshot.",
        title="Read an Iceberg table",
        example=warehouses.Read.example("iceberg.read"),
    ),
)
class Read(warehouses.Read, standard=True):
    """Outputs one document per row."""
