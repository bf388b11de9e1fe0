"""Captured changes run once and in order, even if the trigger's node fails."""

import pytest

from molecule.cli.client.polling import poll_until
from tests.components import postgresql_server

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="session")]

PROCESS = """
molecule: 2
process: captured
trigger:
  {type: sql.cdc, connection: shop, publication: shop, slot: shop, rows_max: 5, every: 100ms}
steps:
  - id: copy
    type: sql.insert
    connection: shop
    table: copied
    values: {id: row.id}
    exactly_once: true
"""
INSERT = "INSERT INTO orders SELECT generate_series({}, {})"


async def test_changes_run_once_and_in_order_after_the_triggers_node_is_killed(cluster):
    async with postgresql_server.running(wal_level="logical") as database:
        await database.run(
            "CREATE TABLE orders (id integer PRIMARY KEY)",
            "CREATE TABLE copied (arrival serial, id integer)",
            "CREATE PUBLICATION shop FOR TABLE orders",
            INSERT.format(1, 10),
        )
        password = database.folder / "password"
        password.write_text(postgresql_server.PASSWORD)
        shop = f'{{url: "{database.url}", password: "file:{password}", tls: off}}'

        async def deploy(trigger):
            files = {
                "processes/captured.yaml": PROCESS,
                "connections/shop.yaml": "connection: shop\nconnector: sql\n",
                "environments/capture.yaml": (
                    f"environment: capture\ntriggers: {{captured: {trigger}}}\n"
                    f"connections: {{shop: {shop}}}\n"
                ),
            }
            await cluster.deployed(files, "capture")

        async def copied(last):
            async def check():
                (rows,) = await database.run("SELECT id FROM copied ORDER BY arrival")
                return [each for (each,) in rows] if (last,) in rows else None

            return await poll_until(check, what=f"row {last} to be copied", within_s=120)

        await deploy("on")
        await copied(10)
        shown = (await cluster.get("/api/v1/processes/captured")).json()
        await database.run(INSERT.format(11, 40))
        await copied(11)
        await cluster.kill(shown["deployments"][0]["trigger_node"])
        await database.run(INSERT.format(41, 45))
        assert await copied(45) == list(range(1, 46))
        await deploy("off")
    await cluster.conserved()
