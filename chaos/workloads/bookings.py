"""A workload that inserts and upserts rows in a real database exactly once.

Each lane is one concurrency key. Neither table has a constraint that would hide a duplicate. A
database trigger logs every upsert, because a repeated update would otherwise leave no trace.
"""

import asyncio
from collections.abc import Mapping
from typing import Final

from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.servers import DATABASE
from chaos.workloads.base import IN_LANES, WorkloadContext, exactly_once_step, process_header
from molecule.chaos.history.external_records import Held
from molecule.chaos.history.header import DeclaredProcess
from molecule.chaos.history.recorder import HistoryRecorder

_LANES: Final = 4
_PAUSE_S: Final = (0.1, 0.8)
_TABLES: Final = (
    "CREATE TABLE booked (place bigserial, name text, lane text)",
    "CREATE TABLE newest (name text, lane text)",
    "CREATE TABLE changes (place bigserial, name text)",
    """
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO changes (name) VALUES (NEW.name); RETURN NULL; END'
    """,
    """
    CREATE TRIGGER each_change AFTER INSERT OR UPDATE ON newest
    FOR EACH ROW EXECUTE FUNCTION note()
    """,
)
_READ: Final = {
    f"{DATABASE}/booked": "SELECT name FROM booked ORDER BY place",
    f"{DATABASE}/newest": "SELECT name FROM changes ORDER BY place",
}
_VALUES: Final = "{name: name, lane: lane}"


class Bookings:
    """Runs one client per lane, which submits again once its last submission is accepted."""

    name = "bookings"

    def processes(self) -> Mapping[str, str]:
        """Return the `bookings` process: an insert and an upsert, serialized per lane."""
        add = exactly_once_step(
            "add", "sql.insert", connection=DATABASE, table="booked", values=_VALUES
        )
        change = exactly_once_step(
            "change",
            "sql.upsert",
            connection=DATABASE,
            table="newest",
            match="lane",
            values=_VALUES,
        )
        return {
            "bookings": process_header("bookings", options=IN_LANES) + "steps:\n" + add + change
        }

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare that each execution writes to both tables exactly once, in order."""
        return {"bookings": DeclaredProcess(ordered=True, holds=tuple(_READ))}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of stored rows and ordered executions."""
        return {"held": int(20 * minutes), "ordered_executions": int(10 * minutes)}

    async def run(self, context: WorkloadContext) -> None:
        """Create the tables and run all clients."""
        await context.cluster.servers[DATABASE].query(*_TABLES)
        async with asyncio.TaskGroup() as group:
            for number in range(_LANES):
                group.create_task(self._client(context, f"lane{number}"))

    async def _client(self, context: WorkloadContext, lane: str) -> None:
        client = context.client(f"bookings {lane}")
        while not context.stopping.is_set():
            key = context.unique_name("booking")
            value = {"name": key, "lane": lane}
            await context.submit_with_retries(client, "bookings", key, value, order_key=lane)
            await context.pause(client.rng.uniform(*_PAUSE_S))

    async def read(self, cluster: ClusterUnderTest, recorder: HistoryRecorder) -> None:
        """Record the rows of both tables, in stored order."""
        results = await cluster.servers[DATABASE].query(*_READ.values())
        for place, rows in zip(_READ, results, strict=True):
            for (name,) in rows:
                recorder.add(Held, place=place, idempotency_key=name)
