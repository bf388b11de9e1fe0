"""In whichever order the messages arrive, each row ends with its highest source version."""

import json
import random
from functools import partial

import pytest
import yaml

from tests.bench.servers import password_file
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.fakes.node_side import OwnerDied
from tests.generated.messages.consumer import consuming, deliver, files_of, messages_of
from tests.generated.messages.test_equivalence import Sqlite, executions

pytestmark = pytest.mark.slow

SEEDS = range(4)


async def check(seed, folder, run_sql, settings):
    rng, table = random.Random(seed), f"t{seed}"
    kinds = ["put"] * 6 + ["bad"] + ["delete"] * 2 * (seed % 2)
    events = [
        {"op": rng.choice(kinds), "id": key, "v": version}
        for key in range(12)
        for version in range(1, 5)
    ]
    newest = {one["id"]: one for one in events if one["op"] != "bad"}
    rng.shuffle(events)
    write = {"connection": "db", "table": table, "match": ["id"], "source_version": "v"}
    values = {"id": "id", "v": "v", "n": "op = 'bad' ? -1 : v"}
    steps = [
        {"id": "put", "type": "sql.upsert", "when": "op != 'delete'", "values": values} | write
    ]
    if "delete" in kinds:
        steps += [{"id": "drop", "type": "sql.delete", "when": "op = 'delete'"} | write]
    await run_sql(
        f"CREATE TABLE {table} (id integer PRIMARY KEY, v integer, n integer CHECK (n > 0))"
    )

    async def crash(_commands):
        if rng.random() < 0.1:
            raise OwnerDied

    messages = messages_of([json.dumps(one).encode() for one in events])
    async with consuming(folder / table, files_of(steps, settings, {"per": "auto"})) as node:
        node.before_commit = crash if seed > 1 else None
        for fetched in (messages[:20], messages[20:]):
            await deliver(node, fetched)
            await node.settle()
        balances = [await node.read("balance", name) for name in executions(node)]
    assert [one["totals"]["unexplained"] for one in balances] == [0, 0]
    (rows,) = await run_sql(f"SELECT id, v, n FROM {table} ORDER BY id")
    assert list(map(tuple, rows)) == [
        (key, one["v"], one["v"]) for key, one in sorted(newest.items()) if one["op"] == "put"
    ]


@pytest.mark.parametrize("seed", SEEDS)
async def test_sqlite(seed, tmp_path):
    database = Sqlite(tmp_path)
    await check(seed, tmp_path, database.run, database.settings)


@pytest.mark.server
async def test_postgresql(tmp_path):
    async with postgresql_server.running() as server:
        password = password_file(tmp_path, postgresql_server.PASSWORD)
        settings = {"url": server.url, "tls": "off", "password": password}
        for seed in SEEDS:
            await check(seed, tmp_path, server.run, settings)


@pytest.mark.server
async def test_mariadb(tmp_path):
    async with mariadb_server.running() as server:
        settings = {"url": yaml.safe_load(mariadb_server.settings(server))["url"], "tls": "off"}
        settings["password"] = password_file(tmp_path, mariadb_server.PASSWORD)
        for seed in SEEDS:
            await check(seed, tmp_path, partial(mariadb_server.query, server.port), settings)
