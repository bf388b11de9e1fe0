"""With the defaults, a real node takes mixed messages from NATS to PostgreSQL in full batches."""

import json

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import Layout
from tests.bench import servers
from tests.bench.bench_cluster import BenchCluster
from tests.bench.events import systems

pytestmark = [pytest.mark.slow, pytest.mark.server]


async def test_deletes_repeated_keys_a_bad_message_and_a_killed_worker(tmp_path):
    events, rows = systems.changes(range(600))
    events.insert(300, events[299] | systems.event(events[299]["id"], -1) | {"deleted": False})
    async with systems.running() as outside, BenchCluster(tmp_path, Layout(nodes=1)) as site:

        async def until(query):
            async def poll():
                return bool(*await outside.database.run(query)) or None

            await poll_until(poll, what=query, within_s=120, pause_s=0.3)

        await outside.create("orders")
        await outside.publish("orders", (json.dumps(one).encode() for one in events))
        process, node = (
            (systems.consumer("orders"), systems.upsert_or_delete("orders")),
            await site.leader(),
        )
        async with outside.database.client() as client, client.transaction():
            # The last message waits for this row, inside the transaction of its batch.
            await client.execute("INSERT INTO orders (id) VALUES (599)")
            await outside.deploy(site, orders=process)
            await until("SELECT 1 FROM pg_locks WHERE NOT granted")
            site.kill_role(node, "worker")
        await until("SELECT 1 FROM orders WHERE id = 599 AND cents > 0")
        await site.until_calm()
        assert await outside.database.run("SELECT * FROM orders ORDER BY id") == [rows]
        letters = await site.send("GET", node, "/deadletters", environment=servers.ENVIRONMENT)
        assert [one["step"] for one in letters["items"]] == ["choose/keep"]
        executions = await site.send("GET", node, "/executions", process="orders")
        assert 1 <= len(executions["items"]) <= 10
