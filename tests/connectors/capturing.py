"""Run `sql.cdc` on MariaDB or MySQL in this process."""

from contextlib import suppress
from dataclasses import dataclass, field

import pytest

from molecule.model.errors import StepError
from molecule.model.runtime import trigger_offsets
from molecule.sdk.testing.triggers import (
    FakeCluster,
    FakeTriggerContext,
    TriggerIdle,
)
from tests.connectors import mariadb_server
from tests.connectors.consuming import a_trigger
from tests.connectors.programs import Program

ORDERS = "CREATE TABLE orders (id integer PRIMARY KEY, note longtext)"


def insert(first, last, note="NULL"):
    return "INSERT INTO orders VALUES " + ",".join(f"({n}, {note})" for n in range(first, last + 1))


@dataclass
class Capture:
    server: Program
    client: object
    cluster: FakeCluster = field(default_factory=FakeCluster)
    clock_ms: int = 1_000_000

    async def run(self, *statements):
        return await mariadb_server.query(self.server.port, *statements)

    async def poll(self, *statements, dies_at=-1, context=FakeTriggerContext, polls=1, **fields):
        """Run the statements and then a new instance of the trigger, and return its documents."""
        if statements:
            await self.run(*statements)
        before = len(self.cluster.values())
        fields = {"connection": "db", "tables": ["*", "!other*"], "slot": "shop", **fields}
        self.clock_ms += trigger_offsets.GAP_ALERT_MS
        self.context = context(
            self.cluster, self.client, rounds=polls, dies_at=dies_at, clock_ms=self.clock_ms
        )
        with suppress(TriggerIdle):
            await a_trigger("sql.cdc", **fields).run(self.context)
        return self.cluster.values()[before:]

    async def error(self, *statements, **fields):
        with pytest.raises(StepError) as raised:
            await self.poll(*statements, **fields)
        return raised.value.message

    async def gaps(self, *statements):
        await self.poll(*statements)
        return "\n".join(self.context.gaps)

    def ids(self):
        return [value["key"]["id"] for value in self.cluster.values()]

    async def connect_as(self, user):
        await self.client.close()
        url = f'"mariadb://{user}@127.0.0.1:{self.server.port}/shop"'
        self.client = mariadb_server.a_sql(self.server, url=url)
        await self.client.open()
